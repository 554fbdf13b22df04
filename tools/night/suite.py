"""Calls the suite's binary."""

import json
import subprocess
from pathlib import Path
from typing import Any

import signals

ROOT = Path(__file__).resolve().parent.parent.parent
BINARY = ROOT / "target/release/kafka-conform"


def succeeds(*words: str | Path) -> bool:
    return signals.run([BINARY, *words], cwd=ROOT, check=False).returncode == 0


def json_lines(*words: str | Path) -> list[Any]:
    """What a command prints with --format json. It is empty if the command had no result."""
    run = signals.run([BINARY, *words, "--format", "json"], cwd=ROOT, check=False, stdout=subprocess.PIPE, text=True)
    return [json.loads(line) for line in run.stdout.splitlines()]
