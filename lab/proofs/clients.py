"""Builds the application of a client on the library that the suite has installed for its peer."""

import json
import subprocess
from pathlib import Path

from broker import JAVA
from case import CONSUMERS, COPIERS, PRODUCERS, VARIABLES, Case
from kit.manifests import ROOT
from kit.suite import Binary, build_folder

SOURCES = ROOT / "lab/proofs/applications"
CLASSIC = ("consumer", "group")
# The source of each peer's application, and the works that it has.
APPLICATIONS = {
    "aiokafka-admin": ("with_aiokafka.py", ("producer", "idempotent", "commit", *CLASSIC)),
    "confluent-kafka-python": ("with_confluent_kafka.py", ("producer", "idempotent", "login", "commit", "abort", *CONSUMERS)),
    "kadm": ("go/kadm.go", ("producer", "idempotent", "login", "commit", *CONSUMERS)),
    "kafka-admin-client": ("Application.java", PRODUCERS + CONSUMERS + COPIERS),
    "kafka-go-client": ("go/kafka-go-client.go", ("producer", "login", *CLASSIC)),
    "kafka-python-2-admin": ("with_kafka_python.py", PRODUCERS + CLASSIC),
    "kafka-python-admin": ("with_kafka_python.py", PRODUCERS + CLASSIC),
    "kafkajs-admin": ("kafkajs.mjs", PRODUCERS + CLASSIC),
    "librdkafka": ("librdkafka.c", ("producer", "idempotent", "commit", "abort", *CONSUMERS)),
    "platformatic-kafka-admin": ("platformatic.mjs", ("producer", "commit", "abort", *CONSUMERS, *COPIERS)),
    "sarama-admin": ("go/sarama-admin.go", CLASSIC),
}
# The variables that not every application reads.
READ_BY = {
    "END_AFTER_MS": ("Application.java", "librdkafka.c", "with_aiokafka.py", "with_confluent_kafka.py"),
    "RACK": ("Application.java", "go/kadm.go", "kafkajs.mjs", "platformatic.mjs", "with_aiokafka.py"),
    "MECHANISM": ("Application.java", "kafkajs.mjs", "with_kafka_python.py"),
    "SEND_GAP_MS": ("Application.java", "with_kafka_python.py"),
    "PATTERN": ("Application.java", "with_kafka_python.py", "with_confluent_kafka.py"),
    "ASSIGNOR": ("Application.java", "with_confluent_kafka.py"),
    "LAST_GAP_MS": ("Application.java",),
    "POLL_GAP_MS": ("Application.java", "with_kafka_python.py"),
}


def output(*command: str | Path) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, text=True, stdout=subprocess.PIPE).stdout


def install(peer: str) -> Path:
    Binary().build(peer)
    return build_folder(peer)


def has(peer: str, case: Case) -> bool:
    source, works = APPLICATIONS.get(peer.partition("@")[0], ("", ()))
    # Each application that has this work logs in with PLAIN.
    needed = case.settings().keys() - ({"MECHANISM"} if case.work == "login" else set())
    reads_all = all(source in sources for name, sources in READ_BY.items() if name in needed)
    return case.work in works and case.variations <= VARIABLES.keys() and reads_all


def build(peer: str, scratch: Path) -> list[str]:
    """Returns the command that starts the application."""
    name, library, built = peer.partition("@")[0], install(peer), scratch / peer
    source, adapter = SOURCES / APPLICATIONS[name][0], ROOT / "adapters" / name
    if source.suffix == ".py":
        return [f"{library}/venv/bin/python", "-IBu", str(source)]
    if name == "kafkajs-admin":
        return ["node", str(source), f"{library}/node_modules/kafkajs"]
    if name == "platformatic-kafka-admin":
        return ["node", str(source), f"{library}/node_modules/@platformatic/kafka"]
    if source.suffix == ".java":
        output("javac", "-Xlint:all,-path", "-Werror", "-cp", f"{library}/jars/*", "-d", built, source)
        return [*JAVA, "-Xmx128m", "-cp", f"{built}:{library}/jars/*", "Application"]
    if source.suffix == ".go":
        # The adapter's module pins the release.
        output("go", "build", "-C", adapter, "-trimpath", "-o", built, source, source.with_name("shared.go"))
    else:
        crates = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", "--manifest-path", adapter / "Cargo.toml"))
        crate = next(Path(one["manifest_path"]).parent for one in crates["packages"] if one["name"] == "rdkafka-sys")
        shared = (library / "lib/librdkafka.so").resolve()
        output("cc", "-std=gnu23", f"-I{crate}/librdkafka/src", source, shared, f"-Wl,-rpath,{shared.parent}", "-o", built)
    return [str(built)]
