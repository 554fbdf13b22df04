//! Faults in writing and reading logs.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use codec::ErrorCode;
use messages::owned::{metadata_request::MetadataRequestTopic, *};
use records::{Budget, Codec, OwnedBatch};

use super::fault::{Fault, Wrong};
use clients::server::model::{Api as _, Call, Change, Model};

pub(super) const LOGS: &[Fault] = faults! {
    ProduceRequest {
        "sequences-outlive-their-topic": "a recreated topic takes a batch for a retry of one in the deleted topic", []
            => "produce/memory-sequence-after-recreation", Instead(remember_sequences_by_name);
        "produce-names-another-topic": "the response names a topic that the request did not", []
            => "produce/headers-are-kept", Answer(|answer| each!(answer.responses, |one| one.name = "other".into()));
        "records-of-any-age": "message.timestamp.before.max.ms is ignored", []
            => "produce/timestamp-too-far-back", WithoutConfigs;
        "anybody-writes": "an unauthorized user can produce", []
            => "produce/user-without-rights", ToAnybody;
        "throttle-time-hidden": "a throttled client gets a throttle time of 0", []
            => "produce/rate-above-the-quota", Answer(|answer| answer.throttle_time_ms = 0);
        "throttled-in-name-only": "a client that is throttled is served at once", []
            => "produce/throttled-client-is-muted", Instead(|model, call, asked| {
                let answer = asked.answer(model, call);
                model.quotas.muted.clear();
                answer
            });
        "new-limit-ignored": "a batch that exceeds a changed size limit gets no error", []
            => "produce/changed-limit-is-used", Hides(&[ErrorCode::MESSAGE_TOO_LARGE]);
        "second-partition-begins-at-one": "the base offsets of two partitions are mixed up", []
            => "produce/partitions-have-their-own-logs", Answer(|answer| each!(answer.responses.partition_responses, |one| one.base_offset += i64::from(one.index == 1)));
        "wrong-base-offset": "the response names the offset of the last record, not of the first", []
            => "produce/offsets-follow-one-another", Answer(|answer| each!(answer.responses.partition_responses, |one| one.base_offset = 1));
        "acks-0-answered": "a request with Acks 0 gets a response", []
            => "produce/acks-0-has-no-answer", Asked(|asked| if asked.acks == 0 { asked.acks = 1; });
        "wrong-crc-taken": "the CRC of a batch is ignored", []
            => "produce/wrong-crc", Asked(|asked| written(asked, |_| {}));
        "duplicates-written": "an idempotent producer's retry is written twice", []
            => "produce/same-batch-twice", Asked(without_producer);
        "gap-in-sequence-taken": "a batch is accepted although the one before it is missing", []
            => "produce/gap-in-the-sequence", Instead(|model, call, asked| write_despite(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, model, call, asked));
        "old-epoch-taken": "an idempotent producer can write with an old epoch", []
            => "produce/old-producer-epoch", Instead(|model, call, asked| write_despite(ErrorCode::INVALID_PRODUCER_EPOCH, model, call, asked));
        "any-size-taken": "max.message.bytes is ignored", []
            => "produce/record-too-large", WithoutConfigs;
        "time-of-writing-ignored": "message.timestamp.type is ignored", []
            => "produce/log-append-time", WithoutConfigs;
        "codec-of-topic-ignored": "compression.type is ignored", []
            => "produce/topic-sets-the-codec", WithoutConfigs;
        "compacted-without-keys": "a compacted topic accepts records without a key", []
            => "produce/record-without-key-in-a-compacted-topic", WithoutConfigs;
        "unknown-partition-taken": "records for a partition that does not exist are reported as written", []
            => "produce/unknown-partition", Hides(&[ErrorCode::UNKNOWN_TOPIC_OR_PARTITION]);
        "zstd-at-any-version": "a Zstandard batch is accepted before version 7", []
            => "produce/zstd-before-version-7", Instead(|model, call, asked| {
                call.version.0 = call.version.0.max(7);
                asked.answer(model, call)
            });
        "records-from-the-future": "message.timestamp.after.max.ms is ignored", []
            => "produce/timestamp-too-far-ahead", Hides(&[ErrorCode::INVALID_TIMESTAMP]);
        "missing-record-hidden": "a batch with fewer records than it claims gets no error", []
            => "produce/count-too-high", Hides(&[ErrorCode::CORRUPT_MESSAGE, ErrorCode::INVALID_RECORD]);
        "extra-record-hidden": "a batch with more records than it claims gets no error", []
            => "produce/count-too-low", Hides(&[ErrorCode::CORRUPT_MESSAGE, ErrorCode::INVALID_RECORD]);
        "max-timestamp-trusted": "a batch keeps the MaxTimestamp -1 of its producer, so a search by time misses it", ["redpanda-data/redpanda#25200"]
            => "list-offsets/by-time-without-a-max-timestamp", Instead(keep_unset_max_timestamps);
        "append-time-hidden": "the response omits the log append time", []
            => "produce/log-append-time", Answer(|answer| each!(answer.responses.partition_responses, |one| one.log_append_time_ms = -1));
    }
    FetchRequest {
        "batches-in-the-current-epoch": "leaders are elected often, and old batches then have the current leader epoch", []
            => "fetch/memory-leader-epoch-of-a-batch-after-growth", Instead(|model, call, asked| {
                let epoch = elect_again(model, call);
                let mut answer = asked.answer(model, call);
                batches(&mut answer, |batch| batch.partition_leader_epoch = epoch);
                answer
            });
        "fetch-names-another-topic": "the response names a topic that the request did not", []
            => "fetch/records-in-order", Answer(|answer| each!(answer.responses, |one| one.topic = "other".into()));
        "null-records-beside-error": "a partition with an error has null records", ["KafScale/platform#611"]
            => "fetch/past-the-end", Answer(|answer| each!(answer.responses.partitions, |one| if one.error_code.0 != 0 { one.records = None }));
        "session-loses-partitions": "an incremental fetch returns no records unless it names a topic", []
            => "fetch/session-tells-only-what-changed", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                answer.responses.retain(|_| !asked.topics.is_empty());
                answer
            });
        "session-never-waits": "an incremental fetch that names no topic is answered at once", ["redpanda-data/redpanda#1123"]
            => "fetch/session-waits-for-data", Asked(|asked| if asked.topics.is_empty() { asked.max_wait_ms = 0 });
        "first-partition-hogs": "a full fetch response always has the records of the first partition", ["redpanda-data/redpanda#2949"]
            => "fetch/turns-of-2-partitions-in-a-session", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                let later = answer.responses.iter_mut().flat_map(|topic| &mut topic.partitions).filter(|one| one.partition_index > 0);
                later.filter(|_| asked.max_bytes == 1).for_each(|one| one.records = Some(Vec::new()));
                answer
            });
        "gaps-closed": "the records of a compacted batch are numbered without gaps", ["kroxylicious/kroxylicious#841"]
            => "fetch/gap-in-a-compacted-topic", Answer(|answer| batches(answer, |batch| {
                (batch.base_offset..).zip(&mut batch.records).for_each(|(offset, record)| record.offset = offset);
            }));
        "session-never-forgets": "a fetch session keeps the partitions that the client removed", []
            => "fetch/forgotten-partition", Asked(|asked| asked.forgotten_topics_data.clear());
        "unknown-session-hidden": "a fetch in an unknown session gets no error", []
            => "fetch/unknown-session", Hides(&[ErrorCode::FETCH_SESSION_ID_NOT_FOUND]);
        "session-epoch-hidden": "a fetch with a wrong session epoch gets no error", []
            => "fetch/wrong-session-epoch", Hides(&[ErrorCode::INVALID_FETCH_SESSION_EPOCH]);
        "fetch-by-name-only": "a fetch does not find a topic by its id", []
            => "fetch/records-in-order", Asked(|asked| each!(asked.topics, |topic| topic.topic_id = [0; 16]));
        "unknown-id-is-empty": "a fetch for an unknown topic id gets no error", []
            => "fetch/unknown-topic-id", Hides(&[ErrorCode::UNKNOWN_TOPIC_ID]);
        "minimum-ignored": "MinBytes is ignored once any record is available", []
            => "fetch/fewer-bytes-than-the-minimum", Asked(|asked| asked.min_bytes = 1);
        "anybody-reads": "an unauthorized user gets records", []
            => "fetch/user-without-rights", ToAnybody;
        "quota-of-consumers-ignored": "consumers may read at any rate", []
            => "fetch/rate-above-the-quota", Answer(|answer| answer.throttle_time_ms = 0);
        "old-values-stay": "a compacted topic keeps every value of a key", []
            => "fetch/compacted-topic", WithoutConfigs;
        "last-record-lost": "the last record of a compressed batch is missing", []
            => "produce/gzip-is-read-back", Answer(|answer| batches(answer, |batch| if batch.codec != Codec::None { lose_last(batch, batch.codec) }));
        "high-watermark-off-by-one": "the high watermark is the offset of the last record", []
            => "fetch/records-in-order", Answer(|answer| each!(answer.responses.partitions, |one| one.high_watermark -= 1));
        "first-partition-read": "only the first of several partitions is answered", []
            => "fetch/several-partitions", Answer(|answer| each!(answer.responses, |topic| topic.partitions.truncate(1)));
        "limits-of-fetch-ignored": "the response exceeds the requested size limits", []
            => "fetch/no-more-than-asked-for", Asked(|asked| {
                asked.max_bytes = 1_000_000;
                each!(asked.topics.partitions, |one| one.partition_max_bytes = 1_000_000);
            });
        "producer-sets-leader-epoch": "batches keep the leader epoch that the producer wrote", []
            => "fetch/batches-have-their-leader-epoch", Answer(|answer| batches(answer, |batch| batch.partition_leader_epoch = 77));
        "leader-epoch-ignored": "a fetch with a future leader epoch succeeds", []
            => "fetch/leader-epoch-to-come", Asked(|asked| each!(asked.topics.partitions, |one| one.current_leader_epoch = -1));
        "offsets-within-batch": "the offsets of each batch begin with 0", []
            => "fetch/records-in-order", Answer(|answer| batches(answer, |batch| {
                batch.base_offset = 0;
                (0..).zip(&mut batch.records).for_each(|(offset, record)| record.offset = offset);
            }));
        "stale-crc": "a batch's CRC does not match its bytes", []
            => "fetch/records-in-order", Answer(|answer| each!(answer.responses.partitions.records, |bytes| if bytes.len() > RECORDS_AT { bytes[ATTRIBUTES_AT - 1] ^= 1 }));
        "timestamps-dropped": "every record of a batch has the timestamp of the first", []
            => "produce/timestamps-are-kept", Answer(|answer| batches(answer, |batch| batch.records.iter_mut().for_each(|record| record.timestamp = batch.base_timestamp)));
        "headers-dropped": "records have no headers", []
            => "produce/headers-are-kept", Answer(|answer| batches(answer, |batch| each!(batch.records, |record| record.headers.clear())));
        "null-as-empty": "a null value is read as an empty one", []
            => "produce/null-is-not-empty", Answer(|answer| batches(answer, |batch| each!(batch.records, |record| _ = record.value.get_or_insert_default())));
        "no-progress": "a batch larger than the limit is never returned", []
            => "fetch/batch-larger-than-every-limit", Instead(|model, call, asked| {
                let mut answer = asked.answer(model, call);
                if asked.max_bytes == 1 { answer.responses.iter_mut().for_each(|topic| each!(topic.partitions.records, Vec::clear)); }
                answer
            });
        "past-the-end-hidden": "an offset after the end is answered without an error", []
            => "fetch/past-the-end", Hides(&[ErrorCode::OFFSET_OUT_OF_RANGE]);
        "aborted-not-named": "the response does not name the transactions that were aborted", []
            => "end-txn/aborted-records-are-marked", Answer(|answer| each!(answer.responses.partitions, |one| one.aborted_transactions = Some(Vec::new())));
        "uncommitted-read": "a read-committed fetch returns uncommitted records", []
            => "end-txn/committed-records-are-read", Asked(|asked| asked.isolation_level = 0);
        "waits-to-the-end": "a waiting fetch is answered only when it times out", []
            => "fetch/answer-comes-with-the-data", Asked(|asked| asked.min_bytes = 1_000_000);
        "last-snappy-record-lost": "the last record of each snappy batch is missing", []
            => "produce/snappy-is-read-back", Answer(|answer| batches(answer, |batch| lose_last(batch, Codec::Snappy)));
        "last-lz4-record-lost": "the last record of each lz4 batch is missing", []
            => "produce/lz4-is-read-back", Answer(|answer| batches(answer, |batch| lose_last(batch, Codec::Lz4)));
        "last-zstd-record-lost": "the last record of each zstd batch is missing", []
            => "produce/zstd-is-read-back", Answer(|answer| batches(answer, |batch| lose_last(batch, Codec::Zstd)));
        "headers-sorted": "a record's headers are sorted by key", []
            => "produce/headers-are-kept", Answer(|answer| batches(answer, |batch| each!(batch.records, |record| record.headers.sort_by_key(|(key, _)| key.clone()))));
        "before-the-start-hidden": "an offset before the start of the log gets no error", []
            => "fetch/deleted-records", Hides(&[ErrorCode::OFFSET_OUT_OF_RANGE]);
        "never-waits": "MaxWaitMs is ignored", []
            => "fetch/waits-for-data", Asked(|asked| asked.max_wait_ms = 0);
        "open-transaction-is-stable": "the last stable offset is always the high watermark", []
            => "end-txn/committed-records-are-read", Answer(|answer| each!(answer.responses.partitions, |one| one.last_stable_offset = one.high_watermark));
        "always-read-committed": "a read-uncommitted fetch omits the records of an open transaction", []
            => "end-txn/read-uncommitted", Asked(|asked| asked.isolation_level = 1);
    }
};

pub(super) const OFFSETS: &[Fault] = faults! {
    OffsetForLeaderEpochRequest {
        "end-of-epoch-off-by-one": "an epoch ends at its last record, not after it", []
            => "offset-for-leader-epoch/end-of-the-first-epoch", Answer(|answer| each!(answer.topics.partitions, |one| one.end_offset -= 1));
    }
    ListOffsetsRequest {
        "offsets-in-the-current-epoch": "leaders are elected often, and old offsets then have the current leader epoch", []
            => "list-offsets/memory-leader-epoch-of-an-offset-after-growth", Instead(|model, call, asked| {
                let epoch = elect_again(model, call);
                let answer = &mut asked.answer(model, call);
                each!(answer.topics.partitions, |one| one.leader_epoch = epoch);
                std::mem::take(answer)
            });
        "offsets-of-another-partition": "the response names a partition that the request did not", []
            => "list-offsets/end-and-start", Answer(|answer| each!(answer.topics.partitions, |one| one.partition_index = 7));
        "lookup-creates-a-topic": "an unknown topic gets error 3, but is created", []
            => "list-offsets/creates-no-topic", Instead(|model, call, asked| {
                let answer = asked.answer(model, call);
                let topics = asked.topics.iter().map(|topic| MetadataRequestTopic { name: Some(topic.name.clone()), topic_id: [0; 16] });
                MetadataRequest { topics: Some(topics.collect()), ..Default::default() }.answer(model, call);
                answer
            });
        "deleted-record-by-time": "a timestamp lookup returns the deleted first record of a batch", []
            => "list-offsets/by-time-after-deletion", Answer(|answer| each!(answer.topics.partitions, |one| if one.timestamp > 0 { one.offset = 0 }));
        "zero-without-records": "a timestamp lookup in an empty topic returns offset 0", []
            => "list-offsets/time-in-an-empty-topic", Answer(|answer| each!(answer.topics.partitions, |one| one.offset = one.offset.max(0)));
        "kept-for-ever": "retention.ms is ignored", []
            => "list-offsets/start-after-retention-by-time", WithoutConfigs;
        "grows-for-ever": "retention.bytes is ignored", []
            => "list-offsets/oldest-records-go-by-size", WithoutConfigs;
        "end-off-by-one": "the end of the log is the offset of the last record", []
            => "list-offsets/end-and-start", Answer(|answer| each!(answer.topics.partitions, |one| one.offset = (one.offset - 1).max(0)));
        "time-ignored": "a timestamp lookup returns the start of the log", []
            => "list-offsets/by-time", Asked(|asked| each!(asked.topics.partitions, |one| if one.timestamp > 0 { one.timestamp = -2 }));
        "greatest-is-last": "a lookup of the greatest timestamp returns the end of the log", []
            => "list-offsets/greatest-timestamp", Asked(|asked| each!(asked.topics.partitions, |one| if one.timestamp == -3 { one.timestamp = -1 }));
        "empty-topic-without-end": "an empty topic has -1 as its start and end", []
            => "list-offsets/empty-topic", Answer(|answer| each!(answer.topics.partitions, |one| if one.offset == 0 { one.offset = -1; }));
    }
    DeleteRecordsRequest {
        "nothing-is-deleted": "records are reported as deleted but remain", []
            => "list-offsets/start-after-deletion", Asked(|asked| each!(asked.topics.partitions, |one| one.offset = 0));
    }
};

/// Byte offsets in a record batch.
const ATTRIBUTES_AT: usize = 21;
const PRODUCER_AT: usize = 43;
const RECORDS_AT: usize = 61;

/// Changes the bytes of each produced batch and recomputes its CRC.
fn written(asked: &mut ProduceRequest, change: fn(&mut Vec<u8>)) {
    each!(asked.topic_data.partition_data.records, |bytes| if bytes.len() > RECORDS_AT {
        change(bytes);
        let crc = records::crc32c(&bytes[ATTRIBUTES_AT..]);
        bytes[ATTRIBUTES_AT - 4..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    });
}

/// Writes batches, and gives each its MaxTimestamp -1 back.
fn keep_unset_max_timestamps(model: &mut Model, call: &mut Call, asked: &ProduceRequest) -> ProduceResponse {
    let answer = asked.answer(model, call);
    for (topic, results) in asked.topic_data.iter().zip(&answer.responses) {
        for (one, result) in topic.partition_data.iter().zip(&results.partition_responses) {
            let sent = OwnedBatch::read_all(one.records.as_deref().unwrap_or_default(), &mut Budget::default());
            let is_unset = sent.is_ok_and(|sent| sent.iter().any(|batch| batch.max_timestamp == -1));
            let known =
                model.topics.iter_mut().find(|(name, known)| **name == topic.name || known.id == topic.topic_id);
            if let Some((_, known)) = known.filter(|_| is_unset && result.error_code == ErrorCode::NONE) {
                known.logs[one.index as usize].change_last(|batch| batch.max_timestamp = -1);
            }
        }
    }
    answer
}

/// Clears the producer fields, so that each batch is treated as non-idempotent.
fn without_producer(asked: &mut ProduceRequest) {
    written(asked, |bytes| bytes[PRODUCER_AT..PRODUCER_AT + 14].fill(0xff));
}

/// Stores the batches of an idempotent producer that a correct broker refuses with this error.
fn write_despite(error: ErrorCode, model: &mut Model, call: &mut Call, asked: &ProduceRequest) -> ProduceResponse {
    let answer = asked.answer(model, call);
    let mut results = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
    if asked.transactional_id.is_some() || !results.all(|one| one.error_code == error) {
        return answer;
    }
    let mut unchecked = asked.clone();
    without_producer(&mut unchecked);
    unchecked.answer(model, call)
}

/// Acknowledges a batch without storing it, if an earlier topic of that name had one with its producer and sequence.
fn remember_sequences_by_name(model: &mut Model, call: &mut Call, asked: &ProduceRequest) -> ProduceResponse {
    use messages::owned::produce_response::{PartitionProduceResponse, TopicProduceResponse};
    /// The id of the topic that first got a batch, by the topic's name and the batch's producer, epoch and sequence.
    type Seen = BTreeMap<(String, Vec<u8>), [u8; 16]>;
    static SEEN: Mutex<Seen> = Mutex::new(BTreeMap::new());
    let repeated = asked.topic_data.first().filter(|topic| {
        let bytes = topic.partition_data.first().and_then(|one| one.records.as_deref()).unwrap_or_default();
        let producer = bytes.get(PRODUCER_AT..PRODUCER_AT + 14).filter(|producer| producer[0] != 0xff);
        producer.zip(model.topics.get(&topic.name)).is_some_and(|(producer, now)| {
            let mut seen = SEEN.lock().unwrap_or_else(PoisonError::into_inner);
            *seen.entry((topic.name.clone(), producer.to_vec())).or_insert(now.id) != now.id
        })
    });
    let Some(topic) = repeated else { return asked.answer(model, call) };
    let partition_responses =
        vec![PartitionProduceResponse { index: topic.partition_data[0].index, ..Default::default() }];
    let responses = vec![TopicProduceResponse { name: topic.name.clone(), partition_responses, ..Default::default() }];
    ProduceResponse { responses, ..Default::default() }
}

/// Starts a leader epoch in each partition, and returns the highest.
fn elect_again(model: &mut Model, call: &mut Call) -> i32 {
    Vec::from_iter(model.topics.keys().cloned()).iter().for_each(|topic| model.undergo(topic, Change::MoveLeaders));
    let listed = MetadataRequest { topics: None, ..Default::default() }.answer(model, call);
    listed.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.leader_epoch).max().unwrap_or_default()
}

/// Changes each fetched batch.
fn batches(answer: &mut FetchResponse, change: impl Fn(&mut OwnedBatch) + Copy) {
    each!(answer.responses.partitions.records, |bytes| {
        let mut batches = OwnedBatch::read_all(bytes, &mut Budget::default()).unwrap_or_default();
        batches.iter_mut().for_each(change);
        *bytes = batches.iter().flat_map(|batch| batch.encode().unwrap_or_default()).collect();
    });
}

/// Removes the last record of a batch that has this codec.
fn lose_last(batch: &mut OwnedBatch, codec: Codec) {
    if batch.codec == codec {
        batch.records.pop();
        batch.last_offset_delta = (batch.last_offset_delta - 1).max(0);
    }
}
