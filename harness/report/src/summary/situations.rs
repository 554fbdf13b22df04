//! What an application has done in each situation.

use super::PeerSummary;
use super::success::is_judged;
use crate::words::{sign, word};
use base::rows::{Kind, Outcome, Role};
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

/// `loses records in 2 of 9 situations, and repeats records in 3`.
pub(super) fn conduct(row: &PeerSummary) -> String {
    let all = counted(row.outcomes().filter(|outcome| is_judged(outcome)).count(), "situation");
    let count =
        |kind: Kind| row.outcomes().filter(|one| one.symptom().is_some_and(|symptom| symptom.kind == kind)).count();
    let is_faulty = row.findings.iter().any(|finding| finding.is_violation());
    let mut parts = Vec::from_iter((!is_faulty).then(|| format!("has no fault in {all}")));
    for (kind, deed) in DEEDS.into_iter().filter(|(kind, _)| count(*kind) > 0) {
        let of_all = if parts.is_empty() { format!(" of {all}") } else { String::new() };
        parts.push(format!("{deed} in {}{of_all}", count(kind)));
    }
    parts.extend((count(Kind::LacksNeed) > 0).then(|| "does not run on that broker".to_owned()));
    parts.extend((count(Kind::NoLongerJudged) > 0).then(|| "escapes a situation of its baseline".to_owned()));
    listed(&Vec::from_iter(parts.iter().map(String::as_str)), "and")
}
