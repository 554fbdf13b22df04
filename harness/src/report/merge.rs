//! Merges `results.jsonl` files for runs spread over several machines.

use std::collections::BTreeSet;

use super::words::word;
use crate::case::history::Release;
use crate::rows::{Results, Role};

/// Returns the sorted union of several runs. The result has the seed of the first run, and is partial if any run is.
///
/// Fails if there are no runs, or if they are not comparable because their levels differ or one release ran different
/// cases. Runs of several releases count as runs of the earliest, so that reports mark the cases that changed. Also fails if two runs have the same peer in the same role, even if only in outcomes: a merge cannot choose between two
/// judgements.
pub fn merge(runs: Vec<Results>) -> Result<Results, String> {
    let mut runs = runs.into_iter();
    let mut merged = runs.next().ok_or("nothing to merge: give at least one results.jsonl")?;
    for next in runs {
        let (ours, theirs) = (&merged.run, &next.run);
        let order = Release::of(theirs).cmp(&Release::of(ours));
        if ours.cases_sha256 != theirs.cases_sha256 && order.is_eq() {
            return Err(format!(
                "the runs used different cases ({} and {}): run both with the same build of the suite",
                ours.cases_sha256, theirs.cases_sha256
            ));
        }
        if ours.level != theirs.level {
            return Err(format!(
                "the runs were judged at different levels ({} and {}): run both with the same --level",
                word(ours.level),
                word(theirs.level)
            ));
        }
        let known: BTreeSet<_> = peers(&merged).collect();
        if let Some((role, peer)) = peers(&next).find(|peer| known.contains(peer)) {
            return Err(format!("{peer} ({}) is in two of the runs: leave it out of one of them", word(role)));
        }
        if order.is_lt() {
            (merged.run.suite, merged.run.cases_sha256) = (next.run.suite, next.run.cases_sha256);
            merged.run.started = next.run.started;
        }
        // No single command produced the merged run.
        merged.run.command = None;
        merged.run.partial |= next.run.partial;
        merged.peers.extend(next.peers);
        merged.outcomes.extend(next.outcomes);
    }
    super::void::mark(&mut merged);
    merged.sort();
    Ok(merged)
}

/// The peers of a run. A peer's row is written last, so a killed run may name a peer only in its outcomes.
fn peers(results: &Results) -> impl Iterator<Item = (Role, &str)> {
    let judged = results.outcomes.iter().map(|outcome| (outcome.role, outcome.peer.as_str()));
    results.peers.iter().map(|peer| (peer.role, peer.peer.as_str())).chain(judged)
}
