//! Decides whether a step is sent again after an unexpected response. It reads no clock.

use std::time::Duration;

use crate::timeouts::SETTLED;

const FIRST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(50);

/// What an unexpected response may be waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pending {
    /// A change that the case allows this long to become visible.
    Change(Duration),
    /// The end of a contradiction in a response to a read.
    Agreement,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Wait {
    For(Duration),
    Over,
}

/// The pauses between the attempts of one step.
pub(super) struct Patience {
    next_pause: Duration,
}

impl Patience {
    pub fn new() -> Patience {
        Patience { next_pause: FIRST_PAUSE }
    }

    /// Returns the pause before the next attempt. Each is twice the last, up to a limit.
    pub fn back_off(&mut self) -> Duration {
        let pause = self.next_pause;
        self.next_pause = (pause * 2).min(LONGEST_PAUSE);
        pause
    }

    /// Decides after a response that came `waited` after the first attempt began.
    pub fn after(&mut self, pending: Pending, waited: Duration) -> Wait {
        let pause = self.back_off();
        let has_time = match pending {
            Pending::Change(timeout) => waited + pause < timeout,
            Pending::Agreement => waited < SETTLED,
        };
        if has_time { Wait::For(pause) } else { Wait::Over }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_and_no_attempt_starts_after_the_timeout() {
        let pauses = |pending| {
            let mut patience = Patience::new();
            let mut pauses = Vec::new();
            while let Wait::For(pause) = patience.after(pending, pauses.iter().sum()) {
                pauses.push(pause);
            }
            pauses
        };
        assert_eq!(
            pauses(Pending::Change(Duration::from_millis(200))),
            [2, 4, 8, 16, 32, 50, 50].map(Duration::from_millis)
        );
        assert!((SETTLED..SETTLED + LONGEST_PAUSE).contains(&pauses(Pending::Agreement).iter().sum()));
    }
}
