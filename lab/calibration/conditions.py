"""Chooses, from the shapes of a witness's controls, those on which a broker's behaviour could depend.

Some shapes come only in some runs. So the choice is kept in the folder `conditions`, and each run has the same mutants.
"""

import re
from collections import Counter
from fnmatch import fnmatchcase
from pathlib import Path

from traffic import lists
from traffic.fields import COUNTS, SIZES
from traffic.lists import Sources
from traffic.tap import DEPTHS, Tap

FOLDER = Path(__file__).with_name("conditions")
# A shape that a larger share of its API's requests has says nothing new.
MOST_SHARE = 0.9
# The classes that say "more than the least", in rising order.
SCALES = [[name for _, name in classes[least:]] for classes, least in ((COUNTS, 2), (SIZES, 2), (DEPTHS, 1))]
# What the class of a shape may measure.
AMOUNT = re.compile(r"in flight|earlier |members of its group|\bRecords\b|(Topic|Partition)(s|s?Data|Indexes|Names)$")
STATE = re.compile(r"request: (its? [^:]*|(Committed|MemberEpoch): \w+)$")
ERROR = re.compile(r"response: error (-?\d+)$")
# A leader or a coordinator that is not ready yet gives these. Neither a trial nor a check can cause them at will.
RACE = re.compile(r"response: error (5|6|14|15|16)$")


def api_of(shape: str) -> str:
    return shape.split()[0]


def largest(shapes: list[str]) -> list[str]:
    """The highest class of each amount. A broker that fails from some size on fails there too."""
    ranks = {name: rank for scale in SCALES for rank, name in enumerate(scale)}
    split = [shape.rpartition(": ")[::2] for shape in shapes]
    rising = sorted((ranks[name], amount, name) for amount, name in split if name in ranks and AMOUNT.search(amount))
    return [f"{amount}: {name}" for amount, name in {amount: name for _, amount, name in rising}.items()]


def chosen(taps: list[Tap]) -> set[str]:
    counts: Counter[str] = sum((tap.counts for tap in taps), Counter())
    requests: Counter[str] = sum((tap.requests for tap in taps), Counter())
    candidates = [*largest(list(counts)), *filter(STATE.search, counts)]
    errors = {shape for shape in counts if ERROR.search(shape) and not RACE.search(shape)}
    return errors | {shape for shape in candidates if counts[shape] <= MOST_SHARE * requests[api_of(shape)]}


def learn(profile: str, globs: tuple[str, ...], taps: dict[str, Tap]) -> None:
    """Writes the lists of a profile from the control of each client."""
    shapes = {shape for tap in taps.values() for shape in tap.shapes if not RACE.search(shape)}
    seen = {shape: {client for client, tap in taps.items() if shape in tap.shapes} for shape in shapes}
    command = f"`lab/calibrate {profile}@EDITION --learn` writes this list."
    if profile == "core":
        lists.write(lists.ORDINARY, f"The shapes of ordinary work, each after the clients that have caused it. {command}", seen)
    found = {shape: seen[shape] for shape in chosen(list(taps.values())) if any(fnmatchcase(shape, glob) for glob in globs)}
    lists.write(FOLDER / f"{profile}.txt", f"The conditions of mutants, each after the clients that have caused it. {command}", found)


def listed(profile: str) -> Sources:
    file = FOLDER / f"{profile}.txt"
    return lists.read(file) if file.exists() else {}
