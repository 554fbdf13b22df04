//! Runs the single calls of a client, beside its sessions. They wait most of the time, so many run side by side.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Instant;

use anyhow::Context as _;
use codec::ApiVersion;
use indicatif::ProgressBar;

use super::crew::Crew;
use super::{Candidate, Session, show_case};
use base::judge::outcome_of;
use base::parallel::{beside, locked};
use base::peer::{Adapter, Launch};
use base::profile::Edition;
use base::rows::attempts::{self, Attempt, RepeatTime};
use base::rows::{Done, Op, Role};
use clients::calls::{Client, ClientCase, Record};
use clients::sessions::Abilities;

/// How many processes work on single calls, whatever the load.
const CALL_JOBS: usize = 4;

/// The selected checks that do not run. A profile has each of these, and is incomplete without its outcome.
fn owed_to_profiles<'c>(
    mut selected: Vec<(&'c ClientCase, ApiVersion)>,
    running: &[(&ClientCase, ApiVersion)],
) -> Vec<(&'c ClientCase, ApiVersion)> {
    let mut owed = BTreeSet::from_iter(Edition::all().iter().flat_map(|edition| edition.ids(Role::Client)));
    for (case, version) in running {
        owed.remove(&*case.head.id(*version));
    }
    selected.retain(|(case, version)| owed.contains(&*case.head.id(*version)));
    selected
}

impl Session<'_> {
    pub(super) fn client_cases(&self) -> impl Iterator<Item = (&ClientCase, ApiVersion)> {
        let cases =
            self.cases.clients.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
        cases.filter(|(case, version)| self.selected.contains(&case.head.id(*version)))
    }

    /// Runs the cases of single calls beside those of sessions. Returns the reason if the suite gave up.
    pub(super) fn judge_client(
        &self,
        candidate: &Candidate,
        launch: Launch,
        bar: &ProgressBar,
    ) -> anyhow::Result<Option<String>> {
        let (name, first) = (&candidate.name(), self.start(&launch, Role::Client)?);
        let abilities = Abilities::of(&first);
        clients::calls::check_operations(self.protocol, &first.handshake().operations).context("meeting the client")?;
        let (calls, sessions) = beside(
            || self.judge_calls(name, &launch, first, bar),
            || self.judge_sessions(name, &launch, &abilities, bar),
        );
        Ok(calls?.or(sessions?))
    }

    /// Detects a client's versions, and runs the cases in several adapter processes, since most of the time is spent waiting.
    fn judge_calls(
        &self,
        name: &str,
        launch: &Launch,
        mut first: Adapter,
        bar: &ProgressBar,
    ) -> anyhow::Result<Option<String>> {
        let selected: Vec<(&ClientCase, ApiVersion)> = self.client_cases().collect();
        if selected.is_empty() {
            first.stop();
            return Ok(None);
        }
        bar.set_message(format!("meeting {name}"));
        let operations = first.handshake().operations.clone();
        let mut drive = |message, limit| self.ask(name, &mut first, message, limit);
        let client = Client::meet(self.protocol, name, &operations, &mut drive).context("meeting the client")?;
        let mut cases = client.checks(self.protocol, selected.clone(), &mut drive);
        let time = RepeatTime::for_jobs(CALL_JOBS);
        for (case, version) in owed_to_profiles(selected, &cases) {
            self.judge_client_case(name, case, version, &time, &mut || (client.passed_over((case, version)), false));
        }
        // A hang holds up all other calls for a while, so hangs cost least if they come together.
        cases.sort_by_key(|(case, _)| !case.may_lack_a_result());
        bar.set_length((cases.len() + self.session_cases().count()) as u64);
        let first = Mutex::new(Some(first));
        let start = || {
            let met = locked(&first).take();
            met.map_or_else(|| self.start(launch, Role::Client), Ok)
        };
        let cases = Mutex::new(cases.into());
        Crew { cases: &cases, steady: CALL_JOBS, worth_a_process: 30 }.work(self, start, |adapter, (case, version)| {
            show_case(bar, name, &case.head.id(version));
            self.judge_client_case(name, case, version, &time, &mut || {
                let mut drive = |message, limit| self.ask(name, adapter, message, limit);
                let record = clients::calls::run(self.protocol, case, version, &client, &mut drive);
                (record, adapter.given_up().is_some())
            });
        })
    }

    /// `run` makes one attempt, and also returns whether the client is lost.
    fn judge_client_case(
        &self,
        name: &str,
        case: &ClientCase,
        version: ApiVersion,
        time: &RepeatTime,
        run: &mut dyn FnMut() -> (Record, bool),
    ) {
        let mut kept = Vec::new();
        let mut judge = || {
            let started = Instant::now();
            let (record, lost) = self.waits.during(name, case.head.id(version), &mut *run);
            let elapsed = started.elapsed();
            if self.recorder.keeps() {
                let (id, sends) = (case.head.id(version), case.head.sends.clone());
                kept.push(Done::new(&id, Op::Drive, sends, elapsed, lost, &record));
            }
            let judgement = clients::calls::judge(self.protocol, case, version, &record);
            let subject = case.head.subject(self.protocol, version, Op::Drive);
            (outcome_of(subject, name, judgement, self.plan.level, elapsed), lost)
        };
        let mut all = Vec::new();
        let outcome = attempts::run(&mut all, time, &mut |ran| Attempt::make(ran, &mut judge));
        self.recorder.repeated(Role::Client, name, attempts::recorded(&all, kept));
        self.conclude(outcome);
    }
}
