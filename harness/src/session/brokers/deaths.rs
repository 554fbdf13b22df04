//! Gives a verdict to a broker that dies while cases run in parallel, and that the suite starts again.
//!
//! The cases that were open run again alone. If one ends the broker there, it gets the blame. Otherwise the death is
//! unexplained, and it fails its suspects only if the run has a second such death.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::finished::Finished;
use base::parallel::locked;
use base::rows::attempts::{self, Attempt};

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
            for check in unexplained.into_iter().flat_map(|(_, checks)| suspects(checks)) {
                check.attempts[0].circumstances.death_recurs = true;
                check.outcome = attempts::settle(&check.attempts);
            }
        }
        survivors.into_values().flatten().collect()
    }
}

/// Those that could not be tried alone. If all were, the death needs load or a history, and any may be its cause.
fn suspects<'a, 'c>(open: &'a mut [Finished<'c>]) -> impl Iterator<Item = &'a mut Finished<'c>> {
    let was_tried = |check: &Finished| check.attempts.iter().any(Attempt::was_judged_alone);
    let all_were_tried = open.iter().all(was_tried);
    open.iter_mut().filter(move |check| all_were_tried || !was_tried(check))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalogue::Catalogue;
    use base::rows::Verdict::{self, Fail, Flaky, HarnessError, NotRun, Pass};
    use base::rows::attempts::Ran;
    use base::rows::{Class, Outcome};

    /// A check that was open at a death, and then got this verdict alone.
    fn open_check(alone: Verdict) -> Finished<'static> {
        let plain = serde_json::json!({ "peer": "p@1", "role": "broker", "message": "M", "api": "M", "version": 0, "case": "c",
            "op": "decode", "level": "must", "verdict": "fail", "elapsed_ms": 0, "got": "the broker is gone" });
        let plain: Outcome = serde_json::from_value(plain).unwrap();
        let crash = Outcome { class: Some(Class::Crash), severity: Some(1), always_must: true, ..plain.clone() };
        let attempts = vec![
            Attempt { is_lost: true, ..Attempt::new(crash, Ran::InParallel) },
            Attempt::new(Outcome { verdict: alone, class: None, got: None, ..plain }, Ran::Alone),
        ];
        let (case, outcome) = (&Catalogue::shared().brokers[0], attempts::settle(&attempts));
        Finished { case, facts: Default::default(), outcome, attempts, transcripts: Vec::new() }
    }

    fn verdicts(alone_by_death: &[&[Verdict]]) -> Vec<Verdict> {
        let deaths = Deaths::default();
        for open in alone_by_death {
            let death = deaths.next_number();
            for alone in *open {
                assert!(deaths.pass_on(open_check(*alone), Some(death)).is_none());
            }
        }
        deaths.settle().iter().map(|check| check.outcome.verdict).collect()
    }

    #[test]
    fn a_case_that_passes_alone_is_not_blamed_while_another_was_never_tried() {
        assert_eq!(verdicts(&[&[Pass, NotRun]]), [Flaky, Flaky], "one death fails nothing");
        assert_eq!(verdicts(&[&[Pass, NotRun], &[HarnessError, Pass]]), [Flaky, Fail, Fail, Flaky]);
        assert_eq!(verdicts(&[&[Pass, Pass], &[Pass, NotRun]]), [Fail, Fail, Flaky, Fail]);
    }

    #[test]
    fn two_deaths_fail_even_if_no_case_could_be_tried_alone() {
        assert_eq!(verdicts(&[&[NotRun], &[NotRun]]), [Fail, Fail]);
    }
}
