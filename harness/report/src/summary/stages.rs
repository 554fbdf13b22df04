//! How far a broker has come through the chapters of the specification.

use std::collections::BTreeMap;

use serde::Serialize;

use super::matrix::Row;
use crate::findings::Finding;
use base::profile::{Rule, Stage};
use base::rows::{Role, Verdict};

/// A run with fewer stages is about some cases, and not about a broker's progress.
const FEWEST: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Progress {
    Passed,
    Failed,
    /// No check has passed, a fault of another stage is in the way, or the run has ended before.
    Open,
}

#[derive(Serialize)]
pub(crate) struct Reached {
    pub name: String,
    pub chapter: u8,
    pub result: Progress,
}

/// Only for the broker of a user.
pub(crate) fn of(row: &Row, findings: &[Finding]) -> Vec<Reached> {
    if row.peer.role != Role::Broker || !row.peer.certified {
        return Vec::new();
    }
    // For each stage: whether a check has passed, and whether one has failed.
    let mut seen: BTreeMap<Stage, (bool, bool)> = BTreeMap::new();
    for outcome in row.outcomes().filter(|one| !one.is_of_load() && one.verdict != Verdict::NotRun) {
        let (passes, fails) = seen.entry(Stage::of(&outcome.api, Rule::of_its_case(outcome))).or_default();
        *passes |= matches!(outcome.verdict, Verdict::Pass | Verdict::Variant);
        *fails |= matches!(outcome.verdict, Verdict::Fail | Verdict::Known);
    }
    let failed = Vec::from_iter(findings.iter().filter(|finding| finding.is_fault()).filter_map(Finding::stage));
    // A run that has ended early still shows what is to come.
    let claimed = base::profile::Claim::of_run(row.run, Role::Broker).and_then(Result::ok).filter(|_| row.run.partial);
    let apis = claimed.iter().flat_map(|claim| &claim.profiles).flat_map(|(profile, _)| profile.versions.keys());
    for stage in apis.map(|api| Stage::of(api, None)).chain(failed.iter().copied()) {
        seen.entry(stage).or_default();
    }
    let is_unreached = |stage| row.run.partial && failed.iter().min().is_none_or(|first| stage > *first);
    let reached = |(stage, (passes, fails)): (Stage, (bool, bool))| {
        let result = match () {
            () if failed.contains(&stage) => Progress::Failed,
            () if !passes || fails || is_unreached(stage) => Progress::Open,
            () => Progress::Passed,
        };
        Reached { name: stage.name(), chapter: stage.chapter(), result }
    };
    if seen.len() < FEWEST { Vec::new() } else { seen.into_iter().map(reached).collect() }
}
