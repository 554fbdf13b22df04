//! The evidence of a finding: its conditions, a timeline around the fault, and the frames of that timeline.

use std::collections::BTreeMap;

use codec::ApiVersion;
use messages::owned::{ApiVersionsRequest, EndTxnRequest, Request as _};

use super::{Wrong, gist};
use crate::sessions::plan::{HEARTBEAT_MS, Plan, Step};
use crate::sessions::record::{Event, Exchange, Ran};
use base::peer::session::Feature;
use base::rows::Frame;

/// How many lines a long timeline keeps before the first fault, from it on, and at its end.
const BEFORE: usize = 10;
const AFTER: usize = 24;
const LAST: usize = 15;

struct Line<'r> {
    at: usize,
    text: String,
    exchange: Option<&'r Exchange>,
    /// How often the same happened, until something new did.
    count: usize,
}

pub(super) fn of(plan: &Plan, ran: &Ran, wrong: &Wrong) -> (Vec<String>, Vec<Frame>) {
    let lines = lines(plan, ran, wrong.at);
    let fault = lines.iter().position(|line| ran.events[line.at].is_trouble());
    let fault = fault.unwrap_or(lines.len().saturating_sub(AFTER));
    let is_near =
        |index: usize| (fault.saturating_sub(BEFORE)..fault + AFTER).contains(&index) || index + LAST >= lines.len();
    let (mut told, mut frames) = (vec![conditions(plan, ran)], Vec::new());
    for (index, line) in lines.iter().enumerate() {
        if !is_near(index) {
            told.push("...".to_owned());
            continue;
        }
        let time = ran.times.get(line.at).map(|ms| format!("{}.{:03} s  ", ms / 1_000, ms % 1_000)).unwrap_or_default();
        let again = if line.count > 1 { format!(" ({} times)", line.count) } else { String::new() };
        told.push(format!("{time}{}{again}", line.text));
        let note = time + &ran.events[line.at].told();
        frames.extend(line.exchange.into_iter().flat_map(|exchange| frames_of(exchange, &note)));
    }
    told.dedup();
    told.extend(wrong.instance.as_ref().map(|instance| format!("FINDING: {}: {instance}", wrong.symptom.sentence())));
    (told, frames)
}

/// Tells the events up to `last`. What only repeats, as in a loop of retries or heartbeats, is told once.
fn lines<'r>(plan: &Plan, ran: &'r Ran, last: usize) -> Vec<Line<'r>> {
    let exchanges = BTreeMap::from_iter(ran.exchanges.iter().map(|exchange| (exchange.at, exchange)));
    let is_struck = |api: &str| plan.has_fault(|fault| fault.api == api);
    let mut lines: Vec<Line> = Vec::new();
    // The first line that a repeat may stand for.
    let mut since = 0;
    for (at, event) in ran.events.iter().enumerate().take(last + 1) {
        let exchange = exchanges.get(&at).copied();
        let text = match (event, exchange) {
            (Event::Request { api, .. }, _) if api == ApiVersionsRequest::API && !is_struck(api) => continue,
            (Event::Request { api, version, .. }, Some(exchange)) => {
                event.told() + &gist::of(api, ApiVersion(*version), exchange)
            }
            (Event::Ends(_) | Event::Asked(_), _) => continue,
            (Event::Committed(offsets), _) if offsets.is_empty() => continue,
            _ => event.told(),
        };
        if let Some(same) = lines[since..].iter_mut().find(|line| line.text == text) {
            same.count += 1;
            continue;
        }
        if !matches!(event, Event::Request { .. } | Event::Struck { .. } | Event::Committed(_)) {
            since = lines.len();
        }
        lines.push(Line { at, text, exchange, count: 1 });
    }
    lines
}

fn frames_of(exchange: &Exchange, note: &str) -> Vec<Frame> {
    // The numbers only have to differ within one timeline.
    let connection = exchange.connection as u8;
    let frame = |sent, bytes: &Vec<u8>| Frame { connection, sent, bytes: bytes.clone(), note: note.to_owned() };
    [frame(false, &exchange.request)]
        .into_iter()
        .chain(exchange.response.iter().map(|bytes| frame(true, bytes)))
        .collect()
}

/// What somebody needs to know to repeat the finding on a real cluster.
fn conditions(plan: &Plan, ran: &Ran) -> String {
    let mut parts = vec![format!("3 nodes, {}", show::text::counted(plan.partitions as usize, "partition"))];
    if plan.topics > 1 {
        parts[0] += &format!(" in each of {} topics, numbered through", plan.topics);
    }
    parts.extend(plan.release.iter().map(|release| format!("they offer the versions of Apache Kafka {release}")));
    parts.extend(plan.dialect.caps.iter().map(|(api, versions)| format!("{api}={versions}")));
    parts.extend(plan.dialect.limits.iter().map(|(name, value)| format!("{name}={value}")));
    parts.extend(ran.shown.iter().map(ToString::to_string));
    let flowing =
        plan.traffic.filter(|_| plan.steps.iter().any(|step| matches!(step, Step::Run(_) | Step::AwaitFaults)));
    parts.extend(flowing.map(|traffic| format!("each partition gets {} records every 100 ms", traffic.records)));
    if plan.uses(Feature::Transactions) {
        parts.push(match plan.has_new_transactions {
            true => "transaction.version=2".to_owned(),
            false => format!("transaction.version=1, without {} v5", EndTxnRequest::API),
        });
    }
    if plan.uses(Feature::ConsumerProtocol) {
        parts.push(format!("group.consumer.heartbeat.interval.ms={HEARTBEAT_MS}"));
    }
    let settings = Vec::from_iter(plan.settings.iter().map(|(key, value)| format!("{key}={value}").replace('"', "")));
    if !settings.is_empty() {
        parts.push(format!("the client is opened with {}", settings.join(", ")));
    }
    parts.extend(plan.login.map(|login| format!("it logs in with {}", login.mechanism.name().to_uppercase())));
    parts.extend(plan.work_ms.map(|millis| format!("the application works for {millis} ms after a poll")));
    format!("CONDITIONS: {}", parts.join("; "))
}
