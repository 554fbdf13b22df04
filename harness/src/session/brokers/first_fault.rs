//! Confirms the first fault of a run at once, and spares the checks that only repeat a confirmed fault their second wait.
//!
//! Both apply only to a fault that fails the run. So a run that passes has all its usual attempts.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::{Check, Schedule};
use crate::session::Session;
use base::parallel::locked;
use base::rows::attempts::{Attempt, Ran};
use base::rows::{Cause, Outcome};
use brokers::run::Target;

/// How many checks may interrupt the parallel phase in vain.
const TRIES: usize = 3;

#[derive(Default)]
pub(super) struct FirstFault {
    /// The faults that have failed a check which ran alone, in each attempt.
    confirmed: Mutex<BTreeSet<Cause>>,
    /// The API and the field of those among them in which a change never showed.
    pub broken: Mutex<BTreeSet<(String, String)>>,
    /// The checks that passed when they were tried alone.
    refuted: Mutex<BTreeSet<String>>,
    tries: AtomicUsize,
}

impl FirstFault {
    pub fn note(&self, session: &Session, outcome: &Outcome) {
        // All deaths have the same cause.
        if session.is_failed_by(outcome) && outcome.rate().is_none() && outcome.severity != Some(1) {
            locked(&self.confirmed).insert(Cause::of(outcome));
            let field = outcome.wrong_field().filter(|_| outcome.symptom().is_some_and(|one| one.lacks_change));
            locked(&self.broken).extend(field.map(|field| (outcome.failed_api().to_owned(), field.name().to_owned())));
        }
    }

    /// Whether an attempt in parallel has a confirmed fault, which our own machine does not explain.
    pub fn explains(&self, session: &Session, attempt: &Attempt) -> bool {
        let is_plain = session.is_failed_by(&attempt.outcome) && !attempt.is_lost && !attempt.is_starved();
        is_plain && locked(&self.confirmed).contains(&Cause::of(&attempt.outcome))
    }

    /// Whether an attempt in parallel is worth stopping the others for.
    pub fn wants(&self, session: &Session, attempt: &Attempt) -> bool {
        session.is_failed_by(&attempt.outcome)
            && !attempt.is_lost
            && locked(&self.confirmed).is_empty()
            && self.tries.load(Ordering::Relaxed) < TRIES
            && !locked(&self.refuted).contains(&attempt.outcome.case)
    }
}

impl<'s> Schedule<'s> {
    /// Runs the earliest of the failed checks alone. One that passes now stays among the `retries`, as if it had not run.
    /// Returns its outcome if the broker is lost.
    pub(super) fn confirm_first_fault(&self, target: &Target, retries: &mut Vec<Check<'s>>) -> Option<Outcome> {
        let state = &self.first_fault;
        let is_wanted =
            |check: &Check| check.parallel.as_ref().is_some_and(|attempt| state.wants(self.session, attempt));
        let wanted = retries.iter().enumerate().filter(|(_, check)| is_wanted(check) && !self.session.stopped());
        let (at, _) = wanted.min_by_key(|(_, check)| check.number)?;
        // Each attempt needs scratch names of its own.
        let seed = (!self.session.plan.seed).wrapping_sub(1 + state.tries.fetch_add(1, Ordering::Relaxed) as u64);
        let broker = self.connect(target, seed).ok()?;
        let attempt = self.attempt(&broker, &retries[at], Ran::Alone);
        let outcome = attempt.outcome.clone();
        // A case that sleeps meanwhile may be the cause of a death.
        if self.session.is_failed_by(&outcome) && !attempt.is_lost {
            self.show(&outcome.case);
            self.conclude(&broker, &retries.remove(at), attempt, false);
        } else {
            retries[at].transcripts.borrow_mut().pop();
            locked(&state.refuted).insert(outcome.case.clone());
            self.learn_secrets(&broker, &mut locked(&self.secrets));
        }
        broker.leave_group();
        broker.is_gone().then_some(outcome)
    }
}
