"""Runs session cases with a Java client that obeys the switch: first healthy, and then with one mutant at a time."""

import time
from pathlib import Path

from .baseline import Baseline
from .client import adapter_command
from .suite import Run, StopIf, Suite
from .switch import Mutant, Switch
from .trial import NOTICED, Outcome, Trials


class ClientTrials(Trials):
    """Each run starts new adapters, so a mutant leaves no damage behind."""

    # A client that stalls or gives up only differs, and each such case is slow.
    decisive = tuple(NOTICED)

    def __init__(self, suite: Suite, baseline: Baseline, switch: Switch, classes: Path, work: Path) -> None:
        super().__init__(suite, baseline, switch, work)
        self._adapter = adapter_command([switch.jvm_option], classes)

    def _certify(self, cases: list[str], name: str, stop_if: StopIf | None = None) -> Run:
        return self.suite.certify_client(self._adapter, cases, self.work / name, stop_if)

    def _run_healthy(self, cases: list[str]) -> Run:
        self.switch.reset()
        run = self._certify(cases, "baseline")
        if not run.verdicts:
            raise run.error("the suite judged nothing")
        return run

    def _try(self, mutant: Mutant, timeout: float) -> Outcome:
        deadline = time.monotonic() + timeout
        while time.monotonic() < deadline:
            outcome = self._run_cases(mutant, deadline)
            if outcome.result not in NOTICED:
                return outcome
            if confirmed := self._confirmed(mutant, outcome):
                return Outcome(outcome.result, confirmed)
            self.baseline.verdicts.update(dict.fromkeys(outcome.cases, "flaky"))
        return Outcome("undecided", [])

    def _confirmed(self, mutant: Mutant, outcome: Outcome) -> list[str]:
        """Returns the cases that change again with the mutant, and not without it. The healthy client has races too."""
        healthy = self._certify(outcome.cases, "control").verdicts
        with self.switch.on(mutant):
            mutated = self._certify(outcome.cases, "repeat").verdicts
        return [case for case in self._decisive_cases(mutated) if healthy.get(case) == self.baseline.verdicts[case]]
