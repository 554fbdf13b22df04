"""Describes how a peer's responses to a case differ from those of Apache Kafka."""

import json
from collections.abc import Iterator
from typing import Any, TypedDict

from expectations import WHOLE, Response, error_codes, select


class Exchange(TypedDict):
    # Such as "step 1, Fetch v11".
    title: str
    response: Response
    # What the response has at each path that the step names.
    values: dict[str, str]
    # The expectations that it does not meet, by path.
    unmet: dict[str, Any]


def shown(value: Any) -> str:
    text = json.dumps(value, ensure_ascii=False)
    return text if len(text) <= 200 else f"{text[:200]}..."


def value_at(response: Response, path: str) -> str:
    if isinstance(response, str):
        return response
    if path == WHOLE:
        return f"a response with error {next(filter(None, error_codes(response)), 0)}"
    values = select(response, path)
    if "[]" in path or len(values) > 1:
        return shown(values)
    return shown(values[0]) if values else "absent"


def by_selector(array: list[Any]) -> dict[str, Any]:
    """Brokers list named elements, such as configs, in any order."""
    named = {f"Name={element['Name']}": element for element in array if isinstance(element, dict) and "Name" in element}
    return named if len(named) == len(array) else {str(index): element for index, element in enumerate(array)}


def differences(ours: Any, theirs: Any, path: str) -> Iterator[str]:
    if isinstance(ours, dict) and isinstance(theirs, dict):
        for name in filter(theirs.__contains__, ours):
            yield from differences(ours[name], theirs[name], f"{path}.{name}" if path else name)
    elif isinstance(ours, list) and isinstance(theirs, list):
        if len(ours) != len(theirs):
            yield f"{path} has length {len(ours)}; Apache Kafka: {len(theirs)}"
        ours, theirs = by_selector(ours), by_selector(theirs)
        for selector in filter(theirs.__contains__, ours):
            yield from differences(ours[selector], theirs[selector], f"{path}[{selector}]")
    elif ours != theirs and path:
        yield f"{path} is {shown(ours)}; Apache Kafka: {shown(theirs)}"


def describe(peer: list[Exchange], kafka: list[Exchange]) -> Iterator[str]:
    """Yields the unmet expectations, and then all differences in their step. If all are met, it compares every step."""
    pairs = list(zip(peer, kafka))
    for ours, theirs in [pair for pair in pairs if pair[0]["unmet"]] or pairs:
        for path, expected in ours["unmet"].items():
            actual, correct = ours["values"][path], theirs["values"].get(path, "absent")
            # The same value can be right for only one broker, if it must match an earlier response.
            contrast = f" instead of {shown(expected)}" if actual == correct else ""
            yield f"{ours['title']}: {f'{path} is ' if path else ''}{actual}{contrast}; Apache Kafka: {correct}"
        yield from (f"{ours['title']} differs: {line}" for line in differences(ours["response"], theirs["response"], WHOLE))
