//! The APIs that read a log: Fetch, ListOffsets and OffsetForLeaderEpoch.

use std::collections::BTreeMap;

use codec::ErrorCode;
use messages::owned::fetch_response::{
    AbortedTransaction, FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData as Data,
};
use messages::owned::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use messages::owned::{fetch_request::*, list_offsets_request::*, list_offsets_response::*, *};

use super::catalog::{BROKER, TOPIC};
use super::fetch_sessions::{Key, is_urgent};
use super::log::{Limits, Log};
use super::{Call, Done, Model, default, each, grouped, millis, require};

const READ_UNCOMMITTED: i8 = 0;
const READ_COMMITTED: i8 = 1;
/// The timestamps of ListOffsets that are no time.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The state of a Fetch response while its partitions are read.
struct Reading<'r> {
    asked: &'r FetchRequest,
    /// The bytes of records that it has, and those that it may still get.
    taken: usize,
    left: i64,
    /// Whether it has a partition that exists. An error about any other does not end the wait.
    has_known: bool,
    /// Whether it goes out at once, however small it is.
    is_due: bool,
    /// The leaders that its errors name.
    leaders: BTreeMap<i32, NodeEndpoint>,
}

impl Reading<'_> {
    fn waits(&self) -> bool {
        self.has_known && !self.is_due && (self.taken as i64) < self.asked.min_bytes.min(self.asked.max_bytes).into()
    }

    /// Reads the records at a valid offset.
    fn take(&mut self, call: &Call, log: &Log, asked: &FetchPartition) -> Done<Data> {
        let (offset, end) = (asked.fetch_offset, visible_end(log, self.asked.isolation_level)?);
        let is_stable = self.asked.isolation_level == READ_COMMITTED;
        self.is_due |= offset > end && log.batch_start(offset) > end || offset < log.segment(end).start;
        if offset >= end {
            return Ok(Data { aborted_transactions: is_stable.then(Vec::new), ..without_records(log) });
        }
        let bytes =
            self.left.min(asked.partition_max_bytes.into()).try_into().or(Err(ErrorCode::UNKNOWN_SERVER_ERROR))?;
        let is_legacy = call.version.0 < 4;
        let limits = Limits { end, bytes, spares_first: self.taken == 0 || is_legacy, is_legacy };
        let (records, reach) = log.read(offset, &limits);
        let aborted = log.aborted.iter().filter(|(_, first, marker)| *marker >= offset && *first < reach);
        let aborted = aborted.map(|&(producer_id, first_offset, _)| AbortedTransaction { producer_id, first_offset });
        let is_too_large = records.is_empty() && bytes > 0;
        let aborted_transactions = (is_stable && !is_too_large).then(|| aborted.collect());
        Ok(Data { aborted_transactions, records: Some(records), ..without_records(log) })
    }
}

fn visible_end(log: &Log, isolation_level: i8) -> Done<i64> {
    match isolation_level {
        READ_UNCOMMITTED => Ok(log.end),
        READ_COMMITTED => Ok(log.stable_end()),
        _ => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
    }
}

/// The results keep their order, so a response may have a topic more than once.
fn in_topics(results: Vec<(Key, Data)>) -> Vec<FetchableTopicResponse> {
    let mut topics = Vec::<FetchableTopicResponse>::new();
    for (((topic, topic_id), _), data) in results {
        match topics.last_mut().filter(|last| last.topic == topic && last.topic_id == topic_id) {
            Some(last) => last.partitions.push(data),
            None => topics.push(FetchableTopicResponse { topic, topic_id, partitions: vec![data] }),
        }
    }
    topics
}

fn without_records(log: &Log) -> Data {
    Data {
        high_watermark: log.end,
        last_stable_offset: log.stable_end(),
        log_start_offset: log.start,
        aborted_transactions: None,
        records: Some(Vec::new()),
        ..default()
    }
}

impl Model {
    /// Applies retention and compaction to all topics.
    fn tidy(&mut self) {
        // The cluster has the empty name, so a node's value comes later and replaces its value.
        let above = self.settings.iter().filter(|((kind, _), _)| *kind == BROKER).flat_map(|(_, settings)| settings);
        let limits = above.filter_map(|(key, value)| {
            Some((format!("retention.{}", key.strip_prefix("log.retention.")?), value.clone()))
        });
        let inherited = Vec::from_iter(limits);
        for (name, topic) in &mut self.topics {
            let own = self.settings.get(&(TOPIC, name.clone())).cloned().unwrap_or_default();
            let settings = inherited.iter().cloned().chain(own).collect();
            topic.logs.iter_mut().for_each(|log| log.tidy(&settings, self.clock.unix_ms()));
        }
    }

    pub(super) fn fetch(&mut self, call: &mut Call, asked: &FetchRequest) -> FetchResponse {
        self.tidy();
        let (session_id, wanted) = match self.enter_session(call, asked) {
            Ok(entered) => entered,
            Err(error_code) => return FetchResponse { error_code, ..default() },
        };
        let left = asked.max_bytes.into();
        let mut reading = Reading { asked, taken: 0, left, has_known: false, is_due: false, leaders: default() };
        let mut named = each(&wanted, |(key, one)| (self.fetched_topic(call, session_id, key), key, one));
        // Unknown topic ids follow the partitions that exist, and the other unknown ones come last.
        named.sort_by_key(|(name, ..)| name.as_ref().err().map(|code| *code != ErrorCode::UNKNOWN_TOPIC_ID));
        let mut results = each(&named, |&(ref name, key, one)| {
            (key.clone(), self.fetch_partition(call, name, key, one, &mut reading))
        });
        if let Some(session) = self.sessions.get_mut(&(call.node, session_id)) {
            session.keep_changes(&mut results);
        }
        if reading.waits() {
            call.waits = millis(asked.max_wait_ms);
        }
        FetchResponse {
            session_id,
            responses: in_topics(results),
            throttle_time_ms: self.throttle(call, "consumer_byte_rate", reading.taken),
            node_endpoints: reading.leaders.into_values().collect(),
            ..default()
        }
    }

    fn fetch_partition(
        &mut self,
        call: &Call,
        name: &Done<String>,
        key: &Key,
        asked: &FetchPartition,
        reading: &mut Reading,
    ) -> Data {
        let ((_, id), index) = key;
        let read = name.clone().and_then(|name| {
            let is_same = call.id_since(13, *id).is_none_or(|id| self.topics[&name].id == id);
            require(is_same, ErrorCode::INCONSISTENT_TOPIC_ID)?;
            self.read(call, &name, asked, reading)
        });
        // Apache Kafka has an empty list of transactions only if it refuses a partition before it looks for its log.
        let aborted_transactions = name.is_err().then(Vec::new);
        let records = Some(Vec::new());
        let refusal = |error_code| Data { error_code, high_watermark: -1, aborted_transactions, records, ..default() };
        let mut data = read.unwrap_or_else(refusal);
        if name.is_ok() {
            let size = data.records.as_ref().map_or(0, Vec::len);
            (reading.taken, reading.left) = (reading.taken + size, (reading.left - size as i64).max(0));
            reading.has_known = true;
            reading.is_due |= is_urgent(&data);
        }
        if let Some((leader, leader_epoch)) = self.hint(data.error_code, name, *index).filter(|_| call.version.0 >= 16)
        {
            let metadata_response::MetadataResponseBroker { node_id, host, port, rack } = leader;
            data.current_leader = LeaderIdAndEpoch { leader_id: node_id, leader_epoch };
            reading.leaders.insert(node_id, NodeEndpoint { node_id, host, port, rack });
        }
        Data { partition_index: *index, ..data }
    }

    fn read(&mut self, call: &Call, topic: &str, asked: &FetchPartition, reading: &mut Reading) -> Done<Data> {
        // Old consumers are rejected only if the topic is configured for zstd, not if a producer chose it.
        let is_zstd = self.own(TOPIC, topic).get("compression.type").is_some_and(|codec| codec == "zstd");
        let near = self.node_in_rack(&reading.asked.rack_id);
        // Unlike the other APIs, Fetch takes any negative epoch for none.
        let log = self.led(call, &Ok(topic.into()), asked.partition, asked.current_leader_epoch.max(-1))?;
        let (offset, epoch) = (asked.fetch_offset, asked.last_fetched_epoch);
        require(offset >= log.start && !log.lagging.contains(&call.node), ErrorCode::OFFSET_OUT_OF_RANGE)?;
        if epoch >= 0 {
            let end_offset = log.end_of_epoch(epoch).ok_or(ErrorCode::OFFSET_OUT_OF_RANGE)?;
            if end_offset < offset {
                let diverging_epoch = fetch_response::EpochEndOffset { epoch, end_offset };
                return Ok(Data { diverging_epoch, ..without_records(log) });
            }
        }
        require(offset <= log.end, ErrorCode::OFFSET_OUT_OF_RANGE)?;
        if let Some(follower) = log.in_sync().skip(1).find(|node| Some(*node) == near && call.node == log.leader()) {
            return Ok(Data { preferred_read_replica: follower, ..without_records(log) });
        }
        require(!is_zstd || call.version.0 >= 10, ErrorCode::UNSUPPORTED_COMPRESSION_TYPE)?;
        reading.take(call, log, asked)
    }

    pub(super) fn list_offsets(&mut self, call: &Call, asked: &ListOffsetsRequest) -> ListOffsetsResponse {
        self.tidy();
        let listed = asked
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|one| ((&topic.name, one.partition_index), one)));
        let results = grouped(listed).into_iter().map(|((name, partition_index), all)| {
            let found = match all[..] {
                [one] => self.look_up(call, name, one, asked.isolation_level),
                _ => Err(ErrorCode::INVALID_REQUEST),
            };
            let (offset, timestamp, leader_epoch) = found.ok().flatten().unwrap_or((-1, -1, -1));
            let none = ListOffsetsPartitionResponse { partition_index, error_code: ErrorCode::of(&found), ..default() };
            (name.clone(), ListOffsetsPartitionResponse { offset, timestamp, leader_epoch, ..none })
        });
        let topics =
            grouped(results).into_iter().map(|(name, partitions)| ListOffsetsTopicResponse { name, partitions });
        ListOffsetsResponse { topics: topics.collect(), ..default() }
    }

    /// Returns an offset, with its time and its leader epoch.
    fn look_up(
        &mut self,
        call: &Call,
        topic: &str,
        asked: &ListOffsetsPartition,
        isolation_level: i8,
    ) -> Done<Option<(i64, i64, i32)>> {
        let first_version = match asked.timestamp {
            EARLIEST.. => 0,
            MAX_TIMESTAMP => 7,
            EARLIEST_LOCAL => 8,
            LATEST_TIERED => 9,
            EARLIEST_PENDING_UPLOAD => 11,
            _ => i16::MAX,
        };
        require(call.version.0 >= first_version, ErrorCode::UNSUPPORTED_VERSION)?;
        let log =
            self.led(call, &self.name_of(call, topic, None), asked.partition_index, asked.current_leader_epoch)?;
        let end = visible_end(log, isolation_level)?;
        let found = match asked.timestamp {
            LATEST => return Ok(Some((end, -1, log.epoch()))),
            EARLIEST | EARLIEST_LOCAL => return Ok(Some((log.start, -1, log.epoch_at(log.start)))),
            LATEST_TIERED | EARLIEST_PENDING_UPLOAD => None,
            MAX_TIMESTAMP => log.latest_by_time(),
            time => log.first_since(time),
        };
        Ok(found.filter(|(offset, _)| *offset < end).map(|(offset, time)| (offset, time, log.epoch_at(offset))))
    }

    pub(super) fn end_of_epoch(
        &mut self,
        call: &Call,
        asked: &OffsetForLeaderEpochRequest,
    ) -> OffsetForLeaderEpochResponse {
        let topics = each(&asked.topics, |topic| {
            let name = self.name_of(call, &topic.topic, None);
            let partitions = each(&topic.partitions, |one| {
                let log = self.led(call, &name, one.partition, one.current_leader_epoch);
                let none = EpochEndOffset { error_code: ErrorCode::of(&log), partition: one.partition, ..default() };
                let Some(end_offset) = log.ok().and_then(|log| log.end_of_epoch(one.leader_epoch)) else { return none };
                EpochEndOffset { leader_epoch: one.leader_epoch, end_offset, ..none }
            });
            OffsetForLeaderTopicResult { topic: topic.topic.clone(), partitions }
        });
        OffsetForLeaderEpochResponse { topics, ..default() }
    }
}
