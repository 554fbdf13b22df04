//! Brings a case's partitions to the node under test, in a cluster that has put them elsewhere.

use std::time::Instant;

use anyhow::anyhow;
use messages::owned::{CreatePartitionsRequest, CreateTopicsRequest, OffsetForLeaderEpochRequest, Request as _};

use super::conversation::CaseRun;
use crate::brokers::Send;
use crate::driver::{Partition, admin, cluster};
use crate::timeouts::MOVE;

impl CaseRun<'_, '_> {
    /// Lets the node under test lead the partitions of a topic. A topic that Metadata does not list yet stays as it is.
    pub(super) fn gather(&self, topic: &str) -> anyhow::Result<()> {
        let (broker, replicas) = (self.broker, self.transcript.variables.replicas());
        let replicas = Vec::from_iter(replicas.into_iter().filter_map(|node| i32::try_from(node).ok()));
        let Some(&own) = replicas.first() else { return Ok(()) };
        let Ok(listed) = broker.own(|node| admin::metadata(node, Some(&[topic]))) else { return Ok(()) };
        let partitions = listed.topics.iter().flat_map(|one| one.partitions.iter().map(|state| (one.topic_id, state)));
        for (topic_id, state) in partitions.filter(|(_, state)| state.leader_id >= 0 && state.leader_id != own) {
            let partition = Partition { topic: topic.to_owned(), topic_id, index: state.partition_index };
            // On some brokers any node serves any partition. Only the cases of a cluster care who is called the leader.
            if self.case.cluster.is_none() && broker.own(|node| admin::end_offset(node, &partition)).is_ok() {
                continue;
            }
            if self.case.cluster.is_none() && self.case.head.api == OffsetForLeaderEpochRequest::API {
                return Err(anyhow!(
                    "another node leads the scratch topic, and an election would end its first epoch: test a single node to run the case"
                ));
            }
            let moved = broker.quirks.topics.move_leader(|| {
                let (tries, deadline) = (listed.brokers.len(), Instant::now() + MOVE);
                cluster::place(&mut broker.driver(), &partition, &replicas, tries, deadline)
                    .map_err(|why| why.to_string())
            });
            if let Err(why) = moved {
                return Err(anyhow!(
                    "another node leads the scratch topic, and the leader did not move ({why}): test a single node to run the case"
                ));
            }
        }
        Ok(())
    }

    /// Gathers the partitions that the helping step before this one has created.
    pub(crate) fn gather_before(&self, index: usize) -> anyhow::Result<()> {
        let creates = |api: &str| [CreateTopicsRequest::API, CreatePartitionsRequest::API].contains(&api);
        let step = self.case.steps[..index].last().filter(|step| creates(&step.api) && step.api != self.case.head.api);
        let Some(Send::Value(body)) = step.map(|step| &step.send) else { return Ok(()) };
        let topics = self.transcript.variables.value(&body["Topics"]);
        let mut names = topics.as_array().into_iter().flatten().filter_map(|topic| topic["Name"].as_str());
        names.try_for_each(|name| self.gather(name))
    }
}
