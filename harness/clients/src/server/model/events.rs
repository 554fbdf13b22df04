//! What can happen to a cluster apart from requests, and what it holds in the end.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::cluster::{GROUP, TRANSACTION};
use super::transactions::Producer;
use super::{Log, Model, Move, Stored};

/// A change to a topic, a group and a transactional id that all have the same name. What happens to nodes and leaders also
/// happens in the further topics of [`topic_name`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// The next node leads each partition.
    MoveLeaders,
    /// Likewise, on a broker that has stopped counting leader epochs.
    MoveLeadersWithoutEpoch,
    /// The next node coordinates the group, and likewise the transactions.
    MoveCoordinators,
    /// The first node hands over its roles, and leaves the cluster.
    StopNode,
    /// This partition has no leader.
    Leaderless(i32),
    /// Each partition without a leader gets one.
    Elect,
    /// The last topic gets one more partition.
    Grow,
    /// The topic is deleted and created again, with a new id.
    Recreate,
    /// An unclean election drops the records from this offset on.
    Truncate(i64),
    /// The records before this offset are deleted.
    DeleteBefore(i64),
    /// The group drops its members.
    Evict,
    /// The group asks its members to join again. A consumer group (KIP-848) starts a new epoch.
    Rebalance,
    /// Another producer takes the transactional id, which aborts the open transaction and fences its producer.
    Fence,
    /// The nodes forget their fetch sessions.
    ForgetFetchSessions,
    /// The partitions forget their producers, and from then on want a new one to start at sequence 0, as before Kafka 2.5.
    ForgetProducers,
    /// Where this node is a follower, it leaves the ISR, and its log ends before any offset that a consumer asks for.
    FallBehind(i32),
    /// Each follower is in sync again.
    CatchUp,
    /// Where this node is a follower, it stops being a replica. That starts a leader epoch.
    DropReplica(i32),
    /// The open transaction of another producer has this offset for partition 0 of the group.
    PendOffset(i64),
    /// That transaction commits.
    CommitPending,
    /// This node has restarted at another address, without any role if it had stopped.
    /// The server tells which, with [`Model::set_address`].
    Readdress(i32),
    /// The next topic appears, with as many partitions as the first.
    AddTopic,
    /// Each node closes all its connections.
    Disconnect,
    /// All nodes stop, and refuse connections. After so many milliseconds, they return at their addresses.
    Outage(u64),
    /// Likewise, until `StartAll`.
    StopAll,
    StartAll,
    /// The connections that are open get no further response, and nothing tells the client.
    LoseConnections,
    /// The connections that are open lead to a cluster that has been retired, as after a switch of a load balancer (KIP-1102).
    RetireConnections,
    /// Another cluster is at the same addresses. It has the same topics with other ids, and no records, groups or producers.
    ReplaceCluster,
    /// Metadata leaves this node out of its brokers, and still names it as a leader. `None` ends that.
    Unlist(Option<i32>),
}

/// What becomes of a connection that stays open, although it no longer leads to the cluster.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Stale {
    Silent,
    Retired,
}

impl Change {
    /// Whether the topic has lost records afterwards.
    pub fn removes_records(self) -> bool {
        matches!(self, Change::Recreate | Change::ReplaceCluster | Change::Truncate(_) | Change::DeleteBefore(_))
    }
}

/// What tells an orderly rebalance from another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct GroupState {
    /// Its generation or epoch, if it is stable and has exactly the expected members.
    pub generation: Option<i32>,
    /// How many members it has removed so far although they did not leave.
    pub dropped: usize,
    pub refused_commits: usize,
}

/// The name of a topic in the series that starts with `first`. A series numbers its partitions through.
pub fn topic_name(first: &str, index: usize) -> String {
    if index == 0 { first.to_owned() } else { format!("{first}-topic{}", index + 1) }
}

/// The producer id of [`Change::PendOffset`]. No client gets it.
const OTHER_PRODUCER: i64 = i64::MAX;
/// The length of [`Change::StopAll`]. It outlasts any session.
const FOR_GOOD: Duration = Duration::from_secs(24 * 3_600);

impl Model {
    pub fn undergo(&mut self, name: &str, change: Change) {
        let (now, up) = (self.clock.now(), self.up.clone());
        let next = |node: i32| up.iter().copied().find(|other| *other > node).unwrap_or(up[0]);
        let count = self.logs(name).len();
        match change {
            Change::MoveLeaders => self.all_logs(name).for_each(|log| log.elect(next(log.leader()))),
            Change::MoveLeadersWithoutEpoch => self.all_logs(name).for_each(|log| {
                log.has_no_epoch = true;
                log.lead(next(log.leader()));
            }),
            Change::MoveCoordinators => {
                let [of_group, to] = [GROUP, TRANSACTION].map(|kind| next(self.coordinator(kind, name)));
                self.apply(&Move::Group { group: name.into(), to: of_group });
                self.apply(&Move::Transaction { transaction: name.into(), to });
            }
            Change::StopNode => {
                if self.coordinator(GROUP, name) == up[0] {
                    self.groups.get_mut(name).into_iter().for_each(|group| group.reload(now));
                }
                let stopped = self.up.remove(0);
                self.addresses.remove(&stopped);
                self.coordinators.retain(|_, node| *node != stopped);
                for log in self.all_logs(name) {
                    if log.leader() == stopped {
                        log.elect(next(stopped));
                    }
                    log.replicas.retain(|node| *node != stopped);
                }
            }
            Change::Leaderless(index) => self.log(name, index).into_iter().for_each(|log| log.is_leaderless = true),
            Change::Elect => {
                let leaderless = self.logs(name).iter_mut().filter(|log| log.is_leaderless);
                leaderless.for_each(|log| log.elect(next(log.leader())));
            }
            Change::Grow => {
                let last = self.series(name).pop().unwrap_or_default();
                let count = self.logs(&last).len();
                let new = self.spread(count..count + 1, usize::MAX);
                self.topics.get_mut(&last).into_iter().zip([new]).for_each(|(topic, new)| topic.logs.extend(new));
            }
            Change::Recreate => {
                self.add_topic(name, self.spread(0..count, usize::MAX));
                self.groups.values_mut().for_each(|group| group.offsets.forget_topic(name));
            }
            Change::Truncate(offset) => self.logs(name).iter_mut().for_each(|log| {
                log.truncate(offset);
                log.elect(next(log.leader()));
            }),
            Change::DeleteBefore(offset) => self.logs(name).iter_mut().for_each(|log| log.start = offset.min(log.end)),
            Change::Evict => self.groups.get_mut(name).into_iter().for_each(|group| group.evict(&self.topics, now)),
            Change::Rebalance => self.groups.get_mut(name).into_iter().for_each(|group| group.rebalance(now)),
            Change::Fence => self.fence(name),
            Change::ForgetFetchSessions => self.sessions.clear(),
            Change::ForgetProducers => self.all_logs(name).for_each(Log::forget_producers),
            Change::FallBehind(node) => self.followed_by(name, node).for_each(|log| _ = log.lagging.insert(node)),
            Change::CatchUp => self.all_logs(name).for_each(|log| log.lagging.clear()),
            Change::DropReplica(node) => self.followed_by(name, node).for_each(|log| {
                log.replicas.retain(|other| *other != node);
                log.elect(log.leader());
            }),
            Change::PendOffset(offset) => self.write_offset(name, Some((OTHER_PRODUCER, 0)), 0, offset),
            Change::CommitPending => {
                let group = self.groups.get_mut(name);
                group.into_iter().for_each(|group| group.offsets.end_transaction(OTHER_PRODUCER, true));
            }
            Change::Readdress(node) => {
                self.sessions.retain(|(at, _), _| *at != node);
                self.all_logs(name).filter(|log| log.leader() == node).for_each(|log| log.elect(node));
            }
            Change::AddTopic => {
                // The nodes go on taking turns to lead.
                let (index, first) = (self.series(name).len(), self.all_logs(name).count());
                self.add_topic(&topic_name(name, index), self.spread(first..first + count, usize::MAX));
            }
            Change::Disconnect => self.is_disconnecting = true,
            Change::Outage(millis) => self.restart_after(name, Duration::from_millis(millis)),
            Change::StopAll => self.restart_after(name, FOR_GOOD),
            Change::StartAll => self.restart_after(name, Duration::ZERO),
            Change::Unlist(node) => self.unlisted = node,
            Change::LoseConnections => self.stale = Some(Stale::Silent),
            Change::RetireConnections => self.stale = Some(Stale::Retired),
            Change::ReplaceCluster => {
                self.undergo(name, Change::Recreate);
                (self.groups, self.transactions, self.sessions) = Default::default();
                (self.predecessors, self.is_disconnecting) = (self.predecessors + 1, true);
            }
        }
    }

    /// The nodes keep their roles and what is on their disks. The timeouts of members start anew when they return.
    fn restart_after(&mut self, name: &str, outage: Duration) {
        let end = self.clock.now() + outage;
        (self.down_until, self.is_going_down) = (Some(end), !outage.is_zero());
        self.sessions.clear();
        self.groups.values_mut().for_each(|group| group.reload(end));
        self.all_logs(name).filter(|log| !log.is_leaderless).for_each(|log| log.elect(log.leader()));
    }

    /// The rest of an outage of the whole cluster.
    pub fn downtime(&self) -> Option<Duration> {
        self.down_until?.checked_duration_since(self.clock.now())
    }

    /// The address of each node that belongs to the cluster.
    pub fn node_addresses(&self) -> impl Iterator<Item = &SocketAddr> {
        self.addresses.values()
    }

    fn followed_by(&mut self, topic: &str, node: i32) -> impl Iterator<Item = &mut Log> {
        self.all_logs(topic).filter(move |log| log.is_followed_by(node))
    }

    /// Changes the address that clients are told for a node.
    pub fn set_address(&mut self, node: i32, address: SocketAddr) {
        self.addresses.insert(node, address);
    }

    /// The partitions of a topic.
    pub fn logs(&mut self, topic: &str) -> &mut [Log] {
        self.topics.get_mut(topic).map(|topic| &mut *topic.logs).unwrap_or_default()
    }

    fn series(&self, first: &str) -> Vec<String> {
        (0..).map(|index| topic_name(first, index)).take_while(|name| self.topics.contains_key(name)).collect()
    }

    /// The partitions of a series of topics.
    pub fn all_logs(&mut self, first: &str) -> impl Iterator<Item = &mut Log> + use<'_> {
        let series = self.series(first);
        let own = self
            .topics
            .iter_mut()
            .filter_map(|(name, topic)| Some((series.iter().position(|one| one == name)?, &mut topic.logs)));
        BTreeMap::from_iter(own).into_values().flatten()
    }

    /// The topic and the index of each partition of a series.
    pub fn places(&self, first: &str) -> Vec<(String, i32)> {
        let of_topic = |name: String| (0..).take(self.topics[&name].logs.len()).map(move |index| (name.clone(), index));
        self.series(first).into_iter().flat_map(of_topic).collect()
    }

    /// Whether a node still belongs to the cluster.
    pub fn has_node(&self, node: i32) -> bool {
        self.addresses.contains_key(&node)
    }

    /// The records in each partition of a series of topics.
    pub fn stored(&mut self, topic: &str) -> Vec<Vec<Stored>> {
        self.all_logs(topic).map(|log| log.stored()).collect()
    }

    /// The offsets of the group in the series of topics of the same name, by partition.
    pub fn committed(&self, name: &str) -> BTreeMap<i32, i64> {
        let Some(group) = self.groups.get(name) else { return BTreeMap::new() };
        let (mut offsets, mut first) = (BTreeMap::new(), 0);
        for topic in self.series(name) {
            offsets.extend(group.offsets.of_topic(&topic).into_iter().map(|(index, offset)| (first + index, offset)));
            first += self.topics[&topic].logs.len() as i32;
        }
        offsets
    }

    /// The state of a group that should have so many members.
    pub fn group_state(&mut self, name: &str, members: usize) -> GroupState {
        let stable = self.stable_group(name).filter(|(_, size)| *size == members);
        let Some(group) = self.groups.get(name) else { return GroupState::default() };
        let generation = stable.map(|(generation, _)| generation);
        GroupState { generation, dropped: group.dropped, refused_commits: group.refused_commits }
    }

    /// The generation or epoch of a group and the number of its members, unless it is empty or rebalances.
    pub fn stable_group(&mut self, name: &str) -> Option<(i32, usize)> {
        self.expire();
        self.groups.get(name)?.if_stable()
    }

    /// Gives the group an offset in the topic of the same name.
    pub fn set_committed(&mut self, name: &str, partition: i32, offset: i64) {
        self.write_offset(name, None, partition, offset);
    }

    fn write_offset(&mut self, name: &str, producer: Option<Producer>, partition: i32, offset: i64) {
        let offsets = &mut self.groups.entry(name.to_owned()).or_default().offsets;
        offsets.write(producer, (name.to_owned(), partition), (offset, -1, String::new()));
    }
}
