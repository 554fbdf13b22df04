//! Checks that an idempotent producer can go on after a kill.

use super::Found;
use crate::stress::event::Phase;
use crate::stress::view::View;

pub fn forgotten_producer(view: &View) -> Found {
    let mut found = Found::default();
    let kills = Vec::from_iter(view.faults.iter().filter(|fault| fault.what == "kill").map(|fault| fault.at));
    for refusal in &view.forgotten {
        let [before, refused] = refusal.sends.map(|number| &view.sends[number]);
        let earlier_kills = &kills[..kills.partition_point(|at| *at < refusal.at)];
        // After a batch that failed, a broker is right to refuse the next one.
        if let Some(kill) = earlier_kills.last().filter(|_| before.phase == Phase::Ok) {
            found.add(refusal.at, 0_u32, || {
                let partition = view.name(refused.partition);
                let what = format!("after a kill, a producer cannot continue in {partition}: {}", refusal.what);
                (what, [view.events_of(before), vec![*kill], view.events_of(refused)].concat())
            });
        }
    }
    found
}
