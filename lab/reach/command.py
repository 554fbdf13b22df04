"""Runs a command that must succeed."""

from pathlib import Path

import signals
from kit.manifests import ROOT

TIMEOUT_SECONDS = 3600


def output_of(*command: str | Path) -> str:
    run = signals.run(command, cwd=ROOT, check=False, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
    if run.returncode != 0:
        raise RuntimeError(f"{command[0]} exited with {run.returncode}:\n{(run.stdout + run.stderr)[-2000:]}")
    return run.stdout
