"""The modules of adapters/proof with which tools read manifests and start Apache Kafka."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "adapters/proof"))

import launch
import manifests

__all__ = ["launch", "manifests"]
