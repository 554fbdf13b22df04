//! Requests about topics and their records.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::PATIENT_MS;
use crate::generate::tables::step::{Step, send};

/// The name of a topic that does not exist.
pub const MISSING: &str = "$prefix-missing";
/// The name of a topic that a cell creates.
pub const NEW: &str = "$prefix-new";
/// The id of a topic that does not exist.
pub const MISSING_ID: &str = "5c0f0e1a-7b3d-4c52-9a61-0d8e2f4b6a17";
/// The values of all records in a Fetch response.
pub const VALUES: &str = "Responses[].Partitions[].Records[].Records[].Value";
/// The same without those of control batches.
pub const DATA: &str = "Responses[].Partitions[].Records[IsControl=false].Records[].Value";
pub const BASE_OFFSET: &str = "Responses[0].PartitionResponses[0].BaseOffset";
/// The offset in a ListOffsets response.
pub const OFFSET: &str = "Topics[0].Partitions[0].Offset";
pub const LATEST: i64 = -1;
pub const EARLIEST: i64 = -2;
/// The requests of a deep pipeline. librdkafka has one in flight for each partition whose offset it looks up.
pub const IN_FLIGHT: usize = 17;
/// The requests of a producer or a fetch session that has worked for a while.
pub const OLD_AGE: usize = 110;

pub fn batch(values: &[&str]) -> Json {
    json!({ "Records": Vec::from_iter(values.iter().map(|value| json!({ "Key": value, "Value": value }))) })
}

/// A batch with one record, which has no key and a value of this length.
pub fn batch_with_value_of(bytes: i64) -> Json {
    json!({ "Records": [{ "Value": { "repeat": bytes, "text": "x" } }] })
}

pub fn produce(partition: i32, batch: Json) -> Step {
    let partitions = json!([{ "Index": partition, "Records": [batch] }]);
    send(
        "Produce",
        json!({ "Acks": -1, "TimeoutMs": PATIENT_MS, "TopicData": [{ "Name": "$topic", "PartitionData": partitions }] }),
    )
}

/// A partition in a Fetch request.
pub fn position(partition: i32, offset: impl Into<Json>) -> Json {
    json!({ "Partition": partition, "FetchOffset": offset.into(), "PartitionMaxBytes": 1 << 20 })
}

pub fn fetch(offset: impl Into<Json>) -> Step {
    let topics = json!([{ "Topic": "$topic", "Partitions": [position(0, offset)] }]);
    send("Fetch", json!({ "MaxWaitMs": 500, "MinBytes": 1, "MaxBytes": 1 << 20, "Topics": topics }))
}

pub fn or_evicted(fetch: Step) -> Step {
    fetch.or(json!({ "ErrorCode": ErrorCode::FETCH_SESSION_ID_NOT_FOUND.0 }), "the broker has dropped the session")
}

pub fn list_offset(partition: i32, time: i64) -> Step {
    let partitions = json!([{ "PartitionIndex": partition, "Timestamp": time }]);
    send("ListOffsets", json!({ "ReplicaId": -1, "Topics": [{ "Name": "$topic", "Partitions": partitions }] }))
}

pub fn ends_at(partition: i32, offset: i64) -> Step {
    list_offset(partition, LATEST).shows(OFFSET, offset)
}

pub fn starts_at(partition: i32, offset: i64) -> Step {
    list_offset(partition, EARLIEST).shows(OFFSET, offset)
}

pub fn end_of_epoch() -> Step {
    let partitions = json!([{ "Partition": 0, "LeaderEpoch": 0 }]);
    send(
        "OffsetForLeaderEpoch",
        json!({ "ReplicaId": -1, "Topics": [{ "Topic": "$topic", "Partitions": partitions }] }),
    )
}

pub fn describe_producers() -> Step {
    send("DescribeProducers", json!({ "Topics": [{ "Name": "$topic", "PartitionIndexes": [0] }] }))
}

pub fn delete_records(before: i64) -> Step {
    let partitions = json!([{ "PartitionIndex": 0, "Offset": before }]);
    send(
        "DeleteRecords",
        json!({ "Topics": [{ "Name": "$topic", "Partitions": partitions }], "TimeoutMs": PATIENT_MS }),
    )
}

pub fn metadata(topic: &str) -> Step {
    send("Metadata", json!({ "Topics": [{ "Name": topic }], "AllowAutoTopicCreation": false }))
}

pub fn has_partitions(topic: &str, count: i32) -> Step {
    metadata(topic).shows("Topics[0].Partitions[].PartitionIndex", Vec::from_iter(0..count)).soon()
}

pub fn is_missing(topic: &str) -> Step {
    metadata(topic).gets(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION).soon()
}

/// A topic in a CreateTopics request.
pub fn new_topic(name: &str) -> Json {
    json!({ "Name": name, "NumPartitions": 1, "ReplicationFactor": 1, "Assignments": [], "Configs": [] })
}

pub fn create_topic(name: &str) -> Step {
    send("CreateTopics", json!({ "Topics": [new_topic(name)], "timeoutMs": PATIENT_MS }))
}

pub fn delete_topics(names: &[&str]) -> Step {
    send("DeleteTopics", json!({ "TopicNames": names, "TimeoutMs": PATIENT_MS }))
}

pub fn create_partitions(count: i32) -> Step {
    let topics = json!([{ "Name": "$topic", "Count": count, "Assignments": null }]);
    send("CreatePartitions", json!({ "Topics": topics, "TimeoutMs": PATIENT_MS }))
}

/// Adds partitions, and waits until each has its leader.
pub fn grow_to(count: i32) -> Vec<Step> {
    let ready = (1..count).map(|partition| ends_at(partition, 0).soon());
    [create_partitions(count), has_partitions("$topic", count)].into_iter().chain(ready).collect()
}
