"""For each profile, an application that relies on its promise."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from . import admin, rebalances, routine
from .adapter import CLIENTS, PATIENCE, PROGRAM, Harm, Json
from .admin import EARLIEST
from .application import Application, wait

LATEST = -1
Work = Callable[[Application], Awaitable[None]]


@dataclass(frozen=True)
class Witness:
    work: Work
    clients: tuple[str, ...] = tuple(CLIENTS)
    # The options of `certify broker`, beside --allow-writes.
    options: tuple[str, ...] = ()
    # Whether a trial could change what other trials rely on, such as the quotas.
    works_alone: bool = False
    # Globs of the shapes that concern its promise. Its mutants of behaviour come from those.
    shapes: tuple[str, ...] = ()


async def work_in_a_group(application: Application, protocol: str) -> None:
    """Two producers fill batches. Members come and go under traffic, and a later one goes on at the commits."""
    call = application.adapter.call
    await application.create_topics()
    producers = [await application.open(name, "producer", idempotent=True) for name in ("p1", "p2")]
    await application.write(producers[0], 30, size=1000)
    await application.write(producers[1], 3)
    first = await application.join("first", protocol)
    await application.read_all(first)
    await application.write(producers[0], 2)
    await application.read_all(first)
    await call("commit", client=first.name)
    second = await application.join("second", protocol)
    await application.share(producers[1], [first, second])
    await application.close(second.name)
    await application.share(producers[1], [first])
    await application.close(first.name)
    await application.write(producers[0], 2)
    third = await application.join("third", protocol)
    await application.read_all(third)
    await application.close(third.name, *producers)


async def look_up(application: Application) -> None:
    """A tool finds the topics and the ends of their logs, and a consumer starts within a batch."""
    if not (await application.listed_topics()).keys() >= set(application.topics):
        raise Harm("wrong-answer", "list_topics leaves a topic out")
    for timestamp, index, distance in (LATEST, -1, 1), (EARLIEST, 0, 0), (1, 0, 0):
        asked = [{"Topic": topic, "Partition": partition, "Timestamp": timestamp} for topic, partition in application.places]
        for result in await application.admin("list_offsets", asked):
            log = application.logs.get((result["Topic"], result["Partition"]))
            if not log or result.get("Offset") != log[index]["Offset"] + distance:
                raise Harm("wrong-offset", f"list_offsets for the time {timestamp} gives {result}")
    await application.read_from(5)


async def keep_events(application: Application) -> None:
    """An event log relies on each part of a record, and finds its place by a time. A new group has no offset in it."""
    topic, start = f"{application.name}-events", int(time.time() * 1000)
    place = {"Topic": topic, "Partition": 0}
    await application.create_topics(topic, configs={"retention.ms": "86400000"})
    await application.until_listed(topic)
    events: list[Json] = []
    for codec in "gzip", "lz4":
        headers = [{"Key": "trace", "Value": codec}, {"Key": "trace", "Value": ""}]
        parts: list[Json] = [{"Key": "k", "Value": "", "Headers": headers}, {"Key": "", "Value": None, "Headers": []}]
        batch = [part | {"Timestamp": start + 10 * number} for number, part in enumerate(parts, len(events))]
        await application.admin("produce", [place | {"Records": batch}], codec=codec)
        events += batch
    (read,) = await application.admin("consume", [place | {"Offset": 0}], count=len(events))
    if [{name: record.get(name) for name in events[0]} for record in read["Records"]] != events:
        raise Harm("wrong-record", f"the events come back as {read['Records']}")
    for timestamp, index in (start + 5, 1), (start + 30, 3):
        (found,) = await application.admin("list_offsets", [place | {"Timestamp": timestamp}])
        if (found.get("Offset"), found.get("Timestamp")) != (read["Records"][index]["Offset"], events[index]["Timestamp"]):
            raise Harm("wrong-offset", f"list_offsets for the time of event {index} gives {found}")
    if "committed" in application.adapter.features:
        reader = (await application.join("new", "classic", "-new")).name
        if (await application.adapter.call("committed", client=reader, **place))["Offset"] is not None:
            raise Harm("wrong-offset", "a new group has an offset")
        await application.close(reader)


async def basics(application: Application) -> None:
    await work_in_a_group(application, "classic")
    await look_up(application)
    await keep_events(application)


async def core(application: Application) -> None:
    """The long part comes last, so that most harms end a trial early."""
    await basics(application)
    await routine.create_unless_they_exist(application)
    await routine.start_beyond_the_end(application)
    await rebalances.grow(application)
    await rebalances.wait_for_a_slow_member(application)
    await routine.work_for_long(application, "classic")


async def kip_848(application: Application) -> None:
    await work_in_a_group(application, "consumer")
    await routine.work_for_long(application, "consumer")


async def transactions(application: Application) -> None:
    """A consumer of committed records gets nothing of open, aborted or abandoned transactions."""
    call = application.adapter.call
    await application.create_topics()
    await application.until_listed()
    producer = await application.open("p1", "producer", transactional_id=application.name)
    member = await application.join("first", "classic", read_committed=True)
    for count, size, commits in (20, 1000, True), (20, 1000, False), (2, 0, True), (2, 0, False), (2, 0, True):
        await call("begin", client=producer)
        records = await application.send(producer, count, size)
        await application.poll(member)
        await call("commit_transaction" if commits else "abort_transaction", client=producer)
        application.expect(records if commits else [])
        await application.read_all(member)
    await call("begin", client=producer)
    await application.send(producer, 2)
    successor = await application.open("p2", "producer", transactional_id=application.name)
    if "value" in await application.adapter.attempt("commit_transaction", client=producer):
        raise Harm("wrong-answer", "a producer commits after its successor has started")
    await call("begin", client=successor)
    records = await application.send(successor, 2)
    await call("commit_transaction", client=successor)
    application.expect(records)
    await application.read_all(member)
    if "send_offsets" in application.adapter.features:
        await commit_offsets(application, successor)
    await application.close(member.name, producer, successor)
    await routine.transact_for_long(application)


async def commit_offsets(application: Application, producer: str) -> None:
    """A group starts at the offsets of the last transaction that has committed."""
    call = application.adapter.call
    for index, end in (5, "commit_transaction"), (10, "abort_transaction"):
        await call("begin", client=producer)
        await call("send_offsets", client=producer, group=f"{application.name}-copy", offsets=application.offsets_at(index))
        await call(end, client=producer)
    member = await application.join("copy", "classic", "-copy", read_committed=True)
    member.positions = dict.fromkeys(application.places, 5)
    await application.read_all(member)
    await application.close(member.name)


async def load(application: Application) -> None:
    """Four producers write to all partitions at once, beside a consumer."""
    await application.create_topics()
    producers = [await application.open(f"p{number}", "producer", idempotent=True) for number in range(4)]
    member = await application.join("first", "classic")
    for _ in range(10):
        given = {name: [application.record(place, 100) for place in application.places * 5] for name in producers}
        for name, records in given.items():
            await application.adapter.call("send", client=name, records=records)
        written = [record for name, records in given.items() for record in await application.flush(name, records)]
        application.expect(sorted(written, key=lambda record: record["Offset"]))
        await application.read_all(member)
    await application.close(member.name, *producers)


async def compaction(application: Application) -> None:
    """New consumers restore a table from a compacted topic, until one meets its gaps. Each must get the last value of each key."""
    call, place = application.adapter.call, application.places[0]
    await application.create_topics(place[0], configs={"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    producer = await application.open("p1", "producer")
    written: list[Json] = []
    waiting = wait("a topic is not compacted")
    while waiting():
        records = [application.record(place, 0) | {"Key": key} for key in ("a", f"once{len(written)}", "b", "a")]
        await call("send", client=producer, records=records)
        written += await application.flush(producer, records)
        reader = await application.open("reader", "consumer")
        await call("assign", client=reader, partitions=[{"Topic": place[0], "Partition": 0, "Offset": 0}])
        read: list[Json] = []
        while not (read and read[-1]["Offset"] >= written[-1]["Offset"]) and waiting():
            read += (await call("poll", client=reader, timeout_ms=100))["Records"]
        await application.close(reader)
        found, due = ({record["Key"]: (record["Offset"], record["Value"]) for record in log} for log in (read, written))
        if found != due:
            raise Harm("wrong-record", "a restored table lacks the last value of a key")
        if len(read) < len(written):
            return await application.close(producer)
        await asyncio.sleep(0.5)


def in_java(profile: str) -> Work:
    async def work(application: Application) -> None:
        await application.adapter.call(profile, name=application.name, patience=PATIENCE, **application.access)

    return work


OF_OPERATORS = ("--allow-broker-writes", "--allow-any-writes")
WITNESSES = {
    "core": Witness(core, shapes=("*",)),
    "transactions": Witness(transactions, shapes=("*Txn*", "InitProducerId *", "Produce *")),
    "kip-848": Witness(kip_848, shapes=("ConsumerGroup*", "Offset* response: error *")),
    "topics": Witness(admin.topics),
    "configs": Witness(admin.configs),
    "node-configs": Witness(admin.node_configs, options=OF_OPERATORS, works_alone=True),
    "retention": Witness(admin.retention, options=OF_OPERATORS, works_alone=True),
    "compaction": Witness(compaction),
    "load": Witness(load),
    "groups": Witness(in_java("groups"), (PROGRAM,)),
    "share-groups": Witness(in_java("share-groups"), (PROGRAM,)),
    "streams-groups": Witness(in_java("streams-groups"), (PROGRAM,)),
    "quotas": Witness(in_java("quotas"), (PROGRAM,), works_alone=True),
}
