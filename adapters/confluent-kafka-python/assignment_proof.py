"""Shows without the suite that a group gets no partitions if its librdkafka leader once misses a topic's metadata.

The leader asks for the metadata before it assigns. A scripted broker answers that one request with UNKNOWN_TOPIC_OR_PARTITION,
as a node does that has not yet learned of a new topic. All other responses have the topic.
"""

import os
import pathlib
import sys
import time

from confluent_kafka import Consumer

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import METADATA, Broker, Request, SoleMember

UNKNOWN_TOPIC_OR_PARTITION = 3
SECONDS = 10
IS_CONTROL = "PROOF_CONTROL" in os.environ

group = SoleMember()
codes = [] if IS_CONTROL else [UNKNOWN_TOPIC_OR_PARTITION]


def metadata(request: Request) -> bytes:
    return broker.metadata(request, codes.pop() if group.joins and codes else 0)


broker = Broker({METADATA: metadata, **group.answers})
settings = {"group.id": "g", "partition.assignment.strategy": "range", "topic.metadata.refresh.interval.ms": 1000, "log_level": 0}
consumer = Consumer(settings | {"bootstrap.servers": broker.address})
consumer.subscribe(["t"])
errors, end = 0, time.monotonic() + SECONDS
while not consumer.assignment() and time.monotonic() < end:
    errors += consumer.poll(0.2) is not None
partitions = sorted(one.partition for one in consumer.assignment())
print(f"the member has the partitions {partitions}; joins: {len(group.joins)}, errors: {errors}", flush=True)
# The script has no answer to LeaveGroup.
os._exit(0)
