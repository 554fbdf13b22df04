"""Compares the latest release of a peer with the pinned one."""

import json
import re
from dataclasses import dataclass
from pathlib import Path

from .runs import DEVIATES, Finding, Run, version_order
from .suite import ROOT

# How much of a build's error is shown, in characters.
SHOWN = 600


@dataclass(frozen=True)
class News:
    # release, new, fixed, no build, no run, skipped, API versions, shard
    kind: str
    subject: str
    text: str
    # The evidence, relative to the first page.
    link: str = ""
    # That of its finding, if it is about one.
    cause: str | None = None

    def gist(self) -> tuple[str, str, str]:
        """What makes it the same news on another night. An example, or the words of an error, may differ each time."""
        return self.kind, self.subject, "" if self.kind in ("no build", "no run") else self.cause or self.text


def compare(pinned: Run | None, latest: Run) -> list[News]:
    if pinned and version_order(latest.peer) <= version_order(pinned.peer):
        return []
    if not latest.has_started:
        return [News("no build", latest.peer, f"Our adapter does not build or start with it: {shortened(latest.trouble)}")]
    if latest.trouble:
        return [News("no run", latest.peer, shortened(latest.trouble))]
    if pinned is None or pinned.trouble:
        return [News("release", latest.peer, "The pinned release has no whole run to compare it with")]
    news = [News("release", latest.peer, f"It is published, and {pinned.peer} is pinned")]
    news += [News("new", latest.peer, described(one), cause=one.cause) for one in latest.new_since(pinned.report)]
    fixed = [one for one in pinned.findings if is_fixed(one, latest)]
    return news + [News("fixed", latest.peer, described(one) + remainder(one, latest), cause=one.cause) for one in fixed]


def is_among(finding: Finding, others: list[Finding]) -> bool:
    return any(finding.has_cause_of(one) for one in others if one.verdict != "unexpected-pass")


def is_fixed(finding: Finding, latest: Run) -> bool:
    # Some of its checks may have had a second fault behind the first.
    mostly_passes = not finding.cases or 2 * sum(map(latest.passes, finding.cases)) > len(finding.cases)
    return finding.verdict in DEVIATES and not is_among(finding, latest.findings) and mostly_passes


def remainder(fixed: Finding, latest: Run) -> str:
    left = sum(not latest.passes(case) for case in fixed.cases)
    return f". {left} of its {len(fixed.cases)} cases still do not pass" if left else ""


def described(finding: Finding) -> str:
    standing = "lesser deviation, " if finding.verdict == "differs" else ""
    return finding.title + (f" ({standing}such as {finding.cases[0]})" if finding.cases else "")


def shortened(why: str | None) -> str:
    """The end of an error, without the paths of this machine."""
    text = " ".join((why or "no reason was given").replace(f"{ROOT}/", "").split())
    return text if len(text) <= SHOWN else f"… {text[-SHOWN:]}"


def unknown_versions(peer: str, recording: Path, schemas: Path = ROOT / "schemas") -> list[News]:
    """Names the APIs and versions that a broker offers in a recorded run, and for which we have no definition."""
    known = {}
    for file in schemas.glob("*Request.json"):
        definition = json.loads(file.read_text())
        known[definition["apiKey"]] = definition["name"].removesuffix("Request"), definition["validVersions"]
    lacking = []
    for key, (_, highest) in offered(recording).items():
        name, versions = known.get(key, (f"the API {key}", ""))
        if highest > max(map(int, re.findall(r"\d+", versions)), default=-1):
            lacking.append(f"{name} up to version {highest}")
    return [News("API versions", peer, f"We lack definitions of {', '.join(lacking)}")] if lacking else []


def offered(recording: Path) -> dict[int, tuple[int, int]]:
    try:
        rows = [json.loads(line) for file in recording.glob("*.jsonl") for line in file.read_text().splitlines()]
        ranges = [row["facts"]["advertised"] for row in rows if row["type"] == "met"]
        return {int(key): (int(low), int(high)) for one in ranges for key, (low, high) in one.items()}
    except (ValueError, KeyError, TypeError, AttributeError):
        return {}
