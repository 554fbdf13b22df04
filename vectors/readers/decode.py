"""Decodes the exported codec vectors and compares the values: python3 decode.py [DEFINITIONS] < vectors.jsonl

This is a second opinion on the suite's own codec. It was written from the definitions and the docs alone."""
import json, struct, sys
from collections import Counter
from pathlib import Path
from uuid import UUID

NUMBERS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i", "uint32": ">I", "int64": ">q", "float64": ">d"}

class Refused(Exception):
    pass

def has(versions, version):  # "0-2", "3", "4+" or "none"
    if versions in (None, "none"):
        return False
    low, _, high = versions.partition("-")
    return int(low.rstrip("+")) <= version <= (int(high) if high else sys.maxsize if low.endswith("+") else int(low))

class Reader:
    def __init__(self, bytes):
        self.bytes, self.at = bytes, 0

    def take(self, count):
        if count > len(self.bytes) - self.at:
            raise Refused("it ends too early")
        self.at += count
        return self.bytes[self.at - count : self.at]

    def number(self, form):
        return struct.unpack(form, self.take(struct.calcsize(form)))[0]

    def varint(self):
        number = 0
        for shift in range(0, 35, 7):
            byte = self.take(1)[0]
            number |= (byte & 127) << shift
            if byte < 128:
                return number & 0xFFFFFFFF
        raise Refused("a varint of more than five bytes")

    def length(self, is_compact, form, nullable):  # None for null
        length = self.varint() - 1 if is_compact else self.number(form)
        if length >= 0:
            return length
        if not nullable:
            raise Refused("null in a non-nullable field")

class Message:
    def __init__(self, definition):
        self.fields, self.flexible = definition["fields"], definition["flexibleVersions"]
        self.structs = {struct["name"]: struct["fields"] for struct in definition.get("commonStructs", [])}

    def members(self, field, kind):
        return field.get("fields") or self.structs[kind]

    def read(self, reader, version):
        return self.struct(reader, version, self.fields)

    def struct(self, reader, version, fields):
        fields = [field for field in fields if has(field["versions"], version)]
        tagged = {field["tag"]: field for field in fields if has(field.get("taggedVersions"), version)}
        plain = [field for field in fields if field.get("tag") not in tagged]
        value = {field["name"]: self.value(reader, version, field) for field in plain}
        if has(self.flexible, version):
            value.update({field["name"]: self.default(version, field) for field in tagged.values()})
            unknown = []
            for _ in range(reader.varint()):
                tag, payload = reader.varint(), Reader(reader.take(reader.varint()))
                if tag in tagged:
                    value[tagged[tag]["name"]] = self.value(payload, version, tagged[tag])
                else:
                    unknown.append({"tag": tag, "hex": payload.bytes.hex()})
            if unknown:
                value["_tags"] = sorted(unknown, key=lambda field: field["tag"])
        return value

    def value(self, reader, version, field):
        kind, nullable = field["type"], has(field.get("nullableVersions"), version)
        is_compact = has(field.get("flexibleVersions", self.flexible), version)
        if kind.startswith("[]"):
            count = reader.length(is_compact, ">i", nullable)
            element = {**field, "type": kind[2:], "nullableVersions": None}
            return None if count is None else [self.value(reader, version, element) for _ in range(count)]
        if kind == "uuid":
            return str(UUID(bytes=reader.take(16)))
        if kind in NUMBERS:
            return reader.number(NUMBERS[kind])
        if kind in ("string", "bytes", "records"):
            length = reader.length(is_compact, ">h" if kind == "string" else ">i", nullable)
            if length is None:
                return None
            taken = reader.take(length)
            try:
                return taken.decode() if kind == "string" else {"hex": taken.hex()}
            except UnicodeDecodeError:
                return {"hex": taken.hex()}
        if nullable and reader.number(">b") < 0:
            return None
        return self.struct(reader, version, self.members(field, kind))

    def default(self, version, field):
        kind, stated = field["type"], field.get("default")
        if stated == "null":
            return None
        if kind.startswith("[]"):
            return []
        if kind == "uuid":
            return str(UUID(int=0))
        if kind in ("bytes", "records"):
            return {"hex": ""}
        if kind == "string":
            return stated or ""
        if kind == "bool":
            return str(stated).lower() == "true"
        if kind in NUMBERS:
            return float(stated or 0) if kind == "float64" else int(str(stated or 0), 0)
        return {field["name"]: self.default(version, field) for field in self.members(field, kind) if has(field["versions"], version)}

def plain(value):  # as the export writes it
    if isinstance(value, dict):
        return {name: plain(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [plain(inner) for inner in value]
    if isinstance(value, float) and not abs(value) < float("inf"):
        return "NaN" if value != value else "Infinity" if value > 0 else "-Infinity"
    return str(value) if type(value) is int and abs(value) > 2**53 else value

def decode(case):  # the value, and how many bytes are left
    message, version, reader = MESSAGES[case["message"]], case["version"], Reader(bytes.fromhex(case["bytes"]))
    if case["part"] == "body":
        return message.read(reader, version), len(reader.bytes) - reader.at
    if case["part"] == "frame":
        reader = Reader(reader.take(reader.number(">i")))
    # The body's version says which header it has, but for ApiVersions responses (KIP-511) and ControlledShutdown requests v0.
    flexible = has(message.flexible, version)
    if case["message"].endswith("Request"):
        header = "RequestHeader", 0 if (case["api_key"], version) == (7, 0) else 2 if flexible else 1
    else:
        header = "ResponseHeader", 1 if flexible and case["api_key"] != 18 else 0
    value = MESSAGES[header[0]].read(reader, header[1])
    if case["part"] == "frame":
        value = {"header": value, "body": message.read(reader, version)}
    return value, len(reader.bytes) - reader.at

def difference(case):  # from what the case has, if there is one
    try:
        value, left = decode(case)
    except Refused as why:
        return None if "refuse" in case["outcomes"] else f"refused: {why}"
    if case["result"] == "invalid":
        return f"read as {json.dumps(value)}"
    if left and "value-with-left" not in case["outcomes"]:
        return f"{left} bytes are left"
    got = json.dumps(plain(value), sort_keys=True)  # as text, since True is 1 for Python
    return None if any(got == json.dumps(due, sort_keys=True) for due in [case["value"], *case["values"]]) else f"read as {got}"

if __name__ == "__main__":
    files = Path(sys.argv[1] if len(sys.argv) > 1 else "schemas").rglob("*.json")
    texts = ("".join(line for line in file.open() if not line.lstrip().startswith("//")) for file in files)
    MESSAGES = {definition["name"]: Message(definition) for definition in map(json.loads, texts)}
    counts = Counter()
    for case in map(json.loads, sys.stdin):
        # The bytes of record batches follow no definition.
        if case["bytes"] is not None and case["message"] != "RecordBatch":
            found = difference(case)
            counts[f"{case['result']} cases {'differ' if found else 'alike'}"] += 1
            if found:
                print(f"{case['id']}: {found}")
    for name, count in sorted(counts.items()):
        print(f"{name}: {count}")
    sys.exit(any("differ" in name for name in counts))
