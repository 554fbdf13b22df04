"""The modules of adapters/proof that the session proofs share with the other proofs."""

import sys
from pathlib import Path

# It goes last, because both folders have a broker.py.
sys.path.append(str(Path(__file__).resolve().parents[1] / "adapters/proof"))

import launch
import manifests

__all__ = ["launch", "manifests"]
