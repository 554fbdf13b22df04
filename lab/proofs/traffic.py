"""Takes applications through a case with traffic. It follows the case's steps, and each member is a process of its own."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

import harm
from case import PRODUCERS, Case, Fault
from cluster import Forward, refuse
from kio.schema.errors import ErrorCode
from kit.messages import Message
from symptom import Seen, Symptom
from trial import Over, Trial

# The seconds from one record of each partition to the next. Some applications commit after each.
PACE = 0.15
# How long the trial waits for a request that a fault is about.
FAULT_WAIT = 10
# How long a member gets to act on a late ListOffsets response.
RESET = 2
# How long a response takes to reach its client.
DELIVERY = 0.02
CHANGES = ("move-leaders", "move-coordinators", "disconnect", "add-topic", "readdress", "stop-node", "evict", "fence", "outage")


def has_script(case: Case) -> bool:
    """The applications never close, and make no other calls than those of their work."""
    steps = [*case.steps, *(step for fault in case.faults for step in fault.meanwhile)]
    changes = [value[0] for name, value in steps if name == "change"] + [one for fault in case.faults for one in (fault.change, fault.afterwards)]
    is_known = all(name not in ("close", "busy", "seek", "set-paused") for name, _ in steps)
    return is_known and all(change in (None, *CHANGES) for change in changes)


class TrafficTrial(Trial):
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self.is_member = self.case.work not in (*PRODUCERS, "consumer")
        # So each of three members has a partition.
        self.partitions = 3 if self.is_member else 2
        self.members: dict[str, Seen] = {}
        self.cluster.fault, self.cluster.has_traffic = self.watch_request, True
        self.fault.is_armed, self.fault.happen = False, self.happen
        # The last value in each topic, and the generation in which each value was written if the group was whole.
        self.last: dict[str, str] = {}
        self.generations: dict[str, int] = {}
        # The lowest offset of each partition that the coordinator had when a member asked, after the first record.
        self.given: dict[int, int] = {}
        self.changed = asyncio.Lock()
        self.owes_rebalance = False

    def has_met_trouble(self) -> bool:
        return bool(self.cluster.requests) and self.fault.has_injected_all()

    async def watch_request(self, node: int, asked: Message, forward: Forward) -> Message:
        if asked.slug == "offset-fetch":
            committed = await self.broker.committed(self.name)
            for partition in {int(line.split()[1]) for line in self.records()}:
                self.given[partition] = min(committed.get(partition, 0), self.given.get(partition, 2**31))
        if asked.slug == "heartbeat" and self.owes_rebalance:
            self.owes_rebalance = False
            return await refuse(asked, forward, ErrorCode.rebalance_in_progress)
        return await self.fault(node, asked, forward)

    def records(self) -> list[str]:
        return [line for seen in self.members.values() for line in seen.lines if line.startswith("record ")]

    async def play(self) -> None:
        for name, value in self.case.steps:
            await self.take(name, value)
        await self.wind_up()

    async def take(self, name: str, value: Any) -> None:
        if name in ("open", "join") and value not in self.members:
            if self.members and self.case.has_late_reset:
                await self.rebalance_alone()
            seen = self.members[value] = Seen() if self.members else self.seen
            await self.held.enter_async_context(seen.watching(self.command, self.settings))
        elif name == "append":
            await self.feed()
        elif name == "arm":
            self.fault.is_armed = True
        elif name == "change":
            await self.change(*value)
        elif name == "await-faults":
            await self.work(FAULT_WAIT, self.fault.has_injected_all)
        elif name == "run":
            await self.work(self.fault.ends - time.monotonic())
            await self.until(self.is_at_work_now, self.feed)
            await self.work(value / 1000)

    async def rebalance_alone(self) -> None:
        """Lets the first member join again while its request is held. Another member could take that request's partition."""

        def has_read() -> bool:
            """The member cannot read one partition, because the held request blocks the connection to its new leader."""
            return len({line.split()[1] for line in self.records()}) >= self.partitions - 1

        await self.work(self.fault.ends - time.monotonic(), has_read)
        self.owes_rebalance = True
        await self.work(self.fault.ends + RESET - time.monotonic())

    def is_at_work_now(self) -> bool:
        """Whether each process has begun its work."""
        return all(any(line.startswith(("record ", "round")) for line in seen.lines) for seen in self.members.values())

    async def work(self, seconds: float, is_done: Callable[[], bool] = lambda: False) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end and not is_done():
            await asyncio.gather(self.feed(), asyncio.sleep(PACE))

    async def feed(self) -> None:
        """Writes the next number to each partition. In a further topic, it follows that topic's name."""
        if self.case.work in PRODUCERS:
            return
        generation = await self.await_generation() if self.case.harm == "shares" else None
        self.written += 1
        async with self.changed:
            for topic in self.cluster.topics:
                self.last[topic] = value = str(self.written) if topic == self.name else f"{topic}:{self.written}"
                ends = {partition: await self.broker.append(topic, partition, [value]) for partition in range(self.partitions)}
                self.ends = ends if topic == self.name else self.ends
        if generation is not None:
            self.generations[str(self.written)] = generation

    async def await_generation(self) -> int | None:
        """The epoch of a KIP-848 group that has all members. Until then nothing is written, so that fetches stay open."""
        for _ in range(200 if self.members else 0):
            [group] = (await self.broker.call("ConsumerGroupDescribe", 0, GroupIds=[self.name]))["Groups"]
            if (group["GroupState"], len(group["Members"])) == (b"Stable", len(self.members)):
                return group["GroupEpoch"]
            await asyncio.sleep(0.02)
        return None

    def in_background(self, work: Coroutine[Any, Any, None]) -> None:
        self.held.callback(asyncio.create_task(work).cancel)

    async def happen(self, fault: Fault) -> None:
        async def after_response(change: str) -> None:
            await asyncio.sleep(DELIVERY)
            await self.change(change, None)

        if fault.change:
            await self.change(fault.change, fault.outage_ms)
        if fault.afterwards:
            self.in_background(after_response(fault.afterwards))
        for name, value in fault.meanwhile:
            await self.take(name, value)

    async def change(self, name: str, value: int | None) -> None:
        cluster = self.cluster

        def after(one: int) -> int:
            return next((other for other in cluster.nodes if other > one), cluster.nodes[0])

        if name == "move-leaders":
            cluster.leaders, cluster.epoch = list(map(after, cluster.leaders)), (cluster.epoch or 0) + 1
        elif name == "move-coordinators":
            cluster.coordinator = after(cluster.coordinator)
        elif name == "disconnect":
            cluster.disconnect()
        elif name == "stop-node":
            cluster.leaders, cluster.epoch = [max(leader, 2) for leader in cluster.leaders], (cluster.epoch or 0) + 1
            cluster.coordinator = max(cluster.coordinator, 2)
            cluster.nodes.remove(1)
            cluster.stop(1)
        elif name == "readdress" and value:
            await cluster.listen(value)
            cluster.nodes = sorted({*cluster.nodes, value})
        elif name == "outage" and value:
            cluster.epoch, self.fault.ends = (cluster.epoch or 0) + 1, max(self.fault.ends, time.monotonic() + value / 1000)
            self.in_background(cluster.sit_out(value / 1000))
        elif name == "add-topic":
            async with self.changed:
                await self.broker.create(topic := f"{self.name}-topic{len(cluster.topics) + 1}", self.partitions)
                cluster.topics.append(topic)

    async def wind_up(self) -> None:
        """Each member has to read again, and the group has to get to the end of each partition."""
        await self.work(self.fault.ends + 1 - time.monotonic())
        if self.case.work in PRODUCERS:
            for _ in range(3):
                await self.progress()
            return
        counts = {who: len(seen.lines) for who, seen in self.members.items()}
        await self.until(lambda: all(len(seen.lines) > counts[who] for who, seen in self.members.items()), self.feed)
        await self.feed()
        lines = [f"record {partition} {value}" for value in self.last.values() for partition in range(self.partitions)]
        await self.until(lambda: set(lines) <= set(self.records()))

    async def until(self, is_reached: Callable[[], bool], meanwhile: Callable[[], Awaitable[None]] | None = None) -> None:
        """An application that ends stops the trial, whichever member it is."""
        await super().until(lambda: is_reached() or any(seen.status is not None for seen in self.members.values()), meanwhile)
        if ended := next((seen for seen in self.members.values() if seen.status is not None), None):
            self.seen.status, self.seen.is_stuck = ended.status, True
            raise Over

    async def audit(self) -> Symptom:
        if not self.is_member:
            return await super().audit()
        found = harm.of_members([seen.lines for seen in self.members.values()], self.given, self.generations)
        return next((Symptom(kind, evidence) for kind, evidence in found if kind == self.case.harm), Symptom("works"))
