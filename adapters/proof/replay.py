"""Replays a broker case on a bundled broker and on Apache Kafka, and prints how their responses differ.

It shares no code with the suite. docs/maintainers/proofs.md describes it.
"""

import argparse
import os
import signal
import sys
import time
from pathlib import Path

import control
from kit import launch, manifests, suite

# `known verify` gives a proof 300 s. No control of another proof starts after this time.
PREFETCH_SECONDS = 180


def restart_with_kio(builds: Path) -> None:
    """kio has compiled code, which fits only the Python that it was installed with."""
    venv = suite.built_for_proof(f"kio@{manifests.newest('kio')}", builds) / "venv"
    if Path(sys.prefix).resolve() != venv.resolve():
        python = str(venv / "bin/python")
        os.execv(python, [python, "-B", *sys.argv])


def prove(build: Path, name: str) -> list[str]:
    builds, deadline = build.parents[1], time.monotonic() + PREFETCH_SECONDS
    restart_with_kio(builds)
    with launch.running(build) as peer:
        # These need kio.
        import fixture
        import trials
        from kafka_control import control_of

        highest = fixture.highest_versions(peer)
        trial = trials.load(name, highest)
        result = trial.run(peer)
    names = dict.fromkeys(proof["run"][-1] for proof in manifests.proofs(peer.name) if "{dir}/../proof/replay.py" in proof["run"])
    others = (trials.load(other, highest) for other in names if trials.kafka_version(other) == trial.kafka_version)
    return trial.compare(result, control_of(trial, others, builds, deadline))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the broker's build folder, such as target/peers/mokapi/0.52.0")
    parser.add_argument("case", help="the id of a broker case, or the name of a script in old_versions.py or workloads.py")
    given = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    try:
        print("\n".join(prove(given.build.absolute(), given.case)) or "no difference")
    except (RuntimeError, OSError) as error:
        control.void(str(error))


if __name__ == "__main__":
    main()
