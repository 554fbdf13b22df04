"""The parts of an ordinary application. It knows only what its client tells it, and raises a `Harm` if that is wrong."""

import asyncio
import copy
import itertools
import random
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any

from .adapter import PATIENCE, Adapter, Harm, Json
from .network import Network

PARTITIONS = 3
PAUSE = 0.1
# Where a reply has its results.
RESULTS = {"create_topics": "Topics", "list_topics": "Topics", "describe_configs": "Results", "create_partitions": "Results"}
Place = tuple[str, int]


@dataclass
class Consumer:
    name: str
    # The index in the application's log of the next record of each partition that it reads.
    positions: dict[Place, int] = field(default_factory=dict)
    count: int = 0
    # Whether its client has reported partitions as lost, which leaves no time to commit.
    has_lost_partitions: bool = False


class Application:
    def __init__(self, adapter: Adapter, bootstrap: str, name: str, replicas: int = 1) -> None:
        self.adapter, self.replicas = adapter, replicas
        # What each call needs to reach the broker.
        self.access: Json = {"bootstrap": bootstrap}
        self.network = Network()
        # How an operator gives a topic so many partitions. That goes past the variant, because `core` does not promise it.
        self.grow_topic: Callable[[str, int], Awaitable[None]] | None = None
        self.numbers = itertools.count()
        # Whether its witness also does the part that takes more than a minute.
        self.take_name(name, PARTITIONS)

    def take_name(self, name: str, partitions: int) -> None:
        """Its topics and its group are named after it."""
        self.name, self.partitions = name, partitions
        self.topics = [f"{name}-orders", f"{name}-payments"]
        self.places = list(itertools.product(self.topics, range(partitions)))
        # The acknowledged records that consumers have to get, each with its offset.
        self.logs: dict[Place, list[Json]] = {place: [] for place in self.places}
        # How many records of each partition some member has got.
        self.reached = dict.fromkeys(self.places, 0)

    def sibling(self, suffix: str, partitions: int) -> "Application":
        """An application with the same client and broker, and with topics and a group of its own."""
        sibling = copy.copy(self)
        sibling.take_name(f"{self.name}-{suffix}", partitions)
        return sibling

    def keep_places(self, places: list[Place]) -> None:
        """From now on, it works only with these partitions."""
        self.places, self.logs = places, {place: self.logs[place] for place in places}
        self.topics = sorted({topic for topic, _ in places})

    async def admin(self, op: str, resources: list[Json], *, tolerated: int = 0, **options: Any) -> list[Json]:
        """`tolerated` is an error code that the application expects."""
        value = await self.adapter.call(op, resources=resources, timeout_ms=PATIENCE * 750, **self.access | options)
        results: list[Json] = value[RESULTS.get(op, "Responses")]
        for result in results:
            if (result.get("ErrorCode") or result.get("error")) and not (tolerated and result.get("ErrorCode") == tolerated):
                raise Harm("error", f"{op} fails: {result}")
        if len(results) < len(resources):
            raise Harm("error", f"{op} has no result for a resource")
        return results

    def new_topic(self, name: str) -> Json:
        return {"Name": name, "NumPartitions": self.partitions, "ReplicationFactor": self.replicas}

    async def create_topics(self, *names: str, configs: dict[str, str] | None = None) -> None:
        settings = {"Configs": [{"Name": name, "Value": value} for name, value in configs.items()]} if configs else {}
        await self.admin("create_topics", [self.new_topic(name) | settings for name in names or self.topics])

    def use_added_partition(self, topic: str) -> None:
        place = topic, self.partitions
        self.places.append(place)
        self.logs[place], self.reached[place] = [], 0

    async def until_listed(self, *names: str) -> None:
        """A producer waits for a new topic, but a consumer or a single call may fail before the broker knows it."""
        waiting = wait("a new topic is not listed")
        while not (await self.listed_topics()).keys() >= set(names or self.topics) and waiting():
            await asyncio.sleep(PAUSE)

    async def listed_topics(self) -> dict[str, Json]:
        """Tools hide the internal ones."""
        return {topic["Name"]: topic for topic in await self.admin("list_topics", []) if not topic.get("IsInternal")}

    async def open(self, name: str, kind: str, **settings: Any) -> str:
        await self.adapter.call("open", client=name, kind=kind, **self.access | settings)
        return name

    async def close(self, *names: str) -> None:
        for name in names:
            await self.adapter.call("close", client=name)

    def record(self, place: Place, size: int) -> Json:
        number = next(self.numbers)
        key = f"key{number}" if number % 3 else None
        # Some clients compress by default, and their batches have to fill too.
        value = f"value{number}-{random.randbytes(size // 2).hex()}"[:size] if size else f"value{number}"
        return {"Topic": place[0], "Partition": place[1], "Key": key, "Value": value}

    async def send(self, producer: str, count: int, size: int = 0) -> list[Json]:
        """Sends so many records to each partition, and returns them with their offsets."""
        records = [self.record(place, size) for _ in range(count) for place in self.places]
        await self.adapter.call("send", client=producer, records=records)
        return await self.flush(producer, records)

    async def flush(self, producer: str, records: list[Json]) -> list[Json]:
        """Returns the records that the producer was given, with their offsets."""
        results = (await self.adapter.call("flush", client=producer))["Sent"]
        for record, result in zip(records, results, strict=True):
            if "Offset" not in result:
                raise Harm("error", f"a send fails: {result}")
            record["Offset"] = result["Offset"]
        return records

    def expect(self, records: list[Json]) -> None:
        for record in records:
            log = self.logs[record["Topic"], record["Partition"]]
            if record["Offset"] <= (log[-1]["Offset"] if log else -1):
                raise Harm("wrong-offset", f"a record of partition {record['Partition']} is acknowledged at offset {record['Offset']}")
            log.append(record)

    async def write(self, producer: str, count: int, size: int = 0) -> None:
        self.expect(await self.send(producer, count, size))

    async def join(self, name: str, protocol: str, group: str = "", heartbeat_ms: int | None = 300, **settings: Any) -> Consumer:
        """Frequent heartbeats make a rebalance quick. With None, the client has its default."""
        settings |= {"heartbeat_ms": heartbeat_ms} if heartbeat_ms else {}
        await self.open(name, "consumer", group=self.name + group, protocol=protocol, **settings)
        await self.adapter.call("subscribe", client=name, topics=self.topics)
        return Consumer(name)

    async def poll(self, consumer: Consumer, *, may_go_back: bool = False, may_lose_partitions: bool = True) -> int:
        """Returns the number of records. In a rebalance, a member may go back, or go on where another has stopped."""
        value = await self.adapter.call("poll", client=consumer.name, timeout_ms=100)
        if value.get("Errors"):
            raise Harm("error", f"poll fails: {value['Errors'][0]}")
        for change in value.get("Rebalances", []):
            consumer.has_lost_partitions |= bool(change.get("lost"))
            if not may_lose_partitions and (change.get("lost") or change.get("revoked")):
                raise Harm("lost-partitions", "a member loses its partitions without cause")
        for record in value["Records"]:
            place = record["Topic"], record["Partition"]
            log = self.logs.get(place, [])
            index = index_in(log, record, consumer.positions.get(place, 0))
            what = f"offset {record['Offset']} of partition {place[1]}"
            if index is None:
                raise Harm("wrong-record", f"{what} has a record that was not written there")
            due = self.reached[place] if may_go_back else consumer.positions.get(place, self.reached[place])
            if index > due:
                raise Harm("lost-record", f"a consumer skips to {what}")
            if index < due and not may_go_back:
                raise Harm("repeated-record", f"a consumer goes back to {what}")
            if record["Offset"] != log[index]["Offset"]:
                raise Harm("wrong-offset", f"{what} was acknowledged at offset {log[index]['Offset']}")
            consumer.positions[place], consumer.count = index + 1, consumer.count + 1
            self.reached[place] = max(self.reached[place], index + 1)
        return len(value["Records"])

    def has_read_all(self, reached: dict[Place, int]) -> bool:
        return all(reached.get(place, 0) == len(log) for place, log in self.logs.items())

    async def read_all(self, consumer: Consumer) -> None:
        waiting = wait("a consumer does not get the last records")
        while not self.has_read_all(consumer.positions) and waiting():
            await self.poll(consumer)

    async def read_from(self, index: int, asked: list[Json] | None = None) -> None:
        """A consumer without a group reads each log from this record on. It asks for those offsets, unless others are given."""
        reader = Consumer(await self.open("reader", "consumer"), dict.fromkeys(self.places, index))
        await self.adapter.call("assign", client=reader.name, partitions=asked or self.offsets_at(index))
        await self.read_all(reader)
        await self.close(reader.name)

    def offsets_at(self, index: int) -> list[Json]:
        return [{name: log[index][name] for name in ("Topic", "Partition", "Offset")} for log in self.logs.values()]

    async def share(self, producer: str, members: list[Consumer]) -> None:
        """Writes, polls and commits until the group is stable: in one round, each member reads, and each record comes once."""
        waiting = wait("the members do not share the partitions")
        while waiting():
            counts = [member.count for member in members]
            await self.write(producer, 1)
            has_committed = True
            while not self.has_read_all(self.reached) and waiting():
                for member in members:
                    # A member may hold a rebalance up until a poll returns nothing, and the commit of another may wait for that.
                    while await self.poll(member, may_go_back=True) and waiting():
                        # A commit may fail in a rebalance.
                        has_committed &= "value" in await self.adapter.attempt("commit", client=member.name)
            got = [member.count - count for member, count in zip(members, counts)]
            if has_committed and all(got) and sum(got) == len(self.places):
                return
            for member in members:
                await self.poll(member, may_go_back=True)

    async def hand_over(self, producer: str, members: list[Consumer]) -> None:
        """Writes and polls until each member reads in one round. They commit what they give up, so no record may come twice."""
        waiting = wait("the members do not share the partitions")
        while waiting():
            counts = [member.count for member in members]
            await self.write(producer, 1)
            while not self.has_read_all(self.reached) and waiting():
                for member in members:
                    # Its next record is the first that no member has got.
                    member.positions = dict(self.reached)
                    await self.poll(member)
            if all(member.count > count for member, count in zip(members, counts)):
                return


def index_in(log: list[Json], record: Json, likely: int) -> int | None:
    """The search starts at the likely index, because a log may have thousands of records."""
    indexes = itertools.chain(range(likely, len(log)), range(min(likely, len(log))))
    return next((at for at in indexes if (log[at]["Key"], log[at]["Value"]) == (record["Key"], record["Value"])), None)


def wait(what: str) -> Callable[[], bool]:
    """Returns a function that is true until the application's patience ends, and then raises a stall."""
    deadline = time.monotonic() + PATIENCE

    def waiting() -> bool:
        if time.monotonic() > deadline:
            raise Harm("stall", what)
        return True

    return waiting
