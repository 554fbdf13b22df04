"""Shows faults of kafka-python's KafkaAdminClient without the suite.

A broker sends fixed bytes, and the proof prints what an application sees.
`proof.py FAULT`, where FAULT is `error`, `source` or `short`.
"""

import os
import socket
import struct
import sys
import threading

from kafka.admin import ConfigResource, ConfigResourceType, KafkaAdminClient

TEXT = struct.Struct(">h")


def text(value):
    return TEXT.pack(len(value)) + value


def describe(fault):
    """The body of a DescribeConfigs 3 response for the topic `t`."""
    if fault == "error":
        # Error 3, UNKNOWN_TOPIC_OR_PARTITION, and no configs.
        return struct.pack(">iihhb", 0, 1, 3, -1, 2) + text(b"t") + struct.pack(">i", 0)
    # A source that no release has yet, or documentation whose length exceeds the input.
    source = 127 if fault == "source" else 1
    documentation = struct.pack(">h", 100) + b"short" if fault == "short" else struct.pack(">h", -1)
    config = text(b"k") + text(b"v") + struct.pack(">bbbib", 0, source, 0, 0, 2) + documentation
    return struct.pack(">iihhb", 0, 1, 0, -1, 2) + text(b"t") + struct.pack(">i", 1) + config


def answer(client, port, fault):
    stream = client.makefile("rb")
    while size := stream.read(4):
        request = stream.read(*struct.unpack(">i", size))
        api, version = struct.unpack(">hh", request[:4])
        if api == 18 and version > 0:
            # Error 35: only version 0 is supported.
            body = struct.pack(">hihhh", 35, 1, 18, 0, 0)
        elif api == 18:
            body = struct.pack(">hihhhhhhhhh", 0, 3, 3, 0, 1, 18, 0, 0, 32, 3, 3)
        elif api == 3:
            # This broker as node 1 and controller, no topics.
            body = struct.pack(">ii", 1, 1) + text(b"127.0.0.1") + struct.pack(">ihii", port, -1, 1, 0)
        else:
            body = describe(None if "PROOF_CONTROL" in os.environ else fault)
        client.sendall(struct.pack(">i", 4 + len(body)) + request[4:8] + body)


def main():
    listener = socket.create_server(("127.0.0.1", 0))
    port = listener.getsockname()[1]

    def serve():
        while True:
            client, _ = listener.accept()
            threading.Thread(target=answer, args=(client, port, sys.argv[1]), daemon=True).start()

    threading.Thread(target=serve, daemon=True).start()
    admin = KafkaAdminClient(bootstrap_servers=f"127.0.0.1:{port}", request_timeout_ms=5000, bootstrap_timeout_ms=5000)
    try:
        print(admin.describe_configs([ConfigResource(ConfigResourceType.TOPIC, "t")], config_filter="all"))
    except Exception as error:
        print(f"{type(error).__name__}: {error}")


main()
