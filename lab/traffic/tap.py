"""A hook for a relay, which reduces the traffic that passes to its shapes."""

import contextlib
import time
from collections import Counter
from dataclasses import dataclass, field

from kit import messages
from kit.launch import HOST
from kit.messages import Message
from kit.relay import IN_FLIGHT, Forward, Relay
from kit.schemas import all_definitions

from .fields import class_of, of_message
from .states import States

# A producer has up to five requests in flight by default.
DEPTHS = ((2, "one"), (6, "2 to 5"), (16, "6 to 15"), (0, "16 or more"))


@dataclass
class Tap:
    shapes: set[str] = field(default_factory=set)
    # The number of exchanges that have each shape, and of those of each API.
    counts: Counter[str] = field(default_factory=Counter)
    requests: Counter[str] = field(default_factory=Counter)
    states: States = field(default_factory=States)

    def before(self, broker_port: int) -> Relay:
        """A relay whose address stands for the broker's in each response."""

        async def hook(request: bytes, forward: Forward) -> bytes:
            of_broker, of_relay = (HOST.encode() + port.to_bytes(4) for port in (broker_port, relay.port))
            return (await self(request, forward)).replace(of_broker, of_relay)

        relay = Relay(broker_port, hook)
        return relay

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        key, version = messages.key_and_version(content)
        if request := decoded(key, version, content, is_request=True):
            self.see_request(request, IN_FLIGHT.get())
        passed = await forward(content)
        if request and (response := decoded(key, version, passed, is_request=False)):
            self.see_response(request, response)
        return passed

    def see_request(self, request: Message, in_flight: int) -> set[str]:
        """Returns its shapes."""
        api = request.definition.api
        acks = f" with Acks {request.body['Acks']}" if api == "Produce" else ""
        self.requests[api] += 1
        depth = f"{api} request: in flight{acks}: {class_of(in_flight, DEPTHS)}"
        return self.noted({depth, *of_message(request), *self.states.of_request(request, time.monotonic())})

    def see_response(self, request: Message, response: Message) -> set[str]:
        """Returns its shapes."""
        self.states.note_response(request, response, time.monotonic())
        return self.noted(set(of_message(response)))

    def noted(self, shapes: set[str]) -> set[str]:
        self.shapes |= shapes
        self.counts.update(shapes)
        return shapes


def decoded(key: int, version: int, content: bytes, *, is_request: bool) -> Message | None:
    definition = all_definitions().get((key, is_request))
    with contextlib.suppress(messages.Malformed):
        return messages.decode(definition, version, content) if definition and version in definition.versions else None
    return None
