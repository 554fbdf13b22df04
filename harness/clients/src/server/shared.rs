//! What the connections of one server share.

use std::collections::BTreeMap;
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use codec::Protocol;

use super::hook::Hook;
use super::model::login::{MECHANISMS, Sasl};
use super::model::{Addresses, AnyRequest, AnyResponse, Call, Model, Stale};
use super::record::Record;
use super::script::{Replies, Script};
use base::parallel::locked;

#[derive(Clone, Debug)]
pub(super) enum Purpose {
    /// A client case. The server records and limits requests, and uses the model only if the script has records.
    Case,
    /// A stand-in for Apache Kafka, which may have a deliberate fault.
    Broker(Option<&'static dyn Hook>),
    /// A stand-in for Apache Kafka in one session case, whose hook lives as long as the case.
    Session(Arc<dyn Hook + Send>),
}

#[derive(Debug)]
pub(super) struct Shared {
    pub protocol: &'static Protocol,
    pub script: Script,
    pub started: Instant,
    pub addresses: Addresses,
    /// Only the server of a client case has one.
    pub record: Option<Mutex<Record>>,
    /// The login of the listeners that have one.
    pub sasl: Sasl,
    purpose: Purpose,
    replies: Replies,
    state: Mutex<State>,
    /// Signals that the model may have changed, or that the server stops.
    pub changed: Condvar,
}

#[derive(Debug)]
pub(super) struct State {
    pub model: Model,
    pub stop: bool,
    /// How many connections were accepted.
    pub connections: usize,
    /// How many of those are stale, and in which way.
    stale: Option<(usize, Stale)>,
    /// How many requests have arrived.
    pub requests: u64,
    /// The open connections, kept so that they can be closed on shutdown.
    pub sockets: BTreeMap<usize, Arc<TcpStream>>,
    /// The addresses that nodes have moved away from.
    pub given_up: Vec<SocketAddr>,
    /// How many listeners are closed for an outage.
    pub closed_listeners: usize,
    /// Why a listener did not return from one.
    pub lost_listener: Option<String>,
}

impl State {
    /// Closes all connections if the model asks for that. In an outage, each listener closes its own.
    pub fn disconnect_if_due(&mut self) {
        if std::mem::take(&mut self.model.is_disconnecting) {
            self.sockets.values().for_each(|socket| _ = socket.shutdown(Shutdown::Both));
        }
        if let Some(stale) = self.model.stale.take() {
            self.stale = Some((self.connections, stale));
        }
        if std::mem::take(&mut self.model.is_going_down) {
            // A connection wakes the acceptor.
            self.model.node_addresses().for_each(|own| _ = TcpStream::connect_timeout(own, Duration::from_secs(1)));
        }
    }

    /// What has become of the connection with this number, unless it still leads to the cluster.
    pub fn staleness(&self, connection: usize) -> Option<Stale> {
        self.stale.filter(|(count, _)| connection < *count).map(|(_, stale)| stale)
    }

    /// Closes the connections that were made to one address.
    pub fn disconnect_at(&self, address: SocketAddr) {
        let own = self.sockets.values().filter(|socket| socket.local_addr().is_ok_and(|own| own == address));
        own.for_each(|socket| _ = socket.shutdown(Shutdown::Both));
    }
}

impl Shared {
    pub fn new(protocol: &'static Protocol, script: Script, addresses: Addresses, purpose: Purpose) -> Shared {
        let is_case = matches!(purpose, Purpose::Case);
        // Sessions are short, because some broker cases wait for them to expire.
        let (mechanisms, session) = (MECHANISMS.map(str::to_owned).to_vec(), Some(Duration::from_secs(3)));
        let sasl = script.sasl.clone().unwrap_or(Sasl { mechanisms, wrong: None, binary_salt: false, session });
        let mut model = Model::new(addresses.clone(), script.up());
        // 1,000 is Apache Kafka's default. A client case has no fetch sessions, so that each request stands for itself.
        model.session_slots = if is_case { 0 } else { 1000 };
        (model.caps, model.sasl) = (script.caps.clone(), Some(sasl.clone()));
        model.set_limits(&script.limits);
        if let Some(records) = &script.records {
            let partitions = records.keys().last().map_or(1, |last| usize::try_from(*last).map_or(1, |last| last + 1));
            script.topics.iter().for_each(|topic| model.add_topic(topic, model.spread(0..partitions, usize::MAX)));
            script.topics.first().into_iter().for_each(|topic| model.fill(topic, records));
        }
        Shared {
            protocol,
            replies: Replies::new(&script),
            script,
            started: Instant::now(),
            addresses,
            record: is_case.then(Mutex::default),
            sasl,
            purpose,
            state: Mutex::new(State {
                model,
                stop: false,
                connections: 0,
                stale: None,
                requests: 0,
                sockets: BTreeMap::new(),
                given_up: Vec::new(),
                closed_listeners: 0,
                lost_listener: None,
            }),
            changed: Condvar::new(),
        }
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    pub fn is_of_session(&self) -> bool {
        matches!(self.purpose, Purpose::Session(_))
    }

    pub fn hooks(&self) -> impl Iterator<Item = &dyn Hook> {
        let fault = match &self.purpose {
            Purpose::Case => None,
            Purpose::Broker(fault) => *fault,
            Purpose::Session(hook) => Some(&**hook as &dyn Hook),
        };
        [&self.replies as &dyn Hook].into_iter().chain(fault)
    }

    /// Tells the hook of a session that a request is over for its client.
    pub fn delivered(&self, call: &Call) {
        if let Purpose::Session(hook) = &self.purpose {
            let mut state = self.state();
            if hook.delivered(&mut state.model, call) {
                state.disconnect_if_due();
                self.changed.notify_all();
            }
        }
    }

    /// Waits for a change, or for so long.
    pub fn wait<'s>(&self, state: MutexGuard<'s, State>, time: Duration) -> MutexGuard<'s, State> {
        self.changed.wait_timeout(state, time).unwrap_or_else(PoisonError::into_inner).0
    }

    /// Sleeps for `time`. Returns `false` if the server stops first.
    pub fn pause(&self, time: Duration) -> bool {
        let waited = self.changed.wait_timeout_while(self.state(), time, |state| !state.stop);
        !waited.unwrap_or_else(PoisonError::into_inner).0.stop
    }

    /// Returns the model's response, or `None` if the server stops first. Where a real broker would wait, this sleeps
    /// until another request or a timeout may have changed the response, and asks again.
    pub fn answer(&self, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        let mut state = self.state();
        let (arrived, mut is_first) = (call.arrived.unwrap_or_else(|| state.model.clock.now()), true);
        let mut was_held = false;
        while !state.stop {
            let (now, model) = (state.model.clock.now(), &mut state.model);
            let held = self.hooks().find_map(|hook| hook.holds(model, call, request));
            if held.is_some() && !std::mem::replace(&mut was_held, true) {
                self.changed.notify_all();
            }
            let mut until = held.or_else(|| model.muted_until(&call.client));
            if until.is_none() {
                let hooked = self.hooks().find_map(|hook| hook.answer(model, call, request));
                let (response, end) = (hooked.unwrap_or_else(|| request.respond(model, call)), arrived + call.waits);
                // A request that goes on waiting wakes nobody, or two of them would wake each other forever.
                if std::mem::take(&mut is_first) || end <= now {
                    self.changed.notify_all();
                }
                if end <= now {
                    state.disconnect_if_due();
                    return Some(response);
                }
                until = model.next_timeout(now).into_iter().chain([end]).min();
            }
            let left = until?.saturating_duration_since(model.clock.now());
            state.disconnect_if_due();
            state = self.wait(state, left);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use messages::owned::{FetchRequest, Request as _};

    use super::*;

    #[derive(Debug)]
    struct Count(AtomicUsize);

    impl Hook for Count {
        fn answer(&self, _: &mut Model, _: &mut Call, _: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
            self.0.fetch_add(1, Ordering::Relaxed);
            None
        }
    }

    #[test]
    fn a_jump_of_the_clock_before_a_request_is_handled_counts_as_waiting() {
        static COUNT: Count = Count(AtomicUsize::new(0));
        let shared = Shared::new(definitions::bundled(), Script::default(), [].into(), Purpose::Broker(Some(&COUNT)));
        let mut call = Call::new(FetchRequest::API, FetchRequest::KEY, codec::ApiVersion(11), 1);
        call.arrived = Some(shared.state().model.clock.now());
        shared.state().model.clock.advance(Duration::from_secs(2));
        let fetch = shared.state().model.idle_fetch(2_000);
        shared.answer(&mut call, &fetch);
        assert_eq!(COUNT.0.load(Ordering::Relaxed), 1);
    }

    #[test]
    fn two_waiting_requests_neither_poll_nor_wake_each_other_forever() {
        static COUNT: Count = Count(AtomicUsize::new(0));
        let shared = Shared::new(definitions::bundled(), Script::default(), [].into(), Purpose::Broker(Some(&COUNT)));
        let fetch = shared.state().model.idle_fetch(200);
        let call = || Call::new(FetchRequest::API, FetchRequest::KEY, codec::ApiVersion(11), 1);
        base::parallel::in_parts(2, |_| assert!(shared.answer(&mut call(), &fetch).is_some()));
        assert!(shared.started.elapsed() >= Duration::from_millis(200));
        // Each runs at its own start and end, and at most at those of the other.
        assert!((4..=8).contains(&COUNT.0.load(Ordering::Relaxed)), "{COUNT:?}");
    }
}
