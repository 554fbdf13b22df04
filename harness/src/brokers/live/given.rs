//! The setup that a case's `given` describes: a scratch topic, its records, a group member.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use codec::{AbsentFields, ApiVersion, MessageKind, Value};
use serde_json::{Value as Json, json};

use super::LiveBroker;
use super::conversation::CaseRun;
use super::own_request::{
    Asked, CREATE_TOPICS, DESCRIBE_CONFIGS, FIND_COORDINATOR, HEARTBEAT, JOIN_GROUP, LIST_OFFSETS, PRODUCE, SYNC_GROUP,
};
use super::propagation::VISIBLE;
use super::retry::is_retriable;
use crate::api::Blocker;
use crate::brokers::judge::packed;
use crate::brokers::settings::{fit, place_on};
use crate::brokers::transcript::{FailedRequest, Why};
use crate::brokers::{
    Coordinated, GENERATION, GROUP, GUEST, MEMBER, OTHER_GROUP, OTHER_TRANSACTION, Step, TRANSACTION,
};
use crate::interrupt::interrupted;
use crate::peer::time_limit::pause;

/// The timeout for a broker's first group, for which the broker has to create its internal topic.
const COORDINATOR: Duration = Duration::from_secs(20);
const NOT_LEADER_OR_FOLLOWER: i64 = 6;
const TOPIC_ALREADY_EXISTS: i64 = 36;
const INVALID_CONFIG: i64 = 40;
const MEMBER_ID_REQUIRED: i64 = 79;
/// The key types of FindCoordinator.
const GROUP_KEY: i64 = 0;
const TRANSACTION_KEY: i64 = 1;
/// Error codes for a coordinator that is loading, unavailable or on another broker, and for a rebalancing group.
const NOT_YET: [i64; 4] = [14, 15, 16, 27];

/// A group member. Cases share it, because a group takes three seconds to form with a broker's default settings.
#[derive(Clone, Debug)]
pub(super) struct Member {
    group: String,
    id: String,
    generation: Json,
}

impl LiveBroker<'_> {
    /// Sends a request at the highest common version, and drops the fields that this version lacks.
    pub(super) fn ask_fitting(&self, api: &str, body: &Json) -> Result<Asked, FailedRequest> {
        let request = self.protocol.api(api, MessageKind::Request).zip(self.highest(api));
        let (request, version) = request.ok_or_else(|| FailedRequest::unsent(format!("{api} is not advertised")))?;
        let layout =
            self.protocol.layout(&request.name, version).map_err(|error| FailedRequest::unsent(error.to_string()))?;
        let body = packed(self.protocol, api, body.clone()).map_err(FailedRequest::unsent)?;
        let body = Value::from_json(&layout, &body, AbsentFields::Drop);
        self.ask_at(api, version, &body.map_err(|error| FailedRequest::unsent(error.to_string()))?.to_json())
    }

    /// Sends CreateTopics at the highest version whose response can be decoded, so that a fault in newer versions does
    /// not hide other faults. Also returns whether an earlier response was undecodable, in which case the topic may
    /// already exist.
    pub(super) fn ask_for_topic(&self, request: &Json) -> Result<(Asked, bool), FailedRequest> {
        let highest = self.creates_at.get().or_else(|| self.highest(CREATE_TOPICS));
        let version = highest.ok_or_else(|| FailedRequest::unsent(format!("{CREATE_TOPICS} is not advertised")))?;
        let failed = match self.ask_at(CREATE_TOPICS, version, request) {
            Err(failed) if failed.why == Why::Misread => failed,
            answered => return Ok((answered?, false)),
        };
        let lower = (0..version.0).rev().map(ApiVersion);
        for version in lower.filter(|version| self.advertised(CREATE_TOPICS).contains(*version)) {
            if let Ok(asked) = self.ask_at(CREATE_TOPICS, version, request) {
                self.creates_at.set(Some(version));
                return Ok((asked, true));
            }
        }
        Err(failed)
    }

    /// Returns the shared member, or creates one in a group whose name starts with `prefix`.
    fn member(&self, prefix: &str) -> Result<Member, FailedRequest> {
        let known = self.member.borrow().clone();
        if let Some(member) = known {
            let beat = json!({ "GroupId": member.group, "MemberId": member.id, "GenerationId": member.generation });
            if self.ask_fitting(HEARTBEAT, &beat)?.body["ErrorCode"] == 0 {
                return Ok(member);
            }
        }
        if let Some(failed) = self.no_member.get() {
            return Err(failed.clone());
        }
        let joined = self.join(prefix);
        match &joined {
            Ok(member) => drop(self.member.replace(Some(member.clone()))),
            // Cache the failure: joining can take seconds, and the next case would get the same undecodable response.
            Err(failed) if failed.why == Why::Misread => drop(self.no_member.set(failed.clone())),
            Err(_) => {}
        }
        joined
    }

    /// Finds a group id, or with key type 1 a transactional id, that starts with `prefix` and that this broker
    /// coordinates.
    fn coordinated(&self, prefix: &str, key_type: i64) -> Result<String, FailedRequest> {
        const TRIES: usize = 32;
        let own = self.nodes()?.own.clone().ok();
        let has_waited = self.no_coordinator.borrow().contains(&key_type);
        let deadline = Instant::now() + if has_waited { Duration::ZERO } else { COORDINATOR };
        for name in (0..TRIES).map(|number| format!("{prefix}-{number}")) {
            let coordinator = loop {
                let key = json!({ "Key": name, "CoordinatorKeys": [name], "KeyType": key_type });
                let found = self.ask_fitting(FIND_COORDINATOR, &key)?.body;
                let found = found.get("Coordinators").map_or(&found, |all| &all[0]);
                match found["ErrorCode"].as_i64().unwrap_or_default() {
                    0 => break found["NodeId"].as_i64(),
                    // The broker is still creating the coordinator's internal topic.
                    15 if Instant::now() < deadline && !interrupted() => pause(Duration::from_millis(50)),
                    error => {
                        self.no_coordinator.borrow_mut().extend((error == 15).then_some(key_type));
                        return Err(FailedRequest::by_error(FIND_COORDINATOR, error));
                    }
                }
            };
            if own.is_none() || coordinator == own {
                return Ok(name);
            }
        }
        Err(FailedRequest::unsent(format!("the broker does not coordinate any of the {TRIES} names tried")))
    }

    fn join(&self, prefix: &str) -> Result<Member, FailedRequest> {
        let group = &self.coordinated(prefix, GROUP_KEY)?;
        let deadline = Instant::now() + COORDINATOR;
        // Some brokers make a group wait for most of the session timeout.
        let mut join = json!({
            "GroupId": group, "SessionTimeoutMs": 15_000, "RebalanceTimeoutMs": 10_000, "MemberId": "",
            "ProtocolType": "consumer", "Protocols": [{ "Name": "range", "Metadata": { "hex": "000000000000ffffffff" } }],
        });
        fit(JOIN_GROUP, &mut join, &self.limits([JOIN_GROUP].into_iter()), &|_| false)
            .map_err(|unmet| FailedRequest::unsent(unmet.into()))?;
        let (joined, id) = loop {
            let joined = self.ask_fitting(JOIN_GROUP, &join)?.body;
            let id = joined["MemberId"].as_str().unwrap_or_default().to_owned();
            match joined["ErrorCode"].as_i64().unwrap_or_default() {
                0 => break (joined, id),
                // Retry with the id that the broker assigned (KIP-394).
                MEMBER_ID_REQUIRED if join["MemberId"] == "" => join["MemberId"] = id.into(),
                error if NOT_YET.contains(&error) && Instant::now() < deadline && !interrupted() => {
                    pause(Duration::from_millis(20));
                }
                error => return Err(FailedRequest::by_error(JOIN_GROUP, error)),
            }
        };
        let sync = json!({
            "GroupId": group, "GenerationId": joined["GenerationId"], "MemberId": id, "ProtocolType": "consumer",
            "ProtocolName": "range", "Assignments": [{ "MemberId": id, "Assignment": { "hex": "000000000000ffffffff" } }],
        });
        match self.ask_fitting(SYNC_GROUP, &sync)?.body["ErrorCode"].as_i64() {
            Some(0) => Ok(Member { group: group.to_owned(), id, generation: joined["GenerationId"].clone() }),
            error => Err(FailedRequest::by_error(SYNC_GROUP, error.unwrap_or_default())),
        }
    }

    /// Removes the shared member from its group and deletes the group.
    pub fn leave_group(&self) {
        if let Some(Member { group, id, .. }) =
            self.member.take().filter(|_| !self.is_gone() && self.given_up().is_none())
        {
            self.remove_member(&group, &id.into());
            self.delete_group(&group);
        }
    }
}

impl CaseRun<'_, '_> {
    /// Finds the group, the member and the transactional id that the case needs.
    pub(super) fn coordinate(&mut self) -> Result<(), FailedRequest> {
        let Coordinated { group, member, transaction } = self.case.coordinated;
        let prefix = self.transcript.variables.prefix.clone();
        let mut given = Vec::new();
        if self.case.guest.is_some() {
            given.extend(self.broker.target.access.guest().map(|guest| (GUEST, guest.user.clone().into())));
        }
        if member {
            let Member { group, id, generation } = self.broker.member(&format!("{prefix}-members"))?;
            given.extend([(GROUP, group.into()), (MEMBER, id.into()), (GENERATION, generation)]);
        } else if group {
            given.push((GROUP, self.broker.coordinated(&format!("{prefix}-group"), GROUP_KEY)?.into()));
        }
        if transaction {
            given.push((
                TRANSACTION,
                self.broker.coordinated(&format!("{prefix}-transaction"), TRANSACTION_KEY)?.into(),
            ));
        }
        for (name, key_type) in [(OTHER_GROUP, GROUP_KEY), (OTHER_TRANSACTION, TRANSACTION_KEY)] {
            if self.case.examples.contains_key(name) && self.case.uses(&format!("${name}")) {
                given.push((name, self.broker.coordinated(&format!("{prefix}-other"), key_type)?.into()));
            }
        }
        self.transcript.variables.kept.extend(given.into_iter().map(|(name, value)| (name.to_owned(), value)));
        Ok(())
    }

    /// Creates the scratch topic with these configs.
    pub(super) fn create_topic(&mut self, configs: &BTreeMap<String, String>) -> Result<(), FailedRequest> {
        let name = self.transcript.variables.topic();
        let steps = &self.case.steps;
        let needs_log = !self.case.records.is_empty() || steps.iter().any(|step| self.is_about_records(step));
        let (own, mut configs) = (configs, configs.clone());
        if needs_log {
            // The timestamps of our records are fixed, and years old.
            configs.entry("retention.ms".to_owned()).or_insert_with(|| "-1".to_owned());
            for (name, value) in self.broker.plain_log.get().into_iter().flatten() {
                configs.entry(name.clone()).or_insert_with(|| value.clone());
            }
        }
        let configs: Vec<Json> = configs.iter().map(|(name, value)| json!({ "Name": name, "Value": value })).collect();
        let topic =
            json!({ "Name": name, "NumPartitions": 1, "ReplicationFactor": 1, "Assignments": [], "Configs": configs });
        if needs_log || steps.iter().any(|step| Blocker::of(&step.api, NOT_LEADER_OR_FOLLOWER).is_some()) {
            let nodes = self.broker.nodes().ok().filter(|nodes| nodes.are_several);
            self.transcript.variables.leader = nodes.and_then(|nodes| nodes.own.clone().ok());
        }
        let mut request = json!({ "Topics": [topic], "timeoutMs": 5000 });
        if let Some(node) = self.transcript.variables.leader {
            place_on(node, &mut request);
        }
        let create = || -> Result<(i64, Option<String>), FailedRequest> {
            let (created, again) = self.broker.ask_for_topic(&request)?;
            let results = created.body["Topics"].as_array().into_iter().flatten();
            let result = results.into_iter().find(|result| result["Name"] == name);
            let id = result.and_then(|result| result["TopicId"].as_str().map(str::to_owned));
            let error = result.and_then(|result| result["ErrorCode"].as_i64());
            let error = error.ok_or_else(|| created.lacking(self.broker, "has no result for the topic"))?;
            Ok((if again && error == TOPIC_ALREADY_EXISTS { 0 } else { error }, id))
        };
        let (mut error, mut id) = create()?;
        if error == TOPIC_ALREADY_EXISTS {
            // An earlier run with the same seed was killed before it cleaned up.
            self.broker.delete_topic(&name);
            (error, id) = create()?;
        }
        if error != 0 {
            let failed = FailedRequest::by_error(CREATE_TOPICS, error);
            let is_of_config = error == INVALID_CONFIG && !own.is_empty();
            return Err(if is_of_config { FailedRequest { why: Why::Config, ..failed } } else { failed });
        }
        self.transcript.variables.topic_id = id;
        self.wait_for_topic()?;
        if needs_log {
            if self.broker.plain_log.get().is_none() {
                let missing = self.broker.plain_log.get_or_init(|| self.broker.lacks_of_plain_log(&name));
                if missing.keys().any(|config| !own.contains_key(config)) {
                    self.broker.delete_topic(&name);
                    return self.create_topic(own);
                }
            }
            self.wait_for_log()?;
        }
        Ok(())
    }

    /// Waits for the new topic, which may be reported as unknown for a few milliseconds.
    fn wait_for_topic(&self) -> Result<(), FailedRequest> {
        // Apache Kafka answers an empty list of keys with all configs.
        let (topic, keys) = (self.transcript.variables.topic(), ["cleanup.policy"]);
        let resource = json!({ "ResourceType": 2, "ResourceName": topic, "ConfigurationKeys": keys });
        self.wait_until_ready(DESCRIBE_CONFIGS, &json!({ "Resources": [resource] }), "/Results/0/ErrorCode")
    }

    /// Repeats a request until the error code at the JSON pointer `error` is 0, or the wait times out. The case does not
    /// need the response, so only one that belongs to no request is an error.
    fn wait_until_ready(&self, api: &str, request: &Json, error: &str) -> Result<(), FailedRequest> {
        let (mut propagation, slug) = (self.broker.propagation.borrow_mut(), &self.case.head.slug);
        let (began, timeout) = (Instant::now(), propagation.timeout(api, slug, self.version, VISIBLE));
        let mut waited = Duration::ZERO;
        loop {
            match self.broker.ask(api, request) {
                Ok(asked) if asked.body.pointer(error).is_none_or(|code| code != 0) => {}
                Err(failed) if failed.why == Why::OtherId => return Err(failed),
                // The cases of the API report a response that never decodes, but not one that fails only now and then.
                Err(failed) if failed.why == Why::Misread && self.broker.ask(api, request).is_ok() => {
                    return Err(failed);
                }
                _ => break,
            }
            waited = began.elapsed();
            if waited >= timeout || interrupted() {
                propagation.miss(api, slug, self.version);
                return Ok(());
            }
            // Frequent polling slows down a broker that is already busy.
            pause((waited / 2).clamp(Duration::from_millis(3), Duration::from_millis(50)));
        }
        propagation.see(api, waited);
        Ok(())
    }

    /// Whether a step writes or reads records, or asks about them.
    fn is_about_records(&self, step: &Step) -> bool {
        let message = |kind| self.broker.protocol.api(&step.api, kind);
        let mut messages = [MessageKind::Request, MessageKind::Response].into_iter().filter_map(message);
        step.api == LIST_OFFSETS || messages.any(|spec| records::are_in(spec))
    }

    /// Waits for the new topic's leader, which may reject reads and writes for a few milliseconds.
    fn wait_for_log(&self) -> Result<(), FailedRequest> {
        let partition = json!({ "PartitionIndex": 0, "Timestamp": -1 });
        let topic = json!({ "Name": self.transcript.variables.topic(), "Partitions": [partition] });
        self.wait_until_ready(
            LIST_OFFSETS,
            &json!({ "ReplicaId": -1, "Topics": [topic] }),
            "/Topics/0/Partitions/0/ErrorCode",
        )
    }

    /// Writes the case's records to its topic, one request per batch.
    pub(super) fn produce(&self) -> Result<(), FailedRequest> {
        let variables = &self.transcript.variables;
        for batch in &self.case.records {
            let partition = json!({ "Index": 0, "Records": [variables.value(batch)] });
            let topic = json!({ "Name": variables.topic(), "TopicId": variables.text("$topic_id"), "PartitionData": [partition] });
            let request = json!({ "Acks": -1, "TimeoutMs": 5000, "TopicData": [topic] });
            let began = Instant::now();
            loop {
                let produced = self.broker.ask_fitting(PRODUCE, &request)?;
                match produced.body["Responses"][0]["PartitionResponses"][0]["ErrorCode"].as_i64() {
                    Some(0) => break,
                    Some(error)
                        if is_retriable(PRODUCE, error)
                            && self.broker.waits_out(PRODUCE, error, began)
                            && !interrupted() =>
                    {
                        pause(Duration::from_millis(20));
                    }
                    Some(error) => return Err(FailedRequest::by_error(PRODUCE, error)),
                    None => return Err(produced.lacking(self.broker, "has no result for the partition")),
                }
            }
        }
        Ok(())
    }
}
