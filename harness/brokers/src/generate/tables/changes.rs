//! Changes to a running group whose broker assigns the partitions: more partitions, fewer subscriptions, a new member.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::configs::GROUP;
use super::requests::groups::Protocol::Consumer;
use super::requests::{groups::*, logs::*};
use crate::case::configs::Need;

const CHANGES: Table = Table { name: "changes", harm: None, cite: &[] };

pub(super) fn cells() -> Vec<Cell> {
    Protocol::ALL.into_iter().map(topic_grows).chain(subscriptions_end()).chain([assignment_waits()]).collect()
}

fn topic_grows(protocol: Protocol) -> Cell {
    let gets_both = protocol.join_for(FIRST, &[0, 1]);
    CHANGES
        .cell(&gets_both, "when a topic grows", "A running group gets a partition that is added to its topic.")
        .after([protocol.is_on(), protocol.join_for(FIRST, &[0])])
        .after(grow_to(2))
        .then([gets_both])
        .finally([protocol.leave(FIRST), delete_group()])
}

/// Each kind of subscription ends with its last member, while another member stays.
fn subscriptions_end() -> [Cell; 2] {
    let requires = "The offsets of a topic can be deleted once no member subscribes to it.";
    let by_name = Consumer.join_for(FIRST, &[0]);
    let by_pattern = by_name.clone().with("SubscribedTopicNames", json!([])).with("SubscribedTopicRegex", "$topic");
    [("name", by_name), ("pattern", by_pattern)].map(|(kind, joins)| {
        let deletes = delete_offset().code_at("Topics[0].Partitions[0].ErrorCode");
        CHANGES
            .cell(&deletes, &format!("when a subscription by {kind} ends"), requires)
            .after([Consumer.is_on(), joins, Consumer.join(SECOND).with("SubscribedTopicNames", [MISSING])])
            .then([deletes.clone().gets(ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC), Consumer.leave(FIRST), deletes.soon()])
            .finally([Consumer.leave(FIRST), Consumer.leave(SECOND)])
    })
}

fn assignment_waits() -> Cell {
    const INTERVAL: &str = "consumer.assignment.interval.ms";
    let requires = format!("A broker computes at most one assignment within a group's {INTERVAL}.");
    let is_unchanged = Consumer.describe().shows("Groups[0].AssignmentEpoch", "$turn");
    CHANGES
        .cell(&is_unchanged, "when a member joins within the interval", requires)
        .after([Consumer.is_on(), GROUP.set(INTERVAL, "15000"), GROUP.has(INTERVAL, "15000")])
        .after([Consumer.join_for(FIRST, &[0]).keeps("$turn", "MemberEpoch"), Consumer.join(SECOND)])
        .then([is_unchanged])
        .needs("group.consumer.max.assignment.interval.ms", Need::AtLeast(15_000))
        .finally([Consumer.leave(FIRST), Consumer.leave(SECOND), GROUP.delete(INTERVAL)])
}
