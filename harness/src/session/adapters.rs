//! Starts and asks adapters, and runs the cases of codecs through them.

use super::{Candidate, Session, one_line, show_case};
use crate::codecs::judge::{self, Observation};
use crate::codecs::{Vector, reference};
use base::case::ids;
use base::parallel::in_parts;
use base::peer::{self, Adapter, Answer, Handshake, Launch};
use base::rows::{Done, Role};
use base::timeouts::REPLY;
use indicatif::ProgressBar;
use serde_json::Value as Json;
use std::time::{Duration, Instant};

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
            self.judge_vectors(base::rows::REFERENCE_CODEC, &handshake, cases, &mut ask, bar);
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
            let mut ask = |request| self.ask(name, &mut adapter, request, REPLY);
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

    pub(super) fn ask(&self, peer: &str, adapter: &mut Adapter, request: Json, deadline: Duration) -> Answer {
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
                let done = sends.map(|sends| Done::new(&case.id, op, sends, elapsed, false, &answer));
                let seen = Observation::from(answer);
                let outcome = judge::judge(case, op, &seen, peer, self.plan.level, elapsed);
                if let Some(mut done) = done {
                    done.set_outcome(&outcome);
                    self.recorder.case(Role::Codec, peer, done);
                }
                self.conclude(outcome);
                decoded = decoded.or(Some(seen));
            }
        }
    }
}
