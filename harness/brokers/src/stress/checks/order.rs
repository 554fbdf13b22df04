//! Checks that each partition has one order: inconsistent offsets, duplicates, reordered sends and falling epochs.

use std::collections::HashMap;

use super::Found;
use crate::stress::event::{Phase, Process};
use crate::stress::load::Placed;
use crate::stress::view::View;

fn acknowledgements<'v>(view: &'v View) -> impl Iterator<Item = Placed> + 'v {
    (0..).zip(&view.sends).filter_map(|(number, send)| {
        let (value, count, partition) = (send.first, send.count, send.partition);
        Some(Placed { at: send.done?, offset: send.offset?, value, send: number, count, epoch: -1, partition })
    })
}

/// The same for all observations that pair values and offsets alike.
fn shift(one: &Placed) -> i64 {
    one.offset - one.value as i64
}

/// Whether a consumer got another record at the first offset.
fn is_refuted(view: &View, acknowledged: &Placed) -> bool {
    let order = &view.order[usize::from(acknowledged.partition)];
    let read = order.get(order.partition_point(|read| read.end() <= acknowledged.offset));
    read.is_some_and(|read| read.offset <= acknowledged.offset && shift(read) != shift(acknowledged))
}

/// Finds reads and acknowledgements that overlap by `start`, which is an offset or a value, but differ in their `shift`.
/// It is enough to compare each with the earlier one that reaches furthest: if that agrees, it disagrees with the same.
fn conflicts(
    view: &View,
    acknowledged: impl Iterator<Item = Placed>,
    start: fn(&Placed) -> i64,
    mut report: impl FnMut(&Placed, &Placed, u32),
) {
    let mut all = Vec::from_iter(view.read.iter().copied().chain(acknowledged));
    all.sort_unstable_by_key(|one| (one.partition, start(one), one.at));
    let end = |one: &Placed| start(one) + i64::from(one.count);
    let (mut furthest, mut reported): (Option<Placed>, _) = (None, None);
    for one in all {
        furthest.take_if(|earlier| earlier.partition != one.partition);
        // Several consumers read the same records, and that is one conflict.
        if let Some(earlier) = furthest.filter(|earlier| end(earlier) > start(&one) && shift(earlier) != shift(&one))
            && reported.replace((one.partition, start(&one))) != Some((one.partition, start(&one)))
        {
            report(&earlier, &one, (end(&earlier).min(end(&one)) - start(&one)) as u32);
        }
        furthest = furthest.filter(|earlier| end(earlier) >= end(&one)).or(Some(one));
    }
}

pub fn inconsistent_offset(view: &View) -> Found {
    let mut found = Found::default();
    conflicts(
        view,
        acknowledgements(view),
        |one| one.offset,
        |earlier, one, count| {
            found.add(earlier.at.max(one.at), count, || {
                let (other, name) = (earlier.value + (one.offset - earlier.offset) as u64, view.name(one.partition));
                let what = format!("offset {} of {name} holds value {other} and also value {}", one.offset, one.value);
                (what, vec![view.send_of(earlier).at, earlier.at, view.send_of(one).at, one.at])
            });
        },
    );
    found
}

pub fn duplicate(view: &View) -> Found {
    let mut found = Found::default();
    conflicts(
        view,
        // An acknowledgement with the offset of another record is an inconsistent offset, and no second copy.
        acknowledgements(view).filter(|one| !is_refuted(view, one)),
        |one| one.value as i64,
        |earlier, one, count| {
            found.add(earlier.at.max(one.at), count, || {
                let (other, name) = (earlier.offset + (one.value - earlier.value) as i64, view.name(one.partition));
                let what = format!(
                    "value {} was sent once, but is at the offsets {other} and {} of {name}",
                    one.value, one.offset
                );
                (what, [view.events_of(view.send_of(one)), vec![earlier.at, one.at]].concat())
            });
        },
    );
    found
}

/// A send with an unknown outcome may arrive at any time. The second place of a value is a duplicate.
pub fn non_monotonic_send(view: &View) -> Found {
    let (mut found, mut is_placed) = (Found::default(), vec![false; view.seen.len()]);
    for order in &view.order {
        let mut highest: HashMap<Process, &Placed> = HashMap::new();
        for one in order {
            let (send, is_new) = (view.send_of(one), !is_placed[one.value as usize]);
            is_placed[one.values()].fill(true);
            let earlier = highest.entry(send.process).or_insert(one);
            if one.value >= earlier.value {
                *earlier = one;
            } else if is_new && send.phase == Phase::Ok {
                found.add(one.at, one.count, || {
                    let what = format!(
                        "a producer sent value {} before value {}, but in {} they have the offsets {} and {}",
                        one.value,
                        earlier.value,
                        view.name(one.partition),
                        one.offset,
                        earlier.offset
                    );
                    (
                        what,
                        [view.events_of(send), view.events_of(view.send_of(earlier)), vec![earlier.at, one.at]]
                            .concat(),
                    )
                });
            }
        }
    }
    found
}

pub fn falling_epoch(view: &View) -> Found {
    let mut found = Found::default();
    for order in &view.order {
        // An epoch of -1 says that the broker keeps none.
        let with_epoch = order.iter().filter(|one| one.epoch >= 0);
        for (earlier, one) in
            with_epoch.clone().zip(with_epoch.skip(1)).filter(|(earlier, one)| one.epoch < earlier.epoch)
        {
            found.add(one.at, one.count, || {
                let what = format!(
                    "offset {} of {} has leader epoch {}, but the earlier offset {} has {}",
                    one.offset,
                    view.name(one.partition),
                    one.epoch,
                    earlier.offset,
                    earlier.epoch
                );
                (what, vec![earlier.at, one.at])
            });
        }
    }
    found
}
