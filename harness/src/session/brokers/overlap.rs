//! Lets cases overlap whatever `--jobs` says, because a race shows only then. Also tells a race from a limit.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use messages::owned::{CreatePartitionsRequest, CreateTopicsRequest, Request as _};

use base::interrupt::interrupted;
use base::parallel::in_parts;
use base::rows::attempts::races::{WITNESSES, WrongAnswer};
use base::rows::attempts::{Attempt, Ran};
use brokers::Case;
use brokers::run::LiveBroker;
use codec::ApiVersion;

/// The cases that run at once by default, and the fewest that do in a profile.
pub(crate) const OVERLAP: usize = 16;
/// The checks that overlap in a run with fewer jobs. A smaller run keeps to its jobs, as one that looks for a crash must.
const SAMPLE: usize = 400;
/// The jobs that repeat a check to tell a race from a limit, how often each does, and for how long. Their topics fit into
/// the fewest that a profile needs.
const PROBES: usize = 8;
const ROUNDS: usize = 200;
const PATIENCE: Duration = Duration::from_secs(30);

/// Says for each of `count` checks in turn whether it is in the sample, which is spread evenly.
pub(super) fn sample(count: usize) -> impl Iterator<Item = bool> {
    (0..count).map(move |at| count > SAMPLE && at * SAMPLE % count < SAMPLE)
}

/// Parallel cases keep hundreds of topics, and a broker without room for them may refuse more with any error. This marks the
/// refusals that do not recur among a few topics. `connect` gives each job a broker with names of its own.
pub(super) fn mark_limits<'a>(
    attempts: impl Iterator<Item = (&'a Case, ApiVersion, &'a mut Attempt)>,
    connect: impl Fn(usize) -> Option<LiveBroker<'static>> + Sync,
) {
    let mut refusals: BTreeMap<WrongAnswer, Vec<_>> = BTreeMap::new();
    for (case, version, attempt) in attempts {
        if let Some(answer) = attempt.wrong_answer().filter(is_about_room) {
            refusals.entry(answer).or_default().push((case, version, attempt));
        }
    }
    for (answer, mut checks) in refusals.into_iter().filter(|(_, checks)| checks.len() >= WITNESSES) {
        checks.sort_by_key(|(case, ..)| slowness(case));
        let (case, version, _) = checks[0];
        let (recurs, started) = (AtomicBool::new(false), Instant::now());
        in_parts(PROBES, |job| {
            let Some(broker) = connect(job) else { return };
            let is_open = |_: &usize| !recurs.load(Ordering::Relaxed) && started.elapsed() < PATIENCE && !interrupted();
            for _ in (0..ROUNDS).take_while(is_open) {
                let again = Attempt::new(broker.judge(case, version, None).0, Ran::InParallel);
                recurs.fetch_or(again.wrong_answer().as_ref() == Some(&answer), Ordering::Relaxed);
            }
            broker.leave_group();
        });
        let at_a_limit = !recurs.into_inner();
        checks.into_iter().for_each(|(.., attempt)| attempt.circumstances.at_a_limit = at_a_limit);
    }
}

fn is_about_room(answer: &WrongAnswer) -> bool {
    matches!(answer, WrongAnswer::Error(api, _) if [CreateTopicsRequest::API, CreatePartitionsRequest::API].contains(&&**api))
}

/// Lower for a case that is quick and has few topics.
fn slowness(case: &Case) -> impl Ord + use<> {
    let pauses: u64 = case.steps.iter().map(|step| step.after_ms).sum();
    (case.settings.len(), pauses, case.coordinated != Default::default(), case.steps.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_run_has_a_sample_and_it_reaches_each_part() {
        let chosen = |count, skipped| sample(count).skip(skipped).filter(|is_in| *is_in).count();
        assert_eq!([chosen(400, 0), chosen(401, 0), chosen(4000, 0), chosen(4000, 3900)], [0, 400, 400, 10]);
    }
}
