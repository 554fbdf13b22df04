"""Reads what one run says about its one peer."""

import base64
import json
import re
import tempfile
import zlib
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from .suite import json_lines

DEVIATES = {"fail", "known", "differs"}
PASSES = {"pass", "variant", "unexpected-pass"}
# These verdicts say nothing about the peer.
NEUTRAL = {"unsupported"}
# The keys of an outcome that the suite needs in a baseline. The others are evidence.
COMPARED = (
    "type", "peer", "role", "message", "api", "version", "case", "op", "level", "verdict", "class", "about", "detail", "known",
)


@dataclass(frozen=True)
class Finding:
    verdict: str
    title: str
    # It is empty for a severe fault, because a case leads to the bytes.
    cases: list[str]
    # The id of its evidence in the page of the matrix.
    anchor: str | None = None
    # What the suite groups its checks by. A severe fault has none, and neither has a finding of the formats 1 and 2.
    cause: str | None = None

    def has_cause_of(self, other: "Finding") -> bool:
        return self.cause == other.cause if self.cause and other.cause else self.title == other.title


@dataclass(frozen=True)
class Run:
    peer: str
    # Why the peer did not run, or not to the end.
    trouble: str | None
    has_started: bool
    findings: list[Finding]
    # The cases that pass, and with `*` for the version those that pass in each version that the peer has.
    passed: set[str]
    report: Path
    role: str

    @property
    def name(self) -> str:
        return self.peer.partition("@")[0]

    def passes(self, case: str) -> bool:
        """Another release may use another version of the API, and so have the case under another id."""
        return case in self.passed or at_any_version(case) in self.passed

    def rows(self) -> Iterator[dict[str, Any]]:
        with (self.report / "results.jsonl").open() as lines:
            yield from map(json.loads, lines)

    def new_since(self, baseline: Path) -> list[Finding]:
        """Asks the suite what is new."""
        printed = json_lines("report", "findings", "--baseline", baseline, self.report)
        # Nothing is old if the suite cannot read the baseline.
        found = list(map(finding, printed[0]["findings"])) if printed else self.findings
        # A race can bring out a listed fault at any time.
        return [one for one in found if one.verdict in ("fail", "differs")]

    def new_since_packed(self, packed: str, earlier: list[Finding]) -> list[Finding]:
        """A packed baseline lacks the checks of severe faults. If `earlier` has such a fault, they count as unchanged."""
        rows = list(map(json.loads, zlib.decompress(base64.b64decode(packed)).splitlines()))
        peer = next(row["peer"] for row in rows if row["type"] == "peer")
        kept = {(row["case"], row["op"]) for row in rows if row["type"] == "outcome"}
        severe = {one.verdict for one in earlier if not one.cases}
        for row in self.rows():
            if row["type"] == "outcome" and row["verdict"] in severe and not self.is_public(row):
                rows += [] if (row["case"], row["op"]) in kept else [row | {"peer": peer}]
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "results.jsonl").write_text(as_lines(rows))
            return self.new_since(Path(folder))

    @cached_property
    def public_cases(self) -> set[str]:
        return {case for one in self.findings for case in one.cases}

    def is_public(self, row: dict[str, Any]) -> bool:
        """One case may have a check of a severe fault beside another. A withheld row has no symptom."""
        return row["verdict"] in PASSES or row["case"] in self.public_cases and "symptom" in row.get("about", {})

    def packed(self) -> str:
        """The run as the next night's baseline: its rows without evidence, and without the checks of severe faults."""
        kept = []
        for row in self.rows():
            if row["type"] != "outcome":
                kept.append(row | {"command": None})
            elif self.is_public(row):
                first = row.get("first") and {key: row["first"][key] for key in ("verdict", "class")}
                kept.append({key: row.get(key) for key in COMPARED} | {"first": first, "elapsed_ms": 0})
        return base64.b64encode(zlib.compress(as_lines(kept).encode())).decode()


def as_lines(rows: list[dict[str, Any]]) -> str:
    return "".join(json.dumps(row) + "\n" for row in rows)


def at_any_version(case: str) -> str:
    return re.sub(r"/v\d+/", "/*/", case)


def version_order(peer: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", peer.partition("@")[2])]


def read(report: Path) -> Run | None:
    """Returns None unless the suite can read the folder as the report of one peer."""
    printed = json_lines("report", "findings", report) if (report / "results.jsonl").is_file() else []
    if not printed:
        return None
    peers, is_partial = [], False
    verdicts: dict[str, set[str]] = defaultdict(set)
    with (report / "results.jsonl").open() as lines:
        for row in (json.loads(line) for line in lines if line.endswith("}\n")):
            if row["type"] == "outcome" and row["verdict"] not in NEUTRAL:
                for case in (row["case"], at_any_version(row["case"])):
                    verdicts[case].add(row["verdict"])
            elif row["type"] == "peer":
                peers.append(row)
            elif row["type"] == "run":
                is_partial = row.get("partial", False)
    if len(peers) != 1:
        return None
    trouble = peers[0]["why"] or ("the run was interrupted" if is_partial else None)
    passed = {case for case, seen in verdicts.items() if seen <= PASSES}
    findings = list(map(finding, printed[0]["findings"]))
    return Run(peers[0]["peer"], trouble, peers[0]["status"] == "ran", findings, passed, report, peers[0]["role"])


def finding(printed: dict[str, Any]) -> Finding:
    kind = "known severe fault" if printed["verdict"] == "known" else "severe fault"
    title = printed["title"] or f"A {kind}, whose details are withheld"
    return Finding(printed["verdict"], title, printed["cases"], printed["anchor"], printed["cause"])
