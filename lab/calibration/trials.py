"""Asks two questions about each variant of a broker: do real clients suffer, and does the profile refuse it?"""

import asyncio
import contextlib
import itertools
import re
import subprocess
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass

from kit import launch, suite
from traffic.tap import Tap

from . import certify
from .adapter import PROGRAM, Adapter, Harm, Program
from .application import Application
from .behaviours import Behaviour
from .certify import SUITE, Standing
from .kafka import Kafka
from .relay import Mutator
from .witnesses import WITNESSES

NUMBERS = itertools.count()
# How often a trial starts before a control that fails in it stops the run.
ATTEMPTS = 3
FAKE, PEER = "fake:", "peer:"
# These send a client to an address that may be somebody else's.
WITH_OTHER_ADDRESSES = ("broker-without-host", "coordinator-at-another-port", "coordinator-without-port")


class ControlFails(Exception):
    pass


@dataclass(frozen=True)
class Variant:
    """A mutant before Apache Kafka, one of the suite's faulty and legal brokers, or a bundled broker. Without a name, it is Apache Kafka."""

    name: str = ""
    mutant: Behaviour | None = None
    is_legal: bool = False

    def is_fake(self) -> bool:
        return self.name.startswith(FAKE)

    def is_reached_by(self, client: str) -> bool:
        return not (self.mutant and self.mutant.clients) or client in self.mutant.clients


CORRECT_FAKE = Variant(FAKE)


async def patiently(trial: Callable[[], Awaitable[object]]) -> object:
    """A control that fails makes its trial void, because the machine may have been busy. So the whole trial starts again."""
    for _ in range(ATTEMPTS - 1):
        try:
            return await trial()
        except ControlFails as failure:
            print(f"a trial starts again: {failure}", file=sys.stderr)
    return await trial()


def fake_brokers() -> list[Variant]:
    listed = SUITE.output("fake", "broker", "--list")
    lines = [words for words in map(str.split, listed.splitlines()) if words[0] not in WITH_OTHER_ADDRESSES]
    return [Variant(FAKE + name, is_legal=what == "legal:") for name, what, *_ in lines]


def bundled_brokers() -> list[Variant]:
    peers = [row["peer"] for row in SUITE.json_lines("peers", "list") if row["role"] == "broker"]
    return [Variant(PEER + peer) for peer in peers if "-cluster@" not in peer]


@contextlib.asynccontextmanager
async def running_fake(fault: str) -> AsyncIterator[str]:
    command = [SUITE.path, "fake", "broker", *(["--fault", fault] if fault else [])]
    process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
    try:
        assert process.stdout
        printed = re.search(r"127\.0\.0\.1:\d+", (await process.stdout.readline()).decode())
        if not printed:
            raise OSError(f"{FAKE}{fault} does not start")
        yield printed[0]
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.kill()
        await process.wait()


@contextlib.asynccontextmanager
async def running_peer(peer: str) -> AsyncIterator[str]:
    await asyncio.to_thread(SUITE.build, peer)
    with contextlib.ExitStack() as stack:
        node = await asyncio.to_thread(stack.enter_context, launch.running(suite.build_folder(peer)))
        yield f"{launch.HOST}:{node.ports['port']}"


class Bench:
    """Tries one variant at a time, with adapters of its own. All benches share one Apache Kafka."""

    def __init__(self, kafka: Kafka, profile: str, commands: dict[str, list[str]]) -> None:
        self.kafka, self.profile, self.witness = kafka, profile, WITNESSES[profile]
        self.adapters = {client: (Program if client == PROGRAM else Adapter)(commands[client]) for client in self.witness.clients}

    async def stop(self) -> None:
        for adapter in self.adapters.values():
            await adapter.stop()

    def mutator(self, variant: Variant, tap: Tap | None = None) -> Mutator:
        return Mutator(inner=variant.mutant.hook(self.kafka.port) if variant.mutant else tap)

    @contextlib.asynccontextmanager
    async def broker(self, variant: Variant, mutator: Mutator) -> AsyncIterator[tuple[str, str]]:
        """Yields the address of the variant, and a name that nobody else uses there. Only Apache Kafka is behind the mutator."""
        name = f"trial{next(NUMBERS)}-"
        if variant.name.startswith((FAKE, PEER)):
            async with (running_fake if variant.is_fake() else running_peer)(variant.name.partition(":")[2]) as address:
                yield address, name
            return
        async with mutator.before([self.kafka.port]) as addresses:
            yield addresses[0], name
        await self.kafka.delete_topics(name)
        if self.witness.works_alone:
            await self.kafka.reset()

    async def suffering(self, variant: Variant, client: str, tap: Tap | None = None) -> Harm | None:
        adapter, mutator = self.adapters[client], self.mutator(variant, tap)
        async with self.broker(variant, mutator) as (address, name):
            application = Application(adapter, address, f"{name}shop")
            application.network = mutator.network
            application.grow_topic = None if variant.name.startswith((FAKE, PEER)) else self.kafka.grow_topic
            try:
                await self.witness.work(application)
            except Harm as harm:
                # The clients must be gone before another relay can get their port.
                await adapter.end_clients()
                return harm
        return None

    async def harm(self, variant: Variant) -> str:
        """Returns the first harm that one client suffers twice, or nothing. In between, the client must work without the variant."""
        for client in filter(variant.is_reached_by, self.adapters):
            if first := await self.suffering(variant, client):
                await self.control(variant, client)
                if (second := await self.suffering(variant, client)) and second.kind == first.kind:
                    return f"{client}: {second}"
        return ""

    async def control(self, variant: Variant, client: str, tap: Tap | None = None) -> None:
        plain = CORRECT_FAKE if variant.is_fake() else Variant()
        if harm := await self.suffering(plain, client, tap):
            broker = "the suite's correct broker" if variant.is_fake() else "Apache Kafka"
            raise ControlFails(f"{client} suffers on {broker}: {harm}. If the machine is busy, resume with fewer --jobs")

    async def taps(self) -> dict[str, Tap]:
        """Runs the control of each client."""
        found = {client: Tap() for client in self.adapters}
        async with asyncio.TaskGroup() as group:
            for client, tap in found.items():
                control = group.create_task(self.control(Variant(), client, tap))
                if self.witness.works_alone:
                    await control
        return found

    async def certify(self, variant: Variant, profiles: list[str], checks: list[str]) -> Standing:
        async with self.broker(variant, self.mutator(variant)) as (address, name):
            options = ["--prefix", name, *self.witness.options]
            return await certify.certify(address, profiles, options, checks)

    async def standing(self, variant: Variant, edition: str, *, is_whole: bool) -> Standing:
        """Most mutants fail a few checks of their own API, so those come first. An extension counts only together with `core`."""
        profiles = [f"{name}@{edition}" for name in dict.fromkeys([self.profile, "core"])]
        stages = [(profiles, checks) for checks in certify.stages_of(profiles, variant.mutant)] if variant.mutant else []
        stages = stages + [([profile], []) for profile in profiles] if is_whole or not variant.mutant else stages[:1]
        standings = []
        for stage in stages:
            standings.append(await self.certify(variant, *stage))
            if standings[-1].result == certify.REFUSED:
                break
        return certify.worst(standings)
