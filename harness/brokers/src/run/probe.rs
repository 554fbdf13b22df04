//! Reads back all that a case has written: its logs, and the offsets of its groups. The invariants judge the responses, so
//! nothing here expects a value. The setting `probed` does that after each change. Those that grow, and the checks that vary a
//! case, do it after the last step. Any case does it after a write that the broker should have refused.

use std::ops::ControlFlow;

use messages::owned::{Request as _, *};
use serde_json::Value as Json;

use super::conversation::CaseRun;
use super::setting_up::records;
use crate::case::{GROUP, OTHER_GROUP};
use crate::stage::Setting;
use crate::traffic::Purpose;
use crate::transcript::{FailedRequest, Stopped, Why};
use crate::{Send, Step};
use ::records::{Budget, OwnedBatch};
use base::api::{self, Access};
use base::driver::consumer::{Limits, MOST, fetch_encoded};
use base::driver::group::Member;
use base::driver::{Caller, Error, Partition, admin};

/// The most fetches for one log. A broker may return one batch at a time.
const MOST_FETCHES: usize = 64;

impl CaseRun<'_, '_> {
    /// Reads what the settings demand after the steps from `first` up to `end`. It breaks if the broker does not answer.
    pub(super) fn probe_after(&mut self, first: usize, end: usize) -> ControlFlow<()> {
        let is_last = end == self.case.steps.len();
        let is_varied = is_last && self.case.is_varied() && self.keeps_its_topic();
        let settings = &self.stage.get_mut().settings;
        let has_grown = is_last && settings.iter().any(|setting| setting.grows());
        let has_changed = settings.contains(&Setting::Probed) && self.case.steps[first..end].iter().any(changes_state);
        if !has_grown && !has_changed && !is_varied {
            return ControlFlow::Continue(());
        }
        let read = || self.broker.on_one_connection(|| self.read_back(has_grown));
        let Err(failed) = self.broker.staging.with_purpose(Purpose::After(end - 1), read) else {
            return ControlFlow::Continue(());
        };
        self.transcript.stopped = Some(Stopped::Unprepared(format!("in a read after step {end}"), failed));
        ControlFlow::Break(())
    }

    /// Reads all back after a step that has deviated. The case has its deviation, whether or not the broker answers.
    pub(super) fn probe_for_harm(&self) {
        if self.keeps_its_topic() {
            let read = || self.broker.on_one_connection(|| self.read_back(false));
            let _ = self.broker.staging.with_purpose(Purpose::After(self.transcript.steps.len() - 1), read);
        }
    }

    /// A probe of a deleted topic may create it again.
    fn keeps_its_topic(&self) -> bool {
        self.case.topic.is_some() && self.case.steps.iter().all(|step| step.api != DeleteTopicsRequest::API)
    }

    fn read_back(&self, has_grown: bool) -> Result<(), FailedRequest> {
        let own = self.probe(|broker| admin::partitions(broker, &[&self.transcript.variables.topic()]))?;
        let further = Vec::from_iter(self.further.iter().map(|(_, partition)| partition.clone()));
        if has_grown && self.case.needs_log() {
            // A consumer only notices a lost record when it gets a later one.
            for partition in &further {
                tolerate(self.write(partition, &records(1, "last"), None))?;
            }
        }
        for partition in own.into_iter().flatten().chain(further) {
            if self.case.needs_log() {
                self.read_log(&partition)?;
            }
            for group in self.groups_with_offsets() {
                self.probe(|broker| Member::new(group, Vec::new()).committed(broker, &partition))?;
            }
        }
        Ok(())
    }

    fn read_log(&self, partition: &Partition) -> Result<(), FailedRequest> {
        let start = self.probe(|broker| admin::start_offset(broker, partition))?.unwrap_or(0);
        self.probe(|broker| admin::end_offset(broker, partition))?;
        self.fetch_all(partition, start, false)?;
        if self.case.coordinated.transaction { self.fetch_all(partition, start, true) } else { Ok(()) }
    }

    fn fetch_all(&self, partition: &Partition, mut from: i64, read_committed: bool) -> Result<(), FailedRequest> {
        let limits = Limits { read_committed, bytes: MOST, wait_ms: 0 };
        for _ in 0..MOST_FETCHES {
            let Some(fetched) = self.probe(|broker| fetch_encoded(broker, partition, from, limits))? else { break };
            let batches = OwnedBatch::read_all(&fetched.batches, &mut Budget::default()).unwrap_or_default();
            match batches.last().map(OwnedBatch::next_offset) {
                Some(next) if from < next && Some(next) < fetched.high_watermark => from = next,
                _ => break,
            }
        }
        Ok(())
    }

    fn groups_with_offsets(&self) -> impl Iterator<Item = &str> {
        let is_commit = |step: &Step| [OffsetCommitRequest::API, TxnOffsetCommitRequest::API].contains(&&*step.api);
        let names = [GROUP, OTHER_GROUP].into_iter().filter(move |_| self.case.steps.iter().any(is_commit));
        let used = names.filter(|name| self.case.uses(&format!("${name}")));
        used.filter_map(|name| self.transcript.variables.kept.get(name).and_then(Json::as_str))
    }

    fn probe<T>(&self, ask: impl FnOnce(&mut dyn Caller) -> Result<T, Error>) -> Result<Option<T>, FailedRequest> {
        tolerate(self.broker.own(ask))
    }
}

/// Only a request without a response is a fault of a probe. An error code may be right, and the cases of an API judge the form
/// of its responses.
fn tolerate<T>(result: Result<T, FailedRequest>) -> Result<Option<T>, FailedRequest> {
    match result {
        Err(failed) if matches!(failed.why, Why::Silent | Why::Closed) => Err(failed),
        other => Ok(other.ok()),
    }
}

fn changes_state(step: &Step) -> bool {
    let Send::Value(body) = &step.send else { return false };
    api::named(&step.api).is_some_and(|api| api.access(Some(body)) != Access::Read)
}
