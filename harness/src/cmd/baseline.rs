//! Compares a run with its `--baseline`.

use std::collections::BTreeSet;
use std::path::Path;

use show::text::{counted, visible_line};

use super::{CommandResult, Exit, Failure, saved_run};
use crate::catalogue::Catalogue;
use ::report;
use base::output;
use base::pattern::name_and_version;
use base::rows::{Outcome, Reason, Results, Role, Verdict};
use report::summary::Summary;
use report::summary::success::{State, is_judged};
use report::{diff, words};

/// Whether the baseline is about one peer, in this role. `certify` then compares with it under any name.
pub(super) fn has_one_peer(baseline: &Results, role: Role) -> bool {
    matches!(&baseline.peers[..], [only] if only.role == role)
}

/// The baseline under the name of the run's only peer, if its owner has renamed that.
fn renamed(baseline: &Results, results: &Results) -> Option<Results> {
    let ([old], [new]) = (&baseline.peers[..], &results.peers[..]) else { return None };
    if !new.certified || old.role != new.role || name_and_version(&old.peer).0 == name_and_version(&new.peer).0 {
        return None;
    }
    output::tell(visible_line(&format!(
        "warning: --baseline is about {}, but this run judges {}: comparing the two",
        old.peer, new.peer
    )));
    let mut renamed = baseline.clone();
    renamed.peers[0].peer.clone_from(&new.peer);
    renamed.outcomes.iter_mut().for_each(|outcome| outcome.peer.clone_from(&new.peer));
    Some(renamed)
}

/// Stops a run whose baseline has none of its peers, in any version.
pub(super) fn check_peers(baseline: &Results, peers: &[(Role, String)]) -> Result<(), Failure> {
    // A killed run names its peer only in its outcomes.
    let of_outcomes = baseline.outcomes.iter().map(|outcome| (outcome.role, &*outcome.peer));
    let earlier = BTreeSet::from_iter(baseline.peers.iter().map(|peer| (peer.role, &*peer.peer)).chain(of_outcomes));
    let now = BTreeSet::from_iter(peers.iter().map(|(role, peer)| (*role, &**peer)));
    let products = BTreeSet::from_iter(earlier.iter().map(|(role, peer)| (*role, name_and_version(peer).0)));
    if now.iter().any(|(role, peer)| products.contains(&(*role, name_and_version(peer).0))) {
        return Ok(());
    }
    Err(Failure::usage(format!(
        "--baseline is about {}, but this run judges {}: give a baseline of the same peer",
        describe(&earlier),
        describe(&now)
    )))
}

fn describe(peers: &BTreeSet<(Role, &str)>) -> String {
    let names =
        Vec::from_iter(peers.iter().map(|(role, peer)| format!("{} ({})", visible_line(peer), words::word(role))));
    if names.is_empty() { "no peer".to_owned() } else { names.join(", ") }
}

/// Loads a run without the deviations that its baseline has too.
pub(super) fn new_since(baseline: &Path, run: &Path) -> Result<Results, Failure> {
    let (baseline, mut results) = (saved_run::load(baseline)?, saved_run::load(run)?);
    let baseline = renamed(&baseline, &results).unwrap_or(baseline);
    check_peers(&baseline, &Vec::from_iter(results.peers.iter().map(|peer| (peer.role, peer.peer.clone()))))?;
    diff::keep_new(&baseline, &mut results);
    Ok(results)
}

/// Marks the failures that `baseline` has too, and says how the run compares with it.
pub(super) fn compare_with(baseline: &Results, results: &mut Results) {
    let renamed = renamed(baseline, results);
    let baseline = renamed.as_ref().unwrap_or(baseline);
    diff::mark_baseline(baseline, results);
    let judged = results.outcomes.iter().filter(|outcome| is_judged(outcome));
    let judged = BTreeSet::from_iter(judged.map(|outcome| (outcome.role, &*outcome.peer)));
    let uncovered = &judged - &diff::covered_peers(baseline, results);
    if !uncovered.is_empty() {
        let peers = describe(&uncovered);
        output::tell(format_args!(
            "warning: --baseline has none of this run's checks of {peers}, so each fault there is new"
        ));
    }
    let new = results.outcomes.iter().filter(|outcome| outcome.is_new_failure()).count();
    let diff = diff::diff(baseline, results);
    output::tell(format_args!("since the baseline: {new} new failures, {} fixed", diff.fixed.len()));
    for change in diff.weakened() {
        output::tell(format_args!("  no longer passes: {change}"));
    }
}

/// Decides the exit code and `junit.xml` as in a run without a profile. `results` must be compared with `baseline` already.
/// The run is incomplete if it left out a `guarded` check that the baseline passes.
pub(super) fn decide_alone(
    baseline: &Results,
    mut results: Results,
    guarded: &BTreeSet<&str>,
    cases: &Catalogue,
    folder: &Path,
) -> CommandResult {
    results.run.profiles.clear();
    let skipped = skipped_since(baseline, &results, guarded);
    if let (Some(first), Some(peer)) = (skipped.first(), results.peers.first_mut()) {
        let checks = counted(skipped.len(), "check");
        peer.why.get_or_insert(format!("{checks} that the baseline passes did not run; the first is {first}"));
    }
    report::replace_junit(folder, &results, &cases.infos())?;
    let success = Summary::of(&results).success;
    let news = match success.state {
        State::Passed => ", no failure is new",
        State::Failed | State::Incomplete => "",
    };
    output::print(&format!("result by the baseline: {success}{news}\n"))?;
    Ok(Exit::from(&success))
}

fn skipped_since<'b>(baseline: &'b Results, results: &Results, guarded: &BTreeSet<&str>) -> BTreeSet<&'b str> {
    // A client's check does not run if the case that it varies fails, and then that case counts.
    let has_run = |one: &&Outcome| one.verdict != Verdict::NotRun || one.reason() == Some(Reason::BaseFailed);
    let ran = BTreeSet::from_iter(results.outcomes.iter().filter(has_run).map(|one| &*one.case));
    let passed = baseline.outcomes.iter().filter(|one| one.verdict == Verdict::Pass).map(|one| &*one.case);
    passed.filter(|case| guarded.contains(case) && !ran.contains(case)).collect()
}
