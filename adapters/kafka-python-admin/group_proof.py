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
from scripted_broker import HEARTBEAT, SYNC_GROUP, Broker, Request, SoleMember, pack

group = SoleMember()
heartbeats: list[float] = []


def sync(request: Request) -> bytes:
    time.sleep(float(sys.argv[1]) if broker.partitions > 2 else 0)
    return group.sync(request)


def heartbeat(_: Request) -> bytes:
    heartbeats.append(time.monotonic())
    return pack("h", 0)


broker = Broker({**group.answers, SYNC_GROUP: sync, HEARTBEAT: heartbeat})
consumer = KafkaConsumer("t", bootstrap_servers=broker.address, group_id="g", enable_auto_commit=False, metadata_max_age_ms=1000)
while len(consumer.assignment()) < 2:
    consumer.poll(5000)
broker.partitions = 3
started = time.monotonic()
while time.monotonic() < started + 10:
    consumer.poll(500)
partitions = sorted(one.partition for one in consumer.assignment())
print(f"the member has the partitions {partitions}, and sent {sum(at > started + 5 for at in heartbeats)} heartbeats in the last 5 s")
