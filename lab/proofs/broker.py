"""One node of Apache Kafka, and the requests with which a proof prepares and checks it."""

import asyncio
import contextlib
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kit import frames, kio_schemas, launch, messages
from kit.messages import Struct
from logs import batch, committed_values

HOST = launch.HOST
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
TIMEOUT_MS = 90_000
KEYS = {name: key for key, name in kio_schemas.NAMES.items()}


def results(struct: Struct) -> Iterator[Struct]:
    """The innermost parts of a response that have an error code."""
    parts = [part for array in struct.values() if isinstance(array, list) for part in array if isinstance(part, dict)]
    inner = [result for part in parts for result in results(part)]
    yield from inner or ([struct] if "ErrorCode" in struct or "PartitionErrorCode" in struct else [])


class Broker:
    def __init__(self, jars: Path, data: Path, transaction_version: int) -> None:
        self.feature = f"transaction.version={transaction_version}"
        self.build, self.data = jars.parent, data
        self.port = self.login_port = 0

    @contextlib.contextmanager
    def running(self, ports: list[int]) -> Iterator[None]:
        self.port, self.login_port, _ = ports
        self.node = launch.Node(self.build, self.data.with_suffix(".node"), {"port": self.port})
        self.node.use_properties(Path(__file__).with_name("server.properties").read_text().format(*ports, data=self.data))
        if not self.data.exists():
            users = [f"--add-scram=SCRAM-SHA-{bits}=[name=proof,password=proof]" for bits in (256, 512)]
            self.node.prepare_commands[0] += ["--feature", self.feature, *users]
            self.node.prepare()
        with self.node.started():
            yield

    async def call(self, api: str, version: int, **fields: Any) -> Struct:
        request, response = (kio_schemas.definition(KEYS[api], version, is_request=is_request) for is_request in (True, False))
        return await frames.call(self.port, messages.new_request(request, version, fields, client_id="proof"), response)

    async def ask(self, api: str, version: int, **fields: Any) -> Struct:
        """Repeats a request until the broker is ready for it."""
        deadline, problem = time.monotonic() + TIMEOUT_MS / 1000, ""
        while time.monotonic() < deadline:
            try:
                body = await self.call(api, version, **fields)
            except ConnectionRefusedError:
                problem = self.node.end_of_log()
            except (ConnectionError, EOFError) as error:
                raise ConnectionError(f"Apache Kafka closes the connection at {api}: {self.node.end_of_log()}") from error
            else:
                if not any(result["ErrorCode"] for result in results(body)):
                    return body
                problem = str(body)
            await asyncio.sleep(0.1)
        raise TimeoutError(f"Apache Kafka does not accept {api}: {problem}")

    async def create(self, name: str, partitions: int) -> None:
        await self.ask("CreateTopics", 2, Topics=[{"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1}])
        await self.epoch(name)

    async def epoch(self, name: str) -> int:
        """Waits until the broker leads the topic."""
        end = {"Name": name, "Partitions": [{"PartitionIndex": 0, "CurrentLeaderEpoch": -1, "Timestamp": -1}]}
        return next(results(await self.ask("ListOffsets", 4, ReplicaId=-1, Topics=[end])))["LeaderEpoch"]

    async def append(self, name: str, partition: int, values: list[str]) -> int:
        """Returns the end of the log."""
        topic = {"Name": name, "PartitionData": [{"Index": partition, "Records": batch(values)}]}
        body = await self.ask("Produce", 3, Acks=-1, TimeoutMs=TIMEOUT_MS, TopicData=[topic])
        return next(results(body))["BaseOffset"] + len(values)

    async def read(self, name: str, partition: int) -> list[str]:
        """Returns the values of the committed records."""
        topic = {"Topic": name, "Partitions": [{"Partition": partition, "FetchOffset": 0, "PartitionMaxBytes": 2**24}]}
        body = await self.ask("Fetch", 4, ReplicaId=-1, MaxWaitMs=0, MinBytes=0, Topics=[topic])
        return committed_values(next(results(body))["Records"] or b"")

    async def fence(self, name: str) -> None:
        """Starts a new producer. When this returns, the markers of all earlier transactions are written."""
        await self.ask("InitProducerId", 0, TransactionalId=name, TransactionTimeoutMs=TIMEOUT_MS)

    async def committed(self, name: str) -> dict[int, int]:
        body = await self.ask("OffsetFetch", 2, GroupId=name, Topics=None)
        return {one["PartitionIndex"]: one["CommittedOffset"] for topic in body["Topics"] for one in topic["Partitions"]}
