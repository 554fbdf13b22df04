//! Sums a history up over time, for the report.

use super::checks::Tally;
use super::event::{Phase, SECOND};
use super::load::History;
use base::rows::{Period, Timeline, kept};

/// The limits of a timeline.
const STEPS: u64 = 240;
const FAULTS: usize = 1000;

pub fn of<'t>(history: &History, found: impl Iterator<Item = (&'t str, &'t Tally)>) -> Timeline {
    let step_seconds = (history.last / SECOND + 1).div_ceil(STEPS);
    let step = |at: u64| (at / SECOND / step_seconds) as usize;
    let (mut written, mut read) = (vec![0; step(history.last) + 1], vec![0; step(history.last) + 1]);
    for send in history.sends.iter().filter(|send| send.phase == Phase::Ok) {
        written[step(send.done.unwrap_or(send.at))] += u64::from(send.count);
    }
    history.read.iter().for_each(|placed| read[step(placed.at)] += u64::from(placed.count));
    let faults = history.faults.iter().take(FAULTS).map(|fault| Period {
        what: kept(fault.what.clone(), 100),
        node: fault.node,
        from_ms: fault.at / 1000,
        until_ms: fault.healed.unwrap_or(history.last) / 1000,
    });
    let anomalies = found.flat_map(|(slug, tally)| {
        let mut steps = Vec::from_iter(tally.seconds.iter().map(|second| second / step_seconds * step_seconds));
        steps.dedup();
        steps.into_iter().map(move |second| Period {
            what: slug.to_owned(),
            node: None,
            from_ms: second * 1000,
            until_ms: (second + step_seconds) * 1000,
        })
    });
    Timeline { step_seconds, written, read, faults: faults.collect(), anomalies: anomalies.collect() }
}
