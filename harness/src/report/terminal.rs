//! The terminal summary at the end of a run: each peer's result and its worst findings.

use std::collections::BTreeMap;

use super::areas::{self, Judged};
use super::diff::Diff;
use super::failure;
use super::findings::{self, Finding};
use super::matrix::{Matrix, Row};
use super::success::{self, Success};
use super::verdict::{name, skipped};
use super::words::sign;
use crate::rows::{CaseInfo, Level, Outcome, Results, Role, Verdict};
use show::text::{counted, visible_line};

/// How many findings of a peer are named.
const FINDINGS: usize = 3;
/// How many new findings are shown with their bytes, across all peers.
const SHOWN: usize = 3;

/// Formats the new findings with their bytes, then each peer's result and worst findings. The last line is the result of
/// the run. A finding is new if it is neither a known deviation nor in the baseline, and if `since` lists it as new.
/// One harness error is shown in the same way.
///
/// Colours are ANSI escapes. Print through `anstream`, which strips them when the output does not support them.
pub fn summary(results: &Results, cases: &BTreeMap<String, CaseInfo>, since: Option<&Diff>) -> String {
    let matrix = Matrix::of(results);
    let mut text = String::new();
    let (shown, more) = shown(&matrix, since);
    for (row, one) in shown {
        let shown = failure::text(one, cases.get(&one.case), &row.replay(one));
        text += &format!("{} {}: {shown}\n", paint(one.verdict), name(row));
    }
    if more > 0 {
        let has_baseline = since.is_some() || results.outcomes.iter().any(|outcome| outcome.in_baseline);
        let what = if has_baseline { "more new finding" } else { "more finding" };
        text += &format!("{} with their bytes: see the report\n\n", counted(more, what));
    }
    let (ran, missing): (Vec<&Row>, Vec<&Row>) = matrix.rows().partition(|row| row.ran());
    for row in ran {
        let success = success::of_peer(row);
        text += &verdict_on(row, &success);
        if row.peer.certified && row.peer.role == Role::Broker {
            areas::shown(row, &success).iter().for_each(|area| text += &in_area(area));
        }
        if row.peer.certified {
            text += &skipped(row);
        }
    }
    for row in missing {
        text += &format!("{} {} did not run: {}\n", paint(Verdict::NotRun), name(row), visible_line(row.why()));
    }
    if text.contains(sign(Verdict::Differs)) && results.run.level == Level::Must {
        let sign = sign(Verdict::Differs);
        text += &format!("\n{sign} is not a failure: it violates no `must`. Use --level to make it fail.\n");
    }
    let notes = super::void::sentence(&matrix).into_iter().chain(success::unselected_messages(&matrix));
    text.extend(notes.map(|note| format!("\n{note}\n")));
    if results.run.partial {
        text += "\nThe run was interrupted: the remaining cases were not judged.\n";
    }
    text + &format!("result: {}\n", success::of(&matrix))
}

/// The ids of the cases whose text [`summary`] shows.
pub fn shown_cases(results: &Results) -> Vec<&str> {
    shown(&Matrix::of(results), None).0.into_iter().map(|(_, outcome)| &*outcome.case).collect()
}

/// Returns the outcomes that are shown with their bytes, and the number of new findings that are not.
fn shown<'m, 'a>(matrix: &'m Matrix<'a>, since: Option<&Diff>) -> (Vec<(&'m Row<'a>, &'a Outcome)>, usize) {
    let is_new = |outcome: &&Outcome| {
        outcome.verdict == Verdict::Fail && !outcome.in_baseline && since.is_none_or(|diff| diff.is_new(outcome))
    };
    let (mut fresh, mut broken) = (Vec::new(), None);
    for row in matrix.rows() {
        fresh.extend(findings::among(row.outcomes().filter(is_new)).iter().map(|finding| (row, finding.one())));
        let errors = findings::among(row.outcomes().filter(|outcome| outcome.verdict == Verdict::HarnessError));
        broken = broken.or(errors.first().map(|error| (row, error.one())));
    }
    let more = fresh.len().saturating_sub(SHOWN);
    (fresh.into_iter().take(SHOWN).chain(broken).collect(), more)
}

/// A line such as `✗ librdkafka 2.16.0 (client): 2 findings (2 fail) in 206 checks, 9 APIs judged`, followed by the
/// worst findings.
fn verdict_on(row: &Row, success: &Success) -> String {
    let findings = findings::of(row);
    let worst = success.shown(findings::worst(row, &findings));
    let mut text = format!("{} {}: {}\n", paint(worst), name(row), success.headline);
    let listed = findings::listed(&findings, FINDINGS);
    for finding in &listed {
        text += &format!("    {} {}\n", sign(finding.one().verdict), finding.sentence());
    }
    if findings.len() > listed.len() {
        text += &format!("    and {}: see the report\n", counted(findings.len() - listed.len(), "more finding"));
    }
    match (row.given_up(), &success.incomplete) {
        (Some(why), _) => text + &format!("    Incomplete: {}\n", visible_line(why)),
        // The last line of the summary gives only one reason.
        (None, Some(why)) if !row.peer.certified && !row.run.partial => text + &format!("    Incomplete: {why}\n"),
        _ => text,
    }
}

/// A line such as `✓ Write records: works`. If there is a finding, adds who is affected and the remedy.
fn in_area(judged: &Judged) -> String {
    let line = format!("    {} {}: {}\n", paint(judged.worst), judged.area.name, judged.sentence());
    let declared = findings::listed(&judged.findings, 0).into_iter().map(Finding::sentence);
    declared.chain(judged.advice()).fold(line, |text, more| format!("{text}        {more}\n"))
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
