//! How a peer stands in the rules of profiles: which are broken, which are kept, and which the run does not show.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::findings::Finding;
use base::profile::{Rule, Standing};
use base::rows::{Conformance, Outcome};

/// Counts rules. The profiles of codecs have none, and count checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Score {
    /// The findings that keep the peer from the profile.
    pub faults: usize,
    pub broken: usize,
    pub kept: usize,
    pub not_shown: usize,
    pub counts: Unit,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Unit {
    #[default]
    Rules,
    Checks,
}

impl fmt::Display for Score {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Score { broken, kept, not_shown, .. } = self;
        match self.counts {
            Unit::Rules => write!(f, "Rules: {broken} broken, {kept} kept, {not_shown} not shown"),
            Unit::Checks => write!(f, "Checks: {broken} failed, {kept} passed, {not_shown} not shown"),
        }
    }
}

/// The worst comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Keeping {
    /// No check of it has passed: they are for versions or optional features that the peer lacks, or only differ.
    Untried,
    Kept,
    /// A check has no verdict, or another fault is in its way.
    Open,
    Broken,
}

/// For each rule by its id: the result, and a check that breaks it.
pub(crate) type Keepings<'o> = BTreeMap<&'static str, (Keeping, Option<&'o Outcome>)>;

/// The results in the rules of these profiles, and in each other rule that a finding in them breaks.
pub(crate) fn keepings<'o>(standings: &[&Standing<'o>], findings: &[Finding<'o>]) -> Keepings<'o> {
    let mut keepings = Keepings::new();
    for standing in standings.iter().filter(|one| is_judged(one)) {
        for (rule, keeping) in of_checks(standing) {
            let (worst, _) = keepings.entry(&rule.id).or_insert((keeping, None));
            *worst = keeping.max(*worst);
        }
    }
    for finding in in_the_way(standings, findings) {
        if let Some(rule) = finding.rule() {
            let (worst, example) = keepings.entry(&rule.id).or_insert((Keeping::Broken, None));
            (*worst, *example) = (Keeping::Broken, example.or(Some(finding.one())));
        }
    }
    keepings
}

/// The findings that have a check which one of these profiles does not tolerate.
pub(crate) fn in_the_way<'f, 'o>(standings: &[&Standing<'o>], findings: &'f [Finding<'o>]) -> Vec<&'f Finding<'o>> {
    let judged = standings.iter().filter(|one| is_judged(one));
    let violations = BTreeSet::from_iter(judged.flat_map(|one| &one.violations).map(|one| std::ptr::from_ref(*one)));
    let is_violation = |outcome: &&Outcome| violations.contains(&std::ptr::from_ref(*outcome));
    findings.iter().filter(|finding| finding.outcomes.iter().any(is_violation)).collect()
}

fn is_judged(standing: &Standing) -> bool {
    standing.was_tried() && !standing.conformance().is_absent()
}

/// The rule of each check that has one, and what the check says about it. Only a finding breaks a rule.
fn of_checks(standing: &Standing) -> impl Iterator<Item = (&'static Rule, Keeping)> {
    let (passed, open) = (ids(&standing.passed), unmet(standing));
    standing.profile.checks_with_rules().filter_map(move |(check, rule)| {
        let keeping = match &*check.id {
            id if open.contains(id) => Keeping::Open,
            id if passed.contains(id) => Keeping::Kept,
            _ => Keeping::Untried,
        };
        Some((rule?, keeping))
    })
}

fn ids<'o>(outcomes: &[&'o Outcome]) -> BTreeSet<&'o str> {
    outcomes.iter().map(|outcome| &*outcome.case).collect()
}

/// The ids of the checks that keep the peer from the profile.
fn unmet<'s>(standing: &'s Standing) -> BTreeSet<&'s str> {
    let open = standing.gaps.values().flatten().chain(&standing.lacking).copied();
    ids(&standing.violations).into_iter().chain(open).collect()
}

impl Score {
    /// The score in these profiles together. `None` if the run has judged none of them.
    pub(crate) fn of<'o>(standings: &[&Standing<'o>], findings: &[Finding<'o>]) -> Option<Score> {
        let judged = Vec::from_iter(standings.iter().copied().filter(|one| is_judged(one)));
        let faults = in_the_way(&judged, findings);
        let keepings = keepings(&judged, findings);
        if judged.first()?.profile.checks_with_rules().all(|(_, rule)| rule.is_none()) {
            return Some(Score { faults: faults.len(), ..Score::of_checks(&judged) });
        }
        let count = |keeping| keepings.values().filter(|(own, _)| *own == keeping).count();
        // A finding that names no rule, as a severe one, still breaks that of its case.
        let unnamed = faults.iter().filter(|fault| fault.rule().is_none());
        let unnamed = unnamed.filter_map(|fault| Some(&*Rule::of_its_case(fault.one())?.id));
        let is_open = |id: &&str| keepings.get(id).is_some_and(|(keeping, _)| *keeping == Keeping::Open);
        let broken = count(Keeping::Broken) + BTreeSet::from_iter(unnamed.filter(is_open)).len();
        let kept = count(Keeping::Kept);
        Some(Score {
            faults: faults.len(),
            broken,
            kept,
            not_shown: keepings.len() - broken - kept,
            counts: Unit::Rules,
        })
    }

    fn of_checks(standings: &[&Standing]) -> Score {
        let (mut all, mut failed, mut open, mut passed) =
            <(BTreeSet<_>, BTreeSet<_>, BTreeSet<_>, BTreeSet<_>)>::default();
        for standing in standings {
            all.extend(standing.profile.checks().iter().map(|check| &*check.id));
            failed.extend(ids(&standing.violations));
            open.extend(unmet(standing));
            passed.extend(ids(&standing.passed));
        }
        let (broken, kept) = (failed.len(), passed.difference(&open).count());
        Score { faults: 0, broken, kept, not_shown: all.len() - broken - kept, counts: Unit::Checks }
    }

    pub fn all(&self) -> usize {
        self.broken + self.kept + self.not_shown
    }
}

/// What a table says beside the result in one profile: its score, or why a count would mislead.
pub(crate) fn nearness<'o>(standing: &Standing<'o>, findings: &[Finding<'o>]) -> Result<Score, &'static str> {
    let score = Score::of(&[standing], findings).ok_or("")?;
    match standing.conformance() {
        // A count would hold the checks that the run left out against the peer.
        _ if !standing.is_whole() => Err("run in part"),
        Conformance::NotConformant if unmet(standing).is_empty() => Err("a version is missing"),
        Conformance::Incomplete if unmet(standing).is_empty() => Err("run in part"),
        _ => Ok(score),
    }
}
