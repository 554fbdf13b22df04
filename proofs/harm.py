"""Compares what an application was told with what Apache Kafka holds."""

from collections import Counter
from collections.abc import Iterator

from case import TRANSACTIONS, Case

# The name of each harm, and the kinds of symptom that claim it.
HARMS = {
    "loses": ("lost-record", "lost-transaction"),
    "duplicates": ("duplicate-record",),
    "rereads": ("repeated-record",),
    "commits-aborted": ("false-abort", "commits-aborted"),
}


def claimed_by(kind: str | None) -> str | None:
    return next((harm for harm, kinds in HARMS.items() if kind in kinds), None)


def of_consumer(lines: list[str]) -> Iterator[tuple[str, str]]:
    """Only for assigned partitions, because a group may go back to its committed offset."""
    for line, count in Counter(lines).items():
        if line.startswith("record ") and count > 1:
            yield "rereads", f"it prints `{line}` {count} times"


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
