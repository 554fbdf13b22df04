"""Starts the nodes of a setup on loopback, and the program that plays their owner."""

import asyncio
import functools
import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Self

from kit import launch, manifests, suite
from kit.messages import PRODUCE, key_and_version
from kit.relay import Forward, Relay

from . import logins
from .settings import Setup, for_release

VERSION = manifests.newest()
JAVA = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.level=WARN"]


def build(release: str) -> Path:
    return suite.build_folder(f"{manifests.KAFKA}@{release}")


def jars(release: str) -> str:
    return str(build(release) / "jars/*")


def java(release: str) -> list[str]:
    return [*JAVA, "-cp", jars(release)]


async def delayed(setup: Setup, request: bytes, forward: Forward) -> bytes:
    """The hook of a relay that makes a broker seem far away or slow."""
    one_way = setup.round_trip_ms / 2000
    await asyncio.sleep(one_way + (setup.produce_delay_ms / 1000 if key_and_version(request)[0] == PRODUCE else 0))
    return await asyncio.sleep(one_way, await forward(request))


def with_login(setup: Setup, settings: dict[str, str], inner: int) -> dict[str, str]:
    """Puts the login on the listener that clients use, and adds one without a login at the port `inner`."""
    if not setup.login:
        return settings
    added = {
        key: f"{settings[key].replace('PLAINTEXT:', 'CLIENT:')},PLAINTEXT://127.0.0.1:{inner}"
        for key in ("listeners", "advertised.listeners")
    }
    added["listener.security.protocol.map"] = "CLIENT:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
    if setup.granted:
        added["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
        added["super.users"] = "User:ANONYMOUS"
    return settings | added | logins.broker_settings(setup.login)


def properties(
    setup: Setup, node: int, ports: list[int], controllers: list[int], advertised: int, inner: int, logs: Path
) -> str:
    replicas, in_sync = str(setup.nodes), str(min(setup.nodes, 2))
    settings = {
        "process.roles": "broker,controller",
        "node.id": str(node + 1),
        "controller.quorum.voters": ",".join(f"{at}@127.0.0.1:{port}" for at, port in enumerate(controllers, 1)),
        "listeners": f"PLAINTEXT://127.0.0.1:{ports[node]},CONTROLLER://127.0.0.1:{controllers[node]}",
        "advertised.listeners": f"PLAINTEXT://127.0.0.1:{advertised}",
        "controller.listener.names": "CONTROLLER",
        "log.dirs": str(logs),
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": in_sync,
        "share.coordinator.state.topic.replication.factor": replicas,
        "share.coordinator.state.topic.min.isr": in_sync,
    }
    if setup.nodes > 1:
        settings["broker.rack"] = f"rack-{node + 1}"
    return "".join(f"{key}={value}\n" for key, value in (with_login(setup, settings, inner) | setup.settings).items())


@contextmanager
def running(setup: Setup, folder: Path, release: str = VERSION) -> Iterator[list[str]]:
    """Yields the address of each node."""
    with running_nodes(setup, folder, release) as nodes:
        yield [address for _, address in nodes]


@contextmanager
def running_nodes(setup: Setup, folder: Path, release: str) -> Iterator[list[tuple[launch.Node, str]]]:
    """Yields each node with its address."""
    setup = for_release(setup, release)
    with ExitStack() as stack:
        free = stack.enter_context(launch.reserved_ports(3 * setup.nodes))
        ports, controllers, inner = free[0::3], free[1::3], free[2::3]
        if "create.topic.policy.class.name" in setup.settings:
            policy = Path(__file__).with_name("TopicPolicy.java")
            subprocess.run(["javac", "-proc:none", "-cp", jars(release), "-d", str(folder / "classes"), str(policy)], check=True)
        advertised = ports
        if setup.round_trip_ms or setup.produce_delay_ms:
            advertised = [stack.enter_context(Relay(port, functools.partial(delayed, setup)).in_background()).port for port in ports]
        nodes = [launch.Node(build(release), folder.resolve() / f"node-{at}", {"port": port}) for at, port in enumerate(ports)]
        for at, node in enumerate(nodes):
            logs, classes = node.data.with_name(f"logs-{at}"), node.data.with_name("classes")
            node.use_properties(properties(setup, at, ports, controllers, advertised[at], inner[at], logs))
            for command in *node.prepare_commands, node.command:
                command[:] = launch.java_with(command, JAVA[1:], classes)
            node.prepare()
        for node in nodes:
            stack.enter_context(node.started())
        for node in nodes:
            node.wait_until_serving()
        if setup.granted:
            grants = [str(Path(__file__).with_name("Grants.java")), f"127.0.0.1:{inner[0]}", logins.USER]
            subprocess.run(java(VERSION) + grants + logins.listed_grants(setup.granted), check=True, stdout=subprocess.DEVNULL)
        yield [(node, f"127.0.0.1:{port}") for node, port in zip(nodes, advertised)]


class TopicCount:
    """Watches the folders of the first node for the most topics that exist at one time, and for all that are deleted."""

    def __init__(self, folder: Path) -> None:
        self.logs, self.most, self.is_over = folder / "logs-0", 0, threading.Event()
        # The folder of a deleted partition gets a name of its own, and stays for a minute by default.
        self.deleted: set[str] = set()

    def __enter__(self) -> Self:
        threading.Thread(target=self.watch, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_over.set()

    def watch(self) -> None:
        while not self.is_over.wait(0.2):
            self.most = max(self.most, self.now())

    def now(self) -> int:
        # A deleted partition is renamed, so that its name no longer ends with its number.
        # A glob would take a sixth of a core, because thousands of those wait for their removal.
        names = os.listdir(self.logs)
        self.deleted.update(name for name in names if name.endswith("-delete"))
        return sum(name.endswith("-0") and name[0] != "_" for name in names)


class Owner:
    """Runs Owner.java, which uses the broker through Apache Kafka's own clients."""

    def __init__(self, address: str, setup: Setup) -> None:
        command = java(VERSION) + [str(Path(__file__).with_name("Owner.java")), address, *str(setup.owner).split()]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self) -> Self:
        if "ready\n" not in (self.process.stdout or []):
            raise RuntimeError("the owner's program did not start")
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def harm(self) -> list[str]:
        """Ends the program, and returns a line for each harm that it saw."""
        lines = self.process.communicate(timeout=120)[0].splitlines()
        harm = [line for line in lines if line.startswith("harm: ")]
        return harm if "done" in lines else [*harm, "the owner's program ended early"]
