//! Writes and reads records, which librdkafka calls messages.

use std::ffi::{CString, c_int, c_void};
use std::ptr;

use rd::rd_kafka_vtype_t as Kind;
use rd::rd_kafka_vu_s__bindgen_ty_1 as Field;
use rdkafka_sys as rd;
use serde_json::{Value, json};

use crate::admin::failure;
use crate::native::{self, Client, Owned, text};
use crate::protocol::Failure;
use crate::records::{Asked, Bytes, Record, Shown, shown};

// Like the crate's struct, but with an integer error code: a Rust enum must not hold an unlisted value.
#[repr(C)]
pub(crate) struct Message {
    pub(crate) error: c_int,
    pub(crate) topic: *mut rd::rd_kafka_topic_t,
    pub(crate) partition: i32,
    payload: *mut c_void,
    payload_len: usize,
    key: *mut c_void,
    key_len: usize,
    pub(crate) offset: i64,
    pub(crate) opaque: *mut c_void,
}

pub(crate) fn produce(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let client = Client::new(rd::rd_kafka_type_t::RD_KAFKA_PRODUCER, &asked.producer(), rd::RD_KAFKA_EVENT_DR)?;
    let timeout_ms = c_int::try_from(asked.timeout_ms).unwrap_or(c_int::MAX);
    // SAFETY: the client outlives its queue and events, and we own each error.
    unsafe {
        if asked.is_transactional() {
            check(rd::rd_kafka_init_transactions(client.ptr(), timeout_ms))?;
            check(rd::rd_kafka_begin_transaction(client.ptr()))?;
        }
        let sent = asked
            .records()
            .enumerate()
            .map(|(place, (of, record))| send(&client, place, &of.topic, of.partition, record));
        let mut reports: Vec<Option<Result<i64, Failure>>> = sent.map(|sent| sent.err().map(Err)).collect();
        let queue = Owned::new(rd::rd_kafka_queue_get_main(client.ptr()), rd::rd_kafka_queue_destroy);
        let queue = queue.expect("each client has a main queue");
        while reports.iter().any(Option::is_none) {
            let Some(event) = Owned::new(rd::rd_kafka_queue_poll(queue.ptr(), -1), rd::rd_kafka_event_destroy) else {
                continue;
            };
            while let Some(message) = rd::rd_kafka_event_message_next(event.ptr()).cast::<Message>().as_ref() {
                reports[message.opaque.addr()] = Some(checked(message.error).map(|()| message.offset));
            }
        }
        let reports: Vec<Result<i64, Failure>> = reports.into_iter().flatten().collect();
        if asked.is_transactional() {
            let end =
                if asked.aborts(&reports) { rd::rd_kafka_abort_transaction } else { rd::rd_kafka_commit_transaction };
            check(end(client.ptr(), timeout_ms))?;
        }
        Ok(asked.written(reports))
    }
}

/// # Safety
/// `error` is NULL or owned by the caller.
unsafe fn check(error: *mut rd::rd_kafka_error_t) -> Result<(), Failure> {
    unsafe {
        match Owned::new(error, rd::rd_kafka_error_destroy) {
            None => Ok(()),
            Some(error) => {
                Err(failure(native::rd_kafka_error_code(error.ptr()), text(rd::rd_kafka_error_string(error.ptr()))))
            }
        }
    }
}

/// Passes a record to the client. Its delivery report has `place` as its `opaque`.
pub(crate) fn send(client: &Client, place: usize, topic: &str, partition: i32, record: &Record) -> Result<(), Failure> {
    let topic = native::c_string(topic)?;
    let names = record.headers.iter().map(|header| native::c_string(&header.key));
    let names = names.collect::<Result<Vec<CString>, Failure>>()?;
    let start =
        |bytes: &Option<Bytes>| bytes.as_ref().map_or(ptr::null_mut(), |bytes| bytes.0.as_ptr().cast_mut().cast());
    let size = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, |bytes| bytes.0.len());
    let memory =
        |bytes| Field { mem: rd::rd_kafka_vu_s__bindgen_ty_1__bindgen_ty_1 { ptr: start(bytes), size: size(bytes) } };
    let mut fields = vec![
        (Kind::RD_KAFKA_VTYPE_TOPIC, Field { cstr: topic.as_ptr() }),
        (Kind::RD_KAFKA_VTYPE_PARTITION, Field { i32_: partition }),
        (Kind::RD_KAFKA_VTYPE_MSGFLAGS, Field { i: rd::RD_KAFKA_MSG_F_COPY }),
        (Kind::RD_KAFKA_VTYPE_KEY, memory(&record.key)),
        (Kind::RD_KAFKA_VTYPE_VALUE, memory(&record.value)),
        (Kind::RD_KAFKA_VTYPE_OPAQUE, Field { ptr: ptr::without_provenance_mut(place) }),
    ];
    fields.extend(record.timestamp.map(|at| (Kind::RD_KAFKA_VTYPE_TIMESTAMP, Field { i64_: at })));
    fields.extend(record.headers.iter().zip(&names).map(|(header, name)| {
        let (val, size) = (start(&header.value).cast_const(), size(&header.value).cast_signed());
        let header = rd::rd_kafka_vu_s__bindgen_ty_1__bindgen_ty_2 { name: name.as_ptr(), val, size };
        (Kind::RD_KAFKA_VTYPE_HEADER, Field { header })
    }));
    let fields: Vec<_> = fields.into_iter().map(|(vtype, u)| rd::rd_kafka_vu_t { vtype, u }).collect();
    // SAFETY: each field's value matches its type tag, and librdkafka copies the data that they point to.
    unsafe { check(rd::rd_kafka_produceva(client.ptr(), fields.as_ptr(), fields.len())) }
}

pub(crate) fn consume(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let client = Client::new(rd::rd_kafka_type_t::RD_KAFKA_CONSUMER, &asked.consumer(), 0)?;
    let count = c_int::try_from(asked.resources.len()).unwrap_or(c_int::MAX);
    // SAFETY: the client outlives its messages, and it copies the list.
    unsafe {
        rd::rd_kafka_poll_set_consumer(client.ptr());
        let list = rd::rd_kafka_topic_partition_list_new(count);
        let list = Owned::new(list, rd::rd_kafka_topic_partition_list_destroy).expect("a new list is never NULL");
        for of in &asked.resources {
            let topic = native::c_string(&of.topic)?;
            (*rd::rd_kafka_topic_partition_list_add(list.ptr(), topic.as_ptr(), of.partition)).offset = of.offset;
        }
        let begin = if asked.has_group() { rd::rd_kafka_subscribe } else { rd::rd_kafka_assign };
        checked(begin(client.ptr(), list.ptr()) as c_int)?;
        let mut results = Shown::new(asked);
        while let Some(left) = results.left() {
            let wait = c_int::try_from(left.as_millis()).unwrap_or(c_int::MAX);
            let message = rd::rd_kafka_consumer_poll(client.ptr(), wait);
            let Some(owned) = Owned::new(message, rd::rd_kafka_message_destroy) else {
                continue;
            };
            let message = &*owned.ptr().cast::<Message>();
            match checked(message.error) {
                Ok(()) => {
                    let topic = text(rd::rd_kafka_topic_name(message.topic));
                    results.add(&topic, message.partition, record(message, owned.ptr()));
                }
                Err(failure) => results.fail(failure),
            }
        }
        results.finish(asked, || checked(native::rd_kafka_commit(client.ptr(), ptr::null(), 0)))
    }
}

pub(crate) fn checked(code: c_int) -> Result<(), Failure> {
    // SAFETY: librdkafka takes any number here, and the text is never freed.
    if code == 0 { Ok(()) } else { Err(failure(code, unsafe { text(native::rd_kafka_err2str(code)) })) }
}

/// # Safety
/// Both arguments point to the same live message.
pub(crate) unsafe fn record(message: &Message, native: *const rd::rd_kafka_message_t) -> Value {
    unsafe {
        let mut headers = Vec::new();
        let mut list = ptr::null_mut();
        if rd::rd_kafka_message_headers(native, &mut list) as c_int == 0 {
            let (mut name, mut value, mut size) = (ptr::null(), ptr::null(), 0);
            while rd::rd_kafka_header_get_all(list, headers.len(), &mut name, &mut value, &mut size) as c_int == 0 {
                headers.push(json!({ "Key": text(name), "Value": shown(bytes(value, size)) }));
            }
        }
        json!({
            "Offset": message.offset, "Timestamp": rd::rd_kafka_message_timestamp(native, ptr::null_mut()),
            "Key": shown(bytes(message.key, message.key_len)), "Value": shown(bytes(message.payload, message.payload_len)),
            "Headers": headers,
        })
    }
}

/// # Safety
/// `start` is NULL or points to `size` bytes that live as long as the caller's use of them.
unsafe fn bytes<'a>(start: *const c_void, size: usize) -> Option<&'a [u8]> {
    (!start.is_null()).then(|| unsafe { std::slice::from_raw_parts(start.cast(), size) })
}
