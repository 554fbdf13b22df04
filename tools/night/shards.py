"""Reads the list of shards, runs one, and remembers how it ended."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import threading
import time
import tomllib
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from datetime import date
from pathlib import Path
from string import Template
from typing import IO, Any

from .suite import ROOT, json_lines

LIST = ROOT / ".ci/shards.toml"
FOLDER = ROOT / "target/night"
# A shard must fit into this time on two cores. It is stopped at twice that, because some machines are half as fast.
BUDGET_SECONDS = 45 * 60
# How long a step may take to clean up after Ctrl-C.
GRACE_SECONDS = 60
# How much of a failed step the site shows, in characters.
LONGEST_STEP = 600


@dataclass(frozen=True)
class Shard:
    name: str
    steps: list[str]
    variables: dict[str, str]
    is_nightly: bool = False
    is_latest: bool = False
    is_by_turns: bool = False
    # What the search for the latest release has passed over.
    notes: list[str] = field(default_factory=list)
    # A digest of the files and the release that decide its result.
    inputs: str = ""


@dataclass(frozen=True)
class Ending:
    name: str
    # passed, failed, stopped, or missing if the shard left no result
    result: str
    seconds: int = 0
    # The first step that did not pass.
    step: str = ""
    # The night in which it ran, and the digest of its inputs then.
    date: str = ""
    inputs: str = ""


def listed() -> dict[str, Shard]:
    peers = json_lines("peers", "list")
    if not peers:
        raise subprocess.CalledProcessError(2, "kafka-conform peers list")
    return expanded(tomllib.loads(LIST.read_text())["shard"], peers)


def expanded(tables: list[dict[str, Any]], peers: list[dict[str, Any]]) -> dict[str, Shard]:
    """Makes the shards of each table. Versions of a peer share a shard whose name has no version."""
    shards = {}
    newest = subprocess.check_output([sys.executable, ROOT / "adapters/proof/manifests.py", "apache-kafka"], text=True).strip()
    for table in tables:
        if "peers" in table:
            chosen = [row for row in peers if all(row[key] == value for key, value in table["peers"].items())]
            copies = [{"PEER": row["peer"], "NAME": row["peer"].split("@")[0], "ROLE": row["role"]} for row in chosen]
        else:
            copies = [{"EACH": word.replace("$KAFKA", newest)} for word in table.get("each", [""])]
        for variables in copies:
            name = Template(table["name"]).substitute(variables)
            kind = (table.get(key, False) for key in ("nightly", "latest", "by_turns"))
            shards[name] = Shard(name, table["run"].strip().splitlines(), variables | {"KAFKA": newest}, *kind)
    return shards


def run(
    shard: Shard,
    night: date,
    folder: Path = FOLDER,
    limit: float = 2 * BUDGET_SECONDS,
    stop: threading.Event | None = None,
    has_log: bool = False,
) -> Ending:
    """A shard that `stop` interrupts leaves no result."""
    out, began, stop = folder / shard.name, time.monotonic(), stop or threading.Event()
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    if shard.notes:
        (out / "notes.txt").write_text("\n".join(shard.notes))
    # The steps do not quote $OUT, and the checkout's path may have a space.
    variables = {**os.environ, **shard.variables, "OUT": os.path.relpath(out, ROOT), "SEED": night.strftime("%y%m%d")}
    result, failed = "passed", ""
    with (out / "log.txt").open("a") if has_log else contextlib.nullcontext() as log:
        for step in shard.steps:
            print(f"\n== {shard.name}: {step}", file=log, flush=True)
            code = exit_code(step, variables, log, lambda: stop.is_set() or time.monotonic() > began + limit)
            if stop.is_set():
                return Ending(shard.name, "missing")
            if code is None:
                result, failed = "stopped", step
                break
            if code != 0:
                result, failed = "failed", failed or step
    seconds, step = round(time.monotonic() - began), Template(failed).safe_substitute(shard.variables)
    ending = Ending(shard.name, result, seconds, step, night.isoformat(), shard.inputs)
    (out / "shard.json").write_text(json.dumps(asdict(ending)) + "\n")
    return ending


def exit_code(step: str, variables: dict[str, str], log: IO[str] | None, must_stop: Callable[[], bool]) -> int | None:
    """Returns None if the step was stopped."""
    command = ["bash", "-euo", "pipefail", "-c", step]
    with subprocess.Popen(
        command, cwd=ROOT, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
    ) as process:
        while not must_stop():
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(0.2)
        # Ctrl-C lets the suite stop its peers and write its report.
        with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
            os.killpg(process.pid, signal.SIGINT)
            process.wait(GRACE_SECONDS)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
    return None


def ending_of(name: str, folder: Path = FOLDER) -> Ending:
    """A release that is not pinned may have written the file."""
    try:
        held = json.loads((folder / name / "shard.json").read_text())
        when = held.get("date", "") and date.fromisoformat(held["date"]).isoformat()
        step = held["step"].encode(errors="replace").decode()[:LONGEST_STEP]
        if held["result"] in ("passed", "failed", "stopped"):
            return Ending(name, held["result"], int(held["seconds"]), step, when or "", str(held.get("inputs", "")))
    except (OSError, ValueError, KeyError, TypeError, AttributeError, OverflowError, RecursionError):
        pass
    return Ending(name, "missing")
