"""A broker for the proofs about Python clients. It is one node of Kafka 0.11, at first with two partitions of the topic `t`."""

from __future__ import annotations

import contextlib
import socket
import struct
import threading
import time
from collections.abc import Callable

PRODUCE, FETCH, LIST_OFFSETS, METADATA, OFFSET_FETCH, FIND_COORDINATOR, API_VERSIONS = 0, 1, 2, 3, 9, 10, 18
JOIN_GROUP, HEARTBEAT, SYNC_GROUP = 11, 12, 14
INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, ADD_OFFSETS_TO_TXN, END_TXN, TXN_OFFSET_COMMIT = 22, 24, 25, 26, 28

# The highest version of each API. The lowest is 0.
VERSIONS = {
    PRODUCE: 3, FETCH: 5, LIST_OFFSETS: 2, METADATA: 4, OFFSET_FETCH: 3, FIND_COORDINATOR: 1, API_VERSIONS: 0,
    JOIN_GROUP: 1, HEARTBEAT: 0, SYNC_GROUP: 0,
    INIT_PRODUCER_ID: 0, ADD_PARTITIONS_TO_TXN: 0, ADD_OFFSETS_TO_TXN: 0, END_TXN: 0, TXN_OFFSET_COMMIT: 0,
}
UNSUPPORTED_VERSION = 35


def pack(layout: str, *numbers: int) -> bytes:
    return struct.pack(">" + layout, *numbers)


def text(value: str) -> bytes:
    return pack("h", len(value)) + value.encode()


def array(elements: list[bytes]) -> bytes:
    return pack("i", len(elements)) + b"".join(elements)


def of_topic(partitions: list[bytes]) -> bytes:
    """An array of topics that has only `t`."""
    return array([text("t") + array(partitions)])


class Request:
    """Reads the fields of a request in order."""

    def __init__(self, content: bytes) -> None:
        self.rest = content
        self.api, self.version, self.correlation = self.numbers("hhi")
        self.text()

    def take(self, size: int) -> bytes:
        taken, self.rest = self.rest[:size], self.rest[size:]
        return taken

    def numbers(self, layout: str) -> tuple[int, ...]:
        return struct.unpack(">" + layout, self.take(struct.calcsize(">" + layout)))

    def text(self) -> str:
        return self.take(max(*self.numbers("h"), 0)).decode()

    def partitions(self) -> range:
        """Skips the start of an array with one topic, and counts its partitions."""
        self.numbers("i")
        self.text()
        return range(*self.numbers("i"))


class Log:
    """A partition for batches of one short record. Like Kafka, it drops one that repeats the last producer, epoch and sequence.

    The first requests get the error `codes`, after their batch was written.
    """

    def __init__(self, codes: list[int]) -> None:
        self.codes = codes
        self.values: list[str] = []
        self.last = b""

    def produce(self, request: Request) -> bytes:
        request.text(), request.numbers("hi"), request.partitions()
        partition, size = request.numbers("ii")
        return of_topic([self.append(partition, request.take(size))]) + pack("i", 0)

    def append(self, partition: int, batch: bytes) -> bytes:
        """Returns the partition's part of the response."""
        if batch[43:57] != self.last:
            # The record has six bytes before its value, and the count of its headers after it.
            self.values.append(batch[67:-1].decode())
        self.last = batch[43:57]
        code = self.codes.pop(0) if self.codes else 0
        return pack("ihqq", partition, code, -1 if code else len(self.values) - 1, -1)


class SoleMember:
    """Coordinates a group whose only member is its leader. The partitions are empty, and their committed offsets are 0."""

    def __init__(self) -> None:
        # The time of each JoinGroup request.
        self.joins: list[float] = []
        self.answers: dict[int, Callable[[Request], bytes | None]] = {
            JOIN_GROUP: self.join,
            SYNC_GROUP: self.sync,
            HEARTBEAT: lambda _: pack("h", 0),
            OFFSET_FETCH: self.offsets,
            FETCH: self.fetch,
        }

    @staticmethod
    def own_bytes(request: Request) -> bytes:
        """Returns the bytes of the only element of the array that ends the request, with their length."""
        request.numbers("i"), request.text()
        return request.rest

    def join(self, request: Request) -> bytes:
        self.joins.append(time.monotonic())
        request.text(), request.numbers("ii"), request.text(), request.text()
        members = array([text("m") + self.own_bytes(request)])
        return pack("hi", 0, len(self.joins)) + text("range") + text("m") + text("m") + members

    def sync(self, request: Request) -> bytes:
        request.text(), request.numbers("i"), request.text()
        return pack("h", 0) + self.own_bytes(request)

    def offsets(self, request: Request) -> bytes:
        request.text()
        partitions = [pack("iqhh", *request.numbers("i"), 0, 0, 0) for _ in request.partitions()]
        return pack("i", 0) + of_topic(partitions) + pack("h", 0)

    def fetch(self, request: Request) -> bytes:
        time.sleep(0.1)
        request.numbers("iiiib")
        return pack("i", 0) + of_topic([pack("ihqqqii", request.numbers("iqqi")[0], 0, 0, 0, 0, 0, 0) for _ in request.partitions()])


class Broker:
    """`answers` has a function for each API that the proof scripts. It returns the body, or None to close the connection."""

    def __init__(self, answers: dict[int, Callable[[Request], bytes | None]]) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.partitions = 2
        port = self.listener.getsockname()[1]
        self.address = f"127.0.0.1:{port}"
        self.node = pack("i", 1) + text("127.0.0.1") + pack("i", port)
        self.answers: dict[int, Callable[[Request], bytes | None]] = {
            API_VERSIONS: self.versions,
            METADATA: self.metadata,
            FIND_COORDINATOR: lambda request: (pack("ihh", 0, 0, -1) if request.version else pack("h", 0)) + self.node,
            INIT_PRODUCER_ID: lambda _: pack("ihqh", 0, 0, 1, 0),
            ADD_PARTITIONS_TO_TXN: lambda _: pack("i", 0) + of_topic([pack("ih", 0, 0)]),
            ADD_OFFSETS_TO_TXN: lambda _: pack("ih", 0, 0),
            END_TXN: lambda _: pack("ih", 0, 0),
            **answers,
        }
        threading.Thread(target=self.accept, daemon=True).start()

    def versions(self, request: Request) -> bytes:
        code = UNSUPPORTED_VERSION if request.version else 0
        return pack("h", code) + array([pack("hhh", api, 0, highest) for api, highest in VERSIONS.items()])

    def metadata(self, request: Request, code: int = 0) -> bytes:
        """With an error `code`, the topic has no partitions."""

        def since(version: int, field: bytes) -> bytes:
            return field if request.version >= version else b""

        null, replicas = pack("h", -1), array([pack("i", 1)])
        partitions = array([pack("hii", 0, partition, 1) + replicas + replicas for partition in range(0 if code else self.partitions)])
        cluster = array([self.node + since(1, null)]) + since(2, null) + since(1, pack("i", 1))
        return since(3, pack("i", 0)) + cluster + array([pack("h", code) + text("t") + since(1, b"\0") + partitions])

    def accept(self) -> None:
        while True:
            threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with contextlib.suppress(ConnectionError), client, client.makefile("rb") as stream:
            while size := stream.read(4):
                request = Request(stream.read(*struct.unpack(">i", size)))
                body = self.answers[request.api](request)
                if body is None:
                    return
                client.sendall(pack("ii", 4 + len(body), request.correlation) + body)
