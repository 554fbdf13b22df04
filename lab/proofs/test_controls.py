"""Tests that no proof of a known deviation passes with a peer that does nothing. It builds no peer."""

import contextlib
import functools
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from kit import manifests

PROGRAMS = manifests.ADAPTERS / "proof"
# Shell scripts that stand in for each program of a peer.
IDLE, CRASHING = "exit 0", "kill -KILL $$"
# An adapter that answers each call with the same error, and never connects.
FAILING = """while read -r line; do echo '{"id":2,"error":"no"}'; done"""
# What a program or `known verify` prints about an end that may have any cause.
ANY_FAILURE = [
    *(f"exit status: {code}" for code in range(256)),
    *(f"signal: {number.value} ({number.name}) (core dumped)" for number in signal.Signals),
    "panic: runtime error: invalid memory address or nil pointer dereference [signal SIGSEGV: segmentation violation",
    "thread 'main' panicked at",
    "Traceback (most recent call last):",
    'Exception in thread "main"',
]


@functools.cache
def output_of(command: tuple[str, ...], folder: Path) -> str:
    with tempfile.TemporaryFile() as output:
        with subprocess.Popen(command, cwd=folder, stdout=output, stderr=output, start_new_session=True) as process:
            try:
                process.wait(120)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
        output.seek(0)
        return f"{output.read().decode(errors='replace')}exit status: {process.returncode}"


def with_stand_in(name: str, run: list[str], build: Path) -> tuple[str, ...]:
    """Fills a build folder with stand-ins. Interpreters stay, but find no library. Returns the proof's command."""

    def fill(word: str) -> str:
        return word.replace("{dir}", str(manifests.ADAPTERS / name)).replace("{build}", str(build))

    interpreters = {"python": f'exec "{sys.executable}" -S "$@"', "node": 'exec node "$@"'}
    words = [word for word in run + manifests.load(name)["run"] if word.startswith("{build}/")]
    for program in (Path(fill(word)) for word in words):
        is_library = "node_modules" in program.parts and program.parent.name != "bin"
        if not is_library and not program.exists():
            program.parent.mkdir(parents=True, exist_ok=True)
            program.write_text(f"#!/bin/sh\n{interpreters.get(program.name, IDLE)}\n")
            program.chmod(0o755)
    return tuple(map(fill, run))


def program_of(proof: dict) -> str:
    """The program of adapters/proof or tools/ that a proof runs, if any."""
    return next((Path(word).name for word in proof["run"] if "/../proof/" in word or "/tools/" in word), "")


class Controls(unittest.TestCase):
    def test_no_symptom_is_one_that_any_failure_has(self) -> None:
        for name in manifests.names():
            for proof in manifests.proofs(name):
                self.assertFalse([text for text in ANY_FAILURE if proof["shows"] in text], f"{name}: {proof}")

    def test_no_proof_passes_with_a_library_that_does_nothing(self) -> None:
        tried = 0
        for name in manifests.names():
            if "broker" in manifests.load(name).get("role", []):
                continue
            # Session proofs build their own peers. test_judging.py tests their controls.
            proofs = [proof for proof in manifests.proofs(name) if program_of(proof) != "prove-sessions"]
            with tempfile.TemporaryDirectory() as builds:
                for proof in proofs:
                    command = with_stand_in(name, proof["run"], Path(builds, name, manifests.newest(name)))
                    if shutil.which(command[0]):
                        tried += 1
                        self.assertNotIn(proof["shows"], output_of(command, manifests.ADAPTERS / name), f"{name}: {command}")
        self.assertGreater(tried, 100)

    def test_no_proof_passes_with_a_broker_that_does_nothing(self) -> None:
        """A program starts its broker before it looks at the fault, so one run of it stands for all of its entries."""
        for name in filter(lambda name: "broker" in manifests.load(name).get("role", []), manifests.names()):
            proofs = manifests.proofs(name)
            with tempfile.TemporaryDirectory() as scratch:
                # A start script may wait for its broker, so a copy of the manifest starts the stand-in directly.
                folder = Path(scratch, "adapters", name)
                for source in {"proof", manifests.KAFKA, name}:
                    shutil.copytree(manifests.ADAPTERS / source, folder.with_name(source))
                (folder / "adapter.toml").write_text('run = ["true"]')
                for run in {tuple(proof["run"][:-1]): proof["run"] for proof in proofs}.values():
                    moved = [word.replace("{dir}", str(folder)) for word in run]
                    command = with_stand_in(name, moved, Path(scratch, name, manifests.newest(name)))
                    if shutil.which(command[0]):
                        output = output_of(command, folder)
                        self.assertFalse([proof for proof in proofs if proof["shows"] in output], output)

    def assert_is_void(self, program: str, *arguments: str) -> None:
        output = output_of((sys.executable, "-B", str(PROGRAMS / program), *arguments), PROGRAMS)
        self.assertRegex(output, r"\AVOID: .*\nexit status: 1\Z")

    def test_an_adapter_that_always_fails_proves_nothing(self) -> None:
        for script in IDLE, CRASHING, FAILING:
            self.assert_is_void("broker.py", "ends", "count", "sh", "-c", script)
            self.assert_is_void("broker.py", "bad_topic", "sh", "-c", script)

    def test_a_symptom_counts_only_if_the_control_lacks_it(self) -> None:
        proof = next(one for name in manifests.names() for one in manifests.proofs(name) if program_of(one) == "control.py")
        arguments = proof["shows"], proof["run"][-1]
        self.assert_is_void("control.py", "sh", "-c", 'echo "$0"', *arguments)
        command = sys.executable, "-B", "control.py", "sh", "-c", 'echo "${PROOF_CONTROL:-$0}"', *arguments
        self.assertIn(proof["shows"], output_of(command, PROGRAMS))
