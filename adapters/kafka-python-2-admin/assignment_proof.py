"""Shows without the suite that a kafka-python 2 member gets no partitions if it joins while its topic is being created.

For a moment after the member's JoinGroup, a scripted broker still answers Metadata with LEADER_NOT_AVAILABLE. Then it has the topic.
"""

import os
import pathlib
import sys
import time

from kafka import KafkaConsumer

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import METADATA, Broker, Request, SoleMember

LEADER_NOT_AVAILABLE = 5
MOMENT_SECONDS = 1
SECONDS = 15
IS_CONTROL = "PROOF_CONTROL" in os.environ

group = SoleMember()


def metadata(request: Request) -> bytes:
    is_created = IS_CONTROL or bool(group.joins) and time.monotonic() > group.joins[0] + MOMENT_SECONDS
    return broker.metadata(request, 0 if is_created else LEADER_NOT_AVAILABLE)


broker = Broker({METADATA: metadata, **group.answers})
consumer = KafkaConsumer("t", bootstrap_servers=broker.address, group_id="g", enable_auto_commit=False)
end = time.monotonic() + SECONDS
while not consumer.assignment() and time.monotonic() < end:
    consumer.poll(500)
partitions = sorted(one.partition for one in consumer.assignment())
print(f"the member has the partitions {partitions}; joins: {len(group.joins)}")
