"""Messages in kio's codec, so that a proof shares no code with the suite or with a client."""

import asyncio
import dataclasses
import io
import struct
from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any

from kio.index import load_request_schema, load_response_schema
from kio.schema.index import api_key_map, schema_name_map
from kio.serial import entity_reader, entity_writer

# APIs are spelled as in the ids of cases.
NAMES: dict[int, str] = {key: name.replace("_", "-") for key, name in api_key_map.items()}
KEYS = {name: key for key, name in NAMES.items()}
HIGHEST: dict[int, int] = {key: max(schema_name_map[name]) for key, name in api_key_map.items()}
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclasses.dataclass
class Message:
    schema: Any
    header: Any
    body: Any

    @property
    def api(self) -> str:
        return NAMES[self.schema.__api_key__]

    def frame(self) -> bytes:
        content = io.BytesIO()
        entity_writer(self.schema.__header_schema__)(content, self.header)
        entity_writer(self.schema)(content, self.body)
        return framed(content.getvalue())


def framed(content: bytes) -> bytes:
    return struct.pack(">i", len(content)) + content


async def receive(reader: asyncio.StreamReader) -> bytes:
    return await reader.readexactly(*struct.unpack(">i", await reader.readexactly(4)))


def decode(schema: Any, content: bytes) -> Message:
    header, size = entity_reader(schema.__header_schema__)(content, 0)
    return Message(schema, header, entity_reader(schema)(content, size)[0])


def request(api: str, version: int, **fields: Any) -> Message:
    header = SimpleNamespace(request_api_key=KEYS[api], request_api_version=version, correlation_id=0, client_id="proof")
    schema = load_request_schema(KEYS[api], version)
    return Message(schema, header, schema(**fields))


async def exchange(connection: Connection, asked: Message) -> Message:
    connection[1].write(asked.frame())
    return decode(load_response_schema(asked.schema.__api_key__, asked.schema.__version__), await receive(connection[0]))


def change(entity: Any, **fields: Any) -> None:
    """Sets those of the fields that the entity has in its version."""
    for name, value in fields.items():
        if hasattr(entity, name):
            object.__setattr__(entity, name, value)


def results(entity: Any) -> Iterator[Any]:
    """The innermost parts of a response that have an error code."""
    arrays = [value for field in dataclasses.fields(entity) if isinstance(value := getattr(entity, field.name), tuple)]
    inner = [result for array in arrays for part in array if dataclasses.is_dataclass(part) for result in results(part)]
    has_code = hasattr(entity, "error_code") or hasattr(entity, "partition_error_code")
    yield from inner or ([entity] if has_code else [])
