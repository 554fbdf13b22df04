//! Names the partition at which a consumer has stalled, and the request that did not come.

use std::collections::BTreeMap;

use codec::ApiVersion;
use messages::owned::{FetchRequest, Request as _};

use super::{Wrong, gist};
use crate::server::model::Standing;
use crate::sessions::record::{Event, Ran};
use base::rows::Kind;

/// A consumer that still fetches a partition does so at least this often.
const RECENT_MS: u64 = 5_000;

/// Such as `partition 1 stops before offset 9, and the last Fetch to name it went to node 2 at 1.2 s`.
pub(super) fn told(ran: &Ran, wrong: &Wrong) -> Option<String> {
    let events = ran.events.get(..wrong.at).filter(|_| wrong.symptom.kind == Kind::RecordsStall)?;
    let mut reached = BTreeMap::new();
    for event in events {
        let Event::Polled(_, polled) = event else { continue };
        reached.extend(polled.records.iter().map(|record| (record.partition, record.offset)));
    }
    let is_unread = |partition: i32, offset: i64| reached.get(&partition).is_none_or(|last| offset > *last);
    let (partition, offset) = (0..).zip(ran.logs.last()?).find_map(|(partition, log)| {
        let unread =
            log.iter().find(|record| record.standing == Standing::Committed && is_unread(partition, record.offset));
        Some((partition, unread?.offset))
    })?;
    let fetches = ran.exchanges.iter().rev().filter_map(|exchange| match events.get(exchange.at)? {
        Event::Request { api, version, node } if api == FetchRequest::API => Some((exchange, *version, node)),
        _ => None,
    });
    let names_it =
        |told: &str| told.split([',', '(', ')', '>']).any(|part| part.trim() == format!("partition {partition}"));
    let mut fetches =
        fetches.filter(|(exchange, version, _)| names_it(&gist::of(FetchRequest::API, ApiVersion(*version), exchange)));
    let time = |at: usize| ran.times.get(at).copied().unwrap_or_default();
    let last = match fetches.next() {
        None => "no Fetch of it has come".to_owned(),
        Some((last, _, node)) if time(last.at) + RECENT_MS >= time(wrong.at) => {
            format!("it is still fetched from node {node}")
        }
        Some((last, _, node)) => {
            format!("the last Fetch to name it went to node {node} at {:.1} s", time(last.at) as f64 / 1000.0)
        }
    };
    let unrepeated = unrepeated(events).map(|api| format!("; no second {api} has come")).unwrap_or_default();
    let stops = if reached.contains_key(&partition) {
        format!("stops before offset {offset}")
    } else {
        "gives no record".to_owned()
    };
    Some(format!("partition {partition} {stops}, and {last}{unrepeated}"))
}

/// The API of the last request that a fault has struck, if the client has sent no further one.
fn unrepeated(events: &[Event]) -> Option<&str> {
    let at = events.iter().rposition(|event| matches!(event, Event::Struck { .. }))?;
    let Event::Struck { what, .. } = &events[at] else { return None };
    let api = what.split(' ').next()?;
    let is_of_api = |event: &Event| matches!(event, Event::Request { api: own, .. } if own == api);
    (events[..at].iter().any(is_of_api) && !events[at..].iter().any(is_of_api)).then_some(api)
}
