//! Gets a scratch topic from a broker that has no CreateTopics, but creates a topic when Metadata asks for it.

use std::collections::BTreeMap;
use std::time::Instant;

use codec::ErrorCode;
use messages::owned::*;
use serde_json::Value as Json;

use super::conversation::CaseRun;
use super::settings::TOPIC;
use crate::transcript::{Stopped, Why};
use crate::{Send, Step};
use base::driver::{Error, admin, retrying};
use base::rows::Verdict;
use base::timeouts::VISIBLE;

/// The APIs whose responses depend on how many partitions a topic has.
const COUNT_PARTITIONS: [&str; 6] = [
    MetadataRequest::API,
    DescribeTopicPartitionsRequest::API,
    CreatePartitionsRequest::API,
    ConsumerGroupHeartbeatRequest::API,
    ShareGroupHeartbeatRequest::API,
    StreamsGroupHeartbeatRequest::API,
];

impl CaseRun<'_, '_> {
    /// Lets the broker create the scratch topic, and then sets its configs.
    pub(super) fn create_on_demand(&mut self, own: &BTreeMap<String, String>) -> Result<(), Stopped> {
        let (broker, name) = (self.broker, self.transcript.variables.topic());
        let skipped = |why: &str| Stopped::Unasked(Verdict::Unsupported, format!("the case needs CreateTopics: {why}"));
        let unprepared = |failed| Stopped::Unprepared("the scratch topic could not be created".to_owned(), failed);
        let is_not_yet = |error: &Error| {
            matches!(error.code(), Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::LEADER_NOT_AVAILABLE))
        };
        // Without DeleteTopics each topic stays, so create none that the case cannot use.
        if !own.is_empty() && broker.highest(IncrementalAlterConfigsRequest::API).is_none() {
            return Err(skipped("nothing else can set the configs of its topic"));
        }
        let obstacle = |count: usize| match count {
            0 => Some(skipped("the broker creates no topic on demand")),
            _ if self.case.steps.iter().any(|step| minds(step, count)) => {
                Some(skipped(&format!("a topic that is created on demand has {count} partitions, not one")))
            }
            _ => None,
        };
        broker.quirks.topics.partitions_on_demand().and_then(obstacle).map_or(Ok(()), Err)?;
        let demanded = broker.own(|broker| {
            match retrying(Instant::now() + VISIBLE, is_not_yet, || admin::demand_topic(broker, &name)) {
                Err(error) if is_not_yet(&error) => Ok(Vec::new()),
                demanded => demanded,
            }
        });
        let partitions = demanded.map_err(unprepared)?;
        broker.quirks.topics.note_created_on_demand(partitions.len());
        obstacle(partitions.len()).map_or(Ok(()), Err)?;
        let id = partitions.first().map(|partition| partition.topic_id).filter(|id| *id != [0; 16]);
        self.transcript.variables.topic_id = id.map(|id| codec::uuid_text(&id));
        if self.case.needs_log() {
            broker.learn_plain_log(&name);
        }
        for (config, value) in
            self.topic_configs(own).iter().filter(|_| broker.highest(IncrementalAlterConfigsRequest::API).is_some())
        {
            let set = broker.own(|broker| admin::set_config(broker, (TOPIC, &name), config, Some(value)));
            match set {
                Err(failed) if !matches!(failed.why, Why::Error(_)) => return Err(unprepared(failed)),
                Err(_) if own.contains_key(config) => {
                    return Err(skipped(&format!("the broker does not alter {config}")));
                }
                Err(_) => {}
                Ok(()) => self.wait_for_config(config, value).map_err(unprepared)?,
            }
        }
        if self.case.needs_log() { self.wait_for_log().map_err(unprepared) } else { Ok(()) }
    }
}

/// Whether a step relies on a topic having one partition, and not `count`.
fn minds(step: &Step, count: usize) -> bool {
    let names_another = matches!(&step.send, Send::Value(body) if names_partition(body, false, count));
    count > 1 && (COUNT_PARTITIONS.contains(&&*step.api) || names_another)
}

/// Whether a body names a partition from 1 to below `count`.
fn names_partition(json: &Json, is_index: bool, count: usize) -> bool {
    const INDEXES: [&str; 5] = ["Index", "Partition", "Partitions", "PartitionIndex", "PartitionIndexes"];
    match json {
        Json::Array(all) => all.iter().any(|one| names_partition(one, is_index, count)),
        Json::Object(all) => all.iter().any(|(name, one)| names_partition(one, INDEXES.contains(&&**name), count)),
        _ => is_index && json.as_u64().is_some_and(|index| (1..count as u64).contains(&index)),
    }
}
