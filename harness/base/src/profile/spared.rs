//! Decides which checks a run may leave out, because a newer version of their case stands for them.

use std::collections::HashMap;

use super::{Check, Profile};
use crate::rows::{CheckId, Outcome, Reason};

/// For each case that may stand for its older versions: the newest at which it has a verdict.
pub(super) struct Spared<'o>(HashMap<(&'o str, &'o str), i16>);

impl<'o> Spared<'o> {
    /// `outcomes_of` gives those of a check, and `has_verdict` says whether one passes or breaks a `must`.
    pub fn in_profile(
        profile: &Profile,
        outcomes_of: impl Fn(&Check) -> Vec<&'o Outcome>,
        has_verdict: impl Fn(&Outcome) -> bool,
    ) -> Spared<'o> {
        let mut newest = HashMap::new();
        let spare = profile.checks().iter().filter(|check| check.is_spare).flat_map(&outcomes_of);
        for id in spare.filter(|outcome| has_verdict(outcome)).filter_map(Outcome::listed) {
            let version = newest.entry((id.subject, id.name)).or_insert(id.version.0);
            *version = id.version.0.max(*version);
        }
        // A check in settings leaves a fault to the plain check of its version.
        let all = profile.checks().iter().flat_map(&outcomes_of);
        for id in all.filter(|outcome| outcome.reason() == Some(Reason::BaseFailed)).filter_map(Outcome::listed) {
            newest.remove(&(id.subject, id.name));
        }
        Spared(newest)
    }

    pub fn has(&self, check: &Check) -> bool {
        let is_older = |id: CheckId| self.0.get(&(id.subject, id.name)).is_some_and(|newest| id.version.0 < *newest);
        check.is_spare && CheckId::parse(&check.id).is_some_and(is_older)
    }
}
