"""Shows the faults of kio without the suite. The argument names the fault."""

import datetime
import io
import random
import subprocess
import sys

from kio.schema.create_delegation_token.v1.request import CreateDelegationTokenRequest
from kio.schema.create_delegation_token.v1.response import CreateDelegationTokenResponse
from kio.schema.delete_topics.v1.request import DeleteTopicsRequest
from kio.schema.fetch_snapshot.v0.request import FetchSnapshotRequest
from kio.schema.heartbeat.v4.request import HeartbeatRequest
from kio.schema.heartbeat.v4.response import HeartbeatResponse
from kio.serial import entity_reader, entity_writer

MS = datetime.timedelta(milliseconds=1)


def read(entity, data):
    try:
        return "read as %r" % (entity_reader(entity)(data, 0),)
    except Exception as error:
        return "%s: %s" % (type(error).__name__, error)


def write(value):
    stream = io.BytesIO()
    entity_writer(type(value))(stream, value)
    return stream.getvalue().hex()


def tag():
    print("an unknown tagged field: " + read(HeartbeatResponse, bytes.fromhex("00000000 0000 01 09 01 aa")))


def error_code():
    print("a new error code: " + read(HeartbeatResponse, bytes.fromhex("00000000 7fff 00")))


def null():
    print("topics that are null are written as " + write(DeleteTopicsRequest(topic_names=None, timeout=0 * MS)))


def tagged_null():
    # No replica, bytes and topics, and the tagged field 0 with a null.
    print("a tagged cluster id that is null: " + read(FetchSnapshotRequest, bytes.fromhex("00000000 00000000 01 01 00 01 00")))


def time():
    request = CreateDelegationTokenRequest(renewers=(), max_lifetime=((1 << 53) + 1) * MS)
    print("2^53 + 1 ms are written as " + write(request))
    # No error, four empty strings, and a time before 1970.
    answer = bytes.fromhex("0000 0000 0000") + (-2).to_bytes(8, signed=True) + bytes(16 + 2 + 4 + 4)
    print("2 ms before 1970: " + read(CreateDelegationTokenResponse, answer))


def noise():
    """Decodes random bytes in child processes. The input that kills them is not disclosed here."""
    # The control: a child process that decodes a well-formed message survives.
    subprocess.run([sys.executable, "-I", __file__, "tag"], capture_output=True, check=True)
    ended = 0
    for seed in range(10):
        process = subprocess.run([sys.executable, "-I", __file__, "read-noise", str(seed)], capture_output=True)
        ended += process.returncode < 0
    print("%s of 10 processes die" % (ended or "none"))


def read_noise(seed):
    source = random.Random(seed)
    for _ in range(2000):
        read(HeartbeatRequest, source.randbytes(40))
        read(DeleteTopicsRequest, source.randbytes(40))


if sys.argv[1] == "read-noise":
    read_noise(int(sys.argv[2]))
for fault in (tag, error_code, null, tagged_null, time, noise):
    if fault.__name__ == sys.argv[1]:
        fault()
