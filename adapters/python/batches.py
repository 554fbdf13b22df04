"""Record batches through kafka-python and aiokafka, which have the same classes for them."""

from __future__ import annotations

import importlib
from typing import Any

SUPPORTS = {"RecordBatch": {"decode": "0-2", "encode": "0-2"}}
CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
TIMESTAMP_TYPES = ["CreateTime", "LogAppendTime"]
# The fields of a batch that are numbers or flags, and the libraries' names. Not every class has all of them.
FIELDS = {
    "Magic": "magic",
    "IsTransactional": "is_transactional",
    "IsControl": "is_control_batch",
    "BaseOffset": "base_offset",
    "LastOffsetDelta": "last_offset_delta",
    "PartitionLeaderEpoch": "leader_epoch",
    "BaseTimestamp": "first_timestamp",
    "MaxTimestamp": "max_timestamp",
    "ProducerId": "producer_id",
    "ProducerEpoch": "producer_epoch",
    "BaseSequence": "base_sequence",
}
LARGEST = 1 << 30

Json = dict[str, Any]


def shown(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return {"hex": bytes(value).hex()}
    # Some JSON parsers would round a larger integer.
    return str(value) if type(value) is int and abs(value) > 1 << 53 else value


def given(value: Json | None) -> bytes | None:
    return None if value is None else bytes.fromhex(value["hex"])


def record_json(record: Any) -> Json:
    return {
        "Offset": shown(record.offset),
        "Timestamp": -1 if record.timestamp is None else shown(record.timestamp),
        "Key": shown(record.key),
        "Value": shown(record.value),
        "Headers": [{"Key": key, "Value": shown(value)} for key, value in record.headers],
    }


def read(package: str, data: bytes) -> Json:
    """Reads as the consumer does with check_crcs, which is its default."""
    records = importlib.import_module(package + ".record.memory_records").MemoryRecords(data)
    batches = []
    while (batch := records.next_batch()) is not None:
        if not batch.validate_crc():
            raise ValueError("the batch fails its CRC check")
        json = {name: shown(getattr(batch, own, None)) for name, own in FIELDS.items()}
        codec, timestamp_type = getattr(batch, "compression_type", None), getattr(batch, "timestamp_type", None)
        json["Codec"] = CODECS[codec] if isinstance(codec, int) and codec < len(CODECS) else None
        json["TimestampType"] = None if timestamp_type is None else TIMESTAMP_TYPES[timestamp_type]
        json["Records"] = []
        for record in batch:
            if hasattr(record, "validate_crc") and not record.validate_crc():
                raise ValueError("a record fails its CRC check")
            json["Records"].append(record_json(record))
        batches.append({name: value for name, value in json.items() if value is not None})
    return {"Batches": batches}


def write(package: str, batch: Json) -> bytes:
    """Writes with the producer's builder."""
    magic, codec = batch["Magic"], CODECS.index(batch["Codec"])
    if magic == 2:
        producer = int(batch["ProducerId"]), batch["ProducerEpoch"], batch["BaseSequence"]
        module = importlib.import_module(package + ".record.default_records")
        builder = module.DefaultRecordBatchBuilder(magic, codec, batch["IsTransactional"], *producer, LARGEST)
    else:
        builder = importlib.import_module(package + ".record.legacy_records").LegacyRecordBatchBuilder(magic, codec, LARGEST)
    for record in batch["Records"]:
        headers = [(header["Key"], given(header["Value"])) for header in record.get("Headers", [])]
        timestamp = int(record["Timestamp"]) if magic > 0 else None
        builder.append(int(record["Offset"]), timestamp, given(record["Key"]), given(record["Value"]), headers)
    return bytes(builder.build())


def answer(package: str, asked: Json) -> Json:
    """The reply to a request about record batches. Both consumers pass every exception on to the application."""
    unusual = asked.get("unusual", [])
    if asked["op"] not in ("decode", "encode") or unusual:
        return {"unsupported": "the builder cannot be given " + ", ".join(unusual) if unusual else "no such operation"}
    try:
        if asked["op"] == "decode":
            return {"value": read(package, bytes.fromhex(asked["bytes"]))}
        return {"bytes": b"".join(write(package, batch) for batch in asked["value"]["Batches"]).hex()}
    except Exception as fault:  # noqa: BLE001
        word = "panic" if isinstance(fault, (MemoryError, SystemError)) else "error"
        if "LZ4 is not supported for broker version" in str(fault):
            word = "unsupported"
        return {word: f"{type(fault).__name__}: {fault}"[:1000]}
