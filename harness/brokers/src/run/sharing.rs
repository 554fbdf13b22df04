//! Lets a check that only reads take over the scratch topics of the check before it.
//!
//! Only a check that passes hands its topics on. So the check after a deviation, such as a retry, starts with new ones.

use std::collections::BTreeSet;

use super::LiveBroker;
use super::conversation::CaseRun;
use super::own_request::CREATE_TOPICS;
use super::prepared::{Prepared, Recipe};

impl LiveBroker<'_> {
    /// Lets the checks in `work` share topics. None of these is left afterwards.
    pub fn sharing_topics<T>(&self, work: impl FnOnce() -> T) -> T {
        self.traces.shares_topics.set(true);
        let result = work();
        self.traces.shares_topics.set(false);
        self.discard_prepared(self.traces.prepared.take());
        result
    }

    fn discard_prepared(&self, prepared: Option<Prepared>) {
        let Some(Prepared { topics, .. }) = prepared.filter(|_| !self.is_gone()) else { return };
        self.cleaning_up(|| topics.into_iter().for_each(|name| self.discard_topic(name)));
        if self.most_topics.get().is_some() {
            self.delete_used_topics();
        }
    }
}

impl CaseRun<'_, '_> {
    fn recipe(&self) -> Option<Recipe> {
        let (broker, case, variables) = (self.broker, self.case, &self.transcript.variables);
        // The number of partitions of a topic that is created on demand does not suit each case.
        let may_share = broker.traces.shares_topics.get() && broker.highest(CREATE_TOPICS).is_some();
        let own = case.topic.as_ref().filter(|_| may_share && case.only_reads())?;
        Some(Recipe {
            settings: self.stage.borrow().settings.clone(),
            configs: self.topic_configs(own),
            records: case.records.clone(),
            needs_log: case.needs_log(),
            needs_leader: self.needs_leader(),
            needs_first_epoch: self.needs_first_epoch(),
            replicas: variables.replicas,
            shift: variables.time_shift.and(case.shift_to(0)),
        })
    }

    /// Takes over the topics that an earlier check has left, or deletes them if they do not fit.
    pub(super) fn inherit_topics(&mut self) {
        let Some(prepared) = self.broker.traces.prepared.take() else { return };
        if self.recipe().as_ref() != Some(&prepared.recipe) {
            return self.broker.discard_prepared(Some(prepared));
        }
        let (own, earlier) = (&mut self.transcript.variables, prepared.variables.clone());
        (own.prefix, own.topic_id, own.time_shift) = (earlier.prefix, earlier.topic_id, earlier.time_shift);
        (own.leader, own.followers) = (earlier.leader, earlier.followers);
        self.stage.replace(prepared.stage.clone());
        self.further.clone_from(&prepared.further);
        self.broker.staging.tape.replace(prepared.tape.clone());
        self.created.note_topic();
        self.further_topics().iter().for_each(|name| self.created.note_neighbour(name));
        self.prepared = Some(prepared);
    }

    /// Notes the state after the setup of its topics, if another check can start from there.
    pub(super) fn note_prepared(&mut self) {
        self.prepared = self.recipe().map(|recipe| Prepared {
            recipe,
            topics: Vec::from_iter(self.further_topics().into_iter().chain([self.transcript.variables.topic()])),
            variables: self.transcript.variables.clone(),
            stage: self.stage.borrow().clone(),
            further: self.further.clone(),
            tape: self.broker.staging.tape.borrow().clone(),
        });
    }

    /// Leaves its topics to the next check, in place of the cleanup.
    pub(super) fn hand_topics_on(&mut self) {
        if let Some(prepared) = self.prepared.take() {
            self.created.forget_topics();
            self.broker.traces.prepared.replace(Some(prepared));
        }
    }

    fn further_topics(&self) -> BTreeSet<String> {
        self.further.iter().map(|(_, partition)| partition.topic.clone()).collect()
    }
}
