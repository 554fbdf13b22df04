"""Shows faults of clients without the suite: a broker sends fixed bytes to a client's adapter.

`broker.py FAULT COMMAND...`, where FAULT is a function below and COMMAND starts an adapter. It prints each request of the API
that the fault is about, in hex after its client id, and then the results of two calls. `broker.py ends FAULT COMMAND...`
shows whether some response of that form kills the process.

The control runs first: the same call without the fault. `broker.py control FAULT COMMAND...` prints only that run.
"""

import concurrent.futures
import contextlib
import io
import json
import os
import socket
import ssl
import struct
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

import control
from kit import batches

TOPIC = {"ResourceType": 2, "ResourceName": "t"}
CERTIFICATES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../certificates")
PLAIN = {3: (1, 1), 16: (0, 0), 18: (0, 1), 19: (0, 0), 20: (0, 0), 32: (1, 1), 33: (0, 0)}


def apis():
    return [(key, versions) for key, versions in PLAIN.items() if isinstance(key, int)]


def int8(number):
    return struct.pack(">b", number)


def int16(number):
    return struct.pack(">h", number)


def int32(number):
    return struct.pack(">i", number)


def int64(number):
    return struct.pack(">q", number)


def text(value):
    return int16(-1) if value is None else int16(len(value)) + value.encode()


def array(*elements):
    return int32(len(elements)) + b"".join(elements)


def resource(code, name, *configs):
    """A result of DescribeConfigs 1, or of AlterConfigs if there are no configs."""
    return int16(code) + text(None) + int8(2) + text(name) + (array(*configs) if configs else b"")


def config(name, value):
    return text(name) + text(value) + b"\0" + int8(5) + b"\0" + array()


def null_value():
    """A config without a value."""
    return 32, int32(0) + array(resource(0, "t", config("k", None))), {"op": "describe_configs", "resources": [TOPIC]}


def no_configs():
    """A topic without configs."""
    return 32, int32(0) + array(resource(0, "t") + array()), {"op": "describe_configs", "resources": [TOPIC]}


def synonyms():
    """Synonyms are asked for. The last byte of the request says so."""
    asked = {"op": "describe_configs", "resources": [TOPIC], "synonyms": True}
    return 32, int32(0) + array(resource(0, "t", config("k", "v"))), asked


def empty_value():
    """A config is set to an empty string."""
    asked = {"op": "alter_configs", "resources": [{**TOPIC, "Configs": [{"Name": "k", "Value": ""}]}]}
    return 33, int32(0) + array(resource(0, "t")), asked


def one_bad():
    """One of two topics exists already."""
    topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in ("a", "b")]
    return 19, array(text("a") + int16(0), text("b") + int16(36)), {"op": "create_topics", "resources": topics}


def no_result():
    """The response has no result for the topic."""
    return 20, array(), {"op": "delete_topics", "resources": [{"Name": "t"}]}


def no_groups():
    """The broker rejects ListGroups with error 31."""
    return 16, int16(31) + array(), {"op": "list_groups"}


def many_groups():
    """ListGroups 3 claims 2^31 - 1 groups but contains none."""
    PLAIN[16] = (3, 3)
    return 16, b"\0" + int32(0) + int16(0) + b"\x80\x80\x80\x80\x08\0", {"op": "list_groups"}


def short():
    """The length of the last string exceeds the input."""
    return 33, int32(0) + array(int16(0) + text(None) + int8(2) + int16(100) + b"t"), {
        "op": "alter_configs", "resources": [{**TOPIC, "Configs": [{"Name": "k", "Value": "v"}]}],
    }


def no_leader():
    """A partition without a leader: its number is -1, and its error 5."""
    return 3, array(int16(0) + text("t") + b"\0" + array(int16(5) + int32(0) + int32(-1) + array() + array())), {
        "op": "list_topics",
    }


def one_bad_config():
    """One of two topics does not exist."""
    asked = {"op": "describe_configs", "resources": [TOPIC, {**TOPIC, "ResourceName": "bad"}]}
    return 32, int32(0) + array(resource(0, "t", config("k", "v")), resource(3, "bad") + array()), asked


def short_config():
    """The response ends after the name of a config."""
    return 32, int32(0) + int32(1) + resource(0, "t") + int32(1) + text("k"), null_value()[2]


def bad_topic():
    """One of two topics has no leader: error 5."""
    topics = [int16(code) + text(name) + b"\0" + array() for code, name in ((0, "good"), (5, "bad"))]
    return 3, array(*topics), {"op": "list_topics"}


def all_topics():
    """All topics in version 12 of Metadata: an empty list of them, three or four flags, and no tagged fields."""
    PLAIN[3] = (12, 12)
    return 3, array(), {"op": "list_topics"}


def cluster():
    """The cluster in version 13 of Metadata."""
    PLAIN[3] = (13, 13)
    return 3, range(30), {"op": "list_topics"}


def tls():
    """A correct exchange over TLS. Session tickets follow the handshake, as usual in TLS 1.3."""
    PLAIN.update({"tls": True, "calls": 30})
    return 3, array(), {"op": "list_topics", "tls": {"ca": os.path.join(CERTIFICATES, "ca.pem")}}


def refused_list():
    """Metadata 13 with top-level error 129, and therefore no topics."""
    PLAIN[3] = (13, 13)
    return 3, array(), {"op": "list_topics"}


def first_api_versions():
    """A broker that has version 0 of ApiVersions only."""
    PLAIN[18] = (0, 0)
    return null_value()


def empty_list():
    """The same, and its error 35 comes with an empty list."""
    PLAIN["listed"] = array()
    return first_api_versions()


def tag_size():
    """DescribeConfigs 4 ends with a tagged field that claims 2^32 - 1 bytes but has none."""
    PLAIN[32] = (4, 4)
    result = b"\0\0\0\2\2t\1\0"
    return 32, b"\0" + int32(0) + b"\2" + result + b"\1\x09\xff\xff\xff\xff\x0f", {"op": "describe_configs", "resources": [TOPIC]}


def first_cluster():
    """Version 0 of DescribeCluster."""
    PLAIN[60] = (0, 0)
    broker = int32(1) + b"\x0a127.0.0.1" + int32(9092) + b"\0\0"
    return 60, b"\0" + int32(0) + int16(0) + b"\0\2c" + int32(1) + b"\2" + broker + int32(0) + b"\0", {"op": "describe_cluster"}


def header_tags():
    """A header with a tagged field that nobody knows. DescribeConfigs 4."""
    PLAIN[32] = (4, 4)
    header, result = b"\x01\x02\x01\x00", b"\0\0\0\x02\x02t\x01\0"
    return 32, header + int32(0) + b"\x02" + result + b"\0", {"op": "describe_configs", "resources": [TOPIC]}


def message():
    """A result without an error that has a message nevertheless."""
    result = int16(0) + text("fine") + int8(2) + text("t") + array(config("k", "v"))
    return 32, int32(0) + array(result), {"op": "describe_configs", "resources": [TOPIC]}


def first_version():
    """DescribeConfigs 0, where a byte says that the value is the default."""
    PLAIN[32] = (0, 0)
    result = resource(0, "t") + array(text("k") + text("v") + b"\0\1\0")
    return 32, int32(0) + array(result), {"op": "describe_configs", "resources": [TOPIC]}


def versions():
    """A correct list of the supported versions."""
    return 18, int16(0) + array(*(int16(one) + int16(0) + int16(1) for one, _ in apis())), null_value()[2]


def newer_only():
    """The broker has versions 100 to 101 of DescribeConfigs, and no other."""
    PLAIN[32] = (100, 101)
    return 32, b"", {"op": "describe_configs", "resources": [TOPIC]}


def offset(body, *versions):
    """The end of a partition is asked for."""
    PLAIN[2] = versions or (1, 1)
    return 2, body, {"op": "list_offsets", "resources": [{"Topic": "t", "Partition": 0, "Timestamp": -1}]}


def newer_offsets():
    """The broker has version 100 of ListOffsets, and no other."""
    return offset(b"", 100, 100)


def no_offset():
    """The response has no offset."""
    return offset(array())


def other_offset():
    """The response has an offset of another topic only."""
    return offset(array(text("other") + array(int32(0) + int16(0) + int64(5) * 2)))


def other_time():
    """The same, for a call that asks for the first record after a time. OffsetFetch 2 signals that the broker can find it."""
    PLAIN[9] = (0, 2)
    api, body, asked = other_offset()
    return api, body, {**asked, "resources": [{"Topic": "t", "Partition": 0, "Timestamp": 5}]}


def count():
    """The count says that there are three results, and there is one."""
    api, body, asked = no_result()
    return api, int32(3) + text("t") + int16(0), asked


def versions_broken():
    """The first response to ApiVersions has no body. All others are right."""
    return 18, None, {"op": "describe_configs", "resources": [TOPIC], "client": "c"}


def metadata_broken():
    """The first response to Metadata has no body. All others are right."""
    return 3, None, versions_broken()[2]


def answer_broken():
    """The first response to AlterConfigs has no body. All others are right."""
    return 33, None, {**empty_value()[2], "client": "c"}


def batch(offset, attributes, producer, key, value, *headers, created=5):
    """A batch with one record. Its first timestamp is `created`, and its greatest 7."""
    pairs = [{"Key": name, "Value": content} for name, content in zip(headers[::2], headers[1::2])]
    record = {"Timestamp": created, "Key": key, "Value": value, "Headers": pairs}
    header = {"BaseOffset": offset, "PartitionLeaderEpoch": 0, "Attributes": attributes, "MaxTimestamp": 7}
    return batches.encode(header | {"ProducerId": producer, "ProducerEpoch": 0, "BaseSequence": 0, "Records": [record]})


def records():
    """An aborted record, its marker, and a record that the client must return. That record has a binary key, an empty
    value, two headers with the same name, and a log append time of 7."""
    PLAIN.update({1: (5, 5), 2: (1, 1), **dict.fromkeys((10, *GROUP), (0, 0))})
    log = batch(0, 16, 9, b"k", b"aborted") + batch(1, 48, 9, b"\0\0\0\0", b"\0\0\0\0\0\0")
    log += batch(2, 8, -1, b"\xff", b"", b"h", b"1", b"h", b"2")
    partition = int32(0) + int16(0) + int64(3) * 2 + int64(0) + array(int64(9) + int64(0)) + int32(len(log)) + log
    asked = {"op": "consume", "resources": [{"Topic": "t", "Partition": 0, "Offset": 0}], "count": 3, "read_committed": True}
    return 1, int32(0) + array(text("t") + array(partition)), asked


def first_fetch(code, *batches):
    """Version 4 of Fetch."""
    PLAIN.update({1: (4, 4), 2: (1, 1)})
    log = b"".join(batches)
    partition = int32(0) + int16(code) + int64(3) * 2 + array() + int32(len(log)) + log
    asked = {"op": "consume", "resources": [{"Topic": "t", "Partition": 0, "Offset": 0}], "count": 1}
    return 1, int32(0) + array(text("t") + array(partition)), asked


def marker():
    """The marker of a transaction's end, and a record after it."""
    return first_fetch(0, batch(0, 48, 9, b"\0\0\0\0", b"\0\0\0\0\0\0"), batch(1, 0, -1, b"k", b"v"))


def null_header():
    """A record with a header that has no value."""
    return first_fetch(0, batch(0, 0, -1, b"k", b"v", b"h", None))


def two_headers():
    """A record with two headers of one name. The broker has set its time, which is 7."""
    return first_fetch(0, batch(0, 8, -1, b"k", b"v", b"h", b"1", b"h", b"2"))


def behind_the_first():
    """Version 0 of Fetch. The client begins at offset 1, and both messages come, since they are compressed together."""
    PLAIN.update({1: (0, 0), 2: (0, 0)})
    log = batches.old_message(0, batches.old_message(0, b"a") + batches.old_message(0, b"b", offset=1), offset=1, codec="gzip")
    partition = int32(0) + int16(0) + int64(2) + int32(len(log)) + log
    asked = {"op": "consume", "resources": [{"Topic": "t", "Partition": 0, "Offset": 1}], "count": 1}
    return 1, array(text("t") + array(partition)), asked


# Every client joins this group. Another member leads it and has assigned the partition to the client.
ASSIGNED = int16(0) + array(text("t") + array(int32(0))) + int32(0)
GROUP = {
    11: int16(0) + int32(1) + text("roundrobin") + text("leader") + text("member") + array(),
    12: int16(0),
    13: int16(0),
    14: int16(0) + int32(len(ASSIGNED)) + ASSIGNED,
}


def older_broker():
    """The configs of broker 2 are asked for. It has versions 0 to 1, and broker 1 has versions 1 to 4."""
    PLAIN[32], PLAIN["second"] = (1, 4), {32: (0, 1)}
    return 32, b"", {"op": "describe_configs", "resources": [{"ResourceType": 4, "ResourceName": "2"}]}


def other_broker():
    """A config of broker 2 is altered. Broker 1 is the controller."""
    PLAIN["second"] = {}
    altered = {"ResourceType": 4, "ResourceName": "2", "Configs": [{"Name": "k", "Value": "v"}]}
    return 33, b"", {"op": "alter_configs", "resources": [altered]}


def other_logger():
    """The log levels of broker 2 are asked for. Broker 1 is the controller."""
    PLAIN["second"] = {}
    return 32, b"", {"op": "describe_configs", "resources": [{"ResourceType": 8, "ResourceName": "2"}]}


def impostor():
    """A SCRAM login to a broker that does not know the password. A client that continues has not verified the
    broker."""
    PLAIN.update({17: (1, 1), 36: (0, 0)})
    login = {"mechanism": "SCRAM-SHA-256", "user": "u", "password": "p"}
    return 3, array(), {"op": "list_topics", "sasl": login}


def first_producer():
    """A producer begins its first transaction, so its id is still -1. Broker 1 does not know an id either: error 49."""
    PLAIN.update({10: (0, 0), 22: (3, 3)})
    asked = {"op": "produce", "resources": [{"Topic": "t", "Partition": 0, "Records": [{"Value": "a"}]}], "transactional_id": "t"}
    return 22, b"\0" + int32(0) + int16(49) + int64(-1) + int16(-1) + b"\0", asked


def throttled_topic():
    """The broker creates a topic and throttles the client for 100 ms. A retry finds that the topic exists: error 36."""
    PLAIN[19], PLAIN["calls"] = (2, 2), 1
    made, exists = (int32(wait) + array(text("a") + int16(code) + text(None)) for wait, code in ((100, 0), (0, 36)))
    topic = {"Name": "a", "NumPartitions": 1, "ReplicationFactor": 1}
    return 19, [made, exists], {"op": "create_topics", "resources": [topic]}


def other_topic():
    """The response has a result for another topic only."""
    return 20, array(text("other") + int16(0)), no_result()[2]


def no_new_topic():
    """The response to CreateTopics 1 has no result for the topic."""
    PLAIN[19] = (1, 1)
    return 19, array(), {"op": "create_topics", "resources": [{"Name": "t", "NumPartitions": 1, "ReplicationFactor": 1}]}


def new_source():
    """CreateTopics 5 creates the topic. Its one config has source 127, which no release has yet."""
    PLAIN[19], PLAIN["calls"] = (5, 5), 1
    created = b"\2t" + int16(0) + b"\0" + int32(1) + int16(1) + b"\2" + b"\2k\2v\0\x7f\0\0" + b"\0"
    asked = {"op": "create_topics", "resources": [{"Name": "t", "NumPartitions": 1, "ReplicationFactor": 1}], "timeout_ms": 10000}
    return 19, b"\0" + int32(0) + b"\2" + created + b"\0", asked


def quota():
    """One of two topics has to wait for a quota: error 89. The client is called once."""
    PLAIN["calls"] = 1
    answers = [array(text("a") + int16(one), text("b") + int16(other)) for one, other in ((0, 89), (36, 0))]
    return 19, answers, one_bad()[2]


# The API's key, the body of its response, and the call.
Exchange = tuple[int, Any, dict[str, Any]]


def corrected(fault: Callable[[], Exchange], body: Any = None, broker: dict | None = None, **call: Any) -> Exchange:
    """The exchange of a fault with another response, other settings of the broker, or other arguments of the call."""
    api, faulty_body, faulty_call = fault()
    PLAIN.update(broker or {})
    return api, faulty_body if body is None else body, faulty_call | call


def one_record() -> Exchange:
    """An ordinary record, without a transaction or headers."""
    log = batch(0, 0, -1, b"k", b"v")
    partition = int32(0) + int16(0) + int64(1) * 2 + int64(0) + array() + int32(len(log)) + log
    return corrected(records, int32(0) + array(text("t") + array(partition)), count=1)


def separate_messages() -> Exchange:
    log = batches.old_message(0, b"b", offset=1)
    return corrected(behind_the_first, array(text("t") + array(int32(0) + int16(0) + int64(2) + int32(len(log)) + log)))


def rejected_login() -> Exchange:
    return 36, b"", corrected(impostor, broker={"rejects_login": True})[2]


DESCRIBED = int32(0) + array(resource(0, "t", config("k", "v")))
ALTERED = int32(0) + array(resource(0, "t"))
BOTH_CREATED = array(text("a") + int16(0), text("b") + int16(0))
NOT_DELETED = array(text("t") + int16(29))
OFFSET_7 = array(text("t") + array(int32(0) + int16(0) + int64(7) * 2))
ONE_TOPIC = array(int16(0) + text("t") + b"\0" + array(int16(0) + int32(0) + int32(1) + array(int32(1)) * 2))
# If the symptom is a false success, the control's response has an error.
CONTROLS: dict[Callable[[], Exchange], Callable[[], Exchange]] = {
    null_value: lambda: corrected(null_value, DESCRIBED),
    no_configs: lambda: corrected(no_configs, DESCRIBED),
    empty_value: lambda: corrected(short, ALTERED),
    one_bad: lambda: corrected(one_bad, BOTH_CREATED),
    no_result: lambda: corrected(no_result, NOT_DELETED),
    no_groups: lambda: corrected(no_groups, int16(0) + array(text("g") + text("consumer"))),
    many_groups: lambda: corrected(many_groups, b"\0" + int32(0) + int16(0) + b"\2\2g\x09consumer\0\0"),
    short: lambda: corrected(short, ALTERED),
    no_leader: lambda: corrected(no_leader, ONE_TOPIC),
    one_bad_config: lambda: corrected(one_bad_config, int32(0) + array(*(resource(0, n, config("k", "v")) for n in ("t", "bad")))),
    short_config: lambda: corrected(short_config, int32(0) + array(resource(3, "t") + array())),
    bad_topic: lambda: corrected(bad_topic, ONE_TOPIC),
    all_topics: lambda: corrected(all_topics, broker={3: (1, 1)}),
    cluster: lambda: corrected(cluster, array(), {"metadata_error": 0}),
    tls: lambda: corrected(tls, broker={"tickets": 0}),
    refused_list: lambda: corrected(refused_list, ONE_TOPIC, {3: (1, 1)}),
    first_api_versions: null_value,
    empty_list: null_value,
    tag_size: lambda: corrected(tag_size, b"\0" + int32(0) + b"\2" + int16(29) + b"\0\2\2t\1\0" + b"\1\x09\0"),
    # Version 1 adds the type of the endpoint before the cluster's id.
    first_cluster: lambda: corrected(first_cluster, first_cluster()[1].replace(b"\2c", b"\1\2c"), {60: (1, 1)}),
    header_tags: lambda: corrected(header_tags, b"\0" + header_tags()[1][4:]),
    message: lambda: corrected(message, DESCRIBED),
    first_version: lambda: corrected(first_version, DESCRIBED, {32: (1, 1)}),
    versions: versions,
    newer_only: lambda: corrected(newer_only, DESCRIBED, {32: (1, 1)}),
    newer_offsets: lambda: offset(OFFSET_7),
    no_offset: lambda: offset(OFFSET_7),
    other_offset: lambda: offset(OFFSET_7),
    other_time: lambda: corrected(other_time, OFFSET_7),
    count: lambda: corrected(count, array(text("t") + int16(0))),
    versions_broken: lambda: corrected(versions_broken, b""),
    metadata_broken: lambda: corrected(metadata_broken, array()),
    answer_broken: lambda: corrected(answer_broken, ALTERED),
    records: one_record,
    marker: lambda: first_fetch(0, batch(0, 0, -1, b"k", b"v")),
    null_header: lambda: first_fetch(0, batch(0, 0, -1, b"k", b"v", b"h", b"1")),
    two_headers: lambda: first_fetch(0, batch(0, 0, -1, b"k", b"v", b"g", b"1", b"h", b"2", created=7)),
    behind_the_first: separate_messages,
    older_broker: lambda: corrected(older_broker, broker={32: (0, 1)}),
    other_broker: lambda: corrected(other_broker, resources=[other_broker()[2]["resources"][0] | {"ResourceName": "1"}]),
    other_logger: lambda: corrected(other_logger, resources=[{"ResourceType": 4, "ResourceName": "2"}]),
    impostor: rejected_login,
    first_producer: lambda: corrected(first_producer, broker={22: (2, 2)}),
    throttled_topic: lambda: corrected(throttled_topic, [int32(0) + body[4:] for body in throttled_topic()[1]]),
    other_topic: lambda: corrected(other_topic, NOT_DELETED),
    no_new_topic: lambda: corrected(no_new_topic, array(text("t") + int16(36) + text("exists"))),
    new_source: lambda: corrected(new_source, new_source()[1].replace(b"\x7f", b"\5")),
    quota: lambda: corrected(quota, BOTH_CREATED),
    # No response causes this fault, so the control shows only that the request follows from the call.
    synonyms: lambda: corrected(synonyms, resources=[{**TOPIC, "ResourceName": "u"}]),
}


def serve(client, *given):
    with contextlib.suppress(ConnectionError):
        answer(client, *given)


def answer(client, ports, api, body, spoiled):
    stream, port = client.makefile("rb"), client.getsockname()[1]
    number = ports.index(port) + 1
    while size := stream.read(4):
        request = stream.read(*struct.unpack(">i", size))
        key, version = struct.unpack(">hh", request[:4])
        nodes = [int32(one) + text("127.0.0.1") + int32(port) + text(None) for one, port in enumerate(ports, 1)]
        node = array(*nodes) + int32(1)
        asked = request[10 + max(0, struct.unpack(">h", request[8:10])[0]):]
        if key == api and body is not None:
            print(f"broker {number} is asked in version {version}: {asked.hex()}", flush=True)
        if key == 1 and int64(3) in asked:
            # After the last record a broker waits for more. Some clients ask again at once.
            time.sleep(0.2)
        if key == api and body is None and not spoiled:
            spoiled.append(True)
            reply = b""
        elif key == 18 and version > PLAIN[18][1]:
            # Error 35, and the supported versions.
            reply = int16(35) + PLAIN.get("listed", array(int16(18) + int16(0) + int16(PLAIN[18][1])))
        elif key == 18 and api == 18 and body:
            reply = body + int32(0) * version
        elif key == 18:
            its = dict(apis()) | (PLAIN["second"] if number == 2 else {})
            reply = int16(0) + array(*(int16(one) + int16(first) + int16(last) for one, (first, last) in its.items()))
            reply += int32(0) * version
        elif key == 3 and version >= 12:
            # The same without topics.
            reply = b"\0\0\0\0\0\2\0\0\0\1\x0a127.0.0.1" + int32(port) + b"\0\0\2c\0\0\0\1\1"
            reply += (int16(PLAIN.get("metadata_error", 129)) if version == 13 else b"") + b"\0"
            if isinstance(body, int):
                reply = reply[:body] + b"\0" + reply[body + 1:]
        elif key == 3 and api in (1, 2):
            # This broker leads the one partition.
            reply = node + array(int16(0) + text("t") + b"\0" + array(int16(0) + int32(0) + int32(1) + array(int32(1)) * 2))
        elif key == 3:
            # Null asks for all topics.
            reply = node + (body if api == 3 and asked[:4] == int32(-1) else array())
        elif key == 17:
            reply = int16(0) + array(text("SCRAM-SHA-256"))
        elif key == 36 and "rejects_login" in PLAIN:
            reply = int16(58) + text("wrong password") + int32(0)
        elif key == 36:
            nonce = asked.rsplit(b"r=")[-1]
            said = b"v=" + b"A" * 43 + b"=" if b",p=" in asked else b"r=" + nonce + b"more,s=c2FsdA==,i=4096"
            reply = int16(0) + text(None) + int32(len(said)) + said
        elif key in GROUP:
            reply = GROUP[key]
        elif key == 10:
            reply = int16(0) + int32(1) + text("127.0.0.1") + int32(port)
        elif key == 2 and api != 2:
            # Report 0 as both the first and the last offset.
            reply = array(text("t") + array(int32(0) + int16(0) + int64(-1) + int64(0)))
        elif key == api and isinstance(body, list) and body:
            reply = body.pop(0)
        else:
            reply = (key == api and body) or int32(0) + array(resource(0, "t", *([config("k", "v")] if key == 32 else [])))
        client.sendall(int32(4 + len(reply)) + request[4:8] + reply)


def drive(command, api, body, asked):
    """The adapter's replies to two calls, and whether its process survives."""
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in range(2 if "second" in PLAIN else 1)]
    ports, spoiled = [listener.getsockname()[1] for listener in listeners], []

    def accept(listener):
        while True:
            client, _ = listener.accept()
            if "tls" in PLAIN:
                context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
                context.load_cert_chain(*(os.path.join(CERTIFICATES, name) for name in ("right.pem", "key.pem")))
                context.num_tickets = PLAIN.get("tickets", context.num_tickets)
                client = context.wrap_socket(client, server_side=True)
            threading.Thread(target=serve, args=(client, ports, api, body, spoiled), daemon=True).start()

    for listener in listeners:
        threading.Thread(target=accept, args=(listener,), daemon=True).start()
    asked = {"bootstrap": f"127.0.0.1:{ports[0]}", "resources": [], "timeout_ms": 3000, **asked}
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
    shown, stopped = [], []
    calls = [{"id": number, **asked} for number in range(1, PLAIN.get("calls", 2) + 1)]
    for line in [{"op": "start", "protocol": 1}, *calls]:
        try:
            process.stdin.write(json.dumps(line) + "\n")
            process.stdin.flush()
        except BrokenPipeError:
            shown.append("")
            break
        # Kill the process if a call hangs.
        patience = threading.Timer(15, lambda: (stopped.append(True), process.kill()))
        patience.start()
        shown.append(process.stdout.readline().replace(str(ports[0]), "PORT").strip())
        patience.cancel()
    process.kill()
    # A line that the process did not take is still in the buffer.
    with contextlib.suppress(BrokenPipeError):
        process.stdin.close()
    process.wait()
    return shown[1:], not shown[-1] and not stopped, bool(stopped)


def transcript(command: list[str], exchange: Exchange) -> str:
    """The requests that the broker got, and the results of the calls."""
    with contextlib.redirect_stdout(io.StringIO()) as output:
        shown, _, stopped = drive(command, *exchange)
        for line in shown:
            print("shown:", line or f"nothing: {'the call does not end within 15 s' if stopped else 'the process is gone'}")
    return output.getvalue()


def run_control(command: list[str], fault: Callable[[], Exchange]) -> str:
    settings = dict(PLAIN)
    output = transcript(command, CONTROLS[fault]())
    PLAIN.clear()
    PLAIN.update(settings)
    return output


def main():
    mode, name, *command = sys.argv[1:] if sys.argv[1] in ("ends", "control") else ["", *sys.argv[1:]]
    fault = globals()[name]
    without_fault = run_control(command, fault)
    if mode == "control":
        print(without_fault, end="")
        return
    if " is asked " not in without_fault or "shown: nothing" in without_fault:
        control.void("even without the fault, the client sends no request or finishes no call")
    control.check(without_fault, "broker.py", name)
    api, body, asked = fault()
    if mode != "ends":
        print(transcript(command, (api, body, asked)), end="")
        return
    # The fatal response is not disclosed here. At each offset in turn, replace four bytes with a large number, or one
    # byte with zero.
    spoiled = body if isinstance(body, range) else [body[:place] + b"\x7f\xff\xff\xff" + body[place + 4:] for place in range(len(body) - 3)]
    with concurrent.futures.ThreadPoolExecutor(4) as pool, contextlib.redirect_stdout(None):
        ended = [(died, stopped) for _, died, stopped in pool.map(lambda body: drive(command, api, body, asked), spoiled)]
    died, stopped = (sum(one) for one in zip(*ended))
    print(f"of {len(ended)} processes {died} die" if died else "none dies", f"and {stopped} hang" if stopped else "and none is stuck")


main()
