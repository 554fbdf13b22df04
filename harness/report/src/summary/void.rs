//! Void checks: no broker has to pass a check that Apache Kafka itself does not pass.

use std::collections::BTreeSet;

use super::Summary;
use base::rows::{Outcome, Peer, Results, Verdict};
use brokers::stress::broker_ids;
use show::text::counted;

const VOID: &str = "the check is void: no Apache Kafka release in this run passes it";

fn is_apache_kafka(peers: &[Peer], outcome: &Outcome) -> bool {
    peers.iter().any(|peer| peer.apache && peer.role == outcome.role && peer.peer == outcome.peer)
}

fn is_wrong(outcome: &Outcome) -> bool {
    matches!(outcome.verdict, Verdict::Fail | Verdict::Known | Verdict::Differs)
}

/// Takes Apache Kafka's outcomes. Returns the ids of the checks that were judged, but pass on none of its releases.
fn checks<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> BTreeSet<String> {
    let (mut wrong, mut right) = (BTreeSet::new(), BTreeSet::new());
    let anomalies = Vec::from_iter(broker_ids());
    // An anomaly of `stress` shows by chance, so Apache Kafka's run says nothing about that of another broker.
    for outcome in outcomes.filter(|outcome| !anomalies.contains(&outcome.case)) {
        if is_wrong(outcome) {
            wrong.insert(&outcome.case);
        } else if matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::UnexpectedPass) {
            right.insert(&outcome.case);
        }
    }
    wrong.difference(&right).copied().cloned().collect()
}

/// Turns the deviations of other brokers in void checks into `not-run`, unless they are always a `must`.
pub fn mark(results: &mut Results) {
    let void = checks(results.outcomes.iter().filter(|outcome| is_apache_kafka(&results.peers, outcome)));
    for outcome in &mut results.outcomes {
        if void.contains(&outcome.case)
            && is_wrong(outcome)
            && !is_apache_kafka(&results.peers, outcome)
            && !outcome.always_must
        {
            outcome.verdict = Verdict::NotRun;
            (outcome.class, outcome.severity, outcome.known, outcome.declared) = (None, None, None, None);
            outcome.detail = Some(VOID.to_owned());
        }
    }
}

/// A sentence with the number of void checks, if there are any.
pub fn sentence(summary: &Summary) -> Option<String> {
    let count = checks(summary.rows().filter(|row| row.peer.apache).flat_map(|row| row.outcomes())).len();
    (count > 0).then(|| {
        format!("The run has {}, which none of its Apache Kafka releases passes.", counted(count, "void check"))
    })
}

/// Says how many deviations [`mark`] has removed, if any.
pub fn excused(results: &Results) -> Option<String> {
    let count = results.outcomes.iter().filter(|outcome| outcome.detail.as_deref() == Some(VOID)).count();
    (count > 0).then(|| format!("Not counted above: {} in which Apache Kafka deviates too.", counted(count, "check")))
}
