"""Hooks that keep a timer of the broker a second time, but do not start it anew at one of the events that should.

When a request finds that such a timer has run out, the hook first makes Apache Kafka do what it does at a timeout.
"""

import math
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from kit import messages
from kit.messages import Message, Struct
from kit.relay import Forward
from kit.schemas import named
from traffic.states import REBALANCE_IN_PROGRESS
from traffic.tap import decoded

from .kafka import ask
from .troubles import codes_in

# The signs of life of a member (spec/06, "Heartbeat", and spec/10), each with the API that shows it.
HEARTBEAT, HEARTBEAT_IN_REBALANCE, COMMIT, REJOIN = "heartbeat", "heartbeat-in-rebalance", "commit", "rejoin"
SIGNS = {"Heartbeat": HEARTBEAT, "OffsetCommit": COMMIT, "JoinGroup": REJOIN, "SyncGroup": REJOIN, "ConsumerGroupHeartbeat": HEARTBEAT}
# The default of `group.consumer.session.timeout.ms`.
CONSUMER_SESSION_SECONDS = 45
LEAVING_EPOCH = -1


def request_of(content: bytes, apis: tuple[str, ...]) -> Message | None:
    key, version = messages.key_and_version(content)
    return decoded(key, version, content, is_request=True) if any(named(api, is_request=True).key == key for api in apis) else None


@dataclass
class Session:
    seconds: float
    end: float
    # How many of its requests wait for the coordinator. It needs no sign of life then (B231).
    waiting: int = 0


@dataclass
class Sessions:
    port: int
    # The sign of life that does not count.
    sign: str
    is_classic: bool = True
    clock: Callable[[], float] = time.monotonic
    # By group and member.
    groups: dict[bytes, dict[bytes, Session]] = field(default_factory=dict)

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        apis = ("Heartbeat", "OffsetCommit", "JoinGroup", "SyncGroup") if self.is_classic else ("ConsumerGroupHeartbeat",)
        if not (request := request_of(content, apis)):
            return await forward(content)
        await self.remove_expired(request.body["GroupId"])
        session = self.groups[request.body["GroupId"]].get(request.body.get("MemberId", b"")) or Session(0, math.inf)
        waits = SIGNS[request.definition.api] == REJOIN
        session.waiting += waits
        try:
            passed = await forward(content)
        finally:
            session.waiting -= waits
        if response := decoded(request.definition.key, request.version, passed, is_request=False):
            self.note(request, response.body)
        return passed

    def note(self, request: Message, response: Struct) -> None:
        api, asked, members = request.definition.api, request.body, self.groups[request.body["GroupId"]]
        member, code = response.get("MemberId") or asked.get("MemberId", b""), next(filter(None, codes_in(response)), 0)
        sign = HEARTBEAT_IN_REBALANCE if (api, code) == ("Heartbeat", REBALANCE_IN_PROGRESS) else "" if code else SIGNS[api]
        is_join = api == "JoinGroup" or asked.get("MemberEpoch") == 0
        if sign and is_join:
            seconds = asked["SessionTimeoutMs"] / 1000 if self.is_classic else CONSUMER_SESSION_SECONDS
            members.setdefault(member, Session(seconds, self.clock() + seconds)).seconds = seconds
        if sign and asked.get("MemberEpoch", 0) < 0:
            members.pop(member, None)
        # A heartbeat in a rebalance is a heartbeat too.
        if sign and not sign.startswith(self.sign) and member in members:
            members[member].end = self.clock() + members[member].seconds

    async def remove_expired(self, group: bytes) -> None:
        members = self.groups.setdefault(group, {})
        expired = [member for member, session in members.items() if session.end < self.clock() and not session.waiting]
        for member in expired:
            del members[member]
        for member in expired:
            api = "LeaveGroup" if self.is_classic else "ConsumerGroupHeartbeat"
            await ask(self.port, api, 0, {"GroupId": group, "MemberId": member, "MemberEpoch": LEAVING_EPOCH})


@dataclass
class Transactions:
    """The timeout of a producer runs from the start of its first transaction, not of the current one (B146)."""

    port: int
    clock: Callable[[], float] = time.monotonic
    # By transactional id.
    timeouts_ms: dict[bytes, int] = field(default_factory=dict)
    starts: dict[bytes, float] = field(default_factory=dict)

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        if request := request_of(content, ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "Produce", "TxnOffsetCommit", "EndTxn")):
            await self.note(request.definition.api, request.body)
        return await forward(content)

    async def note(self, api: str, asked: Struct) -> None:
        if not (producer := asked.get("TransactionalId") or asked.get("V3AndBelowTransactionalId")):
            return
        if api == "InitProducerId":
            self.timeouts_ms[producer] = asked["TransactionTimeoutMs"]
            self.starts.pop(producer, None)
        elif producer in self.timeouts_ms:
            age = self.clock() - self.starts.setdefault(producer, self.clock())
            if api == "EndTxn" and age * 1000 > self.timeouts_ms[producer]:
                # Like a timeout, this aborts the transaction and raises the epoch.
                await ask(self.port, "InitProducerId", 0, {"TransactionalId": producer, "TransactionTimeoutMs": self.timeouts_ms.pop(producer)})
