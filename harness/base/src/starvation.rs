//! Measures how much time the suite and its peers lose on a machine that is overloaded or paused.

use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

use crate::parallel::{cores, locked};
use crate::system::runnable_threads;

const TICK: Duration = Duration::from_millis(50);
/// If a tick is this late, the whole process stood still.
const PAUSE: Duration = Duration::from_secs(1);
/// No peer needs more time on a core for the work of one check.
const ENOUGH: Duration = Duration::from_secs(2);

/// The totals since the first measurement.
#[derive(Clone, Copy, Debug)]
struct Reading {
    at: Instant,
    /// The time in which a thread with work had no core.
    lost: Duration,
    pauses: u32,
}

static LAST_TICK: LazyLock<Mutex<Reading>> = LazyLock::new(|| {
    std::thread::spawn(|| {
        let cores = cores();
        loop {
            std::thread::sleep(TICK);
            let threads = runnable_threads().unwrap_or(cores).max(cores);
            let mut last = locked(&LAST_TICK);
            *last = last.until(Instant::now(), cores as f64 / threads as f64);
        }
    });
    Mutex::new(Reading { at: Instant::now(), lost: Duration::ZERO, pauses: 0 })
});

impl Reading {
    /// Also counts a tick that is overdue, because this thread may be the first to wake after a pause.
    fn now() -> Reading {
        locked(&LAST_TICK).until(Instant::now(), 1.0)
    }

    /// The reading at `now`, if a thread had this share of a core since the last tick.
    fn until(self, now: Instant, share: f64) -> Reading {
        let elapsed = now.saturating_duration_since(self.at);
        let lost = elapsed.saturating_sub(elapsed.min(TICK).mul_f64(share));
        Reading { at: now, lost: self.lost + lost, pauses: self.pauses + u32::from(elapsed >= PAUSE) }
    }

    fn starved_since(self, start: Reading) -> Duration {
        let lost = self.lost.saturating_sub(start.lost);
        let left = self.at.saturating_duration_since(start.at).saturating_sub(lost);
        if self.pauses > start.pauses || left < lost.min(ENOUGH) { lost } else { Duration::ZERO }
    }
}

/// Does `work`, and also returns how long it starved. That is zero if it had enough time on a core, and no pause.
pub(crate) fn measure<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let start = Reading::now();
    let result = work();
    (result, Reading::now().starved_since(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pause_or_too_little_time_on_a_core_is_starvation() {
        let start = Reading { at: Instant::now(), lost: Duration::ZERO, pauses: 0 };
        let after = |seconds, share| (0..seconds * 20).fold(start, |last, _| last.until(last.at + TICK, share));
        assert_eq!(after(1, 1.0).starved_since(start), Duration::ZERO);
        assert_eq!(after(1, 0.25).starved_since(start), Duration::from_millis(750));
        assert_eq!(after(15, 0.25).starved_since(start), Duration::ZERO);
        let idle = after(15, 1.0);
        assert_eq!(idle.until(idle.at + TICK + 5 * PAUSE, 1.0).starved_since(start), 5 * PAUSE);
    }
}
