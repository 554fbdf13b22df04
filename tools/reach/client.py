"""The Java client's adapter from adapters/kafka-admin-client, with more options for its JVM."""

import tomllib
from pathlib import Path

from setups.cluster import ROOT, VERSION
from setups.kit import launch

ADAPTER = ROOT / "adapters/kafka-admin-client"
BUILD = ROOT / "target/peers" / ADAPTER.name / VERSION


def adapter_command(options: list[str], classes: Path) -> list[str]:
    manifest = tomllib.loads((ADAPTER / "adapter.toml").read_text())
    return launch.java_with([word.format(dir=ADAPTER, build=BUILD) for word in manifest["run"]], options, classes)
