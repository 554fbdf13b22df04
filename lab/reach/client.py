"""The Java client's adapter from adapters/kafka-admin-client, with more options for its JVM."""

from pathlib import Path

from kit import launch, manifests, suite
from setups.cluster import VERSION

ADAPTER = manifests.ADAPTERS / "kafka-admin-client"
BUILD = suite.build_folder(f"{ADAPTER.name}@{VERSION}")


def adapter_command(options: list[str], classes: Path) -> list[str]:
    return launch.java_with(launch.adapter_command(BUILD), options, classes)
