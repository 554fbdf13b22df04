//! Runs the session cases of a client.
//!
//! A client that loses data by a race may escape it in a check by luck, and would then fail its own baseline there. So a
//! run that is to become a baseline takes a second look at all sessions of the work in which data was lost.

use std::collections::VecDeque;
use std::mem;
use std::sync::{Mutex, Once};
use std::time::Instant;

use codec::ApiVersion;
use indicatif::ProgressBar;

use super::crew::Crew;
use super::{Session, show_case};
use base::judge::outcome_of;
use base::parallel::locked;
use base::peer::{Adapter, Answer, Launch};
use base::rows::attempts::{self, Attempt, Ran, RepeatTime};
use base::rows::{Done, Op, Outcome, Role, Verdict};
use clients::sessions::{self, Abilities, SessionCase, Work};

/// How many processes work on sessions, whatever the load.
const SESSION_JOBS: usize = 12;

fn warm_up(abilities: &Abilities, adapter: &mut Adapter) -> bool {
    sessions::warm_up(abilities, &mut |message, limit| adapter.call(message, limit))
}

/// Returns how the retry will run. A start is slow, so a process that still works stays, unless a fresh one is `wanted`.
fn prepare_retry(abilities: &Abilities, adapter: &mut Adapter, wanted: Ran) -> Ran {
    if wanted != Ran::InFreshProcess && adapter.is_running() && warm_up(abilities, adapter) {
        return wanted;
    }
    adapter.end_process();
    warm_up(abilities, adapter);
    Ran::InFreshProcess
}

/// Mixes checks that are sorted by how long they wait. The quick ones then use the cores while the slow ones wait, and the run does
/// not end with one long wait.
fn from_both_ends<T>(sorted: Vec<T>) -> VecDeque<T> {
    let mut left = VecDeque::from(sorted);
    (0..).map_while(|number| if number % 2 == 0 { left.pop_front() } else { left.pop_back() }).collect()
}

/// A check, and its attempts so far.
struct Tried {
    case: &'static SessionCase,
    version: ApiVersion,
    attempts: Vec<Attempt>,
    records: Vec<Done>,
}

/// Decides which checks get a second look.
#[derive(Default)]
struct Suspects {
    lossy_works: Vec<Work>,
    /// The checks of other works that have kept their data.
    waiting: Vec<Tried>,
}

/// [`attempts::run`] or [`attempts::look_for_loss`].
type Repeat = fn(&mut Vec<Attempt>, &RepeatTime, &mut dyn FnMut(Ran) -> Attempt) -> Outcome;

/// One client in one run.
struct Player<'p> {
    run: &'p Session<'p>,
    name: &'p str,
    launch: &'p Launch,
    abilities: &'p Abilities,
    bar: &'p ProgressBar,
}

impl Session<'_> {
    pub(super) fn session_cases(&self) -> impl Iterator<Item = (&'static SessionCase, ApiVersion)> {
        self.cases
            .sessions()
            .flat_map(SessionCase::checks)
            .filter(|(case, version)| self.selected.contains(&case.head.id(*version)))
    }

    /// Returns the reason if the suite gave up.
    pub(super) fn judge_sessions(
        &self,
        name: &str,
        launch: &Launch,
        abilities: &Abilities,
        bar: &ProgressBar,
    ) -> anyhow::Result<Option<String>> {
        let tried = |(case, version)| Tried { case, version, attempts: Vec::new(), records: Vec::new() };
        let (mut checks, lacking): (Vec<_>, Vec<_>) =
            self.session_cases().map(tried).partition(|check| abilities.lacks(check.case).is_none());
        let advice = abilities.advice(lacking.iter().map(|check| check.case));
        // The reader of a matrix does not write its adapters.
        if let Some(advice) = advice.filter(|_| !self.plan.publish) {
            bar.suspend(|| base::output::tell(format_args!("note: {advice}")));
        }
        let player = Player { run: self, name, launch, abilities, bar };
        let time = RepeatTime::for_jobs(SESSION_JOBS);
        for mut check in lacking {
            let outcome = player.judge(None, &mut check, &time, attempts::run);
            player.record(check, outcome);
        }
        checks.sort_by_key(|check| check.case.turn());
        player.play(from_both_ends(checks))
    }
}

impl Player<'_> {
    /// Shares checks among adapter processes. One that has an attempt gets its row, even if no process takes it again.
    fn play(&self, checks: VecDeque<Tried>) -> anyhow::Result<Option<String>> {
        let (queue, suspects, told) = (Mutex::new(checks), Mutex::default(), Once::new());
        let [first_time, second_time] = [SESSION_JOBS; 2].map(RepeatTime::for_jobs);
        let start = || {
            let mut adapter = self.run.start(self.launch, Role::Client)?;
            warm_up(self.abilities, &mut adapter);
            Ok(adapter)
        };
        let crew = Crew { cases: &queue, steady: SESSION_JOBS, worth_a_process: 3 };
        let given_up = crew.work(self.run, start, |adapter, mut check| {
            if check.attempts.is_empty() {
                let outcome = self.judge(Some(adapter), &mut check, &first_time, attempts::run);
                let again = self.sort(check, outcome, &mut locked(&suspects));
                self.bar.inc_length(again.len() as u64);
                locked(&queue).extend(again);
            } else {
                let note = "note: the client has lost data, so similar sessions run again, for a later --baseline";
                told.call_once(|| self.bar.suspend(|| base::output::tell(note)));
                let outcome = self.judge(Some(adapter), &mut check, &second_time, attempts::look_for_loss);
                self.record(check, outcome);
            }
        });
        let (untaken, unsuspected) = (mem::take(&mut *locked(&queue)), mem::take(&mut locked(&suspects).waiting));
        for check in untaken.into_iter().chain(unsuspected).filter(|check| !check.attempts.is_empty()) {
            let outcome = attempts::settle(&check.attempts);
            self.record(check, outcome);
        }
        given_up
    }

    /// Records a check, or keeps it for a second look. Returns the checks whose second look is due now.
    fn sort(&self, check: Tried, outcome: Outcome, Suspects { lossy_works, waiting }: &mut Suspects) -> Vec<Tried> {
        let may_have_escaped = matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::Differs);
        if !self.run.recorder.makes_baseline() {
            self.record(check, outcome);
        } else if attempts::have_loss(&check.attempts) {
            lossy_works.push(check.case.plan.work);
            self.record(check, outcome);
        } else if may_have_escaped {
            waiting.push(check);
        } else {
            self.record(check, outcome);
        }
        waiting.extract_if(.., |check| lossy_works.contains(&check.case.plan.work)).collect()
    }

    /// A case that the client lacks needs no adapter.
    fn judge(
        &self,
        mut adapter: Option<&mut Adapter>,
        check: &mut Tried,
        time: &RepeatTime,
        repeat: Repeat,
    ) -> Outcome {
        let Tried { case, version, attempts, records } = check;
        show_case(self.bar, self.name, &case.head.id(*version));
        let mut is_retry = false;
        let outcome = repeat(attempts, time, &mut |wanted| {
            let mut ran = wanted;
            if is_retry && let Some(adapter) = adapter.as_deref_mut() {
                ran = prepare_retry(self.abilities, adapter, wanted);
            }
            is_retry = true;
            Attempt::make(ran, || {
                let (outcome, is_lost, record) = self.attempt(adapter.as_deref_mut(), case, *version, wanted);
                records.extend(record);
                (outcome, is_lost)
            })
        });
        // A second look drops the attempts that showed nothing.
        records.truncate(attempts.len().max(1));
        outcome
    }

    /// Also returns whether the client is lost, and the record if the run keeps those.
    fn attempt(
        &self,
        mut adapter: Option<&mut Adapter>,
        case: &SessionCase,
        version: ApiVersion,
        wanted: Ran,
    ) -> (Outcome, bool, Option<Done>) {
        let started = Instant::now();
        let mut ask = |message, limit| match &mut adapter {
            Some(adapter) => adapter.call(message, limit),
            None => Answer::Gone("the adapter was not started".to_owned()),
        };
        let run = if wanted == Ran::Patiently { sessions::run_patiently } else { sessions::run };
        let play = || run(case, version, self.abilities, &mut ask);
        let mut record = self.run.waits.during(self.name, case.head.id(version), play);
        let elapsed = started.elapsed();
        let subject = case.head.subject(self.run.protocol, version, Op::Drive);
        let judgement = sessions::judge(case, version, &record);
        if judgement.frames.is_empty() {
            record.forget_bytes();
        }
        let is_lost = adapter.is_some_and(|adapter| adapter.given_up().is_some());
        let done = || Done::new(&case.head.id(version), Op::Drive, case.head.sends.clone(), elapsed, is_lost, &record);
        (
            outcome_of(subject, self.name, judgement, self.run.plan.level, elapsed),
            is_lost,
            self.run.recorder.keeps().then(done),
        )
    }

    fn record(&self, check: Tried, outcome: Outcome) {
        self.run.recorder.repeated(Role::Client, self.name, attempts::recorded(&check.attempts, check.records));
        self.run.conclude(outcome);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn slow_and_quick_checks_take_turns() {
        assert_eq!(super::from_both_ends(vec![60, 20, 5, 2, 1]), [60, 1, 20, 2, 5]);
    }
}
