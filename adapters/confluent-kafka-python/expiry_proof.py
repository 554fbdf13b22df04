"""Shows without the suite that librdkafka's idempotent producer writes a record twice after another one has expired.

For a while, a scripted broker writes each batch and answers REQUEST_TIMED_OUT, as Kafka does when a follower lags.
"""

from __future__ import annotations

import os
import pathlib
import sys
import time

from confluent_kafka import KafkaError, Message, Producer

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import PRODUCE, Broker, Log, Request

REQUEST_TIMED_OUT = 7
TIMEOUT_SECONDS = 6
IS_CONTROL = "PROOF_CONTROL" in os.environ

logs = [Log([]), Log([])]
told: list[str] = []


def produce(request: Request) -> bytes:
    """The followers catch up once the first record has expired."""
    start = request.rest
    request.text(), request.numbers("hi"), request.partitions()
    log = logs[request.numbers("i")[0]]
    log.codes = [] if told or IS_CONTROL else [REQUEST_TIMED_OUT]
    request.rest = start
    return log.produce(request)


def delivered(error: KafkaError | None, message: Message) -> None:
    told.append(f"{(message.value() or b'').decode()} {'fails' if error else 'succeeds'}")


address = Broker({PRODUCE: produce}).address
producer = Producer({"bootstrap.servers": address, "enable.idempotence": True, "delivery.timeout.ms": TIMEOUT_SECONDS * 1000, "log_level": 0})
producer.produce("t", b"first", partition=0, on_delivery=delivered)
time.sleep(TIMEOUT_SECONDS * 2 / 3)
producer.produce("t", b"second", partition=1, on_delivery=delivered)
producer.flush()
print(f"{', '.join(told)}; partition 1 has {logs[1].values}")
