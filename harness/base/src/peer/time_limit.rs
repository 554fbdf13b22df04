//! Limits on a peer's timeouts and total time, after which the suite gives up on it. Codecs, brokers and clients have
//! different timeouts but the same budget.

pub use crate::interrupt::{HEARD, Urgency, pause};
use crate::rows::Role;
use std::time::{Duration, Instant};

thread_local! {
    /// How long this thread's requests were held back before they reached their peers.
    static HELD_BACK: std::cell::Cell<Duration> = const { std::cell::Cell::new(Duration::ZERO) };
}

/// Runs a step that comes before a request, and that [`Stopwatch`] does not count against the peer.
pub(super) fn holding_back<T>(step: impl FnOnce() -> T) -> T {
    let (started, result) = (Instant::now(), step());
    HELD_BACK.set(HELD_BACK.get() + started.elapsed());
    result
}

/// Measures how long a peer takes for the requests of this thread, without the suite's own waits.
pub struct Stopwatch {
    started: Instant,
    held_back: Duration,
}

impl Stopwatch {
    /// Starts to measure.
    pub fn start() -> Stopwatch {
        Stopwatch { started: Instant::now(), held_back: HELD_BACK.get() }
    }

    /// The time so far.
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed().saturating_sub(HELD_BACK.get() - self.held_back)
    }
}

/// A peer's remaining budget of timeouts and total time.
#[derive(Clone, Debug)]
pub struct WaitsLeft {
    waits_left: u32,
    passed: u32,
    /// The deadline for all cases, and the time limit that set it.
    end: Option<(Instant, Duration)>,
}

/// The default time limit for a number of cases: about ten times the time of the slowest real peers, and at least ten
/// minutes.
pub fn time_limit(role: Role, cases: usize) -> Duration {
    let each = match role {
        Role::Codec => Duration::from_millis(250),
        Role::Broker => Duration::from_secs(2),
        Role::Client | Role::App => Duration::from_secs(5),
    };
    Duration::from_secs(600) + each * u32::try_from(cases).unwrap_or(u32::MAX)
}

/// Formats a time limit.
pub fn told(limit: Duration) -> String {
    match limit.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds.div_ceil(60)),
    }
}

impl WaitsLeft {
    /// How many timeouts of up to [`WaitsLeft::WAIT`] a peer may have in one run: five minutes in total.
    pub const WAITS: u32 = 60;
    /// The unit of the budget. A longer timeout uses several units, rounded up.
    pub const WAIT: Duration = Duration::from_secs(5);

    /// Creates a full budget.
    pub fn new() -> WaitsLeft {
        WaitsLeft { waits_left: WaitsLeft::WAITS, passed: 0, end: None }
    }

    /// Sets the time limit for all cases, starting now.
    pub fn limit(&mut self, limit: Duration) {
        self.end = Instant::now().checked_add(limit).map(|end| (end, limit));
    }

    /// Records a timeout.
    pub fn passed(&mut self, deadline: Duration) {
        let waits = deadline.as_millis().div_ceil(WaitsLeft::WAIT.as_millis()).max(1);
        self.waits_left = self.waits_left.saturating_sub(u32::try_from(waits).unwrap_or(u32::MAX));
        self.passed += 1;
    }

    /// The number of timeouts so far.
    pub fn count(&self) -> u32 {
        self.passed
    }

    /// The reason to give up on the peer, or `None` while its budget lasts.
    pub fn at_end(&self) -> Option<String> {
        self.at_end_without(Duration::ZERO)
    }

    /// Like [`WaitsLeft::at_end`], if so much time does not count.
    pub fn at_end_without(&self, excused: Duration) -> Option<String> {
        let passed = self.passed;
        if self.waits_left == 0 {
            return Some(format!("given up after {passed} timeouts"));
        }
        let (_, limit) = self.end.filter(|(end, _)| Instant::now().checked_duration_since(*end) >= Some(excused))?;
        Some(format!("given up after {}, the time limit for all its cases (--time-limit)", told(limit)))
    }
}

impl Default for WaitsLeft {
    fn default() -> WaitsLeft {
        WaitsLeft::new()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn until_end(deadline: Duration) -> u32 {
        let mut waits_left = WaitsLeft::new();
        while waits_left.at_end().is_none() {
            waits_left.passed(deadline);
        }
        waits_left.count()
    }

    #[test]
    fn all_cases_together_have_a_limit() {
        let mut waits_left = WaitsLeft::new();
        waits_left.limit(Duration::MAX);
        assert_eq!(waits_left.at_end(), None);
        waits_left.limit(Duration::ZERO);
        let why = "given up after 0 s, the time limit for all its cases (--time-limit)";
        assert_eq!(waits_left.at_end().as_deref(), Some(why));
        assert_eq!(told(time_limit(Role::Codec, 12_000)), "60 min");
    }

    #[test]
    fn longer_deadlines_are_waited_for_less_often() {
        // 60 waits of 5 s.
        for (milliseconds, times) in [(10, 60), (5_000, 60), (5_001, 30), (8_000, 30), (25_000, 12), (1_000_000, 1)] {
            assert_eq!(until_end(Duration::from_millis(milliseconds)), times, "{milliseconds} ms");
        }
    }
}
