"""Asks the suite whether a broker is conformant."""

import asyncio
import contextlib
import functools
import json
import os
import re
import tempfile
from dataclasses import dataclass
from pathlib import Path

from kit.messages import slug_of
from kit.suite import BUILT, Binary, outcomes

from .behaviours import Behaviour

SUITE = Binary(os.environ.get("KAFKA_CONFORM", BUILT))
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
    return [line.split()[0] for line in SUITE.output("list", "--profile", profile, "broker/**").splitlines()]


def worst(standings: list[Standing]) -> Standing:
    order = [REFUSED, INCOMPLETE, CONFORMANT, PASSES_ITS_API]
    return min(standings, key=lambda one: order.index(one.result), default=Standing(PASSES_ITS_API))


def sample_of(checks: list[str], mutant: Behaviour) -> list[str]:
    """One check of each case, at the highest version that the mutant concerns."""
    newest: dict[str, str] = {}
    for check in sorted(checks, key=lambda check: int(check.split("/")[2][1:])):
        _, _, version, slug = check.split("/")
        if mutant.concerns(int(version[1:])):
            newest[slug] = check
    return list(newest.values())


def stages_of(profiles: list[str], mutant: Behaviour) -> list[list[str]]:
    """A sample of the checks of a mutant's API, and then all of them."""
    folder = slug_of(mutant.api)
    checks = [check for profile in profiles for check in ids_in(profile) if check.split("/")[1] == folder]
    return [stage for stage in (sample_of(checks, mutant), checks) if stage]


def first_violation(report: Path) -> Standing | None:
    row = next((row for row in outcomes(report, "fail") if row["level"] == "must"), None)
    return Standing(REFUSED, f"{row['case']}: {row['detail']:.200}") if row else None


def from_report(report: Path, screen: str, *, is_whole: bool) -> Standing:
    """The results are those of matrix.json. Only the screen says what else than a fault is in their way."""
    matrix = report / "matrix.json"
    peers = json.loads(matrix.read_text())["peers"] if matrix.exists() else []
    results = {result for peer in peers for result in peer.get("profiles", {}).values()}
    if not results:
        # The suite cannot work with some variants. A fault of the suite itself shows in the control.
        return Standing(INCOMPLETE, f"certify judged no profile: {screen.strip()[-400:]}")
    obstacle = next(iter(re.findall(r"^(?:incomplete: )?[\w-]+ \d{4}\.\S+: (.*)", screen, re.MULTILINE)), "")
    if results & {"not-conformant", "not-offered", "not-tested"}:
        return Standing(REFUSED, obstacle)
    if not is_whole:
        return Standing(PASSES_ITS_API)
    return Standing(CONFORMANT) if results == {CONFORMANT} else Standing(INCOMPLETE, obstacle)


async def certify(address: str, profiles: list[str], options: list[str], checks: list[str]) -> Standing:
    """With `checks`, only those run. The run is ended at its first violation, and then leaves its topics behind."""
    options = [*options, "--allow-writes", "--profile", ",".join(profiles), *(f"--case={check}" for check in checks)]
    with tempfile.TemporaryDirectory(prefix="kafka-conform-calibration-") as scratch, tempfile.TemporaryFile("w+") as log:
        process = await asyncio.create_subprocess_exec(
            SUITE.path, "certify", "broker", address, "--out", f"{scratch}/report", *options,
            stdin=asyncio.subprocess.DEVNULL, stdout=log, stderr=log, env=os.environ | {"XDG_STATE_HOME": scratch},
        )
        try:
            while not (violation := first_violation(Path(scratch, "report"))) and process.returncode is None:
                await asyncio.sleep(0.2)
        finally:
            with contextlib.suppress(ProcessLookupError):
                process.kill()
            await process.wait()
        log.seek(0)
        return violation or from_report(Path(scratch, "report"), log.read(), is_whole=not checks)
