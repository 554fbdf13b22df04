"""Shows without the suite that kafka-python 2 calls an API that the broker lacks, if it gets no usable ApiVersions response in time.

`versions_proof.py malformed|late`. Except in the control, the first response is cut short. With `malformed`, the others are
cut too. With `late`, they are right but take 0.6 s. The client has its default settings.
"""

import contextlib
import os
import socket
import struct
import sys
import threading
import time

import kafka

API_VERSIONS = 18
# The lowest and the highest version by API key. ListGroups, which is 16, is missing.
OFFERED = {3: (0, 1), API_VERSIONS: (0, 0), 32: (0, 1)}
UNSUPPORTED_VERSION = 35


def body(version: int) -> bytes:
    apis = b"".join(struct.pack(">hhh", key, *versions) for key, versions in OFFERED.items())
    return struct.pack(">hi", UNSUPPORTED_VERSION if version else 0, len(OFFERED)) + apis


def serve(listener: socket.socket, mode: str, called: list[int]) -> None:
    while True:
        threading.Thread(target=answer, args=(listener.accept()[0], mode, called), daemon=True).start()


def answer(client: socket.socket, mode: str, called: list[int]) -> None:
    with contextlib.suppress(ConnectionError), client, client.makefile("rb") as stream:
        while size := stream.read(4):
            key, version, correlation = struct.unpack_from(">hhi", stream.read(int.from_bytes(size, "big")))
            is_first = not called
            called.append(key)
            if key != API_VERSIONS:
                return
            is_cut = mode == "malformed" or (mode == "late" and is_first)
            time.sleep(0.6 if mode == "late" and not is_first else 0)
            reply = body(version)[:-3] if is_cut else body(version)
            client.sendall(struct.pack(">ii", 4 + len(reply), correlation) + reply)


def main() -> None:
    listener = socket.create_server(("127.0.0.1", 0))
    called: list[int] = []
    mode = "control" if "PROOF_CONTROL" in os.environ else sys.argv[1]
    threading.Thread(target=serve, args=(listener, mode, called), daemon=True).start()
    with contextlib.suppress(kafka.errors.KafkaError):
        kafka.KafkaClient(bootstrap_servers=f"127.0.0.1:{listener.getsockname()[1]}")
    unlisted = [key for key in called if key not in OFFERED]
    print(f"the client calls API {unlisted[0]}, which the broker lacks" if unlisted else "the client calls only listed APIs")


main()
