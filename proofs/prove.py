"""Repeats the session checks that differ in a report, with plain applications on Apache Kafka. See docs/session-proofs.md."""

import argparse
import asyncio
import contextlib
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import zlib
from fnmatch import fnmatch
from pathlib import Path

import clients
from broker import TIMEOUT, Broker
from case import Case
from symptom import Symptom
from trial import Trial

BROKER, CONTROL = "apache-kafka@4.4.0", "kafka-admin-client@4.4.0"
SIDE_BY_SIDE = 14
# Some findings need a race.
ATTEMPTS = 3
Check = tuple[str, Case]


def findings(report: Path, peers: list[str], cases: list[str]) -> dict[Check, str]:
    """Returns the class of each check that differs."""
    rows = [json.loads(line) for line in (report / "results.jsonl").read_text().splitlines() if line.strip()]
    return {
        (row["peer"], Case.parse(row["case"])): row["class"]
        for row in rows
        if row["type"] == "outcome" and row["verdict"] == "differs" and fnmatch(row["case"], "client/*/session-*")
        and any(fnmatch(row["peer"], glob) or fnmatch(row["peer"], f"{glob}@*") for glob in peers)
        and any(fnmatch(row["case"], glob) for glob in cases)
    }


def with_controls(peer: str, case: Case) -> list[Check]:
    """The application has to work without the trouble, and the Java client with it."""
    return [(peer, case), (peer, case.calm()), (CONTROL, case)]


async def try_all(checks: list[Check], scratch: Path, is_verbose: bool) -> dict[Check, Symptom]:
    commands = {peer: clients.build(peer, scratch) for peer in sorted({peer for peer, _ in checks})}
    jars = clients.install(BROKER) / "jars"
    broker, replica = Broker(jars, scratch / "broker"), Broker(jars, scratch / "replica")
    trials = {
        (peer, case): Trial(case, commands[peer], f"proof{number}", broker, replica) for number, (peer, case) in enumerate(checks)
    }
    symptoms: dict[Check, Symptom] = {}
    waiting = iter(trials.items())

    async def work() -> None:
        for (peer, case), trial in waiting:
            symptoms[peer, case] = symptom = await trial.run()
            print(f"{len(symptoms)}/{len(trials)} {peer} {case.id}: {symptom.kind}", file=sys.stderr)
            for line in [*trial.seen.lines[:100], " ".join(trial.relay.requests[:100])] if is_verbose else []:
                print("   ", line, file=sys.stderr)

    with contextlib.ExitStack() as held:
        held.enter_context(broker.running())
        for trial in trials.values():
            await trial.prepare()
        for kind in 0, 1:
            await broker.ask("find-coordinator", 1, key="proof", key_type=kind)
        await broker.ask("init-producer-id", 0, transactional_id="proof", transaction_timeout=TIMEOUT)
        shutil.copytree(broker.data, replica.data, ignore=shutil.ignore_patterns("*index", "*.tmp"))
        for trial in trials.values():
            trial.shape(replica.data)
        held.enter_context(replica.running())
        await replica.epoch("proof0")
        async with asyncio.TaskGroup() as group:
            for _ in range(SIDE_BY_SIDE):
                group.create_task(work())
    return symptoms


def result(check: Check, claimed: str, symptoms: dict[Check, Symptom]) -> tuple[str, str]:
    shown, calm, java = (symptoms[one] for one in with_controls(*check))
    if shown.kind == "no proof":
        return "NO PROOF", shown.detail
    for who, control in ("without the trouble", calm), ("the Java client", java):
        if control.kind != "works":
            return "VOID", f"{who}: {control.kind}: {control.detail}"
    return "proved" if shown.shows(claimed) else "NOT SEEN", ": ".join(filter(None, shown[:2]))


def prove(claims: dict[Check, str], is_verbose: bool) -> dict[Check, tuple[str, str]]:
    results = dict.fromkeys(claims, ("NO PROOF", "there is no application for this client and work"))
    left = [(peer, case) for peer, case in claims if clients.has(peer, case.work)]
    for attempt in range(1, ATTEMPTS + 1):
        if not left:
            break
        # This order spreads the clients that spin over the run.
        checks = sorted({one for check in left for one in with_controls(*check)}, key=lambda one: zlib.crc32(repr(one).encode()))
        with tempfile.TemporaryDirectory(prefix="kafka-conform-proofs-") as scratch:
            symptoms = asyncio.run(try_all(checks, Path(scratch), is_verbose))
        for check in left:
            word, detail = result(check, claims[check], symptoms)
            results[check] = word, detail if attempt == 1 else f"in attempt {attempt}: {detail}"
        left = [check for check in left if results[check][0] != "proved"]
    return results


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/prove-sessions", description=__doc__)
    parser.add_argument("report", type=Path, help="the folder that `matrix` wrote")
    parser.add_argument("--peer", action="append", metavar="GLOB", help="only these clients; repeatable")
    parser.add_argument("--case", action="append", metavar="GLOB", help="only these cases; repeatable")
    parser.add_argument("--verbose", action="store_true", help="show the first lines and requests of each application")
    given = parser.parse_args()
    try:
        claims = findings(given.report, given.peer or ["*"], given.case or ["*"])
    except (OSError, ValueError, KeyError, TypeError) as error:
        parser.error(f"{given.report} is not a report of `matrix`: {error}")
    if not claims:
        parser.error(f"no selected session check differs in {given.report}")
    results = prove(claims, given.verbose)
    for (peer, case), (word, detail) in results.items():
        print(f"{word:8}  {peer}  {case.id}  {detail}")
    proved = sum(word == "proved" for word, _ in results.values())
    print(f"\n{proved} of {len(results)} proved")
    return 0 if proved == len(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except (subprocess.CalledProcessError, OSError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
