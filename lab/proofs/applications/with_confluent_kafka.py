"""A plain application on confluent-kafka. lab/proofs/prove.py describes its settings and its output."""

import os
import time
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

WORK, NAME = os.environ["WORK"], os.environ["NAME"]
TIMES = {"REQUEST_MS": "socket.timeout.ms", "METADATA_MS": "topic.metadata.refresh.interval.ms", "DELIVERY_MS": "delivery.timeout.ms"}
settings: dict[str, Any] = {name: os.environ[key] for key, name in TIMES.items() if key in os.environ}
settings |= {"bootstrap.servers": os.environ["SERVERS"], "error_cb": lambda error: print("error poll", error)}


def tries(call: str, action: Callable[[], object]) -> bool:
    while True:
        try:
            action()
            return True
        except KafkaException as error:
            if not error.args[0].retriable():
                print("error", call, error)
                return False


def produce() -> None:
    login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": "proof", "sasl.password": "proof"}
    is_transactional, rounds = WORK in ("commit", "abort"), 0
    if is_transactional:
        settings["transactional.id"] = NAME
    producer = Producer(settings | {"login": login, "idempotent": {"enable.idempotence": "true"}}.get(WORK, {}))

    def send() -> None:
        errors = []
        count, gap = int(os.environ["RECORDS"]), int(os.environ.get("END_AFTER_MS", "0"))
        for number in range(count):
            if number == count // 2:
                time.sleep(gap / 1000)
            producer.produce(NAME, f"round{rounds}", partition=number % 2, on_delivery=lambda error, _: errors.append(error))
        if not gap:
            producer.flush()
        for error in filter(None, errors):
            raise KafkaException(error)

    if is_transactional:
        producer.init_transactions()
    while not is_transactional or tries("begin", producer.begin_transaction):
        commits = tries("send", send) and not (WORK == "abort" and rounds % 2)
        has_ended = not is_transactional or commits and tries("commit_transaction", producer.commit_transaction)
        if not has_ended and not tries("abort_transaction", producer.abort_transaction):
            return
        print("round")
        rounds += 1
        time.sleep(0.3)


def consume() -> None:
    classic = {"session.timeout.ms": 6000, "max.poll.interval.ms": 6000, "heartbeat.interval.ms": 300}
    settings.update({"group.protocol": "consumer"} if WORK == "new-group" else classic)
    if "ASSIGNOR" in os.environ:
        settings["partition.assignment.strategy"] = os.environ["ASSIGNOR"].replace("_", "-")
    consumer = Consumer(settings | {"group.id": NAME, "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    if WORK == "consumer":
        consumer.assign([TopicPartition(NAME, 0, 0), TopicPartition(NAME, 1, 0)])
    else:
        consumer.subscribe([f"^{NAME}(-.*)?$" if "PATTERN" in os.environ else NAME])
    while True:
        message = consumer.poll()
        if message.error():
            print("error poll", message.error())
            continue
        print("record", message.partition(), message.value().decode())
        if WORK != "consumer":
            tries("commit", lambda: consumer.commit(asynchronous=False))


tries("open", consume if WORK in ("consumer", "group", "new-group") else produce)
