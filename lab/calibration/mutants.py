"""Derives small changes of a broker from the message definitions. Each changes one field, or lowers one API's version."""

import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from kit.messages import NO_UUID, NUMBERS, Definition, Field, Struct
from kit.schemas import named

ALWAYS, LATER_PARTITION, LARGE = "always", "later-partition", "large"
# The default batch size of the Java client.
LARGE_BYTES = 16_384
HAVE_RECORDS = ("Produce", "Fetch")
PARTITION_FIELDS = ("PartitionIndex", "Partition", "Index")
# Another address could be somebody else's server.
ADDRESS_FIELDS = ("Host", "Port")
IGNORED, LOWERED = "ignored", "max"


def plus_one(value: Any, field: Field) -> Any:
    if field.kind == "uuid":
        return value[:-1] + bytes([(value[-1] + 1) % 256])
    return value if value == 2 ** (8 * NUMBERS[field.kind].size - 1) - 1 else value + 1


CHANGES: dict[str, Callable[[Any, Field], Any]] = {
    "zero": lambda _, field: NO_UUID if field.kind == "uuid" else 0,
    "minus-one": lambda _, __: -1,
    "plus-one": plus_one,
    "negated": lambda value, _: not value,
    "null": lambda _, __: None,
    "empty": lambda value, _: value and value[:0],
    "first-only": lambda value, _: value and value[:1],
    "reversed": lambda value, _: value and value[::-1],
}


@dataclass(frozen=True)
class Exchange:
    """A decoded request or response."""

    definition: Definition
    version: int
    body: Struct
    # Of the request and the response, as far as they are known.
    size: int


@dataclass(frozen=True)
class Mutant:
    name: str
    # The API that it is about, and the message that it changes.
    api: str
    definition: Definition
    path: tuple[Field, ...]
    change: str
    condition: str = ALWAYS
    # Only for LOWERED: the API key and its highest version.
    limit: tuple[int, int] = (-1, -1)

    def is_kept_aside(self) -> bool:
        return is_kept_aside(self.name)

    def concerns(self, version: int) -> bool:
        """Whether a request of its API can meet it in this version."""
        return version <= self.limit[1] if self.change == LOWERED else all(version in field.versions for field in self.path)

    def edits(self, exchange: Exchange) -> Iterator[tuple[Struct, str, Any]]:
        """Yields each struct that it changes, with the name of the field and the new value."""
        if exchange.definition is not self.definition or self.condition == LARGE and exchange.size <= LARGE_BYTES:
            return
        field = self.path[-1]
        for owner in owners(exchange.body, self.path, needs_partition=self.condition == LATER_PARTITION):
            if field.name in owner and (new := self.new_value(owner, exchange.version)) != owner[field.name]:
                yield owner, field.name, new

    def new_value(self, owner: Struct, version: int) -> Any:
        field = self.path[-1]
        old = owner[field.name]
        if self.change == LOWERED:
            key, highest = self.limit
            return max(owner["MinVersion"], min(old, highest)) if owner["ApiKey"] == key else old
        if self.change == IGNORED:
            return field.default(version)
        return old if self.change == "null" and version not in field.nullable else CHANGES[self.change](old, field)


def is_kept_aside(name: str) -> bool:
    """A fifth of the mutants tests an edition that was not made with their help."""
    return zlib.crc32(name.encode()) % 5 == 0


def owners(value: Struct, path: tuple[Field, ...], *, needs_partition: bool) -> Iterator[Struct]:
    """Yields the structs that hold the last field of the path. With `needs_partition`, only those of partitions above 0."""
    needs_partition = needs_partition and not any(value.get(name, 0) > 0 for name in PARTITION_FIELDS)
    if len(path) == 1:
        yield from [] if needs_partition else [value]
    elif inner := value.get(path[0].name):
        for element in inner if path[0].is_array else [inner]:
            yield from owners(element, path[1:], needs_partition=needs_partition)


def changes_of(field: Field) -> list[str]:
    """Null where the definition forbids it, or an error in each response, would only repeat what any check finds."""
    nullable = ["null"] if field.nullable else []
    if field.is_array:
        return [*nullable, "empty", "first-only", "reversed"]
    if field.fields:
        return nullable
    if field.name.endswith("ErrorCode"):
        return ["zero"]
    by_kind = {"bool": ["negated"], "uuid": ["zero", "plus-one"], "float64": ["zero"]}
    return by_kind.get(field.kind, ["zero", "minus-one", "plus-one"] if field.kind in NUMBERS else [*nullable, "empty"])


def conditions_of(definition: Definition, path: tuple[Field, ...]) -> list[str]:
    is_of_partition = any(inner.name in PARTITION_FIELDS for outer in path[:-1] for inner in outer.fields)
    return [ALWAYS] + [LATER_PARTITION] * is_of_partition + [LARGE] * (definition.api in HAVE_RECORDS)


def of_fields(definition: Definition) -> Iterator[Mutant]:
    message = definition.api + ("Request" if definition.is_request else "Response")
    for path in definition.paths():
        if path[-1].name in ADDRESS_FIELDS:
            continue
        for change in [IGNORED] if definition.is_request else changes_of(path[-1]):
            for condition in conditions_of(definition, path):
                words = [".".join([message, *(field.name for field in path)]), change, condition]
                yield Mutant(":".join(word for word in words if word != ALWAYS), definition.api, definition, path, change, condition)


def of_versions(request: Definition) -> Iterator[Mutant]:
    listing = named("ApiVersions", is_request=False)
    path = next(path for path in listing.paths() if [field.name for field in path] == ["ApiKeys", "MaxVersion"])
    for highest in request.versions[:-1]:
        yield Mutant(f"{request.api}:{LOWERED}-{highest}", request.api, listing, path, LOWERED, limit=(request.key, highest))


def of_api(api: str) -> list[Mutant]:
    request = named(api, is_request=True)
    return [*of_fields(named(api, is_request=False)), *of_fields(request), *of_versions(request)]
