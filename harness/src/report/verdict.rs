//! The end of `certify`: what was skipped, the verdict in one sentence, and the command to run next.

use std::collections::BTreeMap;

use super::advice::effect;
use super::findings::{self, Finding};
use super::matrix::Row;
use super::words::{self, word};
use super::{areas, success};
use crate::rows::{Outcome, Role, Verdict, kept};
use show::text::{counted, visible_line};

/// How many reasons for skipped checks are listed.
const REASONS: usize = 8;
/// How many effects a verdict names.
const EFFECTS: usize = 3;
/// How much of a peer's or an owner's text is shown, in bytes.
const SHOWN: usize = 300;

/// `librdkafka 2.16.0 (client)`, or `the broker at 127.0.0.1:9092`.
pub fn name(row: &Row) -> String {
    let peer = visible_line(&row.peer.peer);
    let name = peer.strip_suffix("@unknown").unwrap_or(&peer).replacen('@', " ", 1);
    let address = row.peer.options.iter().find(|option| !option.starts_with('-'));
    match address
        .filter(|_| row.peer.certified && row.peer.role == Role::Broker)
        .map(|address| kept(visible_line(address), SHOWN))
    {
        Some(address) if name == "broker" => format!("the broker at {address}"),
        Some(address) => format!("{name} at {address}"),
        None => format!("{name} ({})", word(row.peer.role)),
    }
}

/// Lists the checks that did not run, by reason. Each check counts once.
pub fn skipped(row: &Row) -> String {
    let mut reasons: BTreeMap<&str, usize> = BTreeMap::new();
    for outcome in row.outcomes().filter(|outcome| outcome.verdict == Verdict::NotRun) {
        *reasons.entry(outcome.detail.as_deref().unwrap_or("no reason is given")).or_default() += 1;
    }
    let mut reasons = Vec::from_iter(reasons);
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let sum = |reasons: &[(&str, usize)]| reasons.iter().map(|(_, count)| count).sum::<usize>();
    let (listed, rest) = reasons.split_at(reasons.len().min(REASONS));
    let lines = listed.iter().map(|(why, count)| format!("{count:8}  {}\n", kept(visible_line(why), SHOWN)));
    let rest = (!rest.is_empty()).then(|| format!("{:8}  for other reasons: see the report\n", sum(rest)));
    let title = (!reasons.is_empty()).then(|| format!("\n{} did not run:\n", counted(sum(&reasons), "check")));
    title.into_iter().chain(lines).chain(rest).collect()
}

/// Says who was judged, how much of it, and what breaks for its users.
pub fn sentence(row: &Row) -> String {
    let findings = findings::of(row);
    let what = |finding: &Finding| effect(finding.one()).unwrap_or_default();
    let mut broken: Vec<String> = Vec::new();
    for area in if row.peer.role == Role::Broker { areas::of(row) } else { Vec::new() } {
        let name = &area.area.name;
        match (area.findings.iter().find(|finding| finding.is_violation()), area.broken_needs.first()) {
            (Some(finding), _) => broken.push(format!("\"{name}\" (it {})", what(finding))),
            (None, Some(need)) => broken.push(format!("\"{name}\" (it needs \"{need}\")")),
            (None, None) => {}
        }
    }
    // The faults that no area above stands for.
    let is_outside = |outcome: &&Outcome| row.peer.role != Role::Broker || areas::area_of(outcome).is_none();
    let mut effects: Vec<String> = Vec::new();
    for finding in findings::among(row.outcomes().filter(is_outside)).iter().filter(|finding| finding.is_violation()) {
        let (what, api) = (what(finding), visible_line(&finding.one().api));
        if !effects.iter().any(|known| known.starts_with(&what)) {
            effects.push(if what.ends_with(&*api) { what } else { format!("{what} ({api})") });
        }
    }
    effects.truncate(EFFECTS);
    let is_broken = !broken.is_empty() || !effects.is_empty();
    let doubts =
        findings.iter().filter(|finding| !finding.is_violation() && finding.one().verdict != Verdict::Differs).count();
    let incomplete = success::of_peer(row).incomplete.is_some();
    let state = match () {
        () if is_broken && effects.is_empty() => format!("is broken in {}", listed(broken)),
        () if is_broken && broken.is_empty() => format!("is broken: it {}", listed(effects)),
        () if is_broken => format!("is broken in {}, and it also {}", listed(broken), listed(effects)),
        () if incomplete => "has no verdict, because the run is incomplete".to_owned(),
        () if doubts > 0 => format!(
            "has no proven fault, but {} in doubt",
            counted(doubts, "finding") + if doubts == 1 { " is" } else { " are" }
        ),
        () if findings.is_empty() => "breaks nothing that was judged".to_owned(),
        () => format!("breaks nothing that was judged, and has {}", counted(findings.len(), "tolerable difference")),
    };
    let rest = if is_broken && incomplete { "; the run is incomplete, so more may be broken" } else { "" };
    format!("With {}, {} {state}{rest}.", success::scope(row), name(row))
}

fn listed(mut parts: Vec<String>) -> String {
    let last = parts.pop().unwrap_or_default();
    if parts.is_empty() { last } else { format!("{} and {last}", parts.join(", ")) }
}

/// The one command to run next, and its purpose. `more` is the consent that would let the suite judge more.
pub fn next(row: &Row, more: Option<&str>) -> String {
    let (program, findings) = (row.run.program(), findings::of(row));
    let is_new = |finding: &&Finding| finding.one().is_new_failure() || finding.one().verdict == Verdict::HarnessError;
    let (command, why) = match (findings.iter().find(is_new), more) {
        (Some(worst), _) => (row.replay(worst.one()), "repeats the worst finding"),
        _ if success::of_peer(row).incomplete.is_some() => (words::certify(&program, &row.peer, ""), "tries again"),
        (None, Some(option)) => {
            (format!("{} {option}", words::certify(&program, &row.peer, "")), "judges more; only on a test broker")
        }
        (None, None) if row.peer.role == Role::Broker => {
            (words::certify(&program, &row.peer, "--bundle report.zip"), "packs a report to share")
        }
        (None, None) => {
            let adapter = crate::rows::Peer {
                options: row.peer.options.iter().filter(|option| option.starts_with("-- ")).cloned().collect(),
                ..row.peer.clone().into_owned()
            };
            (words::command(&program, "fuzz", &adapter, ""), "looks for faults that no case has")
        }
    };
    format!("{}  # {why}", visible_line(&command))
}
