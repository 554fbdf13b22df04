//! The adapter protocol for a client: JSON lines in, JSON lines out, one operation at a time.
//!
//! This file knows no library: each adapter of a client in Rust includes it.

use std::any::Any;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::Deserialize;
use serde_json::{Map, Value, json};

/// An operation of an admin client, named as on the lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Api {
    /// DescribeConfigs (key 32).
    DescribeConfigs,
    /// AlterConfigs (key 33).
    AlterConfigs,
    /// IncrementalAlterConfigs (key 44).
    IncrementalAlterConfigs,
    /// CreateTopics (key 19).
    CreateTopics,
    /// DeleteTopics (key 20).
    DeleteTopics,
    /// Metadata (key 3) of all topics.
    ListTopics,
    /// ListGroups (key 16).
    ListGroups,
    /// ListOffsets (key 2).
    ListOffsets,
}

impl Api {
    /// The response field that holds one element per resource.
    fn elements(self) -> &'static str {
        match self {
            Api::DescribeConfigs => "Results",
            Api::AlterConfigs | Api::IncrementalAlterConfigs | Api::DeleteTopics | Api::ListOffsets => "Responses",
            Api::CreateTopics | Api::ListTopics => "Topics",
            Api::ListGroups => "Groups",
        }
    }
}

/// The parameters of an operation.
#[derive(Debug, Deserialize)]
pub struct Operation {
    /// Which call to make.
    #[serde(rename = "op")]
    pub api: Api,
    /// How to reach the brokers.
    #[serde(flatten)]
    pub access: Access,
    /// The resources of the request. The reply must use the same order.
    #[serde(default)]
    pub resources: Vec<Resource>,
    /// Synonyms are wanted (DescribeConfigs).
    #[serde(default)]
    #[allow(dead_code, reason = "librdkafka asks for them whenever the version has them")]
    pub synonyms: bool,
    /// Documentation is wanted (DescribeConfigs).
    #[serde(default)]
    pub documentation: bool,
    /// The broker is to check only and change nothing (AlterConfigs, IncrementalAlterConfigs, CreateTopics).
    #[serde(default)]
    pub validate_only: bool,
    /// Time the client is given for the whole call, in milliseconds.
    #[serde(default = "default_timeout_ms")]
    pub timeout_ms: u32,
}

/// How the client is to reach the brokers.
#[derive(Debug, Deserialize)]
pub struct Access {
    /// A comma-separated list of `host:port`.
    pub bootstrap: String,
    /// The login credentials.
    pub sasl: Option<Sasl>,
    /// The TLS settings.
    pub tls: Option<Tls>,
}

/// A login.
#[derive(Debug, Deserialize)]
pub struct Sasl {
    /// Such as `SCRAM-SHA-256`.
    pub mechanism: String,
    /// The user name.
    pub user: String,
    /// The password.
    pub password: String,
}

/// The connection is to be encrypted.
#[derive(Debug, Deserialize)]
pub struct Tls {
    /// A file with the only authority to trust.
    pub ca: String,
}

fn default_timeout_ms() -> u32 {
    5_000
}

/// A requested resource, with the definition's field names.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct Resource {
    /// The name of a topic (CreateTopics, DeleteTopics).
    pub name: Option<String>,
    /// How many partitions the topic gets (CreateTopics).
    pub num_partitions: i32,
    /// How many replicas each of them gets (CreateTopics).
    pub replication_factor: i16,
    /// The resource type as it is on the wire: 2 topic, 4 broker, 8 broker logger, 16 client metrics, 32 group.
    pub resource_type: i8,
    /// The name: a topic, a node id as text, a group.
    pub resource_name: String,
    /// The configs to describe; none means all of them.
    pub configuration_keys: Option<Vec<String>>,
    /// The configs to alter, or those of a new topic.
    pub configs: Vec<Config>,
    /// The topic of a partition (ListOffsets).
    pub topic: Option<String>,
    /// Its number.
    pub partition: i32,
    /// The timestamp to look up: -1 for the end of the partition, -2 for its start.
    pub timestamp: i64,
}

impl Resource {
    /// The name of a topic.
    pub fn name(&self) -> Result<&str, Failure> {
        self.name.as_deref().ok_or_else(|| Failure::Unsupported("a topic without a name".to_owned()))
    }

    /// The fields that identify this resource in a result.
    fn identity(&self) -> Map<String, Value> {
        let fields: Vec<(&str, Value)> = match (&self.name, &self.topic) {
            (Some(name), _) => vec![("Name", name.as_str().into())],
            (None, Some(topic)) => vec![("Topic", topic.as_str().into()), ("Partition", self.partition.into())],
            (None, None) => {
                vec![("ResourceType", self.resource_type.into()), ("ResourceName", self.resource_name.as_str().into())]
            }
        };
        fields.into_iter().map(|(field, value)| (field.to_owned(), value)).collect()
    }
}

/// A config of an alter request, in the definition's names.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub struct Config {
    /// The config's name.
    #[serde(default)]
    pub name: String,
    /// The new value, or null.
    #[serde(default)]
    pub value: Option<String>,
    /// The operation (IncrementalAlterConfigs): 0 set, 1 delete, 2 append, 3 subtract.
    #[serde(default)]
    #[allow(dead_code, reason = "not every client has IncrementalAlterConfigs")]
    pub config_operation: i8,
}

/// Why a call gave no results.
#[derive(Debug)]
pub enum Failure {
    /// The call failed. `code` is the broker's error code, if any.
    Error {
        /// Text as shown by the client.
        text: String,
        /// The broker's error code.
        code: Option<i32>,
    },
    /// The client refused it before the request was sent.
    Refused(String),
    /// The client cannot express the call, so the adapter did not make it.
    Unsupported(String),
}

/// A client library to be driven.
pub trait Peer {
    /// A client object of the library.
    type Client;

    /// The reply to `start`.
    fn introduce(&self) -> Value;

    /// A new client object for this operation's `bootstrap`.
    fn connect(&self, operation: &Operation) -> Result<Self::Client, Failure>;

    /// Makes the call and waits for as long as the library takes. The results are as the client shows them, in the
    /// definition's names and the library's order.
    fn call(&self, client: &Self::Client, operation: &Operation) -> Result<Vec<Value>, Failure>;

    /// Writes or reads records. None if the message asks for something else, or the adapter has no such operation.
    fn records(&self, _message: &Value) -> Option<Result<Vec<Value>, Failure>> {
        None
    }

    /// The reply to a message for a session, without its `id`. None if the message is for no session.
    fn session(&self, _message: &Value) -> Option<Value> {
        None
    }
}

/// Serves the lines of standard input until `stop` or the end of input. Returns the exit code of the process: 0, or 2
/// for a line that is not of this protocol.
pub fn serve<P: Peer>(peer: &P) -> u8 {
    // The clients that outlive their operation, by the name given in `client`.
    let mut clients = BTreeMap::new();
    for line in io::stdin().lock().lines() {
        let message = match line.map_err(|e| e.to_string()).and_then(|line| parse(&line)) {
            Ok(message) => message,
            Err(why) => {
                eprintln!("{why}");
                return 2;
            }
        };
        let answer = match message["op"].as_str() {
            Some("stop") => return 0,
            Some("start") if message["protocol"] != 1 => {
                eprintln!("expected protocol 1, got {}", message["protocol"]);
                return 2;
            }
            Some("start") => peer.introduce(),
            _ => {
                let outcome = catch_unwind(AssertUnwindSafe(|| operate(peer, &mut clients, &message)))
                    .unwrap_or_else(|panic| json!({ "panic": panic_text(panic.as_ref()) }));
                match with_id(&message, outcome) {
                    Some(answer) => answer,
                    None => continue,
                }
            }
        };
        if let Err(e) = write_line(&answer) {
            eprintln!("standard output: {e}");
            return 2;
        }
    }
    0
}

fn parse(line: &str) -> Result<Value, String> {
    match serde_json::from_str(line) {
        Ok(message @ Value::Object(_)) => Ok(message),
        Ok(_) => Err("not a JSON object".to_owned()),
        Err(e) => Err(format!("not a JSON line: {e}")),
    }
}

/// Prepends the message's id to the outcome. Returns `None` for a `close` without an id, which gets no reply.
fn with_id(message: &Value, outcome: Value) -> Option<Value> {
    let id = message.get("id");
    if id.is_none() && message["op"] == "close" {
        return None;
    }
    let mut answer = Map::new();
    answer.extend(id.map(|id| ("id".to_owned(), id.clone())));
    if let Value::Object(outcome) = outcome {
        answer.extend(outcome);
    }
    Some(Value::Object(answer))
}

/// Handles one message. Returns the reply's fields, except `id`.
fn operate<P: Peer>(peer: &P, clients: &mut BTreeMap<String, P::Client>, message: &Value) -> Value {
    if let Some(reply) = peer.session(message) {
        return reply;
    }
    let name = message.get("client").and_then(Value::as_str);
    if message["op"] == "close" {
        return match name.and_then(|name| clients.remove(name)) {
            Some(_client) => json!({ "value": {} }),
            None => json!({ "error": "no such client is open" }),
        };
    }
    let (field, outcome) = match (peer.records(message), Operation::deserialize(message)) {
        (Some(outcome), _) => ("Responses", outcome),
        (None, Ok(operation)) => (operation.api.elements(), perform(peer, clients, name, &operation)),
        (None, Err(e)) => return json!({ "unsupported": e.to_string() }),
    };
    match outcome {
        Ok(elements) => json!({ "value": { field: elements } }),
        Err(Failure::Error { text, code: None }) => json!({ "error": text }),
        Err(Failure::Error { text, code: Some(code) }) => json!({ "error": text, "code": code }),
        Err(Failure::Refused(why)) => json!({ "refused": why }),
        Err(Failure::Unsupported(why)) => json!({ "unsupported": why }),
    }
}

/// Makes the call with the named client, which is created on first use, or with a temporary one. A temporary client is
/// dropped before the reply, so that a failure during shutdown is attributed to this operation.
fn perform<P: Peer>(
    peer: &P,
    clients: &mut BTreeMap<String, P::Client>,
    name: Option<&str>,
    operation: &Operation,
) -> Result<Vec<Value>, Failure> {
    let shown = match name {
        None => peer.call(&peer.connect(operation)?, operation)?,
        Some(name) => {
            if !clients.contains_key(name) {
                clients.insert(name.to_owned(), peer.connect(operation)?);
            }
            peer.call(&clients[name], operation)?
        }
    };
    Ok(in_order_asked(&operation.resources, shown))
}

/// Returns a result for each requested resource, in request order, followed by unrequested results.
fn in_order_asked(asked: &[Resource], shown: Vec<Value>) -> Vec<Value> {
    let mut shown: Vec<Option<Value>> = shown.into_iter().map(Some).collect();
    let mut elements = Vec::with_capacity(asked.len());
    for resource in asked {
        let mut identity = resource.identity();
        let is_it = |result: &Value| identity.iter().all(|(field, value)| result.get(field) == Some(value));
        let found = shown.iter_mut().find(|slot| slot.as_ref().is_some_and(is_it));
        elements.push(found.and_then(Option::take).unwrap_or_else(|| {
            identity.insert("error".to_owned(), "the client returned no result for this resource".into());
            identity.into()
        }));
    }
    elements.extend(shown.into_iter().flatten());
    elements
}

fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned()).unwrap_or_else(|| "panic without a text".to_owned())
}

fn write_line(answer: &Value) -> io::Result<()> {
    let mut out = io::stdout().lock();
    writeln!(out, "{answer}")?;
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(asked: &str, shown: &str, elements: Value) {
        let topic = |name: char| Resource { name: Some(name.into()), ..Resource::default() };
        let asked: Vec<Resource> = asked.chars().map(topic).collect();
        let result = |(place, name): (usize, char)| json!({ "Name": name, "place": place });
        let shown = shown.chars().enumerate().map(result).collect();
        assert_eq!(Value::Array(in_order_asked(&asked, shown)), elements);
    }

    #[test]
    fn results_come_in_the_order_asked() {
        check("ab", "ba", json!([{ "Name": "a", "place": 1 }, { "Name": "b", "place": 0 }]));
    }

    #[test]
    fn a_resource_asked_twice_takes_two_results() {
        check("aa", "aa", json!([{ "Name": "a", "place": 0 }, { "Name": "a", "place": 1 }]));
    }

    #[test]
    fn results_nobody_asked_for_come_last() {
        check("a", "xa", json!([{ "Name": "a", "place": 1 }, { "Name": "x", "place": 0 }]));
    }

    #[test]
    fn a_missing_result_is_an_error_of_its_resource() {
        let error = "the client returned no result for this resource";
        check("ab", "b", json!([{ "Name": "a", "error": error }, { "Name": "b", "place": 0 }]));
    }

    #[test]
    fn a_close_without_an_id_is_not_answered() {
        assert_eq!(with_id(&json!({ "op": "close", "client": "a" }), json!({ "value": {} })), None);
    }
}
