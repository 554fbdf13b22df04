//! The rule that a response comes at once if its request gives no reason to wait.

use messages::owned::{Request as _, *};

use super::{Answered, Found, Micros, Sent};
use base::api;

/// Apache Kafka takes milliseconds, and a busy machine does not stop it for so long twice.
const LATE: Micros = 2_000_000;
/// These wait for other members.
const WAITING: [&str; 2] = [JoinGroupRequest::API, SyncGroupRequest::API];
/// A larger request may take its time.
const SMALL: usize = 1 << 14;

#[derive(Default)]
pub(super) struct Pace {
    /// When the suite last sent or read anything. Until then it may not have looked for this response.
    last_event: Micros,
    /// Whether a quota or a large request may hold up any response from now on.
    may_be_busy: bool,
}

impl Pace {
    pub fn send(&mut self, sent: Sent, bytes: usize) {
        self.last_event = sent.at;
        // A quota mutes the connection without notice after a request that has no response.
        self.may_be_busy |= bytes > SMALL || api::named(sent.api).is_some_and(|facts| !facts.is_answered(sent.body));
    }

    pub fn receive(&mut self, Answered { request, body, at, .. }: Answered, found: &mut Found) {
        let silence = at.saturating_sub(std::mem::replace(&mut self.last_event, at));
        self.may_be_busy |= body.number_of("ThrottleTimeMs") > Some(0);
        let allowed_ms = request.body.number_of("MaxWaitMs").and_then(|time| u64::try_from(time).ok()).unwrap_or(0);
        if !self.may_be_busy && !WAITING.contains(&request.api) && silence >= allowed_ms * 1000 + LATE {
            found.add(
                "late-answer",
                "",
                format!("the response takes more than {} s longer than its request asks", LATE / 1_000_000),
            );
        }
    }
}
