//! What an application has done in each situation.

use super::PeerSummary;
use super::success::is_judged;
use crate::words::{sign, word};
use base::rows::{Kind, Outcome, Role, Verdict};
use show::text::{counted, listed};

/// The worst comes first.
const DEEDS: [(Kind, &str); 5] = [
    (Kind::LosesInput, "loses records"),
    (Kind::KeepsEnding, "crashes for good"),
    (Kind::StopsWorking, "stops working"),
    (Kind::ReordersKey, "reorders records"),
    (Kind::RepeatsOutput, "repeats records"),
];

/// A row of the table on the page.
pub(crate) struct Line {
    pub name: String,
    pub word: String,
    pub sign: &'static str,
    pub detail: String,
}

pub(crate) fn lines(row: &PeerSummary) -> Vec<Line> {
    let line = |outcome: &Outcome| Line {
        name: outcome.case.rsplit('/').next().unwrap_or_default().to_owned(),
        word: word(outcome.verdict),
        sign: sign(outcome.verdict),
        detail: outcome.detail.clone().unwrap_or_default(),
    };
    row.outcomes().filter(|outcome| outcome.role == Role::App).map(line).collect()
}

/// The calm run on the broker of `--like` or `--broker`.
fn is_run_there(outcome: &Outcome) -> bool {
    outcome.case.ends_with("/runs-there")
}

/// How many situations have a verdict. A calm run is none.
fn played(row: &PeerSummary) -> usize {
    row.outcomes().filter(|one| is_judged(one) && !one.case.ends_with("/calm") && !is_run_there(one)).count()
}

/// `loses records in 2 of 9 situations, and repeats records in 3`.
pub(super) fn conduct(row: &PeerSummary) -> String {
    let all = if played(row) > 0 { counted(played(row), "situation") } else { "a calm run".to_owned() };
    let count =
        |kind: Kind| row.outcomes().filter(|one| one.symptom().is_some_and(|symptom| symptom.kind == kind)).count();
    let is_faulty = row.findings.iter().any(|finding| finding.is_violation());
    let mut parts = Vec::from_iter((!is_faulty).then(|| format!("has no fault in {all}")));
    for (kind, deed) in DEEDS.into_iter().filter(|(kind, _)| count(*kind) > 0) {
        let of_all = if parts.is_empty() { format!(" of {all}") } else { String::new() };
        parts.push(format!("{deed} in {}{of_all}", count(kind)));
    }
    let runs_there = row.outcomes().any(|one| is_run_there(one) && one.verdict == Verdict::Pass);
    parts.extend(runs_there.then(|| "runs on that broker".to_owned()));
    parts.extend((count(Kind::LacksNeed) > 0).then(|| "does not run on that broker".to_owned()));
    parts.extend((count(Kind::NoLongerJudged) > 0).then(|| "escapes a situation of its baseline".to_owned()));
    listed(&Vec::from_iter(parts.iter().map(String::as_str)), "and")
}
