"""What the cases do on a healthy broker or client, and which mutants that allows."""

import random
from dataclasses import dataclass, field

from .suite import Verdicts
from .switch import Hits, Mode, Mutant


@dataclass
class Baseline:
    verdicts: Verdicts = field(default_factory=dict)
    # The conditions that the cases of each API run.
    hits: dict[str, dict[int, Hits]] = field(default_factory=dict)

    def mutants(self, conditions: list[int], seed: int, is_stuck: bool) -> list[Mutant]:
        """Returns all mutants that the cases trigger, in the order of the seed."""
        mutants = []
        # The shuffle includes the conditions that never ran, so most of a sample stays when the suite grows.
        for condition in random.Random(f"{seed} {is_stuck}").sample(conditions, len(conditions)):
            counts = [hits[condition] for hits in self.hits.values() if condition in hits]
            stayed, jumped = sum(count.stayed for count in counts), sum(count.jumped for count in counts)
            if is_stuck and stayed and jumped:
                mutants.append(Mutant(condition, Mode.ALWAYS if jumped > stayed else Mode.NEVER))
            elif not is_stuck and counts:
                mutants.append(Mutant(condition, Mode.NEGATED))
        return mutants

    def apis_triggering(self, mutant: Mutant) -> list[str]:
        """Returns the APIs whose cases trigger the mutant. The first has the most triggers for each case."""

        def density(api: str) -> float:
            cases = sum(case.split("/")[1] == api for case in self.verdicts)
            return mutant.triggers(self.hits[api]) / max(cases, 1)

        return sorted(filter(density, self.hits), key=density, reverse=True)

    def changed_to(self, verdict: str, verdicts: Verdicts) -> list[str]:
        """Returns the cases that have this verdict now, and had another acceptable one without a mutant."""
        before = {"pass", "variant", "differs"} - {verdict}
        return [case for case, now in verdicts.items() if now == verdict and self.verdicts.get(case) in before]
