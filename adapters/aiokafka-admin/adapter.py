"""The adapter protocol over the clients of aiokafka and of kafka-python 2, whose interface aiokafka took over.

The argument is the package. Both return most responses unchanged, but with their own field names.
"""

import asyncio
import importlib
import importlib.metadata
import importlib.util
import inspect
import pathlib
import sys
import threading

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
import kafka_python
from client import LOGINS, Unsupported, in_order, serve
from kafka_python_sessions import Aiokafka, KafkaPython, sessions

PACKAGE = sys.argv[1]
package = importlib.import_module(PACKAGE)
# Early releases of aiokafka have no admin client.
admin = importlib.util.find_spec(PACKAGE + ".admin") and importlib.import_module(PACKAGE + ".admin")
errors = importlib.import_module(PACKAGE + ".errors")

NAMES = {
    "config_entries": "Configs", "config_name": "Name", "config_names": "Name", "config_value": "Value",
    "config_synonyms": "Synonyms", "topic": "Name", "partition": "PartitionIndex", "leader": "LeaderId",
    "replicas": "ReplicaNodes", "isr": "IsrNodes",
}


def named(shown, within=None):
    """Converts the library's result to the definition's field names."""
    if isinstance(shown, dict):
        names = {**NAMES, "config_source": "Source"} if within == "Synonyms" else NAMES
        of = lambda name: names.get(name) or "".join(word.capitalize() for word in name.split("_"))
        # The library returns authorized operations as names.
        return {of(name): named(value, of(name)) for name, value in shown.items() if name != "authorized_operations"}
    return [named(one, within) for one in shown] if isinstance(shown, (list, tuple)) else shown


def resource(one, configs):
    try:
        return admin.config_resource.ConfigResource(admin.config_resource.ConfigResourceType(one["ResourceType"]), one["ResourceName"], configs)
    except ValueError as error:
        raise Unsupported(str(error)) from error


def describe(client, asked):
    if any(one.get("ConfigurationKeys") == [] for one in asked["resources"]):
        raise Unsupported("an empty list of keys means all configs")
    resources = [resource(one, dict.fromkeys(one.get("ConfigurationKeys") or [])) for one in asked["resources"]]
    answers = call(client.describe_configs(resources, include_synonyms=asked.get("synonyms", False)))
    return {"Results": in_order(asked, [one for answer in answers for one in named(answer.to_object()["resources"])])}


def alter(client, asked):
    resources = [resource(one, {config["Name"]: config["Value"] for config in one["Configs"]}) for one in asked["resources"]]
    answers = call(client.alter_configs(resources))
    # kafka-python returns one response, aiokafka a list.
    answers = answers if isinstance(answers, list) else [answers]
    return {"Responses": in_order(asked, [one for answer in answers for one in named(answer.to_object()["resources"])])}


def create(client, asked):
    topics = [
        admin.NewTopic(
            one["Name"], one["NumPartitions"], one["ReplicationFactor"],
            topic_configs={config["Name"]: config["Value"] for config in one.get("Configs", [])},
        )
        for one in asked["resources"]
    ]
    answer = call(client.create_topics(topics, validate_only=asked.get("validate_only", False)))
    return {"Topics": in_order(asked, named(answer.to_object()["topic_errors"]))}


def delete(client, asked):
    answer = call(client.delete_topics([one["Name"] for one in asked["resources"]]))
    return {"Responses": in_order(asked, named(answer.to_object()["topic_error_codes"]))}


def list_topics(client, asked):
    return {"Topics": named(call(client.describe_topics()))}


def describe_cluster(client, asked):
    shown = call(client.describe_cluster())
    return {
        "Brokers": named(shown["brokers"]), "ControllerId": shown["controller_id"],
        **({"ClusterId": shown["cluster_id"]} if "cluster_id" in shown else {}),
    }


def list_groups(client, asked):
    return {"Groups": [{"GroupId": group, "ProtocolType": kind} for group, kind in call(client.list_consumer_groups())]}


def list_offsets(consumer, asked):
    """Asks a consumer: the admin client has no such call."""
    offsets = {}
    for one in asked["resources"]:
        partition, time = package.TopicPartition(one["Topic"], one["Partition"]), one["Timestamp"]
        if time < -2:
            raise Unsupported("the client supports only latest, earliest and timestamps")
        offsets.setdefault(min(time, 0) or "time", {})[partition] = time
    shown = {}
    for kind, partitions in offsets.items():
        if kind == "time":
            found = wait(consumer.offsets_for_times, partitions)
            # The library returns None if there is no offset.
            shown.update({one: -1 if offset is None else offset.offset for one, offset in found.items()})
        else:
            shown.update(wait(consumer.end_offsets if kind == -1 else consumer.beginning_offsets, list(partitions)))
    partitions = [(one["Topic"], one["Partition"]) for one in asked["resources"]]
    return {
        "Responses": [
            {"Topic": topic, "Partition": number, "Offset": shown[package.TopicPartition(topic, number)]}
            for topic, number in partitions
        ]
    }


def failure(error):
    # aiokafka raises NotImplementedError for versions that it does not support.
    if isinstance(error, (getattr(errors, "IncompatibleBrokerVersion", ()), NotImplementedError)):
        return {"refused": str(error)}
    if isinstance(error, errors.BrokerResponseError):
        return {"error": str(error), "code": error.errno}
    return {"error": f"{type(error).__name__}: {error}"}


if PACKAGE == "aiokafka":
    from aiokafka.helpers import create_ssl_context

    # The library's tasks keep running between calls, as in any application.
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()

    def call(coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, loop).result()

    async def on_loop(function, *given, **named):
        value = function(*given, **named)
        return await value if inspect.isawaitable(value) else value

    async def start(asked):
        settings = kafka_python.settings(asked)
        if "ssl_cafile" in settings:
            # aiokafka needs an SSL context, and has a helper to create one.
            settings["ssl_context"] = create_ssl_context(cafile=settings.pop("ssl_cafile"))
        consumer = package.AIOKafkaConsumer
        kinds = {"produce": package.AIOKafkaProducer, "consume": consumer, "list_offsets": consumer}
        client = (kinds.get(asked["op"]) or admin.AIOKafkaAdminClient)(**settings)
        try:
            await client.start()
        except BaseException:
            await stop(client)
            raise
        return client

    async def stop(client):
        await (client.stop() if hasattr(client, "stop") else client.close())

    def connect(asked):
        return call(start(asked))

    def close(client):
        call(stop(client))

    def wait(function, *given, **named):
        return call(on_loop(function, *given, **named))

    records = kafka_python.operations(package.TopicPartition, failure, kafka_python.send_aio, "getmany", wait)
    library = Aiokafka(package, loop, wait)
else:

    def call(value):
        return value

    def wait(function, *given):
        return function(*given)

    def connect(asked):
        limit = asked["timeout_ms"]
        if asked["op"] in ("produce", "consume", "list_offsets"):
            # In a group, the library requires a request timeout above the 10-second session timeout.
            in_request = max(limit, 10_001) if "group" in asked else limit
            return kafka_python.connect(asked, package, api_version_auto_timeout_ms=limit, request_timeout_ms=in_request)
        # After a lost connection, the next call fails, hangs or works, depending on timing. With these settings it
        # fails.
        times = {"retry_backoff_ms": 10_000, "reconnect_backoff_ms": 0, "reconnect_backoff_max_ms": 0}
        return admin.KafkaAdminClient(**kafka_python.settings(asked), **times, api_version_auto_timeout_ms=limit)

    def close(client):
        client.close()

    records = kafka_python.operations(package.TopicPartition, failure)
    library = KafkaPython(package)


shows = ["ErrorMessage", "Value", "ReadOnly", "IsDefault", "ConfigSource", "IsSensitive", "Synonyms", "Source"]
of_topics = ["ErrorCode", "IsInternal", "Partitions", "PartitionIndex", "LeaderId", "ReplicaNodes", "IsrNodes"]
of_admin = {
    "describe_configs": ({"keys": True, "synonyms": True, "shows": shows}, describe),
    "alter_configs": ({"shows": ["ErrorMessage"]}, alter),
    "create_topics": ({"validate_only": True, "shows": ["ErrorMessage"]}, create),
    "delete_topics": ({"shows": []}, delete),
    "list_topics": ({**LOGINS, "shows": of_topics}, list_topics),
    "list_groups": ({"shows": ["ProtocolType"]}, list_groups),
    "describe_cluster": ({"shows": ["Host", "Port", "Rack"]}, describe_cluster),
}
serve(
    peer={"aiokafka": "aiokafka-admin", "kafka": "kafka-python-2-admin"}[PACKAGE],
    version=importlib.metadata.version({"kafka": "kafka-python"}.get(PACKAGE, PACKAGE)),
    operations={
        **(of_admin if admin else {}),
        "list_offsets": ({"shows": ["Offset"]}, list_offsets),
        **records,
    },
    connect=connect,
    close=close,
    failure=failure,
    sessions=sessions(library),
)
