"""Reads from a report what the proofs have to show."""

import json
import sys
from dataclasses import dataclass, replace
from fnmatch import fnmatch
from pathlib import Path

import harm
from case import Case, Fault

# In any group case, a poll may end during a rebalance. The first of these cases forces that once, the second every time.
SLOW_REBALANCE = Case.load("client/sync-group/v5/session-group-new-partition-late")
# The delay is longer than one poll, and shorter than the time until the next.
SLOW_REBALANCES = Case(
    "each SyncGroup is slow", SLOW_REBALANCE.api, SLOW_REBALANCE.version, "group", 1, options=(("work_ms", 500),),
    faults=(Fault("sync-group", delay_ms=300, times=sys.maxsize),), is_armed_at_start=True,
)
# The kinds of symptom that an application's output cannot show.
UNSEEN = (
    "no-backoff", "early-abort", "ignores-pause", "stays-in-group", "no-final-commit",
    "reads-revoked", "loses-partitions", "repeats-in-rebalance",
)
TYPES = ("run", "peer", "outcome")
VERDICTS = (
    "pass", "fail", "differs", "variant", "unsupported", "not-run", "known", "unexpected-pass", "flaky", "adapter-gap",
    "harness-error",
)


@dataclass(frozen=True)
class Claim:
    peer: str
    case: Case
    # The class of the finding, a harm, `stuck` or `unseen`.
    kind: str
    # A case that always causes the race which the finding met.
    stand_in: Case | None = None


def stand_in(stall: dict) -> Case | None:
    """Tells from a stall whether the member keeps joining, or has stopped right after a rebalance."""
    if "JoinGroup" in stall.get("repeats", []):
        return SLOW_REBALANCES
    return SLOW_REBALANCE if stall.get("after") == "SyncGroup" else None


def stuck(peer: str, case: str, other: Case | None = None) -> Claim:
    return Claim(peer, replace(Case.load(case), is_long=True), "stuck", replace(other, is_long=True) if other else None)


def named(kind: str, peer: str, case: str) -> Claim:
    if kind == "stuck":
        return stuck(peer, case)
    if kind == "stalls":
        return replace(stuck(peer, case), kind="no-answer")
    if kind == "gives-up":
        return Claim(peer, Case.load(case), "too-strict")
    if kind == "exits":
        return Claim(peer, Case.load(case), "exit")
    return Claim(peer, replace(Case.load(case), harm=kind), kind)


def symptom_of(row: dict) -> dict:
    return (row.get("about") or {}).get("symptom") or {}


def is_stuck(row: dict) -> bool:
    return symptom_of(row).get("stall", {}).get("stuck", False)


def claim(row: dict) -> Claim:
    case, symptom = Case.load(row["case"]), symptom_of(row)
    other = stand_in(symptom.get("stall", {}))
    if is_stuck(row):
        found = stuck(row["peer"], row["case"], other)
        # A case that commits comes to an abort only after an error.
        awaits_abort = case.work == "commit" and symptom.get("call") == "abort_transaction"
        return replace(found, case=replace(found.case, awaits_abort=awaits_abort))
    if kind := harm.claimed_by(symptom.get("kind")):
        return named(kind, row["peer"], row["case"])
    # Words alone do not say what a proof has to show.
    if symptom.get("kind") in (*UNSEEN, "quoted", None):
        return Claim(row["peer"], case, "unseen")
    is_stall = case.work == "group" and row["class"] == "no-answer"
    return Claim(row["peer"], case, row["class"], other if is_stall else None)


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
