"""Shows without the suite that kafka-python's KafkaConsumer stops if a poll ends during a rebalance that it has started.

The topic gets a third partition, so the member joins again. `group_proof.py SECONDS` delays that SyncGroup response, and prints
the member's partitions. With 0 seconds it gets all three.
"""

from __future__ import annotations

import pathlib
import sys
import time

from kafka import KafkaConsumer

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import (
    FETCH,
    HEARTBEAT,
    JOIN_GROUP,
    OFFSET_FETCH,
    SYNC_GROUP,
    Broker,
    Request,
    array,
    of_topic,
    pack,
    text,
)

heartbeats: list[float] = []


def blob(request: Request) -> bytes:
    """Returns the bytes of the only element of the array that ends the request, with their length."""
    request.numbers("i"), request.text()
    return request.rest


def join(request: Request) -> bytes:
    request.text(), request.numbers("ii"), request.text(), request.text()
    return pack("hi", 0, broker.partitions) + text("range") + text("m") + text("m") + array([text("m") + blob(request)])


def sync(request: Request) -> bytes:
    request.text(), request.numbers("i"), request.text()
    time.sleep(float(sys.argv[1]) if broker.partitions > 2 else 0)
    return pack("h", 0) + blob(request)


def heartbeat(_: Request) -> bytes:
    heartbeats.append(time.monotonic())
    return pack("h", 0)


def offsets(_: Request) -> bytes:
    return pack("i", 0) + of_topic([pack("iqhh", one, 0, 0, 0) for one in range(broker.partitions)]) + pack("h", 0)


def fetch(request: Request) -> bytes:
    time.sleep(0.1)
    request.numbers("iiiib")
    return pack("i", 0) + of_topic([pack("ihqqqii", request.numbers("iqqi")[0], 0, 0, 0, 0, 0, 0) for _ in request.partitions()])


broker = Broker({JOIN_GROUP: join, SYNC_GROUP: sync, HEARTBEAT: heartbeat, OFFSET_FETCH: offsets, FETCH: fetch})
consumer = KafkaConsumer("t", bootstrap_servers=broker.address, group_id="g", enable_auto_commit=False, metadata_max_age_ms=1000)
while len(consumer.assignment()) < 2:
    consumer.poll(5000)
broker.partitions = 3
started = time.monotonic()
while time.monotonic() < started + 10:
    consumer.poll(500)
partitions = sorted(one.partition for one in consumer.assignment())
print(f"the member has the partitions {partitions}, and sent {sum(at > started + 5 for at in heartbeats)} heartbeats in the last 5 s")
