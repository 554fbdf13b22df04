//! Brings a case's partitions to the node under test, in a cluster that has put them elsewhere.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::anyhow;
use messages::owned::{CreatePartitionsRequest, CreateTopicsRequest, OffsetForLeaderEpochRequest, Request as _};

use super::conversation::CaseRun;
use super::own_request::METADATA;
use crate::Send;
use crate::stage::{Places, RENUMBERED};
use base::driver::{Caller, Error, Partition, admin, cluster, retrying};
use base::timeouts::MOVE;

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
            if self.needs_first_epoch() {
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

    pub(super) fn needs_first_epoch(&self) -> bool {
        self.case.cluster.is_none() && self.case.head.api == OffsetForLeaderEpochRequest::API
    }

    /// Gathers the partitions that the helping step before this one has created.
    pub(crate) fn gather_before(&self, index: usize) -> anyhow::Result<()> {
        if let Some(growth) = self.case.growth().filter(|growth| growth.step + 1 == index)
            && self.has_drawn_topic()
            && self.case.steps_without(Some(growth)).all(|(_, step)| RENUMBERED.contains(&&*step.api))
            && self.growth().is_none()
        {
            return self.choose_partitions(growth.partitions as usize);
        }
        let creates = |api: &str| [CreateTopicsRequest::API, CreatePartitionsRequest::API].contains(&api);
        let step = self.case.steps[..index].last().filter(|step| creates(&step.api) && step.api != self.case.head.api);
        let Some(Send::Value(body)) = step.map(|step| &step.send) else { return Ok(()) };
        let topics = self.transcript.variables.value(&body["Topics"]);
        let mut names = topics.as_array().into_iter().flatten().filter_map(|topic| topic["Name"].as_str());
        names.try_for_each(|name| self.gather(name))
    }

    /// Grows the scratch topic until the node under test serves so many of its partitions, and lets the case use those.
    fn choose_partitions(&self, wanted: usize) -> anyhow::Result<()> {
        /// A cluster that spreads its leaders evenly needs one.
        const GROWTHS: usize = 4;
        let nodes = self.broker.nodes().map_err(|failed| anyhow!(failed.what))?;
        let mut total = wanted;
        for _ in 0..=GROWTHS {
            // If the partitions do not show, the next step of the case says so.
            let Some(mut used) = self.served_partitions(total, nodes.own) else { return Ok(()) };
            if used.len() >= wanted {
                used.truncate(wanted);
                self.stage.borrow_mut().places = Some(Places { used, spare: (total - wanted) as i64 });
                return Ok(());
            }
            total += (wanted - used.len()) * nodes.count;
            let grow =
                |node: &mut dyn Caller| admin::grow_topic(node, &self.transcript.variables.topic(), total as i32);
            let grown = self.broker.own(|node| self.broker.at_controller(node, grow));
            grown.map_err(|failed| anyhow!("the scratch topic got no further partitions: {}", failed.what))?;
        }
        Err(anyhow!("the broker gave the new partitions to other nodes: test a node that leads partitions"))
    }

    /// Waits until the scratch topic has so many partitions with a leader, and returns those that the node under test serves.
    fn served_partitions(&self, total: usize, own: Option<i64>) -> Option<Vec<i64>> {
        let topic = self.transcript.variables.topic();
        let leaders = |node: &mut dyn Caller| {
            let listed = admin::metadata(node, Some(&[&topic]))?.topics.into_iter().flat_map(|one| one.partitions);
            let led = listed.filter(|state| state.leader_id >= 0);
            let leaders = BTreeMap::from_iter(led.map(|state| (state.partition_index, i64::from(state.leader_id))));
            (leaders.len() >= total).then_some(leaders).ok_or(Error::Lacking(METADATA, "lacks the new partitions"))
        };
        let is_late = |error: &Error| matches!(error, Error::Lacking(..));
        let leaders = self.broker.own(|node| retrying(Instant::now() + MOVE, is_late, || leaders(node))).ok()?;
        // On some brokers any node serves any partition.
        let serves = |index| self.broker.own(|node| admin::end_offset(node, &Partition { index, ..self.partition() }));
        let served = leaders.into_iter().filter(|(index, leader)| Some(*leader) == own || serves(*index).is_ok());
        Some(served.map(|(index, _)| index.into()).collect())
    }
}
