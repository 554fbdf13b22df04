"""Calls the suite's binary, and reads what it leaves behind: builds and reports."""

import json
import os
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .manifests import ROOT

NAME = "kafka-conform"
# The release build of the checkout.
BUILT = ROOT / "target/release" / NAME


class SuiteError(RuntimeError):
    def __init__(self, words: tuple[str, ...], message: str) -> None:
        super().__init__(f"`{NAME} {' '.join(words)}` failed: {message}")
        self.message = message


@dataclass(frozen=True)
class Binary:
    path: Path | str = BUILT

    @staticmethod
    def of_proof() -> "Binary":
        """The binary whose `known verify` started this proof, else that of the checkout, else the one on PATH.

        xtask also has the commands `explain` and `peers`.
        """
        candidates = Path(f"/proc/{os.getppid()}/exe").resolve(), BUILT
        return Binary(next((path for path in candidates if path.name.startswith((NAME, "xtask")) and path.is_file()), NAME))

    def output(self, *words: str, shows_progress: bool = False) -> str:
        """Runs a command that must succeed."""
        stderr = None if shows_progress else subprocess.PIPE
        with subprocess.Popen([self.path, *words], cwd=ROOT, stdout=subprocess.PIPE, stderr=stderr, text=True) as process:
            try:
                printed, message = process.communicate()
            except BaseException:
                # After a kill, the suite could not stop the programs that it has started.
                process.terminate()
                process.communicate()
                raise
        if process.returncode != 0:
            raise SuiteError(words, (message or f"exit code {process.returncode}").strip())
        return printed

    def json_lines(self, *words: str) -> list[Any]:
        return [json.loads(line) for line in self.output(*words, "--format=json").splitlines()]

    def explain(self, case_id: str, *options: str) -> dict[str, Any]:
        return json.loads(self.output("explain", "--format=json", *options, "--", case_id))

    def build(self, *peers: str, shows_progress: bool = True) -> None:
        self.output("peers", "build", *peers, shows_progress=shows_progress)


def lacks(peers: list[dict[str, Any]]) -> list[str]:
    """A line for each tool that is missing or too old for these rows of `peers list`. It is safe to publish."""
    names: dict[str, dict[str, None]] = {}
    for row in peers:
        if not row.get("ready", "built").startswith("built"):
            names.setdefault(row["ready"], {})[row["peer"].partition("@")[0]] = None
    return [f"{', '.join(lacking)} cannot run: {why}" for why, lacking in names.items()]


def build_folder(peer: str, builds: Path = ROOT / "target/peers") -> Path:
    """`peer` is NAME@VERSION."""
    return builds / peer.replace("@", "/")


def built_for_proof(peer: str, builds: Path) -> Path:
    """Builds a peer in silence, because `known verify` searches all output of a proof. Returns its build folder."""
    Binary.of_proof().build(peer, shows_progress=False)
    return build_folder(peer, builds)


def outcomes(report: Path, verdict: str | None = None) -> Iterator[dict[str, Any]]:
    """The rows of the checks in a report, or only those with one verdict. The suite may still be writing it."""
    try:
        whole_lines = (report / "results.jsonl").read_bytes().split(b"\n")[:-1]
    except FileNotFoundError:
        whole_lines = []
    # Callers poll this during a run, so it parses only the lines that can have the verdict.
    rows = (json.loads(line) for line in whole_lines if verdict is None or f'"{verdict}"'.encode() in line)
    return (row for row in rows if row["type"] == "outcome" and verdict in (None, row["verdict"]))
