//! How a broker is doing: whether it is up, how often it timed out, and how its memory grows.

use std::cell::{Cell, OnceCell, RefCell};
use std::time::{Duration, Instant};

use crate::transcript::{MEMORY_BOUND, Presence};
use base::peer::time_limit::{WaitsLeft, pause};

#[derive(Debug, Default)]
pub struct Health {
    /// The last request sent, which is reported if the broker goes down.
    pub last_sent: RefCell<LastSent>,
    /// The reason why the broker can no longer be used.
    pub gone: OnceCell<String>,
    /// An outage that a search for a limit on connections has seen, until somebody asks.
    pub unreported: Cell<Option<Presence>>,
    /// The timeout budget. Only waits for an expected response count against it.
    pub waits_left: RefCell<WaitsLeft>,
    pub memory: Memory,
}

impl Health {
    /// Memory is measured only if the broker is the process `pid` on this machine.
    pub fn new(pid: Option<u32>) -> Health {
        Health { memory: Memory { pid, ..Memory::default() }, ..Health::default() }
    }

    /// Waits until the broker's process has nothing left to do, if it is on this machine. A thread that crashes closes its
    /// connection first. On a busy machine the others may still serve the next one, and the next case would get the blame.
    pub fn let_settle(&self) {
        const LONGEST: Duration = Duration::from_millis(250);
        let deadline = Instant::now() + LONGEST;
        while self.memory.pid.is_some_and(|pid| base::system::busy_threads(pid) > 0) && Instant::now() < deadline {
            pause(Duration::from_millis(2));
        }
    }
}

/// The last bytes sent to a broker, and the case or request that sent them.
#[derive(Clone, Debug, Default)]
pub(crate) struct LastSent {
    pub by: String,
    pub bytes: Vec<u8>,
    /// The defect in the request, if it is one of a series of malformed requests.
    pub wrong: Option<String>,
}

/// Measures the memory of a broker's process.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    pid: Option<u32>,
    /// The memory at the start of the case, in bytes.
    at_start: Cell<Option<u64>>,
    /// The baseline memory growth under well-formed requests, in bytes.
    pub grows_anyway: Cell<u64>,
}

impl Memory {
    /// Starts measuring the broker's memory growth from its current level.
    pub fn watch(&self) {
        let pid = self.pid;
        if let Some(pid) = pid {
            // Reset the peak to the current usage. Without permission for this, peaks below the old one go unnoticed.
            let _ = std::fs::write(format!("/proc/{pid}/clear_refs"), "5");
        }
        self.at_start.set(pid.and_then(peak_memory));
    }

    /// The growth of the broker's peak memory in bytes, or 0 if memory is not measured.
    pub fn growth(&self) -> u64 {
        let before = self.at_start.get();
        let now = before.and(self.pid).and_then(peak_memory);
        now.zip(before).map_or(0, |(now, before)| now.saturating_sub(before))
    }

    /// Returns the memory growth if it exceeds the limit.
    pub fn has_grown(&self) -> Option<u64> {
        Some(self.growth()).filter(|growth| *growth > MEMORY_BOUND + self.grows_anyway.get())
    }

    /// Whether the memory grows while no requests are sent.
    pub fn is_growing(&self) -> bool {
        const LOOK: Duration = Duration::from_millis(300);
        // An idle broker allocates almost nothing.
        const GROWS: u64 = 2 << 20;
        let before = self.growth();
        self.at_start.get().is_some() && {
            pause(LOOK);
            self.growth() >= before + GROWS
        }
    }

    /// Whether the memory grows past the limit while no requests are sent.
    pub fn grows_alone(&self) -> bool {
        while self.has_grown().is_none() {
            if !self.is_growing() {
                return false;
            }
        }
        true
    }
}

/// The peak resident memory of a process in bytes, or `None` without `/proc`.
fn peak_memory(pid: u32) -> Option<u64> {
    base::system::peak_memory(pid.cast_signed())
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::io::Read as _;
    use std::process::{Command, Stdio};

    #[test]
    fn a_process_that_still_works_after_it_has_closed_gets_time_to_end() {
        let mut command = Command::new("sh");
        command.args(["-c", "exec >&-; while :; do :; done"]);
        let mut shell = command.stdout(Stdio::piped()).spawn().unwrap();
        shell.stdout.take().unwrap().read_to_end(&mut Vec::new()).unwrap();
        let started = Instant::now();
        Health::new(Some(shell.id())).let_settle();
        let waited = started.elapsed();
        shell.kill().unwrap();
        shell.wait().unwrap();
        assert!(waited >= Duration::from_millis(250), "{waited:?}");
    }
}
