//! Merges `results.jsonl` files for runs spread over several machines.

use std::collections::BTreeSet;

use crate::words::word;
use base::rows::{Peer, Results, Role, Status};
use base::stored::releases::Release;

/// Returns the sorted union of several runs. The result has the seed of the first run, and is partial if any run is.
///
/// Fails if there are no runs, or if they are not comparable because their levels differ or one release ran different
/// cases. Runs of several releases count as runs of the earliest, so that reports mark the cases that changed. Also fails if two runs have the same peer in the same role, even if only in outcomes: a merge cannot choose between two
/// judgements. A run of `stress` may join a run of the same peer's other cases.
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
        if let Some((role, peer, _)) = peers(&next).find(|peer| known.contains(peer)) {
            return Err(format!("{peer} ({}) is in two of the runs: leave it out of one of them", word(role)));
        }
        if order.is_lt() {
            (merged.run.suite, merged.run.cases_sha256) = (next.run.suite, next.run.cases_sha256);
            merged.run.started = next.run.started;
        }
        // No single command produced the merged run.
        merged.run.command = None;
        merged.run.profiles.clear();
        merged.run.claimed.clear();
        merged.run.submitted.extend(next.run.submitted);
        merged.run.partial |= next.run.partial;
        for peer in next.peers {
            match merged.peers.iter_mut().find(|known| (known.role, &known.peer) == (peer.role, &peer.peer)) {
                Some(known) => *known = joined(known.clone(), peer),
                None => merged.peers.push(peer),
            }
        }
        merged.outcomes.extend(next.outcomes);
    }
    crate::summary::void::mark(&mut merged);
    merged.sort();
    Ok(merged)
}

/// Adds a run of `stress` to a run of the same peer's cases.
pub fn add_load(results: &mut Results, stressed: Results) -> anyhow::Result<()> {
    let [under_load] = &stressed.peers[..] else { anyhow::bail!("a history must have one peer") };
    let is_same = |peer: &&mut Peer| peer.in_role() == under_load.in_role() && peer.timeline.is_none();
    let Some(peer) = results.peers.iter_mut().find(is_same) else { anyhow::bail!("the history is of another run") };
    *peer = joined(peer.clone(), under_load.clone());
    results.run.partial |= stressed.run.partial;
    results.outcomes.extend(stressed.outcomes);
    results.sort();
    Ok(())
}

/// The peers of a run. A peer's row is written last, so a killed run may name a peer only in its outcomes. A run of
/// `stress` has other cases than any other run, so each peer comes with whether it was stressed.
fn peers(results: &Results) -> impl Iterator<Item = (Role, &str, bool)> {
    let judged = results
        .outcomes
        .iter()
        .map(|outcome| (outcome.role, outcome.peer.as_str(), outcome.api == brokers::stress::API));
    results.peers.iter().map(|peer| (peer.role, peer.peer.as_str(), peer.timeline.is_some())).chain(judged)
}

/// The row of a peer that ran the cases in one run, and `stress` in another.
fn joined(one: Peer, other: Peer) -> Peer {
    let (stressed, judged) = if one.timeline.is_some() { (one, other) } else { (other, one) };
    let why = judged
        .why
        .clone()
        .or(stressed.why.map(|why| if why.contains("under load") { why } else { format!("under load, {why}") }));
    Peer { timeline: stressed.timeline, why, status: Status::Ran, ..judged }
}
