"""Shared by the Python adapters: speaks the adapter protocol, and loads Kafka's definitions."""

import json
import math
import pathlib
import re
import sys


class No(Exception):
    """A reply without a value: its key in the adapter protocol, and the reason."""


def call(function, argument, expected):
    """Calls the library."""
    try:
        return function(argument)
    except Exception as fault:
        word = "error" if isinstance(fault, expected) else "panic"
        raise No(word, "%s: %s" % (type(fault).__name__, fault)) from fault


def definitions(folder):
    """Every definition in a folder."""
    for file in pathlib.Path(folder).glob("*.json"):
        yield json.loads(re.sub(r"(?m)^\s*//.*$", "", file.read_text()))


def within(versions, version):
    first, dash, last = versions.rstrip("+").partition("-")
    return first != "none" and int(first) <= version and (versions[-1] == "+" or version <= int(last or first))


def inner(definition, field, version):
    """The fields of a field's struct or array element, if any."""
    name = field["type"].removeprefix("[]")
    shared = {one["name"]: one["fields"] for one in definition.get("commonStructs", [])}
    return [one for one in field.get("fields") or shared.get(name, []) if within(one["versions"], version)]


def scalar(value):
    """Converts a value that is not a struct to JSON."""
    if isinstance(value, bytes):
        return {"hex": value.hex()}
    if isinstance(value, float) and not math.isfinite(value):
        return json.dumps(value)
    # Some JSON parsers would round a larger integer.
    return str(value) if type(value) is int and abs(value) > 1 << 53 else value


def run(peer, version, supports, perform):
    """Answers each line. `perform` gets the operation, message, version, part and all that was asked."""

    def answer(asked):
        try:
            said = perform(asked["op"], asked.get("message"), asked.get("version"), asked.get("part", "body"), asked)
        except No as no:
            said = {no.args[0]: no.args[1][:1000]}
        except Exception as fault:
            # `call` catches the library's exceptions, so this one is the adapter's.
            said = {"gap": "this adapter failed: %r" % fault}
        return {**said, "id": asked.get("id")}

    handshake = {"protocol": 1, "peer": peer, "version": version, "language": "python", "supports": supports, "operations": {}}
    for line in filter(bytes.strip, sys.stdin.buffer):
        line = json.loads(line)
        if line["op"] == "stop":
            break
        if line["op"] == "start" and line["protocol"] != 1:
            sys.exit("%s adapter: expected protocol 1, got %s" % (peer, line["protocol"]))
        print(json.dumps(handshake if line["op"] == "start" else answer(line)), flush=True)
