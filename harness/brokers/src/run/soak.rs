//! A step with `times`: its request is sent again and again, so that whatever counts or keeps such requests grows old.

use std::time::{Duration, Instant};

use anyhow::{bail, ensure};

use super::conversation::CaseRun;
use super::retry::{THROTTLED, is_retriable};
use super::timeout_for;
use crate::Step;
use crate::case::ROUND;
use crate::judge::codes;
use crate::message::{Answer, Request};
use crate::traffic::Purpose;
use crate::transcript::{Received, RoundTrip};
use base::interrupt::interrupted;
use base::wire::connection::Connection;

/// After this time, the next round is the last.
pub(super) const BUDGET: Duration = Duration::from_secs(30);
/// The most requests that an idempotent producer has in flight.
pub(super) const IN_FLIGHT: u32 = 5;
/// Where the correlation id stands in the frame of a request, and where it ends in that of a response.
const ID_IN_REQUEST: std::ops::Range<usize> = 8..12;
const ID_IN_RESPONSE: std::ops::Range<usize> = 4..8;

/// What one round has shown.
enum Round {
    Right,
    Throttled,
    /// A client would send it again.
    Retriable,
    Wrong(RoundTrip),
}

/// A step during its rounds.
struct Soak<'s> {
    index: usize,
    step: &'s Step,
    /// The request of each round but for its correlation id, if the step does not use `$round`.
    unchanging: Option<Request>,
    /// The last response that was right. The same one to the same request needs no judge.
    right: Vec<u8>,
}

impl CaseRun<'_, '_> {
    /// Sends all rounds of a step but the last, which runs as any step does. Returns false if a response was wrong. The transcript
    /// then ends with that, and `$round` has its number.
    pub(super) fn soak(&mut self, connection: &mut Connection, index: usize, step: &Step) -> anyhow::Result<bool> {
        ensure!(self.broker.quirks.throttles.count() == 0, THROTTLED);
        self.broker.staging.tape.borrow_mut().traffic.is_partial = true;
        let unchanging = if self.case.step_uses(step, ROUND) { None } else { self.request(index, step) };
        let mut soak = Soak { index, step, unchanging, right: Vec::new() };
        let (began, mut next) = (Instant::now(), 1);
        while next < step.times && began.elapsed() < BUDGET && !interrupted() {
            let rounds = next..step.times.min(next + IN_FLIGHT);
            next = rounds.end;
            let request = |round| Some((round, self.request_in_round(&soak, round)?));
            // The judge reports a request that cannot be encoded.
            let Some(requests) = rounds.map(request).collect::<Option<Vec<_>>>() else { return Ok(false) };
            connection.forget_sent();
            connection.send(&Vec::from_iter(requests.iter().flat_map(|(_, request)| &request.frame).copied()));
            for (place, (round, request)) in requests.iter().enumerate() {
                self.set_round(*round);
                match self.hear_round(&mut soak, request, connection.receive(timeout_for(&step.api))) {
                    Round::Right => {}
                    Round::Throttled => bail!(THROTTLED),
                    Round::Retriable => {
                        requests[place + 1..].iter().for_each(|_| _ = connection.receive(timeout_for(&step.api)));
                        return Ok(true);
                    }
                    Round::Wrong(round_trip) => {
                        self.keep_wrong_round(&soak, round_trip);
                        return Ok(false);
                    }
                }
            }
        }
        self.set_round(next);
        Ok(true)
    }

    fn set_round(&mut self, round: u32) {
        self.transcript.variables.kept.get_mut(ROUND).into_iter().for_each(|value| *value = round.into());
    }

    fn request_in_round(&mut self, soak: &Soak, round: u32) -> Option<Request> {
        self.set_round(round);
        let Some(unchanging) = &soak.unchanging else { return self.request(soak.index, soak.step) };
        let correlation_id = self.judge(&self.broker.secrets.borrow()).correlation_id(soak.index, soak.step);
        let mut request = unchanging.clone();
        request.correlation_id = correlation_id;
        request.frame.get_mut(ID_IN_REQUEST)?.copy_from_slice(&correlation_id.to_be_bytes());
        Some(request)
    }

    fn hear_round(&self, soak: &mut Soak, request: &Request, received: Received) -> Round {
        let frame = if let Received::Frame(frame) = &received { &frame[..] } else { &[] };
        let is_in_step = frame.get(ID_IN_RESPONSE) == request.frame.get(ID_IN_REQUEST);
        let is_as_before = frame.get(ID_IN_RESPONSE.end..) == soak.right.get(ID_IN_RESPONSE.end..);
        if is_in_step && is_as_before && soak.unchanging.is_some() {
            return Round::Right;
        }
        let mut may_retry = false;
        if let Ok(answer) = Answer::read(self.broker.protocol, request, frame) {
            if self.broker.hear_throttle(&request.api, &answer).is_some() {
                return Round::Throttled;
            }
            may_retry = codes(&request.api, &answer).any(|code| is_retriable(&request.api, code));
        }
        soak.right = frame.to_vec();
        let round_trip = RoundTrip { sent: request.frame.clone(), received, shows_secret: false };
        match self.judge(&self.broker.secrets.borrow()).step(soak.index, soak.step, request, &round_trip) {
            Ok(_) => Round::Right,
            Err(found) if may_retry || found.again && soak.step.within_ms > 0 => Round::Retriable,
            Err(_) => Round::Wrong(round_trip),
        }
    }

    fn keep_wrong_round(&mut self, soak: &Soak, round_trip: RoundTrip) {
        self.broker.waited(timeout_for(&soak.step.api), &round_trip.received);
        let mut tape = self.broker.staging.tape.borrow_mut();
        let sent = tape.send(Purpose::Step(soak.index), Some(soak.step.connection), &round_trip.sent);
        if let Received::Frame(frame) = &round_trip.received {
            tape.receive(sent, frame);
        }
        self.transcript.steps.push(round_trip);
    }
}
