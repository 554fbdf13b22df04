//! Checks that consumers read what was committed, and nothing else.

use super::Found;
use crate::history::event::{Defect, Place, SECOND, Time};
use crate::history::load::Odd;
use crate::history::load::Send;
use crate::history::view::{Fate, View};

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
        found.blame(view, view.exposure(missing.send.transaction), missing.send.at, missing.count, || {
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
    let mut unseen = Vec::new();
    for send in &view.sends {
        let replay = &mut hanging[usize::from(send.partition)];
        *replay = view.exposure(send.transaction).or(*replay);
        unseen.extend(Missing::of(view, send).filter(|missing| !missing.is_lost).map(|missing| (missing, *replay)));
    }
    let kills = Vec::from_iter((0..).take(view.partitions.len()).map(|place| kill_that_holds(view, place)));
    let kill_of = |missing: &Missing| kills[usize::from(missing.send.partition)];
    // The proof shows a stall without a kill if there is one, so that a known deviation about kills cannot hide it.
    unseen.sort_by_key(|(missing, _)| kill_of(missing).is_some());
    for (missing, replay) in unseen {
        found.blame(view, replay, missing.send.at, missing.count, || {
            let kill = kill_of(&missing);
            let remark = if kill.is_some() { " (it stops at a transaction that ended during a kill)" } else { "" };
            let events = missing.events(view).into_iter().chain(kill).chain([end]);
            (format!("{}, but the final read did not get that far{remark}", missing.told(view)), events.collect())
        });
    }
    found
}

/// The start of a kill that struck as a transaction ended, if all reads of the partition stop at that transaction.
fn kill_that_holds(view: &View, partition: Place) -> Option<Time> {
    /// A kill takes effect after it is noted, and a broker writes the markers of a transaction after its response.
    const NEAR: Time = 2 * SECOND;
    let reached = view.reads.iter().filter(|read| read.partition == partition).map(|read| read.next).max()?;
    let next = view.sends.iter().find(|send| (send.partition, send.offset) == (partition, Some(reached)))?;
    let transaction = &view.transactions[next.transaction?];
    let end = transaction.commit.or(transaction.abort)?;
    view.faults.iter().find(|fault| fault.what == "kill" && fault.at.abs_diff(end) <= NEAR).map(|fault| fault.at)
}

pub fn aborted_read(view: &View) -> Found {
    let (mut found, mut is_counted) = (Found::default(), vec![false; view.sends.len()]);
    for placed in &view.read {
        let send = view.send_of(placed);
        if view.fate(send) == Fate::Void && !std::mem::replace(&mut is_counted[placed.send as usize], true) {
            found.blame(view, view.exposure(send.transaction), placed.at, placed.count, || {
                let why =
                    if Fate::from(send.phase) == Fate::Void { "send failed" } else { "transaction did not commit" };
                let what = format!(
                    "value {} was read at offset {} of {}, although its {why}",
                    placed.value,
                    placed.offset,
                    view.name(placed.partition)
                );
                (what, [view.events_of(send), vec![placed.at]].concat())
            });
        }
    }
    found
}

pub fn phantom(view: &View) -> Found {
    let kinds = [(Defect::Foreign, ""), (Defect::Marker, " (a transaction's marker)")];
    defects(view, "has a record that nobody sent to it", &kinds)
}

pub fn corruption(view: &View) -> Found {
    let kinds = [(Defect::Changed, ""), (Defect::Unreadable, ""), (Defect::NullKey, " (null for an empty key)")];
    defects(view, "has other bytes than were sent", &kinds)
}

/// The proof shows a defect without a remark if there is one, so that a known deviation about the others cannot hide it.
fn defects(view: &View, what: &str, kinds: &[(Defect, &str)]) -> Found {
    let remark = |odd: &Odd| kinds.iter().find(|(kind, _)| *kind == odd.defect).map(|(_, remark)| *remark);
    let mut all = Vec::from_iter(view.odd.iter().filter_map(|odd| Some((remark(odd)?, odd))));
    all.sort_by_key(|(remark, _)| !remark.is_empty());
    let mut found = Found::default();
    for (remark, odd) in all {
        found.add(odd.at, odd.count, || {
            (format!("offset {} of {} {what}{remark}", odd.offset, view.name(odd.partition)), vec![odd.at])
        });
    }
    found
}
