//! Decides whether a run succeeded: the suite judged what the user asked for, to the end, and found no new failure.
//!
//! Every report and the exit code take their answer from the summary, which asks here. Commands that write no
//! results end by the same rule, `decide`.

use std::collections::BTreeSet;

use super::areas;
use super::matrix::Row;
use super::profiles::Claimed;
pub use super::state::is_judged;
pub use super::state::{State, Success};
use crate::findings::{self, Finding};
use base::api;
use base::rows::{Conformance, Outcome, Reason, Role, Run, Verdict, kept};
use show::text::listed;
use show::text::{counted, visible_line};

/// The start of the reason why a run without any verdict is incomplete.
pub const NOTHING_JUDGED: &str = "nothing was judged: ";
/// How much of a reason is shown, in bytes.
const REASON: usize = 2000;

/// Decides the success of a whole run, from the findings and the success of each peer.
pub fn of_run(run: &Run, peers: &[(&Row, &[Finding], &Success)], misses_a_profile: bool) -> Success {
    let rows = || peers.iter().map(|(row, ..)| *row);
    // The default selection has peers that need tools, so a peer may be missing unless the user asked for it.
    let counted_peers = || peers.iter().filter(|(row, ..)| row.ran() || row.peer.named);
    let of_any = || {
        let open = counted_peers().filter_map(|(row, _, peer)| Some((row, peer.incomplete.as_ref()?)));
        let (row, why) = open.min_by_key(|(row, _)| !is_unrestored(row))?;
        Some(if peers.len() == 1 { why.clone() } else { format!("{}: {why}", visible_line(&row.peer.peer)) })
    };
    let outcomes = || rows().flat_map(Row::outcomes);
    let incomplete = of_any().or_else(|| early_end(run)).or_else(|| nothing_judged(outcomes()));
    let has_failure = outcomes().any(Outcome::is_new_failure) || misses_a_profile;
    let state = decide(has_failure, incomplete.is_some(), rows().any(is_unrestored));
    let headline = match peers {
        [(.., only)] if only.incomplete.is_some() == incomplete.is_some() => only.headline.clone(),
        _ => {
            let judged = rows().filter(|row| row.outcomes().any(is_judged)).count();
            let findings = Vec::from_iter(peers.iter().flat_map(|(_, findings, _)| *findings));
            let scope = format!("{judged} of {} judged", counted(peers.len(), "peer"));
            headline(&findings, outcomes().filter(|outcome| is_judged(outcome)).count(), &scope, incomplete.is_some())
        }
    };
    Success { state, headline, incomplete }
}

/// Decides the success of one peer.
pub(crate) fn of_peer(row: &Row, findings: &[Finding], claimed: Option<&anyhow::Result<Claimed>>) -> Success {
    let incomplete = why_incomplete(row).or_else(|| why_undecided(row.run, claimed?));
    let incomplete = incomplete.map(|why| kept(visible_line(&why), REASON));
    let judged = row.outcomes().filter(|outcome| is_judged(outcome)).count();
    let has_failure = row.outcomes().any(Outcome::is_new_failure)
        || misses_a_profile(row, claimed.and_then(|claimed| claimed.as_ref().ok()));
    Success {
        state: decide(has_failure, incomplete.is_some() || judged == 0, is_unrestored(row)),
        headline: headline(&Vec::from_iter(findings), judged, &scope(row), incomplete.is_some()),
        incomplete,
    }
}

/// The number of messages that these outcomes are about. Payloads do not count.
pub fn messages<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> usize {
    let names: BTreeSet<&str> = outcomes.map(|outcome| &*outcome.message).collect();
    names.into_iter().filter(|name| definitions::payloads().message(name).is_none()).count()
}

/// No known deviation and no baseline excuses a profile that the run asked for.
pub(crate) fn misses_a_profile(row: &Row, claimed: Option<&Claimed>) -> bool {
    claimed.is_some_and(Claimed::is_refuted) || row.run.claimed.iter().any(|(_, result)| result.refutes())
}

/// A failure outranks an incomplete run, unless the owner of a broker has to repair it.
pub fn decide(has_failure: bool, is_incomplete: bool, is_unrestored: bool) -> State {
    if has_failure && !is_unrestored {
        State::Failed
    } else if is_incomplete {
        State::Incomplete
    } else {
        State::Passed
    }
}

fn is_unrestored(row: &Row) -> bool {
    row.ran() && row.peer.unrestored
}

fn early_end(run: &Run) -> Option<String> {
    run.early_end().map(|end| format!("the run {end}"))
}

fn why_incomplete(row: &Row) -> Option<String> {
    if !row.ran() {
        return Some(format!("it did not run: {}", row.why()));
    }
    let some = |what: &str, is_it: &dyn Fn(&Outcome) -> bool| {
        let mut outcomes = row.outcomes().filter(|outcome| is_it(outcome));
        let first = described(outcomes.next()?);
        Some(format!("{} {what}; the first is {first}", counted(1 + outcomes.count(), "check")))
    };
    // Nobody else's adapter may pass by skipping checks. Some bundled peers, such as a dissector, always have gaps.
    let is_in_full = row.peer.certified || row.peer.required;
    let is_gap = |outcome: &Outcome| is_in_full && outcome.verdict == Verdict::AdapterGap;
    let stopped = row.given_up().map(str::to_owned).or_else(|| early_end(row.run));
    stopped
        .or_else(|| is_in_full.then(|| nothing_judged(row.outcomes()))?)
        .or_else(|| some("ended with a harness-error", &|outcome| outcome.verdict == Verdict::HarnessError))
        .or_else(|| some("did not run", &is_abandoned))
        .or_else(|| some("ended with an adapter-gap, because the adapter omits features of the library", &is_gap))
}

/// Says why a profile of the run has no result. A run of a withdrawn edition keeps the results of its certificate.
fn why_undecided(run: &Run, today: &anyhow::Result<Claimed>) -> Option<String> {
    let claimed = &run.claimed;
    let was_decided = !claimed.is_empty() && claimed.iter().all(|(_, result)| *result != Conformance::Incomplete);
    match today {
        Ok(claimed) => claimed.why_incomplete(),
        Err(error) => (!was_decided).then(|| error.to_string()),
    }
}

/// Whether a check did not run because the suite lost the peer. A broker's checks may also lack consent or a setting,
/// and a client's check may depend on another that it fails, or on a fault that `stress` did not cause.
fn is_abandoned(outcome: &Outcome) -> bool {
    outcome.verdict == Verdict::NotRun
        && match outcome.role {
            Role::Codec | Role::App => true,
            Role::Broker => outcome.reason() == Some(Reason::BrokerGone),
            Role::Client => !matches!(outcome.reason(), Some(Reason::BaseFailed | Reason::LacksFault)),
        }
}

/// Explains why nothing was judged. Returns `None` if any check was judged.
fn nothing_judged<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> Option<String> {
    let outcomes: Vec<&Outcome> = outcomes.collect();
    if outcomes.iter().copied().any(is_judged) {
        return None;
    }
    let reasons = [
        (Verdict::HarnessError, "the adapter, or this suite, is at fault in every case that was run"),
        (Verdict::NotRun, "no case could be run"),
        (Verdict::AdapterGap, "each case that was run is an adapter-gap"),
        (Verdict::Unsupported, "the peer supports none of the selected cases"),
    ];
    let why = reasons.into_iter().find_map(|(verdict, why)| {
        let first = outcomes.iter().find(|outcome| outcome.verdict == verdict)?;
        Some(format!("{why}; the first is {}", described(first)))
    });
    Some(format!("{NOTHING_JUDGED}{}", why.as_deref().unwrap_or("no case was run")))
}

fn described(outcome: &Outcome) -> String {
    let detail = outcome.detail.as_deref().unwrap_or("no reason is given");
    visible_line(&kept(format!("{}: {detail}", outcome.case), REASON))
}

/// Says how much of a role's cases was judged: `1 of 12 areas judged`.
pub fn scope(row: &Row) -> String {
    let distinct = |name: fn(&Outcome) -> &str| {
        row.outcomes().filter(|outcome| is_judged(outcome)).map(name).collect::<BTreeSet<_>>().len()
    };
    match row.peer.role {
        Role::Codec => {
            let judged = || row.outcomes().filter(|outcome| is_judged(outcome));
            let has = |payload: &str| judged().any(|outcome| outcome.message.starts_with(payload));
            let (count, all) = (messages(judged()), definitions::bundled().messages().count());
            let payloads = [("RecordBatch", "record batches"), ("ConsumerProtocol", "the consumer protocol")];
            let mut parts: Vec<&str> = payloads.iter().filter(|(name, _)| has(name)).map(|(_, told)| *told).collect();
            let of_messages = format!("{count} of {all} messages");
            if count > 0 || parts.is_empty() {
                parts.insert(0, &of_messages);
            }
            format!("{} judged", listed(&parts, "and"))
        }
        Role::Broker => {
            let tested = areas::of(row);
            let judged = tested.iter().filter(|area| area.has_essentials).count();
            let usual = api::areas().iter().filter(|area| !area.optional).count();
            format!("{judged} of {} areas judged", usual + tested.iter().filter(|one| one.area.optional).count())
        }
        Role::Client => format!("{} judged", counted(distinct(|outcome| &outcome.api), "API")),
        Role::App => format!("{} judged", counted(distinct(|outcome| &outcome.case), "run")),
    }
}

/// Leads with the findings. A pass rate would mislead, because one cause can fail hundreds of derived cases.
fn headline(findings: &[&Finding], judged: usize, scope: &str, is_incomplete: bool) -> String {
    let checks = counted(judged, "check");
    let told = match (findings.len(), judged) {
        (_, 0) => return "nothing was judged".to_owned(),
        (0, _) if is_incomplete => format!("{scope}, no finding in {checks}"),
        (0, 1) => format!("{scope}, the only check passes"),
        (0, _) => format!("{scope}, all {checks} pass"),
        _ => format!("{} in {checks}, {scope}", findings::tally(findings.iter().copied())),
    };
    if is_incomplete { format!("incomplete, {told}") } else { told }
}
