"""Hooks that each break one rule of the specification which no shape of a single request describes."""

import asyncio
from collections import Counter
from dataclasses import dataclass, field, replace

from kit.messages import Message, Struct
from kit.relay import Forward
from traffic.states import REBALANCE_IN_PROGRESS
from traffic.tap import decoded

from .answers import answer
from .kafka import ask
from .timers import request_of


def response_to(request: Message, content: bytes) -> Message | None:
    return decoded(request.definition.key, request.version, content, is_request=False)


@dataclass
class SpoiledTopics:
    """If one topic of a CreateTopics is refused, all get its error, and none is created (B89)."""

    port: int

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        passed = await forward(content)
        if not ((request := request_of(content, ("CreateTopics",))) and (response := response_to(request, passed))):
            return passed
        good = [topic["Name"] for topic in response.body["Topics"] if not topic["ErrorCode"]]
        code = next((topic["ErrorCode"] for topic in response.body["Topics"] if topic["ErrorCode"]), 0)
        if not (good and code):
            return passed
        if not request.body.get("validateOnly"):
            await ask(self.port, "DeleteTopics", 3, {"TopicNames": good, "TimeoutMs": 60_000})
        return answer(request, code).content()


@dataclass
class ExpiringJoins:
    """A member is removed once a JoinGroup with its id has waited for its session timeout (B231)."""

    port: int

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        if not (request := request_of(content, ("JoinGroup",))):
            return await forward(content)
        removal = asyncio.create_task(self.remove_later(request.body))
        try:
            return await forward(content)
        finally:
            removal.cancel()

    async def remove_later(self, join: Struct) -> None:
        await asyncio.sleep(join["SessionTimeoutMs"] / 1000)
        await ask(self.port, "LeaveGroup", 0, {"GroupId": join["GroupId"], "MemberId": join["MemberId"]})


@dataclass
class ForgottenSyncs:
    """A SyncGroup that waits when a rebalance starts gets no response (B233)."""

    # How many requests that can start a rebalance each group has had.
    changes: Counter[bytes] = field(default_factory=Counter)

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        if not (request := request_of(content, ("JoinGroup", "LeaveGroup", "SyncGroup"))):
            return await forward(content)
        group = request.body["GroupId"]
        if request.definition.api != "SyncGroup":
            self.changes[group] += 1
            return await forward(content)
        before = self.changes[group]
        passed = await forward(content)
        # The leader brings the assignments, so it waits for nobody.
        has_waited = not request.body["Assignments"] and self.changes[group] > before
        if has_waited and (response := response_to(request, passed)) and response.body["ErrorCode"] == REBALANCE_IN_PROGRESS:
            await asyncio.Event().wait()
        return passed


@dataclass
class RepeatedJoins:
    """The leader of a stable group that joins with the same metadata gets its last response again, as a follower does (B234)."""

    port: int
    # The protocols in the last JoinGroup of each group's leader, and the response.
    last: dict[bytes, tuple[list[Struct], Message]] = field(default_factory=dict)

    async def __call__(self, content: bytes, forward: Forward) -> bytes:
        if not (request := request_of(content, ("JoinGroup",))):
            return await forward(content)
        group = request.body["GroupId"]
        protocols, last = self.last.get(group, ([], None))
        if last and protocols == request.body["Protocols"] and await self.still_leads(request.body, last.body):
            return replace(last, header=answer(request, 0).header).content()
        passed = await forward(content)
        if (response := response_to(request, passed)) and response.body["Members"]:
            self.last[group] = request.body["Protocols"], response
        return passed

    async def still_leads(self, join: Struct, last: Struct) -> bool:
        """A heartbeat succeeds only if no rebalance has started since."""
        heartbeat = {"GroupId": join["GroupId"], "MemberId": join["MemberId"], "GenerationId": last["GenerationId"]}
        return join["MemberId"] == last["Leader"] and not (await ask(self.port, "Heartbeat", 0, heartbeat))["ErrorCode"]
