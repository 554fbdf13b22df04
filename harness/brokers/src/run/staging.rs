//! Carries the steps of a case over the wire through its stage, and writes the traffic down.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use codec::{ApiKey, ErrorCode};
use messages::owned::{Message as _, Request as _, *};
use records::{Budget, OwnedBatch};
use serde_json::json;

use super::conversation::CaseRun;
use super::load::Load;
use super::own_request::{DELETE_TOPICS, METADATA, PRODUCE};
use crate::judge::invariants::Micros;
use crate::judge::{codes, is_due};
use crate::message::{Answer, Request};
use crate::stage::{Named, Setting, Turn};
use crate::traffic::{Purpose, Tape};
use crate::transcript::Received;
use crate::{Send, Step};
use base::driver::Partition;
use base::driver::consumer::{Limits, MOST, fetch_encoded};
use base::timeouts::HEAVY_ANSWER;
use base::wire::connection::Connection;
use base::wire::frame::sized;
use base::wire::header::{Header, start_of_header};
use base::wire::response::breach;

/// The suite's own requests that tell the invariants what a case starts with. The others may show the owner's data.
const TAPED: [ApiKey; 7] = [
    CreateTopicsRequest::KEY,
    DeleteTopicsRequest::KEY,
    ProduceRequest::KEY,
    FetchRequest::KEY,
    DeleteRecordsRequest::KEY,
    OffsetCommitRequest::KEY,
    DeleteGroupsRequest::KEY,
];
/// The further requests with which the suite reads what a step has changed.
const PROBES: [ApiKey; 2] = [ListOffsetsRequest::KEY, OffsetFetchRequest::KEY];
/// The writes that a client sends again if their response is lost. So does an idempotent producer.
const REPEATABLE: [&str; 8] = [
    MetadataRequest::API,
    OffsetCommitRequest::API,
    TxnOffsetCommitRequest::API,
    AddPartitionsToTxnRequest::API,
    AddOffsetsToTxnRequest::API,
    EndTxnRequest::API,
    DeleteRecordsRequest::API,
    HeartbeatRequest::API,
];
/// The most requests for one attempt at a step, for each further partition. A broker may return one batch at a time.
const MOST_SENDS: usize = 12;
/// How long a survey waits for batches before it believes that the last offsets of a log have none.
const LAST_WAIT_MS: i32 = 100;
/// The most requests that a producer has in flight.
const MOST_IN_FLIGHT: usize = 5;

/// What a broker's cases share about their traffic.
#[derive(Debug, Default)]
pub(crate) struct Staging {
    pub tape: RefCell<Tape>,
    /// Why the suite sends its own requests at the moment. `None` if that is no part of a case.
    pub(super) purpose: Cell<Option<Purpose>>,
    /// Whether to stop looking for skipped offsets: the broker has shown that it has none, or its logs cannot be read.
    is_surveyed: Cell<bool>,
}

impl Staging {
    /// Notes one of the suite's own requests, if it belongs to the traffic.
    pub(super) fn send_own(&self, frame: &[u8]) -> Option<Micros> {
        let (purpose, (key, ..)) = self.purpose.get().zip(start_of_header(frame))?;
        let is_taped = TAPED.contains(&key) || matches!(purpose, Purpose::After(_)) && PROBES.contains(&key);
        is_taped.then(|| self.tape.borrow_mut().send(purpose, None, frame))
    }

    /// How long a response may take in the settings of the current case.
    pub(super) fn timeout(&self, usual: Duration) -> Duration {
        let is_heavy = |setting: &Setting| setting.is_heavy() || *setting == Setting::Unanswered;
        if self.tape.borrow().traffic.settings.iter().any(is_heavy) { usual.max(HEAVY_ANSWER) } else { usual }
    }

    pub(super) fn with_purpose<T>(&self, purpose: Purpose, work: impl FnOnce() -> T) -> T {
        let before = self.purpose.replace(Some(purpose));
        let result = work();
        self.purpose.set(before);
        result
    }
}

/// The requests on the wire for one request of a case, in their order.
pub(super) struct Posted {
    purpose: Purpose,
    connection: Option<usize>,
    frames: Vec<Frame>,
    /// The place of the case's own request.
    own: usize,
}

struct Frame {
    bytes: Vec<u8>,
    /// Its time on the tape.
    sent: Option<Micros>,
    /// False for a write of a setting with `Acks` 0.
    is_answered: bool,
}

impl Frame {
    fn has_response(&self, response: &[u8]) -> bool {
        response.get(4..8) == self.bytes.get(8..12)
    }
}

impl Posted {
    pub fn bytes(&self) -> impl Iterator<Item = u8> {
        self.frames.iter().flat_map(|frame| frame.bytes.iter().copied())
    }

    fn own(&self) -> &[u8] {
        &self.frames[self.own].bytes
    }
}

impl CaseRun<'_, '_> {
    fn has(&self, setting: Setting) -> bool {
        self.stage.borrow().has(setting)
    }

    /// Whether a step is sent together with the next. In the setting `pipelined`, a client's writes of one kind are.
    pub(super) fn is_pipelined(&self, index: usize, in_flight: usize) -> bool {
        let Some([step, next]) = self.case.steps.get(index..index + 2) else { return self.case.steps[index].pipelined };
        let is_plain = |step: &Step| {
            let is_transactional = matches!(&step.send, Send::Value(body) if body["TransactionalId"].is_string());
            (step.within_ms, step.after_ms) == (0, 0) && step.keep.is_empty() && !step.needs && !is_transactional
        };
        let is_same_kind = (&step.api, step.connection) == (&next.api, next.connection)
            && [PRODUCE, OffsetCommitRequest::API].contains(&&*step.api);
        let may_join = is_same_kind && is_plain(step) && is_plain(next) && in_flight + 1 < MOST_IN_FLIGHT;
        step.pipelined || may_join && self.has(Setting::Pipelined)
    }

    /// Returns what goes on the wire for a request, and notes it as sent.
    pub(super) fn post(&self, purpose: Purpose, connection: Option<usize>, request: &Request) -> Posted {
        let (index, mut tape) = (purpose.step().unwrap_or(0), self.broker.staging.tape.borrow_mut());
        let step = &self.case.steps[index];
        // Tokens are secrets, and nobody can say what other bytes do.
        if !matches!(step.send, Send::Value(_)) || request.body.is_none() || !step.append.is_empty() {
            tape.traffic.is_partial = true;
            let frames = vec![Frame { bytes: request.frame.clone(), sent: None, is_answered: true }];
            return Posted { purpose, connection, frames, own: 0 };
        }
        let later = self.in_later_form(step, request);
        let request = later.as_ref().unwrap_or(request);
        let ((header, body), named) = (request.parts(), Named { api: &request.api, version: request.version });
        let staged = self.stage.borrow_mut().request(self.broker.protocol, named, Turn::Step(index), body);
        let is_due = step.expect.as_ref().is_some_and(is_due);
        let load = if is_due { self.load_ahead_of(request) } else { Vec::new() };
        let [before, after] = match self.company(request).filter(|_| is_due && self.has(Setting::Pipelined)) {
            Some(frames) => frames.map(Some),
            None => [None, None],
        };
        let mut note = |purpose, bytes: Vec<u8>, is_answered| {
            let sent = Some(tape.send(purpose, connection, &bytes));
            Frame { bytes, sent, is_answered }
        };
        let load = load.into_iter().map(|Load { frame, is_answered }| note(Purpose::Ahead(index), frame, is_answered));
        let mut frames = Vec::from_iter(load);
        frames.extend(before.map(|frame| note(Purpose::Beside(index), frame, true)));
        let own = frames.len();
        frames.push(note(purpose, staged.map_or_else(|| request.frame.clone(), |body| sized(&[header, &body])), true));
        frames.extend(after.map(|frame| note(Purpose::Beside(index), frame, true)));
        Posted { purpose, connection, frames, own }
    }

    /// Two requests that a broker can answer at once, and that a client sends between any others.
    fn company(&self, request: &Request) -> Option<[Vec<u8>; 2]> {
        let version = self.broker.highest(METADATA).filter(|version| version.0 > 0)?;
        let frame = |bit: u32| {
            let id = request.correlation_id ^ (1 << bit);
            Request::new(self.broker.protocol, METADATA, version, id, &json!({ "Topics": [] }))
                .ok()
                .map(|one| one.frame)
        };
        Some([frame(28)?, frame(29)?])
    }

    /// Waits for the response to a request, and returns it in the terms of the case. If nothing else is in flight, it may send
    /// the request again as the settings demand.
    pub(super) fn collect(
        &self,
        connection: &mut Connection,
        (request, mut posted): (&Request, Posted),
        timeout: Duration,
        is_alone: bool,
    ) -> Received {
        let mut first: Option<Vec<u8>> = None;
        let most_sends = MOST_SENDS * self.further.len().max(1);
        for sends in 1.. {
            let frame = match self.receive(connection, &posted, timeout) {
                Received::Frame(frame) if posted.frames[posted.own].sent.is_some() => frame,
                other => return other,
            };
            self.broker.staging.tape.borrow_mut().drop_repeated_read(|frame| self.broker.only_reads(frame));
            let (frame, is_preliminary) = self.in_terms_of_case(request, &posted, frame);
            let frame = match self.in_earlier_form(&self.case.steps[posted.purpose.step().unwrap_or(0)], request, frame)
            {
                Received::Frame(frame) => frame,
                other => return other,
            };
            let may_send = is_alone && sends < most_sends;
            if !(may_send && is_preliminary) {
                match first.take() {
                    Some(first) => return Received::Frame(self.first_or_repeat(request, first, frame)),
                    None if may_send
                        && self.repeats(request, posted.own())
                        && self.first_error(request, &frame) == Some(0) =>
                    {
                        first = Some(frame);
                    }
                    None => return Received::Frame(frame),
                }
            }
            posted = self.post(posted.purpose, posted.connection, request);
            connection.send(&Vec::from_iter(posted.bytes()));
        }
        unreachable!("the last request always returns")
    }

    /// The first error in a response, or 0. `None` if it does not decode.
    pub(super) fn first_error(&self, request: &Request, frame: &[u8]) -> Option<i64> {
        let answer = Answer::read(self.broker.protocol, request, frame).ok()?;
        Some(codes(&request.api, &answer).find(|code| *code != 0).unwrap_or(0))
    }

    /// Chooses the response that the case judges, of the two to a repeated request.
    fn first_or_repeat(&self, request: &Request, first: Vec<u8>, repeat: Vec<u8>) -> Vec<u8> {
        let code = self.first_error(request, &repeat).and_then(|code| i16::try_from(code).ok()).map(ErrorCode);
        match code {
            // The invariants judge the offset of a repeated batch. Apache Kafka gives it another LogAppendTimeMs.
            Some(ErrorCode::NONE | ErrorCode::DUPLICATE_SEQUENCE_NUMBER) if request.api == PRODUCE => first,
            // A client would ask once more.
            Some(code) if code.is_retriable() || code == ErrorCode::CONCURRENT_TRANSACTIONS => first,
            _ => repeat,
        }
    }

    /// Reads the responses to all posted requests, and returns that to the case's own.
    pub(super) fn receive(&self, connection: &mut Connection, posted: &Posted, timeout: Duration) -> Received {
        let mut own = Received::Silent;
        let timeout = self.broker.staging.timeout(timeout);
        for (number, request) in posted.frames.iter().enumerate() {
            if !request.is_answered {
                connection.expect_nothing();
                continue;
            }
            let received = connection.receive(self.wait_on(posted.connection, timeout));
            let Received::Frame(frame) = &received else { return received };
            // A plain case reports a response to a write with `Acks` 0.
            if posted.frames.iter().any(|one| !one.is_answered && one.has_response(frame)) {
                self.broker.quirks.settings.note_refusal(Setting::Unanswered);
            }
            if posted.frames[number + 1..].iter().any(|later| later.has_response(frame)) {
                return Received::Broken("the response to a later request on the connection comes first".to_owned());
            }
            if let Some(sent) = request.sent {
                self.broker.staging.tape.borrow_mut().receive(sent, frame);
                self.note_throttle(posted.connection, &request.bytes, frame);
            }
            let is_in_step = request.has_response(frame);
            if number == posted.own || !is_in_step {
                own = received;
                if !is_in_step {
                    break;
                }
            }
        }
        own
    }

    /// After a throttled response, a broker mutes the connection. That holds up the requests that a setting adds.
    fn note_throttle(&self, connection: Option<usize>, request: &[u8], frame: &[u8]) {
        if !self.stage.borrow().settings.is_empty()
            && !self.case.tests_throttling()
            && let Some(request) = Request::named_by(self.broker.protocol, request)
            && let Ok(answer) = Answer::read(self.broker.protocol, &request, frame)
            && let Some(throttle) = self.broker.hear_throttle(&request.api, &answer)
        {
            self.muted.borrow_mut().extend(connection.map(|number| (number, Instant::now() + throttle)));
        }
    }

    /// Also returns whether a client would send the request again.
    fn in_terms_of_case(&self, request: &Request, posted: &Posted, frame: Vec<u8>) -> (Vec<u8>, bool) {
        if let Purpose::Step(index) = posted.purpose {
            self.survey(index);
        }
        let heard = start_of_header(posted.own()).and_then(|(key, version, correlation_id)| {
            if self.stage.borrow().is_idle() || breach(posted.own(), &Received::Frame(frame.clone())).is_some() {
                return None;
            }
            let body = Header { key, version, correlation_id }.response_body(&frame).ok()?.1;
            let named = Named { api: &request.api, version };
            let heard = self.stage.borrow_mut().response(self.broker.protocol, named, body)?;
            if heard.is_too_large {
                self.broker.quirks.settings.note_refusal(Setting::Full);
            }
            Some((sized(&[&frame[4..frame.len() - body.len()], &heard.body]), heard.is_preliminary))
        });
        heard.unwrap_or((frame, false))
    }

    /// Whether the setting `repeated` sends this request twice. `frame` is what went on the wire for it.
    fn repeats(&self, request: &Request, frame: &[u8]) -> bool {
        self.has(Setting::Repeated)
            && match &*request.api {
                PRODUCE => is_idempotent_write(frame).unwrap_or(false),
                api => REPEATABLE.contains(&api) || self.broker.only_reads(&request.frame),
            }
    }

    /// Reads the logs of a case with transactions, to find the offsets that the broker uses for something else, such as the
    /// start of a transaction. Consumers skip those, so the case must not count them.
    fn survey(&self, index: usize) {
        let (staging, so_far) = (&self.broker.staging, &self.case.steps[..=index]);
        let writes_in_transaction = |step: &&Step| {
            step.api == PRODUCE && matches!(&step.send, Send::Value(body) if body["TransactionalId"].is_string())
        };
        let has_begun =
            so_far.iter().any(|step| step.api == AddPartitionsToTxnRequest::API || writes_in_transaction(&step));
        let is_compacted = || self.case.topic.as_ref().is_none_or(|configs| configs.contains_key("cleanup.policy"));
        if staging.is_surveyed.get() || !has_begun || is_compacted() || self.case.input().is_some() {
            return;
        }
        if so_far.iter().any(|step| step.api == DELETE_TOPICS) {
            return self.stage.borrow_mut().offsets.clear();
        }
        let ends = so_far.iter().filter(|step| [EndTxnRequest::API, InitProducerIdRequest::API].contains(&&*step.api));
        // The first InitProducerId of each transactional id ends nothing.
        let ids = so_far.iter().filter_map(|step| match &step.send {
            Send::Value(body) if step.api == InitProducerIdRequest::API => body["TransactionalId"].as_str(),
            _ => None,
        });
        let ends = ends.count().saturating_sub(BTreeSet::from_iter(ids).len().max(1));
        let counts = so_far.iter().filter_map(|step| match &step.send {
            Send::Value(body) if step.api == CreatePartitionsRequest::API => body["Topics"][0]["Count"].as_i64(),
            _ => None,
        });
        for partition in 0..counts.max().unwrap_or(1).min(4) {
            staging.with_purpose(Purpose::After(index), || {
                self.broker.on_one_connection(|| self.survey_log(partition, ends))
            });
        }
    }

    fn survey_log(&self, index: i64, ends: usize) {
        let mut limits = Limits { read_committed: false, bytes: MOST, wait_ms: 0 };
        let (staging, mut stage) = (&self.broker.staging, self.stage.borrow_mut());
        let partition = Partition { index: stage.index_of(index as i32), ..self.partition() };
        let offsets = stage.offsets.entry(index).or_default();
        for _ in 0..MOST_SENDS {
            let from = offsets.next_to_survey();
            let fetched = match self.broker.own(|broker| fetch_encoded(broker, &partition, from, limits)) {
                Ok(fetched) => fetched,
                Err(failed) => return staging.is_surveyed.set(failed.why.fault().is_some()),
            };
            offsets.survey(&OwnedBatch::read_all(&fetched.batches, &mut Budget::default()).unwrap_or_default(), ends);
            let Some(end) = fetched.high_watermark.filter(|end| *end > offsets.next_to_survey()) else { break };
            if offsets.next_to_survey() == from && std::mem::replace(&mut limits.wait_ms, LAST_WAIT_MS) > 0 {
                offsets.end_survey(end);
                break;
            }
        }
        staging.is_surveyed.set(offsets.shows_dense_transaction());
        staging.tape.borrow_mut().traffic.skips_offsets |= offsets.skips();
    }
}

/// Whether each batch in a Produce request has a producer id. The setting `idempotent` gives none to those of a further topic.
fn is_idempotent_write(frame: &[u8]) -> Option<bool> {
    let (key, version, correlation_id) = start_of_header(frame)?;
    let request =
        ProduceRequest::decode(version, Header { key, version, correlation_id }.request_body(frame).ok()?).ok()?;
    let mut batches = Vec::new();
    for partition in request.topic_data.iter().flat_map(|topic| &topic.partition_data) {
        batches.extend(OwnedBatch::read_all(partition.records.as_deref()?, &mut Budget::default()).ok()?);
    }
    Some(batches.iter().all(|batch| batch.producer_id >= 0))
}
