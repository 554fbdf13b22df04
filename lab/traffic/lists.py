"""Files that list shapes, each after the sources that have caused it."""

from pathlib import Path

from kit.manifests import ROOT

# The sources of each shape.
Sources = dict[str, set[str]]
REAL = ROOT / "vectors/shapes.txt"
# What clients with default settings cause in the witness of `core`.
ORDINARY = Path(__file__).with_name("ordinary.txt")


def read(file: Path) -> Sources:
    lines = (line.split(None, 1) for line in file.read_text().splitlines() if not line.startswith("#"))
    return {shape: set(sources.split(",")) for sources, shape in lines}


def write(file: Path, head: str, listed: Sources) -> None:
    file.write_text(f"# {head}\n" + "".join(f"{','.join(sorted(listed[shape]))}  {shape}\n" for shape in sorted(listed)))
