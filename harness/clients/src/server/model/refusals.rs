//! The response with which Apache Kafka refuses a whole request, for the APIs of producers and consumers.

use std::any::Any;

use codec::ErrorCode;
use messages::owned::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use messages::owned::fetch_response::{FetchableTopicResponse, PartitionData};
use messages::owned::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use messages::owned::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use messages::owned::{list_offsets_response::*, offset_commit_response::*, txn_offset_commit_response::*, *};

use super::{AnyRequest, AnyResponse, Api as _, Call, Model, default, each, login::Stage, message};

const OF_FETCH_SESSIONS: [ErrorCode; 2] =
    [ErrorCode::FETCH_SESSION_ID_NOT_FOUND, ErrorCode::INVALID_FETCH_SESSION_EPOCH];

/// The errors that OffsetFetch has for a partition, and not for the group.
const OF_ONE_OFFSET: [ErrorCode; 3] =
    [ErrorCode::UNSTABLE_OFFSET_COMMIT, ErrorCode::TOPIC_AUTHORIZATION_FAILED, ErrorCode::UNKNOWN_TOPIC_ID];

/// Whether a broker can answer this request with this code. Some codes are about fields that a client need not set.
pub fn can_refuse(request: &dyn AnyRequest, code: ErrorCode) -> bool {
    let request: &dyn Any = request;
    let is_about_epoch = [ErrorCode::FENCED_LEADER_EPOCH, ErrorCode::UNKNOWN_LEADER_EPOCH].contains(&code);
    if let Some(asked) = request.downcast_ref::<FetchRequest>() {
        let mut epochs = asked.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.current_leader_epoch);
        match OF_FETCH_SESSIONS.contains(&code) {
            true => asked.session_epoch > 0,
            false => epochs.any(|epoch| epoch >= 0 || !is_about_epoch),
        }
    } else if let Some(asked) = request.downcast_ref::<ListOffsetsRequest>() {
        let mut partitions = asked.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.any(|one| one.current_leader_epoch >= 0 || !is_about_epoch)
    } else if let Some(asked) = request.downcast_ref::<MetadataRequest>() {
        // A list of all topics has no error about one.
        asked.topics.as_ref().is_some_and(|topics| !topics.is_empty())
    } else if let Some(asked) = request.downcast_ref::<OffsetFetchRequest>() {
        match code {
            ErrorCode::UNSTABLE_OFFSET_COMMIT => asked.require_stable,
            ErrorCode::STALE_MEMBER_EPOCH | ErrorCode::UNKNOWN_MEMBER_ID => {
                asked.groups.iter().any(|group| group.member_epoch >= 0)
            }
            _ => true,
        }
    } else if let Some(asked) = request.downcast_ref::<ConsumerGroupHeartbeatRequest>() {
        asked.subscribed_topic_names.is_some() || code != ErrorCode::TOPIC_AUTHORIZATION_FAILED
    } else {
        true
    }
}

impl Model {
    /// Returns the refusal of a request, and applies nothing. `None` for the other APIs.
    pub fn refuse(
        &mut self,
        call: &mut Call,
        request: &dyn AnyRequest,
        error_code: ErrorCode,
    ) -> Option<Box<dyn AnyResponse>> {
        let (request, error_message): (&dyn Any, _) = (request, message(error_code));
        call.waits = default();
        macro_rules! refusals {
            ($($asked:tt: $request:ty => $response:expr,)*) => {
                $(if let Some($asked) = request.downcast_ref::<$request>() {
                    return Some(Box::new($response));
                })*
            };
        }
        refusals! {
            asked: ProduceRequest => produce(asked, error_code),
            asked: FetchRequest => self.refuse_fetch(call, asked, error_code),
            asked: ListOffsetsRequest => list_offsets(asked, error_code),
            asked: OffsetForLeaderEpochRequest => end_of_epoch(asked, error_code),
            asked: MetadataRequest => self.refuse_metadata(call, asked, error_code),
            asked: FindCoordinatorRequest => find_coordinator(asked, error_code),
            asked: OffsetFetchRequest => self.refuse_offsets(call, asked, error_code),
            asked: OffsetCommitRequest => commit(asked, error_code),
            asked: TxnOffsetCommitRequest => commit_in_transaction(asked, error_code),
            asked: AddPartitionsToTxnRequest => add_partitions(asked, error_code),
            _: ApiVersionsRequest => ApiVersionsResponse { error_code, ..default() },
            _: JoinGroupRequest => JoinGroupResponse { error_code, ..default() },
            _: SyncGroupRequest => SyncGroupResponse { error_code, ..default() },
            _: HeartbeatRequest => HeartbeatResponse { error_code, ..default() },
            _: LeaveGroupRequest => LeaveGroupResponse { error_code, ..default() },
            _: ConsumerGroupHeartbeatRequest => ConsumerGroupHeartbeatResponse { error_code, error_message, ..default() },
            _: InitProducerIdRequest => InitProducerIdResponse { error_code, producer_epoch: -1, ..default() },
            _: AddOffsetsToTxnRequest => AddOffsetsToTxnResponse { error_code, ..default() },
            _: EndTxnRequest => EndTxnResponse { error_code, ..default() },
            _: SaslHandshakeRequest => {
                call.stage = Stage::Rejected;
                SaslHandshakeResponse { error_code, mechanisms: vec!["GSSAPI".into()] }
            },
            _: SaslAuthenticateRequest => {
                call.stage = Stage::Rejected;
                SaslAuthenticateResponse { error_code, error_message, ..default() }
            },
        }
        None
    }

    /// The answer of a retired cluster, which leads nothing and sends its clients back to their bootstrap servers.
    pub fn refuse_as_retired(&mut self, call: &mut Call, request: &dyn AnyRequest) -> Option<Box<dyn AnyResponse>> {
        let code = match call.key {
            MetadataRequest::KEY => ErrorCode::REBOOTSTRAP_REQUIRED,
            ProduceRequest::KEY | FetchRequest::KEY | ListOffsetsRequest::KEY => ErrorCode::NOT_LEADER_OR_FOLLOWER,
            _ => return None,
        };
        self.refuse(call, request, code)
    }

    fn refuse_fetch(&mut self, call: &mut Call, asked: &FetchRequest, error_code: ErrorCode) -> FetchResponse {
        if OF_FETCH_SESSIONS.contains(&error_code) {
            return FetchResponse { error_code, ..default() };
        }
        // The session goes on.
        let session_id = asked.answer(self, call).session_id;
        call.waits = default();
        let responses = each(&asked.topics, |topic| {
            let partitions = each(&topic.partitions, |one| PartitionData {
                partition_index: one.partition,
                error_code,
                high_watermark: -1,
                records: Some(Vec::new()),
                ..default()
            });
            FetchableTopicResponse { topic: topic.topic.clone(), topic_id: topic.topic_id, partitions }
        });
        FetchResponse { session_id, responses, ..default() }
    }

    fn refuse_metadata(&mut self, call: &Call, asked: &MetadataRequest, error_code: ErrorCode) -> MetadataResponse {
        if error_code == ErrorCode::REBOOTSTRAP_REQUIRED {
            return MetadataResponse { error_code, ..default() };
        }
        let mut answer = self.metadata(call, asked);
        for topic in &mut answer.topics {
            (topic.error_code, topic.topic_id, topic.partitions) = (error_code, default(), Vec::new());
        }
        answer
    }

    fn refuse_offsets(&self, call: &Call, asked: &OffsetFetchRequest, code: ErrorCode) -> OffsetFetchResponse {
        let mut answer = self.fetch_offsets(call, asked);
        // Version 1 has no error for the whole group.
        if !OF_ONE_OFFSET.contains(&code) && call.version.0 > 1 {
            (answer.error_code, answer.topics) = (code, Vec::new());
            answer.groups.iter_mut().for_each(|group| (group.error_code, group.topics) = (code, Vec::new()));
        }
        for one in answer.topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
            (one.error_code, one.committed_offset) = (code, -1);
        }
        for topic in answer.groups.iter_mut().flat_map(|group| &mut group.topics) {
            topic.partitions.iter_mut().for_each(|one| (one.error_code, one.committed_offset) = (code, -1));
        }
        answer
    }
}

fn produce(asked: &ProduceRequest, error_code: ErrorCode) -> ProduceResponse {
    let responses = each(&asked.topic_data, |topic| {
        let none = PartitionProduceResponse { error_code, base_offset: -1, ..default() };
        let partition_responses =
            each(&topic.partition_data, |one| PartitionProduceResponse { index: one.index, ..none.clone() });
        TopicProduceResponse { name: topic.name.clone(), topic_id: topic.topic_id, partition_responses }
    });
    ProduceResponse { responses, ..default() }
}

fn list_offsets(asked: &ListOffsetsRequest, error_code: ErrorCode) -> ListOffsetsResponse {
    let topics = each(&asked.topics, |topic| {
        let partitions = each(&topic.partitions, |one| ListOffsetsPartitionResponse {
            partition_index: one.partition_index,
            error_code,
            ..default()
        });
        ListOffsetsTopicResponse { name: topic.name.clone(), partitions }
    });
    ListOffsetsResponse { topics, ..default() }
}

fn end_of_epoch(asked: &OffsetForLeaderEpochRequest, error_code: ErrorCode) -> OffsetForLeaderEpochResponse {
    let topics = each(&asked.topics, |topic| {
        let partitions =
            each(&topic.partitions, |one| EpochEndOffset { partition: one.partition, error_code, ..default() });
        OffsetForLeaderTopicResult { topic: topic.topic.clone(), partitions }
    });
    OffsetForLeaderEpochResponse { topics, ..default() }
}

fn find_coordinator(asked: &FindCoordinatorRequest, error_code: ErrorCode) -> FindCoordinatorResponse {
    let (node_id, port) = (-1, -1);
    let coordinators = each(&asked.coordinator_keys, |key| find_coordinator_response::Coordinator {
        key: key.clone(),
        node_id,
        port,
        error_code,
        ..default()
    });
    FindCoordinatorResponse { error_code, node_id, port, coordinators, ..default() }
}

fn commit(asked: &OffsetCommitRequest, error_code: ErrorCode) -> OffsetCommitResponse {
    let topics = each(&asked.topics, |topic| {
        let partitions = each(&topic.partitions, |one| OffsetCommitResponsePartition {
            partition_index: one.partition_index,
            error_code,
        });
        OffsetCommitResponseTopic { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
    });
    OffsetCommitResponse { topics, ..default() }
}

fn commit_in_transaction(asked: &TxnOffsetCommitRequest, error_code: ErrorCode) -> TxnOffsetCommitResponse {
    let topics = each(&asked.topics, |topic| {
        let partitions = each(&topic.partitions, |one| TxnOffsetCommitResponsePartition {
            partition_index: one.partition_index,
            error_code,
        });
        TxnOffsetCommitResponseTopic { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
    });
    TxnOffsetCommitResponse { topics, ..default() }
}

fn add_partitions(asked: &AddPartitionsToTxnRequest, partition_error_code: ErrorCode) -> AddPartitionsToTxnResponse {
    let results_by_topic_v3_and_below = each(&asked.v3_and_below_topics, |topic| {
        let result = |&partition_index| AddPartitionsToTxnPartitionResult { partition_index, partition_error_code };
        let results_by_partition = each(&topic.partitions, result);
        AddPartitionsToTxnTopicResult { name: topic.name.clone(), results_by_partition }
    });
    AddPartitionsToTxnResponse { results_by_topic_v3_and_below, ..default() }
}
