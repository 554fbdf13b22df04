"""Writes the dated table of all implementations as Markdown. `tools/copy-table` brings it into the docs and the README."""

from dataclasses import dataclass
from itertools import zip_longest
from typing import Any

from .runs import version_order

ROLES = {"broker": "Brokers", "client": "Clients", "codec": "Codecs"}
SIGNS = {"conformant": "✓", "not conformant": "✗"}
# The head has so many products of each role.
HEAD = 7


@dataclass(frozen=True)
class Line:
    peer: str
    role: str
    title: str
    about: str
    # The result in each profile, and why it has no score.
    profiles: dict[str, tuple[str, str]]
    # Its score in `core`, as matrix.json has it.
    score: dict[str, Any] | None
    date: str

    def distance(self) -> tuple[int, int, int]:
        """A run without a verdict may have missed faults, so it comes after those that have one."""
        result = self.profiles["core"][0]
        if self.score is None or result == "incomplete":
            return 3 if self.score else 4, 0, 0
        # A product that lacks what the profile needs has few faults only because little of it ran.
        if result == "not conformant" and not self.score["faults"]:
            return 2, 0, self.score["not_shown"]
        return result != "conformant", self.score["faults"], self.score["not_shown"]

    def brief(self) -> str:
        result = self.profiles["core"][0]
        faults = self.score["faults"] if self.score else 0
        return f"✗ {faults} fault{'s' * (faults > 1)}" if faults else f"{SIGNS.get(result, '')} {result}".strip()

    def counts(self) -> list[str]:
        if self.score is None:
            return [self.profiles["core"][1], "", ""]
        return [str(self.score[key]) for key in ("broken", "kept", "not_shown")]

    def others(self) -> str:
        if all(result == "not run" for name, (result, _) in self.profiles.items() if name != "core"):
            return "not run"
        met, missed, undecided = map(self.others_with, ("conformant", "not conformant", "incomplete"))
        text = f"{len(met)} of {len(met) + len(missed)}"
        # The shorter list names them.
        if met and len(met) <= len(missed):
            text += f": {', '.join(met)}"
        elif met and missed:
            text += f": not {', '.join(missed)}"
        return text + (f"; incomplete in {', '.join(undecided)}" if undecided else "")

    def others_with(self, wanted: str) -> list[str]:
        return [name for name, (result, _) in self.profiles.items() if name != "core" and result == wanted]

    def can_stand_for_product(self) -> bool:
        name = self.peer.partition("@")[0]
        return self.score is not None and name != "reference" and not name.endswith("-cluster")


def lines_of(matrix: dict[str, Any], dates: dict[str, str]) -> list[Line]:
    """Those with the fewest faults in `core` come first, and among those the newest. `dates` has each bundled peer, so no bundle gets a line."""
    lines = []
    for peer in matrix["peers"]:
        summary = peer.get("summary", {})
        if peer["peer"] in dates and summary.get("profiles"):
            profiles = {one["name"]: (one["result"], one["nearness"]) for one in summary["profiles"]}
            words = peer["peer"], peer["role"], summary["title"], summary["about"]
            lines.append(Line(*words, profiles, summary["profiles"][0].get("score"), dates[peer["peer"]]))
    lines.sort(key=lambda line: version_order(line.peer), reverse=True)
    return sorted(lines, key=lambda line: (line.distance(), line.title.lower()))


def render(matrix: dict[str, Any], dates: dict[str, str]) -> str:
    lines = lines_of(matrix, dates)
    if not lines:
        return ""
    by_role = {role: [line for line in lines if line.role == role] for role in ROLES}
    edition = next(one["edition"] for peer in matrix["peers"] for one in peer.get("summary", {}).get("profiles", []))
    first, last = min(line.date for line in lines), max(line.date for line in lines)
    when = f"on {last}" if first == last else f"from {first} to {last}"
    key = f"We ran edition {edition} of `core` {when}. Tests that fail with the same symptom count as one fault."
    whole = "\n".join(f"## {ROLES[role]}\n\n{of_role(some)}" for role, some in by_role.items() if some)
    return section("matrix-head", f"{head(by_role)}\n{key}\n") + section("matrix", whole)


def head(by_role: dict[str, list[Line]]) -> str:
    """Each product has one line: that of its newest version."""
    columns = []
    for lines in by_role.values():
        standing = sorted(filter(Line.can_stand_for_product, lines), key=lambda line: version_order(line.peer))
        newest = {line.title: line for line in standing}
        columns.append([[line.title, line.brief()] for line in lines if line is newest.get(line.title)][:HEAD])
    rows = [[cell for pair in pairs for cell in pair] for pairs in zip_longest(*columns, fillvalue=["", ""])]
    return table([cell for role in by_role for cell in (role, "`core`")], rows)


def of_role(lines: list[Line]) -> str:
    rows = [[line.title, line.about, line.brief(), *line.counts(), line.others(), line.date] for line in lines]
    counts = ["checks failed", "passed"] if lines[0].role == "codec" else ["rules broken", "kept"]
    return table(["implementation", "version", "`core`", *counts, "not shown", "other profiles that it meets", "judged"], rows)


def table(heads: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [heads, ["---"] * len(heads), *rows])


def section(name: str, text: str) -> str:
    return f"\n<!-- {name} -->\n{text}<!-- /{name} -->\n"
