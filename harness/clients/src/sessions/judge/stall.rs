//! Describes a stall by the client's last requests. Different bugs stall with the same sentence.

use std::collections::BTreeMap;

use messages::owned::{
    ApiVersionsRequest, ConsumerGroupHeartbeatRequest, FindCoordinatorRequest, HeartbeatRequest, JoinGroupRequest,
    LeaveGroupRequest, MetadataRequest, Request as _, SaslAuthenticateRequest, SaslHandshakeRequest, SyncGroupRequest,
};

use crate::sessions::plan::{Plan, Who};
use crate::sessions::record::{Event, Ran};
use base::peer::session::{NoValue, Reported};
use base::rows::{Kind, Stall, Symptom};
use base::timeouts::STUCK;

/// A client sends these on a timer or on each new connection, whatever its state.
const BACKGROUND: [&str; 4] =
    [ApiVersionsRequest::API, MetadataRequest::API, SaslHandshakeRequest::API, SaslAuthenticateRequest::API];
/// These tell where a member has stopped, whatever its application has looked up since.
const MEMBERSHIP: [&str; 5] = [
    JoinGroupRequest::API,
    SyncGroupRequest::API,
    HeartbeatRequest::API,
    LeaveGroupRequest::API,
    ConsumerGroupHeartbeatRequest::API,
];
/// The second half of the wait, and the most requests of it that count. The work before the stall must not be among them.
const LAST_MS: u64 = 8_000;
const LAST_REQUESTS: usize = 60;

/// `what` is the sentence that the recording has for the stall at this event. That of a call starts with its name.
pub(super) fn symptom(plan: &Plan, ran: &Ran, at: usize, what: &str) -> Symptom {
    let of_call = || Kind::CallStalls.saying(what).in_call(what.split(' ').next().unwrap_or_default());
    match Kind::of_sentence(what) {
        // These end a session at once, in the middle of its usual traffic.
        Some(kind @ (Kind::NeedlessRebalance | Kind::EndlessRecords)) => kind.into(),
        kind => Symptom { stall: Some(last_requests(plan, ran, at)), ..kind.map_or_else(of_call, Symptom::from) },
    }
}

/// The symptom of a client that the longer try has shown to be stuck.
pub(super) fn for_good(plan: &Plan, ran: &Ran, at: usize, what: &str) -> Symptom {
    let how = if plan.has_damage() { "in silence after a damaged response" } else { "on a healthy cluster" };
    Symptom {
        text: Some(format!("stuck for {} s {how}: {what}", STUCK.as_secs())),
        stall: Some(Stall { stuck: true, ..last_requests(plan, ran, at) }),
        ..symptom(plan, ran, at, what)
    }
}

/// The error of a consumer whose polls keep failing up to the stall at this event. It has told its application that it has ended.
pub(super) fn failing_poll(ran: &Ran, at: usize) -> Option<&Reported> {
    /// An empty poll leaves no event, so failures must be this near to count as unbroken. A poll takes a tenth of it.
    const NEAR_MS: u64 = 2_000;
    let polls_of = |consumer: Who| {
        let latest_first = ran.events.iter().zip(&ran.times).take(at).rev();
        latest_first.filter_map(move |(event, time)| match event {
            Event::Call { who, op, failure: Some(NoValue::Failed(reported)) } if *who == consumer && op == "poll" => {
                Some((Some(reported), *time))
            }
            Event::Polled(who, _) if *who == consumer => Some((None, *time)),
            _ => None,
        })
    };
    let end = *ran.times.get(at)?;
    [Who::Consumer, Who::Second, Who::Third].into_iter().find_map(|consumer| {
        let mut polls = polls_of(consumer);
        let ((last_error, last_time), (error_before, time_before)) = (polls.next()?, polls.next()?);
        let is_unbroken = end <= last_time + NEAR_MS && last_time <= time_before + NEAR_MS;
        last_error.filter(|_| error_before.is_some() && is_unbroken)
    })
}

fn last_requests(plan: &Plan, ran: &Ran, at: usize) -> Stall {
    let events = || ran.events.iter().zip(&ran.times).take(at);
    let mut requests = Vec::from_iter(events().filter_map(|(event, time)| match event {
        Event::Request { api, .. } => Some((api, *time)),
        _ => None,
    }));
    // A recording that is full lacks the later requests.
    let is_full = requests.len() + events().filter(|(event, _)| matches!(event, Event::Struck { .. })).count()
        >= plan.most_noted();
    let end = if is_full { requests.last().map(|(_, time)| time) } else { ran.times.get(at) };
    let since = end.map_or(0, |end| end.saturating_sub(LAST_MS));
    requests.retain(|(api, _)| !BACKGROUND.contains(&api.as_str()));

    let mut counts: BTreeMap<&String, usize> = BTreeMap::new();
    for (api, _) in requests.iter().rev().take(LAST_REQUESTS).filter(|(_, time)| *time >= since) {
        *counts.entry(api).or_default() += 1;
    }
    counts.retain(|_, count| *count > 1);
    // What else a member sends between its joins is chance.
    if counts.keys().any(|api| *api == JoinGroupRequest::API) {
        counts.retain(|api, _| *api == JoinGroupRequest::API);
    }
    // How many heartbeats come between other requests depends on the machine.
    if counts.len() > 1 {
        counts.retain(|api, _| ![HeartbeatRequest::API, ConsumerGroupHeartbeatRequest::API].contains(&api.as_str()));
    }
    // A client may look up its coordinator once more on a timer, before or after its last real request.
    let last_work = || requests.iter().rfind(|(api, _)| *api != FindCoordinatorRequest::API);
    let last = requests.iter().rfind(|(api, _)| MEMBERSHIP.contains(&api.as_str())).or_else(last_work);
    let after = if counts.is_empty() { last.map(|(api, _)| (*api).clone()) } else { None };
    Stall { stuck: false, repeats: counts.into_keys().cloned().collect(), after, error: last_error(ran, at) }
}

/// The first line of the error that the application got last before this event, unless it has got records since.
fn last_error(ran: &Ran, at: usize) -> Option<String> {
    for event in ran.events.iter().take(at).rev() {
        let error = match event {
            Event::Polled(_, polled) if !polled.records.is_empty() => return None,
            Event::Polled(_, polled) => polled.errors.last().map(|reported| &reported.error),
            Event::Call { failure: Some(NoValue::Failed(reported)), .. } => Some(&reported.error),
            Event::Flushed(receipts) => receipts.iter().find_map(|receipt| receipt.error.as_ref()),
            _ => None,
        };
        if let Some(error) = error {
            return error.lines().next().map(str::to_owned);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_is_named_by_what_the_client_still_sends_or_where_it_fell_silent() {
        let described = |early: &[&str], late: &[&str]| {
            let request = |api: &&str| Event::Request { api: (*api).to_owned(), version: 0, node: 1 };
            let events = Vec::from_iter(early.iter().chain(late).chain(late).map(request));
            let times = (0..=events.len()).map(|at| if at < early.len() { 0 } else { 15_000 }).collect();
            let at = events.len();
            symptom(&Plan::default(), &Ran { events, times, ..Ran::default() }, at, Kind::RecordsStall.sentence())
                .to_string()
        };
        assert_eq!(described(&["Fetch", "Fetch"], &["Metadata"]), "records-stall after Fetch");
        assert_eq!(described(&["Heartbeat", "SyncGroup", "ListOffsets"], &[]), "records-stall after SyncGroup");
        assert_eq!(described(&["Fetch", "FindCoordinator"], &[]), "records-stall after Fetch");
        assert_eq!(described(&["Fetch"], &["FindCoordinator"]), "records-stall repeating FindCoordinator");
        assert_eq!(described(&["SyncGroup"], &["Heartbeat", "Fetch"]), "records-stall repeating Fetch");
        assert_eq!(described(&["SyncGroup"], &["Heartbeat"]), "records-stall repeating Heartbeat");
        assert_eq!(described(&[], &["JoinGroup", "SyncGroup", "Fetch"]), "records-stall repeating JoinGroup");
    }
}
