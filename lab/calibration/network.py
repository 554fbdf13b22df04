"""What a witness asks of the way to its broker. Only a relay obeys, so before another broker nothing is slow or lost."""

import asyncio
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass

from kit.messages import PRODUCE, key_and_version
from kit.schemas import named
from traffic.tap import decoded

# A client has sent all that it may by then, also on a busy machine.
DELAY = 1
SYNC_GROUP = named("SyncGroup", is_request=True).key


@dataclass
class Network:
    # Whether the connection of the next write closes in place of its response.
    loses_acknowledgement: bool = False
    slow_key: int | None = None
    has_slow_leader: bool = False
    # Whether the SyncGroup of a slow leader is on its way.
    holds_assignments: bool = False

    @contextlib.contextmanager
    def slow(self, api: str) -> Iterator[None]:
        """On loopback, responses come so soon that the depth of a pipeline is chance."""
        self.slow_key = named(api, is_request=True).key
        try:
            yield
        finally:
            self.slow_key = None

    @contextlib.contextmanager
    def slow_leader(self) -> Iterator[None]:
        """On loopback, a leader assigns so soon that it is chance whether a follower waits for it."""
        self.has_slow_leader = True
        try:
            yield
        finally:
            self.has_slow_leader = False

    async def carry_request(self, content: bytes) -> None:
        key, version = key_and_version(content)
        if not (self.has_slow_leader and key == SYNC_GROUP):
            return
        if (request := decoded(key, version, content, is_request=True)) and request.body["Assignments"]:
            self.holds_assignments = True
            await asyncio.sleep(2 * DELAY)
            self.holds_assignments = False

    async def carry_response(self, key: int) -> None:
        if key == PRODUCE and self.loses_acknowledgement:
            self.loses_acknowledgement = False
            raise ConnectionResetError
        if key == self.slow_key:
            await asyncio.sleep(DELAY)
