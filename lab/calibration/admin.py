"""The witnesses that are tools of an administrator. A change may take a moment to show, so they wait for it."""

import asyncio
import secrets

from .adapter import Harm, Json
from .application import PARTITIONS, PAUSE, Application, wait

TOPIC, BROKER = 2, 4
EARLIEST = -2
SET, DELETE = 0, 1
LIMIT = "max.message.bytes"


async def topics(application: Application) -> None:
    """It grows one topic, and deletes another and creates it again. Only the records of the deleted one are gone."""
    deleted, grown = application.topics
    await application.create_topics()
    await application.write(await application.open("p1", "producer"), 3)
    await application.close("p1")
    if "create_partitions" in application.adapter.features:
        await application.admin("create_partitions", [{"Name": grown, "Count": PARTITIONS + 1, "Assignments": None}])
        application.use_added_partition(grown)
    await application.admin("delete_topics", [{"Name": deleted}])
    waiting = wait("a deleted topic stays")
    while deleted in await application.listed_topics() and waiting():
        await asyncio.sleep(PAUSE)
    await application.create_topics(deleted)
    application.logs |= {(deleted, partition): [] for partition in range(PARTITIONS)}
    await application.write(await application.open("p2", "producer"), 2)
    member = await application.join("first", "classic")
    await application.read_all(member)
    await application.close(member.name, "p2")


async def described(application: Application, topic: str) -> dict[str, Json]:
    resource = {"ResourceType": TOPIC, "ResourceName": topic, "ConfigurationKeys": None}
    results = await application.admin("describe_configs", [resource])
    return {config["Name"]: config for config in results[0].get("Configs", [])}


async def alter(application: Application, target: str, changes: list[tuple[int, str, str | None]], kind: int = TOPIC, **options: bool) -> None:
    configs = [{"Name": name, "ConfigOperation": operation, "Value": value} for operation, name, value in changes]
    resource = {"ResourceType": kind, "ResourceName": target, "Configs": configs}
    await application.admin("incremental_alter_configs", [resource], **options)


async def until_described(application: Application, topic: str, due: dict[str, str]) -> None:
    waiting = wait(f"a topic is not described with {due}")
    while waiting():
        configs = await described(application, topic)
        if all(configs.get(name, {}).get("Value") == value for name, value in due.items()):
            return
        await asyncio.sleep(PAUSE)


async def usual_limit(application: Application, topic: str) -> str:
    """It creates the topics, and opens the producer p1."""
    await application.create_topics()
    await application.write(await application.open("p1", "producer"), 1)
    if usual := (await described(application, topic)).get(LIMIT, {}).get("Value"):
        return usual
    raise Harm("wrong-answer", f"a topic is described without {LIMIT}")


async def until_too_large(application: Application, topic: str) -> None:
    waiting = wait(f"{LIMIT} is not in force")
    while waiting():
        # Some producers compress by default.
        record = application.record((topic, 0), 0) | {"Value": secrets.token_hex(5000)}
        await application.adapter.call("send", client="p1", records=[record])
        if "error" in (await application.adapter.call("flush", client="p1"))["Sent"][0]:
            return


async def configs(application: Application) -> None:
    """It sets, tries and deletes configs of one topic. A producer meets the limit that it has set, and the other topic stays."""
    changed, other = application.topics
    usual = await usual_limit(application, other)
    await alter(application, changed, [(SET, "retention.ms", "86400000"), (SET, LIMIT, "2000")])
    await alter(application, changed, [(SET, "retention.ms", "3600000")], validate_only=True)
    await alter(application, changed, [(SET, "segment.ms", "7200000")])
    await until_described(application, changed, {"retention.ms": "86400000", LIMIT: "2000", "segment.ms": "7200000"})
    await until_described(application, other, {LIMIT: usual})
    await until_too_large(application, changed)
    await alter(application, changed, [(DELETE, LIMIT, None)])
    await until_described(application, changed, {"retention.ms": "86400000", LIMIT: usual})
    await application.close("p1")


async def node_configs(application: Application) -> None:
    """It sets, tries and deletes the limit of a node. A topic inherits that, and a producer meets it."""
    topic, node, limit = application.topics[0], "1", "message.max.bytes"
    usual = await usual_limit(application, topic)
    await alter(application, node, [(SET, limit, "4000")], BROKER)
    await alter(application, node, [(SET, limit, "3000")], BROKER, validate_only=True)
    await until_described(application, topic, {LIMIT: "4000"})
    await until_too_large(application, topic)
    await alter(application, node, [(DELETE, limit, None)], BROKER)
    await until_described(application, topic, {LIMIT: usual})
    await application.close("p1")


async def retention(application: Application) -> None:
    """Two topics keep records for ever. One then gets a short retention, and loses its records. The other has only tried that."""
    short, kept = application.topics
    await application.create_topics(configs={"retention.ms": "-1"})
    await application.write(await application.open("p1", "producer"), 2)
    await application.close("p1")
    await alter(application, kept, [(SET, "retention.ms", "1")], validate_only=True)
    await alter(application, kept, [(SET, "segment.ms", "7200000")])
    await alter(application, short, [(SET, "retention.ms", "1")])
    await until_described(application, kept, {"retention.ms": "-1"})
    starts = [{"Topic": short, "Partition": partition, "Timestamp": EARLIEST} for partition in range(PARTITIONS)]
    waiting = wait("old records stay")
    while not all(start["Offset"] for start in await application.admin("list_offsets", starts)) and waiting():
        await asyncio.sleep(PAUSE)
    application.keep_places([place for place in application.places if place[0] == kept])
    await application.read_from(0)
