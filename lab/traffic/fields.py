"""The shapes that one message has by itself: the size class of each field, and each error."""

import struct
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from kit.messages import Field, Message, Struct

# Each class has the values below its number, and the last has all others.
COUNTS = ((1, "none"), (2, "one"), (10, "2 to 9"), (100, "10 to 99"), (1000, "100 to 999"), (0, "1000 or more"))
SIZES = ((1, "empty"), (1 << 10, "below 1 KiB"), (1 << 16, "1 to 64 KiB"), (1 << 19, "64 to 512 KiB"), (0, "512 KiB or more"))
COMPRESSIONS = ("none", "gzip", "snappy", "lz4", "zstd")
# The start of a batch of format 2, from its length to its count of records.
BATCH = struct.Struct(">8xi4xb4xh20xqhii")
# Their numbers are codes. Of any other number, only the sign counts.
CODES = ("Acks", "IsolationLevel", "KeyType", "ResourceType", "ConfigOperation")


@dataclass(frozen=True)
class Batch:
    size: int
    attributes: int
    producer: int
    epoch: int
    sequence: int
    count: int


def class_of(value: int, classes: tuple[tuple[int, str], ...]) -> str:
    return next((name for limit, name in classes if value < limit), classes[-1][1])


def batches_in(records: bytes) -> Iterator[Batch]:
    """It stops at a batch that is cut, or has an old format."""
    at = 0
    while at + BATCH.size <= len(records):
        length, magic, *rest = BATCH.unpack_from(records, at)
        if magic != 2 or length <= 0:
            return
        yield Batch(length + 12, *rest)
        at += length + 12


def values_in(fields: tuple[Field, ...], value: Struct, prefix: str = "") -> Iterator[tuple[str, Field, Any]]:
    """Yields each field at any depth, with its path."""
    for field in fields:
        if field.name in value:
            inner = value[field.name]
            yield prefix + field.name, field, inner
            for element in (inner if field.is_array else [inner]) if field.fields and inner else []:
                yield from values_in(field.fields, element, f"{prefix}{field.name}.")


def of_number(field: Field, value: int) -> str:
    if field.kind == "bool":
        return str(bool(value)).lower()
    return str(value) if field.name in CODES else "negative" if value < 0 else "0" if value == 0 else "positive"


def of_records(records: bytes) -> Iterator[str]:
    batches = list(batches_in(records))
    yield class_of(len(records), SIZES)
    yield f"batches: {class_of(len(batches), COUNTS)}"
    for batch in batches:
        yield f"records in a batch: {class_of(batch.count, COUNTS)}"
        if batch.attributes & 7 < len(COMPRESSIONS):
            yield f"compression: {COMPRESSIONS[batch.attributes & 7]}"


def of_message(message: Message) -> Iterator[str]:
    """Of a response, only the sizes and the errors count: its other values are no input."""
    is_request = message.definition.is_request
    name = f"{message.definition.api} {'request' if is_request else 'response'}"
    totals: dict[str, int] = defaultdict(int)
    for path, field, value in values_in(message.definition.fields, message.body):
        if field.name.endswith("ErrorCode"):
            yield from [f"{name}: error {value}"] if value else []
        elif field.kind == "records":
            yield from (f"{name}: {path}: {shape}" for shape in of_records(value or b""))
        elif not is_request:
            continue
        elif value is None:
            yield f"{name}: {path}: null"
        elif field.is_array:
            totals[path] += len(value)
        elif field.kind in ("string", "bytes"):
            yield f"{name}: {path}: {class_of(len(value), SIZES)}"
        elif field.kind == "bool" or field.kind.startswith("int"):
            yield f"{name}: {path}: {of_number(field, value)}"
    yield from (f"{name}: {path}: {class_of(total, COUNTS)}" for path, total in totals.items())
