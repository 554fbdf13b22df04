//! Handles Ctrl-C and other termination signals.

use crate::output;
use rustix::time::{ClockId, clock_gettime};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::cell::Cell;
use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Signals within this interval count as one. `timeout` signals both the process and its group, and a wrapper may
/// forward a signal that the shell also sent.
const ONE_WISH: Duration = Duration::from_millis(500);

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Returns whether a termination signal has arrived. If so, finish the current case and write the results so far.
/// A thread that cleans up a user's broker does not see the signal.
pub fn interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed) && CLEANUPS.get() == 0
}

/// Ends the run as the first Ctrl-C does.
pub fn end_early() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Installs the signal handlers. The first Ctrl-C, SIGTERM or SIGHUP sets [`interrupted`]. A second one exits
/// immediately, and the supervisors then kill the child processes.
pub fn catch_interrupts() -> io::Result<()> {
    static CAUGHT: AtomicBool = AtomicBool::new(false);
    if CAUGHT.swap(true, Ordering::Relaxed) {
        return Ok(());
    }
    let mut signals = Signals::new([SIGINT, SIGTERM])?;
    if !ignores_hangup() {
        signals.add_signal(SIGHUP)?;
    }
    std::thread::spawn(move || {
        let mut first: Option<Instant> = None;
        for _ in signals.forever() {
            match first {
                None => {
                    INTERRUPTED.store(true, Ordering::Relaxed);
                    std::thread::spawn(end_if_blocked);
                    output::tell("stopping; press Ctrl-C again to exit immediately");
                    first = Some(Instant::now());
                }
                Some(first) if first.elapsed() > ONE_WISH => std::process::exit(130),
                Some(_) => {}
            }
        }
    });
    Ok(())
}

/// Returns whether the process was started with SIGHUP ignored, as under `nohup`.
fn ignores_hangup() -> bool {
    // A child inherits that, and then survives the signal. Only Linux could tell it without one.
    std::process::Command::new("/bin/sh").args(["-c", "kill -HUP $$"]).status().is_ok_and(|status| status.success())
}

static HOLDS: AtomicUsize = AtomicUsize::new(0);

/// While one exists, only a second Ctrl-C ends the process. It is for work that leaves harm if it is cut short.
pub struct Hold(());

impl Hold {
    pub fn new() -> Hold {
        HOLDS.fetch_add(1, Ordering::Relaxed);
        Hold(())
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        HOLDS.fetch_sub(1, Ordering::Relaxed);
    }
}

thread_local! {
    static CLEANUPS: Cell<usize> = const { Cell::new(0) };
}

/// While one exists, its thread waits and retries as if no Ctrl-C had come. A second Ctrl-C still ends the process.
pub struct Cleanup {
    _hold: Hold,
}

impl Cleanup {
    pub fn begin() -> Cleanup {
        CLEANUPS.set(CLEANUPS.get() + 1);
        Cleanup { _hold: Hold::new() }
    }
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        CLEANUPS.set(CLEANUPS.get() - 1);
    }
}

/// Exits after three idle seconds, since the process may be blocked forever, for example on a pipe with no reader.
/// Exits after 30 seconds even if it is busy. The result rows are already on disk by then.
fn end_if_blocked() {
    const WORK: Duration = Duration::from_millis(20);
    const LONGEST: usize = 30;
    let worked = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let (mut before, mut idle) = (worked(), 0);
    for _ in 0..LONGEST {
        if idle == 3 {
            break;
        }
        std::thread::sleep(Duration::from_secs(1));
        while HOLDS.load(Ordering::Relaxed) > 0 {
            std::thread::sleep(HEARD);
            idle = 0;
        }
        let now = worked();
        // On an overloaded machine, a thread can have work and get no core. This thread is always one of the busy ones.
        let is_working = now.saturating_sub(before) >= WORK || crate::system::busy_threads(std::process::id()) > 1;
        idle = if is_working { 0 } else { idle + 1 };
        before = now;
    }
    std::process::exit(130)
}

/// How often a wait checks for an interrupt.
pub const HEARD: Duration = Duration::from_millis(100);

/// How a wait reacts to an interrupt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The wait belongs to a case and ends immediately.
    Case,
    /// The wait belongs to cleanup and gets a grace period.
    CleaningUp,
}

impl Urgency {
    /// The time allowed for cleanup after an interrupt.
    const GRACE: Duration = Duration::from_millis(1500);

    /// The time left until `deadline`, or less after an interrupt.
    pub fn left(self, deadline: Instant) -> Duration {
        static HEARD_AT: OnceLock<Instant> = OnceLock::new();
        let now = Instant::now();
        let end = match self {
            _ if !interrupted() => deadline,
            Urgency::Case => now,
            Urgency::CleaningUp => deadline.min(*HEARD_AT.get_or_init(|| now) + Urgency::GRACE),
        };
        end.saturating_duration_since(now)
    }
}

/// Sleeps within a case. Returns early after an interrupt.
pub fn pause(time: Duration) {
    let until = Instant::now() + time;
    loop {
        let left = Urgency::Case.left(until);
        if left.is_zero() {
            return;
        }
        std::thread::sleep(left.min(HEARD));
    }
}
