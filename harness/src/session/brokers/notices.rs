//! Tells the user of a limit of the broker as soon as the run meets it, and how long the run will still take.

use std::collections::{BTreeMap, HashMap};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use base::parallel::locked;
use base::peer::time_limit;
use base::rows::{Cause, Outcome};
use brokers::Case;
use brokers::run::LiveBroker;

#[derive(Default)]
pub(super) struct Notices(Mutex<State>);

#[derive(Default)]
struct State {
    /// For each check that is still to come: how many partitions it creates and deletes, and its expected time.
    to_come: HashMap<String, (u32, Duration)>,
    began: Option<Instant>,
    /// The expected time of the checks that are over, and of the others.
    done: Duration,
    left: Duration,
    /// The fault and the time of each check that has to run once more, alone.
    again: HashMap<String, (Option<Cause>, Duration)>,
    has_told_quota: bool,
    has_told_room: bool,
}

impl Notices {
    /// Notes the checks of the run, each with its id and its expected time.
    pub fn expect<'c>(&self, checks: impl Iterator<Item = (String, &'c Case, Duration)>) {
        let mut state = locked(&self.0);
        let mut with_topics: Vec<&Case> = Vec::new();
        let mut partitions = |case: &'c Case| {
            if with_topics.iter().any(|earlier| earlier.shares_topics_with(case)) {
                return 0;
            }
            with_topics.extend(case.only_reads().then_some(case));
            2 * case.partitions()
        };
        state.to_come = checks.map(|(id, case, time)| (id, (partitions(case), time))).collect();
        (state.began, state.left) = (Some(Instant::now()), state.to_come.values().map(|(_, time)| time).sum());
    }

    pub fn expect_again(&self, attempt: &Outcome) {
        let fault = attempt.class.map(|_| Cause::of(attempt));
        locked(&self.0).again.insert(attempt.case.clone(), (fault, Duration::from_millis(attempt.elapsed_ms)));
    }

    /// The rest of the expected time, at the pace of the run so far. The first few checks tell no pace.
    pub fn time_left(&self) -> Option<Duration> {
        let state = locked(&self.0);
        let spent = state.began.filter(|_| !state.done.is_zero() && state.done >= state.left / 10)?.elapsed();
        // One check of a fault is repeated, and confirms the others.
        let repeats = state.again.iter().map(|(id, (fault, time))| (fault.as_ref().ok_or(id), *time));
        let left = spent.mul_f64(state.left.div_duration_f64(state.done)) + BTreeMap::from_iter(repeats).values().sum();
        Some(left.max(Duration::from_secs(1)))
    }

    /// Returns what there is to say after a check.
    pub fn after(&self, id: &str, broker: &LiveBroker) -> Vec<String> {
        let (mut state, mut lines) = (locked(&self.0), Vec::new());
        state.again.remove(id);
        if let Some((_, time)) = state.to_come.remove(id) {
            (state.done, state.left) = (state.done + time, state.left - time);
        }
        if let Some(each) = broker.quota().time_per_partition().filter(|_| !state.has_told_quota) {
            state.has_told_quota = true;
            lines.push(format!(
                "a quota lets the suite create or delete about {:.0} partitions a minute, so the cases take about {} more. \
                 That does not count against the time limit",
                60.0 / each.as_secs_f64().max(0.001),
                time_limit::told(each * state.to_come.values().map(|(partitions, _)| partitions).sum::<u32>()),
            ));
        }
        if let Some(lack) = broker.lack_of_room().filter(|_| !state.has_told_room) {
            state.has_told_room = true;
            lines.push(lack);
        }
        lines
    }
}
