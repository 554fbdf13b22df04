//! Checks that the broker is still up. After closing a connection, a broker must serve the next one. If it stops
//! accepting connections or answering, it fails the current case, and no more cases can run on it.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use codec::ApiVersion;
use serde_json::json;

use super::LiveBroker;
use super::health::LastSent;
use super::own_request::API_VERSIONS;
use crate::transcript::{After, FailedRequest, Presence, Why};
use base::driver::admin;
use base::interrupt::interrupted;
use base::peer::time_limit::pause;
use base::timeouts::UNRESPONSIVE;

/// The minimum number of attempts for an unresponsive broker.
const ATTEMPTS: usize = 3;
/// A proxy or a container's port closes each connection while its broker restarts. So many probes take 350 ms.
const CLOSED_IN_A_ROW: u32 = 4;
/// The number of requests for the memory baseline: about as many as the largest case sends.
const WELL_FORMED: usize = 500;

impl LiveBroker<'_> {
    /// Records the bytes sent, and the case or request that sent them.
    pub(crate) fn remember(&self, by: impl FnOnce() -> String, frames: &[impl AsRef<[u8]>]) {
        if !frames.is_empty() {
            let bytes = frames.iter().flat_map(|frame| frame.as_ref().iter().copied()).collect();
            *self.health.last_sent.borrow_mut() = LastSent { by: by(), bytes, wrong: None };
        }
    }

    /// Whether the broker is up. One that only refuses connections for their rate is.
    pub(crate) fn presence(&self) -> Presence {
        if let Some(presence) = self.health.unreported.take() {
            return presence;
        }
        let slowdowns = self.slowdowns();
        let (presence, has_lost_probe) = self.look_for_broker();
        let is_limited = has_lost_probe && self.has_refused_since(slowdowns);
        self.health.unreported.take();
        if is_limited { Presence::There } else { presence }
    }

    /// Also returns whether a probe was lost.
    pub(super) fn look_for_broker(&self) -> (Presence, bool) {
        let mut has_lost_probe = false;
        let presence = self.probe_until_answered(&mut has_lost_probe);
        (presence, has_lost_probe)
    }

    /// Sends ApiVersions on new connections until the broker answers or the retry period ends.
    fn probe_until_answered(&self, has_lost_probe: &mut bool) -> Presence {
        let request =
            || self.encoded(API_VERSIONS, ApiVersion(0), &json!({})).expect("ApiVersions version 0 is defined");
        let deadline = Instant::now() + UNRESPONSIVE;
        let (mut between, mut refused, mut closed) = (Duration::from_millis(50), 0, 0);
        for attempt in 1.. {
            match self.round_trip(request()) {
                // Do not blame the broker after an interrupt.
                _ if interrupted() => return Presence::There,
                // A load balancer may cause a single refused connection.
                Ok(_) if refused > 1 => return Presence::CameBack,
                Ok(_) if closed >= CLOSED_IN_A_ROW && self.is_external() && !self.has_bad_network() => {
                    return Presence::CameBack;
                }
                Ok(_) => return Presence::There,
                // The response was already faulty at the start of the run.
                Err(FailedRequest { why, .. }) if why.answers_api_versions() && self.api_versions_fault.is_some() => {
                    return Presence::There;
                }
                Err(FailedRequest { why, .. }) => {
                    *has_lost_probe |= why.may_be_refusal();
                    refused += u32::from(why == Why::NoConnection(ErrorKind::ConnectionRefused));
                    closed += u32::from(matches!(why, Why::Closed | Why::NoConnection(ErrorKind::ConnectionAborted)));
                    let has_exited =
                        || why == Why::NoConnection(ErrorKind::ConnectionRefused) && self.target.last_words().is_some();
                    if attempt >= ATTEMPTS && Instant::now() + between > deadline || has_exited() {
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
    pub fn is_out_of_reach(&self, last: &str) -> bool {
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
        let last_sent = self.health.last_sent.take();
        let closes = |seconds| {
            pause(Duration::from_secs(seconds));
            matches!(self.own(|broker| admin::metadata(broker, Some(&[]))), Err(FailedRequest { why: Why::Closed, .. }))
        };
        let has_stopped = [0, 1, 2].into_iter().all(closes);
        self.health.last_sent.replace(last_sent);
        has_stopped && !interrupted()
    }

    /// Whether some new connections are lost even at ApiVersions. Then no request of a case is to blame for that.
    pub fn has_bad_network(&self) -> bool {
        /// So many probes miss a loss of one connection in twenty less than once in a hundred times.
        const PROBES: usize = 100;
        let probe = || self.round_trip(self.encoded(API_VERSIONS, ApiVersion(0), &json!({}))?);
        self.quirks.probes.has_bad_network(|| (0..PROBES).any(|_| probe().is_err_and(|failed| failed.why.is_lost())))
    }

    /// Measures the baseline memory growth under well-formed requests, each on a new connection. It stops if the broker
    /// is gone, because each further request would wait for it.
    pub(super) fn grow_anyway(&self) {
        self.health.memory.watch();
        for _ in 0..WELL_FORMED {
            if matches!(self.presence(), Presence::Gone(_)) {
                break;
            }
        }
        self.health.memory.grows_anyway.set(self.health.memory.growth());
    }

    /// Returns the broker's state after a case, for the judge. A broker that is gone gets no more requests.
    pub(crate) fn after(&self, presence: Presence, case: &str) -> After {
        let LastSent { by, bytes, wrong } = &*self.health.last_sent.borrow();
        let is_local = self.address.ip().is_loopback();
        let (last, sent, wrong) = (by.clone(), bytes.clone(), wrong.clone());
        let after = After { presence, is_local, last, sent, wrong, grown: self.health.memory.has_grown() };
        if let (Presence::Gone(_) | Presence::Wedged, Some((_, what))) = (presence, after.fault()) {
            let _ = self.health.gone.set(format!("{what} after {case}"));
        }
        after
    }
}
