"""Writes compressed messages of magic 1, as clients of Kafka 0.10 do. It needs the empty topic "t"."""

import gzip
import struct
import time
import zlib

from offsets import END, TOPIC, number
from wire import Connection


def message(offset: int, attributes: int, value: bytes) -> bytes:
    content = struct.pack(">bbqii", 1, attributes, int(time.time() * 1000), -1, len(value)) + value
    return struct.pack(">qiI", offset, 4 + len(content), zlib.crc32(content)) + content


def write_compressed(broker: Connection, second_offset: int) -> int:
    """Writes two messages inside a third, by Produce version 2. Returns the error code."""
    wrapper = message(second_offset, 1, gzip.compress(message(0, 0, b"a") + message(second_offset, 0, b"b")))
    answer = broker.ask(0, 2, f"ffff 00001388 {TOPIC} 00000001 00000000 {len(wrapper):08x} {wrapper.hex()}")
    return number(answer, 15, 2)


def show(port: int) -> None:
    error = write_compressed(Connection(port), 1)
    end = number(Connection(port).ask(2, 1, f"ffffffff {TOPIC} 00000001 00000000 {END}"), 25, 8)
    print(f"Produce of two compressed messages of magic 1: error {error}, and the end is {end}")
