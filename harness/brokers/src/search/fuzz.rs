//! Fuzzes a broker with generated requests. A well-formed request must get a well-formed response. No request may crash
//! the broker or make it allocate memory for a size that is only claimed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use codec::properties::choices;
use codec::{ApiKey, ApiVersion, MessageKind, decode_frame};

use super::generated::Generator;
use crate::Consent;
use crate::message::Request;
use crate::run::LiveBroker;
use crate::run::health::LastSent;
use crate::transcript::{Presence, Received};
use base::api;
use base::case::expect::Datum;
use base::driver::timeout_for;
use base::mutation::mutate;
use base::peer::time_limit::{Urgency, pause};
use base::wire::connection::Connection;
use base::wire::frame::set_size;
use base::wire::header::start_of_header;
use base::wire::response::{Breach, breach};

/// How long to wait for the response to a mutated request before checking that the broker is still up.
const TIMEOUT: Duration = Duration::from_millis(50);
/// The delays before the retries that check whether a fault persists.
const AGAIN: [Duration; 2] = [Duration::from_millis(20), Duration::from_millis(200)];
/// The shorter timeout used while minimizing a request that has already timed out.
const SILENT: Duration = Duration::from_millis(500);
/// How many times to repeat a request that appears to consume memory.
const REPEATED: usize = 10;

/// Sends generated requests to a broker, one at a time.
pub struct Fuzzer<'b, 'p> {
    broker: &'b LiveBroker<'p>,
    generator: Generator<'p>,
    /// The connection for well-formed requests.
    connection: Option<Connection>,
    /// The faults already reported, each with its API.
    known: BTreeSet<(String, String)>,
    /// APIs that timed out. They are skipped, because each request would cost another timeout.
    silent: BTreeSet<String>,
    /// The number of generated requests that were sent.
    sent: u64,
    /// The number of well-formed requests that the broker rejected by closing the connection, per API.
    pub closed: BTreeMap<String, u64>,
}

/// The result of sending a well-formed request.
enum Reaction {
    InForm,
    /// Apache Kafka closes the connection on an unknown enum value.
    Closed,
    Silent,
    /// The response ends halfway, which a bad network can cause.
    Cut(String),
    /// The response breaks the protocol, which no retry forgives.
    Wrong(String),
}

/// A request that the broker mishandled.
#[derive(Debug)]
pub struct Fault {
    /// The request's API and version.
    pub asked: (String, ApiVersion),
    /// All bytes that were sent, size included.
    pub sent: Vec<u8>,
    /// The mutation that was applied, or `None` for a well-formed request.
    pub mutation: Option<String>,
    /// A description of the broker's behaviour.
    pub what: String,
    /// Whether the broker is down.
    pub is_gone: bool,
}

impl<'b, 'p> Fuzzer<'b, 'p> {
    /// Creates a fuzzer. Its generated requests stay within the owner's consents and never change the broker itself.
    pub fn new(broker: &'b LiveBroker<'p>) -> Fuzzer<'b, 'p> {
        let consents = &broker.settings.consents - &BTreeSet::from([Consent::BrokerWrites]);
        broker.health.memory.watch();
        let generator = Generator::new(&[broker], consents);
        Fuzzer {
            broker,
            generator,
            connection: None,
            known: BTreeSet::new(),
            silent: BTreeSet::new(),
            sent: 0,
            closed: BTreeMap::new(),
        }
    }

    /// The number of generated requests that were sent.
    pub fn sent(&self) -> u64 {
        self.sent
    }

    /// Sends the request generated from `number`: well-formed if the number is even, mutated if it is odd. Returns a
    /// fault if it is new, and reproducible or a breach of the protocol. A well-formed request is minimized first.
    pub fn send(&mut self, number: u64) -> Option<Fault> {
        let request = self.generator.request(number / 2)?;
        self.sent += 1;
        let fault = match number % 2 {
            _ if self.silent.contains(&request.api) => None,
            0 => self.well_formed(request),
            _ => self.mutated(request, &mut choices(number)),
        }?;
        self.known.insert((fault.asked.0.clone(), fault.what.clone())).then_some(fault)
    }

    fn well_formed(&mut self, request: Request) -> Option<Fault> {
        let timeout = timeout_for(&request.api);
        let (mut what, mut is_silent) = (String::new(), false);
        for wait in [Duration::ZERO].into_iter().chain(AGAIN) {
            pause(wait);
            let reaction = answered(self.broker, &mut self.connection, &request, timeout);
            is_silent = matches!(reaction, Reaction::Silent);
            let is_certain = matches!(reaction, Reaction::Wrong(_));
            what = match reaction {
                Reaction::Wrong(what) | Reaction::Cut(what)
                    if self.known.contains(&(request.api.clone(), what.clone())) =>
                {
                    return None;
                }
                Reaction::Wrong(what) | Reaction::Cut(what) => what,
                Reaction::Silent => format!("does not answer within {} s", timeout.as_secs()),
                Reaction::InForm => return None,
                Reaction::Closed => match self.away() {
                    None => {
                        *self.closed.entry(request.api).or_default() += 1;
                        return None;
                    }
                    away => return away,
                },
            };
            if let Some(fault) = self.away() {
                return Some(fault);
            } else if is_certain {
                break;
            } else if self.broker.is_gone() {
                return None;
            }
        }
        let timeout = if is_silent { SILENT } else { timeout };
        let (broker, mut connection) = (self.broker, None);
        let request =
            self.generator.smallest(
                request,
                &mut |smaller| match answered(broker, &mut connection, smaller, timeout) {
                    Reaction::Wrong(other) | Reaction::Cut(other) => other == what,
                    Reaction::Silent => is_silent,
                    Reaction::InForm | Reaction::Closed => false,
                },
            );
        if is_silent {
            self.silent.insert(request.api.clone());
        }
        let asked = (request.api, request.version);
        Some(Fault { asked, sent: request.frame, mutation: None, what, is_gone: false })
    }

    fn mutated(&self, request: Request, choose: &mut dyn FnMut(u64) -> u64) -> Option<Fault> {
        let (broker, mut frame) = (self.broker, request.frame.clone());
        // Usually keep the API key and version, because the broker rejects unknown ones before it reads the body.
        let mutation = mutate(&mut frame, &|choose| if choose(8) == 0 { 4 } else { 8 }, choose);
        set_size(&mut frame);
        broker.permit(&frame).ok()?;
        let sent = LastSent { by: request.api.clone(), bytes: frame.clone(), wrong: Some(mutation.clone()) };
        let before = broker.health.memory.growth();
        let deliver = || {
            let mut connection = broker.open(Urgency::Case).ok()?;
            broker.health.last_sent.replace(sent.clone());
            connection.send(&frame);
            Some(connection.receive(TIMEOUT))
        };
        // A closed connection may also mean a crash.
        if !matches!(deliver(), Some(Received::Frame(_)))
            && let Some(fault) = self.away()
        {
            return Some(fault);
        }
        broker.health.memory.has_grown()?;
        // A heap sometimes grows on its own, so measure again while sending only this request.
        let grown = broker.health.memory.growth().saturating_sub(before);
        broker.health.memory.watch();
        let grows_again = grown > 0 && {
            (0..REPEATED).for_each(|_| drop(deliver()));
            broker.health.memory.has_grown().is_some()
        };
        let what = format!("allocates {} MiB for {} bytes", broker.health.memory.growth() >> 20, frame.len());
        broker.health.memory.watch();
        let asked = (request.api, request.version);
        grows_again.then_some(Fault { asked, sent: frame, mutation: Some(mutation), what, is_gone: false })
    }

    /// If the broker went down, returns a fault for the last request sent.
    fn away(&self) -> Option<Fault> {
        let presence = Some(self.broker.presence()).filter(|presence| !matches!(presence, Presence::There))?;
        let after = self.broker.after(presence, "a generated request");
        // Without a class, the network or the login is the cause.
        let (_, what) = after.fault().filter(|(class, _)| class.is_some())?;
        let request = after.sent;
        // A request that is too short for a header has no API key.
        let (key, version, _) = start_of_header(&request).unwrap_or((ApiKey(-1), ApiVersion(0), 0));
        let api = api::with_key(key.0).map_or_else(|| format!("API {key}"), |facts| facts.name.clone());
        Some(Fault {
            asked: (api, version),
            sent: request,
            mutation: after.wrong,
            what,
            is_gone: self.broker.is_gone(),
        })
    }
}

/// Sends a well-formed request. The connection is kept if it can be used again.
fn answered(broker: &LiveBroker, kept: &mut Option<Connection>, request: &Request, timeout: Duration) -> Reaction {
    let was_open = kept.is_some();
    let Some(mut connection) = kept.take().or_else(|| broker.open(Urgency::Case).ok()) else { return Reaction::Closed };
    broker.remember(|| request.api.clone(), &[&request.frame]);
    connection.send(&request.frame);
    connection.forget_sent();
    if !is_answered(broker, request) {
        return Reaction::InForm;
    }
    // A group may wait for more members, which would slow down fuzzing.
    let may_wait = api::named(&request.api).is_some_and(|facts| facts.answer_ms.is_some());
    let received = connection.receive(if may_wait { TIMEOUT } else { timeout });
    match breach(&request.frame, &received) {
        // Faults are grouped and shrunk by their text, and the count may depend on the request.
        Some(Breach::Trailing(_)) => return Reaction::Wrong("the response has trailing bytes".to_owned()),
        Some(breach) => return Reaction::Wrong(breach.to_string()),
        None => {}
    }
    // The watch counts the responses that end halfway.
    broker.watch().check(&request.frame, &received);
    match received {
        Received::TooLarge(_) => Reaction::InForm,
        Received::Frame(_) => {
            *kept = Some(connection);
            Reaction::InForm
        }
        Received::Silent if may_wait => Reaction::InForm,
        // An earlier request on this connection may be the cause.
        Received::Closed if was_open => answered(broker, kept, request, timeout),
        Received::Closed => Reaction::Closed,
        Received::Silent => Reaction::Silent,
        other => Reaction::Cut(other.describe()),
    }
}

/// Whether the protocol calls for a response to this request.
fn is_answered(broker: &LiveBroker, request: &Request) -> bool {
    let layout = broker.protocol.api(&request.api, MessageKind::Request);
    let layout = layout.and_then(|spec| broker.protocol.frame_layout(spec, request.version).ok());
    let decoded = layout.as_ref().and_then(|layout| decode_frame(layout, &request.frame).ok());
    let facts = api::named(&request.api);
    facts.zip(decoded).is_none_or(|(facts, decoded)| facts.is_answered(Datum::Node(decoded.body().root())))
}
