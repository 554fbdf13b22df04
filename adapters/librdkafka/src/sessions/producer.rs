//! The producer of a session.

use std::cell::RefCell;
use std::ffi::{c_int, c_void};
use std::rc::Rc;

use rdkafka_sys as rd;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Failed, NO_TIMEOUT, Open, Position, Settings, check, list, set};
use crate::messages::{self, Message, checked};
use crate::native::{self, Client, Owned};
use crate::records::Record;

/// `RD_KAFKA_PARTITION_UA`: the partitioner chooses.
const ANY_PARTITION: i32 = -1;

/// The result of each record since the last flush, or null before its delivery report.
type Reports = RefCell<Vec<Value>>;

pub(super) struct Producer {
    // The client is dropped first, because its callback uses the reports.
    client: Client,
    reports: Rc<Reports>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Outgoing {
    topic: String,
    partition: Option<i32>,
    #[serde(flatten)]
    record: Record,
}

impl Producer {
    pub(super) fn new(open: &Open, mut settings: Settings) -> Result<Producer, Failed> {
        set(&mut settings, "acks", Some("all"));
        set(&mut settings, "enable.idempotence", open.idempotent.then_some(true));
        set(&mut settings, "transactional.id", open.transactional_id.as_ref());
        set(&mut settings, "delivery.timeout.ms", open.delivery_timeout_ms);
        let reports = Rc::<Reports>::default();
        // SAFETY: the reports outlive the client.
        let client = Client::with(rd::rd_kafka_type_t::RD_KAFKA_PRODUCER, &settings, |conf| unsafe {
            rd::rd_kafka_conf_set_opaque(conf, Rc::as_ptr(&reports).cast_mut().cast());
            rd::rd_kafka_conf_set_dr_msg_cb(conf, Some(delivered));
        })?;
        Ok(Producer { client, reports })
    }

    pub(super) fn perform(&self, op: &str, message: &Value) -> Result<Value, Failed> {
        let client = self.client.ptr();
        // SAFETY: the client is alive, and we own each error.
        unsafe {
            match op {
                "open" if message["transactional_id"].is_string() => {
                    check(rd::rd_kafka_init_transactions(client, NO_TIMEOUT))?
                }
                "open" | "close" => {}
                "send" => Vec::<Outgoing>::deserialize(&message["records"])?.iter().for_each(|one| self.send(one)),
                "flush" => {
                    checked(rd::rd_kafka_flush(client, NO_TIMEOUT) as c_int)?;
                    return Ok(json!({ "Sent": self.reports.take() }));
                }
                "begin" => check(rd::rd_kafka_begin_transaction(client))?,
                "send_offsets" => self.send_offsets(message)?,
                "commit_transaction" => check(rd::rd_kafka_commit_transaction(client, NO_TIMEOUT))?,
                "abort_transaction" => check(rd::rd_kafka_abort_transaction(client, NO_TIMEOUT))?,
                _ => return Err(Failed::no_operation(op)),
            }
        }
        Ok(json!({}))
    }

    fn send(&self, one: &Outgoing) {
        let place = self.reports.borrow().len();
        let sent = messages::send(&self.client, place, &one.topic, one.partition.unwrap_or(ANY_PARTITION), &one.record);
        self.reports.borrow_mut().push(sent.map_or_else(|failure| Failed::from(failure).0, |()| Value::Null));
    }

    fn send_offsets(&self, message: &Value) -> Result<(), Failed> {
        let offsets = list(&Vec::<Position>::deserialize(&message["offsets"])?)?;
        let group = native::c_string(<&str>::deserialize(&message["group"])?)?;
        // SAFETY: we own the metadata and the error, and the client copies its arguments.
        unsafe {
            let group = rd::rd_kafka_consumer_group_metadata_new(group.as_ptr());
            let group = Owned::new(group, rd::rd_kafka_consumer_group_metadata_destroy);
            let group = group.expect("new metadata is never NULL");
            check(rd::rd_kafka_send_offsets_to_transaction(self.client.ptr(), offsets.ptr(), group.ptr(), NO_TIMEOUT))
        }
    }
}

/// The library calls this inside a flush, in the thread of that call.
unsafe extern "C" fn delivered(_: *mut rd::rd_kafka_t, message: *const rd::rd_kafka_message_t, reports: *mut c_void) {
    // SAFETY: the message lives during this call, and `Producer::new` chose the last argument.
    let (message, reports) = unsafe { (&*message.cast::<Message>(), &*reports.cast::<Reports>()) };
    reports.borrow_mut()[message.opaque.addr()] = match checked(message.error) {
        Ok(()) if message.offset < 0 => json!({ "Partition": message.partition }),
        Ok(()) => json!({ "Partition": message.partition, "Offset": message.offset }),
        Err(failure) => Failed::from(failure).0,
    };
}
