//! The producers and consumers that live across requests.

mod consumer;
mod producer;

use std::ffi::c_int;

use rdkafka_sys as rd;
use serde_json::Value;

use crate::admin::failure;
use crate::native::{self, Owned, text};
use crate::session_protocol::{self, Failed, Position};

pub(crate) type Sessions = session_protocol::Sessions<producer::Producer, consumer::Consumer>;

/// The timeout that leaves it to the library how long a call takes.
const NO_TIMEOUT: c_int = -1;

type GroupMetadata = Owned<rd::rd_kafka_consumer_group_metadata_t>;
type List = Owned<rd::rd_kafka_topic_partition_list_t>;

fn list(positions: &[Position]) -> Result<List, Failed> {
    // SAFETY: we own the list, which grows as needed and copies each topic's name.
    unsafe {
        let list = Owned::new(rd::rd_kafka_topic_partition_list_new(0), rd::rd_kafka_topic_partition_list_destroy);
        let list = list.expect("a new list is never NULL");
        for at in positions {
            let topic = native::c_string(&at.topic)?;
            (*rd::rd_kafka_topic_partition_list_add(list.ptr(), topic.as_ptr(), at.partition)).offset = at.offset;
        }
        Ok(list)
    }
}

fn failed_with(code: c_int, text: Value) -> Failed {
    failure(code, text).into()
}

/// # Safety
/// `error` is NULL or owned by the caller.
unsafe fn check(error: *mut rd::rd_kafka_error_t) -> Result<(), Failed> {
    unsafe {
        let Some(error) = Owned::new(error, rd::rd_kafka_error_destroy) else {
            return Ok(());
        };
        let code = native::rd_kafka_error_code(error.ptr());
        let failed = failed_with(code, text(rd::rd_kafka_error_string(error.ptr())));
        Err(failed.retriable_if(rd::rd_kafka_error_is_retriable(error.ptr()) != 0))
    }
}
