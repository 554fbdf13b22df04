//! Records as the adapter protocol has them, and the settings of librdkafka for them.
//!
//! `adapters/rskafka` uses all but the settings.

use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value, json};

use crate::protocol::{Access, Failure};

/// The parameters of `produce` or `consume`.
#[derive(Deserialize)]
pub struct Asked {
    /// How to reach the brokers.
    #[serde(flatten)]
    pub access: Access,
    /// The partitions, or the topics of a group.
    pub resources: Vec<Resource>,
    /// The client's timeout.
    pub timeout_ms: u32,
    /// How to compress what is written.
    pub codec: Option<String>,
    #[serde(default)]
    idempotent: bool,
    transactional_id: Option<String>,
    #[serde(default)]
    abort: bool,
    #[serde(default)]
    count: usize,
    #[serde(default)]
    read_committed: bool,
    group: Option<String>,
}

/// A partition to write to or to read.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Resource {
    /// Its topic.
    pub topic: String,
    /// Its number.
    #[serde(default)]
    pub partition: i32,
    /// The position to read from.
    #[serde(default)]
    pub offset: i64,
    /// The records to write.
    #[serde(default)]
    pub records: Vec<Record>,
}

/// A record to write.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Record {
    /// May be null.
    pub key: Option<Bytes>,
    /// May be null.
    pub value: Option<Bytes>,
    /// By default it is the current time.
    pub timestamp: Option<i64>,
    /// In their order.
    #[serde(default)]
    pub headers: Vec<Header>,
}

/// A header of a record.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Header {
    /// librdkafka takes a string.
    pub key: String,
    /// May be null.
    pub value: Option<Bytes>,
}

/// Bytes, which may or may not be UTF-8.
#[derive(Deserialize)]
#[serde(from = "Json")]
pub struct Bytes(pub Vec<u8>);

#[derive(Deserialize)]
#[serde(untagged)]
enum Json {
    Text(String),
    Hex { hex: String },
}

impl From<Json> for Bytes {
    fn from(json: Json) -> Bytes {
        Bytes(match json {
            Json::Text(text) => text.into_bytes(),
            Json::Hex { hex } => hex
                .as_bytes()
                .chunks(2)
                .filter_map(|two| u8::from_str_radix(str::from_utf8(two).ok()?, 16).ok())
                .collect(),
        })
    }
}

/// Serves `produce` and `consume`; None if the message asks for something else.
pub fn call(
    message: &Value,
    produce: fn(&Asked) -> Result<Vec<Value>, Failure>,
    consume: fn(&Asked) -> Result<Vec<Value>, Failure>,
) -> Option<Result<Vec<Value>, Failure>> {
    let serve = match message["op"].as_str() {
        Some("produce") => produce,
        Some("consume") => consume,
        _ => return None,
    };
    Some(
        Asked::deserialize(message)
            .map_err(|why| Failure::Unsupported(why.to_string()))
            .and_then(|asked| serve(&asked)),
    )
}

impl Access {
    /// The settings of every client.
    pub fn settings(&self, timeout_ms: u32) -> Vec<(&'static str, String)> {
        let mut settings = self.connection();
        settings.push(("socket.timeout.ms", timeout_ms.to_string()));
        settings
    }

    /// The settings that say where to connect and how to log in.
    pub fn connection(&self) -> Vec<(&'static str, String)> {
        let protocol = match (&self.sasl, &self.tls) {
            (None, None) => "plaintext",
            (None, Some(_)) => "ssl",
            (Some(_), None) => "sasl_plaintext",
            (Some(_), Some(_)) => "sasl_ssl",
        };
        let mut settings =
            vec![("bootstrap.servers", self.bootstrap.clone()), ("security.protocol", protocol.to_owned())];
        if let Some(sasl) = &self.sasl {
            settings.extend([
                ("sasl.mechanism", sasl.mechanism.clone()),
                ("sasl.username", sasl.user.clone()),
                ("sasl.password", sasl.password.clone()),
            ]);
        }
        settings.extend(self.tls.as_ref().map(|tls| ("ssl.ca.location", tls.ca.clone())));
        settings
    }
}

impl Asked {
    /// Whether the records are written in a transaction.
    pub fn is_transactional(&self) -> bool {
        self.transactional_id.is_some()
    }

    /// Whether the consumer is in a group.
    pub fn has_group(&self) -> bool {
        self.group.is_some()
    }

    /// All records to write, each with its partition.
    pub fn records(&self) -> impl Iterator<Item = (&Resource, &Record)> {
        self.resources.iter().flat_map(|of| of.records.iter().map(move |record| (of, record)))
    }

    /// Whether the client is to abort its transaction.
    pub fn aborts(&self, reports: &[Result<i64, Failure>]) -> bool {
        self.abort || reports.iter().any(Result::is_err)
    }

    /// The settings of a producer.
    pub fn producer(&self) -> Vec<(&'static str, String)> {
        let mut settings = self.access.settings(self.timeout_ms);
        settings.extend([
            ("message.timeout.ms", self.timeout_ms.to_string()),
            ("acks", "all".to_owned()),
            ("enable.idempotence", (self.idempotent || self.is_transactional()).to_string()),
        ]);
        settings.extend(self.codec.clone().map(|codec| ("compression.type", codec)));
        settings.extend(self.transactional_id.clone().map(|id| ("transactional.id", id)));
        settings
    }

    /// The settings of a consumer.
    pub fn consumer(&self) -> Vec<(&'static str, String)> {
        let isolation = if self.read_committed { "read_committed" } else { "read_uncommitted" };
        let mut settings = self.access.settings(self.timeout_ms);
        settings.extend([
            ("fetch.wait.max.ms", "100".to_owned()),
            ("enable.auto.commit", "false".to_owned()),
            ("isolation.level", isolation.to_owned()),
            ("group.id", self.group.clone().unwrap_or_else(|| "none".to_owned())),
        ]);
        if self.has_group() {
            settings.push(("auto.offset.reset", "earliest".to_owned()));
        }
        settings
    }

    /// Builds the results of `produce` from each record's offset or error.
    pub fn written(&self, reports: Vec<Result<i64, Failure>>) -> Vec<Value> {
        let mut reports = reports.into_iter();
        let partition = |of: &Resource| {
            let mut result = json!({ "Topic": of.topic, "Partition": of.partition });
            for (place, report) in reports.by_ref().take(of.records.len()).enumerate() {
                match report {
                    Ok(offset) if place == 0 => result["BaseOffset"] = offset.into(),
                    Err(Failure::Error { code: Some(code), .. }) => result["ErrorCode"] = code.into(),
                    Err(failure) => result["error"] = text(&failure).into(),
                    Ok(_) => {}
                }
            }
            result
        };
        self.resources.iter().map(partition).collect()
    }
}

fn text(failure: &Failure) -> &str {
    match failure {
        Failure::Error { text, .. } | Failure::Refused(text) | Failure::Unsupported(text) => text,
    }
}

/// Collects a consumer's records and errors.
pub struct Shown {
    results: Vec<Value>,
    asked: usize,
    count: usize,
    last: Option<Failure>,
    end: Instant,
}

impl Shown {
    /// Starts with no records. A group gets its partitions from the broker.
    pub fn new(asked: &Asked) -> Shown {
        let partition = |of: &Resource| json!({ "Topic": of.topic, "Partition": of.partition, "Records": [] });
        let partitions = if asked.has_group() { &[] } else { asked.resources.as_slice() };
        Shown {
            results: partitions.iter().map(partition).collect(),
            asked: asked.count,
            count: 0,
            last: None,
            end: Instant::now() + Duration::from_millis(asked.timeout_ms.into()),
        }
    }

    fn is_full(&self) -> bool {
        self.asked > 0 && self.count >= self.asked
    }

    /// The time that is left to wait for a record.
    pub fn left(&self) -> Option<Duration> {
        let left = self.end.saturating_duration_since(Instant::now());
        (!self.is_full() && !left.is_zero()).then_some(left)
    }

    /// Adds a record.
    pub fn add(&mut self, topic: &Value, partition: i32, record: Value) {
        let is_it = |result: &Value| result["Topic"] == *topic && result["Partition"] == partition;
        let at = self.results.iter().position(is_it).unwrap_or_else(|| {
            self.results.push(json!({ "Topic": topic, "Partition": partition, "Records": [] }));
            self.results.len() - 1
        });
        if let Some(records) = self.results[at]["Records"].as_array_mut() {
            records.push(record);
        }
        self.count += 1;
    }

    /// Records an error.
    pub fn fail(&mut self, failure: Failure) {
        self.last = Some(failure);
    }

    /// The results of `consume`. `commit` is for a group that has shown records.
    pub fn finish(
        mut self,
        asked: &Asked,
        commit: impl FnOnce() -> Result<(), Failure>,
    ) -> Result<Vec<Value>, Failure> {
        // A client that showed all records has recovered from its errors.
        if self.is_full() {
            self.last = None;
        }
        if asked.has_group() && self.count > 0 {
            self.last = commit().err().or(self.last);
        }
        match self.last {
            Some(failure) if self.count == 0 => return Err(failure),
            Some(failure) => {
                for result in &mut self.results {
                    result["error"] = text(&failure).into();
                    if let Failure::Error { code: Some(code), .. } = failure {
                        result["ErrorCode"] = code.into();
                    }
                }
            }
            None => {}
        }
        Ok(self.results)
    }
}

/// Converts bytes to JSON: a string if they are UTF-8, otherwise hex, or null.
pub fn shown(bytes: Option<&[u8]>) -> Value {
    bytes.map_or(Value::Null, |bytes| match str::from_utf8(bytes) {
        Ok(text) => text.into(),
        Err(_) => json!({ "hex": bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>() }),
    })
}
