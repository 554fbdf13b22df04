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
    crate::system::runnable_threads().is_some_and(|threads| threads <= cores())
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
pub fn beside<A, B: Send>(one: impl FnOnce() -> A, other: impl FnOnce() -> B + Send) -> (A, B) {
    std::thread::scope(|scope| {
        let other = scope.spawn(other);
        (one(), other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}
