"""Speaks the adapter protocol for kafka-python: one JSON line in, one out.

It finds the messages in the library. Frames go through KafkaProtocol, as in the library's own client.
"""

import contextlib
import importlib
import importlib.metadata
import io
import json
import math
import pathlib
import pkgutil
import struct
import sys
import uuid

import kafka.protocol
from kafka.errors import KafkaError
from kafka.protocol.api_header import ApiHeader, RequestHeader
from kafka.protocol.api_message import ApiMessage
from kafka.protocol.consumer.metadata import ConsumerProtocolAssignment, ConsumerProtocolSubscription
from kafka.protocol.parser import KafkaProtocol
from kafka.protocol.schemas import StructField, load_json

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "python"))
import batches

for module in pkgutil.walk_packages(kafka.protocol.__path__, "kafka.protocol."):
    # `old` is the codec of earlier releases; the client no longer uses it.
    if not module.name.startswith("kafka.protocol.old"):
        importlib.import_module(module.name)

HEADERS = {header.__name__: header for header in type.__subclasses__(ApiHeader)}
# The library also makes a subclass for each version that somebody asks for.
MESSAGES = {message.name: message for message in type.__subclasses__(ApiMessage) if message._class_version is None}
PAYLOADS = {payload.name: payload for payload in (ConsumerProtocolSubscription, ConsumerProtocolAssignment)}
MESSAGES.update(PAYLOADS)

# KafkaProtocol expects these two from decode() and turns them into a KafkaProtocolError. It does not expect any other exception.
BAD_BYTES = (ValueError, struct.error)
# Python's usual exceptions for an argument that does not fit. An AttributeError or IndexError is a fault of the library.
BAD_VALUE = (TypeError, ValueError, struct.error)


class Refused(Exception):
    """The library rejected the input. Every other exception is a panic."""


class Unsupported(Exception):
    """The library cannot do this."""


class Gap(Exception):
    """The library can do this, but this adapter cannot ask for it."""


@contextlib.contextmanager
def refusing(*expected):
    try:
        yield
    except expected as refusal:
        raise Refused("%s: %s" % (type(refusal).__name__, str(refusal)[:1000])) from refusal


# Values


def name_fields(fields, definitions):
    """Undoes the library's own names: some classes rename fields when they load their definition."""
    for field, definition in zip(fields, definitions):
        field._name = definition["name"]
        if field.fields:
            name_fields(field.fields.values(), definition["fields"])


for message in MESSAGES.values():
    name_fields(message.fields.values(), load_json(message.__name__)["fields"])
# Kafka gave this field a longer name later.
MESSAGES["TxnOffsetCommitRequest"].fields["generation_id"]._name = "GenerationIdOrMemberEpoch"


def to_json(field, value):
    kind = field.type_str
    if value is None:
        # The library reads these two values as None, and writes them for None.
        return {"uuid": str(uuid.UUID(int=0)), "bitfield": -(1 << 31)}.get(kind)
    if field.is_struct_array():
        return [struct_to_json(one) for one in value]
    if field.is_array():
        return [to_json(field.array_of, one) for one in value]
    if field.is_struct():
        return struct_to_json(value)
    if kind == "uuid":
        return str(value)
    if kind == "bitfield":
        return sum(-(1 << 31) if bit == 31 else 1 << bit for bit in value)
    if kind in ("bytes", "records"):
        return {"hex": bytes(value).hex()}
    if kind == "float64" and not math.isfinite(value):
        return json.dumps(value)
    # Some JSON parsers would round a larger integer.
    return str(value) if type(value) is int and abs(value) > 1 << 53 else value


def struct_to_json(value):
    # Headers have no version when the library makes them itself.
    fields = [field for field in value.fields.values() if value.version is None or field.for_version_q(value.version)]
    # The library has None for a tagged struct that is absent.
    absent = {field.name for field in fields if field.tag is not None and field.is_struct() and getattr(value, field.name) is None}
    shown = {field._name: to_json(field, getattr(value, field.name)) for field in fields if field.name not in absent}
    if value.unknown_tags:
        shown["_tags"] = [{"tag": int(name[1:]), "hex": payload.hex()} for name, payload in value.unknown_tags.items()]
    return shown


def from_json(field, value, version):
    """Changes only the form of a value. The library decides whether the value is allowed."""
    kind = field.type_str
    if value is None:
        return None
    if field.is_struct_array():
        return [None if one is None else struct_from_json(field.data_class, one, version) for one in value]
    if field.is_array():
        return [from_json(field.array_of, one, version) for one in value]
    if field.is_struct():
        return struct_from_json(field.data_class, value, version)
    if kind in ("bytes", "records"):
        return bytes.fromhex(value["hex"])
    if kind == "string" and isinstance(value, dict):
        raise Unsupported("kafka-python takes text as str, which is always Unicode")
    if kind == "bitfield":
        return {bit for bit in range(32) if int(value) >> bit & 1}
    convert = {"string": str, "uuid": uuid.UUID, "float64": float, "bool": bool}.get(kind, int)
    return convert(value)


def arguments(structure, value, version):
    """The constructor's arguments for a value."""
    known = {field._name: field for field in structure.fields.values()}
    given = {"_%d" % tag["tag"]: bytes.fromhex(tag["hex"]) for tag in value.get("_tags", [])}
    for name, one in value.items():
        if name in known:
            given[known[name].name] = from_json(known[name], one, version)
        elif name != "_tags":
            # The constructor rejects the unknown field.
            given[name] = one
    return given


def struct_from_json(structure, value, version):
    return structure(version=version, **arguments(structure, value, version))


# Bytes

# How many bytes of the last body the library did not read. Its decoder knows, but decode() does not pass it on.
left = 0
compile_decoder = StructField.compiled_decode_from


def compile_watched(*args, **kwargs):
    decoder = compile_decoder(*args, **kwargs)

    def decode_watched(data, pos):
        global left
        value, end = decoder(data, pos)
        left = max(len(data) - end, 0)
        return value, end

    return decode_watched


StructField.compiled_decode_from = compile_watched


def flexible(header, version):
    """The library calls the two versions of a header plain and flexible."""
    return version >= header._flexible_versions[0]


def decode(name, version, part, raw):
    """The library's object for these bytes, and how many bytes it left."""
    if name in HEADERS:
        stream = io.BytesIO(raw)
        with refusing(*BAD_BYTES):
            return HEADERS[name].decode(stream, flexible=flexible(HEADERS[name], version)), len(raw) - stream.tell()
    message = MESSAGES[name]
    if name in PAYLOADS:
        stream = io.BytesIO(raw)
        with refusing(*BAD_BYTES):
            return message.decode(stream, version=version, header=False), len(raw) - stream.tell()
    if part == "body":
        with refusing(*BAD_BYTES):
            return message.decode(raw, version=version), left
    if message.is_request():
        raise Unsupported("kafka-python reads no requests from a socket")
    # The client knows which request is answered: its API, version and correlation id.
    correlation_id = int.from_bytes(raw[4:8], "big", signed=True)
    request = RequestHeader(
        request_api_key=message.API_KEY, request_api_version=version, correlation_id=correlation_id
    )
    reader = KafkaProtocol()
    reader.in_flight_requests.append(request)
    with refusing(KafkaError):
        answers = reader.receive_bytes(raw)
    if not answers:
        raise Refused("incomplete: the reader waits for more bytes")
    value = answers[0][1]
    value.with_header(correlation_id)
    return value, left + len(raw) - 4 - int.from_bytes(raw[:4], "big")


def build(name, version, part, value):
    """The library's object for a value."""
    if name in HEADERS:
        return HEADERS[name](**arguments(HEADERS[name], value, version))
    if part == "body":
        return struct_from_json(MESSAGES[name], value, version)
    message = struct_from_json(MESSAGES[name], value["body"], version)
    given = arguments(message.header_class, value["header"], version)
    own = {"request_api_key": message.API_KEY, "request_api_version": version}
    if any(given.pop(field, one) != one for field, one in own.items()) or any(field[0] == "_" for field in given):
        raise Unsupported("kafka-python writes the message's own key and version, and no tagged fields in its header")
    message.with_header(**given)
    return message


def encode(name, version, part, value):
    """Encodes the result of decode() or build() with the library."""
    if name in HEADERS:
        return value.encode(flexible=flexible(HEADERS[name], version))
    if name in PAYLOADS:
        return value.encode(version=version, header=False)
    if part == "body":
        return value.encode()
    if not value.is_request():
        return value.encode(header=True, framed=True)
    writer = KafkaProtocol(client_id=value.header.client_id)
    writer.send_request(value, value.header.correlation_id)
    return writer.send_bytes()


# The protocol


def versions(name):
    """The first and last version that the library declares."""
    return HEADERS[name]._valid_versions if name in HEADERS else (0, MESSAGES[name].max_version)


def handshake():
    ranges = {name: "%d-%d" % versions(name) for name in [*MESSAGES, *HEADERS]}
    return {
        "protocol": 1,
        "peer": "kafka-python",
        "version": importlib.metadata.version("kafka-python"),
        "language": "python",
        "supports": {name: {"decode": both, "encode": both} for name, both in ranges.items()} | batches.SUPPORTS,
        "operations": {},
    }


def perform(op, name, version, part, asked):
    if op not in ("decode", "encode", "recode"):
        raise Unsupported("no operation %s" % op)
    if name in batches.SUPPORTS:
        return batches.answer("kafka", asked)
    if name not in MESSAGES and name not in HEADERS:
        raise Unsupported("no message %s" % name)
    first, last = versions(name)
    if not first <= version <= last:
        raise Unsupported("%s has versions %d-%d" % (name, first, last))
    if part == "header":
        raise Gap("this adapter needs the header's name: use RequestHeader or ResponseHeader")
    if op == "encode":
        with refusing(*BAD_VALUE):
            return {"bytes": encode(name, version, part, build(name, version, part, asked["value"])).hex()}
    value, unread = decode(name, version, part, bytes.fromhex(asked["bytes"]))
    if op == "recode":
        with refusing(*BAD_VALUE):
            return {"bytes": encode(name, version, part, value).hex(), "left": unread}
    if part == "frame":
        return {"value": {"header": struct_to_json(value.header), "body": struct_to_json(value)}, "left": unread}
    return {"value": struct_to_json(value), "left": unread}


def answer(asked):
    try:
        said = perform(asked["op"], asked.get("message"), asked.get("version"), asked.get("part", "body"), asked)
    except (Refused, Unsupported, Gap) as no:
        said = {{Refused: "error", Unsupported: "unsupported", Gap: "gap"}[type(no)]: str(no)}
    except Exception as fault:
        said = {"panic": "%s: %s" % (type(fault).__name__, str(fault)[:1000])}
    return {**said, "id": asked.get("id")}


def main():
    for line in filter(bytes.strip, sys.stdin.buffer):
        asked = json.loads(line)
        if asked["op"] == "stop":
            return
        if asked["op"] == "start" and asked["protocol"] != 1:
            raise ValueError("expected protocol 1, got %s" % asked["protocol"])
        print(json.dumps(handshake() if asked["op"] == "start" else answer(asked)), flush=True)


try:
    main()
except ValueError as error:
    print("kafka-python adapter: %s" % error, file=sys.stderr)
    sys.exit(2)
