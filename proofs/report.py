"""Reads from a report what the proofs have to show."""

import json
import re
from dataclasses import dataclass, replace
from fnmatch import fnmatch
from pathlib import Path

from case import Case

# In any group case, a poll may end during a rebalance. The first of these cases forces that once, the second every time.
SLOW_REBALANCE = Case.parse("client/sync-group/v5/session-group-new-partition-late")
SLOW_REBALANCES = Case.parse("client/sync-group/v5/session-group-always-slow")
# A report shortens a long list of events, but keeps the last 15.
LAST_EVENTS = 15
TYPES = ("run", "peer", "outcome")
VERDICTS = (
    "pass", "fail", "differs", "variant", "unsupported", "not-run", "known", "unexpected-pass", "flaky", "adapter-gap",
    "harness-error",
)


@dataclass(frozen=True)
class Claim:
    peer: str
    case: Case
    # The class of the finding, or `stuck`.
    kind: str
    # A case that always causes the race which the finding met.
    stand_in: Case | None = None


def stand_in(events: object) -> Case | None:
    """Tells from the last events of a stall whether the member keeps joining, or has stopped right after a rebalance."""
    last = events[-LAST_EVENTS:] if isinstance(events, list) else []
    requests = re.findall(r"gets (JoinGroup|SyncGroup|Heartbeat) v", json.dumps(last))
    if requests.count("JoinGroup") > 2:
        return SLOW_REBALANCES
    return SLOW_REBALANCE if requests[-1:] == ["SyncGroup"] else None


def stuck(peer: str, case: str, events: object = None) -> Claim:
    other = stand_in(events)
    return Claim(peer, replace(Case.parse(case), is_long=True), "stuck", replace(other, is_long=True) if other else None)


def is_stuck(row: dict) -> bool:
    return "stuck for " in str(row.get("detail"))


def claim(row: dict) -> Claim:
    if is_stuck(row):
        return stuck(row["peer"], row["case"], row.get("got"))
    case = Case.parse(row["case"])
    is_stall = case.work == "group" and row["class"] == "no-answer"
    return Claim(row["peer"], case, row["class"], stand_in(row.get("got")) if is_stall else None)


def word(row: dict, key: str, known: tuple[str, ...]) -> str:
    if row[key] not in known:
        raise ValueError(f"its {key} is {json.dumps(row[key])}, which is none of {', '.join(known)}")
    return row[key]


def claims(report: Path, peers: list[str], cases: list[str]) -> list[Claim]:
    """Returns the selected session checks that differ or are stuck. Raises ValueError with the number of a malformed line."""
    found = []
    for number, line in enumerate((report / "results.jsonl").read_text(encoding="utf-8-sig").split("\n"), 1):
        try:
            if not line.strip():
                continue
            row = json.loads(line)
            differs = word(row, "type", TYPES) == "outcome" and word(row, "verdict", VERDICTS) == "differs"
            if (differs or is_stuck(row)) and fnmatch(row["case"], "client/*/session-*"):
                found.append(claim(row))
        except (ValueError, KeyError, TypeError) as error:
            why = f"it lacks {error}" if isinstance(error, KeyError) else error
            raise ValueError(f"line {number} of results.jsonl: {why}") from error
    return [
        one for one in dict.fromkeys(found)
        if any(fnmatch(one.peer, glob) or fnmatch(one.peer, f"{glob}@*") for glob in peers)
        and any(fnmatch(one.case.id, glob) for glob in cases)
    ]
