//! The producer of a session.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ffi::{c_char, c_int, c_void};
use std::rc::Rc;

use rd::rd_kafka_resp_err_t as Code;
use rdkafka_sys as rd;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{GroupMetadata, NO_TIMEOUT, check, failed_with, list};
use crate::messages::{self, Message, checked};
use crate::native::{self, Client, Owned, text};
use crate::session_protocol::{
    self, AFTER_ALARM_MS, Failed, OUTAGE_MS, Outgoing, Position, Producing, Settings, acknowledged,
};

/// `RD_KAFKA_PARTITION_UA`: the partitioner chooses.
const ANY_PARTITION: i32 = -1;

/// What the callbacks were told. The library calls them inside a flush, in the thread of that call.
#[derive(Default)]
struct Reports {
    /// The result of each record since the last flush, by its number. It is `None` before the delivery report.
    sent: RefCell<BTreeMap<usize, Option<Value>>>,
    next_number: Cell<usize>,
    /// Whether `flush` is waiting. An alarm must not interrupt the library's own flush at the end of a transaction.
    is_flushing: Cell<bool>,
    /// A fatal error or a rejected login. Only the error callback tells of these, while the records go on waiting.
    alarm: Cell<Option<Failed>>,
    /// The news that all brokers are down, if no record has had a result since.
    outage: Cell<Option<Failed>>,
}

pub(crate) struct Producer {
    // The client is dropped first, because its callbacks use the reports.
    client: Client,
    reports: Rc<Reports>,
}

impl Producing<GroupMetadata> for Producer {
    fn new(settings: Settings) -> Result<Producer, Failed> {
        let reports = Rc::<Reports>::default();
        // SAFETY: the reports outlive the client.
        let client = Client::with(rd::rd_kafka_type_t::RD_KAFKA_PRODUCER, &settings, |conf| unsafe {
            rd::rd_kafka_conf_set_opaque(conf, Rc::as_ptr(&reports).cast_mut().cast());
            rd::rd_kafka_conf_set_dr_msg_cb(conf, Some(delivered));
            rd::rd_kafka_conf_set_error_cb(conf, Some(failed));
        })?;
        Ok(Producer { client, reports })
    }

    fn perform(&mut self, op: &str, message: &Value, member: Option<Rc<GroupMetadata>>) -> Result<Value, Failed> {
        let client = self.client.ptr();
        // SAFETY: the client is alive, and we own each error.
        unsafe {
            match op {
                "open" if message["transactional_id"].is_string() => {
                    check(rd::rd_kafka_init_transactions(client, NO_TIMEOUT))?
                }
                "open" | "close" => {}
                "send" => Vec::<Outgoing>::deserialize(&message["records"])?.iter().for_each(|one| self.send(one)),
                "flush" => return self.flush(),
                "begin" => check(rd::rd_kafka_begin_transaction(client))?,
                "send_offsets" => self.send_offsets(message, member)?,
                "commit_transaction" => check(rd::rd_kafka_commit_transaction(client, NO_TIMEOUT))?,
                "abort_transaction" => check(rd::rd_kafka_abort_transaction(client, NO_TIMEOUT))?,
                _ => return Err(Failed::no_operation(op)),
            }
        }
        Ok(json!({}))
    }
}

impl Producer {
    fn send(&self, one: &Outgoing) {
        let number = self.reports.next_number.get();
        self.reports.next_number.set(number + 1);
        let partition = one.partition.unwrap_or(ANY_PARTITION);
        let refusal = messages::send(&self.client, number, &one.topic, partition, &one.record).err();
        self.reports.sent.borrow_mut().insert(number, refusal.map(|failure| Failed::from(failure).0));
    }

    fn flush(&self) -> Result<Value, Failed> {
        // SAFETY: the client is alive.
        let flush = |timeout_ms| checked(unsafe { rd::rd_kafka_flush(self.client.ptr(), timeout_ms) } as c_int);
        self.reports.is_flushing.set(true);
        let mut flushed = flush(OUTAGE_MS.into());
        let alarm = self.reports.alarm.take().or_else(|| self.reports.outage.take().filter(|_| flushed.is_err()));
        if alarm.is_none() && flushed.is_err() {
            flushed = flush(NO_TIMEOUT);
        }
        self.reports.is_flushing.set(false);
        match alarm.or_else(|| self.reports.alarm.take()) {
            None => flushed?,
            Some(alarm) => flush(AFTER_ALARM_MS.into()).map_err(|_| alarm)?,
        }
        Ok(session_protocol::flushed(self.reports.sent.take().into_values()))
    }

    fn send_offsets(&self, message: &Value, member: Option<Rc<GroupMetadata>>) -> Result<(), Failed> {
        let offsets = list(&Vec::<Position>::deserialize(&message["offsets"])?)?;
        let group = match member {
            Some(member) => member,
            None => Rc::new(outsider(<&str>::deserialize(&message["group"])?)?),
        };
        // SAFETY: we own the error, and the client copies its arguments.
        unsafe {
            check(rd::rd_kafka_send_offsets_to_transaction(self.client.ptr(), offsets.ptr(), group.ptr(), NO_TIMEOUT))
        }
    }
}

/// Names a group, but none of its members.
fn outsider(group: &str) -> Result<GroupMetadata, Failed> {
    let group = native::c_string(group)?;
    // SAFETY: we own the metadata, which copies the name.
    unsafe {
        let metadata = rd::rd_kafka_consumer_group_metadata_new(group.as_ptr());
        Ok(Owned::new(metadata, rd::rd_kafka_consumer_group_metadata_destroy).expect("new metadata is never NULL"))
    }
}

unsafe extern "C" fn delivered(_: *mut rd::rd_kafka_t, message: *const rd::rd_kafka_message_t, reports: *mut c_void) {
    // SAFETY: the message lives during this call, and `Producer::new` chose the last argument.
    let (message, reports) = unsafe { (&*message.cast::<Message>(), &*reports.cast::<Reports>()) };
    let result = match checked(message.error) {
        Ok(()) => acknowledged(message.partition, message.offset),
        Err(failure) => Failed::from(failure).0,
    };
    reports.outage.take();
    reports.sent.borrow_mut().entry(message.opaque.addr()).and_modify(|sent| *sent = Some(result));
}

/// Interrupts the flush for an alarm, and notes an outage. The documentation calls the other errors informational.
unsafe extern "C" fn failed(client: *mut rd::rd_kafka_t, code: c_int, reason: *const c_char, reports: *mut c_void) {
    // SAFETY: the text lives during this call, and `Producer::new` chose the last argument.
    let (failure, reports) = unsafe { (failed_with(code, text(reason)), &*reports.cast::<Reports>()) };
    let is_alarm =
        code == Code::RD_KAFKA_RESP_ERR__FATAL as c_int || code == Code::RD_KAFKA_RESP_ERR__AUTHENTICATION as c_int;
    if code == Code::RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN as c_int {
        reports.outage.set(Some(failure));
    } else if is_alarm && reports.is_flushing.get() {
        reports.alarm.set(Some(failure));
        // SAFETY: the client lives during this call.
        unsafe { rd::rd_kafka_yield(client) };
    }
}
