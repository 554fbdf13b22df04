"""Shows faults of kafka-python's KafkaProducer without the suite. A scripted broker prints what it gets.

`session_proof.py FAULT`, where FAULT is `aborted-offset` for release 3, or `written` for release 2.
"""

from __future__ import annotations

import pathlib
import sys

from kafka import KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.errors import KafkaError

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import PRODUCE, TXN_OFFSET_COMMIT, Broker, Log, Request, of_topic, pack

UNKNOWN_SERVER_ERROR, GROUP_AUTHORIZATION_FAILED = -1, 30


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
        code = 0 if requests else GROUP_AUTHORIZATION_FAILED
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
    log = Log([UNKNOWN_SERVER_ERROR])
    producer = KafkaProducer(bootstrap_servers=Broker({PRODUCE: log.produce}).address, enable_idempotence=True)
    told = []
    for value in ("first", "second"):
        try:
            producer.send("t", value.encode(), partition=0).get()
            told.append(f"{value} succeeds")
        except KafkaError:
            told.append(f"{value} fails")
    print(f"{', '.join(told)}; the partition has {log.values}")


{"aborted-offset": aborted_offset, "written": written}[sys.argv[1]]()
