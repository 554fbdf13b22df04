"""Runs cases on a broker that obeys the switch: first healthy, and then with one mutant at a time."""

import time
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from .baseline import Baseline
from .broker import Broker, running
from .suite import Suite, Verdicts
from .switch import Mutant, Switch

# These create the internal topics, which must happen while the broker is healthy.
WARM_UP = "broker/*/{first-member-leads,committed-records-are-read,records-are-acquired}"
CONTROL = "broker/*/committed-records-are-read"
CONTROL_SECONDS = 60
NOTICED = ["fail", "differs"]
OTHER_CHANGES = ["flaky", "not-run", "unsupported", "variant"]
EXAMPLES = 3


@dataclass(frozen=True)
class Outcome:
    # docs/reach.md lists the results.
    result: str
    # Some of the cases that gave the result.
    cases: list[str]


class Trials:
    """Keeps one broker for as long as it recovers from each mutant."""

    def __init__(self, suite: Suite, baseline: Baseline, switch: Switch, classes: Path, work: Path) -> None:
        self.suite, self.baseline, self.switch, self.classes, self.work = suite, baseline, switch, classes, work
        self._stack = ExitStack()
        self._broker: Broker | None = None

    def close(self) -> None:
        """Stops the broker. The next trial starts a new one."""
        self._broker = None
        self._stack.close()

    def add_to_baseline(self, api: str) -> None:
        broker = self._healthy_broker()
        self.switch.reset()
        run = self.suite.certify(broker, self.suite.cases_by_api[api], self.work / "baseline")
        if not broker.is_alive():
            raise run.error("the broker died without a mutant")
        self.baseline.verdicts.update(run.verdicts)
        self.baseline.hits[api] = self.switch.hits()

    def judge(self, mutant: Mutant, timeout: float) -> Outcome:
        if not self.baseline.apis_triggering(mutant):
            return Outcome("not-triggered", [])
        is_used = self._broker is not None
        broker = self._healthy_broker()
        with self.switch.on(mutant):
            outcome = self._run_cases(broker, mutant, time.monotonic() + timeout)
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

    def _run_cases(self, broker: Broker, mutant: Mutant, deadline: float) -> Outcome:
        def is_over(verdicts: Verdicts) -> bool:
            return bool(self.baseline.changed_to("fail", verdicts)) or time.monotonic() > deadline

        apis = self.baseline.apis_triggering(mutant)
        verdicts: Verdicts = {}
        is_complete = True
        # The likeliest API runs alone, because a failure there saves the others.
        for batch in filter(None, [apis[:1], apis[1:]]):
            cases = [case for api in batch for case in self.suite.cases_by_api[api]]
            run = self.suite.certify(broker, cases, self.work / "mutant", is_over)
            verdicts |= run.verdicts
            is_complete = bool(run.verdicts) and not run.was_stopped
            if not is_complete or self.baseline.changed_to("fail", verdicts):
                break
        for verdict in NOTICED + (OTHER_CHANGES if is_complete else []):
            if changed := self.baseline.changed_to(verdict, verdicts):
                return Outcome(verdict, changed[:EXAMPLES])
        if not is_complete:
            return Outcome("undecided", [])
        return Outcome("unnoticed" if mutant.triggers(self.switch.hits()) else "not-triggered", [])

    def _has_recovered(self, broker: Broker, cases: list[str]) -> bool:
        if not broker.is_alive():
            return False
        deadline = time.monotonic() + CONTROL_SECONDS
        run = self.suite.certify(broker, [*cases, CONTROL], self.work / "control", lambda _: time.monotonic() > deadline)
        return bool(run.verdicts) and not run.was_stopped and run.verdicts.items() <= self.baseline.verdicts.items()
