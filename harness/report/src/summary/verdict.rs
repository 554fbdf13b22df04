//! The end of a run: what was skipped, the verdict in one sentence, and the command to run next.

use std::collections::BTreeMap;

use super::profiles::{self, Claimed};
use super::state::State;
use super::success;
use super::{PeerSummary, Summary};
use crate::bundle::certificate::Product;
use crate::findings::{self, Finding};
use crate::names;
use crate::words::{self, word};
use base::profile::{Claim, Edition, Standing};
use base::rows::{Outcome, Role, Verdict, kept};
use show::text::{counted, visible_line};

/// How many reasons for skipped checks are listed.
const REASONS: usize = 8;
/// How much of a peer's or an owner's text is shown, in bytes.
const SHOWN: usize = 300;

/// `librdkafka 2.16.0 (client)`, `franz-go (client, kadm 1.20.0)` or `the broker at 127.0.0.1:9092`.
pub fn name(row: &PeerSummary) -> String {
    let peer = visible_line(&row.peer.peer);
    if names::of_bundled(&row.peer).is_some() {
        let (title, about) = names::heading(&row.peer);
        return format!("{title} ({}, {})", word(row.peer.role), visible_line(&about));
    }
    let name = match base::pattern::name_and_version(&peer) {
        (name, "" | "unknown") => name.to_owned(),
        (name, version) => format!("{name} {version}"),
    };
    let address = row.peer.options.iter().find(|option| !option.starts_with('-'));
    match address
        .filter(|_| row.peer.certified && row.peer.role == Role::Broker)
        .map(|address| kept(visible_line(address), SHOWN))
    {
        Some(address) if name == "broker" => format!("the broker at {address}"),
        Some(address) => format!("{name} at {address}"),
        None if name == "broker" && row.peer.role == Role::Broker => "the broker".to_owned(),
        None if row.peer.role == Role::App => {
            if name == "application" {
                "The application".to_owned()
            } else {
                name
            }
        }
        None => format!("{name} ({})", word(row.peer.role)),
    }
}

/// Lists the checks that did not run, by reason. Each check counts once.
pub fn skipped(row: &PeerSummary) -> String {
    skipped_for(row, REASONS)
}

/// Like [`skipped`], with so many reasons.
pub(crate) fn skipped_for(row: &PeerSummary, most: usize) -> String {
    let mut reasons: BTreeMap<&str, usize> = BTreeMap::new();
    for outcome in row.outcomes().filter(|outcome| outcome.verdict == Verdict::NotRun) {
        *reasons.entry(outcome.detail.as_deref().unwrap_or("no reason is given")).or_default() += 1;
    }
    let mut reasons = Vec::from_iter(reasons);
    reasons.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let sum = |reasons: &[(&str, usize)]| reasons.iter().map(|(_, count)| count).sum::<usize>();
    let (listed, rest) = reasons.split_at(reasons.len().min(most));
    let lines = listed.iter().map(|(why, count)| format!("{count:8}  {}\n", kept(visible_line(why), SHOWN)));
    let rest = (!rest.is_empty()).then(|| format!("{:8}  for other reasons: see the report\n", sum(rest)));
    let title = (!reasons.is_empty()).then(|| format!("\n{} did not run:\n", counted(sum(&reasons), "check")));
    title.into_iter().chain(lines).chain(rest).collect()
}

/// Says who was judged, and whether it is conformant. Without a profile, it counts the faults.
pub fn sentence(row: &PeerSummary) -> String {
    let (name, findings) = (name(row), &row.findings);
    if let Some(claimed) = &row.claimed {
        let score = row.score.map(|score| format!(" {score}.")).unwrap_or_default();
        return format!("{name} {}.{score}", in_profiles(claimed));
    }
    if let Some(claim) = profiles::withdrawn_claim(row.run) {
        return format!("{name} {claim}.");
    }
    let (faults, others): (Vec<&Finding>, _) = findings.iter().partition(|one| one.is_violation());
    let is_incomplete = row.success.incomplete.is_some();
    let judged = row.outcomes().filter(|outcome| success::is_judged(outcome)).count();
    if row.peer.role == Role::App && (!faults.is_empty() || !is_incomplete && judged > 0) {
        return format!("{name} {}.", super::situations::conduct(row));
    }
    let checks = counted(judged, "check");
    // A library may declare only a part of the protocol.
    let is_whole = row.peer.role == Role::Broker || row.outcomes().all(Outcome::is_of_load);
    let checks = if is_whole { checks } else { format!("{checks} ({})", success::scope(row)) };
    let is_robustness = faults.iter().all(|fault| fault.invalid_input().is_some());
    let state = match (&faults[..], &others[..]) {
        ([], _) if is_incomplete => return format!("{name} has no verdict, because the run is incomplete."),
        ([], []) if judged == 0 => return format!("{name} has no verdict, because nothing was judged."),
        ([], []) => format!("has no fault in {checks}"),
        ([], _) => format!("has no proven fault in {checks}, but {}", findings::tally(others.iter().copied())),
        _ if is_robustness => {
            format!("has {} in {checks}, only on invalid input", findings::tally(faults.iter().copied()))
        }
        _ => format!("has {} in {checks}", findings::tally(faults.iter().copied())),
    };
    format!("{name} {state}{}.", if is_incomplete { ", and the run is incomplete" } else { "" })
}

/// `is conformant to core and configs 2027.3, and is not conformant to acls`.
fn in_profiles(claimed: &Claimed) -> String {
    const VERBS: [(&str, &str); 6] = [
        ("conformant", "is conformant to"),
        ("not conformant", "is not conformant to"),
        ("fails at times", "fails at times in"),
        ("not offered", "does not offer"),
        ("not tested", "is not tested in"),
        ("incomplete", "has no verdict in"),
    ];
    let mut parts = Vec::new();
    for (result, verb) in VERBS {
        let has_it = |one: &&Standing| profiles::result(one).1.replace("not run", "incomplete") == result;
        let names = Vec::from_iter(claimed.demanded().filter(has_it).map(|one| &*one.profile.name));
        if !names.is_empty() {
            let edition = if parts.is_empty() { format!(" {}", claimed.claim.edition.name) } else { String::new() };
            parts.push(format!("{verb} {}{edition}", show::text::listed(&names, "and")));
        }
    }
    parts.join(", and ")
}

/// The verdict of a whole run. It says why a run with faults passes.
pub fn of_run(summary: &Summary) -> String {
    let rows = Vec::from_iter(summary.rows().filter(|row| row.ran()));
    let is_faulty =
        |row: &&&PeerSummary| row.outcomes().any(|outcome| matches!(outcome.verdict, Verdict::Fail | Verdict::Known));
    let (faulty, state) = (rows.iter().filter(is_faulty).count(), summary.success.state);
    let mut text = match rows[..] {
        [] => return "No implementation was judged.".to_owned(),
        [only] => sentence(only),
        _ if faulty == 0 => format!("None of {} has a fault.", counted(rows.len(), "implementation")),
        _ => format!("{faulty} of {} implementations {} faults.", rows.len(), if faulty == 1 { "has" } else { "have" }),
    };
    let outcomes = || rows.iter().flat_map(|row| row.outcomes());
    let is_outdated = outcomes().any(|outcome| outcome.is_new_failure() && outcome.verdict == Verdict::UnexpectedPass);
    text += match state {
        State::Passed if faulty > 0 && summary.run.profiles.is_empty() => " No fault is new, so the run passes.",
        State::Failed if is_outdated => " A known deviation is out of date, so the run fails.",
        State::Failed if rows.len() > 1 => " Some are new, so the run fails.",
        State::Incomplete if !text.contains("incomplete") && !text.contains("no verdict") => " The run is incomplete.",
        _ => "",
    };
    text
}

/// The command that runs the failed checks of a report again, if `certify` can. After `--fail-fast`, that is the whole run.
pub fn after_a_fix(row: &PeerSummary, report: &std::path::Path) -> Option<String> {
    if row.run.failed_fast {
        let command = words::certify(&row.run.program(), &row.peer, &profiles::options(row).unwrap_or_default());
        return Some(format!("{}  # after a fix, goes on to the next finding", visible_line(&command)));
    }
    let can_run =
        row.outcomes().any(|outcome| outcome.verdict == Verdict::Fail && !outcome.is_of_load() && !outcome.in_baseline);
    let option = format!("--only-failed {}", base::shell::quote(&report.to_string_lossy()));
    let command = words::certify(&row.run.program(), &row.peer, &option);
    can_run.then(|| format!("{}  # after a fix, runs the failed checks again", visible_line(&command)))
}

/// Like [`next`], for a peer that is conformant to the profiles of its run.
pub fn next_when_conformant(row: &PeerSummary, bundle: Option<&std::path::Path>) -> String {
    let program = row.run.program();
    let again = |more: &str| {
        words::certify(&program, &row.peer, &format!("{} {more}", profiles::options(row).unwrap_or_default()))
    };
    let is_draft = matches!(Claim::of_run(row.run, row.peer.role), Some(Ok(claim)) if claim.edition.is_draft());
    let (command, why) = match bundle {
        _ if is_draft => (words::certify(&program, &row.peer, "--profile core"), "asks for the frozen edition"),
        _ if Product::of(row.peer.role, &row.peer.peer).is_none() && row.peer.role == Role::Broker => {
            (again("--bundle report.zip") + " --name NAME --broker-version VERSION", "gives a certificate")
        }
        Some(bundle) => (
            format!("{program} verify {}", base::shell::quote(&bundle.to_string_lossy())),
            "checks it as a reader will",
        ),
        None => (again("--bundle report.zip"), "keeps the evidence that readers need"),
    };
    format!("{}  # {why}", visible_line(&command))
}

/// Whether `fuzz` has something to start from. For a client, that is a response of the cases `answer-*`, or a session.
fn can_be_fuzzed(row: &PeerSummary) -> bool {
    match row.peer.role {
        Role::Codec => true,
        Role::Client => {
            let is_start = |one: &Outcome| one.is_of_case("answer-unchanged") || one.is_of_session();
            row.outcomes().any(|one| is_start(one) && one.verdict == Verdict::Pass)
        }
        Role::Broker | Role::App => false,
    }
}

/// The one command to run next, and its purpose. `more` is the consent that would let the suite judge more.
pub fn next(row: &PeerSummary, more: Option<&str>) -> String {
    let (program, findings) = (row.run.program(), &row.findings);
    let is_new = |finding: &&Finding| finding.one().is_new_failure() || finding.one().verdict == Verdict::HarnessError;
    let again = profiles::options(row).map(|profiles| words::certify(&program, &row.peer, &profiles));
    let lacks_pid =
        matches!(Claim::of_run(row.run, row.peer.role), Some(Ok(claim)) if claim.needs_pid()) && !row.peer.has_pid();
    let (command, why) = match (findings.iter().find(is_new), more) {
        (None, _)
            if findings.iter().any(|one| one.is_missing() && one.is_new())
                && let Some(again) = &again =>
        {
            (again.clone(), "once it has the missing API")
        }
        (Some(worst), _) => (row.replay(worst.one()), "repeats the worst finding"),
        (None, Some(option)) if let Some(again) = &again => {
            (format!("{again} {option}"), "judges more; only on a test broker")
        }
        (None, None) if lacks_pid && let Some(again) = &again => {
            (format!("{again} --pid PID"), "also measures the broker's memory")
        }
        (None, None) if let Some(again) = again => (again, "tries again"),
        _ if row.success.incomplete.is_some() => (words::certify(&program, &row.peer, ""), "tries again"),
        (None, Some(option)) => {
            (format!("{} {option}", words::certify(&program, &row.peer, "")), "judges more; only on a test broker")
        }
        (None, None) if !can_be_fuzzed(row) => {
            let options = format!("--profile core@{} --bundle report.zip", Edition::latest().name);
            (words::certify(&program, &row.peer, &options), "asks for a certificate")
        }
        (None, None) => {
            let adapter = base::rows::Peer {
                options: row.peer.options.iter().filter(|option| option.starts_with("-- ")).cloned().collect(),
                ..row.peer.clone().into_owned()
            };
            (words::command(&program, "fuzz", &adapter, ""), "looks for faults that no case has")
        }
    };
    format!("{}  # {why}", visible_line(&command))
}
