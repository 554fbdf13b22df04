"""A plain application on kafka-python 2 or 3. lab/proofs/prove.py describes its settings and its output."""

import os
import sys
import time
from collections.abc import Callable
from types import FrameType
from typing import Any

from kafka import KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition, __version__

WORK, NAME = os.environ["WORK"], os.environ["NAME"]
LOGIN_PAUSE_MS = int(os.environ.get("LOGIN_PAUSE_MS", "0"))
TIMES = {"REQUEST_MS": "request_timeout_ms", "METADATA_MS": "metadata_max_age_ms", "DELIVERY_MS": "delivery_timeout_ms"}
settings: dict[str, Any] = {name: int(os.environ[key]) for key, name in TIMES.items() if key in os.environ}
settings["bootstrap_servers"] = os.environ["SERVERS"]
if "MECHANISM" in os.environ:
    settings.update(security_protocol="SASL_PLAINTEXT", sasl_mechanism=os.environ["MECHANISM"])
    settings.update(sasl_plain_username="proof", sasl_plain_password="proof")


def tries(call: str, action: Callable[[], object]) -> bool:
    try:
        action()
    except Exception as error:  # noqa: BLE001
        print("error", call, repr(error))
        return False
    return True


def pause(millis: int) -> None:
    # Even a sleep of no time would let the producer's thread run.
    if millis:
        time.sleep(millis / 1000)


def pause_in_login(frame: FrameType, event: str, _: object) -> None:
    """Delays this thread while it waits for a response of a login, as a busy machine can. Only kafka-python 2 has that function."""
    if (event, frame.f_code.co_name) == ("call", "_recv_bytes_blocking"):
        pause(LOGIN_PAUSE_MS)


def produce() -> None:
    is_transactional, rounds = WORK in ("commit", "abort", "offsets"), 0
    if WORK == "idempotent":
        settings["enable_idempotence"] = True
    producer = KafkaProducer(acks="all", transactional_id=NAME if is_transactional else None, **settings)

    def send() -> None:
        sent = []
        for partition, gap in enumerate([0, int(os.environ.get("SEND_GAP_MS", "0"))]):
            pause(gap)
            for _ in range(int(os.environ["RECORDS"]) // 2):
                sent.append(producer.send(NAME, b"round%d" % rounds, partition=partition))
                # This gives a partition several batches.
                pause(int(os.environ.get("RECORD_GAP_MS", "20")))
        producer.flush()
        for one in sent:
            one.get()

    offsets = {TopicPartition(NAME, 0): OffsetAndMetadata(1, "", -1)}
    if is_transactional:
        producer.init_transactions()
    while not is_transactional or tries("begin", producer.begin_transaction):
        is_fine = tries("send", send)
        if is_fine and WORK == "offsets":
            is_fine = tries("send_offsets", lambda: producer.send_offsets_to_transaction(offsets, NAME))
        if is_transactional:
            commits = is_fine and not (WORK == "abort" and rounds % 2)
            has_committed = commits and tries("commit_transaction", producer.commit_transaction)
            if not has_committed and not tries("abort_transaction", producer.abort_transaction):
                return
        print("round")
        rounds += 1
        time.sleep(0.3)


def consume() -> None:
    if WORK == "group":
        settings.update(group_id=NAME, session_timeout_ms=6000, max_poll_interval_ms=6000, heartbeat_interval_ms=300)
        if "request_timeout_ms" in settings and __version__.startswith("2."):
            # The library requires more than the session timeout.
            settings["request_timeout_ms"] = 6001
    consumer = KafkaConsumer(enable_auto_commit=False, auto_offset_reset="earliest", isolation_level="read_committed", **settings)
    if "PATTERN" in os.environ:
        consumer.subscribe(pattern=f"^{NAME}(-.*)?$")
    elif WORK == "group":
        consumer.subscribe([NAME])
    else:
        consumer.assign([TopicPartition(NAME, 0), TopicPartition(NAME, 1)])
        for partition in consumer.assignment():
            consumer.seek(partition, 0)
    uncommitted = []

    def poll() -> None:
        for batch in consumer.poll(200).values():
            for record in batch:
                print("record", record.partition, record.value.decode())
                uncommitted.append(record)

    while True:
        tries("poll", poll)
        # An application has other work between two polls. But meanwhile, the thread of heartbeats would make the logins.
        pause(0 if LOGIN_PAUSE_MS else int(os.environ.get("POLL_GAP_MS", "200")))
        if WORK == "group" and uncommitted and tries("commit", consumer.commit):
            uncommitted.clear()
            if LOGIN_PAUSE_MS:
                sys.setprofile(pause_in_login)


tries("open", consume if WORK in ("consumer", "group") else produce)
