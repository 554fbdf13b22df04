//! Judges a conversation with a broker, as a pure function of the case, the facts about the broker and the transcript.
//! The live conversation uses the same rules to decide whether to continue.

mod after;
mod blame;
mod choices;
mod codes;
mod earlier;
pub(crate) mod environment;
pub(crate) mod evidence;
mod explain;
mod frames;
pub mod invariants;
pub(crate) mod mismatch;
pub(crate) mod negotiation;
mod request;
mod setup;
mod traffic;
mod varied;

use std::collections::BTreeMap;

use codec::{ApiVersion, Protocol};
use serde_json::{Value as Json, json};

use crate::case::configs::{REPLICATION_FACTOR, limits_of};
use crate::case::{ROUND, times};
use crate::judge::environment::blocker;
use crate::judge::evidence::{evidence, masked};
use crate::judge::invariants::{Early, unlisted};
use crate::judge::mismatch::{ERROR_CODE, Mismatch, WrongValue, has_error, has_usable_values};

use crate::message::{Answer, Request};
use crate::traffic::Traffic;
use crate::transcript::{Facts, Received, RoundTrip, Stopped, Transcript, Variables};
use crate::{Case, Consent, Listener, Send, Step, Variant};
use base::api;
use base::case::expect::{ADVERTISED, Datum, Expect, Found, Matcher, Path, map_text};
use base::judge::Judgement;
use base::rows::{At, Class, Kind, Level, Reason, Symptom, Verdict, field_name};
use base::secrets::Secrets;
use base::wire::response::Breach;

pub use choices::choice_in;
use frames::frames;
pub use request::packed;

/// A list of APIs above this size in bytes cannot match the advertised one, which takes a few hundred bytes.
const LARGE_LIST: usize = 1 << 20;

/// The context for judging a transcript of one case at one version.
pub struct Judge<'j> {
    /// The definitions.
    pub protocol: &'j Protocol,
    /// The case.
    pub case: &'j Case,
    /// The version that the case ran at.
    pub version: ApiVersion,
    /// The facts known about the broker.
    pub facts: &'j Facts,
    /// The values of the case's variables.
    pub variables: &'j Variables,
    /// Secrets to redact from judgements.
    pub secrets: &'j Secrets,
}

/// Judges a transcript.
pub fn judge(
    protocol: &Protocol,
    facts: &Facts,
    secrets: &Secrets,
    case: &Case,
    version: ApiVersion,
    transcript: &Transcript,
) -> Judgement {
    Judge { protocol, case, version, facts, variables: &transcript.variables, secrets }.judge(transcript)
}

impl Judge<'_> {
    /// Returns a redacted transcript. If redaction changes the verdict, for example because a compared value looks like
    /// a secret, returns a placeholder that only states the reason.
    pub fn without_secrets(&self, transcript: &Transcript, judgement: &Judgement) -> Transcript {
        let kept = self.redacted(transcript);
        if self.judge(&kept).verdict == judgement.verdict { kept } else { Transcript::withheld() }
    }

    fn redacted(&self, transcript: &Transcript) -> Transcript {
        let Judge { protocol, case, secrets, .. } = *self;
        let mut kept = transcript.clone();
        for (index, round_trip) in kept.steps.iter_mut().enumerate() {
            round_trip.sent = secrets.blanked(std::mem::take(&mut round_trip.sent));
            // Login tokens were redacted on arrival.
            let is_bare = matches!(&case.steps[index].send, Send::Token(token) if token.bare);
            if let Received::Frame(frame) = &round_trip.received
                && !is_bare
            {
                let request = self.request(index, &case.steps[index]);
                let answer =
                    request.and_then(|request| Ok(masked(&Answer::read(protocol, &request, frame)?, None, secrets)));
                round_trip.received = answer.map_or_else(Received::Broken, Received::Frame);
            }
        }
        for bytes in kept.variables.kept.values_mut().filter(|value| value.is_object()) {
            *bytes = map_text(bytes, &|hex| secrets.blanked_text(hex));
        }
        if let Some(after) = &mut kept.after {
            after.sent = secrets.blanked(std::mem::take(&mut after.sent));
        }
        kept
    }

    /// Judges a transcript, including the broker's state after the case.
    pub fn judge(&self, transcript: &Transcript) -> Judgement {
        self.judge_with(transcript, &Traffic::of_steps(self.case, transcript))
    }

    pub(crate) fn judge_with(&self, transcript: &Transcript, traffic: &Traffic) -> Judgement {
        let judgement = match &transcript.stopped {
            Some(Stopped::Unasked(verdict, why)) => {
                let reason = match verdict {
                    Verdict::Unsupported if transcript.reason != Some(Reason::BaseFailed) => {
                        negotiation::lack(self.protocol, self.facts, self.case, self.version, why)
                    }
                    _ => transcript.reason,
                };
                Judgement { reason, ..Judgement::unasked(*verdict, self.secrets.blanked_text(why)) }
            }
            Some(Stopped::Unprepared(lack, failed)) => {
                self.unprepared(lack, failed).about_request(self.blame_for_setup(failed))
            }
            None => self.conversation(transcript),
        };
        let judgement = self
            .with_variation(judgement, transcript)
            .map_or_else(|last| *last, |one| self.with_traffic(one, transcript, traffic));
        let mut judgement = match &transcript.after {
            Some(after) => self.afterwards(judgement, after),
            None => judgement,
        };
        if judgement.verdict == Verdict::Fail && judgement.frames.is_empty() {
            judgement.frames = frames(self, transcript);
        }
        if let Some(symptom) = judgement.symptom_mut() {
            symptom.map_texts(|text| self.secrets.blanked_text(&text));
        }
        let judgement = self.at_real_version(judgement);
        Judgement { input: self.case.input(), ..judgement.placed(&self.case.head.api, self.version, None) }
    }

    /// Returns a judgement with a redacted detail.
    fn judgement(&self, verdict: Verdict, detail: &str) -> Judgement {
        Judgement::of(verdict, self.secrets.blanked_text(detail))
    }

    /// Judges the steps in order and stops at the first mismatch.
    fn conversation(&self, transcript: &Transcript) -> Judgement {
        let mut taken = Taken::default();
        let mut sent = Vec::new();
        for (index, step) in self.case.steps_without(self.case.growth_at_creation(self.protocol, self.facts)) {
            let request = match self.request(index, step) {
                Ok(request) => request,
                Err(what) => return self.judgement(Verdict::HarnessError, &what),
            };
            let Some(round_trip) = transcript.steps.get(index) else {
                // Earlier releases ended a case at another refusal.
                if let Some(deviation) = taken.differing.filter(|one| one.symptom.kind != Kind::LegalChoice) {
                    return self.deviation(*deviation);
                }
                let what = format!("the transcript ends before step {}: the rules changed after the run", index + 1);
                return self.judgement(Verdict::NotRun, &what);
            };
            match self.step_with(&self.case.variants_after(index, &taken.notes), index, step, &request, round_trip) {
                Ok(more) => taken.extend(more),
                Err(deviation) => {
                    return match deviation.instead {
                        Some(Verdict::NotRun) if deviation.path.is_some() && !deviation.again => {
                            Judgement { verdict: Verdict::NotRun, class: None, ..self.deviation(*deviation) }
                        }
                        // The broker's own answer has shown that it lacks a feature.
                        Some(Verdict::Unsupported) => {
                            self.judgement(Verdict::Unsupported, &deviation.detail).with_symptom(deviation.symptom)
                        }
                        Some(verdict) => {
                            Judgement { blocked_by: deviation.blocked_by, ..self.judgement(verdict, &deviation.detail) }
                        }
                        None => {
                            let request = self.blame_for_step(transcript, index, deviation.class);
                            self.deviation(*deviation).about_request(request)
                        }
                    };
                }
            }
            sent.extend(request.frame);
        }
        if let Some(deviation) = transcript.behind.as_ref().and_then(|behind| self.left_unread(behind, &sent)) {
            return self.deviation(deviation);
        }
        match taken {
            Taken { unlisted: Some(deviation), .. } | Taken { differing: Some(deviation), .. } => {
                self.deviation(*deviation)
            }
            Taken { notes, .. } if notes.is_empty() => Judgement { detail: self.short_soak(), ..Judgement::pass() },
            Taken { notes, .. } => self.judgement(Verdict::Variant, &notes.join("; ")),
        }
    }

    /// Says so if a step had the time for only some of its rounds.
    fn short_soak(&self) -> Option<String> {
        let times = self.case.steps.iter().map(|step| step.times).max()?;
        let rounds = self.variables.kept.get(ROUND)?.as_u64().filter(|rounds| *rounds < times.into())?;
        Some(format!("the time was enough for {rounds} of {times} requests"))
    }

    fn deviation(&self, deviation: Deviation) -> Judgement {
        Judgement {
            class: Some(deviation.class),
            level: deviation.level,
            at: deviation.path.map(|path| At { path, offset: None, length: None }),
            sent: Some(deviation.sent),
            want: Some(map_text(&deviation.want, &|text| self.secrets.blanked_text(text))),
            got: Some(deviation.got),
            ..self.judgement(Verdict::Fail, &deviation.detail).with_symptom(deviation.symptom)
        }
    }

    /// Reports any bytes after the last response, because each request has only one response.
    fn left_unread(&self, behind: &Received, sent: &[u8]) -> Option<Deviation> {
        match behind {
            Received::Closed | Received::Silent => None,
            _ => Some(Deviation {
                class: Class::WrongAnswer,
                path: None,
                detail: Kind::BytesAfterResponse.sentence().to_owned(),
                symptom: Kind::BytesAfterResponse.into(),
                sent: self.evidence(sent),
                want: "silent".into(),
                got: "a response".into(),
                again: false,
                needs_setup: None,
                instead: None,
                blocked_by: None,
                // After well-formed requests, a client would mistake these bytes for the next response.
                level: (self.case.consent != Consent::Hostile).then_some(Level::Must),
            }),
        }
    }

    /// Formats sent bytes as hex, redacted and possibly truncated.
    fn evidence(&self, sent: &[u8]) -> String {
        evidence(&self.secrets.blanked(sent.to_vec()))
    }

    /// Judges the result of one step, with all its variants.
    pub fn step(
        &self,
        index: usize,
        step: &Step,
        request: &Request,
        round_trip: &RoundTrip,
    ) -> Result<Taken, Box<Deviation>> {
        let variants = Vec::from_iter(self.case.variants.iter().filter(|variant| variant.step == index));
        self.step_with(&variants, index, step, request, round_trip)
    }

    fn step_with(
        &self,
        variants: &[&Variant],
        index: usize,
        step: &Step,
        request: &Request,
        round_trip: &RoundTrip,
    ) -> Result<Taken, Box<Deviation>> {
        let Some(expect) = &step.expect else { return Ok(Taken::default()) };
        let received = &round_trip.received;
        let answer = match received {
            Received::Frame(frame) if !request.is_bare => {
                Some(Answer::read(self.protocol, request, frame).map_err(String::from))
            }
            Received::Unreadable(what, _) => Some(Err(what.clone())),
            _ => None,
        };
        let answer = answer.as_ref().map(Result::as_ref);
        let readable = answer.and_then(Result::ok);
        let judged = self.compare(expect, request, round_trip, answer);
        let judged = judged.and_then(|()| self.has_kept(step, request, readable));
        let judged = judged.and_then(|()| readable.map_or(Ok(()), |one| has_usable_values(expect, &request.api, one)));
        let is_sound = || {
            let rest = self.compare(&Expect::Values(BTreeMap::new()), request, round_trip, answer);
            rest.and_then(|()| self.has_kept(step, request, readable)).is_ok()
                && readable.is_some_and(|one| has_usable_values(expect, &request.api, one).is_ok())
        };
        let wrong = judged.as_ref().err().zip(readable);
        let excuse =
            wrong.and_then(|(wrong, one)| self.excuse(index, step, request, one, wrong)).filter(|_| is_sound());
        // An ACL, policy or quota error does not excuse a violation that is always a `must`.
        let breaks = judged.as_ref().is_err_and(|mismatch| mismatch.must);
        if let Some(answer) = readable
            && is_due(expect)
            && !breaks
            && excuse.is_none()
        {
            let expected: Vec<&Expect> = variants.iter().map(|variant| &variant.expect).chain([expect]).collect();
            // On the guest's connection an ACL error is what the case tests. A denial also has to be well-formed.
            let takes_denial = self.case.is_of_guest(step.connection) || self.case.is_about_format();
            if let Some(blocker) = blocker(&request.api, answer.body(), &expected)
                && !(takes_denial && blocker.is_of_user())
                // A boundary value is meant to exceed the broker's limits.
                && (blocker.is_of_user() || !self.case.has_edge_at(index))
            {
                let plain = Mismatch::at_case_level(Class::WrongAnswer, Kind::Unjudged.saying(blocker.text()));
                let blocked = Mismatch { blocked_by: Some(blocker.code), ..plain };
                return Err(Box::new(self.explain(index, step, request, expect, received, readable, blocked)));
            }
        }
        let taken = |note: Option<String>| {
            let found = readable.and_then(|answer| unlisted(&request.api, answer)).filter(|_| request.is_defined());
            let unlisted = found.map(|(path, number)| {
                // Later releases add values. A client can safely treat a new one as an unknown error, type or source,
                // as kafka-clients does. However, kafka-clients drops the whole response on a negative type or source.
                let (level, what) = match (path.ends_with(ERROR_CODE), number) {
                    (true, _) => (Level::Should, "which is not an error code in the protocol guide"),
                    (_, ..0) => (Level::Must, "but clients reject a response with a negative value there"),
                    _ => (Level::Should, "which Apache Kafka does not define"),
                };
                let plain = Mismatch::at_case_level(
                    Class::WrongAnswer,
                    Kind::UndefinedCode.saying(format!("{path} is {number}, {what}")).at(&path, None),
                );
                let deviation = self.explain(index, step, request, expect, received, readable, plain);
                Box::new(Deviation { path: Some(path), level: Some(level), ..deviation })
            });
            Taken { notes: note.into_iter().collect(), unlisted, differing: None }
        };
        let mismatch = match judged {
            Ok(()) => {
                return Ok(taken(readable.and_then(|answer| answer.liberty.clone())));
            }
            Err(mismatch) => mismatch,
        };
        // Whether the response may be on its way to another answer that passes.
        let mut precedes_variant = false;
        for variant in variants {
            // A broker other than Apache Kafka may behave like any Apache Kafka release.
            let its_release = self.facts.release.as_deref();
            let applies = match (&variant.releases, its_release) {
                (Some(releases), Some(release)) => releases.contain(release),
                _ => true,
            };
            let compared = || self.compare(&variant.expect, request, round_trip, answer);
            match applies.then(|| compared().and_then(|()| self.has_kept(step, request, readable))) {
                Some(Ok(())) => return Ok(taken(Some(variant.note.clone()))),
                Some(Err(other)) => precedes_variant |= self.may_be_early(index, request, readable, &other),
                None => {}
            }
        }
        if let Some(excuse) = excuse {
            let explain = |mismatch| self.explain(index, step, request, expect, received, readable, mismatch);
            let chosen = excuse.applied_to(mismatch).map(explain);
            let differing = chosen.map(|deviation| Box::new(Deviation { level: Some(Level::Should), ..deviation }));
            return Ok(Taken { differing, ..taken(None) });
        }
        let mismatch = match self.unknown_limit(index, step) {
            Some(config) if mismatch.class == Class::ErrorHidden => {
                let why = format!("the broker accepted the request, and does not describe its {config}");
                Mismatch { values: mismatch.values, ..Mismatch::undecided(why) }
            }
            _ => mismatch,
        };
        let is_refused_alike = step.within_ms == 0 && mismatch.is_another_refusal(&request.api) && is_sound();
        let mut deviation = Box::new(self.explain(index, step, request, expect, received, readable, mismatch));
        deviation.again |= precedes_variant;
        // The request has no effect with either error, so the later steps can still judge the state.
        if is_refused_alike && deviation.level == Some(Level::Should) && deviation.instead.is_none() {
            return Ok(Taken { differing: Some(deviation), ..taken(None) });
        }
        Err(deviation)
    }

    /// The config of an optional limit that a step has to exceed, if the broker does not describe it.
    fn unknown_limit(&self, index: usize, step: &Step) -> Option<&'static str> {
        let limit =
            limits_of(&step.api).iter().find(|limit| limit.optional && self.case.expects(index, limit.error))?;
        Some(&*limit.max).filter(|config| !self.variables.limits.contains_key(*config))
    }

    fn compare(
        &self,
        expect: &Expect,
        request: &Request,
        round_trip: &RoundTrip,
        answer: Option<Result<&Answer, &String>>,
    ) -> Result<(), Mismatch> {
        let plain = |class: Class, what: Symptom| Err(Mismatch::at_case_level(class, what));
        if round_trip.shows_secret {
            let what = Kind::SecretShown.into();
            return Err(Mismatch { must: true, ..Mismatch::at_case_level(Class::WrongValue, what) });
        }
        // If the request header is valid, the response must follow the protocol, regardless of the case's level. This
        // does not apply if the bytes sent were not a Kafka request, such as HTTP.
        let is_bound = is_due(expect) || request.has_header();
        let breach =
            |class: Class, what: Symptom| Err(Mismatch { must: is_bound, ..Mismatch::at_case_level(class, what) });
        let received = |kind: Kind| kind.saying(round_trip.received.describe());
        let answer = match (expect, &round_trip.received, answer) {
            (Expect::Nothing, ..) => return Ok(()),
            (Expect::Closed, Received::Closed, _) | (Expect::Silent, Received::Silent, _) => return Ok(()),
            (Expect::Closed, Received::Silent, _) => {
                return plain(Class::NoAnswer, Kind::ConnectionKept.into());
            }
            (Expect::Silent, Received::Closed, _) => {
                return plain(Class::Closed, Kind::ConnectionClosed.into());
            }
            (_, Received::Closed, _) => return plain(Class::Closed, Kind::ConnectionClosed.into()),
            (_, Received::Silent, _) => return plain(Class::NoAnswer, Kind::NoResponse.into()),
            (Expect::Closed, Received::Alert, _) if self.case.listener == Some(Listener::Tls) => return Ok(()),
            (_, Received::Alert, _) => return breach(Class::WrongBytes, received(Kind::NoFrame)),
            (_, Received::Broken(what), _) => return breach(Class::WrongBytes, Kind::NoFrame.saying(what)),
            (_, Received::TooLarge(_), _) => return Err(Mismatch::undecided(round_trip.received.describe())),
            (_, Received::Cut, _) => return breach(Class::Closed, received(Kind::ResponseCut)),
            (Expect::Silent, Received::Unfinished, _) => {
                return plain(Class::TooLenient, Kind::UnexpectedResponse.into());
            }
            (_, Received::Unfinished, _) => return breach(Class::NoAnswer, received(Kind::ResponseCut)),
            _ if !is_bound => return plain(Class::TooLenient, Kind::UnexpectedResponse.into()),
            // The run has already verified the bare token with its SASL mechanism.
            (_, Received::Frame(_), None) => return Ok(()),
            (.., Some(answer)) => answer,
            (.., None) => unreachable!("every frame is decoded"),
        };
        // The response to a version without a definition may have an unknown layout.
        let malformed = |what: Symptom| match request.is_defined() {
            true => breach(Class::WrongBytes, what),
            false if is_due(expect) => plain(Class::WrongBytes, what),
            false => plain(Class::TooLenient, Kind::UnexpectedResponse.into()),
        };
        let answer = match answer {
            Ok(answer) => answer,
            Err(what) => return malformed(Kind::MalformedResponse.saying(what)),
        };
        match Breach::of_decoded(request.correlation_id, answer.correlation_id, answer.left.unwrap_or(0)) {
            Some(found @ Breach::OtherId) => {
                return breach(Class::WrongAnswer, Kind::WrongCorrelationId.saying(found.to_string()));
            }
            Some(found) => return malformed(Kind::MalformedResponse.saying(found.to_string())),
            None => {}
        }
        let records = match unpacked(request, answer) {
            Ok(records) => records,
            Err(records::ReadError::Malformed(what)) => {
                return breach(Class::WrongBytes, Kind::MalformedRecords.saying(what));
            }
            Err(records::ReadError::OverBudget(what)) => {
                return Err(Mismatch::undecided(format!("the suite cannot read so many records: {what}")));
            }
        };
        match expect {
            Expect::Error(code) => has_error(&request.api, answer, *code)?,
            Expect::Values(values) => self.compare_values(values, request, answer, records.as_ref())?,
            Expect::Closed | Expect::Silent | Expect::Nothing => {
                return plain(Class::TooLenient, Kind::UnexpectedResponse.into());
            }
        }
        let violation = Early::DECISIVE.iter().find_map(|rule| rule.violation(self.protocol, request, answer));
        violation.map_or(Ok(()), |violation| Err(Mismatch::of_violation(violation)))
    }

    fn compare_values(
        &self,
        values: &BTreeMap<String, Matcher>,
        request: &Request,
        answer: &Answer,
        records: Option<&Json>,
    ) -> Result<(), Mismatch> {
        let body = records.map_or_else(|| answer.body(), Datum::from);
        let mut wrong = Vec::new();
        for (path, matcher) in values {
            let path = self.path(path);
            let versions = path.versions(&request.response).expect("paths are linted");
            if !versions.contains(answer.version) {
                continue;
            }
            let declared;
            let (matcher, body) = match matcher {
                Matcher::Is(Json::String(variable)) if variable.strip_prefix('$') == Some(ADVERTISED) => {
                    let listed = Matcher::Is(self.facts.listed.clone());
                    if answer.frame().len() > LARGE_LIST {
                        (listed, body)
                    } else {
                        // Ignore tagged fields that the definition does not declare.
                        declared = without_unknown_tags(&answer.body().json());
                        (listed, Datum::from(&declared))
                    }
                }
                other => (self.expected(&path, other), body),
            };
            if let Err(found) = matcher.check(&path, body) {
                wrong.push(WrongValue { path, matcher, found });
            }
        }
        let lacking = wrong.iter().all(|wrong| self.lacks_config(&wrong.path, answer));
        if wrong.is_empty() { Ok(()) } else { Err(Mismatch { lacking, ..Mismatch::of_values(wrong) }) }
    }

    /// A matcher of the case, with its variables replaced and fitted to the broker's policy as the requests are.
    fn expected(&self, path: &Path, matcher: &Matcher) -> Matcher {
        let filled = |matcher: &Matcher| matcher.map(&|text| self.filled(text));
        match (self.variables.replicas, self.variables.time_shift) {
            (Some(replicas), _) if path.last_field() == REPLICATION_FACTOR && *matcher == Matcher::Is(1.into()) => {
                Matcher::Is(replicas.into())
            }
            (_, Some(shift)) => filled(&times::in_matcher(matcher, shift)),
            _ => filled(matcher),
        }
    }

    /// A string of the case with its variables replaced.
    fn filled(&self, text: &str) -> Json {
        self.case.template(text).value(&self.variables.kept, &|name| self.variables.built_in(name))
    }

    /// A path of the case with its variables replaced.
    fn path(&self, text: &str) -> Path {
        let text = self.filled(text);
        Path::parse(text.as_str().unwrap_or_default()).expect("paths are linted")
    }

    /// Returns the response values that later steps use, by variable name. The error is the path of a missing value.
    pub fn kept(&self, step: &Step, request: &Request, answer: &Answer) -> Result<Vec<(String, Json)>, Path> {
        let records = unpacked(request, answer).ok().flatten();
        let body = records.as_ref().map_or_else(|| answer.body(), Datum::from);
        let of_version = |path: &Path| path.versions(&request.response).is_ok_and(|all| all.contains(answer.version));
        let mut kept = Vec::new();
        for (name, path) in &step.keep {
            let path = self.path(&path.to_string());
            if of_version(&path) {
                let value = path.find(body).next().map(Datum::json);
                kept.push((name.clone(), value.ok_or_else(|| path.clone())?));
            }
        }
        Ok(kept)
    }

    fn has_kept(&self, step: &Step, request: &Request, answer: Option<&Answer>) -> Result<(), Mismatch> {
        let kept = answer.map_or(Ok(Vec::new()), |answer| self.kept(step, request, answer));
        let lacks =
            |path: Path| WrongValue { path, matcher: Matcher::Not(Box::new(Matcher::Absent)), found: Found::Nothing };
        kept.map(|_| ()).map_err(|path| Mismatch::of_values(vec![lacks(path)]))
    }

    /// Whether `path` refers to a config that the response lacks and that neither the case nor its topic sets. No
    /// definition requires a broker to support such a config.
    fn lacks_config(&self, path: &Path, answer: &Answer) -> bool {
        const ENTRY: &str = ".Configs[Name=";
        let path = path.to_string();
        let Some((result, (name, _))) = path.split_once(ENTRY).and_then(|(a, b)| Some((a, b.split_once(']')?))) else {
            return false;
        };
        let is_there =
            Path::parse(&format!("{result}{ENTRY}{name}]")).is_ok_and(|p| p.find(answer.body()).next().is_some());
        let of_topic = self.case.topic.as_ref().is_some_and(|configs| configs.contains_key(name));
        let sets = |step: &Step| match &step.send {
            Send::Value(json) => json.to_string().contains(&format!("\"Name\":{}", json!(name))),
            _ => false,
        };
        !is_there && !of_topic && !self.case.steps.iter().any(sets)
    }
}

/// Returns the response body with its record batches decoded, or `None` if its definition has no records.
fn unpacked(request: &Request, answer: &Answer) -> Result<Option<Json>, records::ReadError> {
    let has = records::are_in(&request.response);
    has.then(|| records::try_unpacked(&request.response, answer.body().json())).transpose()
}

/// Whether a response is expected.
pub fn is_due(expect: &Expect) -> bool {
    matches!(expect, Expect::Error(_) | Expect::Values(_))
}

/// Observations to report about responses that matched.
#[derive(Default)]
pub struct Taken {
    /// The variants that matched and the anomalies that were found.
    notes: Vec<String>,
    /// The first error code that the protocol guide does not list and that the case does not rule out.
    unlisted: Option<Box<Deviation>>,
    /// The first unexpected answer after which the case goes on: a legal choice, or another refusal in a `should`.
    differing: Option<Box<Deviation>>,
}

impl Taken {
    fn extend(&mut self, more: Taken) {
        self.notes.extend(more.notes);
        self.unlisted = self.unlisted.take().or(more.unlisted);
        self.differing = self.differing.take().or(more.differing);
    }
}

/// All error codes in a response.
pub(super) fn codes(api: &str, answer: &Answer) -> impl Iterator<Item = i64> {
    api::codes(api, answer.body())
}

/// Returns a copy of `json` without unknown tagged fields.
fn without_unknown_tags(json: &Json) -> Json {
    match json {
        Json::Object(fields) => {
            let declared = fields.iter().filter(|(name, _)| *name != "_tags");
            declared.map(|(name, value)| (name.clone(), without_unknown_tags(value))).collect()
        }
        Json::Array(elements) => elements.iter().map(without_unknown_tags).collect(),
        other => other.clone(),
    }
}

impl Deviation {
    /// Identifies the expectation that was not met, independently of step and version.
    pub fn expectation(&self) -> String {
        format!("{:?} {:?} {}", self.class, self.path, self.want)
    }

    /// Whether it has the wrong field of a known fault, or is an unmet precondition in the API of that fault.
    pub fn follows_from(&self, (api, field): &(String, String)) -> bool {
        let has_field = self.path.as_deref().is_some_and(|path| field_name(path) == field);
        self.symptom.api.as_ref() == Some(api) && (has_field || self.instead.is_some())
    }

    /// Whether it violates a `must` in any case.
    pub fn is_always_must(&self) -> bool {
        self.level == Some(Level::Must)
    }

    /// Whether the response contradicts itself.
    pub fn is_contradiction(&self) -> bool {
        self.again && self.is_always_must()
    }
}

/// A mismatch with the evidence that an outcome needs.
pub struct Deviation {
    class: Class,
    path: Option<String>,
    detail: String,
    symptom: Symptom,
    sent: String,
    want: Json,
    got: Json,
    /// Whether a retry may help: the response was well-formed, and a correct broker may give it for a while.
    pub again: bool,
    /// The setting of the broker that an unmet precondition needs. A run then stops the case as `not-run`.
    pub needs_setup: Option<&'static str>,
    /// The verdict to use instead of failing, if a precondition was not met or the environment blocked the request.
    instead: Option<Verdict>,
    /// The error code that blocked the request.
    blocked_by: Option<i16>,
    /// Overrides the case's level.
    level: Option<Level>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An ApiVersions version 0 response, per the protocol guide: size, correlation id 9, error code, one API.
    const ANSWER: &str = "00000010 00000009 0000 00000001 0012 0000 0000";

    /// Judges a case with a single step whose result is `received`.
    fn judged(expect: Json, received: Json) -> (Verdict, Option<Class>) {
        let case = json!({
            "id": "some-case", "versions": "0", "level": "must", "cite": ["KIP-35"], "consent": "hostile",
            "requires": "A broker does what it should do.", "steps": [{ "send": {}, "expect": expect }],
        });
        let text = json!({ "api": "ApiVersions", "cases": [case] }).to_string();
        let protocol = definitions::bundled();
        let case = crate::load(&[("some.json", &text)], protocol).unwrap().remove(0);
        let transcript = json!({
            "variables": { "prefix": "p", "node": null, "other_node": null, "correlation": 9 },
            "steps": [{ "sent": "", "received": received }],
        });
        let transcript: Transcript = serde_json::from_value(transcript).unwrap();
        let judgement = judge(protocol, &Facts::default(), &Secrets::default(), &case, ApiVersion(0), &transcript);
        (judgement.verdict, judgement.class)
    }

    #[test]
    fn a_topic_without_an_id_is_asked_about_by_its_name() {
        let protocol = definitions::bundled();
        let mut exchanges = crate::fixture::cases().iter();
        let case = exchanges.find(|case| case.head.api == "Produce" && case.head.slug == "gzip-is-read-back").unwrap();
        let facts = Facts { advertised: [(0, (3, 13)), (1, (4, 13))].into(), ..Facts::default() };
        let asked = |id: Option<&str>, version: i16| {
            let variables = Variables { topic_id: id.map(str::to_owned), ..Variables::default() };
            let secrets = Secrets::default();
            let version = ApiVersion(version);
            let judge = Judge { protocol, case, version, facts: &facts, variables: &variables, secrets: &secrets };
            (judge.version_of(&case.steps[1]), judge.lacks_id(&case.steps[0]))
        };
        // Fetch and Produce require topic ids from version 13.
        assert_eq!(asked(Some("00000000-0000-0000-0000-000000000001"), 13), (Some(ApiVersion(13)), false));
        for none in [None, Some("00000000-0000-0000-0000-000000000000")] {
            assert_eq!(asked(none, 12), (Some(ApiVersion(12)), false));
            assert_eq!(asked(none, 13), (Some(ApiVersion(12)), true));
        }
    }

    #[test]
    fn a_transcript_is_all_that_a_judge_needs() {
        let frame = |frame: &str| json!({ "frame": frame.replace(' ', "") });
        let fail = |class| (Verdict::Fail, Some(class));
        assert_eq!(judged(json!(0), frame(ANSWER)), (Verdict::Pass, None));
        assert_eq!(judged(json!(42), frame(ANSWER)), fail(Class::ErrorHidden));
        assert_eq!(judged(json!("closed"), frame(ANSWER)), fail(Class::TooLenient));
        assert_eq!(judged(json!("closed"), json!("closed")), (Verdict::Pass, None));
        assert_eq!(judged(json!(0), json!("closed")), fail(Class::Closed));
        assert_eq!(judged(json!(0), json!("silent")), fail(Class::NoAnswer));
        assert_eq!(judged(json!(0), frame(&ANSWER.replace("09", "08"))), fail(Class::WrongAnswer));
        assert_eq!(judged(json!(0), json!({ "unreadable": ["its end is missing", ""] })), fail(Class::WrongBytes));
    }
}
