//! What can happen to the things that a broker remembers.

use serde_json::json;

use crate::case::configs::Need;
use crate::generate::tables::cell::Cell;
use crate::generate::tables::requests::configs::TOPIC;
use crate::generate::tables::requests::groups::*;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::requests::transactions::init;
use crate::generate::tables::step::Step;
use crate::{Cluster, Recipient, Upset};

/// What an event happens to: `$topic`, `$group` or `$transaction`.
#[derive(Clone, Copy, PartialEq)]
pub enum Subject {
    Topic,
    Group,
    Producer,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Event {
    TopicDeletion,
    Recreation,
    Growth,
    Reconfiguration,
    RecordDeletion,
    NewLeader,
    GroupDeletion,
    Rebalance,
    ProducerRestart,
    Failover,
    // The steps of the last three depend on the state, so its probe has them.
    Removal,
    Expiry,
    Return,
}

use Event::*;

/// The time in which a cluster replaces a dead node.
const FAILOVER_MS: u64 = 20_000;

impl Event {
    #[cfg(test)]
    pub const ALL: [Event; 13] = [
        TopicDeletion,
        Recreation,
        Growth,
        Reconfiguration,
        RecordDeletion,
        NewLeader,
        GroupDeletion,
        Rebalance,
        ProducerRestart,
        Failover,
        Removal,
        Expiry,
        Return,
    ];

    /// `None` for an event that can reach every state.
    #[cfg(test)]
    pub fn subject(self) -> Option<Subject> {
        match self {
            TopicDeletion | Recreation | Growth | Reconfiguration | RecordDeletion | NewLeader => Some(Subject::Topic),
            GroupDeletion | Rebalance => Some(Subject::Group),
            ProducerRestart => Some(Subject::Producer),
            Failover | Removal | Expiry | Return => None,
        }
    }

    /// The end of a cell's id.
    pub fn name(self) -> &'static str {
        self.words().0
    }

    /// The end of a cell's requirement.
    pub fn clause(self) -> &'static str {
        self.words().1
    }

    fn words(self) -> (&'static str, &'static str) {
        match self {
            TopicDeletion => ("after topic deletion", "the topic is deleted"),
            Recreation => ("after recreation", "the topic is deleted and created again"),
            Growth => ("after growth", "the topic gets another partition"),
            Reconfiguration => ("after reconfiguration", "another config of the topic changes"),
            RecordDeletion => ("after record deletion", "all records of the partition are deleted"),
            NewLeader => ("after a new leader", "the partition gets another leader"),
            GroupDeletion => ("after group deletion", "the group is deleted"),
            Rebalance => ("after a rebalance", "a member joins the group and leaves it"),
            ProducerRestart => ("after a producer restart", "another producer takes the transactional id"),
            Failover => ("after a failover", "its node dies"),
            Removal => ("after removal", "a request removes it"),
            Expiry => ("after expiry", "its time is up"),
            Return => ("after a return", "its client comes back"),
        }
    }

    /// Adds the event's steps to a cell, and then the probe. `protocol` is that of its group, unless that is classic.
    pub fn happen(self, cell: Cell, protocol: Option<Protocol>, probe: &[Step]) -> Cell {
        let probe = probe.iter().cloned();
        match self {
            TopicDeletion => cell.after(deletion()).then(probe),
            Recreation => recreate(cell).then(probe),
            Growth => cell.about_growth().after(grow_to(2)).then(probe),
            Reconfiguration => {
                cell.after([TOPIC.set(UNRELATED.0, UNRELATED.1), TOPIC.has(UNRELATED.0, UNRELATED.1)]).then(probe)
            }
            RecordDeletion => cell.after([delete_records(LATEST)]).then(probe),
            NewLeader => move_leader(cell, probe.collect()),
            GroupDeletion => cell.after([delete_group().soon()]).then(probe),
            Rebalance => visit(cell, protocol).then(probe),
            ProducerRestart => cell.after([init().soon()]).then(probe),
            Failover => in_cluster(cell)
                .after([metadata("$topic").whatever().before(Upset::KillLeader).to(Recipient::Follower)])
                .then(probe.map(|step| step.to(Recipient::Successor).within_ms(FAILOVER_MS))),
            Removal | Expiry | Return => cell.then(probe),
        }
    }
}

/// A config of a topic that no probe notices.
const UNRELATED: (&str, &str) = ("retention.bytes", "2000000000");

fn deletion() -> [Step; 2] {
    [delete_topics(&["$topic"]), is_missing("$topic")]
}

/// The new topic has to take and keep the records of the tables, which are years old.
fn recreate(cell: Cell) -> Cell {
    let keeps_records = json!([{ "Name": "retention.ms", "Value": "-1" }]);
    cell.after(deletion())
        .after([create_topic("$topic").with("Topics/0/Configs", keeps_records).soon(), list_offset(0, LATEST).soon()])
        .needs("log.message.timestamp.before.max.ms", Need::AtLeast(i64::MAX))
}

fn visit(cell: Cell, protocol: Option<Protocol>) -> Cell {
    match protocol {
        None => cell.after(form()).after([leave("$me")]).finally([leave("$me")]),
        Some(protocol) => cell.after([protocol.join(THIRD), protocol.leave(THIRD)]).finally([protocol.leave(THIRD)]),
    }
}

fn in_cluster(cell: Cell) -> Cell {
    let is_replicated = metadata("$topic").shows("Topics[0].Partitions[0].IsrNodes", ["$leader", "$follower"]);
    cell.given(|given| given.cluster = Some(Cluster::default())).after([is_replicated.soon()])
}

/// The probe's requests about the log follow the leader. The node under test still coordinates.
fn move_leader(cell: Cell, probe: Vec<Step>) -> Cell {
    // The suite finds the leader for the first kind of request. The second needs the follower to have become it.
    let recipient = |step: &Step| match step.api {
        "Produce" | "Fetch" | "ListOffsets" => Some(Recipient::Successor),
        "OffsetForLeaderEpoch" | "ShareFetch" | "ShareAcknowledge" => Some(Recipient::Follower),
        _ => None,
    };
    let follower_leads = probe.iter().any(|step| recipient(step) == Some(Recipient::Follower));
    let leader = if follower_leads { json!("$follower") } else { json!({ "not": "$leader" }) };
    let has_moved = metadata("$topic").shows("Topics[0].Partitions[0].LeaderId", leader);
    in_cluster(cell)
        .after([has_moved.before(Upset::MoveLeader).soon(), list_offset(0, LATEST).to(Recipient::Successor).soon()])
        .then(probe.into_iter().map(|step| recipient(&step).into_iter().fold(step, Step::to)))
}
