//! The consumer of a session.

use std::cell::{Cell, RefCell};
use std::ffi::{c_char, c_int, c_void};
use std::ptr;
use std::rc::Rc;

use rd::rd_kafka_resp_err_t as Code;
use rdkafka_sys as rd;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{Failed, List, NO_TIMEOUT, Open, Position, Settings, check, list, set};
use crate::messages::{self, Message, checked};
use crate::native::{self, Client, Owned, text};

const MAX_POLL: usize = 500;
/// The library's defaults that limit other settings.
const FETCH_WAIT_MS: u32 = 500;
const SESSION_TIMEOUT_MS: u32 = 45_000;

pub(super) struct Consumer {
    // The client is dropped first, because its callbacks use the inbox.
    client: Client,
    inbox: Rc<Inbox>,
}

/// The result of the next poll. The library calls back only in the thread that polls or closes.
#[derive(Default)]
struct Inbox {
    records: RefCell<Vec<Value>>,
    rebalances: RefCell<Vec<Value>>,
    errors: RefCell<Vec<Value>>,
    /// A rebalance that came after the records of a poll. It waits until the application is done with them.
    postponed: Cell<Option<Rebalance>>,
}

struct Rebalance {
    code: c_int,
    partitions: List,
}

impl Consumer {
    pub(super) fn new(open: &Open, mut settings: Settings) -> Result<Consumer, Failed> {
        let isolation = open.read_committed.map(|only| if only { "read_committed" } else { "read_uncommitted" });
        set(&mut settings, "enable.auto.commit", Some(false));
        set(&mut settings, "fetch.wait.max.ms", open.request_timeout_ms.map(|limit| FETCH_WAIT_MS.min(limit / 2)));
        set(&mut settings, "isolation.level", isolation);
        // `rd_kafka_assign` needs a group id, too.
        set(&mut settings, "group.id", open.group.as_deref().or(Some("none")));
        set(&mut settings, "auto.offset.reset", Some("earliest"));
        set(&mut settings, "group.protocol", open.protocol.as_ref());
        // In the protocol of KIP-848 the broker has the session's settings, and the library rejects them.
        let mut least_poll_interval = 0;
        if open.protocol.as_deref() != Some("consumer") {
            set(&mut settings, "session.timeout.ms", open.session_timeout_ms);
            set(&mut settings, "heartbeat.interval.ms", open.heartbeat_ms);
            least_poll_interval = open.session_timeout_ms.unwrap_or(SESSION_TIMEOUT_MS);
        }
        set(&mut settings, "max.poll.interval.ms", open.rebalance_timeout_ms.map(|ms| ms.max(least_poll_interval)));
        let inbox = Rc::<Inbox>::default();
        // SAFETY: the inbox outlives the client.
        let client = Client::with(rd::rd_kafka_type_t::RD_KAFKA_CONSUMER, &settings, |conf| unsafe {
            rd::rd_kafka_conf_set_opaque(conf, Rc::as_ptr(&inbox).cast_mut().cast());
            rd::rd_kafka_conf_set_error_cb(conf, Some(failed));
            native::rd_kafka_conf_set_rebalance_cb(conf, rebalanced);
        })?;
        // SAFETY: the client is alive.
        checked(unsafe { rd::rd_kafka_poll_set_consumer(client.ptr()) } as c_int)?;
        Ok(Consumer { client, inbox })
    }

    pub(super) fn perform(&self, op: &str, message: &Value) -> Result<Value, Failed> {
        let client = self.client.ptr();
        // SAFETY: the client is alive and copies each list, and we own each error.
        unsafe {
            match op {
                "open" => {}
                "assign" => {
                    let partitions = list(&Vec::<Position>::deserialize(&message["partitions"])?)?;
                    checked(rd::rd_kafka_assign(client, partitions.ptr()) as c_int)?;
                }
                "subscribe" => {
                    let topics = Vec::<String>::deserialize(&message["topics"])?.into_iter();
                    let topics: Vec<_> = topics.map(|topic| Position { topic, partition: -1, offset: 0 }).collect();
                    checked(rd::rd_kafka_subscribe(client, list(&topics)?.ptr()) as c_int)?;
                }
                "poll" => return Ok(self.poll(c_int::deserialize(&message["timeout_ms"])?)),
                "seek" => {
                    let partitions = list(&[Position::deserialize(message)?])?;
                    check(rd::rd_kafka_seek_partitions(client, partitions.ptr(), NO_TIMEOUT))?;
                    checked(*(&raw const (*(*partitions.ptr()).elems).err).cast::<c_int>())?;
                }
                "commit" => match native::rd_kafka_commit(client, ptr::null(), 0) {
                    // There was nothing new to commit, which the documentation says is no error.
                    code if code == Code::RD_KAFKA_RESP_ERR__NO_OFFSET as c_int => {}
                    code => checked(code)?,
                },
                "close" => {
                    self.resume();
                    checked(native::rd_kafka_consumer_close(client))?;
                }
                _ => return Err(Failed::no_operation(op)),
            }
        }
        Ok(json!({}))
    }

    fn resume(&self) {
        if let Some(rebalance) = self.inbox.postponed.take() {
            // SAFETY: the client is alive.
            unsafe { self.inbox.follow(self.client.ptr(), &rebalance) }
        }
    }

    fn poll(&self, timeout_ms: c_int) -> Value {
        self.resume();
        for wait in [timeout_ms].into_iter().chain([0; MAX_POLL - 1]) {
            // SAFETY: we own the message, and the client outlives it.
            unsafe {
                let message = rd::rd_kafka_consumer_poll(self.client.ptr(), wait);
                let Some(owned) = Owned::new(message, rd::rd_kafka_message_destroy) else {
                    break;
                };
                let message = &*owned.ptr().cast::<Message>();
                if message.error != 0 {
                    self.inbox.fail(Failed::new(message.error, text(rd::rd_kafka_message_errstr(owned.ptr()))));
                    break;
                }
                let mut record = messages::record(message, owned.ptr());
                record["Topic"] = text(rd::rd_kafka_topic_name(message.topic));
                record["Partition"] = message.partition.into();
                self.inbox.records.borrow_mut().push(record);
            }
        }
        let mut polled = json!({ "Records": self.inbox.records.take() });
        for (field, news) in [("Rebalances", self.inbox.rebalances.take()), ("Errors", self.inbox.errors.take())] {
            if !news.is_empty() {
                polled[field] = news.into();
            }
        }
        polled
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        // The list refers to the client's partitions, and the client waits for those when it is destroyed.
        self.resume();
    }
}

impl Inbox {
    fn fail(&self, failed: Failed) {
        self.errors.borrow_mut().push(failed.0);
    }

    /// Changes the assignment as the example in `rdkafka.h` does.
    ///
    /// # Safety
    /// `client` is alive.
    unsafe fn follow(&self, client: *mut rd::rd_kafka_t, rebalance: &Rebalance) {
        let list = rebalance.partitions.ptr();
        let assigns = rebalance.code == Code::RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS as c_int;
        let revokes = rebalance.code == Code::RD_KAFKA_RESP_ERR__REVOKE_PARTITIONS as c_int;
        unsafe {
            let change = match (assigns, revokes && rd::rd_kafka_assignment_lost(client) == 0) {
                (true, _) => "assigned",
                (false, true) => "revoked",
                (false, false) => "lost",
            };
            let partitions = (0..(*list).cnt as usize).map(|at| (*list).elems.add(at));
            let partitions =
                partitions.map(|one| json!({ "Topic": text((*one).topic), "Partition": (*one).partition }));
            self.rebalances.borrow_mut().push(json!({ change: partitions.collect::<Vec<_>>() }));
            if let (false, Err(failure)) = (assigns || revokes, checked(rebalance.code)) {
                self.fail(failure.into());
            }
            let is_cooperative = text(rd::rd_kafka_rebalance_protocol(client)) == "COOPERATIVE";
            let followed = if is_cooperative && assigns {
                check(rd::rd_kafka_incremental_assign(client, list))
            } else if is_cooperative && revokes {
                check(rd::rd_kafka_incremental_unassign(client, list))
            } else {
                let assignment = if assigns { list.cast_const() } else { ptr::null() };
                checked(rd::rd_kafka_assign(client, assignment) as c_int).map_err(Failed::from)
            };
            followed.unwrap_or_else(|failed| self.fail(failed));
        }
    }
}

unsafe extern "C" fn rebalanced(
    client: *mut rd::rd_kafka_t,
    code: c_int,
    partitions: *mut rd::rd_kafka_topic_partition_list_t,
    inbox: *mut c_void,
) {
    // SAFETY: the client and the list live during this call, and `Consumer::new` chose the last argument.
    unsafe {
        let inbox = &*inbox.cast::<Inbox>();
        let copy = rd::rd_kafka_topic_partition_list_copy(partitions);
        let copy = Owned::new(copy, rd::rd_kafka_topic_partition_list_destroy).expect("a copy is never NULL");
        let rebalance = Rebalance { code, partitions: copy };
        if inbox.records.borrow().is_empty() {
            inbox.follow(client, &rebalance);
        } else {
            // The library sends no other rebalance before this one has been followed.
            inbox.postponed.set(Some(rebalance));
        }
    }
}

unsafe extern "C" fn failed(_: *mut rd::rd_kafka_t, code: c_int, reason: *const c_char, inbox: *mut c_void) {
    // SAFETY: the text lives during this call, and `Consumer::new` chose the last argument.
    unsafe { (*inbox.cast::<Inbox>()).fail(Failed::new(code, text(reason))) }
}
