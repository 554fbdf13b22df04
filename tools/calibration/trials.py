"""Asks two questions about each variant of a broker: do real clients suffer, and does the profile refuse it?"""

import asyncio
import contextlib
import itertools
import re
import subprocess
from collections.abc import AsyncIterator
from dataclasses import dataclass

from . import certify, mutants
from .adapter import CLIENTS, Adapter, Harm
from .application import Application
from .certify import SUITE, Standing
from .mutants import Exchange, Mutant
from .relay import Relay, delete_topics
from .witnesses import WITNESSES

NUMBERS = itertools.count()
FAKE = "fake:"
# These send a client to an address that may be somebody else's.
WITH_OTHER_ADDRESSES = ("broker-without-host", "coordinator-at-another-port", "coordinator-without-port")


class ControlFails(Exception):
    pass


@dataclass(frozen=True)
class Variant:
    """A mutant before Apache Kafka, or one of the suite's faulty and legal brokers. Without a name, it is Apache Kafka itself."""

    name: str = ""
    mutant: Mutant | None = None
    is_legal: bool = False
    # Whether it changes anything in the traffic of the control.
    is_reached: bool = True

    def is_fake(self) -> bool:
        return self.name.startswith(FAKE)


CORRECT_FAKE = Variant(FAKE)


def fake_brokers() -> list[Variant]:
    listed = subprocess.run([SUITE, "fake", "broker", "--list"], check=True, text=True, stdout=subprocess.PIPE).stdout
    lines = [words for words in map(str.split, listed.splitlines()) if words[0] not in WITH_OTHER_ADDRESSES]
    return [Variant(FAKE + name, is_legal=what == "legal:") for name, what, *_ in lines]


def mutants_of(traffic: list[Exchange]) -> list[Variant]:
    """Returns the mutants of the APIs that the witnesses use."""
    found = [mutant for api in sorted({exchange.definition.api for exchange in traffic}) for mutant in mutants.of_api(api)]
    return [Variant(one.name, one, is_reached=any(any(one.edits(exchange)) for exchange in traffic)) for one in found]


class Bench:
    """Tries one variant at a time, with adapters of its own. All benches share one Apache Kafka."""

    def __init__(self, kafka_port: int, profile: str) -> None:
        self.kafka_port, self.profile = kafka_port, profile
        self.adapters = {client: Adapter(client) for client in CLIENTS}

    async def stop(self) -> None:
        for adapter in self.adapters.values():
            await adapter.stop()

    @contextlib.asynccontextmanager
    async def broker(self, variant: Variant, traffic: list[Exchange] | None = None) -> AsyncIterator[tuple[str, str]]:
        """Yields the address of the variant, and a name that nobody else uses there."""
        name = f"trial{next(NUMBERS)}-"
        if not variant.is_fake():
            async with Relay(self.kafka_port, variant.mutant, traffic).listening() as address:
                yield address, name
            await delete_topics(self.kafka_port, name)
            return
        fault = variant.name.removeprefix(FAKE)
        command = [SUITE, "fake", "broker", *(["--fault", fault] if fault else [])]
        process = await asyncio.create_subprocess_exec(*command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        try:
            assert process.stdout
            printed = re.search(r"127\.0\.0\.1:\d+", (await process.stdout.readline()).decode())
            if not printed:
                raise OSError(f"{variant.name} does not start")
            yield printed[0], name
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()

    async def witness(self, variant: Variant, client: str, traffic: list[Exchange] | None = None) -> Harm | None:
        adapter = self.adapters[client]
        async with self.broker(variant, traffic) as (address, name):
            try:
                await WITNESSES[self.profile](Application(adapter, address, f"{name}shop"))
            except Harm as harm:
                # Its clients are still open, and must be gone before their port is free.
                await adapter.stop()
                return harm
        return None

    async def harm(self, variant: Variant) -> str:
        """Returns the first harm that one client suffers twice, or nothing. In between, the client must work without the variant."""
        for client in CLIENTS if variant.is_reached else []:
            if first := await self.witness(variant, client):
                await self.control(variant, client)
                if (second := await self.witness(variant, client)) and second.kind == first.kind:
                    return f"{client}: {second}"
        return ""

    async def control(self, variant: Variant, client: str, traffic: list[Exchange] | None = None) -> None:
        plain = CORRECT_FAKE if variant.is_fake() else Variant()
        if harm := await self.witness(plain, client, traffic):
            broker = "the suite's correct broker" if variant.is_fake() else "Apache Kafka"
            raise ControlFails(f"{client} suffers on {broker}: {harm}. If the machine is busy, resume with fewer --jobs")

    async def standing(self, variant: Variant, edition: str, *, is_whole: bool) -> Standing:
        """Most mutants fail a few checks of their own API, so those come first."""
        profiles = [f"{name}@{edition}" for name in dict.fromkeys(["core", self.profile])]
        stages = certify.stages_of(profiles, variant.mutant.api) if variant.mutant else []
        standing = Standing(certify.PASSES_ITS_API)
        for glob in [*stages, None] if is_whole or not variant.mutant else stages:
            async with self.broker(variant) as (address, name):
                standing = await certify.certify(address, profiles, name, glob)
            if standing.result == certify.REFUSED:
                break
        return standing
