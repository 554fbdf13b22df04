"""The parts of witnesses that show what only size, a retry or time brings out. Their clients have default settings."""

import asyncio
import time

from .adapter import Harm, Json
from .application import Application, Consumer, wait

TOPIC_ALREADY_EXISTS = 36
# With two topics, a client that sends a request for each partition has more than 16 in flight.
PARTITIONS = 12
# These fill two batches of 1 MB, or 150 of 16 KiB.
BULK_RECORDS, BULK_BYTES = 8000, 300
# The defaults of all three clients: a session lasts 45 s with a heartbeat every 3 s, and a transaction at most 60 s.
LONGER_THAN_A_SESSION, LONGER_THAN_A_TRANSACTION = 50, 63
AUTO_COMMIT_MS = 5000
PAUSE = 0.5


async def create_unless_they_exist(application: Application) -> None:
    """An application does that at each start. Its new release needs one more topic."""
    names = [*application.topics, added := f"{application.name}-refunds"]
    topics = [application.new_topic(name) for name in names]
    for result in await application.admin("create_topics", topics, tolerated=TOPIC_ALREADY_EXISTS):
        if result["Name"] not in names:
            raise Harm("wrong-answer", f"create_topics gives {result}")
    await application.until_listed(added)


async def start_beyond_the_end(application: Application) -> None:
    """A consumer whose stored offsets are not in the logs starts again at the first records."""
    await application.read_from(0, asked=[one | {"Offset": one["Offset"] + 1000} for one in application.offsets_at(-1)])


async def send_in_bulk(application: Application, producer: str) -> list[Json]:
    """One partition gets full batches, and then each gets a small one, in a pipeline as deep as the client makes it."""
    records = [application.record(application.places[0], BULK_BYTES) for _ in range(BULK_RECORDS)]
    await application.adapter.call("send", client=producer, records=records)
    await application.flush(producer, records)
    with application.network.slow("Produce"):
        return records + await application.send(producer, 20, BULK_BYTES)


async def send_with_a_retry(application: Application, producer: str) -> list[Json]:
    """The connection closes after the broker has applied a write. A further write shows where the log then ends."""
    application.network.loses_acknowledgement = True
    return await application.send(producer, 2) + await application.send(producer, 1)


async def stay(application: Application, members: list[Consumer], seconds: float) -> None:
    """Nobody comes or goes, so each member has to keep its partitions."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        for member in members:
            await application.poll(member, may_lose_partitions=False)
        await asyncio.sleep(PAUSE)


async def go_on(application: Application, producer: str, members: list[Consumer]) -> None:
    """The members of a stable group read and commit. One that was removed without being told finds that out here."""
    await application.write(producer, 1)
    waiting = wait("the members do not go on after a pause")
    while not application.has_read_all(application.reached) and waiting():
        for member in members:
            while await application.poll(member, may_lose_partitions=False) and waiting():
                await application.adapter.call("commit", client=member.name)


async def work_for_long(application: Application, protocol: str) -> None:
    """A group reads full batches and a retried write. Its members outlive their session timeout without a record, and then rebalance.

    If its client can, a member commits only by its timer, and when it has to give partitions up.
    """
    application = application.sibling("wide", PARTITIONS)
    await application.create_topics()
    careful, plain = await application.open("careful", "producer", idempotent=True), await application.open("plain", "producer")
    # Once each partition has its leader, a producer that is not idempotent has no cause to change the order of its records.
    await application.write(careful, 1)
    application.expect(await send_in_bulk(application, plain))
    application.expect(await send_with_a_retry(application, careful))
    commits_itself = "commit_on_revoke" in application.adapter.features
    settings: Json = {"auto_commit_ms": AUTO_COMMIT_MS} if commits_itself else {}
    share = application.hand_over if commits_itself else application.share

    with application.network.slow("ListOffsets"):
        first = await application.join("first", protocol, heartbeat_ms=None, **settings)
        await application.read_all(first)
    await application.adapter.call("commit", client=first.name)
    second = await application.join("second", protocol, heartbeat_ms=None, **settings)
    await share(careful, [first, second])
    await stay(application, [first, second], LONGER_THAN_A_SESSION)
    await go_on(application, careful, [first, second])
    third = await application.join("third", protocol, heartbeat_ms=None, **settings)
    await share(careful, [first, second, third])
    await application.close(first.name)
    await share(careful, [second, third])
    await application.close(second.name, third.name, careful, plain)


async def transact_for_long(application: Application) -> None:
    """A producer commits full batches and a retried write. Its short transactions then go on for longer than one may last."""
    application = application.sibling("wide", PARTITIONS)
    call = application.adapter.call
    await application.create_topics()
    await application.until_listed()
    producer = await application.open("steady", "producer", transactional_id=application.name)
    member = await application.join("first", "classic", heartbeat_ms=None, read_committed=True)
    end = time.monotonic() + LONGER_THAN_A_TRANSACTION
    sends = [send_in_bulk, send_with_a_retry]
    is_last = False
    while not is_last:
        is_last = not sends and time.monotonic() > end
        await call("begin", client=producer)
        records = await (sends.pop(0)(application, producer) if sends else application.send(producer, 1))
        await call("commit_transaction", client=producer)
        application.expect(records)
        await application.read_all(member)
        await stay(application, [member], 0 if sends or is_last else 5)
    await application.close(member.name, producer)
