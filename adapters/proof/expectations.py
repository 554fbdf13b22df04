"""Compares a response with the `expect` of a step (docs/maintainers/broker-cases.md).

A response is a decoded body, or a sentence that says why there is none.
"""

import json
import re
from typing import Any

Response = dict[str, Any] | str
CLOSED, SILENT = "the connection is closed", "no response"
# The path of the response as a whole.
WHOLE = ""


class NotInVersion(LookupError):
    pass


def normal(name: str) -> str:
    """Cases, their ids and kio spell the same name in different ways."""
    return re.sub("[-_]", "", name).lower()


def field(struct: dict[str, Any], name: str) -> Any:
    for key, value in struct.items():
        if normal(key) == normal(name):
            return value
    raise NotInVersion(name)


def text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)


def error_codes(value: Any) -> list[int]:
    if isinstance(value, dict):
        return [code for name, part in value.items() for code in ([part] if name.endswith("ErrorCode") else error_codes(part))]
    return [code for part in value for code in error_codes(part)] if isinstance(value, list) else []


def elements(array: list[Any], selector: str) -> list[Any]:
    if selector.isdigit():
        return array[int(selector) :][:1]
    conditions = [condition.split("=", 1) for condition in selector.split(",") if condition]
    return [element for element in array if all(text(field(element, name)) == value for name, value in conditions)]


def select(body: dict[str, Any], path: str) -> list[Any]:
    values: list[Any] = [body]
    for name, selector in re.findall(r"(\w+)|\[(.*?)\]", path):
        present = [value for value in values if value is not None]
        values = [field(one, name) for one in present] if name else [part for one in present for part in elements(one, selector)]
    return values


def is_equal(actual: Any, expected: Any) -> bool:
    if isinstance(actual, list) and isinstance(expected, list):
        return len(actual) == len(expected) and all(map(is_equal, actual, expected))
    if isinstance(actual, dict) and isinstance(expected, dict):
        return all(is_equal(field(actual, name), part) for name, part in expected.items())
    # A case writes large numbers as strings, and `$node` stands for a number or a name.
    return actual == expected or ({type(actual), type(expected)} == {int, str} and str(actual) == str(expected))


def is_subset(values: list[Any], others: list[Any]) -> bool:
    return all(any(is_equal(value, other) for other in others) for value in values)


def matches(values: list[Any], expected: Any, body: dict[str, Any], is_list: bool = False) -> bool:
    """`is_list` says that the path has `[]`, so that the values are compared together."""
    listed = values[0] if not is_list and len(values) == 1 and isinstance(values[0], list) else values
    match expected:
        case {"absent": is_absent}:
            return bool(values) != is_absent
        case {"all": each}:
            return all(matches([value], each, body) for value in listed)
        case {"includes": wanted}:
            return all(any(is_equal(value, one) for value in listed) for one in wanted)
        case {"subset_of": allowed}:
            return is_subset(listed, allowed)
        case {"in_order": wanted}:
            return is_equal(listed, wanted)
        case {"one_of": options}:
            return any(matches(values, option, body, is_list) for option in options)
        case list() if is_list:
            return is_equal(sorted(values, key=text), sorted(expected, key=text))
        case _ if not values:
            return False
        case {"not": other}:
            return not matches(values, other, body, is_list)
        case {"nonempty": _}:
            return is_list or all(value not in (None, "", [], {"hex": ""}) for value in values)
        case {"at_least": lowest}:
            return all(value is not None and float(value) >= float(lowest) for value in values)
        case {"distinct": _}:
            return len(set(map(text, listed))) == len(listed)
        case {"ascending": names}:
            return all(row == sorted(row) for row in ([field(value, name) for name in names] for value in values))
        case {"among": path}:
            return is_subset(listed, select(body, path))
    return all(is_equal(value, expected) for value in values)


def unmet(response: Response, expect: Any) -> list[str]:
    """The paths at which the response is not as expected."""
    if isinstance(expect, str):
        return [] if response == (CLOSED if expect == "closed" else SILENT) else [WHOLE]
    if isinstance(response, str):
        return [WHOLE]
    if isinstance(expect, int):
        return [] if set(error_codes(response)) - {0} == {expect} - {0} else [WHOLE]

    def is_met(path: str) -> bool:
        try:
            return matches(select(response, path), expect[path], response, "[]" in path)
        except NotInVersion:
            return True

    return [path for path in expect if not is_met(path)]
