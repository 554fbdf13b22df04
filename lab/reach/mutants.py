"""Judges a sample of mutants, and reports the survivors."""

import sys
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from setups.cluster import VERSION

from .broker_trial import BrokerTrials
from .bytecode import Bytecode
from .client_trial import ClientTrials
from .progress import Progress
from .suite import Suite, tally
from .switch import Mutant, Switch
from .trial import NOTICED, Outcome


@dataclass(frozen=True)
class Sample:
    """The named mutants, or else `size` mutants that the seed draws."""

    named: list[Mutant]
    size: int
    seed: int
    is_stuck: bool


def report_mutants(suite: Suite, bytecode: Bytecode, work: Path, sample: Sample, timeout: float) -> None:
    classes, saved, survivors = work / "mutable-classes", work / "mutants.json", work / "survivors.txt"
    places = bytecode.mutate(classes)
    for mutant in sample.named:
        if mutant.condition not in places:
            raise RuntimeError(f"there is no mutant {mutant}: the conditions are 1-{len(places)}")
    survivors.unlink(missing_ok=True)
    progress = Progress.load(saved, f"{suite.fingerprint()} {VERSION} {len(places)} {','.join(bytecode.sources)}")
    switch = Switch(work / "switch", len(places))
    outcomes = {}
    kind = ClientTrials if suite.role == "client" else BrokerTrials
    with closing(kind(suite, progress.baseline, switch, classes, work)) as trials:
        for api in suite.cases_by_api:
            if api not in progress.baseline.hits:
                print(f"baseline: {api}", file=sys.stderr)
                trials.add_to_baseline(api)
                progress.save(saved)
        pool = progress.baseline.mutants(list(places), sample.seed, sample.is_stuck)
        print(f"The cases trigger mutants of {len(pool)} of {len(places)} conditions.")
        for mutant in sample.named or pool[: sample.size]:
            if sample.named or str(mutant) not in progress.outcomes:
                progress.outcomes[str(mutant)] = trials.judge(mutant, timeout)
                progress.save(saved)
            outcomes[mutant] = progress.outcomes[str(mutant)]
            print(row(mutant, outcomes[mutant], places), flush=True)
    rows = [row(mutant, outcome, places) for mutant, outcome in outcomes.items() if outcome.result not in NOTICED]
    survivors.write_text("".join(f"{line}\n" for line in rows))
    print(f"{survivors} lists the survivors.")
    print(f"{len(outcomes) - len(rows)} of {len(outcomes)} noticed: {tally(outcome.result for outcome in outcomes.values())}")


def row(mutant: Mutant, outcome: Outcome, places: dict[int, str]) -> str:
    return "  ".join([f"{mutant!s:12}", f"{outcome.result:13}", places[mutant.condition], *outcome.cases[:1]])
