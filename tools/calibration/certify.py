"""Asks the suite whether a broker is conformant."""

import asyncio
import contextlib
import fnmatch
import functools
import json
import os
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from .definitions import ROOT

SUITE = os.environ.get("KAFKA_CONFORM", str(ROOT / "target/release/kafka-conform"))
CONFORMANT, REFUSED, INCOMPLETE = "conformant", "refused", "incomplete"
# The checks of one API pass, and no others ran.
PASSES_ITS_API = "passes-its-api"


@dataclass(frozen=True)
class Standing:
    result: str
    # The first check that fails, or else the first obstacle.
    why: str = ""


@functools.cache
def ids_in(profile: str) -> list[str]:
    command = [SUITE, "list", "--profile", profile, "broker/**"]
    listed = subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout
    return [line.split()[0] for line in listed.splitlines()]


def stages_of(profiles: list[str], api: str) -> list[str]:
    """Globs of ever more checks of one API. The third row of settings has several partitions and large batches."""
    folder = re.sub(r"(?<!^)(?=[A-Z])", "-", api).lower()
    globs = [f"broker/{folder}/*/setting-3-*", f"broker/{folder}/*"]
    return [glob for glob in globs if any(fnmatch.filter(ids_in(profile), glob) for profile in profiles)]


def first_violation(rows: Path) -> Standing | None:
    lines = rows.read_text().splitlines(keepends=True) if rows.exists() else []
    failures = (json.loads(line) for line in lines if '"verdict":"fail"' in line and line.endswith("\n"))
    row = next((row for row in failures if row.get("verdict") == "fail" and row["level"] == "must"), None)
    return row and Standing(REFUSED, f"{row['case']}: {row['detail']:.200}")


def from_summary(text: str, *, is_whole: bool) -> Standing:
    """Reads the end of a run, where each profile has a line that its obstacles follow."""
    profiles = re.findall(r"^\S+ profile [^:]+: ([a-z ]+)$(?:\n +- (.*))?", text, re.MULTILINE)
    if not profiles:
        raise OSError(f"certify judged no profile:\n{text[-2000:]}")
    for result, obstacle in profiles:
        if result in ("not conformant", "not offered"):
            return Standing(REFUSED, obstacle)
    if not is_whole:
        return Standing(PASSES_ITS_API)
    return next((Standing(INCOMPLETE, obstacle) for result, obstacle in profiles if result != CONFORMANT), Standing(CONFORMANT))


async def certify(address: str, profiles: list[str], prefix: str, glob: str | None) -> Standing:
    """With `glob`, only those checks run. The run is ended at its first violation, and then leaves its topics behind."""
    options = ["--allow-writes", "--prefix", prefix, "--profile", ",".join(profiles)]
    options += ["--case", glob] if glob else []
    with tempfile.TemporaryDirectory(prefix="kafka-conform-calibration-") as scratch, tempfile.TemporaryFile("w+") as log:
        process = await asyncio.create_subprocess_exec(
            SUITE, "certify", "broker", address, "--out", f"{scratch}/report", *options,
            stdin=asyncio.subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | {"XDG_STATE_HOME": scratch},
        )
        try:
            while not (violation := first_violation(Path(scratch, "report/results.jsonl"))) and process.returncode is None:
                await asyncio.sleep(0.5)
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()
        log.seek(0)
        return violation or from_summary(log.read(), is_whole=not glob)
