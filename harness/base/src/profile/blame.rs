//! Lets one fault of a broker cost one profile.
//!
//! Cases of many profiles create a topic, write a batch or join a group, so one fault can fail them all. It counts against
//! the first profile with a check that tests the faulty request itself. In the others, its checks are *not shown*.
//! So is a check that needs a rule which the broker breaks in another profile: a broker that keeps no producer epoch at all
//! cannot show whether it keeps one when a topic grows.
//! A failure moves only to a check of the run that needs no broken rule itself, so no fault is lost.

use super::{Profile, Rule};
use crate::rows::{Cause, Outcome};

/// The profile that answers for each fault of a run.
#[derive(Default)]
pub(super) struct Blame<'o> {
    /// In the order of the profiles.
    faults: Vec<Fault<'o>>,
}

/// A failed check that tests the faulty request itself.
#[derive(Clone, Copy)]
struct Fault<'o> {
    profile: &'static Profile,
    outcome: &'o Outcome,
    rule: Option<&'static Rule>,
}

/// A race strikes any request of its API, in a step or in the setup.
fn race(outcome: &Outcome) -> Option<(&str, Option<&str>)> {
    outcome.race()?;
    Some((outcome.failed_api(), outcome.symptom()?.value.as_deref()))
}

impl Fault<'_> {
    fn is_in_the_way_of(&self, profile: &Profile, outcome: &Outcome) -> bool {
        self.profile.name != profile.name && self.rule.is_some_and(|rule| rule.is_needed_by(outcome))
    }

    /// `rule` is the one that the violation breaks.
    fn is_same_as(&self, violation: &Outcome, rule: Option<&Rule>) -> bool {
        if self.outcome.race().is_some() || violation.race().is_some() {
            return race(self.outcome) == race(violation);
        }
        // The rule of a case says nothing about its helping steps, so those have to fail in the same way.
        let is_alike = || match violation.blames_helper() {
            true => Cause::of(self.outcome) == Cause::of(violation),
            false => rule.zip(self.rule).is_some_and(|(one, other)| one.id == other.id),
        };
        self.outcome.api == violation.column().0 && is_alike()
    }
}

impl<'o> Blame<'o> {
    /// Takes the violations of all profiles in their order, which starts with `core`.
    pub fn of(violations: impl Iterator<Item = (&'static Profile, &'o Outcome)>) -> Blame<'o> {
        let own = violations.filter(|(_, outcome)| !outcome.blames_helper() || outcome.race().is_some());
        let all =
            Vec::from_iter(own.map(|(profile, outcome)| Fault { profile, outcome, rule: Rule::of_outcome(outcome) }));
        let is_shown = |fault: &&Fault| !all.iter().any(|other| other.is_in_the_way_of(fault.profile, fault.outcome));
        Blame { faults: all.iter().filter(is_shown).copied().collect() }
    }

    /// The other profile that answers for a violation in `profile`.
    pub fn other_than(&self, profile: &Profile, violation: &Outcome) -> Option<&'static Profile> {
        if let Some(needed) = self.faults.iter().find(|fault| fault.is_in_the_way_of(profile, violation)) {
            return Some(needed.profile);
        }
        let rule = Rule::of_outcome(violation);
        let first = self.faults.iter().find(|fault| fault.is_same_as(violation, rule))?;
        // Two profiles may share a check on purpose.
        let has_it = |fault: &Fault| fault.profile.name == first.profile.name && std::ptr::eq(fault.outcome, violation);
        (first.profile.name != profile.name && !self.faults.iter().any(has_it)).then_some(first.profile)
    }
}
