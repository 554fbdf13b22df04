"""Makes up the response to a request that the broker has not seen."""

from typing import Any

from kit.messages import API_VERSIONS, Field, Message, Struct
from kit.schemas import named

# The fields of a request that a field of its response repeats, beside that of the same name.
REPEATS = {
    "Responses": ("TopicData", "Topics"),
    "PartitionResponses": ("PartitionData",),
    "Partitions": ("PartitionIndexes",),
    "PartitionIndex": ("Partition",),
    "Coordinators": ("CoordinatorKeys",),
    "ResultsByTopicV3AndBelow": ("V3AndBelowTopics",),
    "ResultsByPartition": ("Partitions",),
}
# What a response has if it has nothing to say, where that is not the default of the definition.
FILLERS = {"Records": b"", "HeartbeatIntervalMs": 300, "BaseOffset": -1, "CommittedOffset": -1, "GenerationId": -1, "NodeId": -1, "Port": -1}


def answer(request: Message, code: int) -> Message:
    """The response has a result with this error code for each item of the request."""
    definition = named(request.definition.api, is_request=False)
    has_tags = request.version in definition.flexible and definition.key != API_VERSIONS
    header = request.header[4:8] + b"\0" * has_tags
    return Message(definition, request.version, header, result(definition.fields, request.body, code))


def result(fields: tuple[Field, ...], item: Any, code: int) -> Struct:
    """An item that is no struct, such as the index of a partition, goes to the first field."""
    asked = item if isinstance(item, dict) else {fields[0].name: item}
    value: Struct = {}
    for field in fields:
        repeated = next((asked[name] for name in (field.name, *REPEATS.get(field.name, ())) if name in asked), None)
        if field.name.endswith("ErrorCode") and field.tag is None:
            value[field.name] = code
        elif repeated is not None:
            value[field.name] = [result(field.fields, one, code) for one in repeated] if field.fields else repeated
        elif field.name in FILLERS:
            value[field.name] = FILLERS[field.name]
    return value
