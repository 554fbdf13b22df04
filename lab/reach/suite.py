"""Runs `certify broker` with every consent and a guest, or `certify client`, and reads the verdicts."""

import hashlib
import json
import os
import shutil
import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path

from kit.suite import Binary, outcomes

from . import client
from .broker import GUEST, OWNER, Broker

# The verdict of each case, by its id.
Verdicts = dict[str, str]
StopIf = Callable[[Verdicts], bool]
# The cases of one API that count, by role.
GLOBS = {"broker": "broker/{api}/*", "client": "client/{api}/*/session-*"}
LOGIN = ["--sasl", OWNER["mechanism"], "--user", OWNER["user"], "--guest", GUEST["user"]]
POLL_SECONDS = 2
CLEANUP_SECONDS = 15


@dataclass(frozen=True)
class Run:
    verdicts: Verdicts
    was_stopped: bool
    log: Path

    def error(self, reason: str) -> RuntimeError:
        return RuntimeError(f"{reason}. {self.log} ends with:\n{self.log.read_text(errors='replace')[-2000:]}")


@dataclass(frozen=True)
class Suite:
    binary: Binary
    role: str
    # The globs that the user selected. Without any, all cases are selected.
    cases: list[str]
    vectors: list[Path]

    def certify(self, broker: Broker, cases: list[str], out: Path, stop_if: StopIf | None = None) -> Run:
        return self._certify([broker.address, *self._consents, *LOGIN], environment_for(broker), cases, out, stop_if)

    def certify_client(self, adapter: list[str], cases: list[str], out: Path, stop_if: StopIf | None = None) -> Run:
        return self._certify(["--", *adapter], dict(os.environ), cases, out, stop_if)

    def _certify(self, peer: list[str], environment: dict[str, str], cases: list[str], out: Path, stop_if: StopIf | None) -> Run:
        """Runs the cases until they end, or until `stop_if` holds for the verdicts so far."""
        shutil.rmtree(out, ignore_errors=True)
        command = [str(self.binary.path), "certify", self.role, "--out", str(out), *self._vector_options]
        command += [*(f"--case={case}" for case in cases), *peer]
        log = out.with_suffix(".log")
        with log.open("wb") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
            try:
                while not ends_within(process, POLL_SECONDS):
                    if stop_if and stop_if(verdicts := read_verdicts(out)):
                        return Run(verdicts, was_stopped=True, log=log)
            finally:
                process.terminate()
                ends_within(process, CLEANUP_SECONDS)
                process.kill()
        return Run(read_verdicts(out), was_stopped=False, log=log)

    @cached_property
    def cases_by_api(self) -> dict[str, list[str]]:
        """The ids or globs of the selected cases of each API."""
        selected = defaultdict(set)
        for glob in self.cases or [f"{self.role}/*"]:
            for case in (row["id"] for row in self.binary.json_lines("list", glob, *self._vector_options)):
                api = case.split("/")[1]
                of_api = GLOBS[self.role].format(api=api)
                # `certify` does not run the checks of `stress`.
                if fnmatchcase(case, of_api) and api != "stress":
                    selected[api].add(case if self.cases else of_api)
        return {api: sorted(cases) for api, cases in sorted(selected.items())}

    def cases_of(self, apis: Iterable[str]) -> list[str]:
        return [case for api in apis for case in self.cases_by_api[api]]

    def fingerprint(self) -> str:
        """Returns a text that changes with the binary, the added vectors, the client's adapter and the selection."""
        digest = hashlib.sha256(json.dumps(self.cases).encode())
        folders = [*self.vectors, client.ADAPTER / "src"] if self.role == "client" else self.vectors
        for file in [Path(self.binary.path), *sorted(file for folder in folders for file in folder.rglob("*") if file.is_file())]:
            digest.update(file.read_bytes())
        return digest.hexdigest()

    @cached_property
    def _consents(self) -> list[str]:
        consents = ["--allow-writes", "--allow-broker-writes", "--allow-hostile"]
        # Earlier releases of the suite lack this option.
        if "--allow-any-writes" in self.binary.output("certify", "broker", "--help"):
            consents.append("--allow-any-writes")
        return consents

    @property
    def _vector_options(self) -> list[str]:
        return [f"--vectors={folder}" for folder in self.vectors]


def environment_for(broker: Broker) -> dict[str, str]:
    return os.environ | {
        "KAFKA_CONFORM_PASSWORD": OWNER["secret"],
        "KAFKA_CONFORM_GUEST_PASSWORD": GUEST["secret"],
        # What the suite notes about this broker must go away with it.
        "XDG_STATE_HOME": str(broker.data),
    }


def tally(words: Iterable[str]) -> str:
    return ", ".join(f"{count} {word}" for word, count in Counter(words).most_common())


def read_verdicts(report: Path) -> Verdicts:
    return {row["case"]: row["verdict"] for row in outcomes(report)}


def ends_within(process: subprocess.Popen[bytes], seconds: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None
