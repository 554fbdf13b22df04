"""Shows faults of aiokafka's producer and consumer without the suite, against a scripted broker.

`session_proof.py FAULT`, where FAULT is `abort` or `loading`.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import pathlib
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from scripted_broker import (
    ADD_OFFSETS_TO_TXN,
    END_TXN,
    FETCH,
    LIST_OFFSETS,
    OFFSET_FETCH,
    PRODUCE,
    Broker,
    Log,
    Request,
    array,
    of_topic,
    pack,
    text,
)

COORDINATOR_LOAD_IN_PROGRESS, GROUP_AUTHORIZATION_FAILED = 14, 30
IS_CONTROL = "PROOF_CONTROL" in os.environ
PARTITION = TopicPartition("t", 0)


async def abort() -> None:
    """The broker rejects the offsets of a transaction that has a record. The application aborts it, and commits the next."""
    log = Log([])

    def end(request: Request) -> bytes:
        print(f"the broker {'commits' if request.rest[-1] else 'aborts'} {log.values}")
        log.values.clear()
        return pack("ih", 0, 0)

    broker = Broker({PRODUCE: log.produce, ADD_OFFSETS_TO_TXN: lambda _: pack("ih", 0, GROUP_AUTHORIZATION_FAILED), END_TXN: end})
    async with AIOKafkaProducer(bootstrap_servers=broker.address, transactional_id="id") as producer:
        await producer.begin_transaction()
        await producer.send_and_wait("t", b"aborted", partition=0)
        if not IS_CONTROL:
            with contextlib.suppress(KafkaError):
                await producer.send_offsets_to_transaction({PARTITION: 1}, "group")
        await producer.abort_transaction()
        print("the application has aborted")
        async with producer.transaction():
            await producer.send_and_wait("t", b"committed", partition=0)


async def loading() -> None:
    """The group has offset 5. The first OffsetFetch finds the coordinator loading, which version 3 says for the whole request."""
    answers = [] if IS_CONTROL else [array([]) + pack("h", COORDINATOR_LOAD_IN_PROGRESS)]
    committed = of_topic([pack("iq", 0, 5) + text("") + pack("h", 0)]) + pack("h", 0)
    broker = Broker({
        OFFSET_FETCH: lambda _: pack("i", 0) + (answers.pop() if answers else committed),
        LIST_OFFSETS: lambda _: pack("i", 0) + of_topic([pack("ihqq", 0, 0, -1, 0)]),
        FETCH: lambda _: pack("i", 0) + array([]),
    })
    settings = {"group_id": "group", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    async with AIOKafkaConsumer(bootstrap_servers=broker.address, **settings) as consumer:
        consumer.assign([PARTITION])
        print(f"the consumer starts at {await consumer.position(PARTITION)}, and its group has {await consumer.committed(PARTITION)}")


asyncio.run({"abort": abort, "loading": loading}[sys.argv[1]]())
