"""Starts Apache Kafka from the manifest in adapters/apache-kafka, with more options for its JVM."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from kit import launch, manifests
from setups.cluster import VERSION, build

ADAPTER = manifests.ADAPTERS / manifests.KAFKA
BUILD = build(VERSION)
MANIFEST = manifests.load(manifests.KAFKA)
GUEST = MANIFEST["guest"]
OWNER = next(login for login in MANIFEST["logins"] if login["mechanism"] == GUEST["mechanism"])
# The adapter ends a login after seconds. Here every case logs in, and some last longer.
OVERRIDES = ["--override", "listener.name.login.connections.max.reauth.ms=0"]


@dataclass(frozen=True)
class Broker:
    # The listener for logins.
    address: str
    data: Path
    process: subprocess.Popen[bytes]

    def is_alive(self) -> bool:
        return self.process.poll() is None


@contextmanager
def running(options: list[str], classes: Path | None = None) -> Iterator[Broker]:
    """Yields a new broker. The classes in the folder `classes` replace those in its jars."""
    with launch.prepared(BUILD) as node:
        node.command = launch.java_with(node.command + OVERRIDES, options, classes)
        with node.started():
            node.wait_until_serving("sasl_port")
            yield Broker(f"{launch.HOST}:{node.ports['sasl_port']}", node.data, node.process)
