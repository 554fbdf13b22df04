"""One node of Apache Kafka, and the requests with which a proof prepares and checks it."""

import asyncio
import contextlib
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace as Part
from typing import Any

import wire
from batches import batch, committed_values
from kit import launch

HOST = launch.HOST
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
TIMEOUT = timedelta(seconds=90)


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

    async def ask(self, api: str, version: int, **fields: Any) -> Any:
        """Repeats a request until the broker is ready for it."""
        deadline, problem = time.monotonic() + TIMEOUT.seconds, ""
        while time.monotonic() < deadline:
            try:
                connection = await asyncio.open_connection(HOST, self.port)
                with contextlib.closing(connection[1]):
                    body = (await wire.exchange(connection, wire.request(api, version, **fields))).body
            except ConnectionRefusedError:
                problem = self.node.end_of_log()
            except (ConnectionError, EOFError) as error:
                raise ConnectionError(f"Apache Kafka closes the connection at {api}: {self.node.end_of_log()}") from error
            else:
                if not any(result.error_code for result in wire.results(body)):
                    return body
                problem = str(body)
            await asyncio.sleep(0.1)
        raise TimeoutError(f"Apache Kafka does not accept {api}: {problem}")

    async def create(self, name: str, partitions: int) -> None:
        topic = Part(name=name, num_partitions=partitions, replication_factor=1, assignments=(), configs=())
        await self.ask("create-topics", 2, topics=[topic])
        await self.epoch(name)

    async def epoch(self, name: str) -> int:
        """Waits until the broker leads the topic."""
        end = Part(name=name, partitions=[Part(partition_index=0, current_leader_epoch=-1, timestamp=-1)])
        return (await self.ask("list-offsets", 4, replica_id=-1, isolation_level=0, topics=[end])).topics[0].partitions[0].leader_epoch

    async def append(self, name: str, partition: int, values: list[str]) -> int:
        """Returns the end of the log."""
        topic = Part(name=name, partition_data=[Part(index=partition, records=batch(values))])
        body = await self.ask("produce", 3, acks=-1, timeout=TIMEOUT, topic_data=[topic])
        return next(wire.results(body)).base_offset + len(values)

    async def read(self, name: str, partition: int) -> list[str]:
        """Returns the values of the committed records."""
        topic = Part(topic=name, partitions=[Part(partition=partition, fetch_offset=0, partition_max_bytes=2**24)])
        body = await self.ask("fetch", 4, replica_id=-1, max_wait=timedelta(0), min_bytes=0, topics=[topic])
        return committed_values(next(wire.results(body)).records or b"")

    async def fence(self, name: str) -> None:
        """Starts a new producer. When this returns, the markers of all earlier transactions are written."""
        await self.ask("init-producer-id", 0, transactional_id=name, transaction_timeout=TIMEOUT)

    async def committed(self, name: str) -> dict[int, int]:
        body = await self.ask("offset-fetch", 2, group_id=name, topics=None)
        return {one.partition_index: one.committed_offset for topic in body.topics for one in topic.partitions}
