"""A relay on loopback before a broker. It passes each request to a hook, which returns the response for the client.

The hook may change, delay, redirect or answer a request. Whatever it does, the requests and the responses of a connection
keep their order.
"""

import asyncio
import contextlib
import itertools
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Protocol, Self

from .frames import framed, receive
from .launch import HOST
from .messages import PRODUCE, key_and_version


class Forward(Protocol):
    async def __call__(self, request: bytes, port: int | None = None) -> bytes:
        """Returns the response of the relay's broker, or of the broker at `port`."""


# Requests and responses are frames without their size. A hook raises ConnectionError to close the client's connection.
Hook = Callable[[bytes, Forward], Awaitable[bytes]]
# In a hook: how many requests of its connection have no response yet, with its own.
IN_FLIGHT: ContextVar[int] = ContextVar("in_flight")
# In a hook: when its connection was accepted, by `time.monotonic`.
ACCEPTED: ContextVar[float] = ContextVar("accepted")


class ClosedByBroker(ConnectionError):
    """The broker has closed the connection while the client was waiting for this response."""


class NoResponse(Exception):
    """A write with acks=0 gets no response. A hook lets this pass."""


@dataclass
class Relay:
    broker_port: int
    hook: Hook
    # Whether it reads a request only after it has sent the last response, as a broker does. Then acks=0 does not work.
    is_serial: bool = False
    # For one connection, the seconds to wait after each request. They keep a client that spins from starving the others.
    pauses: Callable[[], Iterator[float]] = lambda: itertools.repeat(0)
    # Where it listens.
    port: int = field(init=False)
    _server: asyncio.Server = field(init=False)
    _tasks: list[asyncio.Task[None]] = field(init=False, default_factory=list)

    async def start(self, port: int = 0) -> None:
        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self._tasks.append(asyncio.create_task(Link(self, reader, writer).run()))

        self._server = await asyncio.start_server(accept, HOST, port, backlog=128)
        self.port = self._server.sockets[0].getsockname()[1]

    def disconnect(self) -> None:
        """Closes the connections of all clients."""
        for task in self._tasks:
            task.cancel()

    def stop(self) -> None:
        self._server.close()
        self.disconnect()

    def failure(self) -> BaseException | None:
        """An error of the relay or its hook, which must not pass for a fault of a peer."""
        failure = next(filter(None, (task.exception() for task in self._tasks if task.done() and not task.cancelled())), None)
        while isinstance(failure, BaseExceptionGroup):
            failure = failure.exceptions[0]
        return failure

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.stop()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        if failure := self.failure():
            raise failure

    @contextlib.contextmanager
    def in_background(self) -> Iterator[Self]:
        """Runs it in a thread, for a program without an event loop."""
        with contextlib.closing(asyncio.new_event_loop()) as loop:
            thread = threading.Thread(target=loop.run_forever, daemon=True)
            thread.start()
            try:
                asyncio.run_coroutine_threadsafe(self.start(), loop).result()
                try:
                    yield self
                finally:
                    asyncio.run_coroutine_threadsafe(self.__aexit__(), loop).result()
            finally:
                loop.call_soon_threadsafe(loop.stop)
                thread.join()


class Turn:
    """How far one request has got. The next request of its connection waits for each stage."""

    def __init__(self) -> None:
        self.forwarded, self.answered = asyncio.Event(), asyncio.Event()

    def end(self) -> None:
        self.forwarded.set()
        self.answered.set()


class Link:
    """A client's connection, and those that it has to brokers."""

    def __init__(self, relay: Relay, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.relay, self.reader, self.writer = relay, reader, writer
        self.upstreams: dict[int, Upstream] = {}
        self.tasks = asyncio.TaskGroup()
        self.last = Turn()
        self.last.end()
        self.in_flight = 0

    async def run(self) -> None:
        ACCEPTED.set(time.monotonic())
        try:
            async with self.tasks:
                # A broker that is down, or that closes idle connections, must show before the first request.
                await self.upstream(self.relay.broker_port)
                await self.read_requests()
                # The requests that the client has sent before its end still reach the broker.
                await self.last.forwarded.wait()
                raise ConnectionResetError
        except* (ConnectionError, EOFError):
            pass
        finally:
            self.writer.close()
            for upstream in self.upstreams.values():
                upstream.writer.close()

    async def read_requests(self) -> None:
        pauses = self.relay.pauses()
        with contextlib.suppress(ConnectionError, EOFError):
            while True:
                request = await receive(self.reader)
                previous, self.last = self.last, Turn()
                self.tasks.create_task(self.handle(request, previous, self.last))
                if self.relay.is_serial:
                    await self.last.answered.wait()
                await asyncio.sleep(next(pauses))

    async def handle(self, request: bytes, previous: Turn, turn: Turn) -> None:
        async def forward(request: bytes, port: int | None = None) -> bytes:
            await previous.forwarded.wait()
            response = (await self.upstream(port or self.relay.broker_port)).send(request)
            turn.forwarded.set()
            return await response

        self.in_flight += 1
        IN_FLIGHT.set(self.in_flight)
        frame = b""
        try:
            frame = framed(await self.relay.hook(request, forward))
        except NoResponse:
            pass
        except (ConnectionError, EOFError):
            await self.close_after(previous)
        await previous.answered.wait()
        self.in_flight -= 1
        self.writer.write(frame)
        await self.writer.drain()
        turn.end()

    async def upstream(self, port: int) -> "Upstream":
        async def read_responses() -> None:
            await self.upstreams[port].read_responses()
            await self.close_after(self.last)

        if port not in self.upstreams:
            self.upstreams[port] = Upstream(*await asyncio.open_connection(HOST, port))
            self.tasks.create_task(read_responses())
        return self.upstreams[port]

    async def close_after(self, turn: Turn) -> None:
        """A broker may answer and then close, as after a failed login. The client must get that response first."""
        await turn.answered.wait()
        raise ConnectionAbortedError


class Upstream:
    """A connection to a broker, which gives each response to its request."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer
        # The start of each request, up to its correlation id.
        self.waiting: deque[tuple[bytes, asyncio.Future[bytes]]] = deque()
        self.is_open = True

    def send(self, request: bytes) -> asyncio.Future[bytes]:
        if not self.is_open:
            raise ConnectionResetError
        self.writer.write(framed(request))
        self.waiting.append((request[:8], response := asyncio.get_running_loop().create_future()))
        return response

    async def read_responses(self) -> None:
        """Returns when the connection has ended."""
        with contextlib.suppress(ConnectionError, EOFError):
            while True:
                response = await receive(self.reader)
                while self.is_skipped_by(response):
                    self.settle_next(NoResponse())
                self.settle_next(response)
        self.is_open = False
        while self.waiting:
            self.settle_next(ClosedByBroker())

    def is_skipped_by(self, response: bytes) -> bool:
        start = self.waiting[0][0]
        return len(self.waiting) > 1 and key_and_version(start)[0] == PRODUCE and start[4:] != response[:4]

    def settle_next(self, result: bytes | Exception) -> None:
        _, response = self.waiting.popleft()
        if response.cancelled():
            return
        if isinstance(result, bytes):
            response.set_result(result)
        else:
            response.set_exception(result)
