//! Runs the session cases of a client. They wait most of the time, so many run side by side.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use codec::ApiVersion;
use indicatif::ProgressBar;

use super::{Session, one_line, show_case};
use crate::clients::sessions::{self, Abilities, SessionCase};
use crate::judge::outcome_of;
use crate::parallel::{cores, in_parts, locked};
use crate::peer::{Adapter, Answer, Launch};
use crate::rows::{Done, Op, Role, with_retries};

/// The most adapter processes. Each runs one case at a time.
const PROCESSES: usize = 20;
const WORTH_A_PROCESS: usize = 3;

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
        cases.sort_by_key(|(case, _)| !case.is_slow());
        let next = AtomicUsize::new(0);
        // Processes that all start at once would starve the first cases.
        let turns = Vec::from_iter((0..cores()).map(|_| Mutex::new(())));
        let given_up = in_parts(PROCESSES.min(cases.len().div_ceil(WORTH_A_PROCESS)), |part| -> anyhow::Result<_> {
            let turn = locked(&turns[part % turns.len()]);
            if self.stopped() || next.load(Ordering::Relaxed) >= cases.len() {
                return Ok(None);
            }
            let mut adapter = self.start(launch, Role::Client)?;
            sessions::warm_up(abilities, &mut |message, limit| adapter.call(message, limit));
            drop(turn);
            while !self.stopped()
                && let Some((case, version)) = cases.get(next.fetch_add(1, Ordering::Relaxed))
            {
                show_case(bar, name, &case.head.id(*version));
                self.judge_session(name, abilities, Some(&mut adapter), case, *version);
            }
            let given_up = adapter.given_up().map(one_line);
            adapter.stop();
            Ok(given_up)
        });
        Ok(given_up.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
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
        let mut kept = Vec::new();
        let outcome = with_retries(&mut || {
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
