"""Runs the cases that trigger a mutant, and compares their verdicts with the baseline."""

import time
from abc import ABC, abstractmethod
from dataclasses import dataclass
from pathlib import Path

from .baseline import Baseline
from .suite import Run, StopIf, Suite, Verdicts
from .switch import Mutant, Switch

NOTICED = ["fail", "differs"]
OTHER_CHANGES = ["flaky", "not-run", "unsupported", "variant"]
EXAMPLES = 3


@dataclass(frozen=True)
class Outcome:
    # The comment at the top of tools/kafka-reach lists the results.
    result: str
    # Some of the cases that gave the result.
    cases: list[str]


class Trials(ABC):
    # A case that changes to one of these verdicts ends the run of a mutant.
    decisive: tuple[str, ...] = ("fail",)

    def __init__(self, suite: Suite, baseline: Baseline, switch: Switch, work: Path) -> None:
        self.suite, self.baseline, self.switch, self.work = suite, baseline, switch, work

    def close(self) -> None:
        """Stops the processes that outlive a run of the suite, if there are any."""

    def add_to_baseline(self, api: str) -> None:
        run = self._run_healthy(self.suite.cases_by_api[api])
        self.baseline.verdicts.update(run.verdicts)
        self.baseline.hits[api] = self.switch.hits()

    def judge(self, mutant: Mutant, timeout: float) -> Outcome:
        return self._try(mutant, timeout) if self.baseline.apis_triggering(mutant) else Outcome("not-triggered", [])

    @abstractmethod
    def _certify(self, cases: list[str], name: str, stop_if: StopIf | None = None) -> Run:
        """Runs cases, and leaves the report under this name in the work folder."""

    @abstractmethod
    def _run_healthy(self, cases: list[str]) -> Run:
        """Runs cases without a mutant. The switch then holds only their hits."""

    @abstractmethod
    def _try(self, mutant: Mutant, timeout: float) -> Outcome:
        """Runs the cases of a mutant, and makes sure that it caused what they notice."""

    def _run_cases(self, mutant: Mutant, deadline: float) -> Outcome:
        def is_over(verdicts: Verdicts) -> bool:
            return bool(self._decisive_cases(verdicts)) or time.monotonic() > deadline

        apis = self.baseline.apis_triggering(mutant)
        verdicts: Verdicts = {}
        is_complete = True
        with self.switch.on(mutant):
            # The likeliest API runs alone, because a failure there saves the others.
            for batch in filter(None, [apis[:1], apis[1:]]):
                run = self._certify(self.suite.cases_of(batch), "mutant", is_over)
                verdicts |= run.verdicts
                is_complete = bool(run.verdicts) and not run.was_stopped
                if not is_complete or self._decisive_cases(verdicts):
                    break
        for verdict in NOTICED + (OTHER_CHANGES if is_complete else []):
            if changed := self.baseline.changed_to(verdict, verdicts):
                return Outcome(verdict, changed[:EXAMPLES])
        if not is_complete:
            return Outcome("undecided", [])
        return Outcome("unnoticed" if mutant.triggers(self.switch.hits()) else "not-triggered", [])

    def _decisive_cases(self, verdicts: Verdicts) -> list[str]:
        return [case for verdict in self.decisive for case in self.baseline.changed_to(verdict, verdicts)]
