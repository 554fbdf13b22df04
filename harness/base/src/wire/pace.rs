//! Spaces out the connections to one broker. A hosted service closes those that come too fast.

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use crate::interrupt::pause;
use crate::parallel::locked;

/// The time between two connections to another machine. That gives half of the 100 a second that MSK Serverless takes.
const REMOTE_GAP: Duration = Duration::from_millis(20);
/// How long a connection may count against a limit. For Apache Kafka that is 11 s by default.
const MEMORY: Duration = Duration::from_secs(30);
const SECOND: Duration = Duration::from_secs(1);

/// Clones share one pace.
#[derive(Clone, Debug, Default)]
pub struct Pace(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    gap: Duration,
    /// When the recent connections began, in order. The last ones may lie ahead.
    starts: VecDeque<Instant>,
    /// The most connections that began within one second.
    peak: usize,
    waited: Duration,
}

impl State {
    /// Returns when the next connection may begin.
    fn book(&mut self, now: Instant, is_local: bool) -> Instant {
        let gap = if is_local { self.gap } else { self.gap.max(REMOTE_GAP) };
        let last = self.starts.back().copied();
        let start = last.map_or(now, |last| now.max(last + gap));
        self.waited += start - last.map_or(now, |last| last.max(now));
        self.starts.push_back(start);
        self.starts.drain(..self.starts.partition_point(|one| *one + MEMORY < start));
        self.peak = self.peak.max(self.starts.len() - self.starts.partition_point(|one| *one + SECOND <= start));
        start
    }
}

impl Pace {
    /// Waits until the next connection may begin.
    pub(super) fn admit(&self, address: SocketAddr) {
        let start = locked(&self.0).book(Instant::now(), address.ip().is_loopback());
        pause(start.saturating_duration_since(Instant::now()));
    }

    /// Sets the time between two connections.
    pub fn set_gap(&self, gap: Duration) {
        locked(&self.0).gap = gap;
    }

    /// The number of connections that may still count against a limit.
    pub fn recent(&self) -> usize {
        locked(&self.0).starts.len()
    }

    /// The most connections that began within one second.
    pub fn peak(&self) -> usize {
        locked(&self.0).peak
    }

    /// For how long any connection has waited.
    pub fn waited(&self) -> Duration {
        locked(&self.0).waited
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_another_machine_gets_fifty_connections_a_second() {
        let now = Instant::now();
        for (is_local, peak, waited) in [(true, 200, Duration::ZERO), (false, 50, Duration::from_millis(199 * 20))] {
            let mut state = State::default();
            let last = Vec::from_iter((0..200).map(|_| state.book(now, is_local))).pop();
            assert_eq!((state.peak, state.waited, last), (peak, waited, Some(now + waited)));
        }
    }
}
