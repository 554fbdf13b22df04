"""The parts of the witness of `core` in which a classic group rebalances for another cause than one member that comes or goes."""

import time
from collections.abc import Callable

from .adapter import PATIENCE, Harm, Json
from .application import PARTITIONS, Application, Consumer, wait

# The default is five minutes.
METADATA_AGE_MS = 1000
# The shortest session that Apache Kafka allows by default, and work that takes longer.
SESSION_MS, SLOW_WORK_SECONDS = 6000, 9
# A rebalance has reached the leader's assignment by then.
JOIN_SECONDS = 3


async def grow(application: Application) -> None:
    """A topic gets a further partition while a group reads it. Then two more instances start, one just after the other."""
    application = application.sibling("growing", PARTITIONS)
    await application.create_topics()
    await application.until_listed()
    producer = await application.open("p1", "producer")
    first = await application.join("first", "classic", metadata_age_ms=METADATA_AGE_MS)
    await application.share(producer, [first])
    if application.grow_topic:
        await application.grow_topic(application.topics[0], PARTITIONS + 1)
        application.use_added_partition(application.topics[0])
        await application.close(producer)
        producer = await application.open("p2", "producer")
        await application.share(producer, [first])
    with application.network.slow_leader():
        second = await application.join("second", "classic")
        await poll_for(application, [first, second], JOIN_SECONDS, until=lambda: application.network.holds_assignments)
        # The follower sends its SyncGroup in its next poll.
        await application.poll(second, may_go_back=True)
        third = await application.join("third", "classic")
        await application.poll(third, may_go_back=True)
    await application.share(producer, [first, second, third])
    await application.close(first.name, second.name, third.name, producer)


async def wait_for_a_slow_member(application: Application) -> None:
    """A member joins while another works on a record for longer than a session. No member may lose its partitions over that."""
    application = application.sibling("slow", PARTITIONS)
    await application.create_topics()
    await application.until_listed()
    producer = await application.open("p1", "producer")
    settings: Json = {"session_timeout_ms": SESSION_MS}
    if "cooperative_sticky" in application.adapter.features:
        settings["assignor"] = "cooperative_sticky"
    quick, slow = [await application.join(name, "classic", **settings) for name in ("quick", "slow")]
    await until_each_reads(application, producer, [quick, slow])
    await application.write(producer, 1)
    count = slow.count
    await poll_for(application, [quick, slow], JOIN_SECONDS, until=lambda: slow.count > count)
    new = await application.join("new", "classic", **settings)
    await poll_for(application, [quick, new], SLOW_WORK_SECONDS)
    await until_each_reads(application, producer, [quick, slow, new])
    if quick.has_lost_partitions:
        raise Harm("lost-partitions", "a member loses its partitions while it waits for a slow one")
    await application.close(quick.name, slow.name, new.name, producer)


async def until_each_reads(application: Application, producer: str, members: list[Consumer]) -> None:
    """Nobody commits: in a cooperative rebalance, the commit of one member may wait for the next poll of another."""
    waiting = wait("the members do not share the partitions")
    counts = [member.count for member in members]
    while any(member.count == count for member, count in zip(members, counts)) and waiting():
        counts = [member.count for member in members]
        await application.write(producer, 1)
        await poll_for(application, members, PATIENCE, until=lambda: application.has_read_all(application.reached))
    # A member may hold a rebalance up until a poll returns nothing.
    for member in members:
        while await application.poll(member, may_go_back=True) and waiting():
            pass


async def poll_for(application: Application, members: list[Consumer], seconds: float, until: Callable[[], bool] = lambda: False) -> None:
    end = time.monotonic() + seconds
    while time.monotonic() < end and not until():
        for member in members:
            await application.poll(member, may_go_back=True)
