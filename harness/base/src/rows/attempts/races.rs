//! Finds the races that no single check shows twice: the same wrong answer of a broker in several checks, each of which
//! passes its retries. A run and `rejudge` both use it. See "Retries" in docs/maintainers/judging.md.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use codec::ErrorCode;

use super::{Attempt, Ran, TIMER_MARGIN_MS};
use crate::rows::{Cause, Class, Kind, Level, Outcome, Race, Role, Verdict};

/// So many checks with the same wrong answer are no chance.
pub const WITNESSES: usize = 3;
/// An attempt that took so much longer than one that passes has met a stall, in which a timer may have run out.
const DELAY_MS: u64 = 3000;

/// Beside the retriable errors, these say that a group is busy, or that a limit is reached.
const LEGAL_ERRORS: [ErrorCode; 2] = [ErrorCode::REBALANCE_IN_PROGRESS, ErrorCode::POLICY_VIOLATION];

/// What is wrong with a response, apart from its case.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WrongAnswer {
    /// The API and its error, in a step or in the setup.
    Error(String, i16),
    Other(Cause),
}

impl Attempt {
    /// `None` for what a healthy broker may do under load: it may be slow, show a change late, shed connections, or
    /// ask for a retry.
    pub fn wrong_answer(&self) -> Option<WrongAnswer> {
        let outcome = &self.outcome;
        let symptom = outcome.symptom().filter(|symptom| outcome.role == Role::Broker && !symptom.lacks_change)?;
        // The invariants that bind count at once, and the others are about time.
        let is_wrong = outcome.blames() && symptom.kind != Kind::BrokenInvariant && !symptom.kind.is_choice();
        // Of the numbers, a symptom keeps only error codes.
        let error = symptom.value.as_ref().and_then(|value| value.parse::<i16>().ok()).filter(|code| *code != 0);
        let code = match symptom.kind {
            Kind::RefusesSetup if outcome.verdict == Verdict::NotRun => Some(refusal_of(outcome)?),
            // A precondition of the case got an error.
            Kind::WrongValue if outcome.verdict == Verdict::NotRun && outcome.blocked_by.is_none() => Some(error?),
            _ if !is_wrong || outcome.is_cut_off() || outcome.severity == Some(1) => return None,
            _ => error,
        };
        match code.map(ErrorCode) {
            Some(code) if code.is_retriable() || LEGAL_ERRORS.contains(&code) => None,
            Some(code) => Some(WrongAnswer::Error(outcome.failed_api().to_owned(), code.0)),
            None => Some(WrongAnswer::Other(Cause::of(outcome))),
        }
    }
}

/// Transcripts have the error of a setup request only in words.
fn refusal_of(outcome: &Outcome) -> Option<i16> {
    outcome.detail.as_deref()?.rsplit_once("returned error ")?.1.split([' ', ':']).next()?.parse().ok()
}

/// The wrong answers in the checks of one broker.
#[derive(Default)]
pub struct Races(BTreeMap<WrongAnswer, Sightings>);

#[derive(Default)]
struct Sightings {
    /// The checks that are `flaky` because of it.
    flaky: BTreeSet<String>,
    /// Those that nothing else explains.
    witnesses: BTreeSet<String>,
    /// Whether it has also come while no other case ran.
    came_alone: bool,
}

impl Races {
    /// Takes the attempts of a check, and the outcome that they add up to.
    pub fn note(&mut self, all: &[Attempt], settled: &Outcome) {
        let pass = all.iter().filter(|attempt| attempt.passes()).min_by_key(|attempt| attempt.outcome.elapsed_ms);
        for (attempt, answer) in all.iter().filter_map(|attempt| Some((attempt, attempt.wrong_answer()?))) {
            let binds = attempt.outcome.verdict == Verdict::Fail || attempt.outcome.refusal(&answer).is_some();
            let (seen, outcome) = (self.0.entry(answer).or_default(), &attempt.outcome);
            seen.came_alone |= attempt.ran != Ran::InParallel;
            let is_shown = settled.first.as_ref().is_some_and(|first| first.detail == outcome.detail);
            let Some(pass) = pass.filter(|_| settled.verdict == Verdict::Flaky && is_shown) else { continue };
            seen.flaky.insert(outcome.case.clone());
            let is_late = outcome.elapsed_ms >= pass.outcome.elapsed_ms.saturating_add(DELAY_MS);
            let is_explained = is_late || attempt.is_starved() || attempt.circumstances.at_a_limit;
            if binds && !is_explained {
                seen.witnesses.insert(witness(outcome));
            }
        }
    }

    /// Turns the `flaky` outcomes of each race into faults.
    pub fn settle<'o>(&self, outcomes: impl Iterator<Item = &'o mut Outcome>) {
        let races = Vec::from_iter(self.0.iter().filter(|(_, seen)| seen.witnesses.len() >= WITNESSES));
        for outcome in outcomes.filter(|outcome| outcome.verdict == Verdict::Flaky) {
            if let Some((answer, seen)) = races.iter().find(|(_, seen)| seen.flaky.contains(&outcome.case)) {
                outcome.blame_race(answer, if seen.came_alone { Race::AtTimes } else { Race::InParallel });
            }
        }
    }
}

/// The versions of a case run side by side, so one pause of a broker lets a timer run out in all of them. They count
/// once, unless they are too quick for a timer.
fn witness(outcome: &Outcome) -> String {
    match outcome.elapsed_ms < TIMER_MARGIN_MS {
        true => outcome.case.clone(),
        false => outcome.case.replacen(&format!("/v{}/", outcome.version), "/", 1),
    }
}

impl Outcome {
    /// The error, if the wrong answer is one to a request that only prepares the case.
    fn refusal(&self, answer: &WrongAnswer) -> Option<i16> {
        match (self.symptom()?.kind, answer) {
            (Kind::RefusesSetup | Kind::UnmetPrecondition, WrongAnswer::Error(_, code)) => Some(*code),
            (_, WrongAnswer::Error(_, code)) if self.verdict == Verdict::NotRun => Some(*code),
            _ => None,
        }
    }

    fn blame_race(&mut self, answer: &WrongAnswer, race: Race) {
        let Some(first) = self.first.take() else { return };
        (self.verdict, self.class) = (first.verdict, first.class);
        let refusal = self.refusal(answer);
        let Some(symptom) = self.symptom_mut() else { return };
        symptom.race = Some(race);
        // The passes show that the request is valid, whatever the level of its case.
        if let Some(code) = refusal {
            (symptom.kind, symptom.value) = (Kind::RefusesSetup, Some(code.to_string()));
            (self.verdict, self.class, self.level) = (Verdict::Fail, Some(Class::WrongAnswer), Level::Must);
        }
        self.severity = self.class.map(Class::severity);
    }

    /// When its fault shows, if only several checks together prove it.
    pub fn race(&self) -> Option<Race> {
        self.symptom()?.race
    }
}
