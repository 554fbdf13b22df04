//! The checks that are under way, so that the progress can say what a run waits for.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use base::parallel::locked;

/// Most checks are over sooner.
const NOTICEABLE: Duration = Duration::from_secs(3);

/// The start, the peer and the id of each, the oldest first.
#[derive(Default)]
pub(super) struct Waits(Mutex<Vec<(Instant, String, String)>>);

impl Waits {
    pub fn during<T>(&self, peer: &str, check: String, work: impl FnOnce() -> T) -> T {
        let own = (Instant::now(), peer.to_owned(), check);
        locked(&self.0).push(own.clone());
        let done = work();
        locked(&self.0).retain(|other| *other != own);
        done
    }

    /// Continues the line of a peer's progress.
    pub fn longest(&self, peer: &str, now: Instant) -> String {
        let all = locked(&self.0);
        let longest = all.iter().find(|(_, own, _)| own == peer).filter(|(start, ..)| now - *start >= NOTICEABLE);
        longest
            .map(|(start, _, check)| format!(", waiting for {check} ({} s so far)", (now - *start).as_secs()))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_check_of_a_peer_is_named_once_it_is_slow() {
        let waits = Waits::default();
        let after = |peer, seconds| waits.longest(peer, Instant::now() + Duration::from_secs(seconds));
        let told =
            waits.during("p", "old".into(), || waits.during("p", "new".into(), || [after("p", 60), after("q", 60)]));
        assert!(told[0].starts_with(", waiting for old (6") && told[1].is_empty(), "{told:?}");
        assert_eq!(after("p", 60), "");
    }
}
