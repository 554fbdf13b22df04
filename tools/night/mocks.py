"""What the tests of the scripts share: programs that stand in for others, and a step as GitHub's runner starts it."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from .suite import ROOT


def program(path: Path, source: str) -> Path:
    """Writes a program in Python."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!{sys.executable}\nimport json, os, pathlib, signal, sys, time\n{source}\n")
    path.chmod(0o755)
    return path


def checkout(folder: Path) -> Path:
    """A copy of the scripts and the manifests, whose `target` folder is empty."""
    for part in ".ci", "tools", "adapters", "lab":
        shutil.copytree(ROOT / part, folder / part, symlinks=True, ignore=shutil.ignore_patterns("target", "node_modules"))
    for part in "vectors", "schemas", "harness":
        (folder / part).symlink_to(ROOT / part)
    return folder


def commands_in(file: Path) -> list[str]:
    """The `run` of each step of a workflow or an action."""
    found = re.findall(r"^( *)(- )?run: (?:\|\n((?:\1 {2,}.*\n)+)|(.*))", file.read_text(), re.MULTILINE)
    blocks = [re.split(r"^ *(?:env|shell|id|if):", block, flags=re.MULTILINE)[0] or line for _, _, block, line in found]
    return [text[1:-1] if text.startswith("'") else text for text in blocks]


@contextlib.contextmanager
def step(command: str, folder: Path, variables: dict[str, Any]) -> Iterator[subprocess.Popen[bytes]]:
    """Its output goes to the file `screen`. What is left of it at the end is killed."""
    (folder / "step.sh").write_text(command + "\n")
    environment = os.environ | {name: str(value) for name, value in variables.items()}
    shell = ["bash", "--noprofile", "--norc", "-eo", "pipefail", "step.sh"]
    # A shell cannot catch a signal that is ignored at its start, as SIGINT is in a job in the background.
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    with (folder / "screen").open("w") as screen:
        process = subprocess.Popen(
            shell, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=screen, stderr=screen, start_new_session=True
        )
    signal.signal(signal.SIGINT, before)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def wait_until(holds: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < deadline, f"it never happened: {what}"
        time.sleep(0.02)
