//! Checks that consumers read what was committed, and nothing else.

use std::collections::BTreeMap;

use super::Found;
use crate::stress::event::{Defect, Place, Time};
use crate::stress::load::Send;
use crate::stress::view::{Fate, Suspects, View};

/// The values of a committed send that nobody read.
pub(super) struct Missing<'v> {
    pub send: &'v Send,
    pub value: usize,
    pub count: u32,
    offset: Option<i64>,
    /// Whether a consumer has read past them. If not, they may only be late.
    pub is_lost: bool,
}

impl<'v> Missing<'v> {
    pub fn of(view: &View, send: &'v Send) -> Option<Missing<'v>> {
        let mut missing = send.values().filter(|value| !view.seen[*value]);
        let value = (view.fate(send) == Fate::Committed).then(|| missing.next())??;
        let offset = send.offset.map(|offset| offset + (value - send.values().start) as i64);
        let is_lost =
            view.is_whole(send.partition) || offset.is_some_and(|offset| view.has_passed(send.partition, offset));
        Some(Missing { send, value, count: 1 + missing.count() as u32, offset, is_lost })
    }

    fn told(&self, view: &View) -> String {
        let offset = self.offset.map(|offset| format!("offset {offset} of ")).unwrap_or_default();
        format!("value {} was committed to {offset}{}", self.value, view.name(self.send.partition))
    }

    /// The send, and the last read that passed its place or else the last of its partition.
    pub fn events(&self, view: &View) -> Vec<Time> {
        let reads = || view.reads.iter().rev().filter(|read| read.partition == self.send.partition);
        let passing = reads().find(|read| self.offset.is_some_and(|offset| (read.from..read.next).contains(&offset)));
        view.events_of(self.send).into_iter().chain(passing.or_else(|| reads().next()).map(|read| read.at)).collect()
    }
}

pub fn lost_write(view: &View) -> Found {
    let mut found = Found::default();
    for missing in view.sends.iter().filter_map(|send| Missing::of(view, send)).filter(|missing| missing.is_lost) {
        found.blame(view, view.suspects(missing.send.transaction), missing.send.at, missing.count, || {
            (
                format!("{}, but nobody read it, although a consumer read on past it", missing.told(view)),
                missing.events(view),
            )
        });
    }
    found
}

pub fn unseen_write(view: &View) -> Found {
    let mut found = Found::default();
    let Some((end, _)) = view.finished else { return found };
    // A write after a late EndTxn may leave a transaction open for ever, which holds back all later records.
    let mut hanging = vec![None; view.partitions.len()];
    let mut kills = BTreeMap::new();
    for send in &view.sends {
        let replay = &mut hanging[usize::from(send.partition)];
        *replay = view.exposure(send.transaction).or(*replay);
        let Some(missing) = Missing::of(view, send).filter(|missing| !missing.is_lost) else { continue };
        let kill = *kills.entry(send.partition).or_insert_with(|| view.kill_at_end(holder(view, send.partition)));
        found.blame(view, Suspects { replay: *replay, kill }, send.at, missing.count, || {
            let what = format!("{}, but the final read did not get that far", missing.told(view));
            (what, [missing.events(view), vec![end]].concat())
        });
    }
    found
}

/// The transaction at which all reads of a partition stop.
fn holder(view: &View, partition: Place) -> Option<usize> {
    let reached = view.reads.iter().filter(|read| read.partition == partition).map(|read| read.next).max()?;
    view.sends.iter().find(|send| (send.partition, send.offset) == (partition, Some(reached)))?.transaction
}

pub fn aborted_read(view: &View) -> Found {
    let (mut found, mut is_counted) = (Found::default(), vec![false; view.sends.len()]);
    for placed in &view.read {
        let send = view.send_of(placed);
        if view.fate(send) == Fate::Void && !std::mem::replace(&mut is_counted[placed.send as usize], true) {
            let (why, kill) = match Fate::from(send.phase) {
                Fate::Void => ("send failed", None),
                _ => ("transaction did not commit", view.kill_at_end(send.transaction)),
            };
            found.blame(
                view,
                Suspects { replay: view.exposure(send.transaction), kill },
                placed.at,
                placed.count,
                || {
                    let what = format!(
                        "value {} was read at offset {} of {}, although its {why}",
                        placed.value,
                        placed.offset,
                        view.name(placed.partition)
                    );
                    (what, [view.events_of(send), vec![placed.at]].concat())
                },
            );
        }
    }
    found
}

pub fn phantom(view: &View) -> Found {
    let kinds = [(Defect::Foreign, None), (Defect::Marker, Some("a transaction's marker"))];
    defects(view, "has a record that nobody sent to it", &kinds)
}

pub fn corruption(view: &View) -> Found {
    let kinds = [(Defect::Changed, None), (Defect::Unreadable, None), (Defect::NullKey, Some("null for an empty key"))];
    defects(view, "has other bytes than were sent", &kinds)
}

/// Counts the defects of these kinds. A kind can have a remark.
fn defects(view: &View, what: &str, kinds: &[(Defect, Option<&str>)]) -> Found {
    let mut found = Found::default();
    for odd in &view.odd {
        let Some((_, remark)) = kinds.iter().find(|(kind, _)| *kind == odd.defect) else { continue };
        found.own.add(odd.at, odd.count.into(), *remark, || {
            (format!("offset {} of {} {what}", odd.offset, view.name(odd.partition)), vec![odd.at])
        });
    }
    found
}
