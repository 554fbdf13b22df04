"""Takes one application through the trouble of one case."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

import damage
import harm
from broker import TIMEOUT_MS, Broker
from case import PRODUCERS, Case
from cluster import Cluster
from fault import LOGINS, Injector
from logs import SHAPES
from symptom import Seen, Symptom

# How long a trial waits for progress. It is above the usual timeout of 30 s, so a client that is only slow shows as such.
LIMIT = 35
LONG_LIMIT = 65
# How long Metadata leaves out a node, from the first request on.
UNLISTED = 3
# Metadata never lists the first leader, and another node takes over.
REPLACED = "move-leaders and unlist-at-start"
# The default of most clients.
TRANSACTION_TIMEOUT = 60


def has_script(case: Case) -> bool:
    # No script makes an application send these.
    if {case.api, *(fault.api for fault in case.faults)} & {"leave-group", "offset-for-leader-epoch"}:
        return False
    if any(fault.damage not in (None, *damage.KINDS) for fault in case.faults):
        return False
    if any(fault.part and (fault.api, fault.part) != ("produce", "partition") for fault in case.faults):
        return False
    # kio cannot write a code that has no name.
    has_number = any(isinstance(fault.error, int) for fault in case.faults)
    return case.event in (*CHANGES, *SHAPES, "", "empty", "unlist-at-start", REPLACED) and not has_number


def needs_replica(case: Case) -> bool:
    return case.event in (*SHAPES, "truncate")


class Over(Exception):
    """The application makes no more progress."""


class Trial:
    """`replica` starts from a copy of the broker's data, after `prepare` and `shape`."""

    def __init__(self, case: Case, command: list[str], name: str, broker: Broker, replica: Broker) -> None:
        self.case, self.command, self.name, self.broker, self.replica = case, command, name, broker, replica
        self.cluster = Cluster(case, name, broker)
        if case.has_fetch_under_way:
            # KafkaJS also sends heartbeats for a node without partitions, which would hide the race.
            self.cluster.nodes.remove(3)
        if any(fault.part for fault in case.faults):
            self.cluster.leaders = [1, 1]
        self.seen = Seen()
        self.cluster.fault = self.fault = Injector(case, self.cluster, self.seen)
        self.cluster.damage = self.fault.damage
        self.partitions = 1 if case.event == "idle-member" else 2
        self.ends: dict[int, int] = {}
        self.written = 0
        self.is_at_work = False
        self.settings = case.settings() | {"NAME": name}
        self.held = contextlib.AsyncExitStack()

    async def prepare(self) -> None:
        await self.broker.create(self.name, self.partitions)
        if self.case.event == "truncate":
            await self.append(self.broker)

    def shape(self, data: Path) -> None:
        if self.case.event in SHAPES:
            (data / f"{self.name}-0" / f"{0:020}.log").write_bytes(SHAPES[self.case.event]())

    async def run(self) -> Symptom:
        async with self.held:
            self.settings["SERVERS"] = await self.cluster.start()
            self.held.callback(self.cluster.close)
            with contextlib.suppress(Over):
                await self.play()
            if failure := self.cluster.failure():
                return Symptom("no proof", f"the relay failed: {failure!r}")
            if not self.has_met_trouble():
                return Symptom("no proof", "the application did not get as far as the trouble")
            if not self.case.harm:
                return self.seen.symptom(self.case)
        return await self.audit()

    async def audit(self) -> Symptom:
        """Looks for the harm of the case, after the application has ended."""
        await self.broker.fence(self.name)
        values = [value for partition in range(self.partitions) for value in await self.broker.read(self.name, partition)]
        lines = self.seen.lines
        found = harm.of_consumer(lines) if self.case.work not in PRODUCERS else harm.of_producer(self.case, lines, values)
        return next((Symptom(kind, evidence) for kind, evidence in found if kind == self.case.harm), Symptom("works"))

    def has_met_trouble(self) -> bool:
        if self.case.event in CHANGES and self.case.event != "leaderless-at-start":
            return self.is_at_work
        return bool(self.cluster.requests) and self.fault.has_injected_all()

    async def play(self) -> None:
        if self.case.event in SHAPES:
            await self.elect_replica()
        elif self.case.event == "leaderless-at-start":
            self.cluster.leaders[1] = -1
        elif self.case.event == "unlist-at-start":
            self.cluster.unlisted = 2
        elif self.case.event == REPLACED:
            self.cluster.unlisted, self.cluster.leaders, self.cluster.coordinator = 1, [1, 1, 1], 2
        await self.append(self.cluster.leader)
        await self.held.enter_async_context(self.seen.watching(self.command, self.settings))
        await self.until(lambda: bool(self.cluster.requests))
        cure = ("leaders", [2, 2, 2]) if self.case.event == REPLACED else ("unlisted", None)
        asyncio.get_running_loop().call_later(UNLISTED, setattr, self.cluster, *cure)
        # The start of a process is no stall.
        self.seen.longest_wait = 0
        await self.progress()
        self.is_at_work = self.fault.is_armed = True
        if self.case.event in CHANGES:
            await CHANGES[self.case.event](self)
        elif self.case.error and self.case.api.endswith("heartbeat"):
            # As in the case, the next records come right after the error.
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self.fault.is_answered.wait(), LIMIT)
        elif self.case.has_fetch_under_way:
            await self.until(self.fault.is_closed.is_set)
        for _ in range(3 * LOGINS if self.case.has_pause_in_login else 3):
            await self.progress()
            await asyncio.sleep(0.3)
        if self.case.expect == "report" and not self.case.harm:
            await self.until(lambda: False)

    async def until(self, is_reached: Callable[[], bool], meanwhile: Callable[[], Awaitable[None]] | None = None) -> None:
        started = time.monotonic()
        limit = (LONG_LIMIT if self.case.is_long else LIMIT) + (TRANSACTION_TIMEOUT if self.case.awaits_abort else 0)
        while not is_reached():
            waited = time.monotonic() - started
            self.seen.longest_wait = max(self.seen.longest_wait, waited)
            if waited > limit or self.seen.status is not None or self.seen.is_decided(self.case):
                self.seen.is_stuck = True
                raise Over
            await asyncio.sleep(0.2)
            if meanwhile:
                await meanwhile()

    async def append(self, broker: Broker) -> None:
        """Writes the next three numbers to each partition."""
        self.written += 3
        values = [str(number) for number in range(self.written - 2, self.written + 1)]
        self.ends = {partition: await broker.append(self.name, partition, values) for partition in range(self.partitions)}

    async def progress(self) -> None:
        """Waits until a producer has done another round, or a consumer has returned and committed new records."""
        if self.case.work in PRODUCERS:
            rounds = self.seen.lines.count("round")
            return await self.until(lambda: self.seen.lines.count("round") > rounds)
        await self.append(self.cluster.leader)
        ends = {partition: end for partition, end in self.ends.items() if self.cluster.leaders[partition] > 0}
        await self.until(lambda: all(f"record {partition} {self.written}" in self.seen.lines for partition in ends))
        committed: dict[int, int] = {}

        async def look() -> None:
            committed.update(await self.broker.committed(self.name))

        await self.until(lambda: self.case.work == "consumer" or ends.items() <= committed.items(), look)

    async def elect_replica(self) -> None:
        self.cluster.epoch = await self.replica.epoch(self.name)
        self.cluster.leader, self.cluster.leaders = self.replica, [3, 3]

    async def truncate(self) -> None:
        """The replica lacks the last two batches, and gets others at their offsets."""
        self.seen.owed = [f"record 0 {self.written + number}" for number in range(1, 7)]
        for _ in range(3):
            await self.append(self.replica)
        await self.elect_replica()
        # This ends the fetches that wait at the old leaders.
        await self.append(self.broker)

    async def elect(self) -> None:
        await asyncio.sleep(5)
        self.cluster.leaders[1] = 2

    async def lose_leader(self) -> None:
        self.cluster.leaders[1] = -1
        if self.case.work not in PRODUCERS:
            await self.progress()
        await asyncio.sleep(1.5)
        self.cluster.leaders[1] = 2

    async def forget_epoch(self) -> None:
        self.cluster.leaders, self.cluster.epoch = [2, 3], -1

    async def move_coordinator(self) -> None:
        self.cluster.coordinator = 2

    async def stop_node(self) -> None:
        """As in a controlled shutdown, the node answers its waiting fetches before it closes its connections."""
        self.cluster.leaders[0] = self.cluster.coordinator = 2
        self.cluster.nodes.remove(1)
        await self.append(self.broker)
        await asyncio.sleep(0.1)
        self.cluster.stop(1)

    async def lose_connections(self) -> None:
        self.cluster.lost_at = time.monotonic()

    async def retire_connections(self) -> None:
        self.cluster.retired_at = time.monotonic()

    async def readdress(self) -> None:
        for node in 1, 2:
            await self.cluster.listen(node)

    async def fall_behind(self) -> None:
        self.cluster.is_behind = True
        await self.append(self.broker)
        await asyncio.sleep(1.5)
        self.cluster.is_behind = False

    async def drop_replica(self) -> None:
        self.cluster.is_dropped = True

    async def grow(self) -> None:
        self.partitions += 1
        topic = {"Name": self.name, "Count": self.partitions, "Assignments": None}
        await self.broker.ask("CreatePartitions", 0, Topics=[topic], TimeoutMs=TIMEOUT_MS)

    async def recreate(self) -> None:
        """Fetches wait, so that a consumer always learns of the new topic from its metadata first."""
        self.cluster.gate.clear()
        await self.broker.ask("DeleteTopics", 1, TopicNames=[self.name], TimeoutMs=TIMEOUT_MS)
        await self.broker.create(self.name, self.partitions)
        asyncio.get_running_loop().call_later(2, self.cluster.gate.set)

    async def overtake(self) -> None:
        self.cluster.gate.clear()
        for _ in range(3):
            await self.append(self.broker)
        starts = [{"PartitionIndex": partition, "Offset": end - 3} for partition, end in self.ends.items()]
        await self.broker.ask("DeleteRecords", 0, Topics=[{"Name": self.name, "Partitions": starts}], TimeoutMs=TIMEOUT_MS)
        self.cluster.gate.set()

    async def add_member(self) -> None:
        """Waits until both members have an assignment and the group is at rest."""
        requests, before = self.cluster.requests, self.cluster.requests.count("sync-group")
        await self.held.enter_async_context(self.seen.watching(self.command, self.settings))
        await self.until(lambda: requests.count("sync-group") >= before + 2 and "join-group" not in requests[-20:])


CHANGES: dict[str, Callable[[Trial], Awaitable[None]]] = {
    "truncate": Trial.truncate,
    "leaderless": Trial.lose_leader,
    "leaderless-at-start": Trial.elect,
    "move-leaders-without-epoch": Trial.forget_epoch,
    "move-coordinators": Trial.move_coordinator,
    "stop-node": Trial.stop_node,
    "fall-behind": Trial.fall_behind,
    "drop-replica": Trial.drop_replica,
    "lose-connections": Trial.lose_connections,
    "retire-connections": Trial.retire_connections,
    "readdress": Trial.readdress,
    "grow": Trial.grow,
    "recreate": Trial.recreate,
    "overtake": Trial.overtake,
    "idle-member": Trial.add_member,
}
