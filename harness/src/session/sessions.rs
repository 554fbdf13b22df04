//! Runs the session cases of a client. They wait most of the time, so many run side by side.

use std::time::Instant;

use codec::ApiVersion;
use indicatif::ProgressBar;

use super::crew::Crew;
use super::{Session, show_case};
use crate::clients::sessions::{self, Abilities, SessionCase};
use crate::judge::outcome_of;
use crate::peer::{Adapter, Answer, Launch};
use crate::rows::attempts::{self, Attempt, Ran};
use crate::rows::{Done, Op, Role};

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

impl Session<'_> {
    pub(super) fn session_cases(&self) -> impl Iterator<Item = (&'static SessionCase, ApiVersion)> {
        sessions::checks().filter(|(case, version)| self.selected.contains(&case.head.id(*version)))
    }

    /// Returns the reason if the suite gave up.
    pub(super) fn judge_sessions(
        &self,
        name: &str,
        launch: &Launch,
        abilities: &Abilities,
        bar: &ProgressBar,
    ) -> anyhow::Result<Option<String>> {
        let (mut cases, lacking): (Vec<_>, Vec<_>) =
            self.session_cases().partition(|(case, _)| abilities.lacks(case).is_none());
        for (case, version) in lacking {
            show_case(bar, name, &case.head.id(version));
            self.judge_session(name, abilities, None, case, version);
        }
        // The run does not end with one long wait.
        cases.sort_by_key(|(case, _)| case.turn());
        let start = || {
            let mut adapter = self.start(launch, Role::Client)?;
            warm_up(abilities, &mut adapter);
            Ok(adapter)
        };
        Crew { cases: &cases, steady: 12, worth_a_process: 3 }.work(self, start, |adapter, (case, version)| {
            show_case(bar, name, &case.head.id(*version));
            self.judge_session(name, abilities, Some(adapter), case, *version);
        })
    }

    /// A case that the client lacks needs no adapter.
    fn judge_session(
        &self,
        name: &str,
        abilities: &Abilities,
        mut adapter: Option<&mut Adapter>,
        case: &SessionCase,
        version: ApiVersion,
    ) {
        let attempt = |mut adapter: Option<&mut Adapter>| {
            let started = Instant::now();
            let mut ask = |message, limit| match &mut adapter {
                Some(adapter) => adapter.call(message, limit),
                None => Answer::Gone("the adapter was not started".to_owned()),
            };
            let record = sessions::run(case, version, abilities, &mut ask);
            let elapsed = started.elapsed();
            let subject = case.head.subject(self.protocol, version, Op::Drive);
            let judgement = sessions::judge(case, version, &record);
            (outcome_of(subject, name, judgement, self.plan.level, elapsed), record, elapsed)
        };
        let mut kept = Vec::new();
        let mut is_retry = false;
        let outcome = attempts::run(Vec::new(), &mut |mut ran| {
            if is_retry && let Some(adapter) = adapter.as_deref_mut() {
                ran = prepare_retry(abilities, adapter, ran);
            }
            is_retry = true;
            let (outcome, record, elapsed) = attempt(adapter.as_deref_mut());
            let lost = adapter.as_ref().is_some_and(|adapter| adapter.given_up().is_some());
            if self.recorder.keeps() {
                let (id, sends) = (case.head.id(version), case.head.sends.clone());
                kept.push(Done::new(&id, Op::Drive, sends, elapsed, lost, &record));
            }
            Attempt { outcome, ran, is_lost: lost }
        });
        self.recorder.repeated(Role::Client, name, kept);
        self.recorder.outcome(outcome);
    }
}
