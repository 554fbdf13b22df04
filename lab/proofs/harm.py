"""Compares what an application was told with what Apache Kafka holds."""

from collections import Counter
from collections.abc import Iterator

from case import TRANSACTIONS, Case
from logs import ABORTED

# The name of each harm, and the kinds of symptom that claim it.
HARMS = {
    "loses": ("lost-record", "lost-transaction"),
    "duplicates": ("duplicate-record", "repeated-batch"),
    "rereads": ("repeated-record", "read-before-commit"),
    "reads-aborted": ("aborted-read",),
    "shares": ("two-owners",),
    "commits-aborted": ("false-abort", "commits-aborted"),
}


def claimed_by(kind: str | None) -> str | None:
    return next((harm for harm, kinds in HARMS.items() if kind in kinds), None)


def of_consumer(lines: list[str]) -> Iterator[tuple[str, str]]:
    """Only for assigned partitions, because a group may go back to its committed offset."""
    for line, count in Counter(lines).items():
        if line.startswith("record ") and count > 1:
            yield "rereads", f"it prints `{line}` {count} times"
        if line == f"record 0 {ABORTED}":
            yield "reads-aborted", f"it prints `{line}`"


def of_members(members: list[list[str]], given: dict[int, int], generations: dict[str, int]) -> Iterator[tuple[str, str]]:
    """A value is its offset plus one. A group may go back to the offsets that it was `given`.

    `generations` has the values that were written while the group was whole and stable.
    """
    counts = Counter(line for lines in members for line in lines if line.startswith("record "))
    for line in (line for line, count in counts.items() if count > 1):
        _, partition, value = line.split()
        if value.isdigit() and int(value) <= given.get(int(partition), 2**31):
            yield "rereads", f"it prints `{line}` again, although the coordinator gave no member so low an offset"
        # After the last rebalance, nobody has to go back.
        if generations.get(value) == max(generations.values(), default=0) and sum(line in lines for lines in members) > 1:
            yield "shares", f"two members print `{line}`, which was written while their group was stable"


def rounds(lines: list[str]) -> Iterator[bool]:
    """For each finished round of a producer, whether all its calls succeeded."""
    is_fine = True
    for line in lines:
        if line == "round":
            yield is_fine
            is_fine = True
        elif line.startswith("error ") and not line.startswith("error poll "):
            is_fine = False


def of_producer(case: Case, lines: list[str], values: list[str]) -> Iterator[tuple[str, str]]:
    """Yields each harm with its evidence. `values` are the committed records, which hold the number of their round."""
    sent, counts = int(case.settings()["RECORDS"]), Counter(values)
    for number, is_fine in enumerate(rounds(lines)):
        count = counts[f"round{number}"]
        held = f"Apache Kafka has committed {count} records for its {sent}"
        if case.aborts_round(number) or case.work in TRANSACTIONS and not is_fine:
            if count:
                yield "commits-aborted", f"the abort of round {number} succeeds, and {held}"
        elif is_fine and count < sent:
            yield "loses", f"round {number} succeeds, and {held}"
        elif count > sent:
            yield "duplicates", f"round {number} is sent once, and {held}"
