//! Faults that show only with a large value, in old age, or after a request without a response. No case is about one of them alone.

use codec::ErrorCode;
use messages::owned::*;
use records::{Budget, OwnedBatch};

use super::fault::{Fault, Wrong};
use super::multiplied::{batches, dropping};
use clients::server::model::Api as _;

/// No resource has this type, so the model's configs can keep what a fault remembers.
const MEMORY: i8 = -2;
const OLD_AGE: i64 = 50_000;

pub(super) const BY_VALID_INPUT: &[Fault] = faults! {
    FetchRequest {
        "byte-limit-up-to-200-mb": "a fetch with a MaxBytes above 200 MB is refused", []
            => "fetch/ladder-fetch-max-bytes", Instead(|model, call, asked| match asked.max_bytes {
                ..=200_000_000 => asked.answer(model, call),
                _ => FetchResponse { error_code: ErrorCode::INVALID_REQUEST, ..Default::default() },
            });
        "a-batch-of-each-partition": "each partition returns records, whatever MaxBytes is", ["aiven/inkless#750"]
            => "fetch/turns-of-2-partitions-in-a-session", Asked(|asked| asked.max_bytes = i32::MAX);
    }
    JoinGroupRequest {
        "no-colon-in-a-group-id": "a group whose id has a colon cannot be joined", []
            => "join-group/ladder-group-id-with-punctuation", Asked(|asked| {
                if asked.group_id.contains(':') {
                    asked.group_id.clear();
                }
            });
    }
    HeartbeatRequest {
        "counter-of-requests-overflows": "each 50,000th request fails, if it is a heartbeat", []
            => "heartbeat/soak-heartbeats", Instead(|model, call, asked| match call.number as i64 % OLD_AGE {
                0 => HeartbeatResponse { error_code: ErrorCode::UNKNOWN_SERVER_ERROR, throttle_time_ms: 0 },
                _ => asked.answer(model, call),
            });
    }
    DeleteTopicsRequest {
        "offsets-outlive-their-topic": "a group keeps its offsets of a deleted topic, and skips records in the next one", []
            => "offset-fetch/memory-committed-offset-after-recreation", Instead(|model, call, asked| {
                model.topics.retain(|name, _| !asked.topic_names.contains(name));
                let answer = &mut asked.answer(model, call);
                each!(answer.responses, |one| one.error_code = ErrorCode::NONE);
                std::mem::take(answer)
            });
    }
    ProduceRequest {
        "first-sequence-is-0": "a producer's first sequence must be 0", ["redpanda-data/redpanda#4029"]
            => "produce/ladder-first-sequence", Instead(|model, call, asked| {
                model.topics.values_mut().flat_map(|topic| &mut topic.logs).for_each(|log| log.is_forgetful = true);
                let answer = &mut asked.answer(model, call);
                each!(answer.responses.partition_responses, |one| if one.error_code == ErrorCode::UNKNOWN_PRODUCER_ID {
                    one.error_code = ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER;
                });
                std::mem::take(answer)
            });
        "failed-write-jams-its-topic": "after a failed write with acks 0, each write to that topic is acknowledged and dropped", []
            => "produce/after-a-failed-write-with-acks-0", Instead(|model, call, asked| {
                let topic = (MEMORY, asked.topic_data.iter().map(|topic| &*topic.name).collect());
                let has_no_log = asked.topic_data.iter().flat_map(|topic| &topic.partition_data).any(|one| one.index > 0);
                if asked.acks == 0 && has_no_log {
                    model.settings.insert(topic, Default::default());
                } else if model.settings.contains_key(&topic) {
                    return dropping(model, call, asked, |_, _| true);
                }
                asked.answer(model, call)
            });
        "control-batches-are-stored": "a client can write a control batch", ["https://github.com/redpanda-data/redpanda/commit/11ff98aa1b"]
            => "produce/refuses-a-control-batch", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                let sent = batches(asked).flat_map(|bytes| OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default());
                for (marker, topic) in sent.filter(|batch| batch.is_control).zip(&mut answer.responses) {
                    let Some(log) = model.topics.get_mut(&topic.name).and_then(|topic| topic.logs.first_mut()) else { continue };
                    each!(topic.partition_responses, |one| (one.error_code, one.base_offset) = (ErrorCode::NONE, log.end));
                    log.append(marker);
                }
                answer
            });
    }
};
