//! Decides how long to wait for a change to become visible.
//!
//! A broker may apply a change with a delay, so a case polls for it. If a broker never applies some kind of change, every
//! case about it would wait for the full timeout. Those waits are shortened once the fault is established. A broker that
//! has applied changes slowly gets longer waits, because the protocol sets no limit.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use codec::ApiVersion;

use base::timeouts::VISIBLE;

/// A shortened wait lasts at least this long.
const SHORTEST: Duration = Duration::from_millis(400);
/// A wait should last this many times the longest delay seen. It grows by this factor at most.
const MARGIN: u32 = 4;

/// The delays that one broker has shown so far.
#[derive(Debug, Default)]
pub(super) struct Propagation {
    /// The longest time after which a change became visible.
    slowest: Duration,
    /// For each change, the cases and versions that waited for it in vain since it last became visible.
    missed: BTreeMap<String, Vec<(String, ApiVersion)>>,
    never_agrees: bool,
    /// The API and the field of each change whose lack has already failed the run.
    pub broken: BTreeSet<(String, String)>,
    /// Whether the current check has not waited in full, because it needs one of these.
    pub has_met_broken: Cell<bool>,
}

impl Propagation {
    /// Returns how long a case waits for `change`, if it allows `full`.
    pub fn timeout(&self, change: &str, case: &str, version: ApiVersion, full: Duration) -> Duration {
        let missed = self.missed.get(change).map_or(&[][..], Vec::as_slice);
        let at_other_version = missed.iter().any(|(earlier, at)| earlier == case && *at != version);
        // One other case is not enough, because it may have failed for a reason of its own.
        let in_two_cases = missed.windows(2).any(|pair| pair[0].0 != pair[1].0);
        if at_other_version || in_two_cases {
            self.shortened(full)
        } else if full == VISIBLE {
            (MARGIN * self.slowest).clamp(VISIBLE, MARGIN * VISIBLE)
        } else {
            full
        }
    }

    /// Returns how long a case waits for a change that has not shown before.
    pub fn shortened(&self, full: Duration) -> Duration {
        // Longer waits are for a broker's timers, such as a session timeout.
        if full <= VISIBLE { full.min(SHORTEST.max(MARGIN * self.slowest)) } else { full }
    }

    /// Records that `change` did not become visible in time.
    pub fn miss(&mut self, change: &str, case: &str, version: ApiVersion) {
        self.missed.entry(change.to_owned()).or_default().push((case.to_owned(), version));
    }

    /// Records that a response still contradicted itself after all retries.
    pub fn miss_agreement(&mut self) {
        self.never_agrees = true;
    }

    /// Whether it is pointless to wait for the end of a contradiction.
    pub fn never_agrees(&self) -> bool {
        self.never_agrees
    }

    /// Records that `change` became visible, after it was still missing at `delay`.
    pub fn see(&mut self, change: &str, delay: Duration) {
        self.missed.remove(change);
        self.slowest = self.slowest.max(delay);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_is_shortened_only_for_a_change_that_never_shows() {
        let mut seen = Propagation::default();
        let wait = |seen: &Propagation, case, version| seen.timeout("retention", case, ApiVersion(version), VISIBLE);
        seen.miss("retention", "a", ApiVersion(0));
        assert_eq!([wait(&seen, "a", 0), wait(&seen, "a", 1), wait(&seen, "b", 0)], [VISIBLE, SHORTEST, VISIBLE]);
        seen.miss("retention", "b", ApiVersion(0));
        assert_eq!(wait(&seen, "c", 0), SHORTEST);
        assert_eq!(seen.timeout("policy", "c", ApiVersion(0), VISIBLE), VISIBLE);
        assert_eq!(seen.timeout("retention", "c", ApiVersion(0), 2 * VISIBLE), 2 * VISIBLE);
        seen.see("policy", Duration::from_secs(1));
        assert_eq!(wait(&seen, "c", 0), Duration::from_secs(4));
        seen.see("retention", Duration::ZERO);
        assert_eq!(wait(&seen, "c", 0), VISIBLE);
    }

    #[test]
    fn a_broker_that_has_been_slow_gets_more_time_up_to_a_limit() {
        let mut seen = Propagation::default();
        for (delay, due) in [(1, 5), (3, 12), (2, 12), (11, 20)] {
            seen.see("policy", Duration::from_secs(delay));
            assert_eq!(seen.timeout("retention", "a", ApiVersion(0), VISIBLE).as_secs(), due);
        }
        for of_a_timer in [1, 10].map(Duration::from_secs) {
            assert_eq!(seen.timeout("retention", "a", ApiVersion(0), of_a_timer), of_a_timer);
        }
        seen.miss("retention", "a", ApiVersion(0));
        assert_eq!(seen.timeout("retention", "a", ApiVersion(1), VISIBLE), VISIBLE);
    }
}
