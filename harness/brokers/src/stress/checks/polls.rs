//! Checks each consumer's way through a partition.

use std::collections::HashMap;

use super::Found;
use crate::stress::load::Placed;
use crate::stress::view::{Fate, View};

/// A read must return each value between its offsets that another read returned there. One that nobody read is lost.
pub fn poll_skip(view: &View) -> Found {
    let mut found = Found::default();
    for read in &view.reads {
        let order = &view.order[usize::from(read.partition)];
        let mut returned = Vec::from_iter(view.read[read.placed.clone()].iter().map(|one| (one.offset, one.end())));
        returned.sort_unstable();
        let mut from = read.from;
        for (start, end) in returned.into_iter().chain([(read.next, read.next)]) {
            let gap = from..start.min(read.next);
            from = from.max(end);
            let later =
                if gap.is_empty() { &[] } else { &order[order.partition_point(|one| one.end() <= gap.start)..] };
            let mut within = later.iter().take_while(|one| one.offset < gap.end);
            let Some(skipped) = within.find(|one| view.fate(view.send_of(one)) != Fate::Void) else { continue };
            let (offset, send) = (skipped.offset.max(gap.start), view.send_of(skipped));
            found.blame(view, view.suspects(send.transaction), read.at, (skipped.end().min(gap.end) - offset) as u32, || {
                let what = format!(
                    "a read of {} from offset {} to {} left out value {} at offset {offset}, which another read returned",
                    view.name(read.partition), read.from, read.next, skipped.value + (offset - skipped.offset) as u64
                );
                (what, [view.events_of(send), vec![skipped.at, read.at]].concat())
            });
        }
    }
    found
}

pub fn non_monotonic_poll(view: &View) -> Found {
    let (mut found, mut last): (_, HashMap<_, &Placed>) = (Found::default(), HashMap::new());
    for read in &view.reads {
        let consumer = (read.process, read.partition);
        if read.seek {
            last.remove(&consumer);
        }
        for one in &view.read[read.placed.clone()] {
            if let Some(earlier) = last.insert(consumer, one).filter(|earlier| one.offset < earlier.end()) {
                found.add(read.at, one.count, || {
                    let (name, before) = (view.name(read.partition), earlier.end() - 1);
                    (
                        format!("a consumer got offset {} of {name} after offset {before}, without a seek", one.offset),
                        vec![earlier.at, read.at],
                    )
                });
            }
        }
    }
    found
}
