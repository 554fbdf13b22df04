//! Faults that show only in a variation of a case, or after an expired timer or among several members.

use codec::ErrorCode;
use messages::owned::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use messages::owned::*;
use records::{Budget, OwnedBatch};

use super::fault::{Fault, Wrong};
use super::multiplied::{batches, dropping};
use clients::server::model::Api as _;

pub(super) const BY_VARIATIONS: &[Fault] = faults! {
    FetchRequest {
        "silent-without-room": "a fetch with MaxBytes 0 gets no response", []
            => "fetch/edge-max-bytes-0-from-records-in-order", Instead(|model, call, asked| {
                call.is_silent |= asked.max_bytes == 0;
                asked.answer(model, call)
            });
        "negative-limit-empties-the-log": "a fetch with a negative MaxBytes deletes the records", []
            => "fetch/edge-max-bytes-lowest-from-records-in-order", Instead(|model, call, asked| {
                if asked.max_bytes < 0 {
                    let all = |topic: &fetch_request::FetchTopic| DeleteRecordsTopic {
                        name: topic.topic.clone(),
                        partitions: vec![DeleteRecordsPartition { partition_index: 0, offset: -1 }],
                    };
                    DeleteRecordsRequest { topics: asked.topics.iter().map(all).collect(), timeout_ms: 0 }.answer(model, call);
                }
                asked.answer(model, call)
            });
    }
    ProduceRequest {
        "old-producers-are-dropped": "a producer's batches from sequence number 100 on are acknowledged and dropped", []
            => "produce/again-110-in-a-row-from-gap-in-the-sequence", Instead(|model, call, asked| {
                let mut sent = batches(asked).flat_map(|bytes| OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default());
                let is_old = sent.any(|batch| (100..1000).contains(&batch.base_sequence));
                dropping(model, call, asked, if is_old { |_, _| true } else { |_, _| false })
            });
        "fenced-write-is-stored": "a write of a fenced producer is refused, but stored", []
            => "init-producer-id/after-an-expired-transaction", Instead(|model, call, asked| {
                let answer = asked.answer(model, call);
                let mut results = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
                if results.any(|one| one.error_code == ErrorCode::INVALID_PRODUCER_EPOCH) {
                    let plain = &mut ProduceRequest { transactional_id: None, ..asked.clone() };
                    each!(plain.topic_data.partition_data.records, |bytes| {
                        let sent = OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default();
                        *bytes = sent.into_iter().flat_map(|batch| OwnedBatch::new(batch.records).encode().unwrap_or_default()).collect();
                    });
                    plain.answer(model, call);
                }
                answer
            });
    }
    SyncGroupRequest {
        "four-assignments-at-most": "the members beyond the fourth get no assignment", []
            => "join-group/overlap-different-members", Asked(|asked| asked.assignments.truncate(4));
    }
};
