"""Shows faults of kafka-python's producer and consumer without the suite. A scripted broker prints what it gets.

`session_proof.py FAULT`, where FAULT is `aborted-offset` or `backlog` for release 3, or `written` or `expired` for release 2.
"""

from __future__ import annotations

import os
import pathlib
import sys
import time

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError
from kafka.record import MemoryRecordsBuilder

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import FETCH, PRODUCE, TXN_OFFSET_COMMIT, Broker, Log, Request, of_topic, pack

UNKNOWN_SERVER_ERROR, REQUEST_TIMED_OUT, GROUP_AUTHORIZATION_FAILED = -1, 7, 30
IS_CONTROL = "PROOF_CONTROL" in os.environ


def aborted_offset() -> None:
    """The broker rejects the offset of the first transaction, which the application then aborts."""
    requests: list[dict[int, int]] = []

    def commit(request: Request) -> bytes:
        request.text(), request.text(), request.numbers("qh")
        offsets = {}
        for _ in request.partitions():
            partition, offset = request.numbers("iq")
            request.text()
            offsets[partition] = offset
        code = 0 if requests or IS_CONTROL else GROUP_AUTHORIZATION_FAILED
        requests.append(offsets)
        return pack("i", 0) + of_topic([pack("ih", partition, code) for partition in offsets])

    producer = KafkaProducer(bootstrap_servers=Broker({TXN_OFFSET_COMMIT: commit}).address, transactional_id="id")
    producer.init_transactions()
    for partition, offset in ((0, 10), (1, 20)):
        producer.begin_transaction()
        try:
            producer.send_offsets_to_transaction({TopicPartition("t", partition): OffsetAndMetadata(offset, "", -1)}, "group")
        except KafkaError:
            producer.abort_transaction()
            print(f"the application aborts {{{partition}: {offset}}}")
        else:
            producer.commit_transaction()
            print(f"the application commits {{{partition}: {offset}}}, and the broker commits {requests[-1]}")


def written() -> None:
    """The broker writes the first batch of an idempotent producer, and then the request fails."""
    log = Log([] if IS_CONTROL else [UNKNOWN_SERVER_ERROR])
    producer = KafkaProducer(bootstrap_servers=Broker({PRODUCE: log.produce}).address, enable_idempotence=True)
    send_two(producer, log)


def timed_out(delay: float) -> None:
    """The first batch of partition 0 is written, and gets a retriable error.

    A callback for partition 1 delays the producer's thread, as a busy machine can. If the batch's delivery timeout passes
    meanwhile, the producer fails the batch and keeps its id.
    """
    logs = [Log([REQUEST_TIMED_OUT]), Log([])]

    def produce(request: Request) -> bytes:
        request.text(), request.numbers("hi")
        results = {}
        for _ in request.partitions():
            partition, size = request.numbers("ii")
            results[partition] = logs[partition].append(partition, request.take(size))
        return of_topic([results[partition] for partition in sorted(results, reverse=True)]) + pack("i", 0)

    producer = KafkaProducer(
        bootstrap_servers=Broker({PRODUCE: produce}).address, enable_idempotence=True,
        linger_ms=1000, request_timeout_ms=3000, delivery_timeout_ms=5000,
    )
    producer.send("t", b"other", partition=1).add_callback(lambda _: time.sleep(delay))
    send_two(producer, logs[0])


def send_two(producer: KafkaProducer, log: Log) -> None:
    told = []
    for value in ("first", "second"):
        try:
            producer.send("t", value.encode(), partition=0).get()
            told.append(f"{value} succeeds")
        except KafkaError:
            told.append(f"{value} fails")
    print(f"{', '.join(told)}; the partition has {log.values}")


def backlog() -> None:
    """Two partitions have ten records each. The application pauses one after a poll has returned four, and reads the other."""
    builder = MemoryRecordsBuilder(magic=2, compression_type=0, batch_size=1000)
    for _ in range(10):
        builder.append(timestamp=0, key=None, value=b"v")
    builder.close()

    def fetch(request: Request) -> bytes:
        time.sleep(0.05)
        request.numbers("iiiib")
        results = []
        for _ in request.partitions():
            partition, offset, _, _ = request.numbers("iqqi")
            batch = bytes(builder.buffer()) if offset < 10 else b""
            results.append(pack("ihqqqii", partition, 0, 10, 10, 0, 0, len(batch)) + batch)
        return pack("i", 0) + of_topic(results)

    def read() -> int:
        return sum(len(records) for _ in range(10) for records in consumer.poll(timeout_ms=300).values())

    consumer = KafkaConsumer(bootstrap_servers=Broker({FETCH: fetch}).address, max_poll_records=4)
    consumer.assign([TopicPartition("t", partition) for partition in range(2)])
    for partition in consumer.assignment():
        consumer.seek(partition, 0)
    [(begun, first)] = consumer.poll(timeout_ms=10_000).items()
    if not IS_CONTROL:
        consumer.pause(begun)
    count = len(first) + read()
    consumer.resume(begun)
    print(f"the consumer returns {count + read()} of 20 records")


FAULTS = {
    "aborted-offset": aborted_offset,
    "backlog": backlog,
    "written": written,
    "expired": lambda: timed_out(0 if IS_CONTROL else 5),
}
FAULTS[sys.argv[1]]()
