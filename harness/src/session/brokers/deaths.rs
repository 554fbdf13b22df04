//! Gives a verdict to a broker that dies while cases run in parallel, and that the suite starts again.
//!
//! The cases that were open run again alone. If one ends the broker there, it gets the blame. Otherwise the death needs
//! load or a history, and it fails those cases only if the run has a second such death.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::finished::Finished;
use crate::parallel::locked;
use crate::rows::attempts;

#[derive(Default)]
pub(super) struct Deaths<'c> {
    numbers: AtomicUsize,
    /// For each death, the checks that were open and did not end the broker alone.
    survivors: Mutex<BTreeMap<usize, Vec<Finished<'c>>>>,
    explained: Mutex<BTreeSet<usize>>,
}

impl<'c> Deaths<'c> {
    /// Returns a number for the death of the broker's current process.
    pub fn next_number(&self) -> usize {
        self.numbers.fetch_add(1, Ordering::Relaxed)
    }

    /// Returns a check if its outcome is final, and keeps it otherwise.
    pub fn pass_on(&self, check: Finished<'c>, death: Option<usize>) -> Option<Finished<'c>> {
        let Some(death) = death else { return Some(check) };
        if check.attempts.last().is_some_and(|alone| alone.is_lost) {
            locked(&self.explained).insert(death);
            return Some(check);
        }
        locked(&self.survivors).entry(death).or_default().push(check);
        None
    }

    /// Returns the checks that waited.
    pub fn settle(&self) -> Vec<Finished<'c>> {
        let mut survivors = std::mem::take(&mut *locked(&self.survivors));
        let explained = locked(&self.explained);
        let unexplained = Vec::from_iter(survivors.iter_mut().filter(|(death, _)| !explained.contains(death)));
        if unexplained.len() > 1 {
            for check in unexplained.into_iter().flat_map(|(_, checks)| checks) {
                check.attempts[0].circumstances.death_recurs = true;
                check.outcome = attempts::settle(&check.attempts);
            }
        }
        survivors.into_values().flatten().collect()
    }
}
