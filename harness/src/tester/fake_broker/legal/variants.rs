//! The legal variants. A source is the place where a vendor does or says this. No vendor's product ran here.

use codec::{ApiKey, ApiVersion, ErrorCode};
use messages::owned::{alter_configs_response as altered, incremental_alter_configs_response as changed, *};
use records::{Budget, Codec, OwnedBatch};

use super::ways::{Always, On, Way};
use super::{Blend, Variant};
use clients::server::model::{Api as _, Log, Model};

/// Lists variants. Each has a name, a description, its sources, the case that names its choice, and its ways.
macro_rules! variants {
    ($($name:literal: $what:literal, $sources:tt => $case:expr, $($way:expr),+;)*) => {
        &[$(Variant { name: $name, what: $what, sources: &$sources, case: $case, ways: &[$(&$way as &dyn Way),+] },)*]
    };
}

const NODE: i8 = 4;
const LOGGERS: i8 = 8;
/// The sources of a config that a request has set for a node or for all nodes.
const SET_AT_RUN_TIME: [i8; 2] = [2, 3];

/// Every legal variant.
pub const BLENDS: &[Blend] = &[
    Blend { profiles: &["core", "topics", "transactions"], variants: OF_REDPANDA },
    Blend { profiles: &["core", "topics"], variants: OF_SERVICES },
    Blend { profiles: &["core"], variants: OF_OTHER_STORES },
    Blend { profiles: &["core", "transactions"], variants: OF_NEW_DESIGNS },
];

const OF_REDPANDA: &[Variant] = variants! {
    "versions-of-2024": "each API ends where Redpanda's did in 2024", ["redpanda-data/redpanda kafka/server/handlers"]
        => None,
        Always::EndsAt(VERSIONS_OF_2024),
        Always::Sets(|model| _ = model.caps.remove(&ConsumerGroupHeartbeatRequest::KEY.0));
    "no-features": "ApiVersions lists no features", ["redpanda-data/redpanda handlers/api_versions.cc"]
        => None, On::<ApiVersionsRequest>::Answer(|_, _, answer| {
            (answer.supported_features, answer.finalized_features, answer.finalized_features_epoch) = (vec![], vec![], -1);
        });
    "cluster-id-is-no-uuid": "the cluster id starts with the product's name", ["redpanda-data/redpanda handlers/metadata.cc"]
        => None,
        On::<MetadataRequest>::Answer(|_, _, answer| answer.cluster_id.iter_mut().for_each(|id| id.insert_str(0, "product."))),
        On::<DescribeClusterRequest>::Answer(|_, _, answer| answer.cluster_id.insert_str(0, "product.")),
        On::<ApiVersionsRequest>::Asked(|_, _, asked| asked.cluster_id.iter_mut().for_each(|id| *id = id.replace("product.", "")));
    "policies-in-order": "cleanup.policy always lists compact first", ["redpanda-data/redpanda model/model.cc"]
        => Some("incremental-alter-configs/append-one-element"), On::<DescribeConfigsRequest>::Answer(|_, _, answer| {
            each!(answer.results.configs, |config| {
                let values = config.synonyms.iter_mut().map(|synonym| &mut synonym.value).chain([&mut config.value]);
                values.flatten().filter(|value| *value == "delete,compact").for_each(|value| *value = "compact,delete".into());
            });
        });
    "fenced-with-the-old-error": "a coordinator never says PRODUCER_FENCED", ["redpanda-data/redpanda kafka/server/errors.h"]
        => Some("end-txn/states-replaced-transaction-of-version-1-commit"),
        On::<InitProducerIdRequest>::Recodes(ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH),
        On::<AddPartitionsToTxnRequest>::Recodes(ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH),
        On::<AddOffsetsToTxnRequest>::Recodes(ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH),
        On::<EndTxnRequest>::Recodes(ErrorCode::PRODUCER_FENCED, ErrorCode::INVALID_PRODUCER_EPOCH);
    "no-aborted-list": "an empty list of aborted transactions is null", ["redpanda-data/redpanda handlers/fetch.cc"]
        => None, On::<FetchRequest>::Answer(|_, _, answer| {
            each!(answer.responses.partitions, |one| drop(one.aborted_transactions.take_if(|all| all.is_empty())));
        });
    "few-node-configs": "a node describes only a few configs", ["redpanda-data/redpanda kafka/server/handlers"]
        => Some("describe-configs/unknown-tags-are-skipped"), On::<DescribeConfigsRequest>::Answer(|_, _, answer| {
            let of_nodes = answer.results.iter_mut().filter(|result| result.resource_type == NODE);
            let is_shown = |name: &str, source: i8| FEW_CONFIGS.contains(&name) || SET_AT_RUN_TIME.contains(&source);
            of_nodes.for_each(|result| result.configs.retain(|config| is_shown(&config.name, config.config_source)));
        });
    "results-in-another-order": "the results of a request come in reverse order", []
        => None,
        On::<ProduceRequest>::Answer(|_, _, answer| {
            answer.responses.reverse();
            each!(answer.responses, |topic| topic.partition_responses.reverse());
        }),
        On::<ListOffsetsRequest>::Answer(|_, _, answer| each!(answer.topics, |topic| topic.partitions.reverse())),
        On::<MetadataRequest>::Answer(|_, _, answer| {
            answer.topics.reverse();
            each!(answer.topics, |topic| topic.partitions.reverse());
        }),
        On::<OffsetCommitRequest>::Answer(|_, _, answer| each!(answer.topics, |topic| topic.partitions.reverse())),
        On::<OffsetFetchRequest>::Answer(|_, _, answer| each!(answer.topics, |topic| topic.partitions.reverse())),
        On::<CreateTopicsRequest>::Answer(|_, _, answer| answer.topics.reverse()),
        On::<DeleteTopicsRequest>::Answer(|_, _, answer| answer.responses.reverse()),
        On::<DescribeConfigsRequest>::Answer(|_, _, answer| {
            answer.results.reverse();
            each!(answer.results, |result| result.configs.reverse());
        });
    "start-takes-an-offset": "the start of a transaction takes an offset", ["redpanda-data/redpanda cluster/rm_stm.cc"]
        => Some("end-txn/committed-records-are-read"), On::<AddPartitionsToTxnRequest>::Answer(skip_an_offset);
    "stable-end-stops-early": "a transaction holds the last stable offset back from AddPartitionsToTxn on", ["redpanda-data/redpanda cluster/rm_stm.cc"]
        => Some("end-txn/open-transaction-beside-a-committed-one"), On::<AddPartitionsToTxnRequest>::Answer(hold_the_stable_end);
};

const OF_SERVICES: &[Variant] = variants! {
    "produce-ends-at-7": "Produce ends at version 7, and transaction.version is 1", ["redpanda-data/redpanda handlers/produce.h"]
        => None, Always::EndsAt(&[(ProduceRequest::KEY, 7)]), Always::Sets(|model| model.transaction_version = 1);
    "null-offset-metadata": "empty offset metadata comes back as null", []
        => Some("offset-commit/offset-and-metadata-are-kept"), On::<OffsetFetchRequest>::Answer(|_, _, answer| {
            each!(answer.topics.partitions, |one| drop(one.metadata.take_if(|text| text.is_empty())));
            each!(answer.groups.topics.partitions, |one| drop(one.metadata.take_if(|text| text.is_empty())));
        });
    "nodes-are-managed": "a policy forbids changes to nodes", []
        => Some("incremental-alter-configs/password-is-never-shown"),
        On::<AlterConfigsRequest>::Instead(|_, _, asked| {
            let refusal = |one: &alter_configs_request::AlterConfigsResource| altered::AlterConfigsResourceResponse {
                error_code: ErrorCode::POLICY_VIOLATION,
                error_message: Some("the service manages its nodes".to_owned()),
                resource_type: one.resource_type,
                resource_name: one.resource_name.clone(),
            };
            let is_refused = asked.resources.iter().all(|one| [NODE, LOGGERS].contains(&one.resource_type));
            is_refused.then(|| AlterConfigsResponse { responses: asked.resources.iter().map(refusal).collect(), throttle_time_ms: 0 })
        }),
        On::<IncrementalAlterConfigsRequest>::Instead(|_, _, asked| {
            let refusal = |one: &incremental_alter_configs_request::AlterConfigsResource| changed::AlterConfigsResourceResponse {
                error_code: ErrorCode::POLICY_VIOLATION,
                error_message: Some("the service manages its nodes".to_owned()),
                resource_type: one.resource_type,
                resource_name: one.resource_name.clone(),
            };
            let is_refused = asked.resources.iter().all(|one| [NODE, LOGGERS].contains(&one.resource_type));
            let responses = asked.resources.iter().map(refusal).collect();
            is_refused.then_some(IncrementalAlterConfigsResponse { responses, throttle_time_ms: 0 })
        });
    "stable-end-only-if-asked": "only consumers of committed records get the last stable offset", []
        => Some("fetch/offsets-of-the-log"), On::<FetchRequest>::Answer(|_, asked, answer| {
            if asked.isolation_level == 0 {
                each!(answer.responses.partitions, |one| one.last_stable_offset = -1);
            }
        });
    "no-topic-ids": "topics have no ids, and no request names one", []
        => Some("delete-topics/new-topic-has-a-new-id"),
        Always::EndsAt(WITHOUT_TOPIC_IDS),
        Always::Sets(|model| _ = model.caps.remove(&ConsumerGroupHeartbeatRequest::KEY.0)),
        On::<MetadataRequest>::Answer(|_, _, answer| each!(answer.topics, |topic| topic.topic_id = [0; 16])),
        On::<CreateTopicsRequest>::Answer(|_, _, answer| each!(answer.topics, |topic| topic.topic_id = [0; 16]));
    "only-group-coordinators": "FindCoordinator ends at version 0, so no client finds the coordinator of a transaction", []
        => None, Always::EndsAt(&[(FindCoordinatorRequest::KEY, 0)]);
    "slow-writes": "a write takes 400 ms", [] => None, Always::DelaysWrites(400);
    "unknown-tags": "responses have a tagged field that no definition has", [] => None, Always::AddsTag;
    "one-batch-in-each-fetch": "Fetch returns one batch of each partition", []
        => None, On::<FetchRequest>::Asked(|_, _, asked| {
            if asked.min_bytes <= 1 && asked.session_id == 0 {
                each!(asked.topics.partitions, |one| one.partition_max_bytes = one.partition_max_bytes.min(1));
            }
        });
    "any-node-takes-writes": "each node takes the writes to each partition", ["pkg.go.dev/github.com/grafana/warpstream-go"]
        => Some("metadata/nodes-agree-on-the-leader"), On::<ProduceRequest>::Instead(|model, call, asked| {
            (1..=3).find_map(|node| {
                call.node = node;
                let (mut answer, mut is_refused) = (asked.answer(model, call), true);
                answer.each_error_code(&mut |code| is_refused &= *code == ErrorCode::NOT_LEADER_OR_FOLLOWER);
                (!is_refused).then_some(answer)
            })
        });
    "batches-without-epoch": "batches have no leader epoch, although Metadata has one", ["streamnative/kop KopLogValidator.java"]
        => Some("fetch/batches-have-their-leader-epoch"), On::<FetchRequest>::Answer(forget_epochs);
    "stranger-has-a-wrong-generation": "a heartbeat of an unknown member gets ILLEGAL_GENERATION if its group has members", []
        => Some("heartbeat/unknown-member"), On::<HeartbeatRequest>::Answer(|_, asked, answer| {
            if answer.error_code == ErrorCode::UNKNOWN_MEMBER_ID && asked.member_id == "nobody" {
                answer.error_code = ErrorCode::ILLEGAL_GENERATION;
            }
        });
};

const OF_OTHER_STORES: &[Variant] = variants! {
    "topics-never-grow": "the broker lacks CreatePartitions", []
        => None, Always::Sets(|model| _ = model.caps.remove(&CreatePartitionsRequest::KEY.0));
    "ids-only-in-metadata": "CreateTopics ends at version 4, so only Metadata tells the id of a topic", []
        => None, Always::EndsAt(&[(CreateTopicsRequest::KEY, 4)]);
    "no-leader-epochs": "the leader epoch is always -1", ["streamnative/kop KafkaResponseUtils.java"]
        => Some("fetch/batches-have-their-leader-epoch"),
        On::<MetadataRequest>::Answer(|_, _, answer| each!(answer.topics.partitions, |one| one.leader_epoch = -1)),
        On::<ListOffsetsRequest>::Answer(|_, _, answer| each!(answer.topics.partitions, |one| one.leader_epoch = -1)),
        On::<FetchRequest>::Answer(forget_epochs);
    "no-fetch-sessions": "the broker opens no fetch session", ["klaudworks/klite handler/fetch.go"]
        => Some("fetch/session-answers-with-the-data"), Always::Sets(|model| model.session_slots = 0);
    "transaction-version-1": "the feature transaction.version is 1", []
        => Some("end-txn/next-transaction-has-a-new-epoch"), Always::Sets(|model| model.transaction_version = 1);
    "no-log-start": "Fetch does not tell the start of the log", ["streamnative/kop PartitionLog.java"]
        => Some("fetch/offsets-of-the-log"),
        On::<FetchRequest>::Answer(|_, _, answer| each!(answer.responses.partitions, |one| one.log_start_offset = -1));
    "unknown-partition-is-elsewhere": "Fetch of an unknown partition gets NOT_LEADER_OR_FOLLOWER", ["streamnative/kop PartitionLog.java"]
        => Some("fetch/unknown-partition"),
        On::<FetchRequest>::Recodes(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    "joins-at-once": "a new member never gets MEMBER_ID_REQUIRED", ["streamnative/kop GroupCoordinator.java"]
        => Some("join-group/member-id-is-required"), On::<JoinGroupRequest>::Asked(|_, call, asked| {
            if asked.group_instance_id.is_none() {
                call.version = ApiVersion(call.version.0.min(3));
            }
        });
    "old-generation-is-a-stranger": "a commit of an old generation gets UNKNOWN_MEMBER_ID", []
        => Some("offset-commit/old-generation"),
        On::<OffsetCommitRequest>::Recodes(ErrorCode::ILLEGAL_GENERATION, ErrorCode::UNKNOWN_MEMBER_ID),
        On::<TxnOffsetCommitRequest>::Recodes(ErrorCode::ILLEGAL_GENERATION, ErrorCode::UNKNOWN_MEMBER_ID);
    "new-member-leads": "the newest member leads each generation of a classic group", []
        => Some("sync-group/each-member-has-its-own"), Always::Sets(Model::promote_new_members);
    "first-epoch-is-1": "a producer without transactions starts at epoch 1", []
        => Some("init-producer-id/ids-differ"), On::<InitProducerIdRequest>::Answer(|_, asked, answer| {
            if asked.transactional_id.is_none() && answer.producer_epoch == 0 {
                answer.producer_epoch = 1;
            }
        });
    "errors-without-messages": "the errors of Produce have no message", ["klaudworks/klite handler/produce.go"]
        => None, On::<ProduceRequest>::Answer(|_, _, answer| each!(answer.responses.partition_responses, |one| one.error_message = None));
};

const OF_NEW_DESIGNS: &[Variant] = variants! {
    "newest-group-versions": "each API of groups has only the newest version that `core` names", []
        => None, Always::HasOnly(NEWEST_OF_GROUPS);
    "aborted-records-left-out": "a consumer of committed records gets no aborted record", []
        => None, On::<FetchRequest>::Answer(|_, _, answer| each!(answer.responses.partitions, leave_out_aborted));
};

const NEWEST_OF_GROUPS: &[(ApiKey, i16)] = &[
    (FindCoordinatorRequest::KEY, 2),
    (JoinGroupRequest::KEY, 5),
    (SyncGroupRequest::KEY, 3),
    (HeartbeatRequest::KEY, 3),
    (LeaveGroupRequest::KEY, 1),
    (OffsetCommitRequest::KEY, 9),
    (OffsetFetchRequest::KEY, 9),
];

const FEW_CONFIGS: [&str; 5] =
    ["listeners", "log.dirs", "log.retention.ms", "num.partitions", "auto.create.topics.enable"];

const WITHOUT_TOPIC_IDS: &[(ApiKey, i16)] = &[
    (ProduceRequest::KEY, 12),
    (FetchRequest::KEY, 12),
    (MetadataRequest::KEY, 11),
    (OffsetCommitRequest::KEY, 9),
    (OffsetFetchRequest::KEY, 9),
    (DeleteTopicsRequest::KEY, 5),
    (TxnOffsetCommitRequest::KEY, 5),
];

const VERSIONS_OF_2024: &[(ApiKey, i16)] = &[
    (ProduceRequest::KEY, 7),
    (FetchRequest::KEY, 11),
    (ListOffsetsRequest::KEY, 4),
    (MetadataRequest::KEY, 8),
    (OffsetCommitRequest::KEY, 8),
    (OffsetFetchRequest::KEY, 7),
    (FindCoordinatorRequest::KEY, 3),
    (JoinGroupRequest::KEY, 6),
    (LeaveGroupRequest::KEY, 4),
    (SyncGroupRequest::KEY, 4),
    (ListGroupsRequest::KEY, 4),
    (ApiVersionsRequest::KEY, 3),
    (CreateTopicsRequest::KEY, 6),
    (DeleteTopicsRequest::KEY, 5),
    (InitProducerIdRequest::KEY, 3),
    (AddOffsetsToTxnRequest::KEY, 1),
    (EndTxnRequest::KEY, 3),
    (TxnOffsetCommitRequest::KEY, 3),
    (DescribeAclsRequest::KEY, 2),
    (CreateAclsRequest::KEY, 2),
    (DeleteAclsRequest::KEY, 2),
];

fn forget_epochs(_: &mut Model, _: &FetchRequest, answer: &mut FetchResponse) {
    each!(answer.responses.partitions.records, |bytes| {
        let mut batches = OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default();
        batches.iter_mut().for_each(|batch| batch.partition_leader_epoch = -1);
        *bytes = batches.iter().flat_map(|batch| batch.encode().unwrap_or_default()).collect();
    });
}

/// Takes the records out of each aborted batch. The empty batch lets a consumer go on behind it.
fn leave_out_aborted(result: &mut fetch_response::PartitionData) {
    let Some((aborted, bytes)) =
        result.aborted_transactions.as_mut().filter(|all| !all.is_empty()).zip(result.records.as_mut())
    else {
        return;
    };
    let mut batches = OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default();
    for batch in &mut batches {
        let has_it = |one: &fetch_response::AbortedTransaction| {
            batch.is_transactional && one.producer_id == batch.producer_id && one.first_offset <= batch.base_offset
        };
        if batch.is_control {
            aborted.retain(|one| !has_it(one));
        } else if aborted.iter().any(has_it) {
            (batch.records, batch.codec) = (Vec::new(), Codec::None);
        }
    }
    aborted.clear();
    *bytes = batches.iter().flat_map(|batch| batch.encode().unwrap_or_default()).collect();
}

/// Uses up an offset of each partition that a transaction has added.
fn skip_an_offset(model: &mut Model, _: &AddPartitionsToTxnRequest, answer: &mut AddPartitionsToTxnResponse) {
    each_added_log(model, answer, |log| log.end += 1);
}

fn hold_the_stable_end(model: &mut Model, asked: &AddPartitionsToTxnRequest, answer: &mut AddPartitionsToTxnResponse) {
    each_added_log(model, answer, |log| _ = log.announced.entry(asked.v3_and_below_producer_id).or_insert(log.end));
}

fn each_added_log(model: &mut Model, answer: &AddPartitionsToTxnResponse, change: impl Fn(&mut Log)) {
    for topic in &answer.results_by_topic_v3_and_below {
        for added in topic.results_by_partition.iter().filter(|one| one.partition_error_code == ErrorCode::NONE) {
            let logs = model.topics.get_mut(&topic.name).into_iter().flat_map(|topic| &mut topic.logs);
            (0..).zip(logs).filter(|(index, _)| *index == added.partition_index).for_each(|(_, log)| change(log));
        }
    }
}
