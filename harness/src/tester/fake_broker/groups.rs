//! Faults in groups and their offsets.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use codec::ErrorCode;
use messages::owned::join_group_request::JoinGroupRequestProtocol;
use messages::owned::{leave_group_request::MemberIdentity, leave_group_response::MemberResponse, *};

use super::fault::{Fault, Wrong};
use clients::server::model::Api as _;

pub(super) const GROUPS: &[Fault] = faults! {
    JoinGroupRequest {
        "first-subscription-stays": "a member that joins again keeps the topics with which it first joined", []
            => "join-group/memory-subscription-of-a-leader-with-one-more-topic", Instead(|model, call, asked| {
                static FIRST: Mutex<BTreeMap<String, Vec<JoinGroupRequestProtocol>>> = Mutex::new(BTreeMap::new());
                let mut first = FIRST.lock().unwrap_or_else(PoisonError::into_inner);
                let protocols = first.entry(asked.group_id.clone()).or_insert_with(|| asked.protocols.clone()).clone();
                JoinGroupRequest { protocols, ..asked.clone() }.answer(model, call)
            });
        "leader-starts-no-rebalance": "a leader that joins again stays in its generation", []
            => "join-group/leader-joins-again", Answer(|answer| answer.generation_id = answer.generation_id.min(1));
        "session-without-limit": "the session timeout has no upper limit", []
            => "join-group/session-timeout-too-long", Asked(|asked| asked.session_timeout_ms = asked.session_timeout_ms.min(1_800_000));
        "static-member-is-new": "a restarted static member is treated as new and causes a rebalance", []
            => "join-group/static-member-keeps-its-assignment", Instead(|model, call, asked| {
                let members = vec![MemberIdentity { group_instance_id: asked.group_instance_id.clone(), ..Default::default() }];
                LeaveGroupRequest { group_id: asked.group_id.clone(), members, ..Default::default() }.answer(model, call);
                asked.answer(model, call)
            });
        "sessions-of-half-an-hour": "a silent member stays for half an hour, regardless of its session timeout", []
            => "heartbeat/others-are-told-of-a-silent-member", Asked(|asked| asked.session_timeout_ms = 1_800_000);
        "anybody-joins": "an unauthorized user joins a group", []
            => "join-group/user-without-rights", ToAnybody;
        "leaders-first-protocol": "the group gets the first protocol of its leader, though a member lacks it", []
            => "join-group/protocol-that-all-members-have", Answer(|answer| answer.protocol_name = Some("sticky".into()));
        "another-member-id": "a member that joins with its assigned id gets a different one", []
            => "join-group/member-id-is-required", Answer(|answer| if answer.error_code != ErrorCode::MEMBER_ID_REQUIRED { answer.member_id = "other".into(); });
        "any-session-timeout": "any session timeout is accepted", []
            => "join-group/session-timeout-out-of-bounds", Asked(|asked| asked.session_timeout_ms = 10_000);
        "empty-group-id-taken": "an empty group id gets no error", []
            => "join-group/empty-group-id", Hides(&[ErrorCode::INVALID_GROUP_ID]);
        "any-protocol-taken": "a member that shares no protocol with its group gets no error", []
            => "join-group/no-protocol-in-common", Hides(&[ErrorCode::INCONSISTENT_GROUP_PROTOCOL]);
    }
    ConsumerGroupHeartbeatRequest {
        "nothing-changes-hands": "a released partition is never reassigned", []
            => "consumer-group-heartbeat/partition-changes-hands", Asked(|asked| if asked.member_epoch != 0 { asked.topic_partitions = None; });
        "two-owners": "each member gets every partition that it asks for", []
            => "consumer-group-heartbeat/one-owner-at-a-time", Asked(|asked| asked.group_id = asked.member_id.clone());
        "member-cannot-leave": "a member that has left keeps its partitions", []
            => "consumer-group-heartbeat/partitions-of-a-member-that-left", Instead(|model, call, asked| match asked.member_epoch {
                -1 => ConsumerGroupHeartbeatResponse { member_id: Some(asked.member_id.clone()), member_epoch: -1, ..Default::default() },
                _ => asked.answer(model, call),
            });
        "any-member-epoch": "the epoch of a member is ignored", []
            => "consumer-group-heartbeat/old-epoch", Asked(|asked| if asked.member_epoch == 99 { asked.member_epoch = 0; });
    }
    SyncGroupRequest {
        "one-assignment-for-all": "every member gets the assignment of the first", []
            => "sync-group/each-member-has-its-own", Answer(|answer| answer.assignment = vec![1]);
        "rebalance-hidden-in-sync": "a member that waits for its assignment is not told of a new rebalance", []
            => "sync-group/waiting-member-is-told-of-a-rebalance", Hides(&[ErrorCode::REBALANCE_IN_PROGRESS]);
        "assignment-lost": "no member gets what the leader assigned to it", []
            => "sync-group/assignment-of-the-leader", Answer(|answer| answer.assignment.clear());
    }
    HeartbeatRequest {
        "old-members-thrown-out": "a JoinGroup member becomes unknown in a group with new-protocol members", []
            => "consumer-group-heartbeat/member-of-the-old-protocol", Answer(|answer| answer.error_code = ErrorCode::UNKNOWN_MEMBER_ID);
        "silent-members-stay": "a member stays in the group after its session times out", []
            => "heartbeat/silent-member-is-removed", Hides(&[ErrorCode::UNKNOWN_MEMBER_ID]);
        "heartbeats-prolong-nothing": "a heartbeat does not start the session of its member anew", []
            => "heartbeat/heartbeats-keep-the-member", Instead(|model, call, asked| {
                let described = DescribeGroupsRequest { groups: vec![asked.group_id.clone()], ..Default::default() }.answer(model, call);
                let is_stable = |group: &describe_groups_response::DescribedGroup| group.group_state == "Stable";
                if described.groups.iter().all(is_stable) { HeartbeatResponse::default() } else { asked.answer(model, call) }
            });
        "rebalance-ends-sessions": "a heartbeat in a rebalance does not start the session of its member anew", []
            => "heartbeat/heartbeats-keep-the-member-in-a-rebalance", Instead(|model, call, asked| {
                let described = DescribeGroupsRequest { groups: vec![asked.group_id.clone()], ..Default::default() }.answer(model, call);
                let told = HeartbeatResponse { error_code: ErrorCode::REBALANCE_IN_PROGRESS, ..Default::default() };
                if described.groups.iter().all(|group| group.group_state == "PreparingRebalance") { told } else { asked.answer(model, call) }
            });
        "departure-hidden": "members are not asked to rejoin when another leaves", []
            => "leave-group/others-are-told", Hides(&[ErrorCode::REBALANCE_IN_PROGRESS]);
        "old-generation-lives": "a heartbeat with an old generation gets no error", []
            => "heartbeat/old-generation", Hides(&[ErrorCode::ILLEGAL_GENERATION]);
        "rebalance-hidden": "members are not asked to rejoin when another joins", []
            => "heartbeat/second-member-joins", Hides(&[ErrorCode::REBALANCE_IN_PROGRESS]);
        "replaced-member-lives": "a replaced static member is not fenced", []
            => "join-group/static-member-comes-back", Hides(&[ErrorCode::FENCED_INSTANCE_ID]);
    }
    LeaveGroupRequest {
        "no-static-member-leaves": "a static member cannot be removed by its instance id", []
            => "leave-group/static-member-by-its-instance-id", Asked(|asked| each!(asked.members, |one| one.group_instance_id = None));
        "nobody-leaves": "a member stays in the group after leaving", []
            => "leave-group/members-are-gone", Instead(|_, _, asked| {
                let left = |one: &MemberIdentity| MemberResponse { member_id: one.member_id.clone(), group_instance_id: None, ..Default::default() };
                LeaveGroupResponse { members: asked.members.iter().map(left).collect(), ..Default::default() }
            });
    }
    OffsetCommitRequest {
        "commit-names-another-topic": "the response names a topic that the request did not", []
            => "offset-commit/offset-and-metadata-are-kept", Answer(|answer| each!(answer.topics, |one| one.name = "other".into()));
        "no-commit-in-a-rebalance": "a commit is refused as soon as a rebalance has started", []
            => "offset-commit/before-joining-again", Instead(|model, call, asked| {
                let described = DescribeGroupsRequest { groups: vec![asked.group_id.clone()], ..Default::default() }.answer(model, call);
                let mut answer = asked.answer(model, call);
                if described.groups.iter().any(|group| group.group_state == "PreparingRebalance") {
                    answer.each_error_code(&mut |code| *code = ErrorCode::REBALANCE_IN_PROGRESS);
                }
                answer
            });
        "old-epoch-commits": "a member of the new protocol commits with any epoch", []
            => "offset-commit/member-of-the-new-protocol", Hides(&[ErrorCode::STALE_MEMBER_EPOCH]);
        "old-generation-commits": "a member of an old generation can commit", []
            => "offset-commit/old-generation", Hides(&[ErrorCode::ILLEGAL_GENERATION]);
        "last-generation-commits": "a member can commit in the generation before the current one", []
            => "offset-commit/generation-before-the-last", Instead(|model, call, asked| {
                let generation_id_or_member_epoch = asked.generation_id_or_member_epoch + 1;
                let answer = asked.answer(model, call);
                match has_code(&answer, ErrorCode::ILLEGAL_GENERATION) {
                    true => OffsetCommitRequest { generation_id_or_member_epoch, ..asked.clone() }.answer(model, call),
                    false => answer,
                }
            });
        "refused-commit-is-stored": "the commit of a stranger gets another error than usual, and is stored", []
            => "offset-commit/states-empty-classic-group", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                if has_code(&answer, ErrorCode::UNKNOWN_MEMBER_ID) {
                    let (member_id, generation_id_or_member_epoch) = (String::new(), -1);
                    OffsetCommitRequest { member_id, generation_id_or_member_epoch, ..asked.clone() }.answer(model, call);
                    answer.each_error_code(&mut |code| *code = ErrorCode::INVALID_REQUEST);
                }
                answer
            });
        "metadata-forgotten": "the metadata of an offset is not kept", []
            => "offset-commit/offset-and-metadata-are-kept", Asked(|asked| each!(asked.topics.partitions, |one| one.committed_metadata = Some(String::new())));
        "unknown-member-commits": "a commit from an unknown member gets no error", []
            => "offset-commit/unknown-member", Hides(&[ErrorCode::UNKNOWN_MEMBER_ID]);
        "metadata-of-any-size": "a commit with too much metadata gets no error", []
            => "offset-commit/too-much-metadata", Hides(&[ErrorCode::OFFSET_METADATA_TOO_LARGE]);
    }
    ListGroupsRequest {
        "only-joined-groups-listed": "a group that only has committed offsets is not listed", ["Azure/azure-event-hubs-for-kafka#100"]
            => "list-groups/group-with-only-offsets", Answer(|answer| answer.groups.retain(|group| !group.protocol_type.is_empty()));
    }
    OffsetFetchRequest {
        "unstable-offsets-of-groups": "a multi-group request gets offsets that an open transaction may change", []
            => "offset-fetch/offset-in-an-open-transaction", Asked(|asked| asked.require_stable &= asked.groups.is_empty());
        "unstable-offsets": "a request for stable offsets gets the offsets from before an open transaction", []
            => "txn-offset-commit/offsets-wait-for-the-end", Asked(|asked| asked.require_stable = false);
        "nothing-for-null": "a request for all topics of a group returns none", []
            => "offset-fetch/all-topics-of-a-group", Answer(|answer| each!(answer.groups, |group| group.topics.clear()));
        "one-offset-a-topic": "all partitions of a topic have one committed offset", []
            => "offset-commit/each-partition-has-its-own", Answer(|answer| each!(answer.topics.partitions, |one| one.committed_offset = 7));
        "first-group-for-all": "every group has the offsets of the first", []
            => "offset-fetch/each-group-has-its-own", Answer(|answer| {
                let first = answer.groups.first().cloned().unwrap_or_default();
                each!(answer.groups, |group| group.topics = first.topics.clone());
            });
        "zero-without-commit": "a partition without a committed offset has 0", []
            => "offset-fetch/nothing-committed", Answer(|answer| each!(answer.topics.partitions, |one| {
                if one.committed_offset == -1 { one.committed_offset = 0; }
            }));
    }
};

fn has_code(answer: &OffsetCommitResponse, code: ErrorCode) -> bool {
    answer.topics.iter().flat_map(|topic| &topic.partitions).any(|partition| partition.error_code == code)
}
