//! Checks that a share group gets each record, and none again after it has accepted it.

use std::ops::Range;

use super::Found;
use crate::stress::event::{Place, Time};
use crate::stress::load::Acquired;
use crate::stress::view::{Fate, View};

/// What the fetches from one partition delivered, by offset.
fn deliveries<'v>(view: &'v View, place: Place) -> Vec<(&'v Range<i64>, &'v Acquired)> {
    let fetches = view.acquired.iter().filter(|fetch| fetch.partition == place);
    let mut all = Vec::from_iter(fetches.flat_map(|fetch| fetch.offsets.iter().flatten().map(move |one| (one, fetch))));
    all.sort_by_key(|(offsets, _)| offsets.start);
    all
}

/// A leader that was replaced may deliver a record again, but cannot store that it was accepted. So only a second
/// acceptance counts.
pub fn accepted_twice(view: &View) -> Found {
    let mut found = Found::default();
    for place in 0..view.partitions.len() as Place {
        let mut furthest: Option<(&Range<i64>, &Acquired)> = None;
        for (offsets, fetch) in deliveries(view, place).into_iter().filter(|(_, fetch)| fetch.accepted.is_some()) {
            if let Some((lower, other)) = furthest.filter(|(lower, _)| lower.end > offsets.start) {
                let (first, second) = if other.at < fetch.at { (other, fetch) } else { (fetch, other) };
                // Otherwise the first member's lock may have ended before it accepted.
                if first.accepted <= Some(second.since) {
                    found.add(second.at, lower.end.min(offsets.end).abs_diff(offsets.start), || {
                        let (offset, name) = (offsets.start, view.name(place));
                        let what =
                            format!("the share group got offset {offset} of {name} again after it had accepted it");
                        (what, [first.at, second.at].into_iter().chain(first.accepted).chain(second.accepted).collect())
                    });
                }
            }
            furthest = furthest.filter(|(lower, _)| lower.end >= offsets.end).or(Some((offsets, fetch)));
        }
    }
    found
}

/// A lost response counts as a delivery, and a broker gives a record up after some. So only the offsets count that the
/// group had passed before the first fault or lost response.
pub fn undelivered(view: &View) -> Found {
    let mut found = Found::default();
    // Until the end, a response may still be on its way.
    if view.finished.is_none() && view.lost.is_none() {
        return found;
    }
    let lost = view.acquired.iter().filter(|fetch| fetch.offsets.is_none()).map(|fetch| fetch.since);
    let calm_until = lost.chain(view.faults.first().map(|fault| fault.at)).min().unwrap_or(Time::MAX);
    for (place, order) in (0..).zip(&view.order) {
        let mut furthest: Option<(&Range<i64>, &Acquired)> = None;
        for (offsets, fetch) in deliveries(view, place) {
            if let Some((lower, before)) = furthest.filter(|(lower, _)| lower.end < offsets.start)
                && before.at.max(fetch.at) < calm_until
            {
                let later = &order[order.partition_point(|placed| placed.end() <= lower.end)..];
                let between = later.iter().take_while(|placed| placed.offset < offsets.start);
                for placed in between.filter(|placed| view.fate(view.send_of(placed)) == Fate::Committed) {
                    let offset = placed.offset.max(lower.end);
                    found.add(fetch.at, placed.end().min(offsets.start).abs_diff(offset), || {
                        let name = view.name(place);
                        let what =
                            format!("the share group never got offset {offset} of {name}, but earlier and later ones");
                        (what, [view.events_of(view.send_of(placed)), vec![before.at, fetch.at]].concat())
                    });
                }
            }
            furthest = furthest.filter(|(lower, _)| lower.end >= offsets.end).or(Some((offsets, fetch)));
        }
    }
    found
}
