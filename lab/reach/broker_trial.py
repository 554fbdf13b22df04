"""Runs cases on a broker that obeys the switch: first healthy, and then with one mutant at a time."""

import time
from contextlib import ExitStack
from pathlib import Path

from .baseline import Baseline
from .broker import Broker, running
from .suite import Run, StopIf, Suite
from .switch import Mutant, Switch
from .trial import NOTICED, Outcome, Trials

# These create the internal topics, which must happen while the broker is healthy.
WARM_UP = "broker/*/{first-member-leads,committed-records-are-read,records-are-acquired}"
CONTROL = "broker/*/committed-records-are-read"
CONTROL_SECONDS = 60


class BrokerTrials(Trials):
    """Keeps one broker for as long as it recovers from each mutant."""

    def __init__(self, suite: Suite, baseline: Baseline, switch: Switch, classes: Path, work: Path) -> None:
        super().__init__(suite, baseline, switch, work)
        self.classes = classes
        self._stack = ExitStack()
        self._broker: Broker | None = None

    def close(self) -> None:
        """Stops the broker. The next trial starts a new one."""
        self._broker = None
        self._stack.close()

    def _certify(self, cases: list[str], name: str, stop_if: StopIf | None = None) -> Run:
        return self.suite.certify(self._healthy_broker(), cases, self.work / name, stop_if)

    def _run_healthy(self, cases: list[str]) -> Run:
        broker = self._healthy_broker()
        self.switch.reset()
        run = self._certify(cases, "baseline")
        if not broker.is_alive():
            raise run.error("the broker died without a mutant")
        return run

    def _try(self, mutant: Mutant, timeout: float) -> Outcome:
        is_used = self._broker is not None
        broker = self._healthy_broker()
        outcome = self._run_cases(mutant, time.monotonic() + timeout)
        if not self._has_recovered(broker, outcome.cases):
            self.close()
            # The damage may come from an earlier mutant, so only a new broker can tell.
            if is_used and outcome.result in NOTICED:
                return self.judge(mutant, timeout)
        return outcome

    def _healthy_broker(self) -> Broker:
        if self._broker is None:
            # A mutant may log errors without end.
            options = [self.switch.jvm_option, "-Dlog4j2.level=FATAL"]
            self._broker = self._stack.enter_context(running(options, self.classes))
            run = self.suite.certify(self._broker, [WARM_UP], self.work / "warm-up")
            if "pass" not in run.verdicts.values():
                raise run.error("no case passes on the healthy broker")
            self.baseline.verdicts = run.verdicts | self.baseline.verdicts
        return self._broker

    def _has_recovered(self, broker: Broker, cases: list[str]) -> bool:
        if not broker.is_alive():
            return False
        deadline = time.monotonic() + CONTROL_SECONDS
        run = self.suite.certify(broker, [*cases, CONTROL], self.work / "control", lambda _: time.monotonic() > deadline)
        return bool(run.verdicts) and not run.was_stopped and run.verdicts.items() <= self.baseline.verdicts.items()
