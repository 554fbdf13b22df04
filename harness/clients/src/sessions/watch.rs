//! The hook that injects the faults of a session case, and notes the requests.

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use codec::ErrorCode;
use contract::Deviation;
use messages::owned::{
    FetchRequest, JoinGroupRequest, OffsetFetchRequest, ProduceRequest, Request as _, SaslAuthenticateRequest,
};
use records::{Budget, OwnedBatch};

use super::fault::{Effect, Fault};
use super::freedoms;
use super::part::{Part, Split};
use super::plan::{Plan, Step};
use super::record::{Event, Exchange};
use super::schedule::{Injection, Schedule};
use crate::server::model::{AnyRequest, AnyResponse, Call, Model, can_refuse};
use crate::server::{Hook, Reply};
use base::parallel::locked;

/// A response that never comes holds up its connection, as it does on Apache Kafka.
const NEVER_MS: u64 = 3_600_000;
/// How long a struck Produce request takes, so that later ones queue behind it.
const QUEUE_MS: u64 = 120;
/// The longest that a Fetch waits for records. Some clients only close or send a heartbeat between two.
const FETCH_WAIT: Duration = Duration::from_millis(500);
/// The same while the last client closes, which many do only after their last Fetch.
const LAST_FETCH_WAIT: Duration = Duration::from_millis(20);
/// How long each response takes after [`Plan::most_noted`] requests, so that a client that spins leaves the cores to the other cases.
const BRAKE_MS: u64 = 50;
/// The longest frame that is kept as evidence. Those of correct clients have a few hundred bytes.
const LONGEST_FRAME: usize = 16 << 10;

#[derive(Debug)]
pub struct Watch {
    name: String,
    has_traffic: bool,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
pub struct Seen {
    pub events: Vec<Event>,
    pub times: Vec<u64>,
    pub exchanges: Vec<Exchange>,
    pub versions: BTreeMap<String, i16>,
    pub schedule: Schedule,
    /// Whether the last client is closing.
    pub is_closing: bool,
    /// Whether the client has reported an error since the first fault.
    pub is_reported: bool,
    /// The steps that go with the faults so far, and that the application has yet to take.
    pub meanwhile: Vec<Step>,
    /// Those of a case that is about a deviation.
    deviations: BTreeSet<Deviation>,
    /// Under traffic, the fault that is due for each request, by its number.
    due: BTreeMap<u64, Option<Injection>>,
    /// The fault of each request that got one, by its number.
    injected: BTreeMap<u64, Injection>,
    noted: usize,
    most_noted: usize,
    started: Option<Instant>,
    /// The index of the event of each noted request, by its number.
    requests: BTreeMap<u64, usize>,
}

impl Seen {
    pub fn note(&mut self, event: Event) {
        self.is_reported |= self.schedule.has_injected() && event.is_report();
        self.events.push(event);
        self.times.push(self.started.get_or_insert_with(Instant::now).elapsed().as_millis() as u64);
    }

    /// Returns whether the request had no fault so far.
    fn note_injection(&mut self, injection: &Injection, call: &Call, body: Option<String>) -> bool {
        if self.injected.insert(call.number, injection.clone()).is_some() {
            return false;
        }
        let fault = &injection.fault;
        let what = freedoms::as_shown(fault, &self.deviations).describe();
        let struck = Event::Struck { node: call.node, fault: injection.index, what, body };
        if injection.is_first {
            self.note(struck);
        } else {
            self.note_if_few(struck);
        }
        self.meanwhile.extend(&fault.meanwhile);
        true
    }

    /// Returns the index of the event if it is noted.
    fn note_if_few(&mut self, event: Event) -> Option<usize> {
        self.noted += 1;
        (self.noted <= self.most_noted).then(|| {
            self.note(event);
            self.events.len() - 1
        })
    }
}

/// Whether a JoinGroup request only asks for a member id (KIP-394).
fn asks_for_id(call: &Call, request: &dyn AnyRequest) -> bool {
    let join = (request as &dyn Any).downcast_ref::<JoinGroupRequest>();
    join.is_some_and(|join| call.version.0 >= 4 && join.member_id.is_empty())
}

fn has_corrupt_batch(request: &dyn AnyRequest) -> bool {
    let Some(produce) = (request as &dyn Any).downcast_ref::<ProduceRequest>() else { return false };
    let mut all = produce.topic_data.iter().flat_map(|topic| &topic.partition_data).flat_map(|one| &one.records);
    all.any(|bytes| OwnedBatch::read_all(bytes, &mut Budget::default()).is_err())
}

impl Watch {
    pub fn new(name: &str, plan: &Plan) -> Watch {
        let deviations = if plan.is_about_deviation { plan.dialect.deviations.clone() } else { BTreeSet::new() };
        let seen = Seen {
            deviations,
            schedule: Schedule::new(&plan.faults),
            most_noted: plan.most_noted(),
            ..Seen::default()
        };
        Watch { name: name.to_owned(), has_traffic: plan.traffic.is_some(), seen: Mutex::new(seen) }
    }

    pub fn seen(&self) -> MutexGuard<'_, Seen> {
        locked(&self.seen)
    }

    /// The fault of a request. The model answers a request that waits again and again, each time with the same one.
    /// Without traffic a request may wait for long, so a fault can also strike it then.
    fn injection(&self, call: &Call, request: &dyn AnyRequest) -> Option<Injection> {
        let seen = &mut *self.seen();
        if let Some(due) = seen.due.get(&call.number) {
            return due.clone();
        }
        let can_strike = |fault: &Fault| {
            fault.damage().is_none()
                && fault.error().is_none_or(|code| can_refuse(request, code))
                && fault.part.is_none_or(|part| part.split(call, request).is_some())
        };
        let injection = match seen.injected.get(&call.number) {
            None if !asks_for_id(call, request) => seen.schedule.inject(call, &can_strike, seen.is_reported),
            earlier => earlier.cloned(),
        };
        if self.has_traffic {
            seen.due.insert(call.number, injection.clone());
            if has_corrupt_batch(request) {
                seen.note(Event::Corrupt { node: call.node });
            }
        }
        injection
    }

    /// Returns the response to a request that gets a fault.
    fn inject(
        &self,
        injection: &Injection,
        model: &mut Model,
        call: &mut Call,
        request: &dyn AnyRequest,
    ) -> Box<dyn AnyResponse> {
        let (fault, code) = (&injection.fault, injection.fault.error());
        let whole = |model: &mut Model, call: &mut Call, request: &dyn AnyRequest| {
            match (code, fault.is_applied.then(|| request.respond(model, call))) {
                (None, Some(response)) => response,
                // Without a code, the client never sees the refusal.
                (code, _) => model
                    .refuse(call, request, code.unwrap_or(ErrorCode::UNKNOWN_SERVER_ERROR))
                    .unwrap_or_else(|| request.respond(model, call)),
            }
        };
        let response = match fault.part.and_then(|part| Some((part, part.split(call, request)?))) {
            Some((part, Split { part: struck, rest })) => {
                let (served, refused) = (self.serve_rest(model, call, &*rest), whole(model, call, &*struck));
                Part::join(part, call, &*refused, &*served).unwrap_or(served)
            }
            None => whole(model, call, request),
        };
        let body = code.and_then(|_| response.bytes(call.version).ok()).map(|body| codec::hex(&body));
        self.begin(injection, model, call, body);
        response
    }

    /// Answers the part of a request that gets no error, and notes what that has written.
    fn serve_rest(&self, model: &mut Model, call: &mut Call, rest: &dyn AnyRequest) -> Box<dyn AnyResponse> {
        let ends = |model: &mut Model| Vec::from_iter(model.all_logs(&self.name).map(|log| log.end));
        let (before, response, after) = (ends(model), rest.respond(model, call), ends(model));
        if before != after {
            self.seen().note(Event::Accepted(before.into_iter().zip(after).map(|(from, to)| from..to).collect()));
        }
        response
    }

    /// Notes a fault and lets its change happen, once for each request.
    fn begin(&self, injection: &Injection, model: &mut Model, call: &Call, body: Option<String>) {
        let mut seen = self.seen();
        if seen.note_injection(injection, call, body)
            && let Some(change) = injection.fault.change
        {
            model.undergo(&self.name, change);
            seen.note(Event::Changed(change));
        }
    }
}

impl Hook for Watch {
    fn reply(&self, model: &mut Model, call: &Call) -> Option<Reply> {
        let mut seen = self.seen();
        let highest = seen.versions.entry(call.api.to_owned()).or_default();
        *highest = call.version.0.max(*highest);
        let request = Event::Request { api: call.api.to_owned(), version: call.version.0, node: call.node };
        if let Some(at) = seen.note_if_few(request) {
            seen.requests.insert(call.number, at);
        }
        if call.key == OffsetFetchRequest::KEY {
            seen.note(Event::Asked(model.committed(&self.name)));
        }
        (!model.has_node(call.node) || model.downtime().is_some()).then(|| Reply { close: true, ..Reply::default() })
    }

    fn holds(&self, model: &mut Model, call: &Call, request: &dyn AnyRequest) -> Option<Instant> {
        let injection = self.has_traffic.then(|| self.injection(call, request))??;
        let until = injection.queued_until?;
        self.begin(&injection, model, call, None);
        (Instant::now() < until).then_some(until)
    }

    fn answer(&self, model: &mut Model, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        if call.is_retired {
            return model.refuse_as_retired(call, request);
        }
        let response = match self.injection(call, request) {
            Some(injection) => self.inject(&injection, model, call, request),
            None => request.respond(model, call),
        };
        if call.key == FetchRequest::KEY {
            call.waits = call.waits.min(if self.seen().is_closing { LAST_FETCH_WAIT } else { FETCH_WAIT });
        }
        Some(response)
    }

    fn damage(&self, call: &Call, request: &[u8], frame: &mut Vec<u8>) {
        let seen = &mut *self.seen();
        let damaged = |fault: &Fault| fault.damage()?.apply(request, frame);
        if !seen.injected.contains_key(&call.number)
            && let Some(injection) = seen.schedule.inject(call, &|fault| damaged(fault).is_some(), seen.is_reported)
            && let Some(damaged) = damaged(&injection.fault)
        {
            seen.note_injection(&injection, call, None);
            *frame = damaged;
        }
    }

    fn delivery(&self, call: &Call) -> Option<Reply> {
        let seen = self.seen();
        let Some(Injection { fault, is_first, .. }) = seen.injected.get(&call.number) else {
            return (seen.noted > seen.most_noted).then(|| Reply { delay_ms: BRAKE_MS, ..Reply::default() });
        };
        let delay_ms = match fault.delay_ms {
            _ if fault.effect == Effect::Queued => 0,
            Some(delay_ms) => delay_ms,
            _ if fault.effect == Effect::Never => NEVER_MS,
            _ if fault.api == ProduceRequest::API && (*is_first || !fault.lasts.is_brief()) => QUEUE_MS,
            _ if seen.noted > seen.most_noted => BRAKE_MS,
            _ => 0,
        };
        Some(Reply { delay_ms, close: fault.effect == Effect::Close, ..Reply::default() })
    }

    fn delivered(&self, model: &mut Model, call: &Call) -> bool {
        let mut seen = self.seen();
        let Some(change) = seen.injected.get(&call.number).and_then(|one| one.fault.afterwards) else { return false };
        model.undergo(&self.name, change);
        seen.note(Event::Changed(change));
        true
    }

    fn exchanged(&self, call: &Call, connection: usize, request: &[u8], response: Option<&[u8]>) {
        let mut seen = self.seen();
        let is_lost = seen.injected.get(&call.number).is_some_and(|one| one.fault.effect == Effect::Never);
        let is_kept = call.key != SaslAuthenticateRequest::KEY
            && request.len().max(response.map_or(0, <[u8]>::len)) <= LONGEST_FRAME;
        if let Some(at) = seen.requests.remove(&call.number).filter(|_| is_kept) {
            let response = response.filter(|_| !is_lost).map(<[u8]>::to_vec);
            seen.exchanges.push(Exchange { at, connection, request: request.to_vec(), response });
        }
    }
}
