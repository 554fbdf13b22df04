//! Checks that the broker is still up. After closing a connection, a broker must serve the next one. If it stops
//! accepting connections or answering, it fails the current case, and no more cases can run on it.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use codec::ApiVersion;
use serde_json::json;

use super::LiveBroker;
use super::own_request::API_VERSIONS;
use crate::brokers::transcript::{After, FailedRequest, MEMORY_BOUND, Presence, Why};
use crate::driver::admin;
use crate::interrupt::interrupted;
use crate::peer::time_limit::pause;

/// The retry period and the minimum number of attempts for an unresponsive broker, which may only be slow.
const TIMEOUT: Duration = Duration::from_secs(4);
const ATTEMPTS: usize = 3;
/// The number of requests for the memory baseline: about as many as the largest case sends.
const WELL_FORMED: usize = 500;

/// The last bytes sent to a broker, and the case or request that sent them.
#[derive(Clone, Debug, Default)]
pub(super) struct LastSent {
    pub by: String,
    pub bytes: Vec<u8>,
    /// The defect in the request, if it is one of a series of malformed requests.
    pub wrong: Option<String>,
}

impl LiveBroker<'_> {
    /// Records the bytes sent, and the case or request that sent them.
    pub(super) fn remember(&self, by: impl FnOnce() -> String, frames: &[impl AsRef<[u8]>]) {
        if !frames.is_empty() {
            let bytes = frames.iter().flat_map(|frame| frame.as_ref().iter().copied()).collect();
            *self.last_sent.borrow_mut() = LastSent { by: by(), bytes, wrong: None };
        }
    }

    /// Sends ApiVersions on new connections until the broker answers or the retry period ends.
    pub(super) fn presence(&self) -> Presence {
        let request =
            || self.encoded(API_VERSIONS, ApiVersion(0), &json!({})).expect("ApiVersions version 0 is defined");
        let deadline = Instant::now() + TIMEOUT;
        let (mut between, mut refused) = (Duration::from_millis(50), 0);
        for attempt in 1.. {
            match self.round_trip(request()) {
                // Do not blame the broker after an interrupt.
                _ if interrupted() => return Presence::There,
                // A load balancer may cause a single refused connection.
                Ok(_) if refused > 1 => return Presence::CameBack,
                Ok(_) => return Presence::There,
                // The response was already faulty at the start of the run.
                Err(FailedRequest { why, .. }) if why.is_of_a_broker() && self.api_versions_fault.is_some() => {
                    return Presence::There;
                }
                Err(FailedRequest { why, .. }) => {
                    refused += u32::from(why == Why::NoConnection(ErrorKind::ConnectionRefused));
                    if attempt >= ATTEMPTS && Instant::now() + between > deadline {
                        return Presence::Gone(why);
                    }
                }
            }
            pause(between);
            between = (between * 2).min(Duration::from_secs(1));
        }
        unreachable!("the loop ends only by returning")
    }

    /// Whether an external broker no longer answers at all. The network or the login may be the cause, so a missing response
    /// then proves nothing. The broker counts as gone after `last`.
    pub(crate) fn is_out_of_reach(&self, last: &str) -> bool {
        if self.is_external() && !self.is_gone() {
            self.after(self.presence(), last);
        }
        self.is_external() && self.is_gone()
    }

    /// Whether the broker now closes every connection at a Metadata request that it answered before. A panic that poisons
    /// a lock has this effect, and ApiVersions does not show it.
    pub(super) fn has_stopped_serving(&self) -> bool {
        if self.nodes.get().is_none() {
            return false;
        }
        // The case's request is the evidence, not the probe.
        let last_sent = self.last_sent.take();
        let closes = |seconds| {
            pause(Duration::from_secs(seconds));
            matches!(self.own(|broker| admin::metadata(broker, Some(&[]))), Err(FailedRequest { why: Why::Closed, .. }))
        };
        let has_stopped = [0, 1, 2].into_iter().all(closes);
        self.last_sent.replace(last_sent);
        has_stopped && !interrupted()
    }

    /// Starts measuring the broker's memory growth from its current level.
    pub(super) fn watch_memory(&self) {
        let pid = self.target.pid;
        if let Some(pid) = pid {
            // Reset the peak to the current usage. Without permission for this, peaks below the old one go unnoticed.
            let _ = std::fs::write(format!("/proc/{pid}/clear_refs"), "5");
        }
        self.memory.set(pid.and_then(peak_memory));
    }

    /// The growth of the broker's peak memory in bytes, or 0 if memory is not measured.
    pub(super) fn growth(&self) -> u64 {
        let before = self.memory.get();
        let now = before.and(self.target.pid).and_then(peak_memory);
        now.zip(before).map_or(0, |(now, before)| now.saturating_sub(before))
    }

    /// Returns the memory growth if it exceeds the limit.
    pub(super) fn has_grown(&self) -> Option<u64> {
        Some(self.growth()).filter(|growth| *growth > MEMORY_BOUND + self.grows_anyway.get())
    }

    /// Whether the memory grows while no requests are sent.
    pub(super) fn is_growing(&self) -> bool {
        const LOOK: Duration = Duration::from_millis(300);
        // An idle broker allocates almost nothing.
        const GROWS: u64 = 2 << 20;
        let before = self.growth();
        self.memory.get().is_some() && {
            pause(LOOK);
            self.growth() >= before + GROWS
        }
    }

    /// Whether the memory grows past the limit while no requests are sent.
    pub(super) fn grows_alone(&self) -> bool {
        while self.has_grown().is_none() {
            if !self.is_growing() {
                return false;
            }
        }
        true
    }

    /// Measures the baseline memory growth under well-formed requests, each on a new connection.
    pub(super) fn grow_anyway(&self) {
        self.watch_memory();
        for _ in 0..WELL_FORMED {
            self.presence();
        }
        self.grows_anyway.set(self.growth());
    }

    /// Returns the broker's state after a case, for the judge. A broker that is gone gets no more requests.
    pub(super) fn after(&self, presence: Presence, case: &str) -> After {
        let LastSent { by, bytes, wrong } = &*self.last_sent.borrow();
        let is_local = self.address.ip().is_loopback();
        let (last, sent, wrong) = (by.clone(), bytes.clone(), wrong.clone());
        let after = After { presence, is_local, last, sent, wrong, grown: self.has_grown() };
        if let (Presence::Gone(_) | Presence::Wedged, Some((_, what))) = (presence, after.fault()) {
            let _ = self.gone.set(format!("{what} after {case}"));
        }
        after
    }
}

/// The peak resident memory of a process in bytes, or `None` without `/proc`.
fn peak_memory(pid: u32) -> Option<u64> {
    crate::procfs::size(&format!("{pid}/status"), "VmHWM")
}
