"""Saves the baseline and the outcomes, so that an interrupted run of mutants can continue."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self

from .baseline import Baseline
from .switch import Hits
from .trial import Outcome


@dataclass
class Progress:
    fingerprint: str
    baseline: Baseline = field(default_factory=Baseline)
    # By the name of the mutant.
    outcomes: dict[str, Outcome] = field(default_factory=dict)

    @classmethod
    def load(cls, file: Path, fingerprint: str) -> Self:
        """Starts anew unless the file has this fingerprint."""
        saved = json.loads(file.read_text()) if file.exists() else {}
        if saved.get("fingerprint") != fingerprint:
            return cls(fingerprint)
        hits = {
            api: {int(condition): Hits(*pair) for condition, pair in pairs.items()}
            for api, pairs in saved["baseline"]["hits"].items()
        }
        outcomes = {name: Outcome(**outcome) for name, outcome in saved["outcomes"].items()}
        return cls(fingerprint, Baseline(saved["baseline"]["verdicts"], hits), outcomes)

    def save(self, file: Path) -> None:
        # An interrupt must not leave half a file.
        draft = file.with_suffix(".new")
        draft.write_text(json.dumps(self, default=vars))
        draft.replace(file)
