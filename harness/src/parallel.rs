//! Helpers for threads and shared state.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex, ignoring poisoning.
pub fn locked<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the number of available cores.
pub fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Whether a core would be idle without this thread. False where the system does not tell.
pub fn has_idle_core() -> bool {
    runnable_threads().is_some_and(|threads| threads <= cores())
}

/// How many threads of the machine can run at this moment, this one included.
pub(crate) fn runnable_threads() -> Option<usize> {
    runnable(&std::fs::read_to_string("/proc/loadavg").ok()?)
}

/// Reads from a line of `/proc/loadavg` how many threads can run at this moment.
fn runnable(load: &str) -> Option<usize> {
    load.split(' ').nth(3)?.split_once('/')?.0.parse().ok()
}

/// Calls `part` with each index in `0..parts` in parallel, and returns the results in order.
pub fn in_parts<T: Send>(parts: usize, part: impl Fn(usize) -> T + Sync) -> Vec<T> {
    let part = &part;
    std::thread::scope(|scope| {
        let begun: Vec<_> = (0..parts).map(|number| scope.spawn(move || part(number))).collect();
        begun.into_iter().map(|part| part.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    })
}

/// Calls two functions in parallel.
pub(crate) fn beside<A, B: Send>(one: impl FnOnce() -> A, other: impl FnOnce() -> B + Send) -> (A, B) {
    std::thread::scope(|scope| {
        let other = scope.spawn(other);
        (one(), other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_load_is_that_of_the_moment() {
        assert_eq!(super::runnable("9.20 4.18 3.12 3/812 11206\n"), Some(3));
        assert_eq!(super::runnable(""), None);
    }
}
