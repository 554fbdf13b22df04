//! Cases in which a new member must join before the next request, which uses another connection.
//!
//! The protocol gives no order between connections, and the broker holds the response to the join, so only a pause can
//! order the two. A short pause is usually enough, but a busy broker or a slow proxy may need longer.

use super::own_request::JOIN_GROUP;
use crate::brokers::Case;
use crate::brokers::transcript::Transcript;
use crate::judge::Judgement;
use crate::rows::Class;

/// This is well below the session timeouts of the cases.
const LONG_PAUSE_MS: u64 = 2000;

/// Returns the case with a long pause after the join, if an overtaken join can explain the judgement.
pub(super) fn with_long_pause(case: &Case, transcript: &Transcript, judgement: &Judgement) -> Option<Case> {
    let join = case
        .steps
        .windows(2)
        .position(|pair| pair[0].api == JOIN_GROUP && pair[0].pipelined && pair[0].connection != pair[1].connection)?;
    let was_sent = transcript.steps.len() > join;
    let is_wrong = matches!(judgement.class, Some(Class::WrongValue | Class::WrongAnswer));
    (was_sent && is_wrong).then(|| {
        let mut case = case.clone();
        case.steps[join + 1].after_ms = LONG_PAUSE_MS;
        case
    })
}
