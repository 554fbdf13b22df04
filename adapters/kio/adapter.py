"""Speaks the adapter protocol for kio. The argument is the folder with Kafka's definitions.

The library has a dataclass for each message and version. Its fields are those of the definition in the same order, and some have
other names.
"""

import dataclasses
import datetime
import importlib.metadata
import io
import pathlib
import sys
import typing
import uuid

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "python"))
from adapter import No, call, definitions, inner, run, scalar, within

from kio.index import load_entity_schema
from kio.schema.errors import ErrorCode
from kio.schema.index import api_key_map, schema_name_map
from kio.serial import entity_reader, entity_writer
from kio.serial.errors import SerialError
from kio.static.constants import EntityType

EPOCH = datetime.datetime.fromtimestamp(0, datetime.UTC)
MS = datetime.timedelta(milliseconds=1)
# Values that the library represents as None, although they are not null in Kafka's definitions.
NONE = {"uuid": str(uuid.UUID(int=0)), "datetime_i64": -1}


def load():
    """The definition of each message, its name and kind in the library, and its versions there, by name."""
    for definition in definitions(sys.argv[1]):
        name, kind = api_key_map.get(definition.get("apiKey")), EntityType.__members__.get(definition["type"])
        versions = [version for version, kinds in schema_name_map.get(name, {}).items() if kind in kinds]
        if versions:
            yield definition["name"], (definition, name, kind, versions)


MESSAGES = dict(load())


def paired(entity, fields, version):
    """Pairs the fields of a definition with the library's."""
    ours, theirs = [one for one in fields if within(one["versions"], version)], dataclasses.fields(entity)
    if len(ours) != len(theirs):
        raise No("gap", "the fields of %s do not match %s" % (entity.__name__, [one["name"] for one in ours]))
    return zip(ours, theirs)


def nested(kind):
    """Returns the dataclass in a type, looking inside arrays and optionals."""
    return kind if dataclasses.is_dataclass(kind) else next(filter(None, map(nested, typing.get_args(kind))), None)


def to_json(value, field, kind, definition, version):
    if value is None:
        return NONE.get(kind)
    if isinstance(value, tuple):
        return [to_json(one, field, kind, definition, version) for one in value]
    if dataclasses.is_dataclass(value):
        return struct_to_json(value, inner(definition, field, version), definition, version)
    if isinstance(value, ErrorCode):
        return value.value
    if isinstance(value, datetime.datetime):
        value -= EPOCH
    if isinstance(value, datetime.timedelta):
        value //= MS
    return str(value) if kind == "uuid" else scalar(value)


def struct_to_json(value, fields, definition, version):
    shown = {}
    for ours, theirs in paired(type(value), fields, version):
        one, kind = getattr(value, theirs.name), theirs.metadata.get("kafka_type")
        is_null_array = one is None and ours["type"].startswith("[]")
        shown[ours["name"]] = None if is_null_array else to_json(one, ours, kind, definition, version)
    return shown


def from_json(value, field, theirs, definition, version):
    """Changes only the form of a value. The library decides whether the value is allowed."""
    kind, entity = theirs.metadata.get("kafka_type"), nested(theirs.type)
    if value is None or NONE.get(kind) == value:
        return None
    if isinstance(value, list):
        return tuple(from_json(one, field, theirs, definition, version) for one in value)
    if entity:
        return struct_from_json(entity, value, inner(definition, field, version), definition, version)
    if isinstance(value, dict):
        if kind == "string":
            raise No("unsupported", "kio takes text as str, which is always Unicode")
        return bytes.fromhex(value["hex"])
    if kind == "error_code":
        return call(ErrorCode, value, ValueError)
    if kind.startswith(("timedelta", "datetime")):
        start = EPOCH if kind.startswith("datetime") else datetime.timedelta()
        return call(lambda ms: start + datetime.timedelta(milliseconds=ms), int(value), (ValueError, OverflowError))
    convert = {"string": str, "uuid": uuid.UUID, "float64": float, "bool": bool}.get(kind, int)
    return convert(value)


def struct_from_json(entity, value, fields, definition, version):
    given, value = {}, dict(value)
    for ours, theirs in paired(entity, fields, version):
        if ours["name"] in value:
            given[theirs.name] = from_json(value.pop(ours["name"]), ours, theirs, definition, version)
    if any(value.values()):
        raise No("unsupported", "kio has no field for %s" % ", ".join(value))
    return entity(**given)


def write(value):
    stream = io.BytesIO()
    # Passing None for a struct raises AttributeError, which counts as a rejection.
    refusals = SerialError, TypeError, ValueError, AttributeError
    call(lambda value: entity_writer(type(value))(stream, value), value, refusals)
    return stream.getvalue().hex()


def perform(op, name, version, part, asked):
    definition, own_name, kind, versions = MESSAGES.get(name, (None, None, None, []))
    if version not in versions:
        raise No("unsupported", "kio has no %s version %s" % (name, version))
    if part != "body":
        raise No("unsupported", "the library leaves headers and frames to the caller")
    entity = load_entity_schema(own_name, version, kind)
    if op == "encode":
        return {"bytes": write(struct_from_json(entity, asked["value"], definition["fields"], definition, version))}
    data = bytes.fromhex(asked["bytes"])
    value, size = call(lambda data: entity_reader(entity)(data, 0), data, (SerialError, ValueError))
    if op == "recode":
        return {"bytes": write(value), "left": len(data) - size}
    return {"value": struct_to_json(value, definition["fields"], definition, version), "left": len(data) - size}


ranges = {name: "%d-%d" % (min(versions), max(versions)) for name, (*_, versions) in MESSAGES.items()}
run("kio", importlib.metadata.version("kio"), {name: {"decode": both, "encode": both} for name, both in ranges.items()}, perform)
