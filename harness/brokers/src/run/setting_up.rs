//! What the settings of a case need before its first step: neighbours, deleted records, a producer, an earlier topic.

use std::cell::RefCell;
use std::collections::BTreeMap;

use codec::{ApiVersion, Protocol};
use serde_json::{Value as Json, json};

use super::conversation::CaseRun;
use super::own_request::FETCH;
use crate::case::GROUP;
use crate::stage::{FAR, FurtherTopic, Named, OffsetMap, Setting, Stage, TopicName, Turn};
use crate::transcript::FailedRequest;
use base::driver::group::Member;
use base::driver::producer::Producer;
use base::driver::{Answered, CallError, Caller, Error, Outgoing, Partition, Route, admin};

/// Passes the driver's requests through the stage of a case.
pub(super) struct Staged<'s> {
    pub protocol: &'s Protocol,
    pub stage: &'s RefCell<Stage>,
    pub turn: Turn,
    pub broker: &'s mut dyn Caller,
}

impl Caller for Staged<'_> {
    fn send(&mut self, to: &Route, request: &Outgoing) -> Result<Answered, CallError> {
        let (protocol, stage, turn) = (self.protocol, self.stage, self.turn);
        let encode = |version: ApiVersion| {
            let body = (request.encode)(version)?;
            Ok(stage.borrow_mut().request(protocol, Named { api: request.api, version }, turn, &body).unwrap_or(body))
        };
        let Answered { version, body } = self.broker.send(to, &Outgoing { encode: &encode, ..request.clone() })?;
        let heard = stage.borrow_mut().response(protocol, Named { api: request.api, version }, &body);
        Ok(Answered { version, body: heard.map_or(body, |heard| heard.body) })
    }

    fn reroute(&mut self) {
        self.broker.reroute();
    }
}

impl CaseRun<'_, '_> {
    /// Does the part of the setup that belongs to a setting, if the case has that. A failure counts as a refusal of the setting.
    fn prepare_for(
        &mut self,
        setting: Setting,
        work: impl FnOnce(&mut Self) -> Result<(), FailedRequest>,
    ) -> Result<(), FailedRequest> {
        if !self.stage.get_mut().has(setting) {
            return Ok(());
        }
        work(self).inspect_err(|_| self.broker.quirks.settings.note_refusal(setting))
    }

    /// Prepares the new scratch topic, which has these configs.
    pub(super) fn prepare_topic(&mut self, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        self.name_topic();
        let mut producer = None;
        self.prepare_for(Setting::Idempotent, |run| {
            let started = run.patiently(|broker| Producer::start(broker, None))?;
            producer = Some(started.identity.ok_or_else(|| FailedRequest::unsent("no producer id".to_owned()))?);
            Ok(())
        })?;
        let start_producer = |run: &mut Self| producer.inspect(|(id, epoch)| run.stage.get_mut().write_as(*id, *epoch));
        start_producer(self);
        self.prepare_for(Setting::Reused, |run| run.use_and_recreate_topic(configs))?;
        start_producer(self);
        self.prepare_for(Setting::Far, Self::move_start)?;
        let topics = FurtherTopic::all(&self.stage.get_mut().settings);
        topics.iter().try_for_each(|topic| self.prepare_for(topic.setting, |run| run.add_topic(topic, configs)))
    }

    fn name_topic(&mut self) {
        let variables = &self.transcript.variables;
        let id = variables.topic_id.clone().filter(|_| variables.has_topic_id());
        self.stage.get_mut().topic = TopicName { name: variables.topic(), id };
    }

    fn patiently<T>(&self, work: impl Fn(&mut dyn Caller) -> Result<T, Error>) -> Result<T, FailedRequest> {
        self.broker.patiently(|error| error.code().is_some_and(|code| code.is_retriable()), work)
    }

    /// The partition on the broker that stands for the case's.
    pub(super) fn staged_partition(&self) -> Partition {
        Partition { index: self.stage.borrow().index_of(0), ..self.partition() }
    }

    fn use_and_recreate_topic(&mut self, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        let (name, partition) = (self.transcript.variables.topic(), self.staged_partition());
        if self.case.needs_log() {
            for (number, count) in [2, 1].into_iter().enumerate() {
                self.write(&partition, &records(count, "earlier"), Some(Turn::Setup(usize::MAX - number)))?;
            }
        }
        self.broker.request_deletion(std::slice::from_ref(&name))?;
        if !self.await_deletion(&name) {
            return Err(FailedRequest::unsent("the deleted topic stays".to_owned()));
        }
        self.create_topic(configs)?;
        self.name_topic();
        Ok(())
    }

    /// Lets an earlier group of the case's name commit an offset, and deletes that group.
    pub(super) fn prepare_group(&mut self) -> Result<(), FailedRequest> {
        let group = self.transcript.variables.kept.get(GROUP).and_then(Json::as_str).map(str::to_owned);
        let Some(group) = group.filter(|_| !self.case.coordinated.member) else { return Ok(()) };
        self.prepare_for(Setting::Reused, |run| {
            let mut outsider = Member::new(&group, Vec::new());
            outsider.generation = -1;
            run.patiently(|broker| outsider.commit(broker, &[(&run.staged_partition(), 77)]))?;
            run.patiently(|broker| admin::delete_group(broker, &group))
        })
    }

    fn move_start(&mut self) -> Result<(), FailedRequest> {
        let partition = self.staged_partition();
        // They are older than any record of a case.
        let old = |count: i64| json!({ "Records": vec![json!({ "Key": "", "Timestamp": 1 }); count as usize] });
        for count in [FAR - 4, 4] {
            self.write(&partition, &old(count), None)?;
        }
        self.patiently(|broker| admin::delete_records(broker, &partition, FAR))?;
        self.stage.get_mut().offsets.insert(0, OffsetMap::starting_at(FAR));
        Ok(())
    }

    fn add_topic(&mut self, topic: &FurtherTopic, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        let name = format!("{}-{}", self.transcript.variables.prefix, topic.name);
        self.created.note_neighbour(&name);
        // The configs of the case may refuse other records than its own.
        let configs = if topic.setting.loads() { &BTreeMap::new() } else { configs };
        let topic_id = self.request_topic(&name, topic.partitions, configs, true)?;
        self.gather(&name).map_err(|why| FailedRequest::unsent(why.to_string()))?;
        if topic.setting == Setting::Busy {
            self.fill(Setting::Busy, &self.partition(), &records(3, "neighbour"))?;
        }
        for index in 0..topic.partitions {
            let partition = Partition { topic: name.clone(), topic_id, index };
            // The offsets of all partitions differ, and one has a full batch.
            let batch = match topic.setting {
                Setting::Busy => records(100, &"n".repeat(160)),
                _ => records(self.further.len() + 4, "neighbour"),
            };
            self.fill(topic.setting, &partition, &batch)?;
            self.further.push((topic.setting, partition));
        }
        if !topic.setting.loads() {
            let id = (topic_id != [0; 16]).then(|| codec::uuid_text(&topic_id));
            self.stage.get_mut().add_neighbours(topic.setting, &TopicName { name, id }, topic.partitions);
        }
        Ok(())
    }

    fn fill(&self, setting: Setting, partition: &Partition, batch: &Json) -> Result<(), FailedRequest> {
        self.wait_for_partition(partition)?;
        // This write shows whether a quota throttles the suite. Those with `Acks` 0 could not.
        if self.case.needs_log() || setting.loads() { self.write(partition, batch, None) } else { Ok(()) }
    }

    pub(super) fn end_session(&self) {
        if let Some((version, body)) = self.stage.borrow().end_of_session() {
            let _ = self.broker.answer_at(FETCH, version, &body);
        }
    }
}

pub(super) fn records(count: usize, value: &str) -> Json {
    json!({ "Records": Vec::from_iter((0..count).map(|key| json!({ "Key": key.to_string(), "Value": value }))) })
}
