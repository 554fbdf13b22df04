//! What a client owes a broker that is not ready or throttles it: it waits, and tries again only if that is safe.

use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{CreatePartitionsRequest, Request as _};

use super::LiveBroker;
use super::own_request::{CREATE_TOPICS, DELETE_TOPICS};
use super::quirks::Hindrances;
use crate::judge::codes;
use crate::message::Answer;
use crate::{Case, Consent};
use base::api::{self, Waiter};
use base::case::expect::{Expect, Matcher};
use base::driver::consent;
use base::timeouts::{LOADING, READY, SILENCE, VISIBLE};
use base::wire::quota::Reply;

const THROTTLE_TIME: &str = "ThrottleTimeMs";
/// The APIs that a quota on partitions throttles (KIP-599).
const MUTATIONS: [&str; 3] = [CREATE_TOPICS, DELETE_TOPICS, CreatePartitionsRequest::API];

/// The reason for skipping a case that a quota disturbed.
pub(super) const THROTTLED: &str =
    "a quota throttled the suite: raise the quota of its user and of the client id kafka-conform";

/// A retriable error that a step did not expect.
pub(super) struct Transient {
    pub api: String,
    pub code: i64,
    /// Whether the broker may have applied a part of the requests, so that sending them again spoils the case.
    pub is_partial: bool,
}

impl Transient {
    /// Whether the error outlasted all retries, so that it is the broker's answer.
    pub fn has_lasted(&self, broker: &LiveBroker) -> bool {
        broker.quirks.readiness.has_lasted(&self.api, self.code)
    }

    /// The reason for skipping a case that had to repeat a write.
    pub fn spoiled(&self) -> String {
        format!("{} returned the retriable error {} for a part of a write: run the case again", self.api, self.code)
    }
}

/// Whether a client retries this error of an API.
pub(super) fn is_retriable(api: &str, code: i64) -> bool {
    Waiter::Step.waits_for(code) || api::named(api).is_some_and(|facts| facts.retriable.contains(&code))
}

/// How long the broker asks the client to wait (KIP-219).
fn throttle_of(answer: &Answer) -> Option<Duration> {
    let milliseconds = u64::try_from(answer.body().number_of(THROTTLE_TIME)?).ok()?;
    (milliseconds > 0).then(|| Duration::from_millis(milliseconds))
}

impl Case {
    /// Whether the case provokes throttling on purpose.
    pub(super) fn tests_throttling(&self) -> bool {
        self.steps.iter().any(|step| match &step.expect {
            Some(Expect::Values(values)) => matches!(values.get(THROTTLE_TIME), Some(Matcher::AtLeast(1..))),
            _ => false,
        })
    }
}

impl LiveBroker<'_> {
    /// Whether these bytes change nothing on the broker.
    pub(crate) fn only_reads(&self, frame: &[u8]) -> bool {
        consent::of_bytes(self.protocol, frame).iter().all(|consent| *consent == Consent::Describe)
    }

    /// Returns the throttle time of a response, and counts it unless it may come from a quota on partitions.
    pub(super) fn hear_throttle(&self, api: &str, answer: &Answer) -> Option<Duration> {
        throttle_of(answer).inspect(|_| {
            if !MUTATIONS.contains(&api) {
                self.quirks.throttles.note();
            }
        })
    }

    /// Notes what the response to a step says about a quota on partitions.
    pub(super) fn hear_of_quota(&self, api: &str, answer: &Answer) {
        if MUTATIONS.contains(&api) {
            let throttle = throttle_of(answer);
            let codes = codes(api, answer).filter_map(|code| code.try_into().ok()).map(ErrorCode);
            let reply = Reply::new(throttle.unwrap_or_default(), codes);
            self.quota().hear(reply);
            let is_throttled = reply.is_refused || throttle.is_some();
            self.quirks.hindrances.update(|met| Hindrances { is_throttled: met.is_throttled || is_throttled, ..met });
        }
    }

    /// Whether to try again after a retriable error. If an error outlasts its time once, later cases do not wait for it.
    pub(super) fn waits_out(&self, api: &str, code: i64, began: Instant) -> bool {
        let is_loading = code == i64::from(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
        let usual = if Waiter::Step.waits_for(code) { READY } else { VISIBLE };
        if began.elapsed() >= if is_loading { LOADING } else { usual } {
            self.quirks.readiness.note_lasting_error(api, code);
        }
        let waits = !self.quirks.readiness.has_lasted(api, code);
        // A shorter wait lets no session expire.
        if is_loading && waits && began.elapsed() >= SILENCE {
            self.quirks.hindrances.update(|met| Hindrances { is_loading: true, ..met });
        }
        base::output::verbose(format_args!(
            "{} after: {api}: error {code}",
            if waits { "retrying" } else { "giving up" }
        ));
        waits
    }
}
