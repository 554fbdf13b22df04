//! Decides what follows an attempt at a group of steps. It reads no clock and sends nothing.

use std::time::Duration;

use base::timeouts::SETTLED;

const FIRST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(50);

/// What the responses of an attempt mean.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Responses {
    Expected,
    /// No wait can mend them.
    Wrong,
    /// One has an error that clients retry.
    Retriable,
    /// A change has not shown yet. The wait is shorter than the case allows if this broker never showed such a change.
    LackChange {
        timeout: Duration,
        is_shortened: bool,
    },
    /// The response to a read contradicts itself.
    Contradictory,
}

/// The attempts so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Attempts {
    pub repeats: u32,
    /// The time since the first began.
    pub waited: Duration,
    /// Whether the suite has waited for the node to catch up with its cluster.
    pub has_awaited_node: bool,
    /// Whether a write may have been applied twice.
    pub is_spoiled: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Action {
    NextGroup,
    RepeatAfter(Duration),
    /// Repeat once the node has caught up. If the suite cannot tell, that is [`Action::TimeOut`].
    AwaitNode,
    TimeOut,
    Fail,
    /// The case gets no verdict.
    Skip,
}

/// The pause before a repeat. Each is twice the last, up to a limit.
pub(super) fn back_off(repeats: u32) -> Duration {
    FIRST_PAUSE.saturating_mul(2_u32.saturating_pow(repeats)).min(LONGEST_PAUSE)
}

pub(super) fn next_action(responses: Responses, attempts: Attempts) -> Action {
    let pause = back_off(attempts.repeats);
    match responses {
        Responses::Retriable => Action::RepeatAfter(pause),
        _ if attempts.is_spoiled => Action::Skip,
        Responses::Expected => Action::NextGroup,
        Responses::Wrong => Action::Fail,
        Responses::LackChange { timeout, .. } if attempts.waited + pause < timeout => Action::RepeatAfter(pause),
        Responses::LackChange { is_shortened: false, .. } if !attempts.has_awaited_node => Action::AwaitNode,
        Responses::Contradictory if attempts.waited < SETTLED => Action::RepeatAfter(pause),
        Responses::LackChange { .. } | Responses::Contradictory => Action::TimeOut,
    }
}

#[cfg(test)]
mod tests {
    use super::Action::*;
    use super::Responses::*;
    use super::*;

    #[test]
    fn each_kind_of_response_has_its_action() {
        let ms = Duration::from_millis;
        let first = Attempts::default();
        let spoiled = Attempts { is_spoiled: true, ..first };
        let after = |repeats, waited| Attempts { repeats, waited, ..first };
        let [lack, hopeless] = [false, true].map(|is_shortened| LackChange { timeout: ms(200), is_shortened });
        for (responses, attempts, action) in [
            (Expected, first, NextGroup),
            (Wrong, first, Fail),
            (Retriable, first, RepeatAfter(ms(2))),
            (Retriable, after(3, ms(14)), RepeatAfter(ms(16))),
            (Retriable, after(500, ms(25_000)), RepeatAfter(ms(50))),
            (Retriable, spoiled, RepeatAfter(ms(2))),
            (Expected, spoiled, Skip),
            (Wrong, spoiled, Skip),
            (lack, spoiled, Skip),
            (lack, after(6, ms(149)), RepeatAfter(ms(50))),
            (lack, after(6, ms(150)), AwaitNode),
            (lack, Attempts { has_awaited_node: true, ..after(6, ms(150)) }, TimeOut),
            (hopeless, after(6, ms(150)), TimeOut),
            (Contradictory, after(9, SETTLED - ms(1)), RepeatAfter(ms(50))),
            (Contradictory, after(9, SETTLED), TimeOut),
        ] {
            assert_eq!(next_action(responses, attempts), action, "{responses:?} {attempts:?}");
        }
    }
}
