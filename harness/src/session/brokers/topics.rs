//! Keeps the scratch topics of parallel cases few, and within the number that the owner of a broker allows.

use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

use super::{Check, Queue};
use base::parallel::locked;
use brokers::Case;
use brokers::run::LiveBroker;
use brokers::run::forecast::Distance;

/// The checks that share topics run one after the other. More of them would leave the other jobs idle at the end.
const LONGEST_SERIES: Duration = Duration::from_secs(10);
/// What the checks of a series can expect of a busy broker.
const BUSY: Distance = Distance { round_trip: Duration::from_millis(10), connection: Duration::from_millis(10) };

/// Whether one check of a case may take half as long as a series.
pub(super) fn is_long(case: &Case) -> bool {
    case.expected_time(BUSY) > LONGEST_SERIES / 2
}

/// Takes the first check from the queue, and later ones that can use its topics.
pub(super) fn next_series<'c>(queue: &mut Queue<'c>) -> Queue<'c> {
    let Some(first) = queue.pop_front_if(|check| check.case.only_reads()) else {
        return queue.pop_front().into_iter().collect();
    };
    let (case, mut time) = (first.case, first.case.expected_time(BUSY));
    let follows = |check: &Check| {
        let is_taken = time < LONGEST_SERIES && case.shares_topics_with(check.case);
        if is_taken {
            time += check.case.expected_time(BUSY);
        }
        is_taken
    };
    let (mut series, others): (Queue, Queue) = queue.drain(..).partition(follows);
    *queue = others;
    series.push_front(first);
    series
}

/// The topics that cases may have at one time.
pub(super) struct Budget {
    most: usize,
    free: Mutex<usize>,
    freed: Condvar,
}

/// The share of one case. Dropping it gives it back.
pub(super) struct Share<'b> {
    budget: &'b Budget,
    topics: usize,
}

impl Budget {
    /// One topic stays free for the suite's own probes.
    pub fn of(most: usize) -> Budget {
        let most = most.saturating_sub(1).max(1);
        Budget { most, free: Mutex::new(most), freed: Condvar::new() }
    }

    /// Waits until there is room for the topics of a case, beside those that stay after their own cases. Without such
    /// room, it waits until no other case has a topic.
    pub fn take(&self, case: &Case, broker: &LiveBroker) -> Share<'_> {
        let topics = broker.room_for(case).min(self.most);
        let is_full = |free: &mut usize| topics > 0 && *free < (topics + broker.staying_topics()).min(self.most);
        let free = self.freed.wait_while(locked(&self.free), is_full);
        *free.unwrap_or_else(PoisonError::into_inner) -= topics;
        Share { budget: self, topics }
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        *locked(&self.budget.free) += self.topics;
        self.budget.freed.notify_all();
    }
}
