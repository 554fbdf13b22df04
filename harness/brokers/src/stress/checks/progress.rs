//! Checks that each partition takes writes while no fault is on. One that returns nothing has unseen writes.

use super::Found;
use crate::stress::event::{Phase, SECOND, Time};
use crate::stress::load::Send;
use crate::stress::view::View;

/// After a longer time without an attempt, the wait starts anew.
const IDLE: Time = 5 * SECOND;

/// The longest part of a time in which no fault was on.
pub(super) fn calm(view: &View, mut from: Time, until: Time) -> Time {
    let mut longest = 0;
    for fault in view.faults.iter().take_while(|fault| fault.at < until) {
        longest = longest.max(fault.at.saturating_sub(from));
        from = from.max(fault.healed.unwrap_or(Time::MAX));
    }
    longest.max(until.saturating_sub(from))
}

pub fn no_progress(view: &View) -> Found {
    let mut found = Found::default();
    let mut ended: Vec<(Time, &Send)> = view.sends.iter().filter_map(|send| Some((send.done?, send))).collect();
    ended.sort_unstable_by_key(|(done, send)| (send.partition, *done));
    for of_partition in ended.chunk_by(|(_, one), (_, next)| one.partition == next.partition) {
        // The last success, the start of the attempts after it, the end of the last attempt, and whether it was reported.
        let (mut success, mut waiting, mut last, mut is_reported) = (0, None, 0, false);
        for &(done, send) in of_partition {
            waiting.take_if(|_| send.at > last + IDLE);
            let first: &Send = waiting.get_or_insert(send);
            let from = first.at.min(send.at).max(success);
            let stalled = if done - from >= view.patience && !is_reported { calm(view, from, done) } else { 0 };
            if stalled >= view.patience.max(1) {
                is_reported = true;
                found.add(from, 0_u32, || {
                    let what = format!(
                        "no write to {} succeeded for {} s without a fault",
                        view.name(send.partition),
                        stalled / SECOND
                    );
                    (what, [view.events_of(first), view.events_of(send)].concat())
                });
            }
            last = done;
            if send.phase == Phase::Ok {
                (success, waiting, is_reported) = (done, None, false);
            }
        }
    }
    found
}
