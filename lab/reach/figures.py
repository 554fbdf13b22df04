"""Counts the lines, branches and error lines that ran, and lists those that did not."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

MEASURES = ["lines", "branches", "error lines"]


@dataclass(frozen=True)
class Share:
    reached: int = 0
    total: int = 0

    def __add__(self, other: "Share") -> "Share":
        return Share(self.reached + other.reached, self.total + other.total)

    def __str__(self) -> str:
        return f"{self.reached}/{self.total} {self.reached / self.total:6.1%}" if self.total else "-"


class ErrorUse(NamedTuple):
    is_reached: bool
    method: str
    error: str


class Figures:
    def __init__(self, rows: list[list[str]]) -> None:
        """Takes the rows that Coverage.java describes."""
        self.shares: dict[tuple[str, str], Share] = defaultdict(Share)
        self.unreached_methods: list[tuple[int, str]] = []
        uses: dict[tuple[str, int], list[ErrorUse]] = defaultdict(list)
        for row in rows:
            match row:
                case ["file", source, reached_lines, lines, reached_branches, branches]:
                    self.shares[source, "lines"] += Share(int(reached_lines), int(lines))
                    self.shares[source, "branches"] += Share(int(reached_branches), int(branches))
                case ["error", source, line, method, error, is_reached]:
                    uses[source, int(line)].append(ErrorUse(is_reached == "true", method, error))
                case ["method", source, line, method, lines]:
                    self.unreached_methods.append((int(lines), f"{source}:{line} {method}"))
        # A line may name several errors. It counts once, and is reached if one of them is.
        self.error_lines = {place: max(on_line) for place, on_line in sorted(uses.items())}
        for (source, _), use in self.error_lines.items():
            self.shares[source, "error lines"] += Share(int(use.is_reached), 1)

    def total(self, sources: list[str]) -> list[Share]:
        """Returns a share for each of the measures."""
        return [sum((self.shares[source, measure] for source in sources), Share()) for measure in MEASURES]

    def unreached(self) -> Iterable[str]:
        """Yields the error lines in the order of the source, and then the methods, longest first."""
        for (source, line), use in self.error_lines.items():
            if not use.is_reached:
                yield f"error {source}:{line} {use.method} {use.error}"
        for length, place in sorted(self.unreached_methods, reverse=True):
            yield f"method {place} {length} {'line' if length == 1 else 'lines'}"
