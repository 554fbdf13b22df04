"""Tests the kit's relay and ports, with a broker that each test plays itself."""

import asyncio
import socket
import struct
import unittest
from pathlib import Path

from kit import launch
from kit.frames import framed, receive
from kit.launch import HOST
from kit.relay import ClosedByBroker, Relay

PRODUCE, METADATA = 0, 3


def request(key, correlation_id):
    return struct.pack(">hhi", key, 0, correlation_id)


def response(correlation_id):
    return correlation_id.to_bytes(4)


async def unchanged(content, forward):
    return await forward(content)


class End:
    """One end of a connection."""

    def __init__(self, reader, writer):
        self.reader, self.writer = reader, writer

    def send(self, *contents):
        self.writer.write(b"".join(map(framed, contents)))

    async def receive(self, count=1):
        async with asyncio.timeout(10):
            return [await receive(self.reader) for _ in range(count)]

    async def rest(self):
        return await asyncio.wait_for(self.reader.read(), 10)


class Relays(unittest.IsolatedAsyncioTestCase):
    async def broker(self):
        """Returns its port, and a function that waits for its next connection."""
        ends = asyncio.Queue()

        def accept(reader, writer):
            self.addCleanup(writer.close)
            ends.put_nowait(End(reader, writer))

        server = await asyncio.start_server(accept, HOST, 0)
        self.addCleanup(server.close)
        return server.sockets[0].getsockname()[1], lambda: asyncio.wait_for(ends.get(), 10)

    async def client(self, relay):
        client = End(*await asyncio.open_connection(HOST, relay.port))
        self.addCleanup(client.writer.close)
        return client

    async def connected(self, hook, **options):
        """Returns the ends of the client and the broker. An error of the relay fails the test."""
        port, accept = await self.broker()
        return await self.client(await self.enterAsyncContext(Relay(port, hook, **options))), await accept()

    async def test_a_hook_changes_requests_and_responses(self):
        async def hook(content, forward):
            return await forward(content + b"there") + b"back"

        client, broker = await self.connected(hook)
        client.send(request(METADATA, 1))
        self.assertEqual(await broker.receive(), [request(METADATA, 1) + b"there"])
        broker.send(response(1))
        self.assertEqual(await client.receive(), [response(1) + b"back"])

    async def test_nothing_overtakes_a_delayed_request_or_response(self):
        has_request, has_response = asyncio.Event(), asyncio.Event()

        async def hook(content, forward):
            """The first request and its response each wait until the hook has seen the second."""
            if content == request(METADATA, 1):
                await has_request.wait()
                received = await forward(content)
                await has_response.wait()
                return received
            has_request.set()
            received = await forward(content)
            has_response.set()
            return received

        client, broker = await self.connected(hook)
        client.send(request(METADATA, 1), request(METADATA, 2))
        self.assertEqual(await broker.receive(2), [request(METADATA, 1), request(METADATA, 2)])
        broker.send(response(1), response(2))
        self.assertEqual(await client.receive(2), [response(1), response(2)])

    async def test_a_write_without_a_response_holds_nothing_up(self):
        client, broker = await self.connected(unchanged)
        client.send(request(PRODUCE, 1), request(PRODUCE, 2), request(METADATA, 3))
        await broker.receive(3)
        broker.send(response(2), response(3))
        self.assertEqual(await client.receive(2), [response(2), response(3)])

    async def test_a_serial_relay_gives_its_hook_one_request_at_a_time(self):
        events = []

        async def hook(content, forward):
            events.append("request")
            received = await forward(content)
            events.append("response")
            return received

        client, broker = await self.connected(hook, is_serial=True)
        client.send(request(METADATA, 1), request(METADATA, 2))
        for number in 1, 2:
            await broker.receive()
            broker.send(response(number))
        await client.receive(2)
        self.assertEqual(events, ["request", "response"] * 2)

    async def test_the_last_response_of_a_broker_comes_before_the_close(self):
        cut_off, is_closed = [], asyncio.Event()

        async def hook(content, forward):
            try:
                received = await forward(content)
            except ClosedByBroker:
                cut_off.append(content)
                is_closed.set()
                raise
            await is_closed.wait()
            return received

        client, broker = await self.connected(hook)
        client.send(request(METADATA, 1), request(METADATA, 2))
        await broker.receive(2)
        broker.send(response(1))
        broker.writer.close()
        self.assertEqual(await client.rest(), framed(response(1)))
        self.assertEqual(cut_off, [request(METADATA, 2)])

    async def test_the_last_request_of_a_client_comes_before_the_close(self):
        async def hook(content, forward):
            return await forward(await asyncio.sleep(0.05, content))

        client, broker = await self.connected(hook)
        client.send(request(PRODUCE, 1))
        client.writer.close()
        self.assertEqual(await broker.rest(), framed(request(PRODUCE, 1)))

    async def test_the_close_of_an_idle_connection_reaches_the_client(self):
        client, broker = await self.connected(unchanged)
        broker.writer.close()
        self.assertEqual(await client.rest(), b"")

    async def test_a_hook_redirects_answers_and_closes(self):
        other_port, accept = await self.broker()

        async def hook(content, forward):
            if content == request(METADATA, 3):
                raise ConnectionAbortedError
            return await forward(content, other_port) if content == request(METADATA, 1) else b"own"

        client, broker = await self.connected(hook)
        client.send(*(request(METADATA, number) for number in (1, 2, 3)))
        other = await accept()
        self.assertEqual(await other.receive(), [request(METADATA, 1)])
        other.send(response(1))
        self.assertEqual(await client.rest(), framed(response(1)) + framed(b"own"))
        self.assertEqual(await broker.rest(), b"")

    async def test_an_error_of_a_hook_does_not_pass_for_a_closed_connection(self):
        async def hook(*_):
            raise KeyError("a bug")

        port, _ = await self.broker()
        with self.assertRaisesRegex(KeyError, "a bug"):
            async with Relay(port, hook) as relay:
                client = await self.client(relay)
                client.send(request(METADATA, 1))
                await client.rest()

    async def test_a_relay_in_the_background_serves_until_its_end(self):
        port, accept = await self.broker()
        with Relay(port, unchanged).in_background() as relay:
            client, broker = await self.client(relay), await accept()
            client.send(request(METADATA, 1))
            self.assertEqual(await broker.receive(), [request(METADATA, 1)])
        self.assertEqual(await client.rest(), b"")


class Ports(unittest.TestCase):
    def test_a_reserved_port_refuses_and_takes_a_listener_on_every_system(self):
        with launch.reserved_ports(1) as (port,):
            self.assertRaises(ConnectionRefusedError, socket.create_connection, (HOST, port))
            # Linux lists only a socket that listens or has a peer. On macOS, any other would drop connections.
            self.assertIn(f"0100007F:{port:04X} 0100007F", Path("/proc/net/tcp").read_text())
            with socket.create_server((HOST, port)):
                socket.create_connection((HOST, port)).close()
