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
    # The result in each profile with its nearness, such as "118 of 120 rules". `core` is the first.
    profiles: dict[str, tuple[str, str]]
    # How many rules of `core` it keeps, and of how many.
    count: list[int] | None
    date: str

    def distance(self) -> tuple[bool, float]:
        kept, every = self.count or (0, 1)
        return self.profiles["core"][0] != "conformant", -kept / every

    def core(self) -> str:
        result, nearness = self.profiles["core"]
        return f"{SIGNS[result]} {nearness}" if result in SIGNS else ", ".join(filter(None, (result, nearness)))

    def brief(self) -> str:
        result = self.profiles["core"][0]
        return f"{SIGNS[result]} {self.count[0]}/{self.count[1]}" if result in SIGNS and self.count else result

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
        return self.count is not None and name != "reference" and not name.endswith("-cluster")


def lines_of(matrix: dict[str, Any], dates: dict[str, str]) -> list[Line]:
    """The nearest to `core` come first, and among those the newest. `dates` has each bundled peer, so no bundle gets a line."""
    lines = []
    for peer in matrix["peers"]:
        summary = peer.get("summary", {})
        if peer["peer"] in dates and summary.get("profiles"):
            profiles = {one["name"]: (one["result"], one["nearness"]) for one in summary["profiles"]}
            words = peer["peer"], peer["role"], summary["title"], summary["about"]
            lines.append(Line(*words, profiles, summary["profiles"][0].get("count"), dates[peer["peer"]]))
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
    key = f"Each cell counts what is kept of the profile `core` {edition}: rules, or checks for a codec. ✓ means conformant. Judged {when}."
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
    rows = [[line.title, line.about, line.core(), line.others(), line.date] for line in lines]
    return table(["implementation", "version", "`core`", "other profiles that it meets", "judged"], rows)


def table(heads: list[str], rows: list[list[str]]) -> str:
    return "".join(f"| {' | '.join(row)} |\n" for row in [heads, ["---"] * len(heads), *rows])


def section(name: str, text: str) -> str:
    return f"\n<!-- {name} -->\n{text}<!-- /{name} -->\n"
