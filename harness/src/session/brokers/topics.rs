//! Keeps the scratch topics of parallel cases within the number that the owner of a broker allows.

use std::sync::{Condvar, Mutex, PoisonError};

use base::parallel::locked;
use brokers::Case;
use brokers::run::LiveBroker;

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
