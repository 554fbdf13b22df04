"""Speaks the adapter protocol for the clients of confluent-kafka, which wraps librdkafka."""

import contextlib
import pathlib
import sys

import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ConfigSource, NewPartitions, NewTopic, ResourceType,
)

sys.path += [str(pathlib.Path(__file__).parent), str(pathlib.Path(__file__).parents[1] / "python-client")]
import client as records
from client import LOGINS, Unsupported, serve, to_text
from confluent_sessions import LOCAL_CODES_END, access, sessions

# Releases before 2.3 have neither this nor the calls list_offsets and describe_cluster.
OffsetSpec = getattr(confluent_kafka.admin, "OffsetSpec", None)
# With these errors, the library refuses a call before it sends anything.
REFUSALS = (KafkaError._UNSUPPORTED_FEATURE, KafkaError._INVALID_ARG, KafkaError._CONFLICT)


def connect(asked):
    limit = asked["timeout_ms"]
    settings = {**access(asked), "socket.timeout.ms": limit}
    if asked["op"] == "produce":
        settings = {**settings, "message.timeout.ms": limit, "compression.type": asked.get("codec", "none")}
        if "transactional_id" not in asked:
            return Producer({**settings, "enable.idempotence": asked.get("idempotent", False)})
        producer = Producer({**settings, "transactional.id": asked["transactional_id"], "transaction.timeout.ms": limit})
        producer.init_transactions(seconds(asked))
        return producer
    if asked["op"] == "consume":
        return Consumer({
            **settings, "group.id": asked.get("group", "none"), "enable.auto.commit": False, "fetch.wait.max.ms": 100,
            "auto.offset.reset": "earliest" if "group" in asked else "error",
            "isolation.level": "read_committed" if asked.get("read_committed") else "read_uncommitted",
        })
    client = AdminClient(settings)
    # The client learns the leaders first. For the reason, see ../librdkafka/src/lists.rs.
    if asked["op"] == "list_offsets":
        for one in asked["resources"]:
            with contextlib.suppress(KafkaException):
                client.list_topics(one["Topic"], timeout=seconds(asked))
    return client


def seconds(asked):
    return asked["timeout_ms"] / 1000


def failure(error):
    if not isinstance(error, KafkaException):
        return {"error": f"{type(error).__name__}: {error}"}
    error = error.args[0]
    if error.code() in REFUSALS:
        return {"refused": error.str()}
    return {"error": error.str(), **({"code": error.code()} if error.code() > LOCAL_CODES_END else {})}


def outcome(future, fields):
    """Returns the result of a future, or its error as a per-resource error."""
    try:
        return fields(future.result())
    except KafkaException as error:
        if error.args[0].code() in REFUSALS:
            raise
        if error.args[0].code() > LOCAL_CODES_END:
            return {"ErrorCode": error.args[0].code(), "ErrorMessage": error.args[0].str()}
        return {"error": error.args[0].str()}


def resource(one, **configs):
    try:
        return ConfigResource(ResourceType(one["ResourceType"]), one["ResourceName"], **configs)
    except ValueError as error:
        raise Unsupported(str(error)) from error


def of_resources(asked, resources, futures, fields):
    for one, key in zip(asked["resources"], resources):
        identity = {"ResourceType": one["ResourceType"], "ResourceName": one["ResourceName"]}
        yield {**identity, **outcome(futures[key], fields)}


def config(entry):
    fields = {"Name": entry.name, "Value": entry.value, "ReadOnly": entry.is_read_only, "IsDefault": entry.is_default}
    # The library returns an unknown source as a plain number.
    source = entry.source.value if isinstance(entry.source, ConfigSource) else entry.source
    synonyms = [{"Name": one.name, "Value": one.value, "Source": config(one)["ConfigSource"]} for one in entry.synonyms.values()]
    return {**fields, "ConfigSource": source, "IsSensitive": entry.is_sensitive, "Synonyms": synonyms}


def describe(client, asked):
    resources = [resource(one) for one in asked["resources"]]
    futures = client.describe_configs(resources, request_timeout=seconds(asked))
    shown = lambda configs: {"Configs": [config(entry) for entry in configs.values()]}
    return {"Results": of_resources(asked, resources, futures, shown)}


def alter(client, asked):
    if any(config["Value"] is None for one in asked["resources"] for config in one["Configs"]):
        raise Unsupported("a value must be a string")
    resources = [
        resource(one, set_config={config["Name"]: config["Value"] for config in one["Configs"]}) for one in asked["resources"]
    ]
    futures = client.alter_configs(resources, request_timeout=seconds(asked), validate_only=asked.get("validate_only", False))
    return {"Responses": of_resources(asked, resources, futures, lambda _: {})}


def incremental_alter(client, asked):
    def entry(config):
        operation = AlterConfigOpType(config.get("ConfigOperation", 0))
        return ConfigEntry(config["Name"], config["Value"], incremental_operation=operation)

    resources = [
        resource(one, incremental_configs=[entry(config) for config in one["Configs"]]) for one in asked["resources"]
    ]
    futures = client.incremental_alter_configs(
        resources, request_timeout=seconds(asked), validate_only=asked.get("validate_only", False)
    )
    return {"Responses": of_resources(asked, resources, futures, lambda _: {})}


def of_topics(asked, futures):
    for one in asked["resources"]:
        yield {"Name": one["Name"], **outcome(futures[one["Name"]], lambda _: {})}


def create(client, asked):
    topics = [
        NewTopic(
            one["Name"], one["NumPartitions"], one["ReplicationFactor"],
            config={config["Name"]: config["Value"] for config in one.get("Configs", [])},
        )
        for one in asked["resources"]
    ]
    futures = client.create_topics(topics, request_timeout=seconds(asked), validate_only=asked.get("validate_only", False))
    return {"Topics": of_topics(asked, futures)}


def delete(client, asked):
    futures = client.delete_topics([one["Name"] for one in asked["resources"]], request_timeout=seconds(asked))
    return {"Responses": of_topics(asked, futures)}


def create_partitions(client, asked):
    totals = [NewPartitions(one["Name"], one["Count"]) for one in asked["resources"]]
    futures = client.create_partitions(totals, request_timeout=seconds(asked), validate_only=asked.get("validate_only", False))
    return {"Results": of_topics(asked, futures)}


def list_topics(client, asked):
    code = lambda error: error.code() if error else 0
    return {
        "Topics": [
            {
                "Name": topic.topic, "ErrorCode": code(topic.error),
                "Partitions": [
                    {
                        "PartitionIndex": one.id, "ErrorCode": code(one.error), "LeaderId": one.leader,
                        "ReplicaNodes": one.replicas, "IsrNodes": one.isrs,
                    }
                    for one in topic.partitions.values()
                ],
            }
            for topic in client.list_topics(timeout=seconds(asked)).topics.values()
        ]
    }


def list_groups(client, asked):
    result = client.list_consumer_groups(request_timeout=seconds(asked)).result()
    # The library lists brokers' errors in the result.
    if result.errors:
        raise KafkaException(result.errors[0])
    names = {"STABLE": "Stable", "EMPTY": "Empty", "DEAD": "Dead"}
    return {
        "Groups": [
            {"GroupId": one.group_id, **({"GroupState": names[one.state.name]} if one.state.name in names else {})}
            for one in result.valid
        ]
    }


def describe_cluster(client, asked):
    shown = client.describe_cluster(request_timeout=seconds(asked)).result()
    return {
        "Brokers": [{"NodeId": node.id, "Host": node.host, "Port": node.port, "Rack": node.rack} for node in shown.nodes],
        "ClusterId": shown.cluster_id,
        "ControllerId": shown.controller.id if shown.controller else -1,
    }


def list_offsets(client, asked):
    try:
        asking = {TopicPartition(one["Topic"], one["Partition"]): OffsetSpec(one["Timestamp"]) for one in asked["resources"]}
    except KeyError as error:
        raise Unsupported(f"no such offset: {error}") from error
    futures = client.list_offsets(asking, request_timeout=seconds(asked))
    shown = lambda one: {"Offset": one.offset, "Timestamp": one.timestamp}
    return {"Responses": [{"Topic": one.topic, "Partition": one.partition, **outcome(futures[one], shown)} for one in asking]}


def produce(client, asked):
    def send(all_records):
        offsets = [None] * len(all_records)
        for number, record in enumerate(all_records):
            # With a timestamp of 0, the library uses the current time.
            record["timestamp"] = record["timestamp"] or 0

            def delivered(error, message, number=number):
                offsets[number] = KafkaException(error) if error else message.offset()

            client.produce(**record, on_delivery=delivered)
        client.flush()
        return offsets

    return records.produce(client, asked, send, failure)


def consume(client, asked):
    def poll(limit, _):
        message = client.poll(limit)
        if message is None:
            return
        if message.error():
            yield message.topic(), message.partition(), KafkaException(message.error())
            return
        yield message.topic(), message.partition(), {
            "Offset": message.offset(), "Timestamp": message.timestamp()[1],
            "Key": to_text(message.key()), "Value": to_text(message.value()),
            "Headers": [{"Key": key, "Value": to_text(value)} for key, value in message.headers() or []],
        }

    if "group" in asked:
        client.subscribe([one["Topic"] for one in asked["resources"]])
    else:
        client.assign([TopicPartition(one["Topic"], one["Partition"], one["Offset"]) for one in asked["resources"]])
    try:
        return records.consume(asked, poll, lambda: client.commit(asynchronous=False), failure)
    finally:
        client.unsubscribe()


of_configs = ["ErrorMessage", "Value", "ReadOnly", "IsDefault", "ConfigSource", "IsSensitive", "Synonyms", "Source"]
of_listed = ["ErrorCode", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes"]
of_later_releases = {
    "describe_cluster": ({"shows": ["Host", "Port", "Rack"]}, describe_cluster),
    "list_offsets": ({"shows": ["Offset", "Timestamp"]}, list_offsets),
}
serve(
    peer="confluent-kafka-python",
    version=confluent_kafka.__version__,
    operations={
        "describe_configs": ({"synonyms": True, "shows": of_configs}, describe),
        "alter_configs": ({"validate_only": True, "shows": ["ErrorMessage"]}, alter),
        "incremental_alter_configs": ({"validate_only": True, "shows": ["ErrorMessage"]}, incremental_alter),
        "create_topics": ({"validate_only": True, "shows": ["ErrorMessage"]}, create),
        "delete_topics": ({"shows": ["ErrorMessage"]}, delete),
        "create_partitions": ({"validate_only": True, "shows": ["ErrorMessage"]}, create_partitions),
        "list_topics": ({**LOGINS, "shows": of_listed}, list_topics),
        "list_groups": ({"shows": []}, list_groups),
        **(of_later_releases if OffsetSpec else {}),
        "produce": (records.PRODUCES, produce),
        "consume": ({"read_committed": True, "group": True, "shows": ["Timestamp", "Headers"]}, consume),
    },
    connect=connect,
    # An AdminClient closes when its last reference is dropped, and so does the Producer of early releases.
    close=lambda client: isinstance(client, AdminClient) or not hasattr(client, "close") or client.close(),
    failure=failure,
    sessions=sessions(),
)
