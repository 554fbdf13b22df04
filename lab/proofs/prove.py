"""Repeats the session checks that differ in a report, with plain applications on Apache Kafka. See docs/maintainers/proofs.md."""

# Three relays of the kit present one broker as three nodes, and cause the errors, delays and moves. They use the
# message definitions of kio. A second broker starts from an earlier copy of the first one's data. It takes over in a
# truncation, and serves the old and compacted batches. The cases with `tv2` get a broker with transaction version 2,
# and the others one with version 1.
#
# In a case with traffic, the tool follows the steps. Each member is a process, so requests are held three times as
# long. The run starts with one topic.
#
# Each program in `lab/proofs/applications` works until it is killed. It reads these variables:
#
# - `WORK`: The work in the case's id. `new-group` also stands for `new-member`.
# - `SERVERS`, `NAME`: The bootstrap list, and the name of the topic, the group and the transactional id.
# - `RECORDS`: How many records a producer sends in a round.
# - `REQUEST_MS`, `METADATA_MS`, `DELIVERY_MS`: The request timeout, the age of metadata and the delivery timeout, if
#   the case sets them.
# - `MECHANISM`: The SASL mechanism, if the application logs in. Only Java, KafkaJS and kafka-python read it; the others
#   use PLAIN for `login`.
# - `SEND_GAP_MS`, `POLL_GAP_MS`: The pause between the records of two partitions, and between two polls. Only Java and
#   kafka-python read them.
# - `FETCH_WAIT_MS`: How long a fetch may wait. Only @platformatic/kafka reads it.
# - `LAST_GAP_MS`: The pause before the last record of a round. Only Java reads it.
# - `LOGIN_PAUSE_MS`: The pause before each read of a login, from the first commit on. Only kafka-python 2 makes it.
# - `RECORD_GAP_MS`: The pause after each record. Only kafka-python makes one, of 20 ms by default.
# - `END_AFTER_MS`: A transaction ends without a flush, this long after its first records.
# - `PATTERN`, `ASSIGNOR`: Whether a member also subscribes to the topics `NAME-...`, and its assignor. Java and
#   confluent-kafka read both, and kafka-python the first.
# - `RACK`: The consumer's rack. The relay then sends it to node 1 for all partitions.
#
# It prints `round`, `record PARTITION VALUE` and `error CALL TEXT`. A producer's values are `round0`, `round1` and so
# on, so that the tool can count them in the log. The work `abort` aborts every second round. `clients.py` lists what
# each application has.
#
# Some faults need a race. These are the options, their cases, and how the tool forces the race:
#
# - `--duplicates`: `expiry-timed-out`. It pauses the application until its first batch has expired.
# - `--loses`: `abort-in-unflushed-end-closed-applied`. It keeps the new connection waiting until the application has
#   aborted.
# - `--rereads`: ListOffsets is held. It answers a heartbeat with REBALANCE_IN_PROGRESS while it holds the response. The
#   second member starts later, so the first keeps the partition.
# - `--stuck`: A Heartbeat's connection closes. The coordinator answers a pending Fetch only after it has closed that
#   connection.
# - `--stuck`: The same, with a login. It closes the connection at six heartbeats, so that the application's main thread
#   makes one of the new logins. In kafka-python 2, that thread pauses for 0.5 s before it reads a login response.
#
# These clients document a behaviour for which they get `differs`:
#
# - aiokafka: Does not retry an unanswered Produce request. `enable_idempotence`.
# - franz-go: Gives up if a connection closes at its first request. `AlwaysRetryEOF`.
# - franz-go: Waits more than 30 s for ListOffsets. `RequestTimeoutOverhead`.
# - franz-go: Retries a rejected login, and tells only a hook. `RecordRetries`, `HookBrokerConnect`.
# - Java 3.9.2: If its first KIP-848 heartbeat response is lost, gets no partitions until the first member id expires.
#   KIP-1082.
# - kafka-go: Takes 16 s to join again after a lost response. `JoinGroupBackoff`.
# - kafka-go: Waits for an offset beyond the end of the log. `OffsetOutOfRangeError`.
# - kafka-python: Waits 30 s or more for its first connection. `bootstrap_timeout_ms`, `max_block_ms`.
# - KafkaJS, @platformatic/kafka, Sarama: Give up on a partition without a leader. `retry.retries`, `retries`,
#   `Metadata.Retry.Max`.
#
# Limits:
#
# - Not every case has a script. There is none for `error-999`, for calls other than `unflushed-end`, or for settings
#   other than `rack` and `slow-polls`. With traffic, there is none for a client that closes. There is none for full
#   batches or a release's versions. A partial error has a script only if it strikes one partition of Produce.
#   An application cannot see retries without backoff, or an abort that returns early.
# - A finding that ends with "before the fault of this case" was not caused by the fault in its id. For kafka-python,
#   that is usually a poll that ends during a rebalance: see adapters/kafka-python-admin/group_proof.py.

import argparse
import asyncio
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import zlib
from pathlib import Path

import clients
import report
import traffic
from broker import HOST, JAVA, Broker
from case import FOLDERS
from harm import HARMS
from judge import Check, cases_of, lacks_control, result, with_controls
from kit import launch, manifests
from kit.suite import SuiteError
from report import Claim
from symptom import Symptom
from trial import Trial, has_script, needs_replica

BROKER = f"apache-kafka@{manifests.newest()}"
SIDE_BY_SIDE = 14
# Some findings need a race.
ATTEMPTS = 3
KINDS = ("stuck", "stalls", "gives-up", "exits", *HARMS)
Commands = dict[str, list[str]]


async def try_all(checks: list[Check], commands: Commands, jars: Path, scratch: Path, is_verbose: bool) -> dict[Check, Symptom]:
    """All checks have the same transaction version."""
    broker, replica = (Broker(jars, scratch / name, checks[0][1].transaction_version) for name in ("broker", "replica"))
    trials = {
        (peer, case): (traffic.TrafficTrial if case.steps else Trial)(case, commands[peer], f"proof{number}", broker, replica)
        for number, (peer, case) in enumerate(checks)
    }
    symptoms: dict[Check, Symptom] = {}
    waiting = iter(trials.items())

    async def work() -> None:
        for (peer, case), trial in waiting:
            symptoms[peer, case] = symptom = await trial.run()
            print(f"{len(symptoms)}/{len(trials)} {peer} {case.id}: {symptom.kind}", file=sys.stderr)
            for line in [*trial.seen.lines[:100], " ".join(trial.cluster.requests[:100])] if is_verbose else []:
                print("   ", line, file=sys.stderr)

    with contextlib.ExitStack() as held:
        ports = held.enter_context(launch.reserved_ports(6))
        held.enter_context(broker.running(ports[:3]))
        for trial in trials.values():
            await trial.prepare()
        for kind in 0, 1:
            await broker.ask("FindCoordinator", 1, Key="proof", KeyType=kind)
        await broker.fence("proof")
        if any(needs_replica(case) for _, case in checks):
            shutil.copytree(broker.data, replica.data, ignore=shutil.ignore_patterns("*index", "*.tmp"))
            for trial in trials.values():
                trial.shape(replica.data)
            held.enter_context(replica.running(ports[3:]))
            await replica.epoch("proof0")
        async with asyncio.TaskGroup() as group:
            for _ in range(SIDE_BY_SIDE):
                group.create_task(work())
    return symptoms


def lack(claim: Claim) -> str | None:
    """Why a claim cannot be tried."""
    if claim.kind == "unseen":
        return "an application cannot see this finding"
    if lacks_control(claim.case):
        return "the Java client stalls too, so there is no control"
    if not (traffic.has_script if claim.case.steps else has_script)(claim.case):
        return "this trouble has no script"
    return None if clients.has(claim.peer, claim.case) else "there is no application for this client and work"


def prove(claims: list[Claim], is_verbose: bool) -> dict[Claim, tuple[str, str]]:
    results = {claim: ("NO PROOF", lack(claim) or "") for claim in claims}
    left = [claim for claim in claims if not lack(claim)]
    with tempfile.TemporaryDirectory(prefix="kafka-conform-proofs-") as scratch:
        peers = {peer for claim in left for peer, _ in with_controls(claim.peer, claim.case)}
        commands = {peer: clients.build(peer, Path(scratch)) for peer in sorted(peers)}
        jars = clients.install(BROKER) / "jars"
        for attempt in range(1, ATTEMPTS + 1):
            if not left:
                break
            checks = {one for claim in left for case in cases_of(claim, attempt) for one in with_controls(claim.peer, case)}
            # This order spreads the clients that spin over the run.
            spread = sorted(checks, key=lambda one: zlib.crc32(repr(one).encode()))
            symptoms: dict[Check, Symptom] = {}
            for version in sorted({case.transaction_version for _, case in checks}):
                alike = [(peer, case) for peer, case in spread if case.transaction_version == version]
                with tempfile.TemporaryDirectory(dir=scratch) as data:
                    symptoms |= asyncio.run(try_all(alike, commands, jars, Path(data), is_verbose))
            results |= {claim: result(claim, attempt, symptoms) for claim in left}
            left = [claim for claim in left if results[claim][0] != "proved"]
    return results


def run_program(peer: str, source: Path) -> int:
    """Runs a program that brings its own trouble against Apache Kafka, without a relay. Java source gets the peer's library."""
    library, jars = clients.install(peer), clients.install(BROKER) / "jars"
    with tempfile.TemporaryDirectory(prefix="kafka-conform-proofs-") as scratch, launch.reserved_ports(3) as ports:
        broker = Broker(jars, Path(scratch) / "broker", 1)
        with broker.running(ports):
            asyncio.run(broker.ask("FindCoordinator", 1, Key="proof", KeyType=0))
            settings = {"PATH": os.environ["PATH"], "SERVERS": f"{HOST}:{broker.port}"}
            command = [*JAVA, "-cp", f"{library}/jars/*", str(source)] if source.suffix == ".java" else [str(source)]
            return subprocess.run(command, env=settings, check=False).returncode


def claims_of(given: argparse.Namespace) -> list[Claim]:
    if not given.report:
        return [report.named(kind, *one) for kind in KINDS for one in vars(given)[kind] or []]
    return report.claims(given.report, given.peer or ["*"], given.case or ["*"])


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools/prove-sessions", description=__doc__)
    source = parser.add_mutually_exclusive_group(required=True)
    source.add_argument("report", nargs="?", type=Path, help="the folder that `matrix` wrote")
    for kind in KINDS:
        about = "prove this symptom of a client in one case; repeatable"
        source.add_argument(f"--{kind}", dest=kind, action="append", nargs=2, metavar=("PEER@VERSION", "CASE"), help=about)
    source.add_argument("--program", nargs=2, metavar=("PEER@VERSION", "FILE"), help="only run this program, or this Java source")
    parser.add_argument("--scripted", action="store_true", help="leave out the checks that cannot be tried, and count them")
    parser.add_argument("--peer", action="append", metavar="GLOB", help="only these clients; repeatable")
    parser.add_argument("--case", action="append", metavar="GLOB", help="only these cases; repeatable")
    parser.add_argument("--verbose", action="store_true", help="show the first lines and requests of each application")
    parser.add_argument("--vectors", action="append", type=Path, metavar="DIR", help="the folder of your own cases; repeatable")
    given = parser.parse_args()
    FOLDERS.extend(folder.absolute() for folder in given.vectors or [])
    if given.program:
        return run_program(given.program[0], Path(given.program[1]))
    try:
        claims = claims_of(given)
    except (OSError, ValueError) as error:
        parser.error(f"{given.report} is not a report of `matrix`: {error}" if given.report else str(error))
    if given.scripted:
        print(f"{sum(bool(lack(claim)) for claim in claims)} of {len(claims)} checks cannot be tried, and stay unproved\n")
        claims = [claim for claim in claims if not lack(claim)]
    if not claims:
        parser.error(f"no selected session check differs in {given.report}")
    results = prove(claims, given.verbose)
    for claim, (word, detail) in results.items():
        print(f"{word:8}  {claim.peer}  {claim.case.id}  {detail}")
    proved = sum(word == "proved" for word, _ in results.values())
    print(f"\n{proved} of {len(results)} proved")
    return 0 if proved == len(results) else 1


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except (subprocess.CalledProcessError, SuiteError, launch.StartError, OSError) as failure:
        print(f"error: {failure}", file=sys.stderr)
        sys.exit(2)
