//! The few lines of evidence that show a bug.

use std::collections::BTreeSet;

use codec::{ApiVersion, MessageKind};
use messages::owned::{DeleteRecordsRequest, JoinGroupRequest, ProduceRequest, Request as _};
use serde_json::Value as Json;

use super::diagnosis;
use super::gist::{Gist, Members};
use super::title::{in_words_of_judge, is_harmless};
use super::values::{cut, error_names, label, value};
use super::way::{Way, expected_errors, numbers};
use crate::render::evidence::timeline;
use crate::render::{bytes, failure};
use base::rows::{CaseInfo, Class, Contradiction, Frame, Kind, Operation, Origin, Outcome, Role, WrongField};
use show::text::{counted, visible_line};

/// The most lines of events, and the most exchanges of a conversation.
const LINES: usize = 4;
const EXCHANGES: usize = 10;
/// The most characters in one column of a line.
const WIDTH: usize = 200;
const WRITES: [&str; 2] = [ProduceRequest::API, DeleteRecordsRequest::API];
/// The requests of a setup that change what a step finds.
const SETUP: [&str; 3] = [ProduceRequest::API, DeleteRecordsRequest::API, JoinGroupRequest::API];

/// A request and what became of it, or one event, which has only `what`.
#[derive(serde::Serialize)]
pub(crate) struct Line {
    pub request: String,
    pub what: String,
    pub result: String,
}

pub(crate) fn of(outcome: &Outcome, case: Option<&CaseInfo>) -> Vec<Line> {
    if let Some(story) = outcome.story.as_ref().filter(|_| outcome.role == Role::App) {
        let told = |one: &Operation| match one.process.is_empty() {
            true => line("", &format!("… {}", one.what), ""),
            false => line(&one.process, &one.what, &one.result),
        };
        return story.operations.iter().map(told).collect();
    }
    let conversation =
        (outcome.role == Role::Broker).then(|| of_conversation(outcome, case).or_else(|| of_setup(outcome))).flatten();
    let events = |events: Vec<String>| events.iter().take(LINES).map(|event| line("", event, "")).collect();
    conversation.unwrap_or_else(|| events(of_events(outcome)))
}

/// Puts the lines into columns.
pub(crate) fn text(lines: &[Line]) -> Vec<String> {
    let width = |column: fn(&Line) -> &String| {
        let exchanges = lines.iter().filter(|line| !line.request.is_empty());
        exchanges.map(|line| column(line).chars().count()).max().unwrap_or_default()
    };
    let (first, second) = (width(|line| &line.request), width(|line| &line.what));
    let text = |Line { request, what, result }: &Line| match request.is_empty() {
        true => what.clone(),
        false => format!("{request:first$}  {what:second$}  → {result}"),
    };
    lines.iter().map(text).collect()
}

fn line(request: &str, what: &str, result: &str) -> Line {
    let [request, what, result] = [request, what, result].map(|text| cut(&visible_line(text), WIDTH));
    Line { request, what, result }
}

/// A request of the suite.
struct Exchange<'a> {
    request: Gist,
    sent: &'a [u8],
    /// Its step, as the note of its frame has it.
    purpose: &'a str,
    /// In a soak, how often it has been sent.
    round: Option<&'a str>,
    response: Option<&'a Frame>,
    connection: u8,
    correlation_id: Option<&'a [u8]>,
}

impl Exchange<'_> {
    fn response(&self) -> Option<Gist> {
        Gist::of(&self.request.api, MessageKind::Response, self.request.version, &self.response?.bytes)
    }

    fn is_of_step(&self, step: Option<usize>) -> bool {
        step.map_or(self.purpose == "setup", |step| self.purpose.ends_with(&format!("step {step}")))
    }
}

fn exchanges(frames: &[Frame]) -> Vec<Exchange<'_>> {
    let mut exchanges: Vec<Exchange> = Vec::new();
    for frame in frames {
        let (purpose, connection) = (frame.note.split(':').next().unwrap_or_default(), frame.connection);
        if frame.sent {
            let request = Gist::of_request(&frame.bytes).or_else(|| Gist::of_omitted(&frame.note));
            let correlation_id = frame.bytes.get(8..12);
            exchanges.extend(request.map(|request| Exchange {
                request,
                sent: &frame.bytes,
                purpose,
                round: frame.note.split_once(": ").filter(|_| !frame.bytes.is_empty()).map(|(_, round)| round),
                response: None,
                connection,
                correlation_id,
            }));
            continue;
        }
        let is_open =
            |one: &&mut Exchange| one.response.is_none() && (one.purpose, one.connection) == (purpose, connection);
        // A write with acks=0 stays open. Without the same correlation id, the order decides.
        let own = exchanges.iter_mut().filter(is_open).min_by_key(|one| one.correlation_id != frame.bytes.get(4..8));
        if let Some(own) = own {
            own.response = Some(frame);
        }
    }
    exchanges
}

/// The contradiction that came before a check's failure, and has caused it.
fn earlier_cause(outcome: &Outcome) -> Option<&Contradiction> {
    let symptom = outcome.symptom()?;
    symptom
        .origin()
        .filter(|origin| (origin.step < symptom.step || !symptom.only_in.is_empty()) && !is_harmless(origin))
}

/// The exchanges up to the first wrong one.
fn until_wrong(outcome: &Outcome) -> Option<Vec<Exchange<'_>>> {
    let own = (outcome.symptom()?.step, outcome.failed_api());
    let (step, api) = earlier_cause(outcome).map_or(own, |origin| (origin.step, &origin.api));
    let mut exchanges = exchanges(&outcome.frames);
    let of_api = |one: &Exchange| one.request.api == api;
    let last = exchanges.iter().rposition(|one| of_api(one) && one.is_of_step(step));
    exchanges.truncate(last.or_else(|| exchanges.iter().rposition(of_api))? + 1);
    Some(exchanges)
}

/// The first wrong exchange of a broker.
pub(crate) struct Failing<'a> {
    pub api: String,
    pub version: ApiVersion,
    pub request: &'a [u8],
    pub response: Option<&'a [u8]>,
    /// The path of the wrong field, or only its name.
    pub field: Option<&'a str>,
}

pub(crate) fn failing(outcome: &Outcome) -> Option<Failing<'_>> {
    let Exchange { request, sent, response, .. } =
        until_wrong(outcome).filter(|_| outcome.role == Role::Broker)?.pop()?;
    let field = earlier_cause(outcome).map(|origin| &origin.field).or(outcome.symptom()?.fields.first());
    let response = response.map(|frame| &*frame.bytes).filter(|bytes| !bytes.is_empty());
    Some(Failing {
        api: request.api,
        version: request.version,
        request: sent,
        response,
        field: field.map(String::as_str),
    })
}

/// The first wrong exchange, and those that led to it.
fn of_conversation(outcome: &Outcome, case: Option<&CaseInfo>) -> Option<Vec<Line>> {
    let mut exchanges = until_wrong(outcome)?;
    let members = Members::of(exchanges.iter().filter_map(Exchange::response));
    let wrong = exchanges.pop()?;
    let result = earlier_cause(outcome).map_or_else(|| wrong_result(outcome, &wrong), |origin| origin.text.clone());
    let result = with_message(result, wrong.response());
    let is_told = |one: &Exchange| {
        one.purpose.starts_with("step") || one.purpose == "setup" && SETUP.contains(&&*one.request.api)
    };
    exchanges.retain(is_told);
    // A step that waits sends its request again and again.
    let is_read = |one: &Exchange| !WRITES.contains(&&*one.request.api);
    exchanges.retain(|one| one.purpose != wrong.purpose || !is_read(one));
    exchanges.dedup_by(|later, earlier| later.purpose == earlier.purpose && is_read(later));
    exchanges.push(wrong);

    let (mut lines, mut shown) = (Vec::new(), Vec::<&Gist>::new());
    // A story with the writes of the setup needs no word about them. Other settings than the case's own add records.
    let tells_setup = matches!(outcome.origin, Origin::InSettings { .. })
        || exchanges.iter().any(|one| one.purpose == "setup" && !is_read(one));
    let events = case.iter().flat_map(|case| &case.events.before);
    let mut events = events.filter(|(at, _)| *at > 0 || !tells_setup).peekable();
    let kept = Vec::from_iter(exchanges.iter().zip(worth_telling(&exchanges)));
    for run in kept.chunk_by(|one, next| !one.1 && !next.1) {
        let (exchange, is_kept) = run[0];
        let step = run[run.len() - 1].0.purpose.strip_prefix("step ").and_then(|step| step.parse().ok());
        let before = std::iter::from_fn(|| events.next_if(|(at, _)| Some(*at) <= step));
        let mut before = Vec::from_iter(before.map(|(_, event)| event));
        // The pauses between omitted requests are many and alike.
        before.dedup();
        lines.extend(before.into_iter().map(|event| line("", &format!("… {event}"), "")));
        if !is_kept {
            lines.push(line("", &format!("… {}", counted(run.len(), "request")), ""));
            continue;
        }
        let Gist { api, version, .. } = &exchange.request;
        let earlier = shown.iter().rfind(|one| one.api == *api).map(|one| members.named(one));
        let right =
            || exchange.response().map_or_else(|| "no response".to_owned(), |one| members.named(&one).as_response());
        let is_wrong = std::ptr::eq(exchange, &exchanges[exchanges.len() - 1]);
        let what = exchange.round.map(|round| format!("{round}: ")).unwrap_or_default()
            + &members.named(&exchange.request).as_request(earlier.as_ref());
        lines.push(line(
            &format!("{api} v{version}"),
            &what,
            &if is_wrong { members.in_text(&result) } else { right() },
        ));
        shown.push(&exchange.request);
    }
    let mut meanwhile = case.iter().flat_map(|case| &case.events.meanwhile);
    let meanwhile = meanwhile.find(|(step, _)| exchanges[exchanges.len() - 1].is_of_step(Some(*step)));
    let last = lines.len() - 1;
    lines.splice(
        last..last,
        meanwhile
            .map(|(_, api)| line("", &format!("… while the next request waits, another connection sends {api}"), "")),
    );
    Some(lines)
}

/// Of a long conversation, the last request of each API stays, because any may be the one that decides. So do the latest others.
fn worth_telling(exchanges: &[Exchange]) -> Vec<bool> {
    let is_repeated =
        |at: usize| exchanges[at + 1..].iter().any(|later| later.request.api == exchanges[at].request.api);
    let mut order = Vec::from_iter(0..exchanges.len());
    order.sort_by_cached_key(|at| (is_repeated(*at), std::cmp::Reverse(*at)));
    (0..exchanges.len()).map(|at| order.iter().take(EXCHANGES).any(|kept| *kept == at)).collect()
}

/// A request of the setup that the broker has refused. Its row has no conversation.
fn of_setup(outcome: &Outcome) -> Option<Vec<Line>> {
    let code = outcome.symptom().filter(|symptom| symptom.kind == Kind::RefusesSetup)?.value.as_ref()?.parse().ok()?;
    let request = Gist::of_request(&bytes::parse(outcome.sent.as_ref()?)?)?;
    let frame = outcome.got.as_ref().and_then(|got| bytes::parse(got.get("frame")?.as_str()?));
    let response = frame.and_then(|frame| Gist::of(&request.api, MessageKind::Response, request.version, &frame));
    let result = with_message(format!("{}, expected no error", error_names(&[code])), response);
    Some(vec![line(&format!("{} v{}", request.api, request.version), &request.as_request(None), &result)])
}

/// Adds the broker's own words, which often name the cause.
fn with_message(result: String, response: Option<Gist>) -> String {
    match response.and_then(|response| response.error_message()) {
        Some(message) => format!("{result}. It says \"{message}\""),
        None => result,
    }
}

fn wrong_result(outcome: &Outcome, exchange: &Exchange) -> String {
    let Some(field) = outcome.wrong_field() else {
        // The detail of a request outside the steps says what it was for.
        let outside =
            outcome.detail.as_deref().filter(|_| !exchange.purpose.contains("step") && outcome.known.is_none());
        let happened = outside.unwrap_or_else(|| in_words_of_judge(outcome));
        let is_missing =
            outcome.symptom().is_some_and(|one| [Kind::ConnectionClosed, Kind::NoResponse].contains(&one.kind));
        return match &expected_errors(outcome)[..] {
            errors @ [_, ..] if is_missing => format!("{happened}, expected {}", error_names(errors)),
            _ => happened.to_owned(),
        };
    };
    if let (Some(Way::LacksResult), Some(Way::Error(code))) = (Way::of(outcome), Way::to_tell(outcome)) {
        return format!("{}, and no results", error_names(&[code]));
    }
    if field.is_error_code() {
        return format!("{}, expected {}", value(field.got, true), value(field.want, true));
    }
    let on_the_wire = exchange.response().filter(|_| !diagnosis::settings(outcome).is_empty());
    let on_the_wire = on_the_wire.map(|response| response.numbers_in(|name| name == field.name())).unwrap_or_default();
    let shift = if on_the_wire.is_empty() { Some(0) } else { shift(&field, &on_the_wire) };
    match shift {
        Some(by) => {
            let [got, want] = [field.got, field.want].map(|json| value(&shifted(json, by), false));
            format!("{} {got}, expected {want}", label(&field))
        }
        None => format!("{} {}, which is wrong", label(&field), value(&on_the_wire.into(), false)),
    }
}

/// A row has the numbers of a case in other settings as the plain case would see them. This finds what the wire adds.
fn shift(field: &WrongField, on_the_wire: &[i64]) -> Option<i64> {
    let heard = numbers(field.got);
    let fits = |by: &i64| heard.iter().all(|number| on_the_wire.contains(&number.saturating_add(*by)));
    // A value that is missing, or -1 for none, does not tell how the expected one was moved.
    let is_unmoved = heard.iter().all(|number| *number == -1) && on_the_wire.contains(&-1) || heard.is_empty();
    brokers::stage::SHIFTS.into_iter().find(fits).filter(|_| !is_unmoved)
}

fn shifted(json: &Json, by: i64) -> Json {
    match json {
        Json::Array(elements) => elements.iter().map(|one| shifted(one, by)).collect(),
        Json::Object(members) => members.iter().map(|(name, one)| (name.clone(), shifted(one, by))).collect(),
        // -1 stands for none in each setting.
        _ => json
            .as_i64()
            .filter(|number| *number != -1)
            .map_or_else(|| json.clone(), |one| one.saturating_add(by).into()),
    }
}

/// The evidence of a history, a session, a call or a codec.
fn of_events(outcome: &Outcome) -> Vec<String> {
    if let Some(story) = &outcome.story {
        let events = story.operations.iter().map(|one| format!("{}: {}", one.process, one.what));
        return events.skip(story.operations.len().saturating_sub(LINES)).collect();
    }
    if let Some(lines) = timeline(outcome) {
        return of_session(&lines);
    }
    let mut events = Vec::new();
    if outcome.role == Role::Client {
        let request = bytes::wrong_request(outcome)
            .and_then(Gist::of_request)
            .filter(|_| outcome.class != Some(Class::WrongBytes));
        events.extend(
            request.map(|one| format!("the client sends {} v{}: {}", one.api, one.version, one.as_request(None))),
        );
        let sent = outcome.sent.as_deref().and_then(bytes::parse).filter(|_| outcome.class != Some(Class::WrongBytes));
        // A stored row may not say which request its bytes answer.
        if let Some((frame, (api, version))) = sent.zip(outcome.symptom().and_then(|one| one.reply_to.as_ref())) {
            let response = Gist::of(api, MessageKind::Response, ApiVersion(*version), &frame);
            events.extend(response.map(|one| format!("the broker answers {api} v{version}: {}", one.as_response())));
        }
    }
    events.extend(failure::difference(outcome));
    events
}

/// The trouble of a session, and its last events.
fn of_session(timeline: &[&str]) -> Vec<String> {
    let without_time = |line: &&str| line.split_once(" s  ").map_or(*line, |(_, event)| event).to_owned();
    let is_routine =
        |event: &String| event == "..." || event.starts_with("CONDITIONS") || event.contains(" gets Metadata ");
    let mut events = Vec::from_iter(timeline.iter().map(without_time).filter(|event| !is_routine(event)));
    // The title has the sentence of the finding, but not its record.
    if let Some(finding) = events.last_mut().filter(|last| last.starts_with("FINDING: ")) {
        *finding = finding.splitn(3, ": ").last().unwrap_or_default().to_owned();
    }
    events.retain(|event| !event.starts_with("the time is up"));
    let mut chosen = BTreeSet::from_iter(around_trouble(&events));
    let last = (0..events.len()).rev().filter(|at| !events[*at].starts_with("FAULT") && !chosen.contains(at));
    chosen.extend(Vec::from_iter(last.take(LINES - chosen.len())));
    chosen.into_iter().map(|at| events[at].clone()).collect()
}

/// The places of the request that met the first fault and of the next one of its API, or else that of the first change.
fn around_trouble(events: &[String]) -> Vec<usize> {
    let Some(fault) = events.iter().position(|event| event.starts_with("FAULT")) else {
        return Vec::from_iter(events.iter().position(|event| event.starts_with("CHANGE")));
    };
    let api = events[fault].split_once(": ").and_then(|(_, what)| what.split(' ').next()).unwrap_or_default();
    let is_of_api = |at: &usize| events[*at].contains(&format!(" gets {api} v"));
    let (struck, retry) = ((0..fault).rfind(is_of_api), (fault..events.len()).find(is_of_api));
    [struck.unwrap_or(fault)].into_iter().chain(retry).collect()
}
