"""Copies orders to invoices with confluent-kafka. Its argument is a habit, and each but the first two is a planted mistake."""

import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

HABIT = sys.argv[1]
COMMITS_ITSELF = HABIT in ("commits-automatically", "does-not-flush")
cluster = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
own: dict[str, Any] = {"transactional.id": f"copier-{os.getpid()}"} if HABIT == "transactional" else {"enable.idempotence": True}
producer = Producer(cluster | own)
consumer = Consumer(cluster | {"group.id": "enricher", "auto.offset.reset": "earliest", "enable.auto.commit": COMMITS_ITSELF})
failed: list[Message] = []
is_running = True


def stop(*_: object) -> None:
    global is_running
    is_running = False


def note(error: KafkaError | None, record: Message) -> None:
    if error and HABIT != "ignores-errors":
        failed.append(record)


def write(records: list[Message]) -> None:
    for record in records:
        producer.produce("invoices", record.value(), record.key(), on_delivery=note)


def commit() -> None:
    try:
        consumer.commit(asynchronous=False)
    except KafkaException as error:
        # The next owner of the partitions reads these records again.
        print(error, file=sys.stderr)


def copy_in_a_transaction(records: list[Message]) -> None:
    producer.begin_transaction()
    write(records)
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata())
    producer.commit_transaction()


def handle_failures() -> None:
    if HABIT == "retries-later":
        return
    while HABIT == "hangs":
        time.sleep(1)
    sys.exit("a write has failed")


def copy(records: list[Message]) -> None:
    if HABIT == "commits-first":
        commit()
    earlier, failed[:] = failed[:], []
    write(records + earlier)
    if COMMITS_ITSELF:
        producer.poll(0)
        return
    producer.flush()
    if failed:
        handle_failures()
    elif HABIT != "commits-only-at-its-end":
        commit()


def main() -> None:
    signal.signal(signal.SIGTERM, stop)
    lock = Path(sys.argv[2]) if HABIT == "keeps-a-lock" else None
    if lock:
        lock.touch(exist_ok=False)
    if HABIT == "transactional":
        producer.init_transactions()
    consumer.subscribe(["orders"])
    while is_running:
        if records := [record for record in consumer.consume(100, 0.1) if not record.error()]:
            (copy_in_a_transaction if HABIT == "transactional" else copy)(records)
    if HABIT != "does-not-flush":
        producer.flush()
    if HABIT == "commits-only-at-its-end":
        commit()
    consumer.close()
    if lock:
        lock.unlink()


if __name__ == "__main__":
    main()
