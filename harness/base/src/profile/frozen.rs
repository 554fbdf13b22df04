//! What an edition freezes beside its ids: its invariants, and the requests of its checks. `frozen.toml` in its folder has both.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::{Claim, Edition};
use crate::case::bundled;
use crate::rows::{Level, Outcome, Results, Role, Run, Verdict};

/// The part of the file that decides verdicts. Tests read the rest.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Frozen {
    invariants: BTreeMap<String, Level>,
}

impl Frozen {
    pub fn of(edition: &str) -> Frozen {
        // A new draft has no file until `tools/freeze-edition` has run.
        match bundled::text(&format!("profiles/{edition}/frozen.toml")) {
            "" => Frozen::default(),
            text => toml::from_str(text).unwrap_or_else(|error| unreachable!("it is tested: {error}")),
        }
    }
}

impl Edition {
    /// Whether a broker that breaks this invariant is not conformant.
    fn demands(&self, invariant: &str) -> bool {
        self.frozen.invariants.get(invariant) == Some(&Level::Must)
            || self.errata.iter().any(|erratum| erratum.adds.iter().any(|name| name == invariant))
    }

    /// The invariant that an outcome breaks, if it became a `must` only after this edition.
    pub fn later_invariant<'o>(&self, outcome: &'o Outcome) -> Option<&'o str> {
        outcome.broken_must_invariant().filter(|name| !self.demands(name))
    }

    /// The number of frozen editions that have a broker's check, but do not demand this invariant. A check reports the broken
    /// invariant with the lowest number, so that a later one cannot hide it.
    pub fn count_without(invariant: &str, check: &str) -> usize {
        let lacks = |edition: &&Edition| {
            !edition.demands(invariant) && edition.with_check(Role::Broker, check).next().is_some()
        };
        Edition::all().iter().filter(|edition| !edition.is_draft()).filter(lacks).count()
    }
}

/// Lets a later invariant count as a `should` does, if `run` asks for profiles.
pub fn tolerate_later_invariants(results: &mut Results, run: &Run) {
    let Some(Ok(claim)) = Claim::of_run(run, Role::Broker).filter(|_| run.level == Level::Must) else { return };
    for outcome in &mut results.outcomes {
        if outcome.verdict == Verdict::Fail && claim.edition.later_invariant(outcome).is_some() {
            outcome.verdict = Verdict::Differs;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_editions_that_have_a_check_rank_its_invariants() {
        let ranks = |check| ["value-is-present", "not-written-yet"].map(|name| Edition::count_without(name, check));
        let frozen = Edition::all().iter().filter(|edition| !edition.is_draft()).count();
        assert_eq!(["broker/fetch/v11/at-the-end", "broker/fetch/v11/mine"].map(ranks), [[0, frozen], [0, 0]]);
    }
}
