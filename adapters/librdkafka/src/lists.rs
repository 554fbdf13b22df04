//! The calls that list topics, groups and offsets.

use std::ffi::{CStr, c_int};
use std::ptr;

use rdkafka_sys as rd;
use serde_json::{Value, json};

use crate::admin::{elements, event, failure};
use crate::native::{self, Client, Owned, c_string, code_name, text};
use crate::protocol::{Failure, Operation};

/// Lists all topics with their partitions.
pub(crate) fn topics(client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
    let timeout_ms = c_int::try_from(operation.timeout_ms).unwrap_or(c_int::MAX);
    let mut metadata: *const rd::rd_kafka_metadata = ptr::null();
    // SAFETY: librdkafka's result is destroyed only after its last use.
    unsafe {
        let code = native::rd_kafka_metadata(client.ptr(), 1, ptr::null_mut(), &mut metadata, timeout_ms);
        if code != 0 {
            return Err(failure(code, code_name(code).into()));
        }
        let metadata = Owned::new(metadata.cast_mut(), destroy_metadata);
        let metadata = metadata.expect("metadata of a call without an error");
        let metadata = &*metadata.ptr();
        let topics = list(metadata.topics.cast::<Topic>(), metadata.topic_cnt).iter();
        Ok(topics.map(|topic| topic.shown()).collect())
    }
}

/// Fetches the metadata of the operation's topics. It leaves a broker's errors to the operation.
///
/// A new client closes its bootstrap connection. If ListOffsets asks for the leaders at that moment, the query is lost.
/// The client repeats it only after 1 to 3 s, which outlasts a short timeout.
pub(crate) fn learn_leaders(client: &Client, operation: &Operation) -> Result<(), Failure> {
    let timeout_ms = c_int::try_from(operation.timeout_ms).unwrap_or(c_int::MAX);
    for name in operation.resources.iter().filter_map(|one| one.topic.as_deref()) {
        let name = c_string(name)?;
        let mut metadata: *const rd::rd_kafka_metadata = ptr::null();
        // SAFETY: the topic lives during the call, and the result is set only if the call succeeds.
        unsafe {
            let topic = rd::rd_kafka_topic_new(client.ptr(), name.as_ptr(), ptr::null_mut());
            let Some(topic) = Owned::new(topic, rd::rd_kafka_topic_destroy) else { continue };
            if native::rd_kafka_metadata(client.ptr(), 0, topic.ptr(), &mut metadata, timeout_ms) == 0 {
                destroy_metadata(metadata.cast_mut());
            }
        }
    }
    Ok(())
}

unsafe extern "C" fn destroy_metadata(metadata: *mut rd::rd_kafka_metadata) {
    unsafe { rd::rd_kafka_metadata_destroy(metadata) }
}

// Like the crate's struct, but with integer error codes: a Rust enum must not hold an unlisted value.
#[repr(C)]
struct Topic {
    name: *mut std::ffi::c_char,
    partition_cnt: c_int,
    partitions: *mut Partition,
    error: c_int,
}

#[repr(C)]
struct Partition {
    id: i32,
    error: c_int,
    leader: i32,
    replica_cnt: c_int,
    replicas: *mut i32,
    isr_cnt: c_int,
    isrs: *mut i32,
}

impl Topic {
    /// # Safety
    /// `self` comes from librdkafka and has not been destroyed.
    unsafe fn shown(&self) -> Value {
        let partition = |partition: &Partition| {
            let (replicas, isrs) =
                unsafe { (list(partition.replicas, partition.replica_cnt), list(partition.isrs, partition.isr_cnt)) };
            json!({
                "PartitionIndex": partition.id, "ErrorCode": partition.error, "LeaderId": partition.leader,
                "ReplicaNodes": replicas, "IsrNodes": isrs,
            })
        };
        let partitions = unsafe { list(self.partitions, self.partition_cnt) };
        let partitions: Vec<Value> = partitions.iter().map(partition).collect();
        json!({ "Name": unsafe { text(self.name) }, "ErrorCode": self.error, "Partitions": partitions })
    }
}

/// # Safety
/// `first` is NULL or points to `count` elements that live as long as the caller's use of them.
unsafe fn list<'a, T>(first: *mut T, count: c_int) -> &'a [T] {
    let count = usize::try_from(count).unwrap_or(0);
    if first.is_null() { &[] } else { unsafe { std::slice::from_raw_parts(first, count) } }
}

/// Lists the groups of all brokers. If any broker answers with an error, the call fails with it.
pub(crate) fn groups(client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
    // SAFETY: the call takes what it needs from its options.
    let event = event(client, operation, |options, queue| unsafe {
        rd::rd_kafka_ListConsumerGroups(client.ptr(), options, queue);
    })?;
    // SAFETY: the event lives, and so do the results that it holds.
    unsafe {
        let code = native::rd_kafka_event_error(event.ptr());
        if code != 0 {
            return Err(failure(code, text(rd::rd_kafka_event_error_string(event.ptr()))));
        }
        let result = rd::rd_kafka_event_ListConsumerGroups_result(event.ptr());
        let mut count = 0;
        let errors = rd::rd_kafka_ListConsumerGroups_result_errors(result, &mut count);
        if let Some(error) = elements(errors, count).first() {
            return Err(failure(native::rd_kafka_error_code(*error), text(rd::rd_kafka_error_string(*error))));
        }
        let groups = rd::rd_kafka_ListConsumerGroups_result_valid(result, &mut count);
        let shown = |group: &*const rd::rd_kafka_ConsumerGroupListing_t| {
            let state = native::rd_kafka_ConsumerGroupListing_state(*group);
            let state = CStr::from_ptr(native::rd_kafka_consumer_group_state_name(state)).to_string_lossy();
            let mut shown = json!({ "GroupId": text(rd::rd_kafka_ConsumerGroupListing_group_id(*group)) });
            if state != "Unknown" {
                shown["GroupState"] = state.into();
            }
            shown
        };
        Ok(elements(groups, count).iter().map(shown).collect())
    }
}

/// Asks for an offset of each partition.
pub(crate) fn offsets(client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
    if operation
        .resources
        .iter()
        .any(|one| one.timestamp < rd::rd_kafka_OffsetSpec_t::RD_KAFKA_OFFSET_SPEC_MAX_TIMESTAMP as i64)
    {
        return Err(Failure::Unsupported("librdkafka has no such offset".to_owned()));
    }
    let count = c_int::try_from(operation.resources.len()).unwrap_or(c_int::MAX);
    // SAFETY: the list lives until the event has come, and the call takes what it needs from it.
    let event = unsafe {
        let asked = rd::rd_kafka_topic_partition_list_new(count);
        let asked = Owned::new(asked, rd::rd_kafka_topic_partition_list_destroy).expect("a list is never NULL");
        for one in &operation.resources {
            let topic = c_string(one.topic.as_deref().unwrap_or_default())?;
            let partition = rd::rd_kafka_topic_partition_list_add(asked.ptr(), topic.as_ptr(), one.partition);
            (*partition).offset = one.timestamp;
        }
        event(client, operation, |options, queue| {
            rd::rd_kafka_ListOffsets(client.ptr(), asked.ptr(), options, queue);
        })?
    };
    // SAFETY: the event lives, and so do the results that it holds.
    unsafe {
        let code = native::rd_kafka_event_error(event.ptr());
        if code != 0 {
            return Err(failure(code, text(rd::rd_kafka_event_error_string(event.ptr()))));
        }
        let result = rd::rd_kafka_event_ListOffsets_result(event.ptr());
        let mut count = 0;
        let infos = rd::rd_kafka_ListOffsets_result_infos(result, &mut count);
        let shown = |info: &*const rd::rd_kafka_ListOffsetsResultInfo_t| {
            let partition = rd::rd_kafka_ListOffsetsResultInfo_topic_partition(*info).cast::<Listed>();
            json!({
                "Topic": text((*partition).topic), "Partition": (*partition).partition, "ErrorCode": (*partition).error,
                "Offset": (*partition).offset, "Timestamp": rd::rd_kafka_ListOffsetsResultInfo_timestamp(*info),
            })
        };
        Ok(elements(infos, count).iter().map(shown).collect())
    }
}

// As above: the crate's own has an enum for the error.
#[repr(C)]
struct Listed {
    topic: *mut std::ffi::c_char,
    partition: i32,
    offset: i64,
    metadata: *mut std::ffi::c_void,
    metadata_size: usize,
    opaque: *mut std::ffi::c_void,
    error: c_int,
    private: *mut std::ffi::c_void,
}
