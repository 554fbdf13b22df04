"""Sessions for clients that are written in Python: producers and consumers that live across requests.

A session has a method for each operation of docs/session-protocol.md. It takes the request, and returns the value or None.
If the request names a `consumer`, it also has that session's `group_metadata`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from typing import Any

from client import to_bytes, to_text

# The most records that one poll returns.
MOST_RECORDS = 500

# What `flush` says about a record without a result.
PENDING = {"pending": True}

LOGINS = ["plain", "scram-sha-256", "scram-sha-512"]

OPERATIONS = {
    "producer": ("send", "flush", "finish", "begin", "commit_transaction", "abort_transaction", "send_offsets", "close"),
    "consumer": ("assign", "subscribe", "poll", "seek", "commit", "pause", "resume", "position", "committed", "end_offset", "close"),
}


class Sessions:
    """The open sessions of an adapter. `producer` and `consumer` open one, and `failure` converts an exception to a reply."""

    def __init__(
        self, features: list[str], producer: Callable[[dict], Any], consumer: Callable[[dict], Any],
        failure: Callable[[Exception], dict],
    ) -> None:
        self.features = features
        self.kinds = {"producer": producer, "consumer": consumer}
        self.failure = failure
        self.open: dict[str, tuple[str, Any]] = {}

    def takes(self, asked: dict) -> bool:
        """Whether the request is for a session."""
        return asked["op"] == "open" or asked.get("client") in self.open

    def perform(self, asked: dict) -> dict:
        name, operation = asked["client"], asked["op"]
        try:
            if operation == "open":
                # `close` also follows an `open` that fails.
                self.open[name] = "failed client", None
                self.open[name] = asked["kind"], self.kinds[asked["kind"]](asked)
                return {"value": {}}
            kind, session = self.open.pop(name) if operation == "close" else self.open[name]
            if session is None and operation == "close":
                return {"value": {}}
            if operation not in OPERATIONS.get(kind, ()):
                return {"unsupported": f"a {kind} has no operation {operation}"}
            if "consumer" in asked:
                _, member = self.open[asked["consumer"]]
                if member.group_metadata is None:
                    return {"unsupported": f"{asked['consumer']} is no member that has returned records"}
                asked = {**asked, "group_metadata": member.group_metadata}
            return {"value": getattr(session, operation)(asked) or {}}
        except Exception as error:  # noqa: BLE001
            return self.failure(error)


class News:
    """What a library has told its application since the last poll. Any thread may add to it."""

    def __init__(self, asked: dict) -> None:
        self.revoke_seconds = asked.get("revoke_ms", 0) / 1000
        self.rebalances: list[dict] = []
        self.errors: list[dict] = []

    def rebalanced(self, change: str, partitions: Iterable[Any]) -> None:
        self.rebalances.append({change: [{"Topic": one.topic, "Partition": one.partition} for one in partitions]})
        if change == "revoked" and self.revoke_seconds:
            time.sleep(self.revoke_seconds)

    def polled(self, records: list[dict]) -> dict:
        """The value of a poll that returns these records."""
        news = {"Rebalances": drain(self.rebalances), "Errors": drain(self.errors)}
        return {"Records": records, **{name: told for name, told in news.items() if told}}


def drain(items: list) -> list:
    """Removes the items from a list, and loses none that another thread appends meanwhile."""
    taken = items[:]
    del items[:len(taken)]
    return taken


def given(asked: dict, names: dict[str, str]) -> dict:
    """The settings that `open` has, under the library's names for them."""
    return {name: asked[key] for key, name in names.items() if key in asked}


def fetch_wait(asked: dict, default: int = 500) -> int:
    """The library's wait of a fetch in milliseconds, or less if the request would time out."""
    return min(default, asked.get("request_timeout_ms", 2 * default) // 2)


def to_send(record: dict) -> dict:
    """A record as the arguments that all the libraries take."""
    arguments = {"topic": record["Topic"], "key": to_bytes(record.get("Key")), "value": to_bytes(record.get("Value"))}
    if record.get("Partition") is not None:
        arguments["partition"] = record["Partition"]
    if record.get("Headers"):
        arguments["headers"] = [(header["Key"], to_bytes(header["Value"])) for header in record["Headers"]]
    return arguments


def receipt(partition: int, offset: int | None) -> dict:
    """What `flush` says about a record that succeeded. Libraries have None or a negative number for an unknown offset."""
    return {"Partition": partition, **({} if offset is None or offset < 0 else {"Offset": offset})}


def received(topic: str, partition: int, offset: int, key: bytes | None, value: bytes | None) -> dict:
    """A record as a poll returns it."""
    return {"Topic": topic, "Partition": partition, "Offset": offset, "Key": to_text(key), "Value": to_text(value)}
