"""Shows faults of SeaweedFS without the suite: starts the given program, sends requests and prints the results."""

import os
import random
import resource
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

program, fault = sys.argv[1:]
here = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(here, "../proof"))
import offsets
import topics
from wire import Connection, crc32c, text, wait_for

# A record with a null key and the value "v".
RECORD = "0e 00 00 00 01 0276 00"


def connect(client="t"):
    return Connection(port, client, patience=30)


def ask(key, version, body=""):
    return connect().ask(key, version, body)


def number(answer, at, size=2):
    return int.from_bytes(answer[at:at + size], "big")


def describe(kind, name):
    """DescribeConfigs version 1: the error code after the throttle time and the count, and all of the response."""
    answer = ask(32, 1, f"00000001 {kind:02x} {text(name)} ffffffff 01")
    return number(answer, 8), answer


def fetch(version, topic, offset):
    """Reads partition 0. Returns the response after the name of the topic."""
    level = "00" if version >= 4 else ""
    return ask(1, version, f"ffffffff 00000064 00000000 00100000 {level} 00000001 {text(topic)} 00000001"
                           f"00000000 {offset:016x} 00100000")[10 + len(topic):]


def join(connection, group, version=3, protocols=("range",), member="", instance=""):
    """Joins a group. Version 5 needs `instance`, as hex. Returns the error code, the generation and the member's id."""
    listed = f"{len(protocols):08x}" + "".join(f"{text(name)} 00000000" for name in protocols)
    answer = connection.ask(11, version, f"{text(group)} 00002710 00002710 {text(member)} {instance} {text('consumer')} {listed}")
    at = 10
    for _ in range(2):
        at += 2 + number(answer, at)
    return number(answer, 4), number(answer, 6, 4), answer[at + 2:at + 2 + number(answer, at)].decode()


def newer_version():
    print("ApiVersions version 6: error", number(answer := ask(18, 6), 0), "and then", answer[4:])


def changed_bytes():
    """Changes two bytes at a time in a well-formed ApiVersions request."""
    honest = b"\0\x12\0\3\0\0\0\7\0\1t\0\2t\2" + b"1\0"
    for at in range(4, len(honest) - 1):
        try:
            connection = connect()
            connection.send(honest[:at] + b"\xff\xff" + honest[at + 2:])
            connection.socket.settimeout(0.5)
            connection.read()
        except OSError:
            pass
        time.sleep(0.2)
        if gateway.poll() is not None:
            print("SeaweedFS ended with", gateway.returncode)
            break


def reserved():
    """The memory that the gateway has reserved, in MiB."""
    with open(f"/proc/{gateway.pid}/status", encoding="utf-8") as status:
        return next(int(line.split()[1]) for line in status if line.startswith("VmData")) >> 10


def noise(key=14, version=5, body="00 0267 00000001 026d 00 00 00 02 026d 0261 00 00", first=0):
    """Inserts random bytes into a well-formed request. The limit protects the machine."""
    resource.prlimit(gateway.pid, resource.RLIMIT_DATA, (6 << 30, 6 << 30))
    honest = bytes.fromhex(body)
    before, chance = reserved(), random.Random(1)
    for _ in range(1000):
        at = chance.randrange(first, len(honest))
        ask(key, version, (honest[:at] + chance.randbytes(4) + honest[at:]).hex())
        if reserved() > before + 300:
            print("After some small requests, SeaweedFS has reserved 300 MiB more")
            break


def noise_in_groups():
    noise(15, 5, "00 02 0267 00 00", first=1)


def unknown_topic():
    print("DescribeConfigs of an unknown topic: error", describe(2, "nope")[0])


def other_broker():
    print("DescribeConfigs of broker 99: error", describe(4, "99")[0])


def two_resources():
    resource = "02 0274 00 00"
    answer = ask(32, 4, f"00 03 {resource} 02 0275 00 00 00 00 00")
    print("DescribeConfigs version 4 of two topics: the count of results is", answer[5])


def topic_config():
    create("a", [("retention.ms", "60000")])
    _, answer = describe(2, "a")
    at = answer.index(b"retention.ms") + 14
    print("A topic with retention.ms=60000 has", answer[at:at + number(answer, at - 2)].decode())


def synonyms():
    _, answer = describe(2, "t")
    at = answer.index(b"retention.ms") + 12
    # After the value are ReadOnly, ConfigSource and IsSensitive.
    print("Synonyms of retention.ms:", number(answer, at + 2 + number(answer, at) + 3, 4))


def correlation_id():
    print("ListGroups version 0: the answer begins with", ask(16, 0)[:4].hex(), "which is the correlation id once more")


def deleted_topic():
    print("DeleteTopics version 0 of a topic: the count of results is", number(ask(20, 0, f"00000001 {text('t')} 00001388"), 0, 4))


def create_message():
    answer = ask(19, 1, f"00000001 {text('t')} 00000001 0001 00000000 00000000 00001388 00")
    print("CreateTopics version 1:", len(answer) - 9, "bytes behind the error code, expected 2")


def cluster():
    # After the cluster's id, a string with its length plus 1, and the count.
    described = ask(60, 0, "00 00 00")
    at = 7 + 1 + described[7] - 1 + 4 + 1
    print("DescribeCluster and Metadata have the same broker id:", described[at:at + 4] == ask(3, 1, "00000000")[4:8])


def producer_id():
    first, second = (ask(22, 1, "ffff 0000ea60") for _ in range(2))
    print("InitProducerId for two producers: ids", number(first, 6, 8), "and", number(second, 6, 8))


def producer_versions():
    print("InitProducerId version 0:", len(ask(22, 0, "ffff 0000ea60")), "bytes, expected 16")
    print("InitProducerId version 2:", len(ask(22, 2, "00 00 0000ea60 00")), "bytes, expected 18")


def fetch_unknown():
    # After the count of partitions and the number of the first.
    print("Fetch of an unknown topic: error", number(fetch(3, "nope", 0), 8))


def fetch_version_4():
    print("Fetch version 4 of nothing:", len(fetch(4, "t", 0)), "bytes of a topic, expected 34")


def same_client_id():
    one, two = connect(), connect()
    print("Two members with one client id have one member id:", join(one, "g")[2] == join(two, "g")[2])


def replaced_member() -> None:
    """Two members have the same instance id, but different client ids."""
    old, instance = connect("old"), text("instance")
    _, generation, member = join(old, "g", 5, instance=instance)
    head = f"{text('g')} {generation:08x} {text(member)} {instance}"
    sync = f"{head} 00000001 {text(member)} 0000000a 0000 00000000 ffffffff"
    old.ask(14, 3, sync)
    same = join(connect("new"), "g", 5, instance=instance)[2] == member
    errors = [number(old.ask(key, 3, body), 4) for key, body in ((14, sync), (12, head))]
    errors.append(join(old, "g", 5, member=member, instance=instance)[0])
    print(f"The same member id: {same}, and SyncGroup, Heartbeat and JoinGroup of the old one: errors", *errors)


def protocols():
    join(connect("one"), "g")
    print("JoinGroup without a common protocol: error", join(connect("two"), "g", protocols=["other"])[0])
    join(connect("one"), "h", protocols=["sticky", "range"])
    print("JoinGroup with one of two protocols: error", join(connect("two"), "h")[0])


def range_only():
    answer = connect().ask(11, 3, f"{text('i')} 00002710 00002710 0000 {text('consumer')} 00000001 {text('other')} 00000000")
    print("The protocol of a group whose only member has the protocol 'other':", answer[12:12 + number(answer, 10)].decode())


def member_id():
    print("JoinGroup version 4 without a member id: error", join(connect(), "g", 4)[0])


def silent_member():
    """The member's session lasts 10 s."""
    connection = connect()
    _, generation, member = join(connection, "g")
    connection.ask(14, 3, f"{text('g')} {generation:08x} {text(member)} ffff 00000000")
    time.sleep(20)
    answer = connection.ask(12, 3, f"{text('g')} {generation:08x} {text(member)} ffff")
    print("Heartbeat of a member that was silent for 20 s: error", number(answer, 4))


def silent_neighbour():
    """Two members have different client ids. Their sessions last 10 s."""
    connection, silent = connect("one"), connect("two")
    leader = join(connection, "g")[2]
    _, generation, follower = join(silent, "g")
    head = f"{text('g')} {generation:08x} {text(leader)} ffff"
    connection.ask(14, 3, f"{head} 00000002 {text(leader)} 00000002 abcd {text(follower)} 00000002 abcd")
    silent.ask(14, 3, f"{text('g')} {generation:08x} {text(follower)} ffff 00000000")
    errors = set()
    for _ in range(10):
        time.sleep(2)
        errors.add(number(connection.ask(12, 3, head), 4))
    print("Heartbeats while another member is silent for 20 s: errors", errors)


def assignment():
    connection = connect()
    _, generation, member = join(connection, "g")
    answer = connection.ask(14, 3, f"{text('g')} {generation:08x} {text(member)} ffff 00000001 {text(member)} 00000002 abcd")
    print("SyncGroup: the leader assigns abcd, and the member gets", answer[10:].hex())


def leave():
    connection = connect()
    _, _, member = join(connection, "g")
    answer = connection.ask(13, 3, f"{text('g')} 00000001 {text(member)} ffff")
    print("LeaveGroup version 3 of a member: error", number(answer, 4))


def produce(version=3, acks=-1, attributes=0, producer=-1, records=RECORD, written=0, spoil=0, partition=0,
            topic="t", epoch=0, sequence=0, count=1, last=0, missing=0):
    """Writes a batch to a topic with a one-letter name. Returns the response after the partition's number."""
    epoch, sequence = (-1, -1) if producer < 0 else (epoch, sequence)
    tail = struct.pack(">hiqqqhii", attributes, last, written, written, producer, epoch, sequence, count) + bytes.fromhex(records)
    batch = struct.pack(">qiibI", 0, 9 + len(tail) + missing, -1, 2, crc32c(tail) ^ spoil) + tail
    head = f"ffff {acks & 0xFFFF:04x} 00001388 00000001 {text(topic)} 00000001 {partition:08x} {len(batch):08x}"
    return ask(0, version, head + batch.hex())[15:]


def cut_batch():
    print("Produce of a batch that claims 5000 bytes more: error", number(produce(missing=5000), 0))


def reported_offsets():
    produce()
    print("The second Produce: the log starts at", number(produce(5), 18, 8))
    time.sleep(1)
    answer = ask(1, 5, f"ffffffff 00000000 00000001 00100000 00 00000001 {text('t')} 00000001 00000000 {0:032x} 00100000")
    print("Fetch of two records without a wait:", number(answer, 49, 4), "bytes of records")
    offsets.show(port, has_epochs=False)


def wrong_checksum():
    print("Produce with a wrong checksum: error", number(produce(spoil=1), 0))


def old_zstd():
    print("Produce version 6 with zstd: error", number(produce(6, attributes=4, records="28b52ffd2008410000 0e0000000102 76 00"), 0))


def unknown_partition():
    print("Produce to partition 7 of 1: error", int.from_bytes(produce(partition=7)[:2], "big", signed=True))


def acks_0():
    # This raises an error if there is no response.
    produce(acks=0)
    print("Produce with Acks 0: answered")


def append_time():
    print("Produce to a topic with CreateTime: LogAppendTimeMs is -1:", produce()[10:18] == b"\xff" * 8)


def same_batch():
    print("Produce of the same batch twice: offsets", *(number(produce(producer=1000), 2, 8) for _ in range(2)))


def headers():
    produce(records="16 00 00 00 01 0276 02 026b 0277")
    print("A record with the header k=w is read back", "with" if b"\2k\2w" in fetch(3, "t", 0) else "without", "it")


def wrong_count():
    answers = produce(count=2, last=1), produce(records=RECORD + "0e 00 00 02 01 0276 00"), produce(last=5)
    print("Produce with a high count, a low count and a high last offset: errors", *(number(answer, 0) for answer in answers))


def old_epoch():
    print("Produce with epoch 1 and then 0: errors", *(number(produce(producer=1000, epoch=n), 0) for n in (1, 0)))


def sequence_gap():
    print("Produce with sequence 0 and then 9: errors", *(number(produce(producer=1000, sequence=n), 0) for n in (0, 9)))


def too_large():
    create("a", [("max.message.bytes", "100")])
    answer = produce(topic="a", records=f"70 00 00 00 01 64 {'76' * 50} 00")
    print("Produce of 118 bytes with max.message.bytes=100: error", number(answer, 0))


def first_batch(topic):
    """Waits for the first batch of a topic. The gateway returns batches even in Fetch version 3."""
    for _ in range(50):
        if batch := fetch(3, topic, 0)[22:]:
            return batch
        time.sleep(0.1)
    sys.exit("Fetch returned no records")


def log_append_time():
    create("a", [("message.timestamp.type", "LogAppendTime")])
    digits = len(str(number(produce(topic="a"), 10, 8)))
    kind = "LogAppendTime" if number(first_batch("a"), 21) & 8 else "CreateTime"
    print("LogAppendTimeMs has", digits, "digits, and the timestamp type is", kind)


def empty_record():
    produce(records="0c 00 00 00 00 00 00")
    # The two lengths are zigzag varints before the count of headers.
    print("A record with an empty key and value is read back with lengths", *(n >> 1 ^ -(n & 1) for n in first_batch("t")[-3:-1]))


def framed_snappy():
    """Writes the same snappy block without and with the xerial framing."""
    create("a")
    for name, topic, framing in ("Plain", "t", ""), ("Framed", "a", "82534e4150505900 00000001 00000001 0000000a"):
        error = number(produce(topic=topic, attributes=2, records=f"{framing} 08 1c {RECORD}"), 0)
        print(f"{name} snappy: error {error}, and the value is", "kept" if first_batch(topic).endswith(b"\2v\0") else "lost")


def interleaved() -> None:
    """Four producers write batches of 50 records at the same time."""
    batch = "".join(f"0e 00 00 {2 * delta:02x} 01 0276 00" for delta in range(50))
    with ThreadPoolExecutor(4) as producers:
        offsets = producers.map(lambda _: number(produce(records=batch, count=50, last=49), 2, 8), range(40))
    print("Batches of 50 records were acknowledged at offsets that overlap:", any(offset % 50 for offset in offsets))


def produce_old(version, count=1):
    """Writes messages with the value "value" in the magic 1 format of old Produce versions. Returns the response."""
    message = struct.pack(">bbqi", 1, 0, 0, -1) + b"\0\0\0\5value"
    message = count * (struct.pack(">qiI", 0, 4 + len(message), zlib.crc32(message)) + message)
    return ask(0, version, f"ffff 00001388 00000001 {text('t')} 00000001 00000000 {len(message):08x} {message.hex()}")


def old_messages():
    produce_old(2)
    print("A message of the old format is read back", "with" if b"value" in fetch(3, "t", 0) else "without", "its value")


def two_old_messages():
    print("Produce version 2 of two messages: error", number(produce_old(2, 2), 15))


def old_fetch():
    produce()
    answer = ask(1, 0, f"ffffffff 00000064 00000001 00000001 {text('t')} 00000001 00000000 {0:016x} 00100000")
    # The magic byte is at the same offset in every format. The first message starts 29 bytes into the response.
    print("Fetch version 0: messages of format", answer[29 + 16])


def old_produce():
    print("Produce version 0:", len(produce_old(0)), "bytes, expected 25")


def cut_offset_fetch():
    print("OffsetFetch version 3 without its last byte: answered with", len(ask(9, 3, f"{text('g')} 000000")), "bytes, 10 are the least")


def leave_versions():
    connection = connect()
    _, _, member = join(connection, "g")
    print("LeaveGroup version 1:", len(connection.ask(13, 1, text("g") + text(member))), "bytes, expected 6")
    # After the tags of the header, the throttle time and the error code.
    answer = ask(13, 4, "00 0267 02 026d 00 00 00")
    print("LeaveGroup version 4: the count of members is", answer[7] - 1)


def absent_group():
    answer = ask(12, 3, "0001 67 00000001 0001 6d ffff")
    print("Heartbeat in a group that does not exist: error", int.from_bytes(answer[4:6], "big"))


def empty_list():
    print("Metadata of no topic:", "answered with a topic" if text("t") in ask(3, 1, "00000000").hex() else "no topic")


def old_offsets():
    # After the topic are its partitions: the number, an error code, and a list of one offset.
    answer = ask(2, 0, f"ffffffff 00000001 {text('t')} 00000001 00000000 ffffffffffffffff 00000001")
    print("ListOffsets version 0:", len(answer), "bytes, expected 29")


def by_time():
    """Two records, with the timestamps 1000 and 3000."""
    produce(written=1000)
    produce(written=3000)
    answer = ask(2, 1, f"ffffffff 00000001 {text('t')} 00000001 00000000 {2000:016x}")
    print("ListOffsets of the first record since 2000: error", number(answer, 15), "and offset", number(answer, 25, 8))


def create(topic, configs=()):
    configs = f"{len(configs):08x}" + "".join(text(name) + text(value) for name, value in configs)
    ask(19, 0, f"00000001 {text(topic)} 00000001 0001 00000000 {configs} 00001388")


def commit_nothing():
    answer = ask(8, 0, f"{text('')} 00000000")
    print("OffsetCommit of no topic, with an empty group id: results for", number(answer, 0, 4), "topic")


def commit_of_stranger() -> None:
    _, generation, _ = join(connection := connect(), "g")
    partition = f"00000001 {text('t')} 00000001 00000000"
    answer = connection.ask(8, 2, f"{text('g')} {generation:08x} {text('nobody')} ffffffffffffffff {partition} {9:016x} 0000")
    print("OffsetCommit of an unknown member: error", number(answer, len(answer) - 2))


def topic_options():
    topics.show(port)


with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
data = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
command = [sys.executable, os.path.join(here, "../python/private_network.py"), str(port)]
command += ["sh", os.path.join(here, "start.sh"), program, str(port)]
gateway = subprocess.Popen(command, cwd=data.name, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    wait_for(port)
    create("t")
    globals()[fault.replace("-", "_")]()
finally:
    gateway.send_signal(signal.SIGTERM)
    gateway.wait()
