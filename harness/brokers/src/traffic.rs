//! The requests and responses of one attempt at a case, as they were on the wire and in the order of time. A transcript has
//! only the last response to each step, and that in the terms of the case.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use codec::Protocol;
use serde::{Deserialize, Serialize};

use crate::judge::invariants::{Checker, Early, Micros, Scope, Violation, Way};
use crate::stage::Setting;
use crate::transcript::{Received, Transcript};
use crate::{Case, Send};
use base::secrets::Secrets;

/// The most bytes that the traffic of one attempt keeps. That holds 16 full batches, as they are written and read twice.
const MOST_BYTES: usize = 64 << 20;

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Traffic {
    /// The settings in which the case ran.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub settings: BTreeSet<Setting>,
    pub exchanges: Vec<Exchange>,
    /// Whether a request is missing in `exchanges`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_partial: bool,
    /// Whether the log had offsets without a record or a marker, which the transcript does not count.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub skips_offsets: bool,
    /// Whether the times of the exchanges give only their order.
    #[serde(skip)]
    lacks_times: bool,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Exchange {
    pub purpose: Purpose,
    /// The connection of the case. `None` for one of the suite's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<usize>,
    pub sent_us: Micros,
    /// When the suite had read the response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub received_us: Option<Micros>,
    /// A recording leaves out a frame that its transcript has.
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "runs")]
    pub request: Vec<u8>,
    #[serde(default, skip_serializing_if = "Vec::is_empty", with = "runs")]
    pub response: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    Setup,
    /// An attempt at the step with this index.
    Step(usize),
    /// A read that completes the response to a step, or helps to understand it.
    After(usize),
    /// A request that only keeps a step company on its connection.
    Beside(usize),
    /// A valid write of a setting, which is in flight when a step is sent.
    Ahead(usize),
}

impl Purpose {
    pub fn step(self) -> Option<usize> {
        match self {
            Purpose::Setup => None,
            Purpose::Step(index) | Purpose::After(index) | Purpose::Beside(index) | Purpose::Ahead(index) => {
                Some(index)
            }
        }
    }
}

/// What the invariants say about the traffic of an attempt.
#[derive(Default)]
pub(crate) struct Review {
    /// Each violation in the order of time, with the place of its exchange.
    pub violations: Vec<(usize, Violation)>,
    /// Where the responses to the steps are unlike Apache Kafka's. The cases of an API judge what the setup gets from it.
    pub unlike_kafka: BTreeSet<contract::Found>,
}

impl Traffic {
    /// What a transcript alone tells: the steps, without the setup, the retries and the times.
    pub fn of_steps(case: &Case, transcript: &Transcript) -> Traffic {
        let steps = case.steps.iter().zip(&transcript.steps).enumerate();
        let exchanges = steps.filter_map(|(index, (step, round_trip))| {
            let (Send::Value(_), Received::Frame(response)) = (&step.send, &round_trip.received) else { return None };
            Some(Exchange {
                purpose: Purpose::Step(index),
                connection: Some(step.connection),
                sent_us: 2 * index as Micros,
                received_us: Some(2 * index as Micros + 1),
                request: round_trip.sent.clone(),
                response: response.clone(),
            })
        });
        Traffic { exchanges: exchanges.collect(), is_partial: true, lacks_times: true, ..Traffic::default() }
    }

    pub(crate) fn review(&self, protocol: &Protocol, case: &Case, early: &[Early]) -> Review {
        // Another node may be behind the one that has acknowledged a write. A restart has its own steps.
        let scope =
            if self.is_partial || case.cluster.is_some() || case.restarts() { Scope::Part } else { Scope::Whole };
        let mut events = Vec::new();
        for (number, exchange) in self.exchanges.iter().enumerate() {
            events.push((exchange.sent_us, false, number));
            events.extend(exchange.received_us.map(|time| (time, true, number)));
        }
        events.sort_unstable();
        let (mut checker, mut review) = (Checker::new(protocol, scope, early), Review::default());
        let mut last_responses = BTreeMap::new();
        for (time, is_response, number) in events {
            let Exchange { request, sent_us, response, connection, purpose, .. } = &self.exchanges[number];
            if !is_response {
                checker.send(request, time, connection.filter(|_| matches!(purpose, Purpose::Ahead(_))));
                continue;
            }
            let connection = connection.filter(|_| !self.lacks_times);
            let previous_response = connection.and_then(|connection| last_responses.insert(connection, time));
            let way = Way { connection, previous_response: previous_response.unwrap_or(0), ..Way::default() };
            let found = checker.receive((request, *sent_us), (response, time), way);
            if matches!(purpose, Purpose::Step(_) | Purpose::After(_)) {
                review.unlike_kafka.extend(found.unlike_kafka);
            }
            for violation in found.violations {
                let is_blamed = |exchange: &Exchange| Some(exchange.sent_us) == violation.of_earlier_request;
                review.violations.push((self.exchanges.iter().position(is_blamed).unwrap_or(number), violation));
            }
        }
        review
    }
}

/// What a recording has of one attempt. It may have no traffic.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Record {
    #[serde(flatten)]
    pub transcript: Transcript,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    traffic: Option<Traffic>,
}

impl Record {
    pub fn new(transcript: Transcript, mut traffic: Traffic) -> Record {
        for exchange in &mut traffic.exchanges {
            let Some((request, response)) = frames_of_step(&transcript, exchange.purpose) else { continue };
            for (frame, of_step) in [(&mut exchange.request, request), (&mut exchange.response, response)] {
                if frame == of_step {
                    *frame = Vec::new();
                }
            }
        }
        let has_any = !traffic.exchanges.is_empty() || !traffic.settings.is_empty();
        Record { transcript, traffic: has_any.then_some(traffic) }
    }

    /// The traffic with all its frames.
    pub fn traffic(&self, case: &Case) -> Traffic {
        self.own_traffic().unwrap_or_else(|| Traffic::of_steps(case, &self.transcript))
    }

    /// The same, if it has more than a transcript.
    pub fn own_traffic(&self) -> Option<Traffic> {
        let mut traffic = self.traffic.clone()?;
        for exchange in &mut traffic.exchanges {
            let Some((request, response)) = frames_of_step(&self.transcript, exchange.purpose) else { continue };
            if exchange.request.is_empty() {
                exchange.request = request.to_vec();
            }
            if exchange.response.is_empty() && exchange.received_us.is_some() {
                exchange.response = response.to_vec();
            }
        }
        Some(traffic)
    }

    /// Whether any response contains one of these secrets.
    pub fn shows(&self, secrets: &Secrets) -> bool {
        let mut responses = self.traffic.iter().flat_map(|traffic| &traffic.exchanges).map(|one| &one.response);
        self.transcript.shows(secrets) || responses.any(|frame| secrets.blanked(frame.clone()) != *frame)
    }
}

fn frames_of_step(transcript: &Transcript, purpose: Purpose) -> Option<(&[u8], &[u8])> {
    let Purpose::Step(index) = purpose else { return None };
    let step = transcript.steps.get(index)?;
    Some((&step.sent, if let Received::Frame(frame) = &step.received { frame } else { &[] }))
}

/// Writes traffic down as it happens.
#[derive(Clone, Debug)]
pub(crate) struct Tape {
    pub traffic: Traffic,
    began: Instant,
    last: Micros,
    bytes: usize,
}

impl Default for Tape {
    fn default() -> Tape {
        Tape { traffic: Traffic::default(), began: Instant::now(), last: 0, bytes: 0 }
    }
}

impl Tape {
    /// No two events get the same time.
    fn now(&mut self) -> Micros {
        self.last = (self.began.elapsed().as_micros() as Micros).max(self.last + 1);
        self.last
    }

    fn has_room(&mut self, frame: &[u8]) -> bool {
        self.bytes += frame.len();
        self.traffic.is_partial |= self.bytes > MOST_BYTES;
        self.bytes <= MOST_BYTES
    }

    /// Notes a request that is about to be sent. Returns the time by which [`Tape::receive`] finds it.
    pub fn send(&mut self, purpose: Purpose, connection: Option<usize>, frame: &[u8]) -> Micros {
        let sent_us = self.now();
        if self.has_room(frame) {
            let (request, response) = (frame.to_vec(), Vec::new());
            self.traffic.exchanges.push(Exchange {
                purpose,
                connection,
                sent_us,
                received_us: None,
                request,
                response,
            });
        }
        sent_us
    }

    pub fn receive(&mut self, sent: Micros, frame: &[u8]) {
        let now = self.now();
        if self.has_room(frame)
            && let Some(exchange) = self.traffic.exchanges.iter_mut().rfind(|exchange| exchange.sent_us == sent)
        {
            (exchange.received_us, exchange.response) = (Some(now), frame.to_vec());
        }
    }

    /// The size of the largest request without a response, as its frame states it.
    pub fn largest_unanswered(&self) -> usize {
        let unanswered = self.traffic.exchanges.iter().filter(|exchange| exchange.received_us.is_none());
        unanswered.map(|exchange| exchange.request.len().saturating_sub(4)).max().unwrap_or(0)
    }

    /// Drops the last exchange but one if the last is the same. A step may repeat a read hundreds of times.
    pub fn drop_repeated_read(&mut self, only_reads: impl Fn(&[u8]) -> bool) {
        if let [.., earlier, last] = &self.traffic.exchanges[..]
            && (earlier.purpose, &earlier.request, &earlier.response) == (last.purpose, &last.request, &last.response)
            && only_reads(&last.request)
        {
            self.bytes = self.bytes.saturating_sub(last.request.len() + last.response.len());
            self.traffic.exchanges.remove(self.traffic.exchanges.len() - 2);
        }
    }
}

/// Stores bytes as a list of hex strings, in which a long run of one byte is a pair of that byte and its count.
mod runs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

    const SHORTEST: usize = 32;

    #[derive(Deserialize, Serialize)]
    #[serde(untagged)]
    enum Piece {
        Hex(#[serde(with = "base::as_hex")] Vec<u8>),
        Run(u8, usize),
    }

    pub fn serialize<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
        let mut pieces = Vec::new();
        for run in bytes.chunk_by(|one, next| one == next) {
            match pieces.last_mut() {
                _ if run.len() >= SHORTEST => pieces.push(Piece::Run(run[0], run.len())),
                Some(Piece::Hex(last)) => last.extend_from_slice(run),
                _ => pieces.push(Piece::Hex(run.to_vec())),
            }
        }
        pieces.serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<u8>, D::Error> {
        let mut bytes = Vec::new();
        for piece in Vec::<Piece>::deserialize(from)? {
            match piece {
                Piece::Hex(more) => bytes.extend(more),
                Piece::Run(byte, count) if bytes.len().saturating_add(count) <= super::MOST_BYTES => {
                    bytes.resize(bytes.len() + count, byte);
                }
                Piece::Run(..) => return Err(de::Error::custom("a frame of the traffic is too long")),
            }
        }
        Ok(bytes)
    }
}
