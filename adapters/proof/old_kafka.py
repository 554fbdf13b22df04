"""Shows faults of older releases of Apache Kafka without the suite: starts a broker, sends requests and prints the results.

Arguments: the class path, `zookeeper` or `kraft`, and one or more faults.
"""

import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from old_formats import write_compressed
from topics import compact
from wire import Connection, crc32c, text, wait_for

SETTINGS = """
broker.id=1
log.dirs=log
log.cleaner.enable=false
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
"""
SETTINGS_OF_MODE = {
    "zookeeper": """
listeners=PLAINTEXT://127.0.0.1:{port}
zookeeper.connect=127.0.0.1:{quorum_port}
zookeeper.connection.timeout.ms=60000
""",
    "kraft": """
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{quorum_port}
process.roles=broker,controller
controller.listener.names=CONTROLLER
controller.quorum.voters=1@127.0.0.1:{quorum_port}
""",
}
ZOOKEEPER = """
dataDir=zookeeper
clientPort={quorum_port}
clientPortAddress=127.0.0.1
admin.enableServer=false
"""
TOPIC = f"00000001 {text('t')}"
PARTITIONS = (0, 1)
OFFSET_METADATA_TOO_LARGE = 12


@contextmanager
def running_broker(jars: str, mode: str) -> Iterator[Connection]:
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        port, quorum_port = first.getsockname()[1], second.getsockname()[1]
    with tempfile.TemporaryDirectory() as data, ExitStack() as processes:

        def java(*arguments: str) -> subprocess.Popen[bytes]:
            command = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", jars, *arguments]
            process = processes.enter_context(subprocess.Popen(command, cwd=data, stdout=subprocess.DEVNULL))
            processes.callback(process.kill)
            return process

        Path(data, "server.properties").write_text(SETTINGS + SETTINGS_OF_MODE[mode].format(port=port, quorum_port=quorum_port))
        if mode == "zookeeper":
            Path(data, "zookeeper.properties").write_text(ZOOKEEPER.format(quorum_port=quorum_port))
            java("org.apache.zookeeper.server.quorum.QuorumPeerMain", "zookeeper.properties")
        else:
            formatter = java("kafka.tools.StorageTool", "format", "-t", "abcdefghijklmnopqrstuv", "-c", "server.properties")
            assert formatter.wait() == 0
        java("kafka.Kafka", "server.properties")
        wait_for(port)
        yield Connection(port, patience=60)


def number(answer: bytes, at: int, size: int = 2) -> int:
    return int.from_bytes(answer[at:][:size], "big", signed=True)


def when_ready(broker: Connection, key: int, version: int, body: str, error_at: int) -> bytes:
    """Repeats a request until its response has no error, for about a minute."""
    for _ in range(300):
        answer = broker.ask(key, version, body)
        if number(answer, error_at) == 0:
            return answer
        time.sleep(0.2)
    raise TimeoutError(f"API {key} still returns error {number(answer, error_at)}")


def write_to_each_partition(broker: Connection) -> None:
    now = int(time.time() * 1000)
    content = struct.pack(">hiqqqhii", 0, 0, now, now, -1, -1, -1, 1) + bytes.fromhex("0e00000001027600")
    batch = struct.pack(">qiibI", 0, 9 + len(content), -1, 2, crc32c(content)) + content
    for partition in PARTITIONS:
        when_ready(broker, 0, 3, f"ffff ffff 00001388 {TOPIC} 00000001 {partition:08x} {len(batch):08x} {batch.hex()}", 15)


def served_partition(fetched: bytes) -> int:
    """The first partition with records in a Fetch response of version 7."""
    # A result without records has 38 bytes. It starts with the partition, and ends with the size of the records.
    return next(number(fetched, at, 4) for at in range(21, len(fetched), 38) if number(fetched, at + 34, 4) > 0)


def starved_partition(broker: Connection) -> None:
    """Reads in a session with room for one batch, while both partitions get records."""
    session, offsets, moved = 0, [0, 0], list(PARTITIONS)
    for epoch in range(20):
        positions = "".join(f"{partition:08x} {offsets[partition]:016x} ffffffffffffffff 00100000" for partition in moved)
        limits = "ffffffff 000001f4 00000001 00000001 00"
        answer = broker.ask(1, 7, f"{limits} {session:08x} {epoch:08x} {TOPIC} {len(moved):08x} {positions} 00000000")
        session, served = number(answer, 6, 4), served_partition(answer)
        offsets[served] += 1
        moved = [served]
        write_to_each_partition(broker)
    print(f"In a session, partition 0 got {offsets[0]} turns and partition 1 got {offsets[1]}")


def commit_both(broker: Connection, key: int, version: int, head: str, refused: int) -> None:
    """Commits offset 7 for both partitions, of which one has too much metadata. `head` is the request up to its topics."""
    offsets = "".join(f"{each:08x} {7:016x} {text('m' * 5000 if each == refused else '')}" for each in PARTITIONS)
    answer = broker.ask(key, version, f"{head} {TOPIC} 00000002 {offsets}")
    errors = dict(struct.iter_unpack(">ih", answer[-12:]))
    assert errors == {refused: OFFSET_METADATA_TOO_LARGE, 1 - refused: 0}, errors


def stable_offset(broker: Connection, group: str, partition: int) -> str:
    answer = broker.ask(9, 7, f"00 {compact(group)} 02 {compact('t')} 02 {partition:08x} 00 01 00")
    return f"offset {number(answer, 13, 8)}, error {number(answer, -7)}"


def wait_for_coordinator(broker: Connection, group: str) -> None:
    when_ready(broker, 10, 1, f"{text(group)} 00", 4)
    when_ready(broker, 9, 2, f"{text(group)} ffffffff", -2)


def pending_offset(broker: Connection) -> None:
    wait_for_coordinator(broker, "g")
    commit_both(broker, 8, 5, f"{text('g')} ffffffff 0000", refused=1)
    time.sleep(5)
    print("OffsetFetch 5 s after a refused commit:", stable_offset(broker, "g", 1))


def lost_offset(broker: Connection) -> None:
    """The coordinator applies offsets in the order of a hash table, and stops at the refused one. So this tries both."""
    for refused in PARTITIONS:
        name = f"refused-{refused}"
        wait_for_coordinator(broker, name)
        when_ready(broker, 10, 1, f"{text(name)} 01", 4)
        producer = when_ready(broker, 22, 0, f"{text(name)} 0000ea60", 4)[6:16].hex()
        when_ready(broker, 25, 0, f"{text(name)} {producer} {text(name)}", 4)
        commit_both(broker, 28, 0, f"{text(name)} {text(name)} {producer}", refused)
        when_ready(broker, 26, 0, f"{text(name)} {producer} 01", 4)
        time.sleep(5)
        print("OffsetFetch 5 s after a transaction committed offset 7:", stable_offset(broker, name, 1 - refused))


def encoded_user(broker: Connection) -> None:
    # SCRAM-SHA-256 with 4,096 iterations, a salt and a salted password.
    credential = f"01 00001000 {compact('salt')} {compact('p' * 32)}"
    when_ready(broker, 51, 0, f"00 01 02 {compact('a@b')} {credential} 00 00", 10)
    answer = broker.ask(50, 0, "00 00 00")
    # The name follows the throttle time, the error code, an empty message, the count of users and its length plus one.
    print("DescribeUserScramCredentials lists the user a@b as", answer[10:9 + answer[9]].decode())


def local_retention(broker: Connection) -> None:
    def describe() -> int:
        return number(broker.ask(32, 1, f"00000001 02 {text('t')} ffffffff 00"), 8)

    before = describe()
    altered = broker.ask(44, 0, f"00000001 02 {text('t')} 00000001 {text('local.retention.bytes')} 00 {text('134217728')} 00")
    time.sleep(5)
    print(f"local.retention.bytes: error {number(altered, 8)}. DescribeConfigs: error {before} before, {describe()} after")


def inner_offsets(broker: Connection) -> None:
    for second in (1, 0):
        print(f"compressed messages with the offsets 0 and {second}: error {write_compressed(broker, second)}")


PROOFS: dict[str, Callable[[Connection], None]] = {
    "starved-partition": starved_partition,
    "pending-offset": pending_offset,
    "lost-offset": lost_offset,
    "encoded-user": encoded_user,
    "local-retention": local_retention,
    "inner-offsets": inner_offsets,
}


def main() -> None:
    jars, mode, *faults = sys.argv[1:]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with running_broker(jars, mode) as broker:
        when_ready(broker, 19, 2, f"{TOPIC} {len(PARTITIONS):08x} 0001 00000000 00000000 00007530 00", 11)
        write_to_each_partition(broker)
        for fault in faults:
            PROOFS[fault](broker)


if __name__ == "__main__":
    main()
