"""Speaks the adapter protocol for aiokafka and for kafka-python 2, whose codec aiokafka began with.

One JSON line in, one out. The arguments are the package and the folder with Kafka's definitions. Both libraries write requests
and read responses, so only those are tested. Each class lists its fields in wire order, as the definitions do, so the
adapter matches fields by position, not by name.
"""

import importlib
import importlib.metadata
import io
import pathlib
import pkgutil
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "python"))
import batches
from adapter import No, call, definitions, inner, run, scalar, within

PACKAGE, DEFINITIONS = sys.argv[1:]
PEER = {"kafka": "kafka-python"}.get(PACKAGE, PACKAGE)
protocol = importlib.import_module(PACKAGE + ".protocol")
for module in pkgutil.walk_packages(protocol.__path__, protocol.__name__ + "."):
    importlib.import_module(module.name)
api = sys.modules[PACKAGE + ".protocol.api"]
types = sys.modules[PACKAGE + ".protocol.types"]

# aiokafka handles any exception while reading a response: it closes the connection and reports why. kafka-python
# handles only ValueError; other exceptions escape from its client.
BAD_BYTES = Exception if PACKAGE == "aiokafka" else ValueError
# Python's usual exceptions for an argument that does not fit.
BAD_VALUE = (TypeError, ValueError)


def subclasses(kind):
    for one in kind.__subclasses__():
        yield one
        yield from subclasses(one)


def load():
    """The definition and the library's class for each version of each message, by name."""
    requests = {}
    for request in subclasses(getattr(api, "RequestStruct", api.Request)):
        if isinstance(request.API_KEY, int) and isinstance(request.API_VERSION, int):
            requests.setdefault(request.API_KEY, {})[request.API_VERSION] = request
    if PACKAGE == "aiokafka":
        # It marks these versions of ListOffsets as not yet supported, and never sends them.
        del requests[2][4], requests[2][5]
    messages = {}
    for definition in definitions(DEFINITIONS):
        if definition.get("apiKey") in requests:
            classes = requests[definition["apiKey"]]
            if definition["type"] == "response":
                # The client reads a response with the class that its request names.
                classes = {version: request.RESPONSE_TYPE for version, request in classes.items()}
            messages[definition["name"]] = definition, classes
    return messages


def load_payloads():
    """The definition and the library's class for version 0 of the consumer protocol, which is all that it has."""
    module = importlib.import_module(PACKAGE + ".coordinator.protocol")
    protocol = getattr(module, "ConsumerProtocol_v0", module.ConsumerProtocol)
    classes = {"ConsumerProtocolSubscription": protocol.METADATA, "ConsumerProtocolAssignment": protocol.ASSIGNMENT}
    payloads = {}
    for definition in definitions(pathlib.Path(DEFINITIONS) / "payloads"):
        if definition["name"] in classes:
            # The library has the version as a field.
            definition["fields"].insert(0, {"name": "Version", "type": "int16", "versions": "0+"})
            payloads[definition["name"]] = definition, classes[definition["name"]]
    return payloads


MESSAGES = load()
PAYLOADS = load_payloads()


def paired(schema, definition, fields, version):
    """Pairs the fields of a definition with the library's types. The tag section is paired with None."""
    known = [one for one in fields if within(one["versions"], version) and not within(one.get("taggedVersions", "none"), version)]
    theirs = [None if kind is types.TaggedFields else kind for kind in schema.fields]
    ours = iter(known)
    pairs = [(None if kind is None else next(ours, None), kind) for kind in theirs]
    if any(field is None and kind is not None for field, kind in pairs) or any(isinstance(kind, types.Schema) for kind in theirs):
        raise No("gap", "fields %s do not match %s" % (schema.names, [field["name"] for field in known]))
    return pairs


def declared(fields, version):
    """Names of the tagged fields, by tag."""
    tagged = [one for one in fields if within(one.get("taggedVersions", "none"), version)]
    return {one["tag"]: one["name"] for one in tagged}


def to_json(kind, value, definition, field, version):
    if value is None:
        return None
    if isinstance(kind, types.Array):
        fields = inner(definition, field, version)
        if isinstance(kind.array_of, types.Schema):
            return [struct_to_json(kind.array_of, one, definition, fields, version) for one in value]
        if fields:
            # The library flattens an array of single-field structs.
            return [{fields[0]["name"]: one} for one in value]
        return value
    if isinstance(value, (set, frozenset)):
        return sum(-(1 << 31) if bit == 31 else 1 << bit for bit in value)
    return scalar(value)


def struct_to_json(schema, values, definition, fields, version):
    shown = {}
    for (field, kind), value in zip(paired(schema, definition, fields, version), values):
        if field:
            shown[field["name"]] = to_json(kind, value, definition, field, version)
        elif any(tag in declared(fields, version) for tag in value):
            raise No("unsupported", "%s treats a declared tagged field as unknown" % PEER)
        elif value:
            shown["_tags"] = [{"tag": tag, "hex": payload.hex()} for tag, payload in value.items()]
    return shown


def from_json(kind, value, definition, field, version):
    """Changes only the form of a value. The library decides whether the value is allowed."""
    if value is None:
        return None
    if isinstance(kind, types.Array):
        fields = inner(definition, field, version)
        if isinstance(kind.array_of, types.Schema):
            return [struct_from_json(kind.array_of, one, definition, fields, version) for one in value]
        return [one[fields[0]["name"]] for one in value] if fields else value
    if isinstance(value, dict):
        if field["type"] == "string":
            raise No("unsupported", "%s takes text as str, which is always Unicode" % PEER)
        return bytes.fromhex(value["hex"])
    if field["type"] == "float64":
        return float(value)
    return int(value) if field["type"].lstrip("u").startswith("int") else value


def struct_from_json(schema, value, definition, fields, version):
    given, value = [], dict(value)
    tags = {one["tag"]: bytes.fromhex(one["hex"]) for one in value.pop("_tags", [])}
    for field, kind in paired(schema, definition, fields, version):
        if field:
            given.append(from_json(kind, value.pop(field["name"], None), definition, field, version))
        else:
            given.append(tags)
            tags = {}
    if value or tags:
        raise No("unsupported", "%s has no field for %s" % (PEER, ", ".join(value) or "tagged fields"))
    return tuple(given)


def encode(message):
    # kafka-python's method holds only a weak reference, so the object must stay in a variable.
    return message.encode()


def perform_payload(op, definition, message, asked):
    if op == "encode":
        given = struct_from_json(message.SCHEMA, {**asked["value"], "Version": 0}, definition, definition["fields"], 0)
        return {"bytes": call(lambda values: encode(message(*values)), given, BAD_VALUE)[2:].hex()}
    stream = io.BytesIO(bytes.fromhex("0000" + asked["bytes"]))
    read = call(message.decode, stream, BAD_BYTES)
    value = struct_to_json(read.SCHEMA, [getattr(read, name) for name in read.SCHEMA.names], definition, definition["fields"], 0)
    del value["Version"]
    return {"value": value, "left": len(stream.getvalue()) - stream.tell()}


def perform(op, name, version, part, asked):
    if name in batches.SUPPORTS:
        return batches.answer(PACKAGE, asked)
    if name in PAYLOADS and version == 0 and op != "recode":
        return perform_payload(op, *PAYLOADS[name], asked)
    definition, classes = MESSAGES.get(name, (None, {}))
    if version not in classes or op != ("encode" if definition["type"] == "request" else "decode"):
        raise No("unsupported", "%s has no %s of %s version %s" % (PEER, op, name, version))
    if part != "body":
        raise No("unsupported", "the library does not expose headers and frames")
    message = classes[version]
    if op == "encode":
        given = struct_from_json(message.SCHEMA, asked["value"], definition, definition["fields"], version)
        return {"bytes": call(lambda values: encode(message(*values)), given, BAD_VALUE).hex()}
    stream = io.BytesIO(bytes.fromhex(asked["bytes"]))
    answer = call(message.decode, stream, BAD_BYTES)
    values = [getattr(answer, name) for name in answer.SCHEMA.names]
    return {
        "value": struct_to_json(answer.SCHEMA, values, definition, definition["fields"], answer.API_VERSION),
        "left": len(stream.getvalue()) - stream.tell(),
    }


def supported():
    yield from batches.SUPPORTS.items()
    yield from ((name, {"decode": "0", "encode": "0"}) for name in PAYLOADS)
    directions = {"request": "encode", "response": "decode"}
    for name, (definition, classes) in MESSAGES.items():
        # A range cannot have holes, so it starts after the last version that the library skips.
        first = max(version for version in classes if version - 1 not in classes)
        yield name, {directions[definition["type"]]: "%d-%d" % (first, max(classes))}


run(PEER, importlib.metadata.version(PEER), dict(supported()), perform)
