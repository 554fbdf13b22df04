//! Checks that a committed offset changes only by a commit.
//!
//! A coordinator that was replaced may answer with old offsets until it learns of that. So a read has to show only the
//! commits that had ended when its node last proved to be the coordinator, by acknowledging a write.

use std::collections::{BTreeMap, HashMap};

use super::Found;
use crate::stress::event::{Phase, Time};
use crate::stress::load::SetOffset;
use crate::stress::view::{Fate, View};

/// A commit that may have taken effect.
struct Commit<'v> {
    set: &'v SetOffset,
    /// The time by which it had, if that is known.
    by: Option<Time>,
}

fn commit<'v>(view: &View, set: &'v SetOffset) -> Option<Commit<'v>> {
    let by = match (set.phase, set.transaction) {
        (Phase::Failed, _) => return None,
        (Phase::Ok, None) => set.done,
        (_, None) => None,
        (_, Some(_)) if view.exposure(set.transaction).is_some() => None,
        (_, Some(number)) if view.fate_of_transaction(number) == Fate::Void => return None,
        (phase, Some(number)) => {
            view.transactions[number].done.filter(|_| [phase, view.transactions[number].phase] == [Phase::Ok; 2])
        }
    };
    Some(Commit { set, by })
}

fn events(view: &View, set: &SetOffset) -> impl Iterator<Item = Time> {
    let end = set
        .transaction
        .map(|number| &view.transactions[number])
        .into_iter()
        .flat_map(|one| [one.commit, one.abort, one.done]);
    [Some(set.at), set.done].into_iter().chain(end).flatten()
}

/// The commits for one partition of one group.
#[derive(Default)]
struct Register<'v> {
    /// For each offset: when each commit of it began, and the latest time at which one so far may have taken effect.
    by_offset: HashMap<i64, Vec<(Time, Time)>>,
    /// The certain commits by their end, each with the one that began last so far.
    certain: Vec<(Time, &'v SetOffset)>,
    by_start: HashMap<Time, &'v SetOffset>,
}

pub fn changed_offset(view: &View) -> Found {
    let mut registers: BTreeMap<_, Register> = BTreeMap::new();
    for Commit { set, by } in view.set_offsets.iter().filter_map(|set| commit(view, set)) {
        let register = registers.entry(set.of).or_default();
        let same = register.by_offset.entry(set.offset).or_default();
        same.push((set.at, by.unwrap_or(Time::MAX).max(same.last().map_or(0, |(_, latest)| *latest))));
        register.certain.extend(by.map(|by| (by, set)));
        register.by_start.extend(by.map(|_| (set.at, set)));
    }
    for Register { certain, .. } in registers.values_mut() {
        certain.sort_unstable_by_key(|(by, _)| *by);
        (1..certain.len())
            .for_each(|at| certain[at].1 = std::cmp::max_by_key(certain[at - 1].1, certain[at].1, |set| set.at));
    }
    let (mut found, none) = (Found::default(), Register::default());
    for got in &view.got_offsets {
        let Register { by_offset, certain, by_start } = registers.get(&got.of).unwrap_or(&none);
        let ended = certain[..certain.partition_point(|(by, _)| *by < got.since)].last().map(|(_, set)| *set);
        // It replaced every commit that had ended before it began.
        let newest = by_start.get(&got.since).copied().or(ended);
        let same =
            by_offset.get(&got.offset).map_or(&[][..], |same| &same[..same.partition_point(|(at, _)| *at < got.at)]);
        let latest = same.last().map(|(_, latest)| *latest).or((got.offset == -1).then_some(0));
        if latest.is_some_and(|latest| newest.is_none_or(|newest| newest.at < latest)) {
            continue;
        }
        found.add(got.at, 0_u32, || {
            let (offset, name) = (got.offset, view.name(got.of.1));
            let why = match (latest, newest) {
                (Some(_), Some(newest)) => format!("a later commit of offset {} had succeeded", newest.offset),
                _ => "no commit of it can have succeeded".to_owned(),
            };
            let source =
                view.set_offsets.iter().rfind(|set| set.at < got.at && (set.of, set.offset) == (got.of, offset));
            let events = source.into_iter().chain(newest).flat_map(|set| events(view, set)).chain([got.at]).collect();
            (format!("the group's offset for {name} is {offset}, although {why}"), events)
        });
    }
    found
}
