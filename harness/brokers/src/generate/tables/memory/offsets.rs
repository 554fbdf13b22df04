//! What a coordinator remembers about the progress of a group.

use serde_json::json;

use super::event::Event::*;
use super::event::Subject::{self, Group, Topic};
use super::logs::write;
use super::state::*;
use crate::generate::tables::requests::configs::GROUP;
use crate::generate::tables::requests::groups::Protocol::{Consumer, Share};
use crate::generate::tables::requests::groups::*;
use crate::generate::tables::requests::transactions::*;
use crate::generate::tables::step::Step;

const HARM: &str = "A consumer goes on at a wrong offset, and skips or repeats records.";
const FIRST_ACQUIRED: &str = "Responses[0].Partitions[0].AcquiredRecords[0].FirstOffset";
const START: &str = "share.auto.offset.reset";

pub fn states() -> Vec<State> {
    vec![committed_offset(), pending_offset(), acknowledgement_of_a_record()]
}

fn committed_offset() -> State {
    let field = |name: &str| format!("Topics[0].Partitions[0].{name}");
    let with = |metadata: &str, epoch: i32| {
        commit(2)
            .with("Topics/0/Partitions/0/CommittedMetadata", metadata)
            .with("Topics/0/Partitions/0/CommittedLeaderEpoch", epoch)
    };
    let is_plain = has_offset(0, 2).shows(&field("Metadata"), "").shows(&field("CommittedLeaderEpoch"), -1);
    let visits = [Consumer.is_on(), Consumer.join_for(FIRST, &[0]), Consumer.leave(FIRST)].map(Step::needed);
    State::new("committed offset", &[Topic, Group], [write(&["a", "b", "c"]), with("first", 0), has_offset(0, 2)])
        .harm(HARM)
        .survives(&[Growth, Reconfiguration, RecordDeletion, NewLeader, Rebalance], [has_offset(0, 2)])
        .ends_with(&[TopicDeletion], [has_offset(0, -1).should()])
        .after(Recreation, "A group has no offset in a new topic with the name of a deleted one.", [has_offset(0, -1)])
        .returns(
            "without its details",
            "A commit also replaces the metadata and the leader epoch of the same offset.",
            [with("", -1).needed(), is_plain.should()],
        )
        .returns(
            "in the consumer protocol",
            "A group keeps its offsets when a member of the consumer protocol joins it and leaves.",
            [&visits[..], &[has_offset(0, 2)]].concat(),
        )
        .judged_by(GroupDeletion, "delete-groups/offsets-are-gone")
        .judged_by(Failover, "offset-commit/nodes-offsets-survive-a-failover")
        .judged_by(Removal, "offset-delete/offset-is-gone")
        .left_out(&[Expiry], TAKES_TOO_LONG)
}

/// The group has the offset 1, and an open transaction has the offset 2.
fn pending_offset() -> State {
    let own = Producer::own();
    let commits = |offset| [own.commit().should(), has_offset(0, offset)];
    let is_pending = has_offset(0, 1).with("RequireStable", false);
    let set = [write(&["a", "b", "c"]), commit(1), start(), own.add_group(), own.commit_offset(2)];
    State::new("pending offset", &[Topic, Group, Subject::Producer], set)
        .harm(HARM)
        .cite(&["KIP-98"])
        .survives(
            &[Growth, Reconfiguration, RecordDeletion, NewLeader, Rebalance, Failover],
            [&[is_pending][..], &commits(2)].concat(),
        )
        .ends_with(&[TopicDeletion, Recreation, GroupDeletion], commits(-1).map(Step::should))
        .after(
            ProducerRestart,
            "A new producer drops the offsets of the transaction that it aborts.",
            [has_offset(0, 1)],
        )
        .returns(
            "with another offset",
            "A transaction commits the last offset that it got for a partition.",
            [&[own.commit_offset(3).needed()][..], &commits(3)].concat(),
        )
        .judged_by(Removal, "txn-offset-commit/offsets-of-an-aborted-transaction")
        .left_out(&[Expiry], LIKE_ANOTHER)
        .finally([init()])
}

/// Opens a share session, until the member acquires records from this offset on.
fn acquires(member: &str, first: i64) -> Step {
    share_fetch(member, 0).shows(FIRST_ACQUIRED, first).within_ms(ASSIGNMENT_MS)
}

/// A state of a share group, whose member `FIRST` has acquired the only record before these steps.
pub fn of_share_group(name: &str, steps: &[Step]) -> State {
    let configures = [GROUP.set(START, "earliest"), GROUP.has(START, "earliest")];
    let takes = [write(&["a"]), Share.join_for(FIRST, &[0]), acquires(FIRST, 0)];
    State::new(name, &[Topic, Group], [&configures[..], &takes, steps].concat())
        .in_group_of(Share)
        .cite(&["KIP-932"])
        .left_out(&[TopicDeletion, Recreation], LEAVES_A_GROUP)
        .finally([Share.leave(FIRST), Share.leave(SECOND), delete_group(), GROUP.delete(START)])
}

fn acknowledgement_of_a_record() -> State {
    const ACCEPT: i8 = 1;
    let accepts =
        acknowledge(FIRST, -1, &[acknowledgement(0, 0, &[ACCEPT])]).shows("Responses[0].Partitions[0].ErrorCode", 0);
    let joins = Share.join_for(SECOND, &[]).shows(ASSIGNED, json!({ "includes": [0] }));
    let goes_on = [write(&["b"]).needed(), joins.needed(), acquires(SECOND, 1)];
    of_share_group("acknowledgement", &[accepts, Share.leave(FIRST)])
        .harm("A record is never processed, or is processed again after it was acknowledged.")
        .survives(&[Growth, Reconfiguration, RecordDeletion, NewLeader, Rebalance], goes_on)
        .left_out(&[GroupDeletion], OUTLIVES_ITS_GROUP)
        .judged_by(Removal, "delete-share-group-offsets/offsets-are-gone")
        .judged_by(Return, "share-acknowledge/acknowledged-twice")
        .left_out(&[Failover], NEEDS_A_RESTART)
        .left_out(&[Expiry], CANNOT_HAPPEN)
}
