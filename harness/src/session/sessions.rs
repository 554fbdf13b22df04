//! Runs the session cases of a client. They wait most of the time, so many run side by side.

use std::time::Instant;

use codec::ApiVersion;
use indicatif::ProgressBar;

use super::crew::Crew;
use super::{Session, show_case};
use crate::clients::sessions::{self, Abilities, SessionCase};
use crate::judge::outcome_of;
use crate::peer::{Adapter, Answer, Launch};
use crate::rows::{Done, Op, Role, with_retries};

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
            sessions::warm_up(abilities, &mut |message, limit| adapter.call(message, limit));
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
        let (mut kept, mut is_retry) = (Vec::new(), false);
        let outcome = with_retries(&mut || {
            // What the client of an earlier attempt has left in the process could crash it.
            if std::mem::replace(&mut is_retry, true)
                && let Some(adapter) = &mut adapter
            {
                adapter.end_process();
                sessions::warm_up(abilities, &mut |message, limit| adapter.call(message, limit));
            }
            let started = Instant::now();
            let mut ask = |message, limit| match &mut adapter {
                Some(adapter) => adapter.call(message, limit),
                None => Answer::Gone("the adapter was not started".to_owned()),
            };
            let record = sessions::run(case, version, abilities, &mut ask);
            let (elapsed, lost) =
                (started.elapsed(), adapter.as_ref().is_some_and(|adapter| adapter.given_up().is_some()));
            if self.recorder.keeps() {
                kept.push(Done::new(
                    &case.head.id(version),
                    Op::Drive,
                    case.head.sends.clone(),
                    elapsed,
                    lost,
                    &record,
                ));
            }
            let subject = case.head.subject(self.protocol, version, Op::Drive);
            (outcome_of(subject, name, sessions::judge(case, version, &record), self.plan.level, elapsed), lost)
        });
        self.recorder.repeated(Role::Client, name, kept);
        self.recorder.outcome(outcome);
    }
}
