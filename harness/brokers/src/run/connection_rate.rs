//! Tells a service that refuses connections for their rate from a broker that closes one by fault, or has died.
//!
//! The probes are harmless requests, each on a new connection. A limit on the rate loses some of them at the pace of the run,
//! many in a burst, and none at a slower pace. A dead broker or a bad network loses the same share at any pace.

use std::io::ErrorKind;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use codec::ApiVersion;
use messages::owned::{ApiVersionsRequest, Request as _};

use super::LiveBroker;
use super::own_request::CORRELATION_OF_OUR_OWN;
use crate::transcript::Presence;
use base::interrupt::{Urgency, interrupted, pause};
use base::output::verbose;
use base::parallel::{in_parts, locked};
use base::timeouts::{ADMISSION, ANSWER};
use base::wire::connection::Received;
use base::wire::header::Header;

/// The suite tries no pace outside this range of connections a second.
const RATES: (f64, f64) = (2.0, 200.0);
/// The run keeps this share of the pace at which no probe was lost, because the limit may lie just above that.
const MARGIN: f64 = 0.7;
/// The fewest probes that confirm a pace. They also take at least two seconds.
const FEWEST_PROBES: usize = 30;
const MOST_PROBES: usize = 2000;
/// A limit that is used up loses at least a tenth of so many probes in a burst.
const BURST: usize = 200;
/// After so many searches that found no limit, only a lost probe starts another. After twice as many, nothing does.
const VAIN_SEARCHES: u32 = 2;

/// What all threads of a run know about the broker's limit.
#[derive(Debug, Default)]
pub(super) struct ConnectionRate {
    /// How often the run has slowed down.
    slowdowns: AtomicU32,
    /// Locked during a search.
    search: Mutex<Search>,
}

#[derive(Debug, Default)]
struct Search {
    /// The connections a second that the run keeps to.
    rate: Option<f64>,
    in_vain: u32,
}

impl LiveBroker<'_> {
    /// Marks this moment for [`Self::has_refused_since`].
    pub(super) fn slowdowns(&self) -> u32 {
        self.target.access.connection_rate.slowdowns.load(Ordering::Relaxed)
    }

    /// Call this after a lost connection. Returns whether the broker has refused connections for their rate since
    /// [`Self::slowdowns`] gave this number. The run then goes on at a pace that the broker takes.
    pub(super) fn has_refused_since(&self, slowdowns: u32) -> bool {
        if !self.is_external() || !self.watch().has_answered() || self.is_gone() {
            return false;
        }
        let shared = &self.target.access.connection_rate;
        let mut search = locked(&shared.search);
        if self.slowdowns() == slowdowns && search.in_vain < 2 * VAIN_SEARCHES && self.slow_down(&mut search) {
            shared.slowdowns.fetch_add(1, Ordering::Relaxed);
        }
        self.slowdowns() != slowdowns
    }

    /// Looks for a limit, and returns whether there is one.
    fn slow_down(&self, search: &mut Search) -> bool {
        let pace = &self.target.access.security.pace;
        // The search outlasts a restart, so it has to tell of that.
        let (presence, has_lost_probe) = self.look_for_broker();
        self.health.unreported.update(|earlier| earlier.or((presence != Presence::There).then_some(presence)));
        if !has_lost_probe && (search.in_vain >= VAIN_SEARCHES || presence != Presence::There) {
            return false;
        }
        if has_lost_probe && !self.admits_again() {
            search.in_vain = u32::MAX;
            return false;
        }
        let load = if has_lost_probe { 2 * pace.recent() } else { 2 * pace.peak() };
        let gap = |rate: f64| Duration::from_secs_f64(1.0 / rate);
        let (usual_gap, peak) = (search.rate.map_or(Duration::ZERO, gap), pace.peak());
        let is_limit = self.loses_probes(1, load.clamp(FEWEST_PROBES, MOST_PROBES)) && {
            pace.set_gap(Duration::ZERO);
            self.loses_probes(BURST / 10, BURST)
        };
        if !is_limit {
            pace.set_gap(usual_gap);
            search.in_vain += 1;
            return false;
        }
        let mut rate = search.rate.unwrap_or((peak as f64).clamp(10.0 * RATES.0, RATES.1)) / 2.0;
        while rate >= RATES.0 && !interrupted() {
            pace.set_gap(gap(rate));
            pause(Duration::from_secs(1));
            if !self.admits_again() {
                break;
            }
            if !self.loses_probes(1, FEWEST_PROBES.max(2 * rate as usize)) {
                verbose(format_args!("the broker limits connections, and takes {rate:.0} a second"));
                pace.set_gap(gap(*search.rate.insert(rate * MARGIN)));
                self.health.unreported.take();
                return true;
            }
            rate /= 2.0;
        }
        pace.set_gap(usual_gap);
        search.in_vain = u32::MAX;
        false
    }

    /// Waits until a probe is answered. Nobody listens at a port that refuses the connection outright.
    fn admits_again(&self) -> bool {
        let (probe, deadline) = (self.prober(), Instant::now() + ADMISSION);
        loop {
            match probe() {
                Ok(()) => return true,
                Err(ErrorKind::ConnectionRefused | ErrorKind::PermissionDenied) => return false,
                Err(_) if Instant::now() >= deadline || interrupted() => return false,
                Err(_) => pause(Duration::from_millis(500)),
            }
        }
    }

    /// Whether `least` of `count` probes are lost at the current pace.
    fn loses_probes(&self, least: usize, count: usize) -> bool {
        const AT_ONCE: usize = 16;
        let (probe, deadline) = (self.prober(), Instant::now() + ADMISSION);
        let (sent, lost) = (AtomicUsize::new(0), AtomicUsize::new(0));
        in_parts(AT_ONCE, |_| {
            let goes_on = || lost.load(Ordering::Relaxed) < least && Instant::now() < deadline && !interrupted();
            while goes_on() && sent.fetch_add(1, Ordering::Relaxed) < count {
                lost.fetch_add(usize::from(probe().is_err() && !interrupted()), Ordering::Relaxed);
            }
        });
        lost.into_inner() >= least
    }

    /// Returns a probe that any thread can send.
    fn prober(&self) -> impl Fn() -> Result<(), ErrorKind> + Sync {
        let (security, address) = (self.target.access.security.clone(), self.address);
        let header =
            Header { key: ApiVersionsRequest::KEY, version: ApiVersion(0), correlation_id: CORRELATION_OF_OUR_OWN };
        let request = header.request(&[]);
        move || {
            let mut connection = security.connect(address, Urgency::Case).map_err(|error| error.kind())?;
            connection.send(&request);
            match connection.receive(ANSWER) {
                Received::Closed => Err(ErrorKind::ConnectionAborted),
                Received::Silent => Err(ErrorKind::TimedOut),
                _ => Ok(()),
            }
        }
    }
}
