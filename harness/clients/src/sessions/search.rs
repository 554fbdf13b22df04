//! Searches for sessions in which a client deviates. [`draw`] proposes them, and [`shrink`] makes them small.

// The limits of the search:
//
// - The members share one adapter process, and take turns. An application's event waits until the current call has
//   returned. If that keeps a member from polling for 4 s, it counts as dropped.
// - When the time is up, the search stops shrinking. A stall then gets `differs`, because no time is left to see
//   whether the client is stuck.
// - The search leaves out three situations, because a correct client fails them too:
// - A connection closes while a request of a transaction or a group waits unread on it.
// - A producer's first batch gets an error.
// - An application seeks before its first record.
// - A producer without idempotence may reorder its records. No workload has throttling, or a transaction that holds a
//   group's offsets.
// - A member that reports no rebalances may go back to any offset that the coordinator gave out during its life, except
//   the first.

mod draw;
mod shrink;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Instant;

use codec::ApiVersion;
use contract::Dialect;
use messages::owned::{MetadataRequest, Request as _};

use self::draw::Drawer;
use super::judge::judge;
use super::plan::Plan;
use super::record::Record;
use super::run::{Abilities, run, run_patiently};
use super::works::Work;
use super::{About, SessionCase, errors, hash};
use base::judge::outcome_of;
use base::parallel::locked;
use base::peer::session::Ask;
use base::rows::{Cause, Class, Level, Op, Outcome, Rate, Verdict};

/// The number of attempts from which a suspect gets its rate. One that stalls gets fewer, because each is slow.
const ATTEMPTS: usize = 6;
const STALL_ATTEMPTS: usize = 3;
/// The most findings with one symptom in one kind of work. A client that gives up does so after many errors.
const MOST_ALIKE: usize = 3;

/// Several workers share one search, each with an adapter of its own.
pub struct Search<'s> {
    abilities: Abilities,
    vendor: Dialect,
    peer: &'s str,
    /// How many workers may examine suspects at a time.
    examiners: usize,
    is_over: &'s (dyn Fn() -> bool + Sync),
    state: Mutex<State>,
}

struct State {
    drawer: Drawer,
    waiting: Vec<Trial>,
    examined: Vec<Sign>,
    /// The sign and the ingredients of each finding.
    found: Vec<(Sign, BTreeSet<String>)>,
    totals: Totals,
}

#[derive(Clone, Debug, Default)]
pub struct Totals {
    /// The sessions that the client got through or deviated in, without repeats.
    pub judged: u64,
    /// The different sequences of three requests.
    pub sequences: usize,
    /// The deviations that did not recur, or for which no time was left.
    pub unconfirmed: u64,
    /// The first breach of the adapter protocol.
    pub broken: Option<String>,
}

/// The smallest session that showed a deviation.
pub struct Finding {
    pub case: SessionCase,
    pub outcome: Outcome,
    pub rate: Rate,
}

/// One run of a plan.
struct Trial {
    case: SessionCase,
    outcome: Outcome,
}

/// What two deviations share if they may be one fault. Stalls have no cause here, because timing decides where they show.
type Sign = (Work, Option<Cause>);

impl Trial {
    fn stalls(&self) -> bool {
        self.outcome.class == Some(Class::NoAnswer)
    }

    fn sign(&self) -> Option<Sign> {
        let deviates = matches!(self.outcome.verdict, Verdict::Fail | Verdict::Differs);
        deviates.then(|| (self.case.plan.work, (!self.stalls()).then(|| Cause::of(&self.outcome))))
    }

    fn found(self, rate: Rate) -> Finding {
        Finding { case: self.case, outcome: self.outcome, rate }
    }
}

impl State {
    /// Whether an earlier finding accounts for a deviation.
    fn explains(&self, trial: &Trial) -> bool {
        let (sign, ingredients) = (trial.sign(), shrink::ingredients(&trial.case.plan));
        let alike = Vec::from_iter(self.found.iter().filter(|(other, _)| Some(other) == sign.as_ref()));
        alike.len() >= MOST_ALIKE || alike.iter().any(|(_, needed)| needed.is_subset(&ingredients))
    }

    /// Takes a suspect that is unlike those under examination. One that fails comes first.
    fn next_suspect(&mut self) -> Option<(Trial, Sign)> {
        let mut waiting = std::mem::take(&mut self.waiting);
        waiting.retain(|trial| !self.explains(trial));
        waiting.sort_by_key(|trial| trial.outcome.verdict != Verdict::Fail);
        self.waiting = waiting;
        let signs = self.waiting.iter().enumerate().filter_map(|(index, trial)| Some((index, trial.sign()?)));
        let (index, sign) = signs.into_iter().find(|(_, sign)| !self.examined.contains(sign))?;
        self.examined.push(sign.clone());
        Some((self.waiting.remove(index), sign))
    }
}

impl<'s> Search<'s> {
    /// `None` if the client can do none of the workloads.
    pub fn new(
        abilities: Abilities,
        peer: &'s str,
        seed: u64,
        workers: usize,
        is_over: &'s (dyn Fn() -> bool + Sync),
    ) -> Option<Search<'s>> {
        let drawer = Drawer::new(&abilities.features, seed)?;
        let state = State { drawer, waiting: vec![], examined: vec![], found: vec![], totals: Totals::default() };
        let (vendor, examiners) = (Dialect::default(), workers.div_ceil(2));
        Some(Search { abilities, vendor, peer, examiners, is_over, state: Mutex::new(state) })
    }

    /// Lets the cluster of each session imitate a vendor. The case of a finding keeps that.
    pub fn imitating(self, vendor: Dialect) -> Search<'s> {
        Search { vendor, ..self }
    }

    /// Runs one new session.
    pub fn explore(&self, ask: Ask) {
        let plan = {
            let State { drawer, found, .. } = &mut *locked(&self.state);
            // A stall that is known would only cost time.
            let stalls = found.iter().filter(|((_, cause), _)| cause.is_none());
            let stalls = Vec::from_iter(stalls.map(|((work, _), needed)| (*work, needed)));
            drawer.next(&|plan| {
                let ingredients = shrink::ingredients(plan);
                stalls.iter().any(|(work, needed)| *work == plan.work && needed.is_subset(&ingredients))
            })
        };
        self.try_plan(plan, ask);
    }

    /// Runs one session, and keeps it for [`Search::examine`] if it went wrong.
    pub fn try_plan(&self, plan: Plan, ask: Ask) {
        let (trial, record) = self.attempt(plan, false, ask);
        let mut state = locked(&self.state);
        match trial.outcome.verdict {
            Verdict::HarnessError => state.totals.broken = state.totals.broken.take().or(trial.outcome.detail.clone()),
            Verdict::Pass | Verdict::Fail | Verdict::Differs => state.totals.judged += 1,
            _ => {}
        }
        if let Record::Ran(ran) = &record {
            state.drawer.learn(&trial.case.plan, ran, trial.sign().is_none());
        }
        if trial.sign().is_some() {
            state.waiting.push(trial);
        }
    }

    /// Repeats and shrinks the next suspect, if one is due. Returns it unless it was chance.
    pub fn examine(&self, ask: Ask) -> Option<Finding> {
        let (suspect, sign) = {
            let mut state = locked(&self.state);
            (state.examined.len() < self.examiners).then(|| state.next_suspect())??
        };
        let finding = self.confirmed(suspect, &sign, ask);
        let mut state = locked(&self.state);
        state.examined.retain(|other| *other != sign);
        match &finding {
            Some(finding) => state.found.push((sign, shrink::ingredients(&finding.case.plan))),
            None => state.totals.unconfirmed += 1,
        }
        finding
    }

    /// Returns the totals, and the failures for whose examination no time was left.
    pub fn finish(self) -> (Totals, Vec<Finding>) {
        let state = &mut *locked(&self.state);
        let mut findings = Vec::new();
        for trial in std::mem::take(&mut state.waiting) {
            let Some(sign) = trial.sign().filter(|sign| state.found.iter().all(|(other, _)| other != sign)) else {
                continue;
            };
            if trial.outcome.verdict == Verdict::Fail {
                state.found.push((sign, BTreeSet::new()));
                findings.push(trial.found(Rate { faults: 1, attempts: 1, unconfirmed: false }));
            } else {
                state.totals.unconfirmed += 1;
            }
        }
        (Totals { sequences: state.drawer.sequences(), ..state.totals.clone() }, findings)
    }

    /// Lost or wrong data counts at once. Anything else has to recur.
    fn confirmed(&self, suspect: Trial, sign: &Sign, ask: Ask) -> Option<Finding> {
        let mut rate = self.rate(&suspect, sign, ask);
        let is_harm = suspect.outcome.verdict == Verdict::Fail && suspect.outcome.severity == Some(2);
        if rate.faults == 1 {
            return is_harm.then(|| suspect.found(rate));
        }
        let (tries, size) = (if rate.faults == rate.attempts { 1 } else { 3 }, hash::of(&suspect.case.plan));
        let mut smallest = suspect;
        let mut tried = BTreeSet::new();
        while let Some(plan) =
            shrink::smaller(&smallest.case.plan).into_iter().find(|plan| tried.insert(hash::of(plan)))
        {
            smallest =
                self.repeats(&plan, tries, ask).find(|trial| trial.sign().as_ref() == Some(sign)).unwrap_or(smallest);
        }
        if hash::of(&smallest.case.plan) != size {
            rate = self.rate(&smallest, sign, ask);
        }
        // Only the longer try tells a client that is stuck from a slow one.
        if smallest.stalls() && !(self.is_over)() {
            let (longer, _) = self.attempt(smallest.case.plan.clone(), true, ask);
            if longer.outcome.verdict == Verdict::Fail {
                smallest = longer;
            }
        }
        Some(smallest.found(rate))
    }

    /// The trial itself is the first attempt.
    fn rate(&self, trial: &Trial, sign: &Sign, ask: Ask) -> Rate {
        let more = if trial.stalls() { STALL_ATTEMPTS } else { ATTEMPTS } - 1;
        let signs = Vec::from_iter(self.repeats(&trial.case.plan, more, ask).map(|trial| trial.sign()));
        let faults = signs.iter().flatten().filter(|other| *other == sign).count();
        Rate { faults: faults + 1, attempts: signs.len() + 1, unconfirmed: false }
    }

    /// Runs a plan so many times, or until the time is up.
    fn repeats(&self, plan: &Plan, times: usize, ask: Ask) -> impl Iterator<Item = Trial> {
        (0..times).take_while(|_| !(self.is_over)()).map(move |_| self.attempt(plan.clone(), false, ask).0)
    }

    fn attempt(&self, mut plan: Plan, is_patient: bool, ask: Ask) -> (Trial, Record) {
        plan.imitate(&self.vendor);
        let about = About::new(MetadataRequest::API, "guide:network");
        let slug = format!("found-{}", &hash::of(&plan)[..8]);
        let case = plan.work.case(&about, (&slug, " under traffic, in an order of events that a search found"), plan);
        let (version, started) = (ApiVersion(errors::request(about.api).version), Instant::now());
        let record = if is_patient { run_patiently } else { run }(&case, version, &self.abilities, ask);
        let subject = case.head.subject(definitions::bundled(), version, Op::Drive);
        let outcome = outcome_of(subject, self.peer, judge(&case, version, &record), Level::Must, started.elapsed());
        (Trial { case, outcome }, record)
    }
}
