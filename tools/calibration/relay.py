"""A loopback relay before a node of Apache Kafka. It applies mutants, or records what passes."""

import asyncio
import contextlib
import struct
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from .definitions import Definition, Malformed, Reader, Struct, all_definitions, named
from .mutants import Exchange, Mutant

HOST = "127.0.0.1"
API_VERSIONS, PRODUCE = 18, 0
# A connection with more requests in one second is slowed down, so that a client that spins cannot starve other trials.
MOST_REQUESTS = 500
Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@dataclass(frozen=True)
class Request:
    key: int
    version: int
    correlation_id: bytes
    size: int


async def receive(reader: asyncio.StreamReader) -> bytes:
    return await reader.readexactly(int.from_bytes(await reader.readexactly(4)))


def framed(content: bytes) -> bytes:
    return len(content).to_bytes(4) + content


def header_size(definition: Definition, version: int, content: bytes) -> int:
    has_tags = version in definition.flexible and (definition.is_request or definition.key != API_VERSIONS)
    reader = Reader(content, version, has_tags, at=8 if definition.is_request else 4)
    if definition.is_request:
        reader.take(max(reader.number("int16"), 0))
    reader.tags()
    return reader.at


@dataclass
class Relay:
    broker_port: int
    mutants: tuple[Mutant, ...] = ()
    recorded: list[Exchange] | None = None
    # The port of each node's relay, by the node's own. The relays of a cluster share it.
    ports: dict[int, int] = field(default_factory=dict)
    # The API of each request whose connection the node has closed.
    cut_off: list[str] = field(default_factory=list)
    tasks: set[asyncio.Task[None]] = field(default_factory=set)

    @contextlib.asynccontextmanager
    async def listening(self) -> AsyncIterator[str]:
        """Yields its address."""
        server = await asyncio.start_server(self.accept, HOST, 0)
        self.ports[self.broker_port] = server.sockets[0].getsockname()[1]
        try:
            yield f"{HOST}:{self.ports[self.broker_port]}"
        finally:
            server.close()
            for task in self.tasks:
                task.cancel()
            # An error of the relay must not pass for a harm.
            for ending in await asyncio.gather(*self.tasks, return_exceptions=True):
                if isinstance(ending, Exception):
                    raise ending

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.tasks.add(asyncio.create_task(self.serve((reader, writer))))

    async def serve(self, client: Connection) -> None:
        with contextlib.closing(client[1]), contextlib.suppress(ConnectionError):
            broker = await asyncio.open_connection(HOST, self.broker_port)
            waiting: deque[Request] = deque()
            with contextlib.closing(broker[1]):
                try:
                    async with asyncio.TaskGroup() as directions:
                        directions.create_task(self.pass_requests(client[0], broker[1], waiting))
                        directions.create_task(self.pass_responses(broker[0], client[1], waiting))
                except* (ConnectionError, EOFError):
                    is_closed_by_node = broker[0].at_eof() or broker[0].exception()
                    # A bare token of a login has no API.
                    definitions = [all_definitions().get((one.key, True)) for one in waiting if is_closed_by_node]
                    self.cut_off += [one.api for one in definitions if one]

    async def pass_requests(self, source: asyncio.StreamReader, target: asyncio.StreamWriter, waiting: deque[Request]) -> None:
        clock = asyncio.get_running_loop().time
        while True:
            second_ends = clock() + 1
            for _ in range(MOST_REQUESTS):
                content = await receive(source)
                key, version, correlation_id = struct.unpack_from(">hh4s", content.ljust(8, b"\0"))
                waiting.append(Request(key, version, correlation_id, len(content)))
                target.write(framed(self.changed(waiting[-1], content, is_request=True)))
                await target.drain()
            await asyncio.sleep(second_ends - clock())

    async def pass_responses(self, source: asyncio.StreamReader, target: asyncio.StreamWriter, waiting: deque[Request]) -> None:
        while True:
            content = await receive(source)
            # A write with acks=0 gets no response.
            while waiting[0].key == PRODUCE and waiting[0].correlation_id != content[:4]:
                waiting.popleft()
            request = waiting.popleft()
            # Many APIs can name a node. Even a single node names itself when it does not lead a new partition yet (KIP-951).
            for pair in self.ports.items():
                of_broker, of_relay = (HOST.encode() + port.to_bytes(4) for port in pair)
                content = content.replace(of_broker, of_relay)
            target.write(framed(self.changed(request, content, is_request=False)))
            await target.drain()

    def changed(self, request: Request, content: bytes, *, is_request: bool) -> bytes:
        definition = all_definitions().get((request.key, is_request))
        is_wanted = self.recorded is not None or any(mutant.definition is definition for mutant in self.mutants)
        if not (definition and is_wanted and request.version in definition.versions):
            return content
        try:
            start = header_size(definition, request.version, content)
            body = definition.decode(request.version, content[start:])
        except (Malformed, IndexError):
            return content
        exchange = Exchange(definition, request.version, body, max(request.size, len(content)))
        if self.recorded is not None:
            self.recorded.append(exchange)
        edits = [edit for mutant in self.mutants for edit in mutant.edits(exchange)]
        for owner, name, value in edits:
            owner[name] = value
        return content[:start] + definition.encode(request.version, body) if edits else content


async def ask(port: int, api: str, version: int, body: Struct) -> Struct:
    """Sends the broker one request at a version that is not flexible."""
    request = named(api, is_request=True)
    reader, writer = await asyncio.open_connection(HOST, port)
    with contextlib.closing(writer):
        writer.write(framed(struct.pack(">hhih", request.key, version, 0, -1) + request.encode(version, body)))
        return named(api, is_request=False).decode(version, (await receive(reader))[4:])
