//! The terminal summary at the end of a run: each peer's result and its worst findings.

use std::collections::BTreeMap;

use super::areas::{self, Judged};
use super::diff::Diff;
use super::failure;
use super::findings::{self, Finding};
use super::matrix::{Counts, Matrix, Row};
use super::words::{sign, word};
use crate::rows::{CaseInfo, Level, Results, Role, Verdict};
use show::text::{counted, visible_line};

/// How many findings of a peer are named.
const FINDINGS: usize = 3;
/// How many new findings are shown with their bytes, across all peers.
const SHOWN: usize = 3;

/// Formats the new findings with their bytes, then each peer's result and worst findings. A finding is new if it is not
/// a known deviation and, given a baseline, if `since` lists it as new. One harness error is shown in the same way.
///
/// Colours are ANSI escapes. Print through `anstream`, which strips them when the output does not support them.
pub fn summary(results: &Results, cases: &BTreeMap<String, CaseInfo>, since: Option<&Diff>) -> String {
    let is_old =
        |finding: &Finding| since.is_some_and(|diff| !finding.outcomes.iter().any(|outcome| diff.is_new(outcome)));
    let matrix = Matrix::of(results);
    let (ran, missing): (Vec<&Row>, Vec<&Row>) = matrix.rows().partition(|row| row.ran());
    let (mut verdicts, mut fresh, mut broken) = (String::new(), Vec::new(), None);
    for row in ran {
        let findings = findings::of(row);
        verdicts += &verdict_on(row, &findings, &is_old);
        if row.peer.certified && row.peer.role == Role::Broker {
            areas::of(row).iter().for_each(|area| verdicts += &in_area(area));
        }
        let error = findings.iter().map(Finding::one).find(|one| one.verdict == Verdict::HarnessError);
        broken = broken.or(error.map(|one| (row, one)));
        let new = findings.into_iter().filter(|finding| finding.one().verdict == Verdict::Fail && !is_old(finding));
        fresh.extend(new.map(|finding| (row, finding)));
    }
    for row in missing {
        verdicts += &format!("{} {} did not run: {}\n", paint(Verdict::NotRun), name(row), visible_line(row.why()));
    }
    let mut text = String::new();
    for (row, one) in fresh.iter().take(SHOWN).map(|(row, finding)| (*row, finding.one())).chain(broken) {
        let shown = failure::text(one, cases.get(&one.case), &row.replay(one));
        text += &format!("{} {}: {shown}\n", paint(one.verdict), name(row));
    }
    if fresh.len() > SHOWN {
        let new = if since.is_some() { " new" } else { "" };
        text += &format!(
            "{} with their bytes: see the report\n\n",
            counted(fresh.len() - SHOWN, &format!("more{new} finding"))
        );
    }
    text += &verdicts;
    let has = |verdict| results.outcomes.iter().any(|outcome| outcome.verdict == verdict);
    if has(Verdict::Differs) && results.run.level == Level::Must {
        let sign = sign(Verdict::Differs);
        text += &format!("\n{sign} is not a failure: it violates no `must`. Use --level to make it fail.\n");
    }
    text.extend(super::void::sentence(&matrix).map(|void| format!("\n{void}\n")));
    if results.run.partial {
        text += "\nThe run was interrupted: the remaining cases were not judged.\n";
    }
    text
}

/// A line such as `✗ librdkafka 2.16.0 (client): 204 of 206 checks pass`, followed by the worst findings.
fn verdict_on(row: &Row, findings: &[Finding], is_old: &dyn Fn(&Finding) -> bool) -> String {
    let counts = Counts::of(row.outcomes());
    let (right, all) = (counts.right(), counts.claimed());
    let worst = findings::worst(row, findings);
    let passing = match (right, all) {
        (_, 0) => "nothing was judged".to_owned(),
        (1, 1) => "the only check passes".to_owned(),
        _ if right == all => format!("all {all} checks pass"),
        _ => format!("{right} of {all} checks pass"),
    };
    let mut text = format!("{} {}: {passing}\n", paint(worst), name(row));
    let listed = findings::listed(findings, FINDINGS);
    for finding in &listed {
        let verdict = finding.one().verdict;
        let since = if verdict == Verdict::Fail && is_old(finding) { ", as in the baseline" } else { "" };
        text += &format!("    {} {}{since}\n", sign(verdict), finding.sentence());
    }
    if findings.len() > listed.len() {
        text += &format!("    and {}: see the report\n", counted(findings.len() - listed.len(), "more finding"));
    }
    if let Some(why) = row.given_up() {
        text += &format!("    Stopped early: {}\n", visible_line(why));
    }
    text
}

/// A line such as `✓ Write records: works`. If there is a finding, adds who is affected and the remedy.
fn in_area(judged: &Judged) -> String {
    let line = format!("    {} {}: {}\n", paint(judged.worst), judged.area.name, judged.sentence());
    let declared = findings::listed(&judged.findings, 0).into_iter().map(Finding::sentence);
    declared.chain(judged.advice()).fold(line, |text, more| format!("{text}        {more}\n"))
}

/// `librdkafka 2.16.0 (client)`.
fn name(row: &Row) -> String {
    let peer = visible_line(&row.peer.peer);
    format!("{} ({})", peer.strip_suffix("@unknown").unwrap_or(&peer).replacen('@', " ", 1), word(row.peer.role))
}

/// The coloured symbol of a verdict.
fn paint(verdict: Verdict) -> String {
    let code = match verdict {
        Verdict::Pass => 32,
        Verdict::Fail | Verdict::Known | Verdict::UnexpectedPass | Verdict::HarnessError => 31,
        Verdict::Differs | Verdict::Flaky | Verdict::AdapterGap => 33,
        Verdict::Variant => 36,
        Verdict::Unsupported | Verdict::NotRun => 90,
    };
    format!("\x1b[{code}m{}\x1b[0m", sign(verdict))
}
