"""Shows faults of noida-db without the suite: starts the given program, sends requests and prints the results."""

import os
import socket
import struct
import subprocess
import sys
import tempfile
import time

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../proof"))
import offsets
from wire import Connection, crc32c, text

program, fault = sys.argv[1:]


def ask(key, version, body):
    """The response after its correlation id; None if the connection is closed instead."""
    return Connection(port).ask(key, version, body)


def describe(version, kind, name, keys="ffffffff", more="00"):
    return ask(32, version, f"00000001 {kind:02x} {len(name):04x} {name.encode().hex()} {keys} {more}")


def configure(key, value):
    """Sets a config of the topic "t", and checks that the broker describes it."""
    assert error(ask(44, 0, f"00000001 02 000174 00000001 {text(key)} 00 {text(value)} 00")) == 0
    assert text(key) + text(value) in describe(1, 2, "t").hex()


def produce(*args, **options):
    """The partition's error code."""
    return write(*args, **options)[0]


def write(version, attributes=0, count=1, producer=-1, epoch=-1, sequence=-1, records="0e0000000102 76 00", acks=-1, timestamp=0,
          topic="t"):
    """Writes a batch to a topic of one letter, by default one record "v". Returns the partition's error code, and the
    offset."""
    tail = struct.pack(">hiqqqhii", attributes, count - 1, timestamp, timestamp, producer, epoch, sequence, count)
    tail += bytes.fromhex(records)
    batch = struct.pack(">qiibI", 0, 9 + len(tail), -1, 2, crc32c(tail)) + tail
    answer = ask(0, version, f"ffff {acks & 0xFFFF:04x} 00001388 00000001 {text(topic)} 00000001 00000000 {len(batch):08x} {batch.hex()}")
    # After the count of topics, the topic, the count of partitions and the partition's number.
    return int.from_bytes(answer[15:17], "big"), int.from_bytes(answer[17:25], "big")


def join(version, group, protocol):
    """The error code of the response to a new member, and what follows it."""
    rebalance = "000003e8" if version > 0 else ""
    name = protocol.encode().hex()
    protocols = f"00000001 {len(protocol):04x} {name} 00000001 00"
    answer = ask(11, version, f"0001 {group.encode().hex()} 00002710 {rebalance} 0000 0001 63 {protocols}")
    return int.from_bytes(answer[:2], "big"), answer[2:]


def start_transaction(timeout="0000ea60"):
    """The producer id of the transactional id "x", 8 bytes in hex."""
    while True:
        answer = ask(22, 0, f"0001 78 {timeout}")
        if answer[4:6] == b"\0\0":
            return answer[6:14].hex()
        time.sleep(0.05)


def is_committed(offset):
    """Whether a consumer of committed records gets the transaction that starts at this offset of "t"."""
    answer = ask(1, 11, "ffffffff 00000064 00000000 00100000 01 00000000 ffffffff 00000001 000174 00000001"
                        f"00000000 ffffffff {offset:016x} ffffffffffffffff 00100000 00000000 0000")
    # The last stable offset, and the first offset of each aborted transaction.
    stable, count = struct.unpack(">q8xi", answer[35:55])
    return stable > offset and offset not in [struct.unpack_from(">8xq", answer, 55 + 16 * index)[0] for index in range(count)]


def error(answer):
    """The first result's error code, after the throttle time and the count."""
    return int.from_bytes(answer[8:10], "big")


with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
data = tempfile.TemporaryDirectory()
options = ["--data-dir", os.path.join(data.name, "data"), "--only", "kafka", "--kafka-port", str(port)]
broker = subprocess.Popen([program, "start", *options], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    while True:
        try:
            socket.create_connection(("127.0.0.1", port)).close()
            break
        except ConnectionRefusedError:
            time.sleep(0.05)
    # The topic "t" with max.message.bytes=2000000.
    ask(19, 4, "00000001 000174 00000001 0001 00000000 00000001 00116d61782e6d6573736167652e6279746573 000732303030303030 00001388 00")
    if fault == "old-versions":
        listed = ask(18, 0, "")
        at = next(at for at in range(6, len(listed), 6) if listed[at:at + 2] == b"\0\x20")
        answer = describe(0, 2, "t", more="")
        print("DescribeConfigs is listed from version", int.from_bytes(listed[at + 2:at + 4], "big"), end=": ")
        print("the connection is closed" if answer is None else answer.hex())
    elif fault == "operations":
        # Ask for all topics and the cluster's authorized operations, which end the response.
        print("Metadata says of the allowed operations:", ask(3, 8, "ffffffff 00 01 00")[-4:].hex())
    elif fault == "empty-list":
        print("Metadata of no topic:", "answered with a topic" if b"\0\1t" in ask(3, 1, "00000000") else "no topic")
    elif fault == "other-broker":
        answer = describe(1, 4, "99")
        print("DescribeConfigs of broker 99:", "described" if b"num.partitions" in answer else answer.hex())
    elif fault == "unknown-type":
        print("DescribeConfigs of type 99: error", error(describe(1, 99, "1")))
    elif fault == "broker-keys":
        answer = describe(1, 4, "1", "00000001 00116d6573736167652e6d61782e6279746573")
        print("DescribeConfigs of message.max.bytes:", "num.partitions" if b"num.partitions" in answer else answer.hex())
    elif fault == "synonyms":
        answer = describe(1, 2, "t", "00000001 00116d61782e6d6573736167652e6279746573", "01")
        # Without synonyms, the response ends with ReadOnly, ConfigSource, IsSensitive and the synonym count.
        print("Synonyms of max.message.bytes:", int.from_bytes(answer[-4:], "big"))
    elif fault == "broker-config":
        answer = ask(44, 0, "00000001 04 000131 00000001 000e 6e756d2e696f2e74687265616473 00 000139 00")
        described = b"num.io.threads" in describe(1, 4, "1")
        print("num.io.threads=9: error", error(answer), "and", "described" if described else "not described")
    elif fault == "changed-bytes":
        # DescribeConfigs for the topic "t". Each byte is changed in turn.
        honest = bytes.fromhex("00000001 02 000174 ffffffff 00")
        for at in range(len(honest)):
            try:
                ask(32, 1, (honest[:at] + b"\x7f" + honest[at + 1:]).hex())
            except OSError:
                pass
            time.sleep(0.2)
            if broker.poll() is not None:
                print("noida-db ended by signal", -broker.returncode)
                break
    elif fault == "acks-0":
        print("Produce with Acks 0: answered with error", produce(8, acks=0))
    elif fault == "old-zstd":
        print("Produce version 6 with zstd: error", produce(6, attributes=4, records="28b52ffd2008410000 0e0000000102 76 00"))
    elif fault == "timestamp-limits":
        for side in ("before", "after"):
            configure(f"message.timestamp.{side}.max.ms", "3600000")
        errors = produce(8, timestamp=1000), produce(8, timestamp=4_102_444_800_000)
        print("Produce of records from 1970 and 2100 with limits of one hour: errors", *errors)
    elif fault == "compression":
        configure("compression.type", "gzip")
        assert produce(8) == 0
        answer = ask(1, 4, "ffffffff 00000064 00000000 00100000 00 00000001 000174 00000001 00000000 0000000000000000 00100000")
        # The batch follows the partition's offsets, the count of aborted transactions and the size of the records.
        magic, attributes = struct.unpack_from(">16xb4xh", answer, 45)
        assert magic == 2
        print("Fetch from a topic with compression.type=gzip: codec", attributes & 7)
    elif fault == "wrong-count":
        print("Produce of one record that is counted as 2: error", produce(8, count=2))
    elif fault == "old-epoch":
        errors = produce(8, producer=5, epoch=1, sequence=0), produce(8, producer=5, epoch=0, sequence=0)
        print("Produce with epoch 1, then 0: errors", *errors)
    elif fault == "other-producer":
        start_transaction()
        answer = ask(24, 0, "0001 78 00000000075bcd15 0000 00000001 000174 00000001 00000000")
        print("AddPartitionsToTxn with another producer id: error", int.from_bytes(answer[-2:], "big"))
    elif fault == "unstable-offset":
        producer = start_transaction()
        ask(25, 0, f"0001 78 {producer} 0000 0001 67")
        ask(28, 0, f"0001 78 0001 67 {producer} 0000 00000001 000174 00000001 00000000 0000000000000007 0000")
        # Version 7 has compact lengths, and tags after the header. RequireStable is true.
        answer = ask(9, 7, "00 02 67 02 02 74 02 00000000 00 01 00")
        print("OffsetFetch of an offset in an open transaction: error", int.from_bytes(answer[-6:-4], "big"))
    elif fault == "aborted-transaction":
        # One record is aborted, and the next one of the same producer is committed, at offset 2 after the marker.
        producer = start_transaction()
        for sequence, committed in enumerate(("00", "01")):
            ask(24, 0, f"0001 78 {producer} 0000 00000001 000174 00000001 00000000")
            produce(8, attributes=0x10, producer=int(producer, 16), epoch=0, sequence=sequence)
            ask(26, 0, f"0001 78 {producer} 0000 {committed}")
        answer = ask(1, 11, "ffffffff 00000064 00000000 00100000 01 00000000 ffffffff 00000001 000174 00000001"
                            "00000000 ffffffff 0000000000000002 ffffffffffffffff 00100000 00000000 0000")
        # The count is after the offsets of the partition.
        print("Fetch behind an aborted transaction:", int.from_bytes(answer[51:55], "big"), "aborted transactions, expected 0")
    elif fault == "refused-commit":
        # Each round aborts a record in "u". The next transaction adds "u" too, but writes only to "t". The broker ends the
        # partitions of a transaction in random order.
        ask(19, 4, "00000001 000175 00000001 0001 00000000 00000000 00001388 00")
        for _ in range(20):
            started = ask(22, 0, "0001 78 0000ea60")
            producer, epoch = struct.unpack(">qh", started[6:16])
            identity = f"0001 78 {started[6:16].hex()}"
            ask(24, 0, f"{identity} 00000001 000175 00000001 00000000")
            write(8, attributes=0x10, producer=producer, epoch=epoch, sequence=0, topic="u")
            ask(26, 0, f"{identity} 00")
            ask(24, 0, f"{identity} 00000002 000174 00000001 00000000 000175 00000001 00000000")
            offset = write(8, attributes=0x10, producer=producer, epoch=epoch, sequence=0)[1]
            code = int.from_bytes(ask(26, 0, f"{identity} 01")[4:6], "big")
            print(f"Commit with an unused partition: error {code}, and its record is committed: {is_committed(offset)}")
            if is_committed(offset):
                break
    elif fault == "late-commit":
        # After an abort, an old commit arrives between AddPartitionsToTxn and Produce. Then the producer commits.
        producer = start_transaction()
        add = f"0001 78 {producer} 0000 00000001 000174 00000001 00000000"
        ask(24, 0, add)
        produce(8, attributes=0x10, producer=int(producer, 16), epoch=0, sequence=0)
        ask(26, 0, f"0001 78 {producer} 0000 00")
        ask(24, 0, add)
        late = ask(26, 0, f"0001 78 {producer} 0000 01")[5]
        written, offset = write(8, attributes=0x10, producer=int(producer, 16), epoch=0, sequence=1)
        committed = ask(26, 0, f"0001 78 {producer} 0000 01")[5]
        print(f"Late commit: error {late}, Produce: {written}, commit: {committed}, the record is committed: {is_committed(offset)}")
    elif fault == "producers":
        producer = start_transaction()
        ask(24, 0, f"0001 78 {producer} 0000 00000001 000174 00000001 00000000")
        assert produce(8, attributes=0x10, producer=int(producer, 16), epoch=0, sequence=0) == 0
        assert produce(8, producer=5, epoch=0, sequence=0) == 0
        for partition in (0, 7):
            answer = ask(61, 0, f"00 02 02 74 02 {partition:08x} 00 00")
            # The partition's index is followed by its error code, a null message and the compact count of producers.
            print(f"Partition {partition}: error {int.from_bytes(answer[13:15], 'big')}, {answer[16] - 1} producers")
    elif fault == "older-batch":
        offsets = [write(8, producer=5, epoch=0, sequence=sequence)[1] for sequence in (0, 1, 0)]
        print("Produce of two batches, and of the first again: offsets", *offsets)
    elif fault == "replaced-producer":
        first = start_transaction()
        start_transaction()
        # Version 4 has compact lengths, and tags after the header. The producer names its id and its epoch, 0.
        answer = ask(22, 4, f"00 02 78 0000ea60 {first} 0000 00")
        print("InitProducerId by a producer that was replaced: error", int.from_bytes(answer[5:7], "big"))
    elif fault == "no-timeout":
        # The transaction timeout is one second.
        producer = start_transaction("000003e8")
        ask(24, 0, f"0001 78 {producer} 0000 00000001 000174 00000001 00000000")
        produce(8, attributes=0x10, producer=int(producer, 16), epoch=0, sequence=0)
        time.sleep(30)
        answer = ask(1, 11, "ffffffff 00000064 00000000 00100000 01 00000000 ffffffff 00000001 000174 00000001"
                            "00000000 ffffffff 0000000000000000 ffffffffffffffff 00100000 00000000 0000")
        print("A transaction of one second, after 30: the last stable offset is", int.from_bytes(answer[35:43], "big"))
    elif fault == "old-generation":
        producer = start_transaction()
        joined = join(1, "g", "range")[1][11:]
        member = joined[2:2 + int.from_bytes(joined[:2], "big")]
        ask(25, 0, f"0001 78 {producer} 0000 0001 67")
        answer = ask(28, 3, f"00 02 78 02 67 {producer} 0000 00000063 {len(member) + 1:02x} {member.hex()} 00"
                            "02 02 74 02 00000000 0000000000000007 ffffffff 01 00 00 00")
        print("TxnOffsetCommit by a member of generation 99: error", int.from_bytes(answer[-5:-3], "big"))
    elif fault == "replaced-instance":
        # The instance "one" joins twice, and gets a new member id each time.
        for _ in range(2):
            ask(11, 5, "0001 67 00002710 000003e8 0000 0003 6f6e65 0001 63 00000001 0001 72 00000001 00")
        producer = start_transaction()
        ask(25, 0, f"0001 78 {producer} 0000 0001 67")
        answer = ask(28, 3, f"00 02 78 02 67 {producer} 0000 00000001 04 6f6c64 04 6f6e65"
                            "02 02 74 02 00000000 0000000000000007 ffffffff 01 00 00 00")
        print("TxnOffsetCommit by another member id of the instance one: error", int.from_bytes(answer[-5:-3], "big"))
    elif fault == "silent-leader":
        # RebalanceTimeoutMs is 1,000. The first member does not join again.
        first = join(1, "g", "range")[1][11:]
        first = first[:2 + int.from_bytes(first[:2], "big")]
        for wait in (0, 3):
            time.sleep(wait)
            leads = join(1, "g", "range")[1][11:].startswith(first)
            print("JoinGroup", wait, "s later:", "the leader is a member that did not join" if leads else "another member leads")
    elif fault == "silent-member":
        # The session timeout is ten seconds. Two members join the group "g". The first stays active, and the second
        # goes silent.
        def member(answer):
            """The new member's generation and id, as hex for a request."""
            at = 8 + int.from_bytes(answer[6:8], "big")
            at += 2 + int.from_bytes(answer[at:at + 2], "big")
            return answer[2:6].hex(), answer[at:at + 2 + int.from_bytes(answer[at:at + 2], "big")].hex()

        request = "0001 67 00002710 00002710 {} 0001 63 00000001 0005 72616e6765 00000001 00"
        _, first = member(ask(11, 1, request.format("0000")))
        second = Connection(port)
        second.send(bytes.fromhex(f"000b 0001 00000007 {second.client} {request.format('0000')}"))
        time.sleep(0.5)
        generation, _ = member(ask(11, 1, request.format(first)))
        second.read()
        ask(14, 0, f"0001 67 {generation} {first} 00000000")
        errors = set()
        for _ in range(25):
            errors.add(int.from_bytes(ask(12, 0, f"0001 67 {generation} {first}"), "big"))
            time.sleep(1)
        print("Heartbeats of a member while another one is silent for 25 s: errors", *sorted(errors))
    elif fault == "no-wait":
        began = time.monotonic()
        # MaxWaitMs is 5,000, MinBytes 1.
        ask(1, 11, "ffffffff 00001388 00000001 00100000 00 00000000 ffffffff 00000001 000174 00000001"
                   "00000000 ffffffff 0000000000000000 ffffffffffffffff 00100000 00000000 0000")
        print("Fetch of nothing yet:", "answered at once" if time.monotonic() - began < 2 else "waits")
    elif fault == "no-topic-id":
        # Flexible requests start with the tags of the header. The id follows the name "t" in the response.
        metadata = ask(3, 12, f"00 02 {'00' * 16} 0274 00 00 00 00")
        topic_id = metadata.split(b"\0\0\x02t")[-1][:16]
        fetched = ask(1, 13, f"00 ffffffff 00000000 00000001 00100000 00 00000000 ffffffff 02 {topic_id.hex()} 02"
                             "00000000 ffffffff 0000000000000000 ffffffff ffffffffffffffff 00100000 00 00 01 01 00")
        print(f"The topic's id is {int.from_bytes(topic_id, 'big')}; Fetch by that id: error", int.from_bytes(fetched[33:35], "big"))
    elif fault == "protocols":
        join(1, "g", "range")
        print("JoinGroup without a common protocol: error", join(1, "g", "other")[0])
    elif fault == "join-version-0":
        # The protocol is a string after the generation.
        print("JoinGroup version 0 with one protocol:", "none" if join(0, "g", "range")[1][4:6] == b"\0\0" else "one", "is chosen")
    elif fault == "no-keys":
        # After the tags of the header and the throttle time: the count of coordinators, plus one.
        print("FindCoordinator of no key:", ask(10, 4, "00 00 01 00")[5] - 1, "coordinator")
    elif fault == "leave-by-instance":
        ask(11, 5, "0001 67 00002710 000003e8 0000 0003 6f6e65 0001 63 00000001 0001 72 00000001 00")
        answer = ask(13, 3, "0001 67 00000001 0000 0003 6f6e65")
        print("LeaveGroup of the instance one: error", answer[-1], "and the result names it:", b"\0\3one" in answer)
    elif fault == "reported-offsets":
        offsets.show(port)
    elif fault == "leave":
        # Generation, protocol "range", the leader: that is the member.
        joined = join(1, "g", "range")[1][11:]
        member = joined[:2 + int.from_bytes(joined[:2], "big")].hex()
        answer = ask(13, 3, f"0001 67 00000002 {member} ffff 0006 6e6f626f6479 ffff")
        print("LeaveGroup of a member and a stranger: error", int.from_bytes(answer[4:6], "big"), "for the whole request")
finally:
    broker.terminate()
    broker.wait()
