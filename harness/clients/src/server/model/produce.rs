//! The APIs that change a log: Produce and DeleteRecords.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use codec::ErrorCode;
use messages::owned::{delete_records_response::*, produce_response::*, *};
use records::OwnedBatch;

use super::transactions::Part;
use super::validation::{Invalid, check_codec, parse};
use super::{Call, Done, Model, access, default, grouped, last_of_each, message, require};

/// How long a connection is stuck after a request that Apache Kafka fails to answer. There, it is stuck for good.
const STUCK: Duration = Duration::from_secs(60);

/// What a request has for one partition.
struct Write<'r> {
    topic: Done<String>,
    index: i32,
    bytes: Option<&'r [u8]>,
    batch: Done<OwnedBatch>,
}

impl Model {
    pub(super) fn produce(&mut self, call: &mut Call, asked: &ProduceRequest) -> ProduceResponse {
        let listed = asked.topic_data.iter().flat_map(|topic| {
            topic.partition_data.iter().map(|one| ((&topic.name, topic.topic_id, one.index), one.records.as_deref()))
        });
        let writes = last_of_each(listed).into_iter().map(|((name, id, index), bytes)| {
            let topic = self.topic_of_partition(call, name, call.id_since(13, id), index);
            ((name, id), Write { topic, index, bytes, batch: parse(call, bytes.unwrap_or_default()) })
        });
        let (keys, writes): (Vec<_>, Vec<_>) = writes.unzip();
        // Apache Kafka fails on null records, and again while it builds the error response.
        if writes.iter().any(|write| write.topic.is_ok() && write.bytes.is_none()) {
            (call.is_silent, call.waits) = (true, STUCK);
            return default();
        }
        let size = writes.iter().filter_map(|write| write.bytes).map(<[u8]>::len).sum();
        let (allowed, mut leaders) = (self.check_transaction(call, asked, &writes), BTreeMap::new());
        let results = writes.into_iter().map(|write| {
            let (topic, index) = (allowed.and(write.topic), write.index);
            let mut result = self.write_partition(call, asked, Write { topic: topic.clone(), ..write });
            if let Some((leader, leader_epoch)) = self.hint(result.error_code, &topic, index) {
                let metadata_response::MetadataResponseBroker { node_id, host, port, rack } = leader;
                result.current_leader = LeaderIdAndEpoch { leader_id: node_id, leader_epoch };
                leaders.insert(node_id, NodeEndpoint { node_id, host, port, rack });
            }
            result
        });
        let responses = grouped(keys.into_iter().zip(results)).into_iter().map(|((name, topic_id), results)| {
            TopicProduceResponse { name: name.clone(), topic_id, partition_responses: results }
        });
        call.is_silent = asked.acks == 0;
        ProduceResponse {
            responses: responses.collect(),
            throttle_time_ms: self.throttle(call, "producer_byte_rate", size),
            node_endpoints: leaders.into_values().collect(),
        }
    }

    /// The transactional batches of a request need a transactional id, and have one producer.
    fn check_transaction(&self, call: &Call, asked: &ProduceRequest, writes: &[Write]) -> Done {
        let batches = writes.iter().flat_map(|write| &write.batch).filter(|batch| batch.is_transactional);
        let producers = BTreeSet::from_iter(batches.map(|batch| (batch.producer_id, batch.producer_epoch)));
        if producers.is_empty() {
            return Ok(());
        }
        let name = asked.transactional_id.as_ref().ok_or(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)?;
        self.may(call, access::TRANSACTION, name)?;
        require(producers.len() == 1, ErrorCode::INVALID_PRODUCER_ID_MAPPING)
    }

    fn write_partition(&mut self, call: &Call, asked: &ProduceRequest, write: Write) -> PartitionProduceResponse {
        let log_start_offset = self.led(call, &write.topic, write.index, -1).map_or(-1, |log| log.start);
        let none = PartitionProduceResponse { index: write.index, base_offset: -1, log_start_offset, ..default() };
        match self.write(call, asked, write) {
            Ok((base_offset, log_append_time_ms)) => {
                PartitionProduceResponse { base_offset, log_append_time_ms, ..none }
            }
            Err(Invalid { code, records }) => {
                let error =
                    |batch_index| BatchIndexAndErrorMessage { batch_index, batch_index_error_message: message(code) };
                let record_errors = records.into_iter().map(error).collect();
                let log_start_offset = if code == ErrorCode::MESSAGE_TOO_LARGE { -1 } else { log_start_offset };
                let error_message = message(code);
                PartitionProduceResponse { error_code: code, error_message, record_errors, log_start_offset, ..none }
            }
        }
    }

    /// Returns the offset and the log append time. A batch joins its transaction even if it then turns out invalid.
    fn write(&mut self, call: &Call, asked: &ProduceRequest, write: Write) -> Result<(i64, i64), Invalid> {
        let log = self.led(call, &write.topic, write.index, -1)?;
        let (topic, batch) = (write.topic?, write.batch?);
        check_codec(call, &batch)?;
        if log.opens_transaction(&batch, call.joins_transaction())? {
            let (name, producer) = (asked.transactional_id.as_deref(), (batch.producer_id, batch.producer_epoch));
            self.admit(call, name.unwrap_or_default(), producer, Part::Partition((topic.clone(), write.index)))?;
        }
        require((-1..=1).contains(&asked.acks), ErrorCode::INVALID_REQUIRED_ACKS)?;
        let batch = self.validate(call, &topic, batch, write.bytes.unwrap_or_default())?;
        Ok(self.log_to_write(&topic, write.index)?.write(batch)?)
    }

    pub(super) fn delete_records(&mut self, call: &Call, asked: &DeleteRecordsRequest) -> DeleteRecordsResponse {
        let listed = asked
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|one| ((&topic.name, one.partition_index), one.offset)));
        let results = last_of_each(listed).into_iter().map(|((name, partition_index), offset)| {
            let start = self.delete_before(call, name, partition_index, offset);
            let (low_watermark, error_code) = (start.unwrap_or(-1), ErrorCode::of(&start));
            (name.clone(), DeleteRecordsPartitionResult { partition_index, low_watermark, error_code })
        });
        let topics =
            grouped(results).into_iter().map(|(name, partitions)| DeleteRecordsTopicResult { name, partitions });
        DeleteRecordsResponse { topics: topics.collect(), ..default() }
    }

    /// Returns the new start of the log.
    fn delete_before(&mut self, call: &Call, topic: &str, index: i32, offset: i64) -> Done<i64> {
        let is_allowed = self.in_force(topic, "cleanup.policy") != "compact";
        let log = self.led(call, &self.name_of(call, topic, None), index, -1)?;
        require(is_allowed, ErrorCode::POLICY_VIOLATION)?;
        let offset = if offset == -1 { log.end } else { offset };
        require((0..=log.end).contains(&offset), ErrorCode::OFFSET_OUT_OF_RANGE)?;
        log.start = log.start.max(offset);
        Ok(log.start)
    }
}
