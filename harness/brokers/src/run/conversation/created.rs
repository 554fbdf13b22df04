//! What one attempt at a case has created or changed on the broker, and must remove.

use super::CaseRun;
use crate::judge::packed;
use crate::run::journal::{Change, Journal};
use crate::run::owner_configs::altered;
use crate::{Send, StepVersion};

/// Each thing is noted before its request goes out, because a request without a response may have an effect.
#[derive(Default)]
pub(crate) struct Created {
    has_topic: bool,
    /// The topics that settings have added.
    neighbours: Vec<String>,
    has_sent_steps: bool,
    /// The configs of an external broker that the case may change.
    changes: Vec<Change>,
}

impl Created {
    pub(in crate::run) fn note_topic(&mut self) {
        self.has_topic = true;
    }

    pub(in crate::run) fn note_neighbour(&mut self, name: &str) {
        self.neighbours.push(name.to_owned());
    }

    pub(in crate::run) fn forget_topics(&mut self) {
        (self.has_topic, self.neighbours) = (false, Vec::new());
    }

    /// From now on, the cleanup runs the case's `finally`.
    pub fn note_steps(&mut self) {
        self.has_sent_steps = true;
    }

    pub(in crate::run) fn note_changes(&mut self, changes: Vec<Change>) {
        self.changes = changes;
    }

    pub(in crate::run) fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Leaves the changed configs to the end of the run, because the broker is gone.
    pub(in crate::run) fn leave_to(&mut self, journal: &Journal) {
        journal.unconfirmed.borrow_mut().append(&mut self.changes);
    }

    /// Uses new connections, because those of the case may be closed or out of sync.
    pub(in crate::run) fn remove(&self, run: &CaseRun) {
        run.end_session();
        run.remove_stray_members();
        for step in run.final_steps().filter(|_| self.has_sent_steps) {
            if let Some(names) = run.topics_deleted_by(step) {
                run.broker.delete_topics(&names);
                continue;
            }
            // On an external broker, `set_back` restores exactly what the case changed.
            if run.alters_external_broker() && matches!(&step.send, Send::Value(body) if altered(body).next().is_some())
            {
                continue;
            }
            let version = match step.version {
                StepVersion::Exact(named) => Some(run.negotiated(step, named)),
                StepVersion::Case => Some(run.real_version()),
                StepVersion::Max => run.broker.highest(&step.api),
            };
            if let (Some(version), Send::Value(json)) = (version, &step.send) {
                let body = packed(run.broker.protocol, &step.api, run.transcript.variables.value(json));
                let _ = body.map(|body| run.broker.answer_at(&step.api, version, &body));
            }
        }
        if !self.changes.is_empty() {
            run.broker.set_back(&self.changes);
        }
        if run.case.coordinated.transaction {
            run.broker.traces.used_topics.note_end_of_transaction();
        }
        if self.has_topic {
            run.broker.discard_topic(run.transcript.variables.topic());
            self.neighbours.iter().for_each(|name| run.broker.discard_topic(name.clone()));
        }
    }
}
