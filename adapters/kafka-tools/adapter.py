"""Speaks the adapter protocol for Kafka's command-line tools: a process for each operation, as its users start them."""

import pathlib
import re
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).parents[1] / "python-client"))
from client import Unsupported, serve, to_bytes

VERSION, JARS = sys.argv[1:]
# Kafka 4 moved two of the tools.
IS_OLD = VERSION.startswith("3.")
TOPICS = "org.apache.kafka.tools.TopicCommand"
CONFIGS = "kafka.admin.ConfigCommand" if IS_OLD else "org.apache.kafka.tools.ConfigCommand"
GROUPS = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
PRODUCER = "kafka.tools.ConsoleProducer" if IS_OLD else "org.apache.kafka.tools.ConsoleProducer"
CONSUMER = "org.apache.kafka.tools.consumer.ConsoleConsumer"
# It also renamed options, and the tools warn that the old ones are deprecated.
FORMATTER, READER, SETTING = ("--property", "--property", "--producer-property") if IS_OLD else ("--formatter-property", "--reader-property", "--command-property")

JAVA = (
    "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", JARS,
)
ENTITIES = {2: "topics", 4: "brokers", 8: "broker-loggers", 16: "client-metrics", 32: "groups"}
NULL = "<null>"


class Failed(Exception):
    """The error message of a tool that failed."""


def tool(name, asked, *arguments, given=b""):
    """Runs a tool. Returns its output and whether it failed."""
    command = [*JAVA, name, "--bootstrap-server", asked["bootstrap"], *map(str, arguments)]
    done = subprocess.run(command, input=given, capture_output=True)
    error = re.search(r"^.*\b(ERROR|Exception|Error)\b.*", done.stderr.decode(), re.MULTILINE)
    return done.stdout.decode(), error and error[0] or done.returncode and (done.stderr or done.stdout).decode().strip()


def manage(name, asked, *arguments):
    """Runs a tool that uses the admin client, and returns its output. The timeouts are admin client settings."""
    limits = "".join(f"{limit}.timeout.ms={asked['timeout_ms']}\n" for limit in ("request", "default.api"))
    shown, error = tool(name, asked, "--command-config", "/dev/stdin", *arguments, given=limits.encode())
    if error:
        raise Failed(error)
    return shown


def each(results, identity, ask):
    """Builds an operation for a tool that accepts one resource at a time."""

    def perform(_, asked):
        def one(resource):
            shown = {field: resource[field] for field in identity}
            try:
                return {**shown, **(ask(asked, resource) or {})}
            except Failed as error:
                return {**shown, "error": str(error)}

        return {results: [one(resource) for resource in asked["resources"]]}

    return perform


def create(asked, topic):
    counts = {"--partitions": topic["NumPartitions"], "--replication-factor": topic["ReplicationFactor"]}
    options = [text for option, count in counts.items() if count >= 0 for text in (option, count)]
    configs = [text for one in topic.get("Configs", []) for text in ("--config", f"{one['Name']}={one['Value']}")]
    manage(TOPICS, asked, "--create", "--topic", topic["Name"], *options, *configs)


def delete(asked, topic):
    manage(TOPICS, asked, "--delete", "--topic", topic["Name"])


def entity(resource):
    if resource["ResourceType"] not in ENTITIES:
        raise Unsupported(f"no resource of type {resource['ResourceType']}")
    return "--entity-type", ENTITIES[resource["ResourceType"]], "--entity-name", resource["ResourceName"]


def describe(asked, resource):
    shown = manage(CONFIGS, asked, "--describe", "--all", *entity(resource))
    configs = re.findall(r"^  ([^=\s]+)=(.*) sensitive=(true|false) synonyms=", shown, re.MULTILINE)
    return {"Configs": [{"Name": name, "Value": value, "IsSensitive": flag == "true"} for name, value, flag in configs]}


def alter(asked, resource):
    sets = [f"{one['Name']}=[{one['Value']}]" for one in resource["Configs"] if one["ConfigOperation"] == 0]
    deletes = [one["Name"] for one in resource["Configs"] if one["ConfigOperation"] == 1]
    if len(sets) + len(deletes) < len(resource["Configs"]):
        raise Unsupported("kafka-configs can only set and delete")
    options = [("--add-config", ",".join(sets)), ("--delete-config", ",".join(deletes))]
    manage(CONFIGS, asked, "--alter", *entity(resource), *(text for option in options if option[1] for text in option))


def produce(_, asked):
    properties = {"parse.key": "true", "parse.headers": "true", "null.marker": NULL}
    settings = {"enable.idempotence": str(asked.get("idempotent", False)).lower(), "acks": "all", "max.block.ms": asked["timeout_ms"]}
    options = [text for one in properties.items() for text in (READER, "=".join(one))]
    options += [text for name, value in settings.items() for text in (SETTING, f"{name}={value}")]
    options += ["--compression-codec", asked["codec"]] if "codec" in asked else []
    results = []
    for one in asked["resources"]:
        if one["Partition"] != 0:
            raise Unsupported("kafka-console-producer cannot choose a partition")
        lines = b""
        for record in one["Records"]:
            headers = [header["Key"].encode() + b":" + to_bytes(header["Value"]) for header in record.get("Headers", [])]
            columns = [b",".join(headers) or None, to_bytes(record.get("Key")), to_bytes(record.get("Value"))]
            lines += b"\t".join(NULL.encode() if column is None else column for column in columns) + b"\n"
        _, error = tool(PRODUCER, asked, "--topic", one["Topic"], *options, given=lines)
        results.append({"Topic": one["Topic"], "Partition": 0, **({"error": error} if error else {})})
    return {"Responses": results}


def consume(_, asked):
    properties = [f"print.{column}=true" for column in ("timestamp", "partition", "offset", "headers", "key")]
    options = [text for one in (*properties, f"null.literal={NULL}") for text in (FORMATTER, one)]
    options += ["--isolation-level", "read_committed"] if asked.get("read_committed") else []
    if len(asked["resources"]) != 1:
        raise Unsupported("kafka-console-consumer reads one topic, or one partition")
    [one] = asked["resources"]
    where = ["--group", asked["group"], "--from-beginning"] if "group" in asked else ["--partition", one["Partition"], "--offset", one["Offset"]]
    limits = ["--max-messages", asked.get("count", 1_000_000), "--timeout-ms", asked["timeout_ms"]]
    shown, error = tool(CONSUMER, asked, "--topic", one["Topic"], *where, *limits, *options)
    results = {} if "group" in asked else {one["Partition"]: []}
    for line in shown.splitlines():
        time, partition, offset, headers, key, value = line.split("\t", 5)
        headers = [] if headers == "NO_HEADERS" else [header.split(":", 1) for header in headers.split(",")]
        results.setdefault(int(partition.split(":")[1]), []).append({
            "Offset": int(offset.split(":")[1]), "Timestamp": int(time.split(":")[1]),
            "Key": None if key == NULL else key, "Value": None if value == NULL else value,
            "Headers": [{"Key": name, "Value": None if text == NULL else text} for name, text in headers],
        })
    if error and not shown:
        raise Failed(error)
    return {"Responses": [{"Topic": one["Topic"], "Partition": partition, "Records": records} for partition, records in results.items()]}


def names(command, results, field):
    return lambda _, asked: {results: [{field: name} for name in manage(command, asked, "--list").split()]}


CODECS = dict.fromkeys(("gzip", "snappy", "lz4", "zstd", "idempotent", "headers"), True)
serve(
    "kafka-tools", VERSION,
    {
        "create_topics": ({"shows": []}, each("Topics", ["Name"], create)),
        "delete_topics": ({"shows": []}, each("Responses", ["Name"], delete)),
        "list_topics": ({"shows": []}, names(TOPICS, "Topics", "Name")),
        "list_groups": ({"shows": []}, names(GROUPS, "Groups", "GroupId")),
        "describe_configs": ({"shows": ["Value", "IsSensitive"]}, each("Results", ["ResourceType", "ResourceName"], describe)),
        "incremental_alter_configs": ({}, each("Responses", ["ResourceType", "ResourceName"], alter)),
        "produce": (CODECS, produce),
        "consume": ({"read_committed": True, "group": True, "shows": ["Timestamp", "Headers"]}, consume),
    },
    lambda _: None, lambda _: None, lambda error: {"error": str(error)},
)
