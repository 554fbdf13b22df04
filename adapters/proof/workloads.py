"""Scripts for faults that no broker case shows by itself, such as those that `stress` and `interop` find."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import case_json
import fixture
from connection import Connection
from difference import value_at
from expectations import WHOLE, Response, error_codes, normal, select
from fixture import call
from kit.launch import Node
from kit.messages import API_VERSIONS, Malformed

RECORD = {"Value": "v"}
OFFSET_METADATA_TOO_LARGE = 12
NO_TAGS, CORRELATION_ID = b"\0", bytes(4)


def is_served(connection: Connection) -> bool:
    """A broker that has left bytes of the last request unread may wait or close, depending on those bytes."""
    return isinstance(connection.call_raw("ApiVersions", 0, b""), bytes)


def after_compressed(node: Node) -> dict[str, Any]:
    connection, topic = fixture.with_topic(node)
    fixture.produce(connection, topic, {"Codec": "gzip", "Records": [RECORD]})
    return {
        "the connection works after a gzip batch": is_served(connection),
        "the end of the log after an acknowledged gzip batch": fixture.end_offset(Connection(node.ports["port"]), topic),
    }


def after_producer_id(node: Node) -> dict[str, Any]:
    """Each broker gets its highest version, because Apache Kafka does not serve version 6 yet."""
    connection, version = Connection(node.ports["port"]), fixture.highest_versions(node)[case_json.KEYS["initproducerid"]]
    call(connection, "InitProducerId", version, {"TransactionalId": None, "TransactionTimeoutMs": 60000})
    return {"the connection works after the newest InitProducerId": is_served(connection)}


def unknown_api_versions(node: Node, version: int) -> dict[str, Any]:
    """The response to an unknown version has the format of version 0 (KIP-511)."""
    response = Connection(node.ports["port"]).call_raw("ApiVersions", version, NO_TAGS if version >= 3 else b"")
    if isinstance(response, bytes):
        try:
            response = value_at(case_json.decode_response(API_VERSIONS, 0, CORRELATION_ID + response), WHOLE)
        except Malformed:
            response = f"the bytes {response!r}"
    return {f"ApiVersions v{version}": response}


def newer_api_versions(node: Node) -> dict[str, Any]:
    return unknown_api_versions(node, 100)


def negative_api_versions(node: Node) -> dict[str, Any]:
    return unknown_api_versions(node, -1)


def max_version(api_versions: dict[str, Any], api: str) -> int:
    return select(api_versions, f"ApiKeys[ApiKey={case_json.KEYS[normal(api)]}].MaxVersion")[0]


def unadvertised_api_versions(node: Node) -> dict[str, Any]:
    """A well-formed request of version 5, which kio lacks. A broker that advertises that version gets the next number."""
    connection = Connection(node.ports["port"])
    advertised = max_version(call(connection, "ApiVersions", 0, {}), "ApiVersions")
    name_and_version, no_cluster_or_node = b"\2t\x021", b"\0\xff\xff\xff\xff"
    seen = connection.call_raw("ApiVersions", max(advertised + 1, 5), NO_TAGS + name_and_version + no_cluster_or_node + NO_TAGS)
    if isinstance(seen, bytes):
        response, error = CORRELATION_ID + seen, int.from_bytes(seen[:2], signed=True)
        seen = f"error {error}"
        with suppress(Malformed):
            if error == 0 and max_version(case_json.decode_response(API_VERSIONS, 4, response), "ApiVersions") > advertised:
                seen += ", and higher versions than before"
    return {"ApiVersions in a version that is not advertised": seen}


def transaction_version(node: Node) -> dict[str, Any]:
    """From level 2 on, clients do not add partitions to a transaction. Only Produce v12 and later do that for them (KIP-890)."""
    response = call(Connection(node.ports["port"]), "ApiVersions", 3, {"ClientSoftwareName": "proof", "ClientSoftwareVersion": "1"})
    levels = [one["MaxVersionLevel"] for one in response.get("FinalizedFeatures", []) if one["Name"] == "transaction.version"]
    produce = "with" if max_version(response, "Produce") >= 12 else "without"
    return {"transaction.version": f"{max(levels, default=0)}, {produce} Produce v12"}


def handshake_first(node: Node) -> dict[str, Any]:
    first, second = (Connection(node.ports["sasl_port"]) for _ in range(2))
    call(second, "ApiVersions", 0, {})
    call(second, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
    response = first.call("SaslHandshake", 1, {"Mechanism": "PLAIN"})
    return {"the same SaslHandshake without ApiVersions before it": value_at(response, WHOLE)}


def authorized_operations(node: Node) -> dict[str, Any]:
    response = call(Connection(node.ports["port"]), "Metadata", 8, {"IncludeClusterAuthorizedOperations": True})
    return {"ClusterAuthorizedOperations": response["ClusterAuthorizedOperations"]}


def topic_id(node: Node) -> dict[str, Any]:
    connection = Connection(node.ports["port"])
    identifier = fixture.set_up(node, connection, {"topic": {}})["topic_id"]
    response = connection.call("Fetch", 13, {"Topics": [{"TopicId": identifier, "Partitions": [{"PartitionMaxBytes": 1000}]}]})
    return {"Fetch v13 by the id from Metadata": f"the id is {'set' if identifier.strip('0-') else '0'}, {value_at(response, WHOLE)}"}


def new_group(node: Node) -> tuple[Connection, dict[str, Any]]:
    """A connection, and the request with which a member joins a new group."""
    connection = Connection(node.ports["port"])
    request = {"SessionTimeoutMs": 10000, "RebalanceTimeoutMs": 3000, "ProtocolType": "consumer", "Protocols": [{"Name": "range"}]}
    return connection, request | {"GroupId": fixture.set_up(node, connection, {"group": True})["group"]}


def join_before_sync(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    call(connection, "JoinGroup", 3, request)
    return {"JoinGroup during a rebalance": value_at(Connection(node.ports["port"]).call("JoinGroup", 3, request), WHOLE)}


def same_client_id(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    first, second = (call(one, "JoinGroup", 3, request)["MemberId"] for one in (connection, Connection(node.ports["port"])))
    return {"two members with one client id get the same member id": first == second}


def list_groups(node: Node) -> str:
    return value_at(Connection(node.ports["port"]).call("ListGroups", 0, {}), WHOLE)


def group_without_generation(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    connection.call("SyncGroup", 0, {"GroupId": request["GroupId"], "MemberId": "nobody"})
    return {"ListGroups after a SyncGroup in an unknown group": list_groups(node)}


def group_without_id(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    connection.call("JoinGroup", 3, request | {"GroupId": ""})
    return {"ListGroups after a JoinGroup with an empty group id": list_groups(node)}


def correlation_id_twice(node: Node) -> dict[str, Any]:
    connection = Connection(node.ports["port"])
    body = connection.call_raw("ListGroups", 0, b"")
    return {"the body of ListGroups v0 starts with the correlation id": body[:4] == connection.correlation_id.to_bytes(4)}


def other_protocol(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    joined = call(connection, "JoinGroup", 3, request | {"Protocols": [{"Name": "other"}]})
    return {"the protocol of a group whose only member offers `other`": joined["ProtocolName"]}


def join_with_member_id(connection: Connection, request: dict[str, Any]) -> Response:
    joined = connection.call("JoinGroup", 4, request)
    if isinstance(joined, dict) and joined["ErrorCode"] == fixture.MEMBER_ID_REQUIRED:
        return connection.call("JoinGroup", 4, request | {"MemberId": joined["MemberId"]})
    return joined


def protocol_of_empty_group(node: Node) -> dict[str, Any]:
    connection, request = new_group(node)
    member = fixture.join(connection, request["GroupId"])["member"]
    call(connection, "LeaveGroup", 0, {"GroupId": request["GroupId"], "MemberId": member})
    joined = join_with_member_id(connection, request | {"Protocols": [{"Name": "other"}]})
    return {"JoinGroup with another protocol after the last member has left": value_at(joined, WHOLE)}


def rebalance_without_member(node: Node) -> dict[str, Any]:
    """The first member neither rejoins nor leaves, so the rebalance must last until its timeout, and then remove it."""
    (connection, topic), (other_connection, request) = fixture.with_topic(node), new_group(node)
    first, start = fixture.join(connection, request["GroupId"]), time.monotonic()
    second = join_with_member_id(other_connection, request)
    if isinstance(second, str) or second["GenerationId"] <= first["generation"]:
        raise RuntimeError("a second member starts no new generation")
    when = "at once" if time.monotonic() - start < fixture.REBALANCE_TIMEOUT_MS / 1000 / 2 else "after the timeout"
    sender = {"GroupId": request["GroupId"], "GenerationIdOrMemberEpoch": first["generation"], "MemberId": first["member"]}
    commit = connection.call("OffsetCommit", 5, sender | {"Topics": [{"Name": topic, "Partitions": [{"CommittedOffset": 7}]}]})
    return {"a rebalance that a member does not join": f"it ends {when}, and that member's commit gets {value_at(commit, WHOLE)}"}


def concurrent_batches(node: Node) -> dict[str, Any]:
    (_, topic), size = fixture.with_topic(node), 50

    def produce(_: int) -> int:
        return fixture.produce(Connection(node.ports["port"]), topic, {"Records": [RECORD] * size})

    with ThreadPoolExecutor(4) as producers:
        offsets = list(producers.map(produce, range(40)))
    return {"concurrent batches get offsets that overlap": any(offset % size for offset in offsets)}


class TransactionalProducer:
    def __init__(self, node: Node) -> None:
        self.connection = Connection(node.ports["port"])
        self.name = fixture.set_up(node, self.connection, {"transaction": True})["transaction"]
        started = call(self.connection, "InitProducerId", 0, {"TransactionalId": self.name, "TransactionTimeoutMs": 60000})
        self.ids = {"TransactionalId": self.name, "ProducerId": started["ProducerId"], "ProducerEpoch": started["ProducerEpoch"]}

    def add(self, *topics: str) -> None:
        fields = self.ids | {"Topics": [{"Name": topic, "Partitions": [0]} for topic in topics]}
        call(self.connection, "AddPartitionsToTxn", 0, {f"V3AndBelow{name}": value for name, value in fields.items()})

    def write(self, topic: str, sequence: int = 0) -> int:
        batch = self.ids | {"IsTransactional": True, "BaseSequence": sequence, "Records": [RECORD]}
        return fixture.produce(self.connection, topic, batch, self.name)

    def end(self, commits: bool) -> int:
        return max(error_codes(self.connection.call("EndTxn", 0, self.ids | {"Committed": commits})))

    def is_committed(self, topic: str, offset: int) -> bool:
        """Waits up to a second for the marker."""
        topics = [{"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}]
        for _ in range(10):
            result = call(self.connection, "Fetch", 11, {"IsolationLevel": 1, "Topics": topics})["Responses"][0]["Partitions"][0]
            if result["LastStableOffset"] > offset:
                return all(aborted["FirstOffset"] != offset for aborted in result["AbortedTransactions"] or [])
            time.sleep(0.1)
        return False


def after_an_abort(node: Node) -> tuple[TransactionalProducer, str]:
    """A producer, and a new topic in which it has aborted a record."""
    producer, (_, topic) = TransactionalProducer(node), fixture.with_topic(node)
    producer.add(topic)
    producer.write(topic)
    producer.end(commits=False)
    return producer, topic


def unused_partition(node: Node) -> dict[str, Any]:
    """A broker may end the partitions of a transaction in random order, so this tries until the record is committed."""
    for _ in range(20):
        (producer, unused), (_connection, topic) = after_an_abort(node), fixture.with_topic(node)
        producer.add(topic, unused)
        offset, error = producer.write(topic), producer.end(commits=True)
        if is_committed := producer.is_committed(topic, offset):
            break
    return {"a commit with an unused partition": f"error {error}, and its record is {'committed' if is_committed else 'hidden'}"}


def late_commit(node: Node) -> dict[str, Any]:
    """An old commit arrives between AddPartitionsToTxn and Produce. If the broker accepts it, a new transaction starts."""
    producer, topic = after_an_abort(node)
    producer.add(topic)
    if (late := producer.end(commits=True)) == 0:
        producer.add(topic)
    offset, error = producer.write(topic, sequence=1), producer.end(commits=True)
    state = "committed" if producer.is_committed(topic, offset) else "hidden"
    return {"a late commit, a record and its commit": f"errors {late} and {error}, and the record is {state}"}


def offset_beside_refused_one(node: Node) -> dict[str, Any]:
    """A coordinator may apply offsets in the order of a hash table, and stop at a refused one. So this tries both orders."""
    topics, offsets = [fixture.with_topic(node)[1] for _ in range(2)], []
    for refused, accepted in topics, topics[::-1]:
        producer, (connection, join) = TransactionalProducer(node), new_group(node)
        ids, metadata = producer.ids | {"GroupId": join["GroupId"]}, {refused: "m" * 5000, accepted: ""}
        call(connection, "AddOffsetsToTxn", 0, ids)
        commits = [{"Name": name, "Partitions": [{"CommittedOffset": 7, "CommittedMetadata": metadata[name]}]} for name in topics]
        call(connection, "TxnOffsetCommit", 0, ids | {"Topics": commits}, OFFSET_METADATA_TOO_LARGE)
        call(connection, "EndTxn", 0, ids | {"Committed": True})
        time.sleep(5)
        request = ids | {"Topics": [{"Name": accepted, "PartitionIndexes": [0]}], "RequireStable": True}
        offsets.append(call(connection, "OffsetFetch", 7, request)["Topics"][0]["Partitions"][0]["CommittedOffset"])
    return {"the accepted offset of a committed transaction": min(offsets)}


def sequence_wrap(node: Node) -> dict[str, Any]:
    """The largest sequence number is followed by 0, in a log that already has a record."""
    connection, topic = fixture.with_topic(node)
    fixture.produce(connection, topic, {"Records": [RECORD]})
    producer = call(connection, "InitProducerId", 1, {"TransactionalId": None, "TransactionTimeoutMs": 60000})["ProducerId"]
    batch = {"ProducerId": producer, "ProducerEpoch": 0, "Records": [RECORD]}
    fixture.produce(connection, topic, batch | {"BaseSequence": 2**31 - 1})
    topics = [{"Name": topic, "PartitionData": [{"Records": [batch | {"BaseSequence": 0}]}]}]
    response = connection.call("Produce", 7, {"Acks": -1, "TimeoutMs": 30000, "TopicData": topics})
    return {"sequence 0 after the largest": value_at(response, WHOLE)}


def pipelined_join(node: Node) -> dict[str, Any]:
    """A broker answers the requests of a connection in their order."""
    connection = Connection(node.ports["port"])
    group = fixture.set_up(node, connection, {"group": True})["group"]
    request = {"GroupId": group, "SessionTimeoutMs": 6000, "RebalanceTimeoutMs": 6000, "ProtocolType": "consumer"}
    request["Protocols"] = [{"Name": "range", "Metadata": {"subscription": []}}]
    join = connection.send(case_json.KEYS["joingroup"], 3, request)
    connection.send(case_json.KEYS["metadata"], 1, {"Topics": []})
    return {"the first response is that to JoinGroup": isinstance(connection.receive(join, 30), dict)}


def end_of_missing_topic(node: Node) -> dict[str, Any]:
    topics = [{"Name": "missing", "Partitions": [{"Timestamp": -1}]}]
    response = Connection(node.ports["port"]).call("ListOffsets", 2, {"ReplicaId": -1, "Topics": topics})
    return {"the end of a missing topic": value_at(response, WHOLE)}


def watermark_after_write(node: Node) -> dict[str, Any]:
    """A consumer reads the log after each of two writes."""
    connection, topic = fixture.with_topic(node)
    for offset in range(2):
        fixture.produce(connection, topic, {"Records": [RECORD]})
        topics = [{"Topic": topic, "Partitions": [{"FetchOffset": offset + 1, "PartitionMaxBytes": 1 << 20}]}]
        fetched = call(connection, "Fetch", 7, {"ReplicaId": -1, "MaxWaitMs": 0, "SessionEpoch": -1, "Topics": topics})
    return {"the high watermark after two writes": fetched["Responses"][0]["Partitions"][0]["HighWatermark"]}


def room_for_one_batch(node: Node) -> dict[str, Any]:
    """Two logs have a record each, and the fetch has room for one byte."""
    connection, first = fixture.with_topic(node)
    names = first, fixture.with_topic(node)[1]
    for name in names:
        fixture.produce(connection, name, {"Records": [RECORD]})
    topics = [{"Topic": name, "Partitions": [{"FetchOffset": 0, "PartitionMaxBytes": 1 << 20}]} for name in names]
    request = {"ReplicaId": -1, "MaxWaitMs": 2000, "MinBytes": 1, "MaxBytes": 1, "SessionEpoch": -1, "Topics": topics}
    fetched = call(connection, "Fetch", 7, request)
    return {"partitions with records": sum(bool(topic["Partitions"][0]["Records"]) for topic in fetched["Responses"])}


def offset_without_epoch(node: Node) -> dict[str, Any]:
    connection, topic = fixture.with_topic(node)
    ids = {"GroupId": fixture.set_up(node, connection, {"group": True})["group"]}
    member = fixture.join(connection, ids["GroupId"])
    commit = {"GenerationIdOrMemberEpoch": member["generation"], "MemberId": member["member"]}
    call(connection, "OffsetCommit", 2, ids | commit | {"Topics": [{"Name": topic, "Partitions": [{"CommittedOffset": 1}]}]})
    fetched = call(connection, "OffsetFetch", 5, ids | {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
    return {"the leader epoch of an offset without one": fetched["Topics"][0]["Partitions"][0]["CommittedLeaderEpoch"]}


def commit_of_stranger(node: Node) -> dict[str, Any]:
    """The group has a member, so it refuses a commit without a member id."""
    topic, connection = fixture.with_topic(node)[1], Connection(node.ports["port"])
    group = fixture.set_up(node, connection, {"group": True})["group"]
    fixture.join(connection, group)
    request = {"GroupId": group, "GenerationIdOrMemberEpoch": -1, "Topics": [{"Name": topic, "Partitions": [{"CommittedOffset": 1}]}]}
    return {"a commit without a member id": value_at(connection.call("OffsetCommit", 2, request), WHOLE)}


def end_after_higher_epoch(node: Node) -> dict[str, Any]:
    """The broker has refused an EndTxn with an epoch that it never gave out."""
    topic, producer = fixture.with_topic(node)[1], TransactionalProducer(node)
    producer.add(topic)
    producer.write(topic)
    producer.connection.call("EndTxn", 0, producer.ids | {"ProducerEpoch": 99, "Committed": True})
    time.sleep(10)
    return {"the error of the owner's commit, ten seconds later": producer.end(commits=True)}


def huge_batch(node: Node) -> dict[str, Any]:
    connection = Connection(node.ports["port"])
    topic = fixture.set_up(node, connection, {"topic": {"max.message.bytes": "2000000"}})["topic"]
    topics = [{"Name": topic, "PartitionData": [{"Records": [{"Records": [{"Value": "v" * 1_100_000}]}]}]}]
    return {"a batch of 1.1 MB": value_at(connection.call("Produce", 7, {"Acks": -1, "TimeoutMs": 30000, "TopicData": topics}), WHOLE)}


SCRIPTS = {
    "huge-batch": huge_batch,
    "end-after-higher-epoch": end_after_higher_epoch,
    "end-of-missing-topic": end_of_missing_topic,
    "watermark-after-write": watermark_after_write,
    "room-for-one-batch": room_for_one_batch,
    "offset-without-epoch": offset_without_epoch,
    "commit-of-stranger": commit_of_stranger,
    "sequence-wrap": sequence_wrap,
    "pipelined-join": pipelined_join,
    "after-compressed": after_compressed,
    "after-producer-id": after_producer_id,
    "newer-api-versions": newer_api_versions,
    "negative-api-versions": negative_api_versions,
    "unadvertised-api-versions": unadvertised_api_versions,
    "transaction-version": transaction_version,
    "handshake-first": handshake_first,
    "authorized-operations": authorized_operations,
    "topic-id": topic_id,
    "join-before-sync": join_before_sync,
    "same-client-id": same_client_id,
    "group-without-generation": group_without_generation,
    "group-without-id": group_without_id,
    "correlation-id-twice": correlation_id_twice,
    "other-protocol": other_protocol,
    "protocol-of-empty-group": protocol_of_empty_group,
    "rebalance-without-member": rebalance_without_member,
    "concurrent-batches": concurrent_batches,
    "unused-partition": unused_partition,
    "late-commit": late_commit,
    "offset-beside-refused-one": offset_beside_refused_one,
}
