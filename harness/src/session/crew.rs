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

/// The cases that no process has taken yet.
struct Queue<'q, T> {
    cases: &'q [T],
    session: &'q Session<'q>,
    next: AtomicUsize,
    /// Spare processes look at the load one after the other, so that one idle core lets in only one.
    gate: Mutex<()>,
}

impl<T> Queue<'_, T> {
    fn has(&self, count: usize) -> bool {
        !self.session.stopped() && self.next.load(Ordering::Relaxed) + count <= self.cases.len()
    }

    /// Like `has`, once a core is idle.
    fn has_when_idle(&self, count: usize) -> bool {
        let _gate = locked(&self.gate);
        while self.has(count) {
            pause(LOOK);
            if has_idle_core() && !is_holding_back() {
                break;
            }
        }
        self.has(count)
    }

    fn take(&self) -> Option<&T> {
        self.cases.get(self.next.fetch_add(1, Ordering::Relaxed))
    }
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
        let queue = Queue { cases: self.cases, session, next: AtomicUsize::new(0), gate: Mutex::new(()) };
        let at_work = AtomicUsize::new(self.steady.min(processes));
        // Processes that all start at once would starve the first cases.
        let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
        let start_in_turn = |part: usize| {
            let _turn = locked(&turns[part % turns.len()]);
            queue.has(1).then(&start).transpose()
        };
        let work = |mut adapter: Adapter, goes_on: &dyn Fn(&Adapter) -> bool| {
            while goes_on(&adapter)
                && let Some(case) = queue.take()
            {
                judge(&mut adapter, case);
            }
            let given_up = adapter.given_up().map(one_line);
            adapter.stop();
            given_up
        };
        let steady = |part: usize| {
            let goes_on = |adapter: &Adapter| !(adapter.given_up().is_some() && others_go_on(&at_work)) && queue.has(1);
            let adapter = start_in_turn(part)?;
            anyhow::Ok(adapter.and_then(|adapter| work(adapter, &goes_on)))
        };
        let spare = || {
            let goes_on = |adapter: &Adapter| adapter.given_up().is_none() && queue.has_when_idle(1);
            let adapter = queue.has_when_idle(self.worth_a_process).then(&start).transpose()?;
            anyhow::Ok(adapter.and_then(|adapter| work(adapter, &goes_on)))
        };
        let ended = in_parts(processes, |part| if part < self.steady { steady(part) } else { spare() });
        Ok(ended.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
    }
}
