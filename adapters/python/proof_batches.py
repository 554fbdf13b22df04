"""Shows a fault of kafka-python 2 and 3 without the suite."""

from kafka.record.memory_records import MemoryRecords

# A message of magic 0 with a right checksum. Its value claims two bytes and has one.
batch = MemoryRecords(bytes.fromhex("0000000000000000 0000000f f921ec36 00 00 ffffffff 00000002 76")).next_batch()
assert batch.validate_crc()
print(f"a value of 2 bytes cut to 1 is read as {next(iter(batch)).value!r}")
