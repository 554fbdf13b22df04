"""Runs `certify broker` with every consent and a guest, and reads its verdicts."""

import hashlib
import json
import os
import shutil
import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from .broker import GUEST, OWNER, Broker
from .command import output_of

# The verdict of each case, by its id.
Verdicts = dict[str, str]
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
    binary: Path
    # The globs that the user selected. Without any, all cases are selected.
    cases: list[str]
    vectors: list[Path]

    def certify(self, broker: Broker, cases: list[str], out: Path, stop_if: Callable[[Verdicts], bool] | None = None) -> Run:
        """Runs the cases until they end, or until `stop_if` holds for the verdicts so far."""
        shutil.rmtree(out, ignore_errors=True)
        command = [str(self.binary), "certify", "broker", broker.address, "--out", str(out), *self._consents]
        command += [*LOGIN, *self._vector_options, *(f"--case={case}" for case in cases)]
        environment = environment_for(broker)
        log = out.with_suffix(".log")
        with log.open("wb") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
            try:
                while not ends_within(process, POLL_SECONDS):
                    if stop_if and stop_if(verdicts := read_verdicts(out)):
                        process.terminate()
                        ends_within(process, CLEANUP_SECONDS)
                        return Run(verdicts, was_stopped=True, log=log)
            finally:
                process.kill()
        return Run(read_verdicts(out), was_stopped=False, log=log)

    def compare(self, reference: Broker, other: Broker, options: list[str]) -> None:
        """Runs `diff-brokers`, which prints what it finds."""
        command = [str(self.binary), "diff-brokers", reference.address, other.address, "--allow-writes", *LOGIN, *options]
        code = subprocess.run(command, env=environment_for(reference), check=False).returncode
        # 1 means a difference.
        if code not in (0, 1):
            raise RuntimeError(f"diff-brokers exited with {code}")

    @cached_property
    def cases_by_api(self) -> dict[str, list[str]]:
        """The ids or globs of the selected cases of each API."""
        selected = defaultdict(set)
        for glob in self.cases or ["broker/*"]:
            for line in output_of(self.binary, "list", glob, "--format=json", *self._vector_options).splitlines():
                case = json.loads(line)["id"]
                role, api, *_ = case.split("/")
                # `certify` does not run the checks of `stress`.
                if role == "broker" and api != "stress":
                    selected[api].add(case if self.cases else f"broker/{api}/*")
        return {api: sorted(cases) for api, cases in sorted(selected.items())}

    def fingerprint(self) -> str:
        """Returns a text that changes with the binary, the added vectors and the selection."""
        digest = hashlib.sha256(json.dumps(self.cases).encode())
        for file in [self.binary, *sorted(file for folder in self.vectors for file in folder.rglob("*") if file.is_file())]:
            digest.update(file.read_bytes())
        return digest.hexdigest()

    @cached_property
    def _consents(self) -> list[str]:
        consents = ["--allow-writes", "--allow-broker-writes", "--allow-hostile"]
        # Earlier releases of the suite lack this option.
        if "--allow-any-writes" in output_of(self.binary, "certify", "broker", "--help"):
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
    results = report / "results.jsonl"
    # The suite may be in the middle of the last line.
    lines = results.read_bytes().split(b"\n")[:-1] if results.exists() else []
    return {row["case"]: row["verdict"] for row in map(json.loads, lines) if row["type"] == "outcome"}


def ends_within(process: subprocess.Popen[bytes], seconds: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None
