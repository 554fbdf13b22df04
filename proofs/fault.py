"""The troubles that strike a request: an error, a delay, silence or a closed connection."""

import asyncio
import time

from case import Case
from kio.schema.errors import ErrorCode
from relay import OF_LEADERS, OF_TRANSACTIONS, Forward, Relay, refuse
from symptom import Seen
from wire import Message

LATE = 1.2
# How long an error takes that strikes during a call.
LATE_ERROR = 2
# How long a lasting error lasts. One that the client's own next step ends comes several times instead.
SPELL = 1.5
TIMES = 3
# How many heartbeats are closed, so that the application's thread makes one of the logins that follow.
LOGINS = 6
EVICTIONS = ("unknown-member-id", "fenced-member-epoch")
FENCINGS = ("producer-fenced", "invalid-producer-epoch")
MENDED_BY_CLIENT = (
    *EVICTIONS, "illegal-generation", "rebalance-in-progress", "stale-member-epoch", "fetch-session-id-not-found",
    "invalid-fetch-session-epoch", "unknown-producer-id", "out-of-order-sequence-number",
)
# Longer than one poll, and shorter than the time until the next.
SLOW = 0.3
# How long the trouble of an expiry outlasts the delivery timeout.
OVERTIME = 1.5
# How long a struck Produce request takes, so that others are under way.
QUEUE = 0.12
# How long the first struck request of a batch that will expire takes, so that the next batch is sent before the retry.
OVERLAP = 0.75
EFFECTS = {
    "late": "late", "closed": "closed", "unanswered": "unanswered", "new-partition-late": "late",
    "expiry-closed": "closed", "expiry-unanswered": "unanswered", "expiry-timed-out": "request-timed-out",
    "expiry-in-one-partition": "request-timed-out", "denied-then-late": "topic-authorization-failed", "always-slow": "slow",
}


def effect_of(case: Case) -> str | None:
    return case.trouble if case.duty else "closed" if case.mechanism else EFFECTS.get(case.trouble)


class Fault:
    def __init__(self, case: Case, relay: Relay, seen: Seen) -> None:
        self.case, self.relay, self.seen = case, relay, seen
        self.effect = effect_of(case)
        is_of_work = case.api in ("produce", "fetch", "heartbeat", "offset-commit", *OF_TRANSACTIONS)
        # A fault in the client's start is armed at once. The trial arms any other after the first round.
        self.is_armed = not is_of_work and case.work != "new-member" and case.trouble != "new-partition-late"
        self.lasts = int(case.settings()["DELIVERY_MS"]) / 1000 + OVERTIME if case.trouble.startswith("expiry") else 0
        self.strikes: list[float] = []
        # The node that has closed a connection to cause a retry.
        self.retried_at: int | None = None
        self.is_answered = asyncio.Event()
        self.is_closed = asyncio.Event()
        self.holds_fetch = False
        self.is_ended = asyncio.Event()

    def is_live(self) -> bool:
        if not self.strikes or self.effect == "slow":
            return True
        if self.case.has_pause_in_login:
            return len(self.strikes) < LOGINS
        if self.case.lasts_until_reported:
            return not self.seen.errors()
        if self.case.length == "lasting" and self.effect in MENDED_BY_CLIENT:
            return len(self.strikes) < TIMES
        return time.monotonic() < self.strikes[0] + (SPELL if self.case.length == "lasting" else self.lasts)

    def next_effect(self, node: int, asked: Message) -> str | None:
        asks_for_id = asked.api == "join-group" and asked.schema.__version__ >= 4 and not asked.body.member_id
        lacks_topic = asked.api == "metadata" and self.case.duty and asked.body.topics == ()
        if not self.is_armed or asked.api != self.case.api or asks_for_id or lacks_topic:
            return None
        # A request to another leader is not the retry.
        if not self.strikes and self.retried_at not in (None, node):
            return None
        if self.case.has_fetch_under_way and not self.holds_fetch:
            return None
        if self.is_live():
            return self.effect
        return "late" if self.case.trouble == "denied-then-late" and len(self.strikes) == 1 else None

    async def make_true(self, asked: Message) -> None:
        if self.case.usual_duty == "refresh" and asked.api not in OF_LEADERS:
            self.relay.coordinator = 2
        elif self.effect in FENCINGS:
            await self.relay.broker.fence(self.relay.name)
        elif self.effect in EVICTIONS:
            sender = asked.body.groups[0] if asked.api == "offset-fetch" else asked.body
            member = {"group_id": self.relay.name, "member_id": sender.member_id}
            if self.case.work != "group":
                await self.relay.broker.ask("consumer-group-heartbeat", 1, member_epoch=-1, topic_partitions=None, **member)
            elif sender.member_id:
                await self.relay.broker.ask("leave-group", 1, **member)

    async def pause_at_expiry(self) -> None:
        """Lets the client read the response to its last retry only after the deadline, as after a long garbage collection."""
        passed, deadline = time.monotonic() - self.strikes[0], self.lasts - OVERTIME
        if passed < OVERLAP:
            await asyncio.sleep(OVERLAP - passed)
        elif deadline - 1.3 < passed < deadline:
            self.seen.pause(deadline + 0.1 - passed)

    async def outlast_heartbeat(self, answer: Message) -> Message:
        """Keeps the response to a fetch back until the client has seen that the connection of its heartbeat is closed."""
        self.holds_fetch = True
        await self.is_closed.wait()
        return await asyncio.sleep(LATE, answer)

    async def outlast_transaction(self, asked: Message) -> None:
        """Keeps a new connection waiting until the transaction ends."""
        if asked.api == "end-txn":
            self.is_ended.set()
        elif asked.api == "api-versions":
            await self.is_ended.wait()

    async def __call__(self, node: int, asked: Message, forward: Forward) -> Message:
        is_before_strike = self.is_armed and not self.strikes
        if self.case.has_fetch_under_way and is_before_strike and (asked.api, node) == ("fetch", self.relay.coordinator):
            return await self.outlast_heartbeat(await forward(asked))
        if self.case.has_retry_queued_at_abort and self.strikes:
            await self.outlast_transaction(asked)
        what = self.next_effect(node, asked)
        if what is None:
            return await forward(asked)
        if self.case.is_on_retry and self.retried_at is None:
            self.retried_at = node
            await forward(asked)
            raise ConnectionAbortedError
        self.strikes.append(time.monotonic())
        if what in ("late", "slow"):
            return await asyncio.sleep(LATE if what == "late" else SLOW, await forward(asked))
        await asyncio.sleep(QUEUE if asked.api == "produce" and not self.case.has_retry_queued_at_abort else 0)
        if self.case.has_pause_at_expiry:
            await self.pause_at_expiry()
        if what not in ("closed", "unanswered"):
            await self.make_true(asked)
            answer = await refuse(asked, forward, ErrorCode[what.replace("-", "_")], self.case.is_applied)
            await asyncio.sleep(LATE_ERROR if self.case.call else 0)
            self.is_answered.set()
            return answer
        if self.case.is_applied:
            await forward(asked)
        if what == "unanswered":
            await asyncio.Event().wait()
        self.is_closed.set()
        raise ConnectionAbortedError
