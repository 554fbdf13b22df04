"""Finds the troubles in the responses that clients got: each error, and each move of a leader or a coordinator."""

import functools
import re
from collections.abc import Iterator
from typing import Any

from kit.manifests import ROOT
from kit.messages import Struct

from .relay import Exchange


@functools.cache
def error_names() -> dict[int, str]:
    listed = re.findall(r"^ +([A-Z_]+) = (-?\d+)", (ROOT / "codec/src/error_code.rs").read_text(), re.MULTILINE)
    return {int(code): name for name, code in listed}


def codes_in(value: Any) -> Iterator[int]:
    if isinstance(value, list):
        for element in value:
            yield from codes_in(element)
    elif isinstance(value, dict):
        for name, field in value.items():
            yield from [field] if name.endswith("ErrorCode") else codes_in(field)


def roles_in(api: str, body: Struct) -> Iterator[tuple[str, object, int]]:
    """Yields the name of a move, what has a node, and that node."""
    for topic in body["Topics"] if api == "Metadata" else []:
        for partition in topic["Partitions"]:
            yield "leaders-move", (topic["Name"], partition["PartitionIndex"]), partition["LeaderId"]
    for coordinator in body.get("Coordinators", []):
        yield "coordinators-move", coordinator["Key"], coordinator["NodeId"]


def troubles_in(traffic: list[Exchange]) -> Iterator[str]:
    """Yields a trouble once for each response that has it."""
    nodes: dict[object, int] = {}
    for exchange in traffic:
        if not exchange.definition.is_request:
            api = exchange.definition.api
            found = {f"{error_names().get(code, code)}: {api}" for code in codes_in(exchange.body) if code}
            for move, holder, node in roles_in(api, exchange.body):
                if node >= 0:
                    found |= {move} if nodes.get(holder, node) != node else set()
                    nodes[holder] = node
            yield from found
