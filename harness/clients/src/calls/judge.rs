//! Judges a client's requests and results. The verdict is a pure function of the case, the broker's record and the
//! adapter's reply.

mod requests;
mod results;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use codec::{ApiVersion, MessageKind, Protocol, VersionRange, hex};
use serde_json::{Value as Json, json};

use super::compare::{Deviation, deviation, differs, in_fixed_order};
use super::record::{Driven, Record};
use super::{ClientCase, Due, bootstrap, has_any_version};
use crate::server::ServedRequest;
use base::case::expect::{Path, map_text};
use base::judge::Judgement;
use base::peer::{self, Answer, Said};
use base::rows::{About, Class, Kind, Level, Verdict};

/// Why a case did not pass.
enum Stopped {
    /// The client declares that it does not support the call.
    Unsupported(String),
    /// The client supports the call, but its adapter does not.
    Gap(String),
    /// The client is no longer running.
    NotRun(String),
    /// The adapter violated the adapter protocol.
    Broken(String),
    /// The client sent so much that the broker disconnected it.
    Flood,
    /// The client deviated from the expected behaviour.
    Deviation(Box<Deviation>),
}

impl From<Box<Deviation>> for Stopped {
    fn from(deviation: Box<Deviation>) -> Stopped {
        Stopped::Deviation(deviation)
    }
}

/// The result of an operation, as the client reports it.
enum Shown<'a> {
    /// The client refused the call and did not send the request.
    Refused(&'a str),
    /// The whole call failed.
    Failed { text: &'a str, code: Option<i64> },
    /// A result for each resource.
    Results(&'a [Json]),
}

/// The inputs for judging one operation.
struct Judge<'a> {
    protocol: &'static Protocol,
    case: &'a ClientCase,
    /// The versions that the broker advertised, by API.
    advertised: BTreeMap<String, VersionRange>,
    /// The client's recorded behaviour.
    driven: &'a Driven,
}

/// Judges a client's record for one case. The first operation that does not pass decides the verdict.
pub fn judge(protocol: &'static Protocol, case: &ClientCase, version: ApiVersion, record: &Record) -> Judgement {
    let about = chosen_version(protocol, case, record).map(|version| About::new(&case.head.api, version));
    let judgement = judge_calls(protocol, case, version, record).about_request(about);
    Judgement { input: case.input(), ..judgement.placed(&case.head.api, version, None) }
}

/// The version at which the client last sent the API of the case. Some cases leave it a choice.
fn chosen_version(protocol: &Protocol, case: &ClientCase, record: &Record) -> Option<i16> {
    let Record::Driven(calls) = record else { return None };
    let last =
        calls.iter().flat_map(|call| &call.exchanges).rfind(|exchange| exchange.is_of(protocol, &case.head.api))?;
    Some(last.api?.1.0)
}

fn judge_calls(protocol: &'static Protocol, case: &ClientCase, version: ApiVersion, record: &Record) -> Judgement {
    let driven = match record {
        Record::Unasked(verdict, why) => return Judgement::unasked(*verdict, why),
        Record::Skipped(verdict, why, reason) => {
            return Judgement { reason: Some(*reason), ..Judgement::unasked(*verdict, why) };
        }
        Record::Driven(driven) => driven,
    };
    let substitute = driven.first().and_then(|first| first.substitute.as_deref());
    let substituted = substitute.and_then(|api| super::derived::calling(protocol, case, api));
    let case = substituted.as_ref().unwrap_or(case);
    let calls = case.calls().zip(driven).enumerate();
    let judged = calls.map(|(index, (call, driven))| {
        let mut judgement = judge_call(protocol, &call, version, driven);
        if index > 0
            && let Some(detail) = judgement.detail.take()
        {
            judgement.detail = Some(format!("call {}: {detail}", index + 1));
            if let Some(symptom) = judgement.symptom_mut() {
                (symptom.step, symptom.text) = (Some(index + 1), Some(detail));
            }
        }
        judgement
    });
    let mut judged = judged.skip_while(|judgement| judgement.verdict == Verdict::Pass);
    judged.next().unwrap_or_else(|| {
        let first = driven.first().filter(|_| case.expect.observe);
        Judgement { got: first.map(|first| observed(protocol, case, first)), ..Judgement::pass() }
    })
}

/// Returns the version of the operation's last request and the client's value. Each is null if there was none.
fn observed(protocol: &Protocol, case: &ClientCase, driven: &Driven) -> Json {
    let request = driven.exchanges.iter().rfind(|exchange| exchange.is_of(protocol, case.operation.api));
    let version = request.and_then(|exchange| exchange.api).map(|(_, version)| version.0);
    let value = match &driven.answer {
        Answer::Line(line) if version.is_some() => map_text(&line["value"], &|text| masked(text, &driven.ports)),
        _ => Json::Null,
    };
    json!({ "version": version, "value": in_fixed_order(&value) })
}

fn judge_call(protocol: &'static Protocol, case: &ClientCase, version: ApiVersion, driven: &Driven) -> Judgement {
    let masked = |text: &str| masked(text, &driven.ports);
    match (Judge { protocol, case, advertised: case.advertised(protocol, version), driven }).judge() {
        Ok(()) => Judgement::pass(),
        Err(Stopped::Unsupported(why)) => Judgement::of(Verdict::Unsupported, masked(&why)),
        Err(Stopped::Gap(why)) => Judgement::of(Verdict::AdapterGap, masked(&why)),
        Err(Stopped::NotRun(why)) => Judgement::of(Verdict::NotRun, masked(&why)),
        Err(Stopped::Broken(what)) => Judgement::of(Verdict::HarnessError, masked(&peer::broke_protocol(&what))),
        Err(Stopped::Flood) => {
            let what = "the client exceeds a limit for one operation: 1,000 requests, 1 MiB including responses, \
                        or 20,000 values in one request";
            // No source sets a limit, so this is at most a `should`.
            Judgement {
                level: Some(case.head.level.max(Level::Should)),
                ..Judgement::showing(Class::WrongBytes, Kind::Flood.saying(what))
            }
        }
        Err(Stopped::Deviation(deviation)) => {
            let Deviation { class, at, want, got, mut symptom, reason, frames } = *deviation;
            // Only the client's own words tell one failed call from another.
            if let Some(error) = got.as_ref().filter(|_| class == Class::TooStrict).and_then(error_text) {
                symptom = symptom.quoting(&peer::cut(error.lines().next().unwrap_or_default()));
            }
            symptom.map_texts(|text| masked(&text));
            // Reading malformed bytes as they were intended is harmless, so this is at most a `should`.
            // So is a slow call in a derived case: no source sets a time limit.
            let is_harmless = class == Class::TooLenient || class == Class::NoAnswer && case.baseline.is_some();
            let lenient = is_harmless.then_some(case.head.level.max(Level::Should));
            let (sent, reply_to) = sent(protocol, case, driven).unzip();
            symptom.reply_to = reply_to;
            Judgement {
                level: lenient,
                reason,
                at,
                frames,
                sent,
                want: want.map(|want| without_ports(want, &driven.ports)),
                got: got.map(|got| without_ports(map_text(&got, &masked), &driven.ports)),
                ..Judgement::showing(class, symptom)
            }
        }
    }
}

/// Returns the first error message in the evidence of a failed call.
fn error_text(got: &Json) -> Option<&str> {
    match got {
        Json::Array(results) => results.iter().find_map(error_text),
        Json::Object(fields) => fields.get("error").or_else(|| fields.get("ErrorMessage"))?.as_str(),
        other => other.as_str(),
    }
}

/// Returns the response under test in hex, and the API and version of its request. The correlation id and the broker's ports
/// vary, so they are zeroed.
fn sent(protocol: &Protocol, case: &ClientCase, driven: &Driven) -> Option<(String, (String, i16))> {
    let last = |api: &str| {
        let of_api = driven.exchanges.iter().rev().filter(|exchange| exchange.is_of(protocol, api));
        let mut answered = of_api.filter_map(|exchange| Some((exchange, exchange.answer.as_ref()?.len())));
        // A consumer receives many responses without new records, so pick the longest.
        let chosen =
            if case.operation.facts.records { answered.max_by_key(|(_, size)| *size) } else { answered.next() };
        chosen.map(|(exchange, _)| exchange)
    };
    let exchange = match case.replies.first().filter(|reply| reply.change.is_some()) {
        // The record omits such a response.
        Some(changed) if changed.has_long_string() => return None,
        // The change is in the first response at a supported version. A client may ask again after it.
        Some(changed) if driven.before == 0 => {
            let fits = |version| changed.versions.is_none_or(|versions| versions.contains(version));
            let mut of_api = driven.exchanges.iter().filter(|exchange| exchange.is_of(protocol, &changed.api));
            of_api.find(|exchange| exchange.api.is_some_and(|(_, version)| fits(version)))?
        }
        _ => last(case.operation.api).or_else(|| bootstrap().filter(|api| has_any_version(api)).find_map(last))?,
    };
    let (mut frame, (key, version)) = (exchange.answer.clone()?, exchange.api?);
    let api = protocol.api_by_key(key, codec::MessageKind::Request)?.api_name().to_owned();
    if let Some(correlation_id) = frame.get_mut(4..8) {
        correlation_id.fill(0);
    }
    for port in &driven.ports {
        let (host, port) = (Ipv4Addr::LOCALHOST.to_string(), u32::from(*port).to_be_bytes());
        let address = [host.as_bytes(), &port].concat();
        while let Some(start) = frame.windows(address.len()).position(|bytes| bytes == address) {
            frame[start + host.len()..start + address.len()].fill(0);
        }
    }
    Some((hex(&frame), (api, version.0)))
}

/// Replaces every number that equals one of the broker's ports with 0.
fn without_ports(value: Json, ports: &BTreeSet<u16>) -> Json {
    match value {
        Json::Number(number) => {
            let port = number.as_u64().and_then(|number| u16::try_from(number).ok());
            if port.is_some_and(|port| ports.contains(&port)) { 0.into() } else { number.into() }
        }
        Json::Object(fields) => fields.into_iter().map(|(name, value)| (name, without_ports(value, ports))).collect(),
        Json::Array(elements) => elements.into_iter().map(|value| without_ports(value, ports)).collect(),
        other => other,
    }
}

/// Masks the parts of `text` that vary between runs: the broker's ports, durations and client object numbers.
pub(crate) fn masked(text: &str, ports: &BTreeSet<u16>) -> String {
    let is_port = |digits: &str| digits.parse().is_ok_and(|port| ports.contains(&port));
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
        let (before, from) = rest.split_at(start);
        let (digits, after) = from.split_at(from.find(|c: char| !c.is_ascii_digit()).unwrap_or(from.len()));
        out.push_str(before);
        let counted = ["producer-", "consumer-", "adminclient-"].iter().any(|name| before.ends_with(name));
        out.push_str(match digits {
            _ if is_port(digits) && before.ends_with(':') => "PORT",
            _ if counted || after.starts_with("ms") || after.starts_with(" ms") => "N",
            _ => digits,
        });
        rest = after;
    }
    out + rest
}

impl<'a> Judge<'a> {
    /// Judges the operation.
    fn judge(&self) -> Result<(), Stopped> {
        let line = match &self.driven.answer {
            Answer::Line(line) => line,
            Answer::Crashed(how) => {
                return Err(deviation(Class::Crash, Kind::Death.saying("the client died").quoting(how)).into());
            }
            Answer::Hung(_) if self.driven.flooded => return Err(Stopped::Flood),
            Answer::Hung(_) => {
                let what = Kind::CallHangs;
                return Err(deviation(Class::Hang, what).into());
            }
            Answer::Memory(_) | Answer::Reserved { .. } => {
                return Err(
                    deviation(Class::Memory, Kind::OverMemory.saying("the client exceeded its memory cap")).into()
                );
            }
            Answer::Garbage(what) => return Err(Stopped::Broken(what.clone())),
            Answer::Gone(why) => return Err(Stopped::NotRun(why.clone())),
        };
        let said = Said::of(line);
        match said {
            Ok(Said::Unsupported(why)) => return Err(Stopped::Unsupported(why.to_owned())),
            Ok(Said::Gap(why)) => return Err(Stopped::Gap(why.to_owned())),
            _ => {}
        }
        self.can_read_records()?;
        // The broker recorded the requests, so they can be judged even if the adapter's reply is invalid.
        self.requests()?;
        let called = self.called().next().is_some();
        let shown = match said.map_err(Stopped::Broken)? {
            Said::Panic(panic) => {
                return Err(deviation(Class::Panic, Kind::Panic.saying("panic").quoting(panic))
                    .got(line.clone())
                    .into());
            }
            Said::Refused(why) if called => Shown::Failed { text: why, code: None },
            Said::Refused(why) => Shown::Refused(why),
            Said::Error(text, code) => Shown::Failed { text, code },
            Said::Value(value, _) => {
                let fields = [self.case.operation.results_in(), "Results", "Responses"];
                let results = fields.into_iter().find_map(|field| value.get(field)).and_then(Json::as_array);
                let none = || format!("`value` has no list of results: {}", peer::cut(&line.to_string()));
                Shown::Results(results.ok_or_else(none).map_err(Stopped::Broken)?)
            }
            Said::Bytes(_) | Said::Unsupported(_) | Said::Gap(_) => {
                return Err(Stopped::Broken("only a codec adapter may reply with `bytes`".to_owned()));
            }
        };
        if !self.case.expect.outcome.contains(&Due::Anything) {
            self.shown(&shown)?;
        }
        let came = self.called().last().and_then(|exchange| exchange.api);
        let came =
            came.and_then(|(key, version)| Some((self.protocol.api_by_key(key, MessageKind::Response)?, version)));
        let is_there = |path: &Path| {
            came.is_none_or(|(spec, version)| path.versions(spec).map_or(true, |versions| versions.contains(version)))
        };
        for (path, matcher) in self.case.expect.reported.iter().filter(|(path, _)| is_there(path)) {
            let value = line.get("value").unwrap_or(&Json::Null);
            // A client may omit the field.
            if let Err(found) = matcher.check(path, value)
                && path.find(value).next().is_some()
            {
                let path = path.to_string();
                let what = Kind::WrongValue
                    .saying(format!("the client returns a value for {path} that does not match the response"));
                return Err(differs(Class::WrongValue, &path, &matcher.to_json(), &found.to_json(), what).into());
            }
        }
        if self.driven.elapsed > Duration::from_millis(self.case.expect.within_ms) {
            let what = Kind::SlowCall.saying(format!("the call took more than {} ms", self.case.expect.within_ms));
            return Err(deviation(Class::NoAnswer, what).into());
        }
        if self.driven.flooded { Err(Stopped::Flood) } else { Ok(()) }
    }

    /// Stops if a request has more records than the suite reads. That is no fault of the client.
    fn can_read_records(&self) -> Result<(), Stopped> {
        let spec = self.protocol.api(self.case.operation.api, MessageKind::Request);
        let Some(spec) = spec.filter(|spec| records::are_in(spec)) else { return Ok(()) };
        for request in self.called().filter_map(|exchange| exchange.decoded.as_ref().ok()) {
            if let Err(records::ReadError::OverBudget(what)) = records::try_unpacked(spec, request.body.clone()) {
                return Err(Stopped::NotRun(format!("the suite cannot read so many records: {what}")));
            }
        }
        Ok(())
    }

    /// Returns the exchanges of the operation's API. If the operation lists all resources, requests for specific ones
    /// serve another purpose and are skipped.
    fn called(&self) -> impl Iterator<Item = &'a ServedRequest> {
        let (protocol, operation) = (self.protocol, &self.case.operation);
        let (api, facts, is_asked) = (operation.api, operation.api_facts, operation.is_asked());
        // Some results appear in every response, whatever the request names.
        let is_always = operation.facts.results.is_some();
        let lists = move |exchange: &&ServedRequest| {
            is_asked
                || is_always
                || exchange.decoded.as_ref().map_or(true, |request| facts.asked(&request.body).is_none())
        };
        self.driven.exchanges.iter().filter(move |exchange| exchange.is_of(protocol, api)).filter(lists)
    }
}
