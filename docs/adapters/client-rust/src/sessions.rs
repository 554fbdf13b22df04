//! Producers and consumers that stay open between requests. docs/session-protocol.md defines each operation.
//!
//! To add a feature, write what its FEATURE comments name, and declare it in `FEATURES`. Add no waiting or retry of your own.

use std::collections::HashMap;

use serde_json::{Value, json};

use crate::example_client::{Consumer, Error, Position, Producer, Record};

pub const FEATURES: [&str; 2] = ["producer", "consumer"];

/// The open sessions, by name.
#[derive(Default)]
pub struct Sessions(HashMap<String, Session>);

enum Session {
    Producer(Producer),
    Consumer(Consumer),
}

/// The value of a call. `None` if the client has no such operation.
type Called = Result<Option<Value>, Error>;

impl Sessions {
    pub fn answer(&mut self, ask: &Value) -> Value {
        match self.dispatch(ask) {
            Ok(Some(value)) => json!({ "value": value }),
            Ok(None) => json!({ "unsupported": "no such operation" }),
            Err(error) => failure(&error),
        }
    }

    fn dispatch(&mut self, ask: &Value) -> Called {
        let name = text(&ask["client"]);
        match (text(&ask["op"]), self.0.get_mut(name)) {
            ("open", _) => _ = self.0.insert(name.to_owned(), open(ask)),
            // A close also follows an open that failed.
            ("close", _) => _ = self.0.remove(name),
            (op, Some(Session::Producer(producer))) => return produce(producer, op, ask),
            (op, Some(Session::Consumer(consumer))) => return consume(consumer, op, ask),
            (_, None) => return Ok(None),
        }
        Ok(Some(json!({})))
    }
}

fn open(settings: &Value) -> Session {
    // Pass metadata_age_ms, if your client has it.
    // FEATURE plain, scram-sha-256, scram-sha-512: sasl
    let (bootstrap, timeout_ms) = (text(&settings["bootstrap"]), settings["request_timeout_ms"].as_u64());
    if settings["kind"] == "producer" {
        // Wait for all replicas.
        // FEATURE idempotent, compression: the setting of that name
        // FEATURE delivery_timeout, linger: delivery_timeout_ms, linger_ms
        // FEATURE transactions: transactional_id; also initialize the transactions
        Session::Producer(Producer::new(bootstrap, timeout_ms))
    } else {
        // Turn automatic commits off, and reset to the first record.
        // FEATURE read_committed, rack: the setting of that name
        // FEATURE group, consumer_protocol: group, protocol, session_timeout_ms, heartbeat_ms, rebalance_timeout_ms
        // FEATURE auto_commit: auto_commit_ms
        Session::Consumer(Consumer::new(bootstrap, timeout_ms))
    }
}

fn produce(producer: &mut Producer, op: &str, ask: &Value) -> Called {
    Ok(Some(match op {
        "send" => {
            elements(&ask["records"]).for_each(|record| producer.send(to_record(record)));
            json!({})
        }
        "flush" => {
            let sent = producer.flush().into_iter().map(|result| match result {
                Ok(stored) => json!({ "Partition": stored.partition, "Offset": stored.offset }),
                Err(error) => failure(&error),
            });
            json!({ "Sent": Vec::from_iter(sent) })
        }
        // FEATURE finish: close in order, and then take the results
        // FEATURE transactions, end_unflushed: begin, commit_transaction, abort_transaction
        // FEATURE send_offsets: send_offsets
        // FEATURE member_offsets: send_offsets with the group metadata of the session ask["consumer"]
        _ => return Ok(None),
    }))
}

fn consume(consumer: &mut Consumer, op: &str, ask: &Value) -> Called {
    Ok(Some(match op {
        "assign" => {
            consumer.assign(elements(&ask["partitions"]).map(to_position).collect());
            json!({})
        }
        "poll" => match consumer.poll(number(&ask["timeout_ms"])) {
            Ok(records) => json!({ "Records": Vec::from_iter(records.iter().map(show)) }),
            Err(error) => json!({ "Errors": [failure(&error)] }),
        },
        // FEATURE group, pattern: subscribe, commit; also Rebalances in a poll
        // FEATURE pause: pause, resume
        // FEATURE seek, position, committed, end_offset: the operation of that name
        _ => return Ok(None),
    }))
}

/// Add `"retriable": true` if your client tells the application to repeat the call.
fn failure(error: &Error) -> Value {
    match error {
        Error::Broker(code) => json!({ "error": format!("the broker returned error {code}"), "code": code }),
        Error::Other(text) => json!({ "error": text }),
    }
}

/// A record without `Partition` goes to partition 0. Let your client's partitioner choose instead.
fn to_position(json: &Value) -> Position {
    let topic = text(&json["Topic"]).to_owned();
    Position { topic, partition: number(&json["Partition"]), offset: number(&json["Offset"]) }
}

fn to_record(json: &Value) -> Record {
    let bytes = |json: &Value| json.as_str().map(Vec::from);
    let headers = elements(&json["Headers"]).map(|header| (text(&header["Key"]).to_owned(), bytes(&header["Value"])));
    Record { at: to_position(json), key: bytes(&json["Key"]), value: bytes(&json["Value"]), headers: headers.collect() }
}

fn show(Record { at, key, value, .. }: &Record) -> Value {
    let (key, value) = (key.as_deref().map(to_json), value.as_deref().map(to_json));
    json!({ "Topic": at.topic, "Partition": at.partition, "Offset": at.offset, "Key": key, "Value": value })
}

fn to_json(bytes: &[u8]) -> Value {
    match std::str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => json!({ "hex": String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))) }),
    }
}

fn text(json: &Value) -> &str {
    json.as_str().unwrap_or_default()
}

fn number(json: &Value) -> i64 {
    json.as_i64().unwrap_or_default()
}

fn elements(json: &Value) -> impl Iterator<Item = &Value> {
    json.as_array().into_iter().flatten()
}
