"""Shows faults of Tansu without the suite: starts the given build, sends requests and prints the results."""

import os
import signal
import sys
import threading
import time
import zlib
from pathlib import Path

here = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(here, "../proof"))
import control
import launch
import offsets
import old_formats
import topics
from wire import Connection, crc32c, text

build, fault = sys.argv[1:]


def ask(key, version, body, tags=b""):
    """The response after its correlation id; None if the connection is closed instead."""
    return Connection(port).ask(key, version, tags.hex() + body)


def join(version, member):
    """Joins the group "g" with this member id. Returns the response after the throttle time."""
    member = f"{len(member):04x} {member.encode().hex()}"
    return ask(11, version, f"0001 67 00001770 00001770 {member} 0001 63 00000001 0001 72 00000001 00")[4:]


def member_of_group():
    """Joins the group "g" and returns the generation and the member id as requests have them, in hex."""
    answer = join(3, "")
    # Error 79 comes with a member id, after the generation, the protocol and the leader.
    joined = join(3, answer[12:12 + int.from_bytes(answer[10:12], "big")].decode())
    member = f"{joined[2:6].hex()} {answer[10:12 + int.from_bytes(answer[10:12], 'big')].hex()}"
    ask(14, 1, f"0001 67 {member} 00000000")
    return member


def commit_without_member(group: str) -> str:
    """Commits offset 7 of the topic "t", and says how that ended."""
    answer = ask(8, 5, f"{text(group)} ffffffff 0000 00000001 000174 00000001 00000000 0000000000000007 0000")
    return "the connection is closed" if answer is None else f"error {answer[-1]}"


def describe(version, kind, name, keys="ffffffff"):
    more = "00" if version > 0 else ""
    return ask(32, version, f"00000001 {kind:02x} {len(name):04x} {name.encode().hex()} {keys} {more}")


# Batches of the record "v": as it is, and compressed with zstd; and one of two records.
PLAIN = (
    "0000000000000000 00000039 ffffffff 02 d3f2ac75 0000 00000000 "
    "0000018bcfe56800 0000018bcfe56800 ffffffffffffffff ffff ffffffff 00000001 0e00000001027600"
)
ZSTD = (
    "0000000000000000 00000042 ffffffff 02 68acf6cc 0004 00000000 "
    "0000018bcfe56800 0000018bcfe56800 ffffffffffffffff ffff ffffffff 00000001 28b52ffd20084100000e00000001027600"
)
TWO = (
    "0000000000000000 00000041 ffffffff 02 497a433d 0000 00000001 "
    "0000018bcfe56800 0000018bcfe56800 ffffffffffffffff ffff ffffffff 00000002 0e000000010276000e00000201027700"
)
# A Fetch request up to the topic. It waits 20 ms for a byte, and wants committed records only.
FETCH = "ffffffff 00000014 00000001 00100000 01 00000001"


def produce(version, acks, batch=PLAIN, transaction="ffff"):
    """The response to a batch for the topic "t"."""
    size = len(bytes.fromhex(batch))
    return ask(0, version, f"{transaction} {acks & 0xFFFF:04x} 00001388 00000001 000174 00000001 00000000 {size:08x} {batch}")


def offset_at(time):
    """The timestamp and offset that ListOffsets has for a time: -1 is the end."""
    answer = ask(2, 1, f"ffffffff 00000001 000174 00000001 00000000 {time & 0xFFFFFFFFFFFFFFFF:016x}")
    return int.from_bytes(answer[-16:-8], "big"), int.from_bytes(answer[-8:], "big")


def start_transaction(name="78", timeout=60000):
    """Producer id and epoch of the transactional id "x", in hex."""
    return ask(22, 4, f"02 {name} {timeout:08x} ffffffffffffffff ffff 00", b"\0")[7:17].hex()


def write_in_transaction(name="78", **options):
    """Begins a transaction and writes the record "v"."""
    producer = start_transaction(name, **options)
    ask(24, 0, f"0001 {name} {producer} 00000001 000174 00000001 00000000")
    content = f"0010 00000000 0000018bcfe56800 0000018bcfe56800 {producer} 00000000 00000001 0e00000001027600"
    produce(8, -1, f"0000000000000000 00000039 ffffffff 02 {crc32c(bytes.fromhex(content)):08x} {content}", f"0001 {name}")


def last_stable_offset():
    # The value follows the partition's number, error code and end offset.
    answer = ask(1, 4, f"{FETCH} 000174 00000001 00000000 0000000000000000 00100000")
    return int.from_bytes(answer[29:37], "big")


signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
with launch.running(Path(build).absolute()) as node:
    port, sasl = node.ports["port"], node.ports["sasl_port"]
    # The topic "t" with retention.ms=60000.
    ask(19, 4, "00000001 000174 00000001 0001 00000000 00000001 000c726574656e74696f6e2e6d73 00053630303030 00001388 00")
    if b"\0\1t" not in (ask(3, 1, "00000001 000174") or b""):
        control.void("the broker does not even serve Metadata")
    if fault == "newer-version":
        answer = ask(18, 6, "02 74 02 31 00 ffffffff 00", b"\0")
        print("ApiVersions version 6: error", int.from_bytes(answer[:2], "big"))
    elif fault == "keys":
        answer = describe(1, 2, "t", "00000001 000c726574656e74696f6e2e6d73")
        print("DescribeConfigs of retention.ms:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "unknown-topic":
        print("DescribeConfigs of an unknown topic: error", int.from_bytes(describe(1, 2, "nope")[8:10], "big"))
    elif fault == "broker":
        print("DescribeConfigs of the broker:", int.from_bytes(describe(1, 4, "111")[-4:], "big"), "configs")
    elif fault == "version-0":
        # After the value: ReadOnly, IsDefault and IsSensitive, a byte each. The bytes do not say which is missing, but the
        # source does: the storage engines of tansu-storage set the other two and leave `is_default` None.
        print("DescribeConfigs version 0:", len(describe(0, 2, "t").split(b"60000")[1]), "bytes after the value, expected 3")
    elif fault == "source":
        # After the value: ReadOnly and ConfigSource.
        print("ConfigSource of a topic's own setting:", describe(1, 2, "t").split(b"60000")[1][1])
    elif fault == "bad-value":
        answer = ask(44, 0, "00000001 02 000174 00000001 000c726574656e74696f6e2e6d73 00 0003616263 00")
        print("retention.ms=abc: error", int.from_bytes(answer[8:10], "big"))
    elif fault == "create-bad-value":
        answer = ask(19, 4, "00000001 000175 00000001 0001 00000000 00000001 000c726574656e74696f6e2e6d73 0003616263 00001388 01")
        # After the throttle time, the count and the name.
        print("CreateTopics with retention.ms=abc: error", int.from_bytes(answer[11:13], "big"))
    elif fault == "alter-unknown-topic":
        answer = ask(44, 0, "00000001 02 00046e6f7065 00000001 000c726574656e74696f6e2e6d73 00 000131 00")
        print("IncrementalAlterConfigs of an unknown topic: error", int.from_bytes(answer[8:10], "big"))
    elif fault == "validate-only":
        ask(44, 0, "00000001 02 000174 00000001 000c726574656e74696f6e2e6d73 00 000131 01")
        print("retention.ms after ValidateOnly:", "60000" if b"60000" in describe(1, 2, "t") else "changed")
    elif fault == "undefined-operation":
        answer = ask(44, 0, "00000001 02 000174 00000001 000c726574656e74696f6e2e6d73 04 000131 00")
        print("operation 4:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "nothing-named":
        answer = ask(24, 4, f"02 02 78 {start_transaction()} 01 02 02 74 02 00000000 00 00 00", b"\0")
        print("AddPartitionsToTxn version 4:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "no-results":
        # The throttle time, and a list of results.
        print("CreateAcls of nothing:", len(ask(30, 0, "00000000")), "bytes, expected 8")
    elif fault == "acks-0":
        answer = produce(8, 0)
        print("Produce with Acks 0:", "silence" if answer is None else "answered")
    elif fault == "old-zstd":
        # After the count of topics, the topic, the count of partitions and the partition's number.
        print("Produce version 6 with zstd: error", int.from_bytes(produce(6, -1, ZSTD)[15:17], "big"))
    elif fault == "past-the-end":
        answer = ask(1, 4, f"{FETCH} 000174 00000001 00000000 0000000000000063 00100000")
        # After the throttle time, the count of topics, the topic, the count of partitions and the partition's number.
        print("Fetch at offset 99 of an empty log: error", int.from_bytes(answer[19:21], "big"))
    elif fault == "no-producer-id":
        answer = ask(22, 1, "ffff 0000ea60")
        print("InitProducerId version 1: error", int.from_bytes(answer[4:6], "big", signed=True))
    elif fault == "delete-records":
        answer = ask(21, 0, "00000001 000174 00000001 00000000 0000000000000000 00001388")
        print("DeleteRecords:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "member-id":
        print("JoinGroup version 3 without a member id: error", int.from_bytes(join(3, "")[:2], "big"))
    elif fault == "unknown-member":
        print("JoinGroup with an unknown member id: error", int.from_bytes(join(3, "nobody")[:2], "big"))
    elif fault == "no-protocols":
        answer = ask(11, 0, "0001 67 00001770 0000 0001 63 00000000")
        print("JoinGroup without protocols:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "list-groups":
        member_of_group()
        print("ListGroups with one group:", int.from_bytes(ask(16, 0, "")[2:6], "big"), "groups")
    elif fault == "group-protocol":
        member_of_group()
        # The protocol is after the type "c".
        length = ask(15, 0, "00000001 0001 67").split(b"\0\1c")[1][:2]
        print("DescribeGroups of a group with a protocol: its length is", int.from_bytes(length, "big"))
    elif fault == "delete-group":
        member_of_group()
        print("DeleteGroups of a group with a member: error", int.from_bytes(ask(42, 0, "00000001 0001 67")[-2:], "big"))
    elif fault == "metadata":
        ask(8, 2, "0001 67 ffffffff 0000 ffffffffffffffff 00000001 000174 00000001 00000000 0000000000000007 0001 6d")
        answer = ask(9, 1, "0001 67 00000001 000174 00000001 00000000")
        # The end is the metadata's length and the error code.
        print("Metadata of a committed offset: length", int.from_bytes(answer[-4:-2], "big"))
    elif fault == "all-offsets":
        # A count of topics and an error code.
        print("OffsetFetch of all topics:", len(ask(9, 2, "0001 67 ffffffff")), "bytes, expected 6")
    elif fault == "aborted-records":
        # A new producer with the same transactional id aborts the open transaction.
        write_in_transaction()
        start_transaction()
        answer = ask(1, 4, f"{FETCH} 000174 00000001 00000000 0000000000000000 00100000")
        # After the error code, and two offsets.
        aborted = int.from_bytes(answer[37:41], "big")
        print("Fetch after an abort:", "the record" if b"\2v\0" in answer else "nothing", "and", aborted, "aborted transactions")
    elif fault == "no-timeout":
        write_in_transaction(timeout=1000)
        time.sleep(30)
        print("A transaction with a timeout of 1 s, after 30: the last stable offset is", last_stable_offset())
    elif fault == "leader-epoch":
        # The epoch is after the offset and the length.
        produce(8, -1, PLAIN.replace("ffffffff 02", "0000004d 02"))
        answer = ask(1, 4, f"{FETCH} 000174 00000001 00000000 0000000000000000 00100000")
        print("A batch that comes with leader epoch 77 is read with", int.from_bytes(answer[-57:-53], "big"))
    elif fault == "old-generation":
        # The id is after the generation and its length.
        member, producer = member_of_group()[13:], start_transaction()
        ask(25, 0, f"0001 78 {producer} 0001 67")
        # Version 3 has compact lengths, and tags after the header.
        answer = ask(28, 3, f"02 78 02 67 {producer} 00000063 {len(member) // 2 + 1:02x} {member} 00"
                            "02 02 74 02 00000000 0000000000000007 ffffffff 01 00 00 00", b"\0")
        print("TxnOffsetCommit by a member of generation 99: error", int.from_bytes(answer[-5:-3], "big"))
    elif fault == "end-of-log":
        produce(8, -1, TWO)
        print("ListOffsets behind a batch of 2 records: the end is", offset_at(-1)[1])
    elif fault == "by-time":
        produce(8, -1)
        print("ListOffsets by time:", "the record's" if offset_at(0)[0] == 1700000000000 else "another", "timestamp")
    elif fault == "greatest-timestamp":
        produce(8, -1)
        # Version 7 has compact lengths, and tags after the header.
        answer = ask(2, 7, "ffffffff 00 02 02 74 02 00000000 ffffffff fffffffffffffffd 00 00 00", b"\0")
        print("ListOffsets of the greatest timestamp:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "no-records":
        print("ListOffsets by time in an empty topic: timestamp and offset", *(number - (number >> 63 << 64) for number in offset_at(0)))
    elif fault == "old-offsets":
        # Each partition has a number, an error code and a list of offsets.
        answer = ask(2, 0, "ffffffff 00000001 000174 00000001 00000000 ffffffffffffffff 00000001")
        print("ListOffsets version 0:", len(answer) - 11, "bytes of a partition, 10 are the least")
    elif fault == "offsets-of-unknown-topic":
        answer = ask(2, 1, "ffffffff 00000001 000175 00000001 00000000 ffffffffffffffff")
        print("ListOffsets of an unknown topic: error", int.from_bytes(answer[15:17], "big"))
    elif fault == "wrong-checksum":
        answer = produce(8, -1, PLAIN.replace("d3f2ac75", "d3f2ac76"))
        print("Produce with a wrong checksum: error", int.from_bytes(answer[15:17], "big"))
    elif fault == "unknown-partition":
        size = len(bytes.fromhex(PLAIN))
        answer = ask(0, 8, f"ffff ffff 00001388 00000001 000174 00000001 00000007 {size:08x} {PLAIN}")
        print("Produce to partition 7 of 1: error", int.from_bytes(answer[15:17], "big"))
    elif fault == "append-time":
        name, value = (text.encode().hex() for text in ("message.timestamp.type", "LogAppendTime"))
        ask(44, 0, f"00000001 02 000174 00000001 0016 {name} 00 000d {value} 00")
        # After the error code and the offset.
        time_of_append = int.from_bytes(produce(8, -1)[25:33], "big", signed=True)
        print("Produce to a topic with LogAppendTime: the time is", time_of_append)
    elif fault == "no-wake-up":
        # MaxWaitMs is 8,000. The record comes while the request waits.
        threading.Timer(0.3, produce, (8, -1)).start()
        began = time.monotonic()
        ask(1, 4, "ffffffff 00001f40 00000001 00100000 00 00000001 000174 00000001 00000000 0000000000000000 00100000")
        print("Fetch that waits for a record:", "answered late" if time.monotonic() - began > 3 else "answered with it")
    elif fault == "leave":
        member_of_group()
        answer = ask(13, 1, "0001 67 0006 6e6f626f6479")
        print("LeaveGroup of an unknown member: error", int.from_bytes(answer[4:6], "big"))
    elif fault == "leave-by-instance":
        ask(11, 5, "0001 67 00001770 00001770 0000 0001 69 0001 63 00000001 0001 72 00000001 00")
        answer = ask(13, 3, "0001 67 00000001 0000 0001 69")
        print("LeaveGroup of the static member i: error", int.from_bytes(answer[-2:], "big"))
    elif fault == "static-member":
        # Version 5 has the instance id "i" after the member id.
        request = "0001 67 00001770 00001770 0000 0001 69 0001 63 00000001 0001 72 00000001 00"
        # After the throttle time, the error, the generation, the protocol "r" and the leader's id, which is the same.
        ids = [ask(11, 5, request)[15:53] for _ in range(2)]
        print("A static member that starts again gets", "the same" if ids[0] == ids[1] else "another", "member id")
    elif fault == "other-protocol":
        # A member with the protocol "r" leaves, and another one comes with the protocol "s".
        ask(13, 0, f"0001 67 {member_of_group()[9:]}")
        request = "0001 67 00001770 00001770 {} 0001 63 00000001 0001 73 00000001 00"
        answer = ask(11, 3, request.format("0000"))[4:]
        if answer[:2] == b"\0\x4f":
            answer = ask(11, 3, request.format(answer[10:12 + int.from_bytes(answer[10:12], "big")].hex()))[4:]
        print("JoinGroup with another protocol, when the group is empty: error", int.from_bytes(answer[:2], "big"))
    elif fault == "old-fetch":
        produce(8, -1)
        answer = ask(1, 0, "ffffffff 00000014 00000001 00000001 000174 00000001 00000000 0000000000000000 00100000")
        # The magic byte is at the same offset in every format. The first message starts 29 bytes into the response.
        print("Fetch version 0: messages of format", answer[29 + 16])
    elif fault == "old-produce":
        content = bytes.fromhex("01 00 0000018bcfe56800 ffffffff 00000001 76")
        message = f"0000000000000000 {4 + len(content):08x} {zlib.crc32(content):08x} {content.hex()}"
        answer = ask(0, 2, f"ffff 00001388 00000001 000174 00000001 00000000 {len(bytes.fromhex(message)):08x} {message}")
        print("Produce version 2:", "the connection is closed" if answer is None else answer.hex())
    elif fault == "old-compressed":
        old_formats.show(port)
    elif fault == "operations":
        # Ask for all topics and the cluster's authorized operations, which end the response.
        print("Metadata says of the allowed operations:", ask(3, 8, "ffffffff 00 01 00")[-4:].hex())
    elif fault == "empty-list":
        print("Metadata of no topic:", "answered with a topic" if b"\0\1t" in ask(3, 1, "00000000") else "no topic")
    elif fault == "negative-version":
        print("ApiVersions version -1:", len(ask(18, 65535, "")), "bytes behind the correlation id")
    elif fault == "unknown-mechanism":
        print("SaslHandshake with an unknown mechanism:", "answered" if Connection(sasl).ask(17, 1, text("X")) else "closed")
    elif fault == "login-again":
        connection = Connection(sasl)
        first = connection.scram(256, "conform", "login-never-shown")
        time.sleep(2)
        print(f"Login: error {first}. Second SaslHandshake: error", connection.ask(17, 1, text("SCRAM-SHA-256"))[1])
    elif fault == "topic-options":
        topics.show(port)
    elif fault == "commit-by-a-stranger":
        generation = member_of_group()[:8]
        answer = ask(8, 5, f"0001 67 {generation} {text('nobody')} 00000001 000174 00000001 00000000 0000000000000007 0000")
        print("OffsetCommit by an unknown member: error", answer[-1])
    elif fault == "commit-generation":
        member = member_of_group()[9:]
        answer = ask(8, 5, f"0001 67 00000063 {member} 00000001 000174 00000001 00000000 0000000000000007 0000")
        print("OffsetCommit by a member of generation 99: error", answer[-1])
    elif fault == "hasty-rebalance":
        # The first member neither rejoins nor leaves, and the rebalance timeout is 6 s.
        first, began = member_of_group(), time.monotonic()
        second = member_of_group()
        is_hasty = time.monotonic() < began + 5 and second[:8] > first[:8]
        commit = ask(8, 5, f"0001 67 {first} 00000001 000174 00000001 00000000 0000000000000007 0000")
        print("A new generation begins", "without waiting for" if is_hasty else "after the timeout of", "a member.",
              "Its commit in the old one: error", commit[-1])
    elif fault == "reassignments":
        answer = ask(46, 0, "00001388 02 02 74 02 00000000 00 00", b"\0")
        # After the throttle time, the error code and a message. A compact list has its length plus one.
        print("Topics that are being reassigned, although nobody asked for that:", answer[7 + max(answer[7], 1)] - 1)
    elif fault == "commit-version-1":
        member, partition = member_of_group(), "00000001 000174 00000001 00000000 0000000000000007"
        # Version 1 has a commit timestamp, and version 2 a retention time.
        first = ask(8, 1, f"0001 67 {member} {partition} ffffffffffffffff 0000")
        second = ask(8, 2, f"0001 67 {member} ffffffffffffffff {partition} 0000")
        print(f"OffsetCommit by a member: error {first[-1]} in version 1, error {second[-1]} in version 2")
    elif fault == "unknown-topic-id":
        answer = ask(1, 13, f"ffffffff 00000014 00000001 00100000 00 00000000 ffffffff 02 {'ab' * 16} 02"
                            "00000000 ffffffff 0000000000000000 ffffffff ffffffffffffffff 00100000 00 00 01 01 00", b"\0")
        # After the topic's id, the count of partitions and the partition's number.
        print("Fetch of an unknown topic id: error", int.from_bytes(answer[33:35], "big"))
    elif fault == "reported-offsets":
        offsets.show(port)
    elif fault == "within-a-batch":
        produce(8, -1, TWO)
        produce(8, -1)
        answer = ask(1, 4, f"{FETCH} 000174 00000001 00000000 0000000000000001 00100000")
        print("Fetch at offset 1: the first batch starts at offset", int.from_bytes(answer[45:53], "big"))
    elif fault == "commit-after-deletion":
        first = commit_without_member("g")
        deleted = ask(42, 0, "00000001 0001 67")[-1]
        print(f"OffsetCommit: {first}. DeleteGroups: error {deleted}. OffsetCommit:", commit_without_member("g"))
    elif fault == "group-names":
        for group in ("a*b", "c/d"):
            assert commit_without_member(group) == "error 0"
        # After the error code and the count, each group has its id and its protocol type.
        groups = ask(16, 0, "")[6:].split(bytes.fromhex(text("consumer")))[:-1]
        print("ListGroups has the groups a*b and c/d as", *sorted(group[2:].decode() for group in groups))
    elif fault == "replaced-member":
        # The instance "i" starts twice. Its first process then goes on with its generation and member id.
        request = "0001 67 00007530 00007530 {} 0001 69 0001 63 00000001 0001 72 00000001 00"
        joined = ask(11, 5, request.format("0000"))
        member = joined[13:15 + int.from_bytes(joined[13:15], "big")].hex()
        sender = f"0001 67 {joined[6:10].hex()} {member} 0001 69"
        sync = f"{sender} 00000001 {member} 00000001 00"
        assert ask(14, 3, sync)[5] == 0
        assert ask(11, 5, request.format("0000"))[5] == 0
        errors = (
            ask(12, 3, sender)[5],
            ask(14, 3, sync)[5],
            ask(8, 7, f"{sender} 00000001 000174 00000001 00000000 0000000000000007 ffffffff 0000")[-1],
            ask(11, 5, request.format(member))[5],
        )
        print("Heartbeat, SyncGroup, OffsetCommit and JoinGroup of a replaced member: errors", *errors)
