"""Speaks the adapter protocol for the clients of kafka-python."""

import pathlib
import sys

import kafka
from kafka.admin import KafkaAdminClient
from kafka.admin._configs import AlterConfigOp, ConfigResource, ConfigResourceType, ConfigSourceType, ConfigType
from kafka.errors import BrokerResponseError, IncompatibleBrokerVersion

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
import kafka_python
from client import LOGINS, serve
from kafka_python_sessions import KafkaPython, sessions


def connect(asked):
    limit = asked["timeout_ms"]
    if asked["op"] in ("produce", "consume"):
        return kafka_python.connect(asked, kafka, bootstrap_timeout_ms=limit)
    return KafkaAdminClient(**kafka_python.settings(asked), bootstrap_timeout_ms=limit)


def configs(shown):
    """The configs of a resource by the names of the definition."""
    for name, config in shown.items():
        fields = {"Name": name, "Value": config["value"], "ReadOnly": config["read_only"]}
        fields["IsSensitive"] = config["is_sensitive"]
        fields["ConfigSource"] = ConfigSourceType[config["config_source"]].value
        if "config_type" in config:
            fields["ConfigType"] = ConfigType[config["config_type"]].value
        if "synonyms" in config:
            fields["Synonyms"] = [
                {"Name": one["name"], "Value": one["value"], "Source": ConfigSourceType[one["source"]].value}
                for one in config["synonyms"]
            ]
        yield fields


def describe(client, asked):
    resources = [
        ConfigResource(ConfigResourceType(one["ResourceType"]), one["ResourceName"], one.get("ConfigurationKeys"))
        for one in asked["resources"]
    ]
    shown = client.describe_configs(resources, include_synonyms=asked.get("synonyms", False), config_filter="all")
    return {"Results": results(resources, shown, lambda result: {"Configs": list(configs(result))})}


def alter(client, asked):
    resources = [
        ConfigResource(
            ConfigResourceType(one["ResourceType"]),
            one["ResourceName"],
            {config["Name"]: (AlterConfigOp(config.get("ConfigOperation", 0)), config["Value"]) for config in one["Configs"]},
        )
        for one in asked["resources"]
    ]
    validate_only = asked.get("validate_only", False)
    shown = client.alter_configs(resources, validate_only=validate_only, raise_on_unknown=False, incremental=True)
    return {"Responses": results(resources, shown, lambda result: {} if result == "OK" else {"error": result})}


def create(client, asked):
    topics = {
        one["Name"]: {
            "num_partitions": one["NumPartitions"],
            "replication_factor": one["ReplicationFactor"],
            "configs": {config["Name"]: config["Value"] for config in one.get("Configs", [])},
        }
        for one in asked["resources"]
    }
    shown = client.create_topics(topics, validate_only=asked.get("validate_only", False), raise_errors=False)
    return {"Topics": of_topics(asked, shown["topics"])}


def delete(client, asked):
    shown = client.delete_topics([one["Name"] for one in asked["resources"]], raise_errors=False)
    return {"Responses": of_topics(asked, shown["topics"])}


def list_topics(client, asked):
    """All topics with their partitions, by the names of the definition."""
    partition = {
        "error_code": "ErrorCode", "partition_index": "PartitionIndex", "leader_id": "LeaderId",
        "replica_nodes": "ReplicaNodes", "isr_nodes": "IsrNodes",
    }
    return {
        "Topics": [
            {
                "Name": topic["name"], "ErrorCode": topic["error_code"],
                "Partitions": [{field: one[name] for name, field in partition.items()} for one in topic["partitions"]],
            }
            for topic in client.describe_topics()
        ]
    }


def list_groups(client, asked):
    fields = {"group_id": "GroupId", "protocol_type": "ProtocolType", "group_state": "GroupState", "group_type": "GroupType"}
    return {
        "Groups": [{field: one[name] for name, field in fields.items() if name in one} for one in client.list_groups()]
    }


def describe_cluster(client, asked):
    fields = {"broker_id": "NodeId", "host": "Host", "port": "Port", "rack": "Rack"}
    shown = client.describe_cluster()
    return {
        "Brokers": [{field: one[name] for name, field in fields.items()} for one in shown["brokers"]],
        "ControllerId": shown["controller_id"],
        **({"ClusterId": shown["cluster_id"]} if "cluster_id" in shown else {}),
    }


def list_offsets(client, asked):
    specs = {kafka.TopicPartition(one["Topic"], one["Partition"]): one["Timestamp"] for one in asked["resources"]}
    shown = client.list_partition_offsets(specs)
    return {
        "Responses": [
            {"Topic": one.topic, "Partition": one.partition, "Offset": shown[one].offset, "Timestamp": shown[one].timestamp}
            if one in shown else {"Topic": one.topic, "Partition": one.partition, "error": "the client returned no offset"}
            for one in specs
        ]
    }


def of_topics(asked, shown):
    """A result for each requested topic, in request order."""
    fields = {
        "error_code": "ErrorCode", "error_message": "ErrorMessage", "topic_id": "TopicId",
        "num_partitions": "NumPartitions", "replication_factor": "ReplicationFactor",
    }
    for one in asked["resources"]:
        result = {"Name": one["Name"]}
        found = next((topic for topic in shown if topic["name"] == one["Name"]), None)
        if found is None:
            result["error"] = "the client returned no result for this topic"
        for name, field in fields.items():
            if found and found.get(name) is not None:
                result[field] = str(found[name]) if name == "topic_id" else found[name]
        yield result


def results(resources, shown, fields):
    """A result for each requested resource, in request order."""
    for resource in resources:
        identity = {"ResourceType": resource.resource_type.value, "ResourceName": resource.name}
        of_type = shown.get(resource.resource_type.name.lower(), {})
        if resource.name in of_type:
            yield {**identity, **fields(of_type[resource.name])}
        else:
            yield {**identity, "error": "the client returned no result for this resource"}


def failure(error):
    if isinstance(error, IncompatibleBrokerVersion):
        return {"refused": str(error)}
    if isinstance(error, BrokerResponseError):
        return {"error": str(error), "code": error.errno}
    # A malformed response raises ValueError, KeyError or similar.
    return {"error": f"{type(error).__name__}: {error}"}


shows = ["Value", "ReadOnly", "IsSensitive", "ConfigSource", "ConfigType", "Synonyms", "Source"]
of_created = ["ErrorMessage", "TopicId", "NumPartitions", "ReplicationFactor"]
of_listed = ["ErrorCode", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes"]
serve(
    peer="kafka-python-admin",
    version=kafka.__version__,
    operations={
        "describe_configs": ({"keys": True, "synonyms": True, "shows": shows}, describe),
        "incremental_alter_configs": ({"validate_only": True, "shows": []}, alter),
        "create_topics": ({"validate_only": True, "shows": of_created}, create),
        "delete_topics": ({"shows": ["ErrorMessage", "TopicId"]}, delete),
        "list_topics": ({**LOGINS, "shows": of_listed}, list_topics),
        "list_groups": ({"shows": ["ProtocolType", "GroupState", "GroupType"]}, list_groups),
        "describe_cluster": ({"shows": ["Host", "Port", "Rack"]}, describe_cluster),
        "list_offsets": ({"shows": ["Offset", "Timestamp"]}, list_offsets),
        **kafka_python.operations(kafka.TopicPartition, failure),
    },
    connect=connect,
    close=lambda client: client.close(),
    failure=failure,
    sessions=sessions(KafkaPython(kafka)),
)
