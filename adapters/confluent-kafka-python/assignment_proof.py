"""Shows without the suite that a group gets no partitions if its librdkafka leader once misses a topic's metadata.

The leader asks for the metadata before it assigns. A scripted broker answers that one request with UNKNOWN_TOPIC_OR_PARTITION,
as a node does that has not yet learned of a new topic. All other responses have the topic.
"""

import os
import pathlib
import sys
import time

from confluent_kafka import Consumer, TopicPartition

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import (
    HEARTBEAT,
    JOIN_GROUP,
    METADATA,
    SYNC_GROUP,
    Broker,
    Request,
    array,
    pack,
    text,
)

UNKNOWN_TOPIC_OR_PARTITION = 3
SECONDS = 10
IS_CONTROL = "PROOF_CONTROL" in os.environ

# The APIs of the requests so far, without the heartbeats.
asked: list[int] = []
assigned: list[int] = []


def own_bytes(request: Request) -> bytes:
    """Returns the bytes of the only element of the array that ends the request, with their length."""
    request.numbers("i"), request.text()
    return request.rest


def join(request: Request) -> bytes:
    asked.append(JOIN_GROUP)
    request.text(), request.numbers("ii"), request.text(), request.text()
    return pack("hi", 0, asked.count(JOIN_GROUP)) + text("range") + text("m") + text("m") + array([text("m") + own_bytes(request)])


def sync(request: Request) -> bytes:
    asked.append(SYNC_GROUP)
    request.text(), request.numbers("i"), request.text()
    return pack("h", 0) + own_bytes(request)


def metadata(request: Request) -> bytes:
    is_for_first_assignment = asked.count(JOIN_GROUP) == 1 and asked[-1] == JOIN_GROUP
    asked.append(METADATA)
    if IS_CONTROL or not is_for_first_assignment:
        return broker.metadata(request)
    null = pack("h", -1)
    topic = pack("h", UNKNOWN_TOPIC_OR_PARTITION) + text("t") + b"\0" + array([])
    return pack("i", 0) + array([broker.node + null]) + null + pack("i", 1) + array([topic])


def on_assign(member: Consumer, partitions: list[TopicPartition]) -> None:
    """The script serves no records, so the member only notes its partitions."""
    assigned.extend(one.partition for one in partitions)
    member.assign([])


broker = Broker({JOIN_GROUP: join, SYNC_GROUP: sync, METADATA: metadata, HEARTBEAT: lambda _: pack("h", 0)})
settings = {"group.id": "g", "partition.assignment.strategy": "range", "topic.metadata.refresh.interval.ms": 1000, "log_level": 0}
consumer = Consumer(settings | {"bootstrap.servers": broker.address})
consumer.subscribe(["t"], on_assign=on_assign)
errors, end = 0, time.monotonic() + SECONDS
while not assigned and time.monotonic() < end:
    errors += consumer.poll(0.2) is not None
print(f"the member has the partitions {assigned}; joins: {asked.count(JOIN_GROUP)}, errors: {errors}", flush=True)
# The script has no answer to LeaveGroup.
os._exit(0)
