"""The hook of the relays before Apache Kafka. It applies a mutant, or records what passes."""

import contextlib
import itertools
import time
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass, field

from kit import messages
from kit.launch import HOST
from kit.messages import Definition, Struct
from kit.relay import ClosedByBroker, Forward, Hook, Relay
from kit.schemas import all_definitions

from .network import Network

# A connection with more requests in one second is slowed down, so that a client that spins cannot starve other trials.
MOST_REQUESTS = 500


@dataclass(frozen=True)
class Exchange:
    """A decoded request or response."""

    definition: Definition
    version: int
    body: Struct


@dataclass
class Mutator:
    recorded: list[Exchange] | None = None
    # The port of each node's relay, by the node's own.
    ports: dict[int, int] = field(default_factory=dict)
    # The API of each request whose connection a node has closed.
    cut_off: list[str] = field(default_factory=list)
    # A mutant of behaviour, or a tap.
    inner: Hook | None = None
    network: Network = field(default_factory=Network)

    @contextlib.asynccontextmanager
    async def before(self, node_ports: list[int]) -> AsyncIterator[list[str]]:
        """Puts a relay before each node, and yields their addresses."""
        async with contextlib.AsyncExitStack() as relays:
            for port in node_ports:
                self.ports[port] = (await relays.enter_async_context(Relay(port, self, pauses=pauses))).port
            yield [f"{HOST}:{self.ports[port]}" for port in node_ports]

    async def __call__(self, request: bytes, forward: Forward) -> bytes:
        await self.network.carry_request(request)
        self.record(request, request, is_request=True)
        try:
            response = await (self.inner(request, forward) if self.inner else forward(request))
        except ClosedByBroker:
            # A bare token of a login has no API.
            if definition := all_definitions().get((messages.key_and_version(request)[0], True)):
                self.cut_off.append(definition.api)
            raise
        await self.network.carry_response(messages.key_and_version(request)[0])
        # Many APIs can name a node. Even a single node names itself when it does not lead a new partition yet (KIP-951).
        for pair in self.ports.items():
            of_broker, of_relay = (HOST.encode() + port.to_bytes(4) for port in pair)
            response = response.replace(of_broker, of_relay)
        self.record(request, response, is_request=False)
        return response

    def record(self, request: bytes, content: bytes, *, is_request: bool) -> None:
        """`content` is the request itself, or its response."""
        key, version = messages.key_and_version(request)
        definition = all_definitions().get((key, is_request))
        if self.recorded is not None and definition and version in definition.versions:
            with contextlib.suppress(messages.Malformed):
                self.recorded.append(Exchange(definition, version, messages.decode(definition, version, content).body))


def pauses() -> Iterator[float]:
    while True:
        second_ends = time.monotonic() + 1
        yield from itertools.repeat(0, MOST_REQUESTS - 1)
        yield second_ends - time.monotonic()
