"""Shows faults of Mokapi without the suite: starts the given program, sends requests and prints the results."""

import gzip
import itertools
import os
import random
import socket
import struct
import subprocess
import sys
import tempfile
import time
import zlib

program, fault = sys.argv[1:]
here = os.path.dirname(os.path.abspath(__file__))
sys.path.append(os.path.join(here, "../proof"))
import offsets
import old_formats
import topics
from wire import Connection, crc32c, text, wait_for


def ask(key, version, body=""):
    return Connection(port).ask(key, version, body)


def number(answer, at, size=2):
    return int.from_bytes(answer[at:at + size], "big")


RECORD = bytes.fromhex("0e 00 00 00 01 0276 00")


def produce(version=3, acks=-1, attributes=0, producer=-1, records=RECORD, written=0, topic="t", ask=ask, count=1, damage=0,
            missing=0):
    """Writes a batch with one record "v" to a topic. Returns the response after the partition's number."""
    epoch, sequence = (-1, -1) if producer < 0 else (0, 0)
    tail = struct.pack(">hiqqqhii", attributes, 0, written, written, producer, epoch, sequence, count) + records
    batch = struct.pack(">qiibI", 0, 9 + len(tail) + missing, -1, 2, crc32c(tail) ^ damage) + tail
    head = f"ffff {acks & 0xFFFF:04x} 00001388 00000001 {text(topic)} 00000001 00000000 {len(batch):08x}"
    return ask(0, version, head + batch.hex())[15:]


def fetch(version, offset, most="00100000"):
    """Reads the topic "t". Returns the response after the partition's number, with the error code, the end and the
    records."""
    limits = most if version >= 3 else ""
    answer = ask(1, version, f"ffffffff 00000064 00000000 {limits} 00000001 {text('t')} 00000001 00000000 {offset:016x} 00100000")
    return answer[15 + 4 * (version > 0):]


def past_the_end():
    print("Fetch of offset 9 in an empty topic: error", number(fetch(3, 9), 0))


def small_limit():
    produce()
    print("Fetch of a record with a limit of one byte:", number(fetch(3, 0, "00000001"), 10, 4), "bytes of records")


def old_fetch():
    produce()
    answer = fetch(2, 0)
    print("Fetch version 2: the end is", number(answer, 2, 8), "and there are", number(answer, 10, 4), "bytes of records")


def compressed():
    error = number(produce(attributes=1, records=gzip.compress(RECORD)), 0)
    print("Produce with gzip: error", error, "and the end is", number(fetch(3, 0), 2, 8))


def acks_0():
    # This raises an error if there is no response.
    produce(acks=0)
    print("Produce with Acks 0: answered")


def old_zstd():
    print("Produce version 6 with zstd: error", number(produce(6, attributes=4, records=bytes.fromhex("28b52ffd2008410000") + RECORD), 0))


def append_time():
    print("Produce to a topic with CreateTime: LogAppendTimeMs is", number(produce(), 10, 8))


def by_time():
    produce()
    produce(written=2000)
    answer = ask(2, 1, f"ffffffff 00000001 {text('t')} 00000001 00000000 {1000:016x}")
    print("ListOffsets of the first record since 1000: error", int.from_bytes(answer[15:17], "big", signed=True))


def replicas():
    # The response ends with a partition's leader, its replicas and those in sync: each list is a count and numbers.
    answer = ask(3, 1, f"00000001 {text('t')}")
    print("Metadata of a topic: leader and replicas are", answer[-12:].hex(" ", 4))


def empty_list():
    print("Metadata of no topic:", "answered with a topic" if text("t") in ask(3, 1, "00000000").hex() else "no topic")


def transaction_coordinator():
    answer = ask(10, 1, f"{text('x')} 01")
    print("FindCoordinator of a transaction: the answer ends with", answer[-6:].hex(), "instead of an empty host and the port")


def unknown_member():
    answer = ask(14, 0, f"{text('g')} 00000000 {text('nobody')} 00000000")
    print("SyncGroup of an unknown member: error", number(answer, 0), "and an assignment of length", int.from_bytes(answer[2:6], "big", signed=True))


def unanswered(call):
    try:
        return call() is None
    except TimeoutError:
        return True


def connection_goes_on(connection):
    return "no answer" if unanswered(lambda: connection.ask(18, 0)) else "answered"


def after_producer_id():
    connection = Connection(port)
    connection.ask(22, 6, "00 00 0000ea60 ffffffffffffffff ffff 00 00 00")
    print("InitProducerId version 6, and then ApiVersions:", connection_goes_on(connection))


def after_compressed():
    connection = Connection(port)
    produce(attributes=1, records=gzip.compress(RECORD), ask=connection.ask)
    print("Produce with gzip, and then ApiVersions:", connection_goes_on(connection))
    compressed()


def empty_value():
    # After the key, which is null, is the value's length: 00 for an empty one, 01 for null.
    produce(records=bytes.fromhex("0c 00 00 00 01 00 00"))
    print("A record with an empty value is read back with", "null" if fetch(3, 0)[-2] == 1 else "an empty one")


def topic_config():
    config = f"00000001 {text('message.timestamp.type')} {text('LogAppendTime')}"
    ask(19, 0, f"00000001 {text('u')} 00000001 0001 00000000 {config} 00001388")
    print("Produce to a topic with LogAppendTime: the time is", number(produce(topic="u"), 10, 8))


def join(ask, version, instance=""):
    """Joins the group "g". Returns the generation and the member's id."""
    joined = ask(11, version, f"{text('g')} 00002710 00002710 0000 {instance} {text('consumer')} 00000001 {text('range')} 00000000")
    # After the protocol is the leader's id, which is the member's own.
    at = 10 + 2 + number(joined, 10)
    return joined[6:10].hex(), joined[at:at + 2 + number(joined, at)].hex()


def no_protocol():
    joined = ask(11, 0, f"{text('g')} 00002710 0000 {text('consumer')} 00000000")
    print("JoinGroup without a protocol: error", number(joined, 0), "and metadata of length", int.from_bytes(joined[-4:], "big", signed=True))


def lone_leader():
    connection = Connection(port)
    generation, member = join(connection.ask, 3)
    silent = unanswered(lambda: connection.ask(14, 3, f"{text('g')} {generation} {member} ffff 00000000"))
    print("SyncGroup of a leader that assigns nothing:", "no answer" if silent else "answered")


def static_member():
    connection = Connection(port)
    generation, member = join(connection.ask, 5, text("one"))
    connection.ask(14, 3, f"{text('g')} {generation} {member} {text('one')} 00000001 {member} 00000001 00")
    again, _ = join(connection.ask, 5, text("one"))
    print("A member with an instance id starts again: the generation", "stays" if again == generation else "is another")


def stable_group():
    """Creates the group "g" with one member. Returns its connection, and the group, generation and member id as hex."""
    connection = Connection(port)
    generation, member = join(connection.ask, 3)
    identity = f"{text('g')} {generation} {member}"
    connection.ask(14, 0, f"{identity} 00000001 {member} 0000000a 0000 00000000 ffffffff")
    return connection, identity


def other_connection():
    connection, identity = stable_group()
    partition = f"00000001 {text('configured')} 00000001 00000000"
    requests = (12, 0, identity), (8, 5, f"{identity} {partition} {0:016x} 0000"), (9, 1, f"{text('g')} {partition}")
    # Each response ends with its error code.
    same, other = ([number(send(*request)[-2:], 0) for request in requests] for send in (connection.ask, ask))
    print("Heartbeat, OffsetCommit and OffsetFetch: errors", same, "on the connection that joined,", other, "on another")


def offsets_of_created_topic() -> None:
    connection, _ = stable_group()

    def outcome(topic: str) -> str:
        request = f"{text('g')} 00000001 {text(topic)} 00000001 00000000"
        return "no answer" if unanswered(lambda: connection.ask(9, 1, request)) else "answered"

    print("OffsetFetch of a configured topic:", outcome("configured"))
    print("OffsetFetch of a created topic:", outcome("t"))


def join_as(member, protocol):
    body = f"{text('g')} 00002710 {text(member)} {text('consumer')} 00000001 {text(protocol)} 00000000"
    return Connection(port, patience=30).ask(11, 0, body)


def join_unknown():
    _keep_open = stable_group()
    print("JoinGroup with an unknown member id: error", number(join_as("nobody", "range"), 0))


def other_protocol():
    _keep_open = stable_group()
    print("JoinGroup with another protocol: error", number(join_as("", "other"), 0))


def empty_group_id():
    answer = ask(11, 0, f"0000 00002710 0000 {text('consumer')} 00000001 {text('range')} 00000000")
    print("JoinGroup with an empty group id: error", number(answer, 0))


def join_error():
    join(ask, 3)
    answer = join_as("", "range")
    print("JoinGroup during a rebalance: error", number(answer, 0), "and a leader of length", int.from_bytes(answer[8:10], "big", signed=True))


def protocol_type():
    _keep_open = stable_group()
    print("ListGroups with a group of consumers: the protocol type is", ask(16, 0)[11:].decode())


def null_protocol_type():
    # This request creates the group, although it fails.
    ask(14, 0, f"{text('g')} 00000000 {text('nobody')} 00000000")
    print("ListGroups with an empty group: a protocol type of length", int.from_bytes(ask(16, 0)[9:11], "big", signed=True))


def null_group_id():
    ask(11, 0, f"0000 00002710 0000 {text('consumer')} 00000001 {text('range')} 00000000")
    print("ListGroups with a group whose id is empty: an id of length", int.from_bytes(ask(16, 0)[6:8], "big", signed=True))


def memory():
    """The program's peak memory in MiB, or 0 if it has just exited."""
    with open(f"/proc/{broker.pid}/status", encoding="utf-8") as status:
        return next((int(line.split()[1]) for line in status if line.startswith("VmHWM")), 0) >> 10


def old_messages():
    """Writes the record "v" in each old format, by each version that has it. Clients wait for a response for two
    seconds."""
    before, deadline = memory(), time.monotonic() + 60
    for version, written in itertools.product(range(3), ("", "0000018bcfe56800")):
        content = bytes.fromhex(f"{len(written) // 16:02x} 00 {written} ffffffff 00000001 76")
        message = struct.pack(">qiI", 0, 4 + len(content), zlib.crc32(content)) + content
        head = f"ffff 00001388 00000001 {text('t')} 00000001 00000000 {len(message):08x} {message.hex()}"
        unanswered(lambda: Connection(port, patience=2).ask(0, version, head))
    while memory() < before + 300 and time.monotonic() < deadline:
        time.sleep(0.1)
    print("After six small requests it has", "300 MiB more" if memory() >= before + 300 else "as much memory as before")


def damaged():
    print("Produce with a wrong checksum: error", number(produce(damage=1), 0))


def missing_record():
    print("Produce of two records with one of them:", "no answer" if unanswered(lambda: produce(count=2)) else "answered")


def noise():
    """Sends ApiVersions version 3 with noise in place of its last byte, until the program ends or takes 300 MiB more."""
    before = memory()
    for _ in range(100):
        try:
            Connection(port, patience=0.2).ask(18, 3, "00 02 74 02 74" + random.randbytes(8).hex())
        except OSError:
            # The broker is slow or has exited.
            pass
        if broker.poll() is not None or memory() >= before + 300:
            print("After requests that end with noise it has ended, or has 300 MiB more")
            break


def producer_id():
    print("InitProducerId version 2:", len(ask(22, 2, "00 00 0000ea60 00")), "bytes, expected 18")


def topic_id():
    answer = ask(19, 7, "00 02 0275 00000001 0001 01 01 00 00001388 00 00")
    print("CreateTopics version 7:", len(answer), "bytes, expected 34")


def cut_batch():
    print("Produce of a batch that claims 5000 bytes more: error", number(produce(missing=5000), 0))


def two_groups():
    group = "02 {} 02 0274 02 00000000 00 00"
    answer = ask(9, 8, f"00 03 {group.format('61')} {group.format('62')} 00 00")
    print("OffsetFetch of two groups:", len(answer), "bytes, expected 67")


def stranger():
    connection = Connection(port)
    generation, member = join(connection.ask, 3)
    nobody = f"{text('g')} {generation} {text('nobody')}"
    answers = connection.ask(14, 0, f"{nobody} 00000001 {member} 0000000a 0000 00000000 ffffffff"), connection.ask(12, 0, nobody)
    print("SyncGroup and Heartbeat of an unknown member on a member's connection: errors", [number(one, 0) for one in answers])


def repeated_sync():
    connection, identity = stable_group()
    member = identity.split()[-1]
    # This request has the correlation id 8, and the first had 7.
    connection.send(bytes.fromhex(f"000e 0000 00000008 {connection.client} {identity} 00000001 {member} 0000000a 0000 00000000 ffffffff"))
    print("A second SyncGroup: the response has the correlation id", number(connection.stream.read(8), 4, 4), "instead of 8")


def reported_offsets():
    offsets.show(port)


def old_compressed():
    old_formats.show(port)


def topic_options():
    topics.show(port)


with socket.create_server(("127.0.0.1", 0)) as free:
    port = free.getsockname()[1]
data = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)
with open(os.path.join(here, "cluster.yaml"), encoding="utf-8") as template:
    configuration = template.read().replace("{port}", str(port))
if fault in ("other-connection", "offsets-of-created-topic"):
    # Mokapi cannot commit offsets for a topic from CreateTopics.
    configuration += "channels: { configured: {} }\n"
with open(os.path.join(data.name, "cluster.yaml"), "w", encoding="utf-8") as file:
    file.write(configuration)
command = [sys.executable, os.path.join(here, "../python/private_network.py"), str(port), program, file.name]
broker = subprocess.Popen(command, cwd=data.name, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
try:
    wait_for(port)
    ask(19, 0, f"00000001 {text('t')} 00000001 0001 00000000 00000000 00001388")
    globals()[fault.replace("-", "_")]()
finally:
    broker.kill()
    broker.wait()
