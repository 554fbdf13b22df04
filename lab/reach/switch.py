"""Switches mutants on and off in a running JVM, through a file that Switch.java maps too.

The file holds pairs of 32-bit integers. Pair 0 is the number of the mutated condition, or 0, and the mode.
Pair N counts how often the original condition N said not to jump, and to jump.
"""

import mmap
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path
from typing import NamedTuple, Self

PAIR = struct.Struct("II")


class Mode(IntEnum):
    """When the mutated condition jumps."""

    NEVER = 0
    ALWAYS = 1
    NEGATED = 2


class Hits(NamedTuple):
    stayed: int = 0
    jumped: int = 0


@dataclass(frozen=True)
class Mutant:
    condition: int
    mode: Mode

    @classmethod
    def parse(cls, name: str) -> Self:
        number, _, mode = name.upper().partition("-")
        if not number.isdecimal() or mode not in Mode.__members__:
            raise ValueError(f"{name!r} is not the name of a mutant, such as 17-negated, 17-always or 17-never")
        return cls(int(number), Mode[mode])

    def __str__(self) -> str:
        return f"{self.condition}-{self.mode.name.lower()}"

    def triggers(self, hits: dict[int, Hits]) -> int:
        """Returns how many of these decisions the mutant changes."""
        stayed, jumped = hits.get(self.condition, Hits())
        return {Mode.NEVER: jumped, Mode.ALWAYS: stayed, Mode.NEGATED: stayed + jumped}[self.mode]


class Switch:
    def __init__(self, file: Path, conditions: int) -> None:
        self.file = file
        self.jvm_option = f"-Dreach.switch={file}"
        file.write_bytes(bytes(PAIR.size * (conditions + 1)))
        with file.open("r+b") as opened:
            self._shared = mmap.mmap(opened.fileno(), 0)

    def reset(self) -> None:
        self._shared[:] = bytes(len(self._shared))

    def hits(self) -> dict[int, Hits]:
        """Returns the conditions that ran since the last reset."""
        pairs = PAIR.iter_unpack(self._shared[PAIR.size :])
        return {condition: Hits(*pair) for condition, pair in enumerate(pairs, 1) if any(pair)}

    @contextmanager
    def on(self, mutant: Mutant) -> Iterator[None]:
        self.reset()
        self._shared[: PAIR.size] = PAIR.pack(mutant.condition, mutant.mode)
        try:
            yield
        finally:
            self._shared[: PAIR.size] = bytes(PAIR.size)
