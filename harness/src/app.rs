//! `certify app`: plays to an unmodified program what production does, and judges what comes out of it.
//!
//! Each *trial* starts the program anew, on a cluster of its own. The first shows what it reads and writes. Two calm ones
//! show what it usually puts out. Each further trial plays one [situation](situations).

mod cluster;
mod elsewhere;
mod fence;
pub(crate) mod form;
pub(crate) mod instance;
mod judge;
mod ledger;
mod needs;
pub(crate) mod situations;
mod survey;
#[cfg(test)]
mod tests;
pub(crate) mod topics;
mod traffic;
mod trial;

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use contract::Dialect;

pub(crate) use self::fence::Real;
use self::judge::Judged;
pub(crate) use self::judge::last_lines;
use self::ledger::Usual;
use self::situations::{CALM, Inapplicable, RUNS_THERE, Situation};
pub(crate) use self::survey::NoVerdict;
use self::trial::{Flow, Trial, Venue};
pub(crate) use self::trial::{Program, Tries};
use base::interrupt::interrupted;
use base::parallel::{in_parts, locked};
use base::rows::{Outcome, Verdict};

/// The broker on which the program has to run too.
pub(crate) enum There<'t> {
    Like(Dialect),
    Real(Real<'t>),
}

/// One run of the command.
pub(crate) struct Plan<'p> {
    pub tries: Tries,
    pub situations: Vec<&'static Situation>,
    pub there: Option<There<'p>>,
    /// The most trials at a time.
    pub jobs: usize,
    /// Whether a duplicate is a fault.
    pub is_exactly_once: bool,
    /// The program's `name@version` in the rows.
    pub peer: String,
    /// Shows a line to the user.
    pub tell: &'p (dyn Fn(&str) + Sync),
    /// Gets each outcome as soon as it is final.
    pub conclude: &'p (dyn Fn(Outcome) + Sync),
}

/// What the calm runs have shown.
struct Known {
    flow: Flow,
    usual: Usual,
    /// Whether two instances disturb each other.
    runs_alone: bool,
}

impl Plan<'_> {
    pub fn run(&self) -> Result<(), NoVerdict> {
        let started = Instant::now();
        let flow = survey::flow(&self.tries)?;
        (self.tell)(&flow.sentence());
        let (usual, runs_alone) = survey::usual(&self.tries, &flow, self.jobs, self.tell)?;
        self.report(&CALM, Judged::calm(&usual), started.elapsed());
        let known = Known { flow, usual, runs_alone };
        let runs_there = self.there.as_ref().is_none_or(|there| self.run_there(there, &known));
        match &self.there {
            Some(There::Like(_)) if !runs_there => (self.tell)("No situation follows, because it does not run there."),
            Some(There::Like(dialect)) => self.play_all(dialect, &known),
            _ => self.play_all(&Dialect::default(), &known),
        }
        Ok(())
    }

    fn report(&self, situation: &Situation, judged: Judged, elapsed: Duration) {
        if !interrupted() {
            (self.conclude)(judged.outcome(situation, &self.peer, elapsed));
        }
    }

    /// Returns whether the program works there.
    fn run_there(&self, there: &There, known: &Known) -> bool {
        let started = Instant::now();
        let venue = match there {
            There::Like(dialect) => Venue::Own { dialect, shares_state: known.runs_alone },
            There::Real(real) => Venue::Real(real),
        };
        let judged = needs::judge(&self.tries, venue, &known.flow, &known.usual).unwrap_or_else(Judged::unplayed);
        let works = judged.verdict() == Verdict::Pass;
        self.report(&RUNS_THERE, judged, started.elapsed());
        works
    }

    /// Trials side by side may starve each other, or share a state that the calm runs did not show. So a result that rests
    /// on a timeout needs a second trial, which runs alone and with all patience.
    fn play_all(&self, dialect: &Dialect, known: &Known) {
        let (next, doubtful) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let jobs = if known.runs_alone { 1 } else { self.jobs.min(self.situations.len()) };
        let play = |situation, is_patient| {
            let (started, venue) =
                (Instant::now(), Venue::Own { dialect, shares_state: known.runs_alone || is_patient });
            (self.play(situation, venue, known, is_patient).unwrap_or_else(Judged::unplayed), started.elapsed())
        };
        in_parts(jobs, |_| {
            while let Some(&situation) = self.situations.get(next.fetch_add(1, Ordering::Relaxed)) {
                match play(situation, jobs == 1) {
                    (judged, elapsed) if judged.is_doubtful && jobs > 1 => {
                        locked(&doubtful).push((situation, judged, elapsed));
                    }
                    (judged, elapsed) => self.report(situation, judged, elapsed),
                }
            }
        });
        for (situation, first, elapsed) in std::mem::take(&mut *locked(&doubtful)) {
            if !interrupted() {
                (self.tell)(&format!("{} runs again, alone: {}", situation.name, first.detail()));
                let (judged, more) = play(situation, true);
                self.report(situation, judged, elapsed + more);
            }
        }
    }

    fn play(&self, situation: &Situation, venue: Venue, known: &Known, is_patient: bool) -> anyhow::Result<Judged> {
        if let Some(why) = situation.obstacle(&self.tries.program, &known.flow) {
            return Err(Inapplicable(why.to_owned()).into());
        }
        let mut trial = Trial::start(&self.tries, venue, Some(&known.flow), is_patient)?;
        trial.warm_up(&known.usual)?;
        (situation.play)(&mut trial, &known.usual)?;
        let ending = trial.finish(&known.usual)?;
        Ok(judge::of_trial(&trial, situation, &known.usual, ending, self.is_exactly_once))
    }
}
