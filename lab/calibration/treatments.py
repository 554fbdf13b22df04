"""Hooks that mistreat each request of one shape, or swap one error."""

import asyncio
from collections.abc import Iterator
from dataclasses import dataclass, field

from kit import messages
from kit.messages import Message, Struct
from kit.relay import IN_FLIGHT, Forward, NoResponse
from kit.schemas import named
from traffic.fields import batches_in, values_in
from traffic.states import OF_MEMBERS
from traffic.tap import Tap, decoded

from .answers import answer
from .conditions import api_of

REFUSED, DROPPED, IGNORED = "refused", "dropped", "ignored"
# No client retries after these.
UNKNOWN_SERVER_ERROR, INVALID_REQUEST = -1, 42


@dataclass
class Mistreatment:
    shape: str
    treatment: str
    is_in_transaction: bool = False
    tap: Tap = field(default_factory=Tap)
    # The offset after the last acknowledged record, by topic and partition.
    ends: dict[tuple[bytes, int], int] = field(default_factory=dict)

    def __post_init__(self) -> None:
        """Only the requests that the shape depends on are decoded."""
        api = api_of(self.shape)
        self.keys = {named(one, is_request=True).key for one in (OF_MEMBERS if api in OF_MEMBERS else [api])}

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        key, version = messages.key_and_version(content)
        if key not in self.keys or not (request := decoded(key, version, content, is_request=True)):
            return await forward(content)
        has_shape = self.shape in self.tap.see_request(request, IN_FLIGHT.get())
        if has_shape and (request.body.get("TransactionalId") or not self.is_in_transaction):
            return await self.mistreat(request, forward)
        passed = await forward(content)
        if response := decoded(key, version, passed, is_request=False):
            # Only a read has the shape of its response as a condition, so it has had no effect.
            if self.shape in self.tap.see_response(request, response):
                return await self.mistreat(request, forward)
            for place, count, result in writes(request, response):
                if not result["ErrorCode"]:
                    self.ends[place] = max(self.ends.get(place, 0), result["BaseOffset"] + count)
        return passed

    async def mistreat(self, request: Message, forward: Forward) -> bytes:
        if self.treatment == DROPPED:
            # As on a broker that hangs, the later requests of the connection wait too.
            await asyncio.Event().wait()
        if request.body.get("Acks") == 0:
            raise NoResponse
        response = answer(request, INVALID_REQUEST if self.treatment == REFUSED else 0)
        if self.treatment == IGNORED and request.definition.key == messages.PRODUCE:
            # A lost write gets the offset that it would have had. This request returns after the earlier writes.
            await forward(messages.new_request(named("ApiVersions", is_request=True), 0, {}, correlation_id(request)).content())
            for place, _, result in writes(request, response):
                result["BaseOffset"] = self.ends.get(place, 0)
        return response.content()


@dataclass
class Swap:
    api: str
    old: int
    new: int

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        passed = await forward(content)
        key, version = messages.key_and_version(content)
        if key != named(self.api, is_request=True).key or not (response := decoded(key, version, passed, is_request=False)):
            return passed
        for owner in structs_in(response):
            owner |= {name: self.new for name in owner if name.endswith("ErrorCode") and owner[name] == self.old}
        return response.content()


def correlation_id(request: Message) -> int:
    return int.from_bytes(request.header[4:8], signed=True)


def structs_in(message: Message) -> list[Struct]:
    arrays = [value for _, one, value in values_in(message.definition.fields, message.body) if one.fields and one.is_array]
    return [message.body, *(element for array in arrays for element in array or [])]


def writes(request: Message, response: Message) -> Iterator[tuple[tuple[bytes, int], int, Struct]]:
    """Yields each partition of a Produce, with the number of its records and its result."""

    def by_place(topics: list[Struct], partitions: str) -> dict[tuple[bytes, int], Struct]:
        return {(topic.get("Name") or topic.get("TopicId", b""), one["Index"]): one for topic in topics for one in topic[partitions]}

    if request.definition.key == messages.PRODUCE:
        results = by_place(response.body["Responses"], "PartitionResponses")
        for place, written in by_place(request.body["TopicData"], "PartitionData").items():
            if place in results:
                yield place, sum(batch.count for batch in batches_in(written["Records"] or b"")), results[place]
