"""Keeps the results of a calibration, and lists its holes and doubts."""

import json
from collections import Counter
from pathlib import Path
from typing import Any

from .certify import CONFORMANT, INCOMPLETE, REFUSED, Standing
from .trials import Variant

HOLE, REFUSED_LEGAL, DOUBT, UNDECIDED = "hole", "refused but legal", "doubt", "undecided"
CAUGHT, HARMLESS = "harmful and refused", "harmless and accepted"


class Ledger:
    """Results by name, in a file that only grows. A later line replaces an earlier one."""

    def __init__(self, file: Path) -> None:
        self.file = file
        text = file.read_text() if file.exists() else ""
        # A run that was killed may have left half a line.
        whole = text[: text.rfind("\n") + 1]
        self.results: dict[str, Any] = dict(map(json.loads, whole.splitlines()))
        if whole != text:
            file.write_text(whole)

    def add(self, name: str, result: Any) -> None:
        self.results[name] = result
        with self.file.open("a") as file:
            print(json.dumps([name, result]), file=file)


def kind_of(variant: Variant, harm: str, standing: Standing) -> str:
    if variant.is_legal and not harm and standing.result != CONFORMANT:
        return REFUSED_LEGAL
    if standing.result == REFUSED:
        return CAUGHT if harm else DOUBT
    if standing.result == INCOMPLETE:
        return UNDECIDED
    return HOLE if harm else HARMLESS


def report_harms(harms: dict[str, str]) -> None:
    for name, harm in harms.items():
        print(f"harmful: {name}\n    {harm}" if harm else f"harmless: {name}")
    print(f"\n{len(harms)} variants, {sum(map(bool, harms.values()))} harmful")


def report(results: list[tuple[Variant, str, Standing]]) -> bool:
    """Prints all that needs a maintainer. Returns whether the profile has no hole, and accepts each legal broker."""
    kinds = [kind_of(*result) for result in results]
    for kind in DOUBT, UNDECIDED, REFUSED_LEGAL, HOLE:
        for (variant, harm, standing), found in zip(results, kinds):
            if found == kind:
                print("\n    ".join(filter(None, [f"{kind}: {variant.name}", harm, standing.why])))
    counts = Counter(kinds)
    print(f"\n{len(results)} variants, {sum(bool(harm) for _, harm, _ in results)} harmful")
    for kind in CAUGHT, HARMLESS, DOUBT, UNDECIDED, REFUSED_LEGAL, HOLE:
        print(f"{counts[kind]:6}  {kind}")
    return not counts[HOLE] and not counts[REFUSED_LEGAL]
