"""A plain application on aiokafka. lab/proofs/prove.py describes its settings and its output."""

import asyncio
import os
from collections.abc import Awaitable
from typing import Any

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

WORK, NAME = os.environ["WORK"], os.environ["NAME"]
TIMES = {"REQUEST_MS": "request_timeout_ms", "METADATA_MS": "metadata_max_age_ms"}
settings: dict[str, Any] = {name: int(os.environ[key]) for key, name in TIMES.items() if key in os.environ}
settings["bootstrap_servers"] = os.environ["SERVERS"]


async def tries(call: str, action: Awaitable[object]) -> bool:
    try:
        await action
    except Exception as error:  # noqa: BLE001
        print("error", call, repr(error))
        return False
    return True


async def send(producer: AIOKafkaProducer, value: bytes) -> None:
    sent = [await producer.send(NAME, value, partition=number % 2) for number in range(int(os.environ["RECORDS"]))]
    if "END_AFTER_MS" in os.environ:
        await asyncio.sleep(int(os.environ["END_AFTER_MS"]) / 1000)
        return
    await producer.flush()
    await asyncio.gather(*sent)


async def produce() -> None:
    name = NAME if WORK == "commit" else None
    producer = AIOKafkaProducer(acks="all", enable_idempotence=WORK != "producer", transactional_id=name, **settings)
    await producer.start()
    rounds = 0
    while not name or await tries("begin", producer.begin_transaction()):
        is_fine = await tries("send", send(producer, b"round%d" % rounds))
        has_ended = not name or is_fine and await tries("commit_transaction", producer.commit_transaction())
        if not has_ended and not await tries("abort_transaction", producer.abort_transaction()):
            return
        print("round")
        rounds += 1
        await asyncio.sleep(0.3)


async def poll(consumer: AIOKafkaConsumer) -> None:
    for partition, batch in (await consumer.getmany(timeout_ms=200)).items():
        for record in batch:
            print("record", record.partition, record.value.decode())
        if WORK == "group":
            await tries("commit", consumer.commit({partition: batch[-1].offset + 1}))


async def consume() -> None:
    if WORK == "group":
        settings.update(group_id=NAME, session_timeout_ms=6000, rebalance_timeout_ms=6000, heartbeat_interval_ms=300)
    settings.update(enable_auto_commit=False, auto_offset_reset="earliest", isolation_level="read_committed")
    consumer = AIOKafkaConsumer(client_rack=os.environ.get("RACK"), **settings)
    await consumer.start()
    if WORK == "group":
        consumer.subscribe([NAME])
    else:
        consumer.assign([TopicPartition(NAME, 0), TopicPartition(NAME, 1)])
        for partition in consumer.assignment():
            consumer.seek(partition, 0)
    while True:
        if not await tries("poll", poll(consumer)):
            await asyncio.sleep(0.2)


asyncio.run(tries("open", consume() if WORK in ("consumer", "group") else produce()))
