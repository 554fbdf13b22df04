//! Shares the cases of a client among adapter processes. Cases mostly wait, so more run side by side while a core is idle.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use rustix::process::{Resource, getrlimit};

use super::{Session, one_line, others_go_on};
use base::interrupt::pause;
use base::parallel::{cores, has_idle_core, in_parts, locked};
use base::peer::process::MEMORY_LIMIT;
use base::peer::{Adapter, is_holding_back};
use base::system;

/// The most processes. Each runs one case at a time. On two cores, more make a run slower.
const MOST: usize = 64;
/// The sockets and pipes that the suite needs for one case.
const FILES_OF_A_CASE: usize = 40;
/// The time between two looks at the load, in which a case that was let in starts to add to it.
const LOOK: Duration = Duration::from_millis(15);

/// A case that takes longer waits for a timeout. If its client spins meanwhile, no core becomes idle.
const STUCK: Duration = Duration::from_secs(3);
/// With more threads than this for each core, it is the load that makes cases look stuck. Another process would starve them all.
const CROWDED: usize = 6;

pub(super) struct Crew<'c, T> {
    /// Those that no process has taken yet. The judge of one may add further ones.
    pub cases: &'c Mutex<VecDeque<T>>,
    /// How many processes work whatever the load.
    pub steady: usize,
    /// How many cases are worth starting a process.
    pub worth_a_process: usize,
}

/// What a process does.
#[derive(Clone, Copy)]
enum Doing {
    Nothing,
    /// It has started, and waits for its turn to take a case.
    Waiting,
    Starting,
    CaseSince(Instant),
}

impl Doing {
    fn gets_on(&self, now: Instant) -> bool {
        match self {
            Doing::Nothing | Doing::Waiting => false,
            Doing::Starting => true,
            Doing::CaseSince(start) => now - *start < STUCK,
        }
    }
}

/// Whether so many processes are stuck that a spare one has to work although no core is idle.
fn needs_a_hand(processes: &[Doing], steady: usize, now: Instant, threads_per_core: usize) -> bool {
    threads_per_core <= CROWDED && processes.iter().filter(|doing| doing.gets_on(now)).count() < steady / 2
}

/// Whether a started process is waiting for a case. A start can take as much CPU time as a hundred cases.
fn has_one_waiting(processes: &[Doing]) -> bool {
    processes.iter().any(|doing| matches!(doing, Doing::Waiting))
}

/// Gives the cases to the processes of one shift.
struct Queue<'q, T> {
    cases: &'q Mutex<VecDeque<T>>,
    session: &'q Session<'q>,
    /// Whether it has been empty. Processes have left then, so later cases wait for the next shift.
    is_dry: AtomicBool,
    /// Spare processes look at the load one after the other, so that one idle core lets in only one.
    gate: Mutex<()>,
    /// The same for those that have not started.
    outer_gate: Mutex<()>,
    steady: usize,
    /// No spare process starts while less is available.
    least_memory: u64,
    processes: Mutex<Vec<Doing>>,
}

impl<T> Queue<'_, T> {
    fn has(&self, count: usize) -> bool {
        let left = locked(self.cases).len();
        !self.is_dry.fetch_or(left == 0, Ordering::Relaxed) && count <= left && !self.session.stopped()
    }

    /// Whether a core is idle or the others are stuck.
    fn has_room(&self) -> bool {
        let threads_per_core = system::runnable_threads().unwrap_or_default() / cores();
        let is_needed = needs_a_hand(&locked(&self.processes), self.steady, Instant::now(), threads_per_core);
        (is_needed || has_idle_core()) && !is_holding_back()
    }

    /// Like `has`, once a spare process may go on.
    fn has_when(&self, process: usize, count: usize, may_go_on: impl Fn() -> bool) -> bool {
        while self.has(count) {
            pause(LOOK);
            if may_go_on() {
                break;
            }
        }
        self.note(process, Doing::Starting);
        self.has(count)
    }

    fn has_for_spare(&self, process: usize) -> bool {
        self.note(process, Doing::Waiting);
        let _gate = locked(&self.gate);
        self.has_when(process, 1, || self.has_room())
    }

    fn has_for_new_spare(&self, process: usize, count: usize) -> bool {
        self.note(process, Doing::Nothing);
        let _gate = locked(&self.outer_gate);
        let has_memory = || system::available_memory() >= Some(self.least_memory);
        self.has_when(process, count, || !has_one_waiting(&locked(&self.processes)) && self.has_room() && has_memory())
    }

    fn note(&self, process: usize, doing: Doing) {
        locked(&self.processes)[process] = doing;
    }

    fn take(&self, process: usize) -> Option<T> {
        self.note(process, Doing::CaseSince(Instant::now()));
        locked(self.cases).pop_front()
    }
}

impl<T: Send> Crew<'_, T> {
    /// Judges each case in a process from `start`. Returns the reason if the suite gave up.
    pub(super) fn work(
        &self,
        session: &Session,
        start: impl Fn() -> anyhow::Result<Adapter> + Sync,
        judge: impl Fn(&mut Adapter, T) + Sync,
    ) -> anyhow::Result<Option<String>> {
        let mut given_up = None;
        while given_up.is_none() && !session.stopped() && !locked(self.cases).is_empty() {
            given_up = self.work_a_shift(session, &start, &judge)?;
        }
        Ok(given_up)
    }

    fn work_a_shift(
        &self,
        session: &Session,
        start: impl Fn() -> anyhow::Result<Adapter> + Sync,
        judge: impl Fn(&mut Adapter, T) + Sync,
    ) -> anyhow::Result<Option<String>> {
        // Half of the spare processes may fill their memory caps at once. Beyond that, the system ends those first.
        let memory = system::available_memory().unwrap_or_default();
        let spare = (2 * memory / MEMORY_LIMIT) as usize;
        let files = getrlimit(Resource::Nofile).current.map_or(usize::MAX, |files| files as usize);
        let spare = spare.min((files / FILES_OF_A_CASE).saturating_sub(self.steady));
        let processes = MOST.min(self.steady + spare).min(locked(self.cases).len().div_ceil(self.worth_a_process));
        let queue = Queue {
            cases: self.cases,
            session,
            is_dry: AtomicBool::new(false),
            gate: Mutex::new(()),
            outer_gate: Mutex::new(()),
            steady: self.steady,
            least_memory: memory / 2,
            processes: Mutex::new(vec![Doing::Starting; processes]),
        };
        let at_work = AtomicUsize::new(self.steady.min(processes));
        // Processes that all start at once would starve the first cases.
        let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
        let start_in_turn = |part: usize| {
            let _turn = locked(&turns[part % turns.len()]);
            queue.has(1).then(&start).transpose()
        };
        let work = |part: usize, mut adapter: Adapter, goes_on: &dyn Fn(&Adapter) -> bool| {
            while goes_on(&adapter)
                && let Some(case) = queue.take(part)
            {
                judge(&mut adapter, case);
            }
            queue.note(part, Doing::Nothing);
            let given_up = adapter.given_up().map(one_line);
            adapter.stop();
            given_up
        };
        let steady = |part: usize| {
            let goes_on = |adapter: &Adapter| !(adapter.given_up().is_some() && others_go_on(&at_work)) && queue.has(1);
            let adapter = start_in_turn(part)?;
            anyhow::Ok(adapter.and_then(|adapter| work(part, adapter, &goes_on)))
        };
        let spare = |part: usize| {
            let goes_on = |adapter: &Adapter| adapter.given_up().is_none() && queue.has_for_spare(part);
            let adapter = queue.has_for_new_spare(part, self.worth_a_process).then(&start).transpose()?;
            anyhow::Ok(adapter.and_then(|adapter| work(part, adapter, &goes_on)))
        };
        let ended = in_parts(processes, |part| if part < self.steady { steady(part) } else { spare(part) });
        Ok(ended.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spare_process_steps_in_when_most_steady_ones_are_stuck() {
        let (start, later) = (Instant::now(), Instant::now() + STUCK);
        let [stuck, working] = [start, later].map(Doing::CaseSince);
        assert!(!needs_a_hand(&[stuck, stuck, working, working, Doing::Nothing], 4, later, 2));
        assert!(needs_a_hand(&[stuck, stuck, stuck, working, Doing::Nothing], 4, later, 2));
        // One is enough, however long it takes to start.
        assert!(!needs_a_hand(&[stuck, stuck, stuck, working, Doing::Starting], 4, later, 2));
    }

    #[test]
    fn no_spare_process_joins_those_that_an_overload_has_slowed_down() {
        let start = Instant::now();
        assert!(!needs_a_hand(&[Doing::CaseSince(start); 4], 4, start + STUCK, 80));
    }
}
