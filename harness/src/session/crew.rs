//! Shares the cases of a client among adapter processes. Cases mostly wait, so more run side by side while a core is idle.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use super::{Session, one_line, others_go_on};
use crate::interrupt::pause;
use crate::parallel::{cores, has_idle_core, in_parts, locked};
use crate::peer::process::MEMORY_LIMIT;
use crate::peer::{Adapter, is_holding_back};
use crate::procfs;

/// The most processes. Each runs one case at a time.
const MOST: usize = 40;
/// The time between two looks at the load, in which a case that was let in starts to add to it.
const LOOK: Duration = Duration::from_millis(15);

pub(super) struct Crew<'c, T> {
    pub cases: &'c [T],
    /// How many processes work whatever the load.
    pub steady: usize,
    /// How many cases are worth starting a process.
    pub worth_a_process: usize,
}

impl<T: Sync> Crew<'_, T> {
    /// Judges each case in a process from `start`. Returns the reason if the suite gave up.
    pub(super) fn work(
        &self,
        session: &Session,
        start: impl Fn() -> anyhow::Result<Adapter> + Sync,
        judge: impl Fn(&mut Adapter, &T) + Sync,
    ) -> anyhow::Result<Option<String>> {
        // Each spare process may fill its memory cap.
        let spare = procfs::size("meminfo", "MemAvailable").map_or(0, |left| left / MEMORY_LIMIT) as usize;
        let processes = MOST.min(self.steady + spare).min(self.cases.len().div_ceil(self.worth_a_process));
        let (next, at_work) = (AtomicUsize::new(0), AtomicUsize::new(self.steady.min(processes)));
        let are_left = |count| !session.stopped() && next.load(Ordering::Relaxed) + count <= self.cases.len();
        // Processes that all start at once would starve the first cases.
        let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
        let (spare_turn, gate) = (Mutex::new(()), Mutex::new(()));
        let ended = in_parts(processes, |part| -> anyhow::Result<_> {
            let is_steady = part < self.steady;
            let may_take = |count| {
                let _gate = (!is_steady).then(|| locked(&gate));
                while !is_steady && are_left(count) {
                    pause(LOOK);
                    if has_idle_core() && !is_holding_back() {
                        break;
                    }
                }
                are_left(count)
            };
            // A spare process that waits for an idle core must not hold up a steady one.
            let turn = locked(if is_steady { &turns[part % turns.len()] } else { &spare_turn });
            if !may_take(if is_steady { 1 } else { self.worth_a_process }) {
                return Ok(None);
            }
            let mut adapter = start()?;
            drop(turn);
            while may_take(1)
                && let Some(case) = self.cases.get(next.fetch_add(1, Ordering::Relaxed))
            {
                judge(&mut adapter, case);
                if adapter.given_up().is_some() && (!is_steady || others_go_on(&at_work)) {
                    break;
                }
            }
            let given_up = adapter.given_up().map(one_line);
            adapter.stop();
            Ok(given_up)
        });
        Ok(ended.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
    }
}
