"""The reasons why the default run lacks a shape, from gaps.toml."""

import functools
import tomllib
from fnmatch import fnmatchcase
from pathlib import Path


@functools.cache
def reasons() -> dict[str, str]:
    """The reason for each glob of shapes."""
    file = tomllib.loads(Path(__file__).with_name("gaps.toml").read_text())
    return {glob: gap["why"] for gap in file["gap"] for glob in gap["shapes"]}


def reason_for(shape: str) -> str | None:
    return next((why for glob, why in reasons().items() if fnmatchcase(shape, glob)), None)
