"""Calls a real client through its adapter. docs/session-protocol.md and docs/client-operations.md have the calls."""

import asyncio
import contextlib
import json
import subprocess
from pathlib import Path
from typing import Any

from kit import launch, manifests, suite

# The cheapest client comes first, because the first harm that repeats ends the trial.
CLIENTS = {"librdkafka": "librdkafka", "franz-go": "kadm", "Java": "kafka-admin-client"}
# The applications in the folder `java`, for the calls that no adapter has.
PROGRAM = "Java program"
# The seconds that an application waits for one call, or for one step of its work.
PATIENCE = 20
Json = dict[str, Any]


class Harm(Exception):
    """What an application suffers. Two harms are the same if their kinds are."""

    def __init__(self, kind: str, detail: str) -> None:
        super().__init__(f"{kind}: {detail:.200}")
        self.kind = kind


def peer_of(client: str) -> str:
    return f"{CLIENTS[client]}@{manifests.newest(CLIENTS[client])}"


def command_of(client: str) -> list[str]:
    return launch.adapter_command(suite.build_folder(peer_of(client)))


def built_program(scratch: Path) -> list[str]:
    """Returns its command. Its build and its files go to the folder `scratch`."""
    script, sources = manifests.ADAPTERS / "java-application/build.sh", Path(__file__).with_name("java")
    subprocess.run(["sh", script, sources, scratch, manifests.newest(CLIENTS["Java"])], check=True)
    options = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Djava.io.tmpdir={scratch}"]
    return ["java", *options, "-cp", f"{scratch}/jars/*:{scratch}/classes", "Witness"]


class Adapter:
    """The process starts at the first call, and again after `stop`."""

    # The seconds for one call.
    patience = PATIENCE

    def __init__(self, command: list[str]) -> None:
        self.command = command
        self.process: asyncio.subprocess.Process | None = None
        self.calls = 0
        # The operations and the features of sessions that its handshake has declared.
        self.features: set[str] = set()

    async def start(self) -> asyncio.subprocess.Process:
        pipe, nowhere = asyncio.subprocess.PIPE, asyncio.subprocess.DEVNULL
        self.process = await asyncio.create_subprocess_exec(*self.command, stdin=pipe, stdout=pipe, stderr=nowhere, limit=2**26)
        assert self.process.stdin and self.process.stdout
        self.process.stdin.write(b'{"op":"start","protocol":1}\n')
        async with asyncio.timeout(3 * PATIENCE):
            line = await self.process.stdout.readline()
        if not line:
            raise OSError(f"the adapter {self.command[0]} ends before its handshake")
        handshake = json.loads(line)
        self.features = {*handshake["operations"], *handshake["sessions"]}
        return self.process

    async def stop(self) -> None:
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                self.process.kill()
            await self.process.wait()
            self.process = None

    async def end_clients(self) -> None:
        """After a harm, the clients of the application are still open."""
        await self.stop()

    async def attempt(self, op: str, **arguments: Any) -> Json:
        """Returns the reply, which may be an error."""
        process = self.process or await self.start()
        assert process.stdin and process.stdout
        self.calls += 1
        process.stdin.write(json.dumps({"id": self.calls, "op": op, **arguments}).encode() + b"\n")
        try:
            async with asyncio.timeout(self.patience):
                line = await process.stdout.readline()
        except TimeoutError:
            await self.stop()
            raise Harm("stall", f"{op} does not return") from None
        if not line:
            await self.stop()
            raise Harm("crash", f"the client ends in {op}")
        reply = json.loads(line)
        if "unsupported" in reply:
            raise OSError(f"the adapter {self.command[0]} lacks {op}: {reply['unsupported']}")
        return reply

    async def call(self, op: str, **arguments: Any) -> Json:
        reply = await self.attempt(op, **arguments)
        if "value" not in reply:
            raise Harm(reply.get("harm", "error"), f"{op} fails: {reply.get('error') or reply.get('refused')}")
        return reply["value"]


class Program(Adapter):
    """One call runs a whole application of the folder `java`."""

    patience = 4 * PATIENCE

    async def end_clients(self) -> None:
        """The program closes its clients before it replies."""
