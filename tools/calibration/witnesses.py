"""For each profile, an application that relies on its promise."""

from collections.abc import Awaitable, Callable

from . import admin
from .adapter import Harm
from .application import Application

LATEST, EARLIEST = -1, -2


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


async def core(application: Application) -> None:
    await work_in_a_group(application, "classic")
    await look_up(application)


async def kip_848(application: Application) -> None:
    await work_in_a_group(application, "consumer")


async def transactions(application: Application) -> None:
    """A consumer of committed records gets nothing of open, aborted or abandoned transactions."""
    call = application.adapter.call
    await application.create_topics()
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


WITNESSES: dict[str, Callable[[Application], Awaitable[None]]] = {
    "core": core,
    "transactions": transactions,
    "kip-848": kip_848,
    "topics": admin.topics,
    "configs": admin.configs,
}
