"""The content of logs, also what only compaction or an old broker leaves there."""

import time

from kit import batches
from kit.batches import CONTROL, TRANSACTIONAL

COMMIT = 1
ABORTED = "aborted"
# A batch with this key is within the broker's default limit, but fits in a fetch of 1 MiB only if it comes first.
LARGE_KEY = bytes(2**20 - 100)


def now() -> int:
    return int(time.time() * 1000)


def batch(values: list[str], offset: int = 0, attributes: int = 0, producer: int = -1, key: bytes = b"key") -> bytes:
    created, epoch = now(), min(producer, 0)
    header = {"BaseOffset": offset, "PartitionLeaderEpoch": 0, "Attributes": attributes, "LastOffsetDelta": max(len(values) - 1, 0)}
    header |= {"BaseTimestamp": created, "MaxTimestamp": created}
    header |= {"ProducerId": producer, "ProducerEpoch": epoch, "BaseSequence": -1 if attributes & CONTROL else epoch}
    return batches.encode(header | {"Records": [{"Timestamp": created, "Key": key, "Value": value} for value in values]})


def committed_values(log: bytes) -> list[str]:
    """The values in a whole log, without those of open and aborted transactions."""
    committed: list[str] = []
    pending: dict[int, list[str]] = {}
    for one in batches.decode(log):
        if one["IsControl"]:
            ended = pending.pop(one["ProducerId"], [])
            committed += ended if one["Records"][0]["ControlType"] == COMMIT else []
        else:
            values = pending.setdefault(one["ProducerId"], []) if one["IsTransactional"] else committed
            values += [record["Value"] or "" for record in one["Records"]]
    return committed


def around_empty_batch(attributes: int) -> bytes:
    return batch(["first"]) + batch([], 1, attributes, producer=7) + batch(["large"], 2, key=LARGE_KEY)


def nested_aborts() -> bytes:
    """The transaction that begins first ends last."""
    writes = [batch([ABORTED], offset, TRANSACTIONAL, producer) for offset, producer in enumerate((7, 8))]
    markers = [batch(["\0" * 6], offset, TRANSACTIONAL | CONTROL, producer, key=bytes(4)) for offset, producer in enumerate((8, 7), 2)]
    return b"".join(writes + markers)


# What writes the start of a log, by the end of a case's id.
SHAPES = {
    "log-magic-0": lambda: batches.old_message(0, b"old"),
    "log-magic-1": lambda: batches.old_message(1, b"old", timestamp=now()),
    "log-nested-aborts": nested_aborts,
    "log-empty": lambda: around_empty_batch(0),
    "log-empty-marker": lambda: around_empty_batch(TRANSACTIONAL | CONTROL),
}
