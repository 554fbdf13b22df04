"""A small application without a library. It copies orders/0 to invoices/0, and its argument is a habit."""

import fcntl
import json
import os
import socket
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "tools"))

from kit import batches, frames, messages, schemas

HABIT = sys.argv[1]
HOST, PORT = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(":")


def ask(api, version, port=PORT, **body):
    with socket.create_connection((HOST, int(port))) as connection, connection.makefile("rb") as stream:
        connection.sendall(frames.framed(messages.new_request(schemas.named(api, is_request=True), version, body).content()))
        return messages.decode(schemas.named(api, is_request=False), version, stream.read(int.from_bytes(stream.read(4)))).body


def leader(topic):
    listed = ask("Metadata", 8, Topics=[{"Name": topic}])
    partition = next(one for one in listed["Topics"][0]["Partitions"] if one["PartitionIndex"] == 0)
    return next(node["Port"] for node in listed["Brokers"] if node["NodeId"] == partition["LeaderId"])


def write(records):
    data = [{"Name": "invoices", "PartitionData": [{"Index": 0, "Records": batches.encode({"Records": records})}]}]
    results = ask("Produce", 8, leader("invoices"), Acks=-1, TimeoutMs=5000, TopicData=data)["Responses"]
    if results[0]["PartitionResponses"][0]["ErrorCode"] == 0 or HABIT.endswith("ignores-errors"):
        return
    if HABIT != "keeps-refused":
        sys.exit("a write has failed")
    with open(sys.argv[2], "a") as file:
        file.writelines(json.dumps(record) + "\n" for record in records)


def coordinator():
    return ask("FindCoordinator", 1, Key="enricher")["Port"]


def commit(offset):
    topics = [{"Name": "orders", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": offset}]}]
    ask("OffsetCommit", 5, coordinator(), GroupId="enricher", Topics=topics)


def read(offset):
    topics = [{"Topic": "orders", "Partitions": [{"Partition": 0, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}]
    fetched = ask("Fetch", 6, leader("orders"), MaxWaitMs=500, MinBytes=1, Topics=topics)["Responses"][0]["Partitions"][0]
    return [record for batch in batches.decode(fetched["Records"]) for record in batch["Records"] if record["Offset"] >= offset]


if HABIT.startswith("ships"):
    while lines := sys.stdin.buffer.read1():
        lines += b"" if lines.endswith(b"\n") else sys.stdin.buffer.readline()
        write([{"Value": line.decode()} for line in lines.splitlines()])
    sys.exit()
if HABIT == "locks":
    fcntl.flock(os.open("lock", os.O_CREAT), fcntl.LOCK_EX | fcntl.LOCK_NB)
leader("orders")
stored = ask("OffsetFetch", 5, coordinator(), GroupId="enricher", Topics=[{"Name": "orders", "PartitionIndexes": [0]}])
position = max(stored["Topics"][0]["Partitions"][0]["CommittedOffset"], 0)
while True:
    if not (records := read(position)):
        continue
    position = records[-1]["Offset"] + 1
    if HABIT.endswith("commits-first"):
        commit(position)
    if HABIT.startswith("prints"):
        print(*(record["Value"] for record in records), sep="\n", flush=True)
    else:
        write([record for record in records if HABIT != "samples" or os.urandom(1) < b"\x80"] or [{}])
    commit(position)
