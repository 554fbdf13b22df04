//! Learns which topics a broker lets the suite create. Hosted brokers fix the number of replicas, place them themselves, and
//! allow only some configs.
//!
//! The suite first asks for what suits its cases best. Only after a refusal does it try other forms, once for the whole run.

use std::collections::BTreeMap;
use std::time::Instant;

use codec::ErrorCode;
use messages::owned::create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig};

use super::LiveBroker;
use super::own_request::METADATA;
use crate::Consent;
use base::driver::{Error, admin, retrying};
use base::output::verbose;
use base::timeouts::FAILOVER;

/// The errors with which a broker refuses the form of a topic.
pub(super) const REFUSALS: [ErrorCode; 4] = [
    ErrorCode::POLICY_VIOLATION,
    ErrorCode::INVALID_CONFIG,
    ErrorCode::INVALID_REPLICATION_FACTOR,
    ErrorCode::INVALID_REPLICA_ASSIGNMENT,
];
/// The config that keeps the records of cases, whose timestamps are years old.
pub(super) const ENDLESS_RETENTION: (&str, &str) = ("retention.ms", "-1");
/// The replication factors to try. -1 is the broker's default (KIP-464).
const FACTORS: [i16; 3] = [1, -1, 3];

/// What a broker demands of new topics. The default demands nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Policy {
    /// The replication factor, if the broker refuses one replica.
    pub replicas: Option<i16>,
    /// Whether it refuses a list of nodes for a partition.
    pub refuses_assignments: bool,
    /// Whether it refuses a config that the suite sets as a precaution.
    pub refuses_precautions: bool,
}

impl LiveBroker<'_> {
    /// The policy, as far as it is known.
    pub(super) fn policy(&self) -> Policy {
        self.target.access.policy.get().copied().unwrap_or_default()
    }

    /// Finds the policy, unless another thread has.
    pub(super) fn learn_policy(&self) {
        if self.may(Consent::Writes) {
            self.target.access.policy.get_or_init(|| self.probe_policy().unwrap_or_default());
        }
    }

    fn probe_policy(&self) -> Option<Policy> {
        let prefix = self.target.scratch_prefix([0xff; 6]);
        let topic = |name: &str, replication_factor| CreatableTopic {
            name: format!("{prefix}-{name}"),
            num_partitions: 1,
            replication_factor,
            ..Default::default()
        };
        let mut candidates = FACTORS.into_iter().map(|factor| topic(&format!("factor{factor}"), factor));
        let plain = candidates.find(|topic| self.create_probe(topic).is_ok())?;
        let replicas = self.replicas_of(&plain.name);
        let precautions = self.lacks_of_plain_log(&plain.name).unwrap_or_default();
        self.delete_topics(&[plain.name]);
        let replicas = if plain.replication_factor > 0 { plain.replication_factor } else { replicas? };

        let configs = precautions.into_iter().chain([(ENDLESS_RETENTION.0.into(), ENDLESS_RETENTION.1.into())]);
        let configured = CreatableTopic { configs: as_configs(configs.collect()), ..topic("configs", replicas) };
        let broker_ids = Vec::from_iter(self.nodes().ok()?.near.iter().map(|node| node.id));
        let is_cluster = broker_ids.len() > 1;
        let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }];
        let assigned = CreatableTopic { num_partitions: -1, assignments, ..topic("assigned", -1) };
        let policy = Policy {
            replicas: (replicas != 1).then_some(replicas),
            refuses_assignments: is_cluster && self.refuses(&assigned),
            refuses_precautions: self.refuses(&configured),
        };
        verbose(format_args!("the broker's policy for topics: {policy:?}"));
        Some(policy)
    }

    /// The error is the code of a refusal, if there was one. What a probe shows holds for the whole run, so a slow
    /// broker gets a second request.
    fn create_probe(&self, topic: &CreatableTopic) -> Result<(), Option<ErrorCode>> {
        match self.ask_for_probe(topic) {
            Err(None | Some(ErrorCode::REQUEST_TIMED_OUT)) => match self.ask_for_probe(topic) {
                Err(Some(ErrorCode::TOPIC_ALREADY_EXISTS)) => Ok(()),
                again => again,
            },
            first => first,
        }
    }

    fn ask_for_probe(&self, topic: &CreatableTopic) -> Result<(), Option<ErrorCode>> {
        let mut code = None;
        let created = self.own(|broker| {
            self.at_controller(broker, |broker| admin::create_topic(broker, topic))
                .inspect_err(|error| code = error.code())
        });
        created.map(drop).map_err(|_| code)
    }

    fn refuses(&self, topic: &CreatableTopic) -> bool {
        let created = self.create_probe(topic);
        if created.is_ok() {
            self.delete_topics(std::slice::from_ref(&topic.name));
        }
        created.is_err_and(|code| code.is_some_and(|code| REFUSALS.contains(&code)))
    }

    /// Waits until Metadata lists a new topic, and returns the number of its replicas.
    fn replicas_of(&self, name: &str) -> Option<i16> {
        let count = self.own(|broker| {
            retrying(
                Instant::now() + FAILOVER,
                |error| matches!(error, Error::Lacking(..)),
                || {
                    let listed = admin::metadata(broker, Some(&[name]))?;
                    let partition = listed.topics.iter().flat_map(|topic| &topic.partitions).next();
                    Ok(partition.ok_or(Error::Lacking(METADATA, "lacks the new topic"))?.replica_nodes.len())
                },
            )
        });
        i16::try_from(count.ok()?).ok().filter(|count| *count > 0)
    }
}

pub(super) fn as_configs(configs: BTreeMap<String, String>) -> Vec<CreatableTopicConfig> {
    configs.into_iter().map(|(name, value)| CreatableTopicConfig { name, value: Some(value) }).collect()
}
