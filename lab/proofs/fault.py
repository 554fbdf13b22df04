"""Injects the faults of a case into requests: an error, a delay, silence or a closed connection."""

import asyncio
import time
from collections.abc import Awaitable, Callable

from case import Case, Fault
from cluster import Cluster, Forward, refuse, refuse_last_partition, written_partitions
from damage import damaged
from kio.schema.errors import ErrorCode
from kit.messages import Message
from symptom import Seen

# How many heartbeats are closed, so that the application's thread makes one of the logins that follow.
LOGINS = 6
# How long a client gets to see that a connection is closed.
NOTICE = 1.2
# How long a struck Produce request takes, so that others are under way.
QUEUE = 0.12
# How long the first struck request of a batch that will expire takes, so that the next batch is sent before the retry.
OVERLAP = 0.75

# Under traffic a request is held so much longer than in its case, because each member has to start a process.
STRETCH = 3


class Injector:
    def __init__(self, case: Case, cluster: Cluster, seen: Seen) -> None:
        self.case, self.cluster, self.seen = case, cluster, seen
        # Otherwise the trial arms it after the first round.
        self.is_armed = case.is_armed_at_start
        # For each fault, the times of its injections and the node of the first.
        self.times: list[list[float]] = [[] for _ in case.faults]
        self.nodes: dict[int, int] = {}
        # Under traffic: how many requests each fault has let pass, when those so far end, and what makes its change and its steps happen.
        self.passed = [0] * len(case.faults)
        self.ends = 0.0
        self.happen: Callable[[Fault], Awaitable[None]] | None = None
        self.is_answered = asyncio.Event()
        self.is_closed = asyncio.Event()
        self.holds_fetch = False
        self.is_ended = asyncio.Event()

    def has_injected_all(self) -> bool:
        """A delay that is optional only widens a race."""
        return all(times or fault.optional and not fault.error for fault, times in zip(self.case.faults, self.times))

    def is_live(self, fault: Fault, times: list[float], node: int) -> bool:
        if not times:
            if fault.after_fault is None:
                return True
            return self.nodes.get(fault.after_fault) == node if fault.same_node else fault.after_fault in self.nodes
        if self.case.has_pause_in_login:
            return len(times) < LOGINS
        if fault.until_reported:
            return not self.seen.errors()
        return len(times) < fault.times or time.monotonic() < times[0] + fault.for_ms / 1000

    def next_fault(self, node: int, asked: Message, can_strike: Callable[[Fault], bool] = lambda fault: not fault.damage) -> Fault | None:
        """Notes and returns the fault that a request gets."""
        version = asked.version
        asks_for_id = asked.slug == "join-group" and version >= 4 and not asked.body["MemberId"]
        if not self.is_armed or asks_for_id or self.case.has_fetch_under_way and not self.holds_fetch:
            return None
        for index, (fault, times) in enumerate(zip(self.case.faults, self.times)):
            lacks_topic = asked.slug == "metadata" and fault.error and asked.body["Topics"] == []
            if asked.slug == fault.api and version >= fault.since_version and not lacks_topic and self.is_live(fault, times, node):
                if fault.node not in (None, node) or not can_strike(fault) or fault.part and len(written_partitions(asked)) < 2:
                    continue
                self.passed[index] += 1
                if self.case.steps and self.passed[index] <= fault.skip:
                    continue
                times.append(time.monotonic())
                self.nodes.setdefault(index, node)
                return fault
        return None

    def damage(self, node: int, asked: Message, answer: Message) -> bytes:
        """The content of a response as the client gets it."""

        def result(fault: Fault) -> bytes | None:
            return damaged(fault.damage, answer) if fault.damage else None

        fault = self.next_fault(node, asked, lambda fault: result(fault) is not None)
        return (result(fault) if fault else None) or answer.content()

    async def make_true(self, change: str | None, asked: Message) -> None:
        if change == "move-coordinators":
            self.cluster.coordinator = 2
        elif change == "fence":
            await self.cluster.broker.fence(self.cluster.name)
        elif change == "evict":
            sender = asked.body["Groups"][0] if asked.slug == "offset-fetch" else asked.body
            member = {"GroupId": self.cluster.name, "MemberId": sender["MemberId"]}
            if self.case.work != "group":
                await self.cluster.broker.ask("ConsumerGroupHeartbeat", 1, MemberEpoch=-1, TopicPartitions=None, **member)
            elif sender["MemberId"]:
                await self.cluster.broker.ask("LeaveGroup", 1, **member)

    async def pause_at_expiry(self) -> None:
        """Lets the client read the response to its last retry only after the deadline, as after a long garbage collection."""
        passed, deadline = time.monotonic() - self.times[0][0], dict(self.case.options)["delivery_timeout_ms"] / 1000
        if passed < OVERLAP:
            await asyncio.sleep(OVERLAP - passed)
        elif deadline - 1.3 < passed < deadline:
            self.seen.pause(deadline + 0.1 - passed)

    async def outlast_heartbeat(self, answer: Message) -> Message:
        """Keeps the response to a fetch back until the client has seen that the connection of its heartbeat is closed."""
        self.holds_fetch = True
        await self.is_closed.wait()
        return await asyncio.sleep(NOTICE, answer)

    async def outlast_transaction(self, asked: Message) -> None:
        """Keeps a new connection waiting until the transaction ends."""
        if asked.slug == "end-txn":
            self.is_ended.set()
        elif asked.slug == "api-versions":
            await self.is_ended.wait()

    async def under_traffic(self, fault: Fault, asked: Message, forward: Forward, happen: Callable[[Fault], Awaitable[None]]) -> Message:
        """The change comes after the broker has answered, unless the request is queued."""
        times = self.times[self.case.faults.index(fault)]
        end = times[0] + fault.for_ms / 1000 if fault.queued and fault.for_ms else time.monotonic() + STRETCH * fault.delay_ms / 1000
        self.ends = max(self.ends, end, times[0] + fault.for_ms / 1000)
        answer = None
        if fault.error:
            answer = await refuse(asked, forward, ErrorCode[str(fault.error).lower()], fault.applied)
        elif fault.applied:
            answer = await forward(asked)
        if fault.change in ("evict", "fence"):
            await self.make_true(fault.change, asked)
        if len(times) == 1 or fault.times > 1:
            await asyncio.shield(happen(fault))
        await (asyncio.Event().wait() if fault.silent else asyncio.sleep(end - time.monotonic()))
        if fault.close:
            raise ConnectionAbortedError
        return answer or await forward(asked)

    async def __call__(self, node: int, asked: Message, forward: Forward) -> Message:
        is_before_strike = self.is_armed and not self.nodes
        if self.case.has_fetch_under_way and is_before_strike and (asked.slug, node) == ("fetch", self.cluster.coordinator):
            return await self.outlast_heartbeat(await forward(asked))
        if self.case.has_retry_queued_at_abort and self.nodes:
            await self.outlast_transaction(asked)
        fault = self.next_fault(node, asked)
        if fault is None:
            return await forward(asked)
        delay = fault.delay_ms / 1000
        if self.happen:
            return await self.under_traffic(fault, asked, forward, self.happen)
        if not (fault.error or fault.close or fault.silent):
            return await asyncio.sleep(delay, await forward(asked))
        await asyncio.sleep(QUEUE if asked.slug == "produce" and not self.case.has_retry_queued_at_abort else 0)
        if self.case.has_pause_at_expiry:
            await self.pause_at_expiry()
        await self.make_true(fault.change, asked)
        if fault.error:
            code = ErrorCode[str(fault.error).lower()]
            answer = await (refuse_last_partition(asked, forward, code) if fault.part else refuse(asked, forward, code, fault.applied))
            await asyncio.sleep(delay)
            self.is_answered.set()
            return answer
        if fault.applied:
            await forward(asked)
        await (asyncio.Event().wait() if fault.silent else asyncio.sleep(delay))
        self.is_closed.set()
        raise ConnectionAbortedError
