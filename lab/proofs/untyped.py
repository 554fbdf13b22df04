"""Derives a symptom from the words of a row. Only results before format 7 need that."""

import re

SENTENCES = {
    "lost-record": "the producer acknowledges a record that the broker does not have",
    "lost-transaction": "the producer reports a commit, but a part of the transaction is not committed",
    "duplicate-record": "an idempotent producer writes a record twice",
    "repeated-record": "the consumer returns a record again",
    "false-abort": "the producer reports an abort, but the transaction is committed",
    "commits-aborted": "a part of a transaction that the application aborted is committed",
    "no-backoff": "the client repeats a failed request without a pause",
    "early-abort": "an abort returns while its transaction is still open",
    "ignores-pause": "the consumer returns a record of a paused partition",
    "stays-in-group": "a closed consumer stays",
    "no-final-commit": "a consumer with automatic commits closes",
}
# A report shortens a long list of events, but keeps the last 15.
LAST_EVENTS = 15


def stall_in(events: object) -> dict:
    last = events[-LAST_EVENTS:] if isinstance(events, list) else []
    found = re.findall(r"gets (JoinGroup|SyncGroup|Heartbeat) v.*?(?: \((\d+) times\))?$", "\n".join(map(str, last)), re.MULTILINE)
    joins = sum(int(times or 1) for api, times in found if api == "JoinGroup")
    return {"repeats": ["JoinGroup"] if joins > 2 else [], "after": found[-1][0] if found else None}


def symptom_of(row: dict) -> dict:
    detail = str(row.get("detail"))
    return {
        "kind": next((kind for kind, sentence in SENTENCES.items() if sentence in detail), None),
        "call": "abort_transaction" if "abort_transaction does not return" in detail else None,
        "stall": stall_in(row.get("got")) | {"stuck": "stuck for " in detail},
    }
