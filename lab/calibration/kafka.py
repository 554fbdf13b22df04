"""The Apache Kafka behind the relays: it is tidied after each trial."""

import asyncio
import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass

from kit import frames, launch, messages
from kit.messages import Struct
from kit.schemas import named
from setups import cluster
from setups.settings import parsed

from .adapter import PATIENCE
from .admin import BROKER, DELETE
from .application import PAUSE

SETTINGS = parsed(
    # The newer kinds of groups rebalance as quickly as the classic ones of the witnesses.
    " ".join(f"group.{kind}.{key}=300" for kind in ("consumer", "share", "streams") for key in ("min.heartbeat.interval.ms", "heartbeat.interval.ms"))
    # Thousands of topics come and go.
    + " log.index.size.max.bytes=4096 log.segment.delete.delay.ms=100 group.initial.rebalance.delay.ms=0"
)
# The ConfigSource of the dynamic configs of the node and of the cluster, by the name of their resource.
SOURCES = {b"1": 2, b"": 3}
# Apache Kafka 4 sets this for the cluster, and refuses each request that would remove it.
KEPT = b"min.insync.replicas"


async def ask(port: int, api: str, version: int, body: Struct) -> Struct:
    return await frames.call(port, messages.new_request(named(api, is_request=True), version, body), named(api, is_request=False))


@dataclass
class Kafka:
    port: int

    async def delete_topics(self, prefix: str) -> None:
        listed = await ask(self.port, "Metadata", 1, {"Topics": None})
        names = [topic["Name"] for topic in listed["Topics"] if topic["Name"].startswith(prefix.encode())]
        await ask(self.port, "DeleteTopics", 3, {"TopicNames": names, "TimeoutMs": 60_000})

    async def grow_topic(self, name: str, count: int) -> None:
        """It waits until Metadata has the new partitions, because a producer may refuse a record for one that it does not know."""
        topic = {"Name": name.encode()}
        await ask(self.port, "CreatePartitions", 1, {"Topics": [topic | {"Count": count, "Assignments": None}], "TimeoutMs": 60_000})
        deadline = time.monotonic() + PATIENCE
        while len((await ask(self.port, "Metadata", 1, {"Topics": [topic]}))["Topics"][0]["Partitions"]) < count:
            if time.monotonic() > deadline:
                raise OSError(f"Apache Kafka does not add partitions to {name}")
            await asyncio.sleep(PAUSE)

    async def reset(self) -> None:
        """Removes all quotas, and the configs of the node and the cluster."""
        quotas = (await ask(self.port, "DescribeClientQuotas", 0, {}))["Entries"]
        removals = [{"Entity": one["Entity"], "Ops": [{"Key": value["Key"], "Remove": True} for value in one["Values"]]} for one in quotas]
        await ask(self.port, "AlterClientQuotas", 0, {"Entries": removals})
        for name in SOURCES:
            await self.remove_configs(name)

    async def remove_configs(self, name: bytes) -> None:
        """It waits until they are gone, because the suite leaves a config alone that somebody has set."""
        resource = {"ResourceType": BROKER, "ResourceName": name}
        deadline = time.monotonic() + PATIENCE
        while True:
            [result] = (await ask(self.port, "DescribeConfigs", 1, {"Resources": [resource | {"ConfigurationKeys": None}]}))["Results"]
            keys = [one["Name"] for one in result["Configs"] if one["ConfigSource"] == SOURCES[name] and one["Name"] != KEPT]
            if not keys:
                return
            if time.monotonic() > deadline:
                raise OSError(f"Apache Kafka keeps these configs of a trial: {b', '.join(keys).decode()}")
            removals = [{"Name": key, "ConfigOperation": DELETE, "Value": None} for key in keys]
            await ask(self.port, "IncrementalAlterConfigs", 0, {"Resources": [resource | {"Configs": removals}]})
            await asyncio.sleep(PAUSE)


@contextlib.contextmanager
def running() -> Iterator[Kafka]:
    with launch.prepared(cluster.build(cluster.VERSION)) as node:
        node.command += [word for key, value in SETTINGS.items() for word in ("--override", f"{key}={value}")]
        # A run is long enough for the optimizing compiler.
        node.command.remove("-XX:TieredStopAtLevel=1")
        with node.started():
            node.wait_until_serving()
            yield Kafka(node.ports["port"])
