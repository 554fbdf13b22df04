//! Runs the session cases of a client.
//!
//! A client that loses data by a race may escape it in a check by luck, and would then fail its own baseline there. So a
//! run that is to become a baseline takes a second look at all sessions of the work in which data was lost.

use std::sync::Mutex;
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
use clients::sessions::{self, Abilities, SessionCase};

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

/// A check, and its attempts so far.
struct Tried {
    case: &'static SessionCase,
    version: ApiVersion,
    attempts: Vec<Attempt>,
    records: Vec<Done>,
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
        // The run does not end with one long wait.
        checks.sort_by_key(|check| check.case.turn());
        player.play(checks)
    }
}

impl Player<'_> {
    fn play(&self, checks: Vec<Tried>) -> anyhow::Result<Option<String>> {
        let (lossy_works, waiting) = (Mutex::new(Vec::new()), Mutex::new(Vec::new()));
        let mut given_up = self.share(checks, attempts::run, |check, outcome| {
            let may_have_escaped = matches!(outcome.verdict, Verdict::Pass | Verdict::Variant | Verdict::Differs);
            if attempts::have_loss(&check.attempts) {
                locked(&lossy_works).push(check.case.plan.work);
            } else if may_have_escaped && self.run.recorder.makes_baseline() {
                return locked(&waiting).push((check, outcome));
            }
            self.record(check, outcome);
        });
        let may_go_on = matches!(given_up, Ok(None));
        let mut suspects = Vec::new();
        for (check, outcome) in std::mem::take(&mut *locked(&waiting)) {
            match may_go_on && locked(&lossy_works).contains(&check.case.plan.work) {
                true => suspects.push(check),
                false => self.record(check, outcome),
            }
        }
        if !suspects.is_empty() {
            let count = show::text::counted(suspects.len(), "similar session");
            let note = format!("note: the client has lost data, so {count} will run again, for a later --baseline");
            self.bar.suspend(|| base::output::tell(note));
            self.bar.inc_length(suspects.len() as u64);
            given_up = self.share(suspects, attempts::look_for_loss, |check, outcome| self.record(check, outcome));
        }
        given_up
    }

    /// Shares checks among adapter processes. One that has an attempt gets to `done`, even if no process takes it.
    fn share(
        &self,
        checks: Vec<Tried>,
        repeat: Repeat,
        done: impl Fn(Tried, Outcome) + Sync,
    ) -> anyhow::Result<Option<String>> {
        let (time, checks) =
            (RepeatTime::for_jobs(SESSION_JOBS), Vec::from_iter(checks.into_iter().map(Some).map(Mutex::new)));
        let start = || {
            let mut adapter = self.run.start(self.launch, Role::Client)?;
            warm_up(self.abilities, &mut adapter);
            Ok(adapter)
        };
        let given_up = Crew { cases: &checks, steady: SESSION_JOBS, worth_a_process: 3 }.work(
            self.run,
            start,
            |adapter, check| {
                let Some(mut check) = locked(check).take() else { return };
                let outcome = self.judge(Some(adapter), &mut check, &time, repeat);
                done(check, outcome);
            },
        );
        for check in checks.iter().filter_map(|check| locked(check).take()).filter(|check| !check.attempts.is_empty()) {
            let outcome = attempts::settle(&check.attempts);
            done(check, outcome);
        }
        given_up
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
