//! Judges the traffic of a case by the invariants, and lets the harm of a deviation set its level.

use codec::ErrorCode;
use messages::owned::{Request as _, *};
use serde_json::json;

use super::Judge;
use crate::judge::environment::names;
use crate::judge::evidence::{evidence, masked};
use crate::judge::invariants::{Early, HARMS_CLIENTS, Violation, harm_of};
use crate::judge::mismatch::ERROR_CODE;
use crate::message::{Answer, Request};
use crate::stage::FurtherTopic;
use crate::traffic::{Exchange, Purpose, Record, Review, Traffic};
use crate::transcript::Transcript;
use crate::{Send, Step};
use base::case::expect::Expect;
use base::judge::Judgement;
use base::profile::Edition;
use base::rows::{About, Class, Contradiction, EVIDENCE_KEPT, Frame, Kind, Level, Symptom, Verdict, When, word};

impl Judge<'_> {
    /// Completes the judgement of the steps. A `must` of the case comes first, then one of the invariants.
    pub(super) fn with_traffic(
        &self,
        mut judgement: Judgement,
        transcript: &Transcript,
        traffic: &Traffic,
    ) -> Judgement {
        // A broker may do anything with input that no correct client sends, as long as it survives and keeps its data.
        let is_accepted = judgement.class == Some(Class::ErrorHidden) && self.case.probes_accepted_write();
        let is_free = self.case.input().is_some() && !self.case.is_varied() && !is_accepted;
        if is_free || self.case.unadvertised || judgement.verdict == Verdict::HarnessError {
            return judgement;
        }
        let closed = judgement.symptom().filter(|symptom| symptom.kind == Kind::ConnectionClosed);
        let is_closed = closed.is_some_and(|symptom| !symptom.step.is_some_and(|step| self.is_invalid(step - 1)));
        if is_closed && judgement.verdict == Verdict::Fail && self.case.listener.is_none() {
            // The client loses all requests that it has in flight.
            judgement.level = Some(Level::Must);
        }
        let holds = matches!(judgement.verdict, Verdict::Pass | Verdict::Variant);
        let fails =
            judgement.verdict == Verdict::Fail && judgement.level.unwrap_or(self.case.head.level) == Level::Must;
        // The steps have had the early rules, but without the results of their neighbours.
        let has_neighbours = !FurtherTopic::all(&traffic.settings).is_empty();
        let early: &[Early] = if has_neighbours && !fails { &[Early::ResultsMatch] } else { &[] };
        let Review { mut violations, mut unlike_kafka } = traffic.review(self.protocol, self.case, early);
        // No client meets the response to a request that it never sends, and that Apache Kafka may refuse.
        let has_wrong_code =
            judgement.symptom().is_some_and(|one| one.fields.iter().any(|path| path.ends_with(ERROR_CODE)));
        if self.case.is_about_format() || has_wrong_code || judgement.class == Some(Class::TooLenient) {
            violations.retain(|(_, violation)| violation.rule.name != HARMS_CLIENTS);
            unlike_kafka.retain(|found| harm_of(&found.deviation).is_none());
        }
        if self.case.input().is_some() {
            unlike_kafka.clear();
        }
        for (index, found) in
            self.unlike_codes(&judgement, transcript).into_iter().filter(|_| !self.case.is_about_format())
        {
            let exchange = traffic.exchanges.iter().rposition(|exchange| exchange.purpose == Purpose::Step(index));
            violations.extend(exchange.zip(harm_of(&found.deviation)));
            unlike_kafka.retain(|other| {
                (&other.deviation.field, other.deviation.class) != (&found.deviation.field, found.deviation.class)
            });
            unlike_kafka.insert(found);
        }
        let worst = (!fails).then(|| self.worst_violation(traffic, &violations)).flatten();
        let (mut judgement, shown) = match worst.filter(|(_, violation)| holds || violation.rule.level == Level::Must) {
            Some((number, violation)) => {
                let (rule, found) = (violation.rule, self.violated(&traffic.exchanges[number], violation));
                let is_must = rule.level == Level::Must;
                (if is_must { found.over(&rule.name, &judgement, self.real_version()) } else { found }, Some(number))
            }
            None if holds && traffic.skips_offsets => {
                (self.skips_offsets(traffic), traffic.exchanges.len().checked_sub(1))
            }
            None => self.with_real_bytes(judgement, traffic),
        };
        let failed = failed_exchange(&judgement, traffic).filter(|_| fails);
        let contradictions = failed.map(|last| self.contradictions(traffic, violations, last)).unwrap_or_default();
        // The frames of the steps lack the setup.
        let has_wrong_setup = contradictions.iter().any(|one| one.step.is_none());
        if let Some(last) = shown.or(failed.filter(|_| has_wrong_setup)) {
            judgement.frames = self.frames_up_to(traffic, last);
        }
        let deviates = judgement.verdict == Verdict::Fail;
        if let Some(symptom) = judgement.symptom_mut().filter(|symptom| deviates && !symptom.kind.is_choice()) {
            symptom.only_in = traffic.settings.iter().map(word).collect();
            symptom.when = symptom.step.map(|step| self.circumstances(step - 1)).unwrap_or_default();
            symptom.contradictions = contradictions;
        }
        judgement.unlike_kafka = unlike_kafka.iter().map(contract::Found::for_row).collect();
        judgement
    }

    /// What the invariants say about the traffic up to the exchange at which a step has failed. That may be the cause.
    fn contradictions(
        &self,
        traffic: &Traffic,
        mut violations: Vec<(usize, Violation)>,
        failed: usize,
    ) -> Vec<Contradiction> {
        violations.retain(|(number, Violation { rule, may_be_lag, .. })| {
            // What harms real clients does not mislead the steps of a case.
            let is_harmful =
                rule.level == Level::Must && rule.name != HARMS_CLIENTS || rule.class() == Class::WrongValue;
            // The step has waited as long as a broker may lag.
            is_harmful && (*number == failed || *number < failed && !may_be_lag)
        });
        violations.sort_by_key(|(number, _)| *number);
        let mut found: Vec<Contradiction> = Vec::new();
        for (number, Violation { rule, field, what, .. }) in violations {
            let exchange = &traffic.exchanges[number];
            if found.iter().all(|earlier| earlier.invariant != rule.name) {
                found.push(Contradiction {
                    invariant: rule.name.clone(),
                    step: exchange.purpose.step().map(|index| index + 1),
                    api: self.request_of(exchange).map(|request| request.api).unwrap_or_default(),
                    field,
                    text: what,
                    is_about_data: rule.class() == Class::WrongValue,
                });
            }
        }
        found
    }

    /// Whether the case itself calls the request of a step invalid.
    fn is_invalid(&self, index: usize) -> bool {
        let expect = self.case.steps.get(index).and_then(|step| step.expect.as_ref());
        expect.is_some_and(|expect| names(expect, ErrorCode::INVALID_REQUEST.0.into()))
    }

    fn skips_offsets(&self, traffic: &Traffic) -> Judgement {
        let mut requests = traffic.exchanges.iter().filter_map(|exchange| self.request_of(exchange));
        let write =
            requests.rfind(|request| request.api == ProduceRequest::API).map(|one| About::new(one.api, one.version.0));
        let differs =
            Judgement::showing(Class::WrongAnswer, Symptom::from(Kind::SkipsOffsets).in_request(ProduceRequest::API));
        Judgement { level: Some(Level::Observed), ..differs.about_request(write) }
    }

    fn worst_violation(&self, traffic: &Traffic, violations: &[(usize, Violation)]) -> Option<(usize, Violation)> {
        let counts = |(number, violation): &(usize, Violation)| {
            match traffic.exchanges[*number].purpose {
                // The cases of an API judge the form of its responses.
                Purpose::Setup | Purpose::Ahead(_) => {
                    violation.rule.class() == Class::WrongValue && !violation.may_be_lag
                }
                Purpose::Step(index) | Purpose::After(index) => {
                    !violation.may_be_lag || self.case.steps.get(index).is_some_and(|step| step.within_ms == 0)
                }
                Purpose::Beside(_) => false,
            }
        };
        let id = self.case.head.id(self.version);
        let rank =
            |(_, Violation { rule, .. }): &(usize, Violation)| (rule.level, Edition::count_without(&rule.name, &id));
        let is_own =
            |(number, violation): &(usize, Violation)| self.counts(traffic.exchanges[*number].purpose, violation);
        violations.iter().filter(|one| counts(one) && is_own(one)).min_by_key(|one| rank(one)).cloned()
    }

    fn violated(&self, exchange: &Exchange, Violation { rule, field, what, .. }: Violation) -> Judgement {
        let about = self.request_of(exchange).map(|request| About::new(request.api, request.version.0));
        let (api, version) = about.as_ref().map_or(("", 0), |about| (&*about.api, about.version));
        let step = exchange.purpose.step().map(|index| index + 1);
        let place = step.map_or("the setup".to_owned(), |step| format!("step {step}"));
        let symptom = Symptom {
            step,
            fields: Vec::from_iter((!field.is_empty()).then_some(field)),
            ..Kind::BrokenInvariant.saying(&what).in_request(api).in_call(&rule.name)
        };
        let found = Judgement {
            class: Some(rule.class()),
            level: Some(rule.level),
            sent: Some(self.evidence(&exchange.request)),
            want: Some(rule.sentence().into()),
            got: Some(
                json!({ "values": null, "frame": evidence(&self.masked_response(exchange, Some(self.facts.port))) }),
            ),
            ..self.judgement(Verdict::Fail, &format!("{place} ({api} version {version}): {what}")).with_symptom(symptom)
        };
        found.about_request(about.filter(|about| (&about.api, about.version) != (&self.case.head.api, self.version.0)))
    }

    /// The transcript has a step in the terms of its case. The evidence is what was on the wire, and its place there.
    fn with_real_bytes(&self, mut judgement: Judgement, traffic: &Traffic) -> (Judgement, Option<usize>) {
        let is_staged = !traffic.settings.is_empty() || traffic.skips_offsets;
        let step = judgement.symptom().and_then(|symptom| symptom.step?.checked_sub(1)).filter(|_| is_staged);
        let is_it = |exchange: &Exchange| Some(exchange.purpose) == step.map(Purpose::Step);
        let Some(exchange) = traffic.exchanges.iter().rfind(|one| is_it(one) && judgement.verdict == Verdict::Fail)
        else {
            return (judgement, None);
        };
        judgement.sent = Some(self.evidence(&exchange.request));
        if let Some(frame) = judgement.got.as_mut().and_then(|got| got.get_mut("frame")) {
            *frame = evidence(&self.masked_response(exchange, Some(self.facts.port))).into();
        }
        (judgement, traffic.exchanges.iter().rposition(|exchange| exchange.purpose.step() == step))
    }

    fn request_of(&self, exchange: &Exchange) -> Option<Request> {
        Request::named_by(self.protocol, &exchange.request)
    }

    /// A response without its secrets. One that does not decode may have them anywhere, so it is left out.
    fn masked_response(&self, exchange: &Exchange, port: Option<u16>) -> Vec<u8> {
        let answer =
            self.request_of(exchange).and_then(|one| Answer::read(self.protocol, &one, &exchange.response).ok());
        answer.map(|answer| masked(&answer, port, self.secrets)).unwrap_or_default()
    }

    /// The frames in the order of time, until an exchange has ended.
    fn frames_up_to(&self, traffic: &Traffic, last: usize) -> Vec<Frame> {
        let end = traffic.exchanges[last].received_us.unwrap_or(u64::MAX);
        let own_connection = self.case.steps.iter().map(|step| step.connection + 1).max().unwrap_or(1);
        let mut frames = Vec::new();
        for exchange in traffic.exchanges.iter().filter(|exchange| exchange.sent_us <= end) {
            let note = match exchange.purpose {
                Purpose::Setup => "setup".to_owned(),
                Purpose::Step(index) => format!("step {}", index + 1),
                Purpose::After(index) | Purpose::Beside(index) => format!("beside step {}", index + 1),
                Purpose::Ahead(index) => format!("ahead of step {}", index + 1),
            };
            let connection = exchange.connection.unwrap_or(own_connection) as u8;
            let frame = |sent, bytes: Vec<u8>| match bytes.len() {
                0..=EVIDENCE_KEPT => Frame { connection, sent, bytes, note: note.clone() },
                size => {
                    let request = self.request_of(exchange).filter(|_| sent);
                    let named = request.map(|one| format!("{} version {}: ", one.api, one.version)).unwrap_or_default();
                    Frame {
                        connection,
                        sent,
                        bytes: Vec::new(),
                        note: format!("{note}: {named}{size} bytes are omitted"),
                    }
                }
            };
            frames.push((exchange.sent_us, frame(true, self.secrets.blanked(exchange.request.clone()))));
            let received = exchange.received_us.filter(|time| *time <= end);
            frames.extend(
                received.map(|time| (time, frame(false, self.masked_response(exchange, Some(self.facts.port))))),
            );
        }
        frames.sort_by_key(|(time, _)| *time);
        frames.into_iter().map(|(_, frame)| frame).collect()
    }

    /// What the request of a step has that an ordinary one lacks.
    fn circumstances(&self, index: usize) -> Vec<String> {
        let Some((step, earlier)) = self.case.steps.get(..=index).and_then(<[Step]>::split_last) else {
            return Vec::new();
        };
        let body = |step: &'_ Step| if let Send::Value(body) = &step.send { body.clone() } else { json!({}) };
        let own = body(step);
        let before = earlier.iter().rfind(|other| other.connection == step.connection);
        let is_write = base::api::named(&step.api).is_some_and(|api| api.access(Some(&own)) != base::api::Access::Read);
        let is_in_flight = |one: &Step, next: Option<&Step>| {
            one.pipelined && next.is_some_and(|next| next.connection == one.connection)
        };
        let all = [
            (
                When::AfterAcks0,
                before.is_some_and(|other| other.api == ProduceRequest::API && other.expect == Some(Expect::Nothing)),
            ),
            (When::Repeat, is_write && earlier.iter().any(|other| other.api == step.api && body(other) == own)),
            (
                When::Pipelined,
                is_in_flight(step, self.case.steps.get(index + 1))
                    || earlier.last().is_some_and(|last| is_in_flight(last, Some(step))),
            ),
            (When::Session, own["SessionEpoch"].as_i64() > Some(0)),
            (When::ReadCommitted, own["IsolationLevel"] == 1),
            (When::Soak, step.times > 1),
        ];
        all.into_iter().filter(|(_, holds)| *holds).map(|(when, _)| word(when)).collect()
    }

    /// Returns the redacted record of an attempt. If redaction changes the verdict, it only states that.
    pub(crate) fn record(&self, transcript: &Transcript, traffic: &Traffic, judgement: &Judgement) -> Record {
        let mut kept = traffic.clone();
        for exchange in &mut kept.exchanges {
            exchange.response = self.masked_response(exchange, None);
            exchange.request = self.secrets.blanked(std::mem::take(&mut exchange.request));
            if exchange.response.is_empty() {
                exchange.received_us = None;
            }
        }
        let record = Record::new(self.redacted(transcript).shared(), kept.shared());
        let of_record = Judge { variables: &record.transcript.variables, ..*self };
        match of_record.judge_record(&record).verdict == judgement.verdict {
            true => record,
            false => Record::new(Transcript::withheld(), Traffic::default()),
        }
    }

    pub fn judge_record(&self, record: &Record) -> Judgement {
        self.judge_with(&record.transcript, &record.traffic(self.case))
    }
}

/// The place of the last attempt at the step that has failed.
fn failed_exchange(judgement: &Judgement, traffic: &Traffic) -> Option<usize> {
    let step = judgement.symptom()?.step?.checked_sub(1)?;
    traffic.exchanges.iter().rposition(|exchange| exchange.purpose == Purpose::Step(step))
}
