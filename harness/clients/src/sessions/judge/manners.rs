//! Checks the promises whose breach costs time or load, but no records.

use std::collections::BTreeMap;

use messages::owned::{ProduceRequest, Request as _};

use super::Wrong;
use crate::sessions::fault::SPELL;
use crate::sessions::plan::Plan;
use crate::sessions::record::{Event, Ran};
use base::peer::session::Feature;
use base::rows::{Class, Kind, Symptom};

/// A client that does not pause gets at least so many errors from one node within a [`SPELL`], even on very busy cores.
const SPINS: usize = 30;
/// The shortest usual pause.
const PAUSE_MS: u64 = 20;
/// How many requests a client may send to one node between two pauses: from two threads, or as pipelined writes.
const IN_FLIGHT: usize = 2;
const WRITES_IN_FLIGHT: usize = 5;

pub(super) fn check(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    check_retries(plan, ran)?;
    check_pause(ran)?;
    check_abort(ran)?;
    // In trouble, a close only tries.
    if plan.is_calm() { check_close(plan, ran) } else { Ok(()) }
}

/// A busy machine delays most retries, but not all, and it never shortens a pause. So the quickest retries decide.
fn check_retries(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let mut strikes: BTreeMap<(i32, &str), Vec<u64>> = BTreeMap::new();
    for (at, (event, time)) in ran.events.iter().zip(&ran.times).enumerate() {
        let Event::Struck { node, fault, .. } = event else { continue };
        let api = plan.api_of_fault(*fault);
        let in_flight = if api == ProduceRequest::API { WRITES_IN_FLIGHT } else { IN_FLIGHT };
        let times = strikes.entry((*node, api)).or_default();
        times.push(*time);
        let Some(last) = times.last_chunk::<SPINS>() else { continue };
        let took = time.saturating_sub(last[0]);
        let lacks_pause = |round: &[u64]| round[in_flight].saturating_sub(round[0]) < PAUSE_MS;
        if u128::from(took) < SPELL.as_millis() && last.windows(in_flight + 1).any(lacks_pause) {
            let wrong = Wrong::new(Class::WrongAnswer, Symptom::from(Kind::NoBackoff).in_request(api), at);
            return Err(wrong.about(format!("node {node} got it {SPINS} times in {took} ms")));
        }
    }
    Ok(())
}

fn check_pause(ran: &Ran) -> Result<(), Wrong> {
    let from_pause = ran.events.iter().enumerate().skip_while(|(_, event)| !event.is_done("pause"));
    // A member asks for its offsets when it gets partitions, and a pause need not outlast their return.
    let ends_pause = |event: &Event| event.is_done("resume") || matches!(event, Event::Asked(_));
    for (at, event) in from_pause.take_while(|(_, event)| !ends_pause(event)) {
        if let Event::Polled(_, polled) = event
            && let Some(record) = polled.records.iter().find(|record| record.partition == 0)
        {
            let wrong = Wrong::new(Class::WrongValue, Kind::IgnoresPause, at);
            return Err(wrong.about(format!("0@{}", record.offset)));
        }
    }
    Ok(())
}

/// An open transaction holds up the consumers of committed records until it times out.
fn check_abort(ran: &Ran) -> Result<(), Wrong> {
    let mut has_aborted = false;
    for (at, event) in ran.events.iter().enumerate() {
        has_aborted |= event.is_done("abort_transaction");
        if let Event::Ends(ends) = event
            && std::mem::take(&mut has_aborted)
            && let Some(partition) = ends.iter().position(|end| end.stable < end.written)
        {
            let wrong = Wrong::new(Class::ErrorHidden, Kind::EarlyAbort, at);
            return Err(wrong.about(format!("it holds up consumers at {partition}@{}", ends[partition].stable)));
        }
    }
    Ok(())
}

fn check_close(plan: &Plan, ran: &Ran) -> Result<(), Wrong> {
    let mut returned = BTreeMap::new();
    for (at, event) in ran.events.iter().enumerate() {
        match event {
            Event::Polled(_, polled) => returned.extend(polled.records.iter().map(|one| (one.partition, one.offset))),
            Event::Left { is_member: true, .. } => {
                return Err(Wrong::new(Class::Lossy, Kind::StaysInGroup, at));
            }
            Event::Left { offsets, .. } if plan.uses(Feature::AutoCommit) => {
                if let Some((partition, last)) =
                    returned.iter().find(|(partition, last)| offsets.get(partition) <= Some(last))
                {
                    let wrong = Wrong::new(Class::Lossy, Kind::NoFinalCommit, at);
                    return Err(wrong.about(format!("the next member gets {partition}@{last} again")));
                }
            }
            _ => {}
        }
    }
    Ok(())
}
