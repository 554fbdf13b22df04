//! Requests about groups of each protocol, and their offsets.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use crate::generate::tables::step::{Step, send};
pub use base::driver::group::LEAVES;

/// Member ids for the protocols in which a member chooses its own.
pub const FIRST: &str = "AAAAAAAAAAAAAAAAAAAAAQ";
pub const SECOND: &str = "AAAAAAAAAAAAAAAAAAAAAg";
pub const THIRD: &str = "AAAAAAAAAAAAAAAAAAAAAw";
/// The id of a member that never joined.
pub const STRANGER: &str = "AAAAAAAAAAAAAAAAAAAAZw";
/// The partitions in the response to a heartbeat.
pub const ASSIGNED: &str = "Assignment.TopicPartitions[].Partitions[]";
/// The time in which a coordinator gives a member its partitions.
pub const ASSIGNMENT_MS: u64 = 15_000;
/// The shortest session timeout that Apache Kafka allows by default.
pub const SESSION_MS: u64 = 6000;
pub const HEARTBEAT_MS: u64 = 1000;

/// Joins with the classic protocol. A new member has an empty id.
pub fn join(member: &str) -> Step {
    let body = json!({
        "GroupId": "$group", "SessionTimeoutMs": 30_000, "RebalanceTimeoutMs": 20_000, "MemberId": member,
        "ProtocolType": "consumer", "Protocols": [{ "Name": "range", "Metadata": { "subscription": ["$topic"] } }],
    });
    send("JoinGroup", body)
}

/// Joins as the member `$me`, in generation `$turn`.
pub fn join_as_me() -> Step {
    join("").keeps("$me", "MemberId").keeps("$turn", "GenerationId")
}

/// Assigns no partition to the member.
pub fn sync(member: &str, generation: impl Into<Json>) -> Step {
    let assignments = json!([{ "MemberId": member, "Assignment": { "hex": "0000 00000000 ffffffff" } }]);
    send(
        "SyncGroup",
        json!({ "GroupId": "$group", "GenerationId": generation.into(), "MemberId": member, "Assignments": assignments }),
    )
}

/// Forms a stable classic group with the member `$me`.
pub fn form() -> Vec<Step> {
    vec![join_as_me(), sync("$me", "$turn")]
}

pub fn heartbeat(member: &str, generation: impl Into<Json>) -> Step {
    send("Heartbeat", json!({ "GroupId": "$group", "GenerationId": generation.into(), "MemberId": member }))
}

pub fn leave(member: &str) -> Step {
    send("LeaveGroup", json!({ "GroupId": "$group", "MemberId": member }))
}

pub fn describe_group() -> Step {
    send("DescribeGroups", json!({ "Groups": ["$group"] }))
}

pub fn list_groups() -> Step {
    send("ListGroups", json!({}))
}

pub fn delete_group() -> Step {
    send("DeleteGroups", json!({ "GroupsNames": ["$group"] }))
}

/// A partition in a request that commits offsets.
pub fn offset_of(partition: i32, offset: i64) -> Json {
    json!({ "PartitionIndex": partition, "CommittedOffset": offset, "CommittedMetadata": "" })
}

/// Commits from outside the group.
pub fn commit(offset: i64) -> Step {
    send(
        "OffsetCommit",
        json!({ "GroupId": "$group", "Topics": [{ "Name": "$topic", "Partitions": [offset_of(0, offset)] }] }),
    )
}

/// Makes a commit that of a member.
pub fn from(request: Step, member: &str, generation: impl Into<Json>) -> Step {
    request.with("MemberId", member).with("GenerationIdOrMemberEpoch", generation)
}

pub fn fetch_offset(partition: i32) -> Step {
    let topics = json!([{ "Name": "$topic", "PartitionIndexes": [partition] }]);
    send("OffsetFetch", json!({ "GroupId": "$group", "Topics": topics, "RequireStable": true }))
}

/// The group has this offset, or none if it is -1, and no commit is pending.
pub fn has_offset(partition: i32, offset: i64) -> Step {
    if offset == -1 {
        // The group may not exist, and a written case judges how a broker says that.
        return fetch_offset(partition)
            .whatever()
            .shows("Topics[].Partitions[].ErrorCode", json!({ "all": { "not": ErrorCode::UNSTABLE_OFFSET_COMMIT.0 } }))
            .shows("Topics[].Partitions[].CommittedOffset", json!({ "all": -1 }))
            .soon();
    }
    fetch_offset(partition)
        .shows("Topics[0].Partitions[0].ErrorCode", 0)
        .shows("Topics[0].Partitions[0].CommittedOffset", offset)
        .soon()
}

pub fn delete_offset() -> Step {
    send(
        "OffsetDelete",
        json!({ "GroupId": "$group", "Topics": [{ "Name": "$topic", "Partitions": [{ "PartitionIndex": 0 }] }] }),
    )
}

/// The protocols in which the broker assigns the partitions.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Protocol {
    Consumer,
    Share,
    Streams,
}

impl Protocol {
    pub const ALL: [Protocol; 3] = [Protocol::Consumer, Protocol::Share, Protocol::Streams];

    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    fn heartbeat_api(self) -> &'static str {
        match self {
            Protocol::Consumer => "ConsumerGroupHeartbeat",
            Protocol::Share => "ShareGroupHeartbeat",
            Protocol::Streams => "StreamsGroupHeartbeat",
        }
    }

    pub fn heartbeat(self, member: &str, epoch: impl Into<Json>) -> Step {
        send(self.heartbeat_api(), json!({ "GroupId": "$group", "MemberId": member, "MemberEpoch": epoch.into() }))
    }

    /// A broker advertises these APIs even if their protocol is switched off.
    pub fn is_on(self) -> Step {
        self.heartbeat(STRANGER, 99).gets_not(ErrorCode::UNSUPPORTED_VERSION)
    }

    pub fn join(self, member: &str) -> Step {
        let first = self.heartbeat(member, 0);
        match self {
            Protocol::Consumer => first
                .with("RebalanceTimeoutMs", 45_000)
                .with("SubscribedTopicNames", ["$topic"])
                .with("TopicPartitions", json!([])),
            Protocol::Share => first.with("SubscribedTopicNames", ["$topic"]),
            Protocol::Streams => first
                .with("RebalanceTimeoutMs", 45_000)
                .with(
                    "Topology",
                    json!({ "Epoch": 1, "Subtopologies": [{ "SubtopologyId": "0", "SourceTopics": ["$topic"] }] }),
                )
                .with("ProcessId", member)
                .with("ActiveTasks", json!([]))
                .with("StandbyTasks", json!([]))
                .with("WarmupTasks", json!([])),
        }
    }

    /// The path of the partitions in the response to a heartbeat.
    pub fn assigned(self) -> &'static str {
        if self == Protocol::Streams { "ActiveTasks[].Partitions[]" } else { ASSIGNED }
    }

    /// Joins until the member has these partitions.
    pub fn join_for(self, member: &str, partitions: &[i32]) -> Step {
        self.join(member).shows(self.assigned(), partitions).within_ms(ASSIGNMENT_MS)
    }

    pub fn leave(self, member: &str) -> Step {
        self.heartbeat(member, LEAVES)
    }

    pub fn describe(self) -> Step {
        let api = match self {
            Protocol::Consumer => "ConsumerGroupDescribe",
            Protocol::Share => "ShareGroupDescribe",
            Protocol::Streams => "StreamsGroupDescribe",
        };
        send(api, json!({ "GroupIds": ["$group"] }))
    }
}

/// Fetches in a share session. The epoch 0 opens it, and -1 closes it.
pub fn share_fetch(member: &str, epoch: i32) -> Step {
    let body = json!({
        "GroupId": "$group", "MemberId": member, "ShareSessionEpoch": epoch,
        "MaxWaitMs": 300, "MinBytes": 1, "MaxBytes": 1 << 20, "MaxRecords": 10, "BatchSize": 10,
        "Topics": [{ "TopicId": "$topic_id", "Partitions": [{ "PartitionIndex": 0 }] }],
    });
    send("ShareFetch", body)
}

/// A range of offsets in an acknowledgement, with one type for all or one for each.
pub fn acknowledgement(first: i64, last: i64, types: &[i8]) -> Json {
    json!({ "FirstOffset": first, "LastOffset": last, "AcknowledgeTypes": types })
}

pub fn acknowledge(member: &str, epoch: i32, ranges: &[Json]) -> Step {
    let topics =
        json!([{ "TopicId": "$topic_id", "Partitions": [{ "PartitionIndex": 0, "AcknowledgementBatches": ranges }] }]);
    send(
        "ShareAcknowledge",
        json!({ "GroupId": "$group", "MemberId": member, "ShareSessionEpoch": epoch, "Topics": topics }),
    )
}

pub fn describe_share_offsets() -> Step {
    let topics = json!([{ "TopicName": "$topic", "Partitions": [0] }]);
    send("DescribeShareGroupOffsets", json!({ "Groups": [{ "GroupId": "$group", "Topics": topics }] }))
}

pub fn alter_share_offsets() -> Step {
    let topics = json!([{ "TopicName": "$topic", "Partitions": [{ "PartitionIndex": 0, "StartOffset": 0 }] }]);
    send("AlterShareGroupOffsets", json!({ "GroupId": "$group", "Topics": topics }))
}

pub fn delete_share_offsets() -> Step {
    send("DeleteShareGroupOffsets", json!({ "GroupId": "$group", "Topics": [{ "TopicName": "$topic" }] }))
}
