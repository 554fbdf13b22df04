//! Runs the cases of codecs and clients, which the suite reaches through an adapter.

use super::crew::Crew;
use super::{Candidate, Session, one_line, show_case};
use crate::case::ids;
use crate::clients::sessions::Abilities;
use crate::clients::{self, Client, ClientCase};
use crate::codecs::judge::{self, Observation};
use crate::codecs::{Vector, reference};
use crate::judge::outcome_of;
use crate::parallel::{beside, in_parts, locked};
use crate::peer::{self, Adapter, Answer, Handshake, Launch};
use crate::rows::{Done, Op, Role, with_retries};
use anyhow::Context as _;
use indicatif::ProgressBar;
use serde_json::Value as Json;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// The timeout of one codec case.
const CASE_DEADLINE: Duration = Duration::from_secs(5);

impl Session<'_> {
    pub(super) fn vectors(&self) -> impl Iterator<Item = &Vector> {
        self.cases.vectors.cases.iter().filter(|case| self.selected.contains(&case.id))
    }

    pub(super) fn judge_reference(&self, bar: &ProgressBar, cores: usize) {
        let handshake = match Handshake::read(reference::handshake(self.protocol)) {
            Ok(handshake) => handshake,
            Err(error) => unreachable!("our own handshake is right: {error}"),
        };
        in_parts(cores, |part| {
            let mut ask = |request: Json| Answer::Line(reference::answer(self.protocol, &request));
            let cases = self.vectors().skip(part).step_by(cores);
            self.judge_vectors(reference::NAME, &handshake, cases, &mut ask, bar);
        });
    }

    /// Judges a codec in up to `processes` adapter processes, which share the
    /// cases. Returns the reason if the suite gave up.
    pub(super) fn judge_codec(
        &self,
        candidate: &Candidate,
        launch: Launch,
        bar: &ProgressBar,
        processes: usize,
    ) -> anyhow::Result<Option<String>> {
        const WORTH_A_PROCESS: usize = 1_000;
        let processes = processes.min(1 + self.vectors().count() / WORTH_A_PROCESS);
        let name = &candidate.name();
        let given_up = in_parts(processes, |part| -> anyhow::Result<Option<String>> {
            let mut adapter = self.start(&launch, Role::Codec)?;
            let handshake = adapter.handshake().clone();
            let cases = self.vectors().skip(part).step_by(processes);
            let mut ask = |request| self.ask(name, &mut adapter, request, CASE_DEADLINE);
            self.judge_vectors(name, &handshake, cases, &mut ask, bar);
            let given_up = adapter.given_up().map(one_line);
            adapter.stop();
            Ok(given_up)
        });
        Ok(given_up.into_iter().collect::<anyhow::Result<Vec<_>>>()?.into_iter().flatten().next())
    }

    pub(super) fn start(&self, launch: &Launch, role: Role) -> anyhow::Result<Adapter> {
        let mut adapter = Adapter::start(launch.clone())?;
        peer::check_adapter(self.protocol, &mut adapter)?;
        adapter.limit(self.time_limit(role));
        Ok(adapter)
    }

    fn ask(&self, peer: &str, adapter: &mut Adapter, request: Json, deadline: Duration) -> Answer {
        let before = adapter.waits();
        let answer = adapter.ask(request, deadline);
        self.warn_of_waits(peer, before, adapter.waits());
        answer
    }

    fn judge_vectors<'v>(
        &self,
        peer: &str,
        handshake: &Handshake,
        cases: impl Iterator<Item = &'v Vector>,
        ask: &mut dyn FnMut(Json) -> Answer,
        bar: &ProgressBar,
    ) {
        for case in cases {
            show_case(bar, peer, &case.id);
            let mut decoded = None;
            for &op in judge::operations(case) {
                if self.stopped() {
                    return;
                }
                if !judge::is_asked(case, op, decoded.as_ref()) {
                    continue;
                }
                let started = Instant::now();
                let request = judge::request(case, op);
                let sends = self.recorder.keeps().then(|| ids::hash(request.clone()));
                let answer = if judge::declared(case, op, handshake) {
                    Ok(ask(request))
                } else {
                    Err(format!("{peer} does not have {} version {}", case.spec.name, case.version))
                };
                let elapsed = started.elapsed();
                if let Some(sends) = sends {
                    self.recorder.case(Role::Codec, peer, Done::new(&case.id, op, sends, elapsed, false, &answer));
                }
                let seen = Observation::from(answer);
                self.recorder.outcome(judge::judge(case, op, &seen, peer, self.plan.level, elapsed));
                decoded = decoded.or(Some(seen));
            }
        }
    }

    pub(super) fn client_cases(&self) -> impl Iterator<Item = (&ClientCase, codec::ApiVersion)> {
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
        let consume = first.handshake().operations.get("consume").cloned().unwrap_or_default();
        let abilities = Abilities { features: first.features().clone(), consume };
        clients::check_operations(self.protocol, &first.handshake().operations).context("meeting the client")?;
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
        let cases: Vec<(&ClientCase, codec::ApiVersion)> = self.client_cases().collect();
        if cases.is_empty() {
            first.stop();
            return Ok(None);
        }
        bar.set_message(format!("meeting {name}"));
        let operations = first.handshake().operations.clone();
        let mut drive = |message, limit| self.ask(name, &mut first, message, limit);
        let client = Client::meet(self.protocol, name, &operations, &mut drive).context("meeting the client")?;
        let mut cases = client.checks(self.protocol, cases, &mut drive);
        // A hang holds up all other calls for a while, so hangs cost least if they come together.
        cases.sort_by_key(|(case, _)| !case.may_lack_a_result());
        bar.set_length((cases.len() + self.session_cases().count()) as u64);
        let first = Mutex::new(Some(first));
        let start = || {
            let met = locked(&first).take();
            met.map_or_else(|| self.start(launch, Role::Client), Ok)
        };
        Crew { cases: &cases, steady: 4, worth_a_process: 30 }.work(self, start, |adapter, (case, version)| {
            show_case(bar, name, &case.head.id(*version));
            self.judge_client_case(&client, adapter, case, *version);
        })
    }

    fn judge_client_case(&self, client: &Client, adapter: &mut Adapter, case: &ClientCase, version: codec::ApiVersion) {
        let name = &client.name;
        let mut kept = Vec::new();
        let outcome = with_retries(&mut || {
            let started = Instant::now();
            let mut drive = |message, limit| self.ask(name, adapter, message, limit);
            let record = clients::run(self.protocol, case, version, client, &mut drive);
            let (elapsed, lost) = (started.elapsed(), adapter.given_up().is_some());
            if self.recorder.keeps() {
                let (id, sends) = (case.head.id(version), case.head.sends.clone());
                kept.push(Done::new(&id, Op::Drive, sends, elapsed, lost, &record));
            }
            let judgement = clients::judge(self.protocol, case, version, &record);
            let subject = case.head.subject(self.protocol, version, Op::Drive);
            (outcome_of(subject, name, judgement, self.plan.level, elapsed), lost)
        });
        self.recorder.repeated(Role::Client, name, kept);
        self.recorder.outcome(outcome);
    }
}
