//! Drives the crate `rskafka` over the adapter protocol.

#![forbid(unsafe_code)]

// All Rust clients share the adapter protocol and its request types.
#[path = "../../rust-client/protocol.rs"]
#[allow(dead_code, reason = "the client has fewer options")]
mod protocol;
#[path = "../../rust-client/records.rs"]
#[allow(dead_code, reason = "it also has the settings of librdkafka")]
mod records;

use std::collections::BTreeMap;
use std::process::ExitCode;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use chrono::{DateTime, Utc};
use futures::StreamExt;
use futures::stream::select_all;
use rskafka::client::consumer::{StartOffset, StreamConsumerBuilder};
use rskafka::client::error::{Error, ProtocolError, RequestError};
use rskafka::client::partition::{Compression, OffsetAt, PartitionClient, UnknownTopicHandling};
use rskafka::client::{Client, ClientBuilder, Credentials, SaslConfig};
use rskafka::record::{Record, RecordAndOffset};
use rskafka::{BackoffConfig, BackoffError, ConnectionError};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use crate::protocol::{Access, Api, Failure, Operation, Peer, Sasl, Tls, serve};
use crate::records::{Asked, Shown, shown};

/// The client's connections live in here, also between operations.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| Runtime::new().expect("the machine has threads"));

fn main() -> ExitCode {
    ExitCode::from(serve(&RsKafka))
}

struct RsKafka;

impl Peer for RsKafka {
    type Client = Client;

    fn introduce(&self) -> Value {
        json!({
            "protocol": 1,
            "peer": "rskafka",
            "version": "0.6.0",
            "language": "rust",
            "supports": {},
            "operations": {
                "create_topics": { "shows": ["ErrorMessage"] },
                "delete_topics": { "shows": ["ErrorMessage"] },
                "list_topics": {
                    "plain": true, "scram-sha-256": true, "scram-sha-512": true, "tls": true,
                    "shows": ["Partitions", "PartitionIndex"],
                },
                "list_offsets": { "shows": ["Offset"] },
                "produce": {
                    "gzip": true, "snappy": true, "lz4": true, "zstd": true, "headers": true, "timestamps": true,
                },
                "consume": { "shows": ["Timestamp", "Headers"] },
            },
        })
    }

    fn connect(&self, operation: &Operation) -> Result<Client, Failure> {
        RUNTIME.block_on(connect(&operation.access, operation.timeout_ms))
    }

    fn call(&self, client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
        RUNTIME.block_on(async {
            match operation.api {
                Api::ListTopics => list(client).await,
                Api::CreateTopics | Api::DeleteTopics => change(client, operation).await,
                Api::ListOffsets => offsets(client, operation).await,
                _ => Err(unsupported("the client has no such call")),
            }
        })
    }

    fn records(&self, message: &Value) -> Option<Result<Vec<Value>, Failure>> {
        records::call(message, |asked| RUNTIME.block_on(produce(asked)), |asked| RUNTIME.block_on(consume(asked)))
    }
}

async fn connect(access: &Access, timeout_ms: u32) -> Result<Client, Failure> {
    let brokers = access.bootstrap.split(',').map(str::to_owned).collect();
    // This is the client's only timeout. By default it retries forever.
    let deadline = Some(Duration::from_millis(timeout_ms.into()));
    let mut builder =
        ClientBuilder::new(brokers).backoff_config(BackoffConfig { deadline, ..BackoffConfig::default() });
    if let Some(sasl) = &access.sasl {
        builder = builder.sasl_config(login(sasl)?);
    }
    if let Some(tls) = &access.tls {
        builder = builder.tls_config(trust(tls).map_err(|why| Failure::Error { text: why, code: None })?);
    }
    builder.build().await.map_err(|error| failure(&error))
}

fn login(sasl: &Sasl) -> Result<SaslConfig, Failure> {
    let credentials = Credentials::new(sasl.user.clone(), sasl.password.clone());
    match sasl.mechanism.as_str() {
        "PLAIN" => Ok(SaslConfig::Plain(credentials)),
        "SCRAM-SHA-256" => Ok(SaslConfig::ScramSha256(credentials)),
        "SCRAM-SHA-512" => Ok(SaslConfig::ScramSha512(credentials)),
        _ => Err(unsupported("the client has no such mechanism")),
    }
}

#[allow(deprecated, reason = "the client is built with ring")]
fn trust(tls: &Tls) -> Result<Arc<ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(&tls.ca).map_err(|e| e.to_string())?).map_err(|e| e.to_string())?;
    Ok(Arc::new(ClientConfig::builder().with_root_certificates(roots).with_no_client_auth()))
}

async fn list(client: &Client) -> Result<Vec<Value>, Failure> {
    let topics = client.list_topics().await.map_err(|error| failure(&error))?;
    let topic = |topic: rskafka::topic::Topic| {
        let partitions = topic.partitions.iter().map(|index| json!({ "PartitionIndex": index }));
        json!({ "Name": topic.name, "Partitions": partitions.collect::<Vec<Value>>() })
    };
    Ok(topics.into_iter().map(topic).collect())
}

/// Makes a call for each partition: the client has no other way.
async fn offsets(client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
    let mut results = Vec::new();
    for one in &operation.resources {
        let topic = one.topic.as_deref().unwrap_or_default();
        let at = match one.timestamp {
            -1 => OffsetAt::Latest,
            -2 => OffsetAt::Earliest,
            time => OffsetAt::Timestamp(
                DateTime::from_timestamp_millis(time)
                    .filter(|_| time >= 0)
                    .ok_or_else(|| unsupported("no such offset"))?,
            ),
        };
        let mut result = json!({ "Topic": topic, "Partition": one.partition });
        match partition(client, topic, one.partition).await?.get_offset(at).await {
            Ok(offset) => result["Offset"] = offset.into(),
            Err(error) => fail(&mut result, &error)?,
        }
        results.push(result);
    }
    Ok(results)
}

/// Makes a call for each topic: the client has no other way.
async fn change(client: &Client, operation: &Operation) -> Result<Vec<Value>, Failure> {
    let controller = client.controller_client().map_err(|error| failure(&error))?;
    let limit = operation.timeout_ms.try_into().unwrap_or(i32::MAX);
    let mut results = Vec::new();
    for topic in &operation.resources {
        let name = topic.name()?;
        let outcome = if operation.api == Api::DeleteTopics {
            controller.delete_topic(name, limit).await
        } else if topic.configs.is_empty() {
            controller.create_topic(name, topic.num_partitions, topic.replication_factor, limit).await
        } else {
            return Err(unsupported("the client cannot set configs on new topics"));
        };
        let mut result = json!({ "Name": name, "ErrorCode": 0 });
        outcome.or_else(|error| fail(&mut result, &error))?;
        results.push(result);
    }
    Ok(results)
}

/// Records an error in one result. If nothing was sent, the whole call fails.
fn fail(result: &mut Value, error: &Error) -> Result<(), Failure> {
    match (answered(error), failure(error)) {
        (Some((code, message)), _) => {
            result["ErrorCode"] = code.into();
            result["ErrorMessage"] = message.into();
        }
        (None, Failure::Error { text, .. }) => result["error"] = text.into(),
        (None, other) => return Err(other),
    }
    Ok(())
}

async fn partition(client: &Client, topic: &str, number: i32) -> Result<PartitionClient, Failure> {
    client.partition_client(topic, number, UnknownTopicHandling::Retry).await.map_err(|error| failure(&error))
}

async fn produce(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let compression = match asked.codec.as_deref() {
        None => Compression::NoCompression,
        Some("gzip") => Compression::Gzip,
        Some("snappy") => Compression::Snappy,
        Some("lz4") => Compression::Lz4,
        Some("zstd") => Compression::Zstd,
        Some(_) => return Err(unsupported("the client has no such codec")),
    };
    let client = connect(&asked.access, asked.timeout_ms).await?;
    let mut reports = Vec::new();
    for of in &asked.resources {
        let records = of.records.iter().map(record).collect::<Result<Vec<_>, Failure>>()?;
        match partition(&client, &of.topic, of.partition).await?.produce(records, compression).await {
            Ok(offsets) => reports.extend(offsets.into_iter().map(Ok)),
            Err(error) => reports.extend(of.records.iter().map(|_| Err(failure(&error)))),
        }
    }
    Ok(asked.written(reports))
}

fn record(asked: &records::Record) -> Result<Record, Failure> {
    let mut headers = BTreeMap::new();
    for header in &asked.headers {
        let Some(value) = &header.value else {
            return Err(unsupported("the client rejects null header values"));
        };
        if headers.insert(header.key.clone(), value.0.clone()).is_some() {
            return Err(unsupported("the client keeps headers in a map: one value per name"));
        }
    }
    let timestamp = asked.timestamp.map_or_else(|| Some(Utc::now()), DateTime::from_timestamp_millis);
    Ok(Record {
        key: asked.key.as_ref().map(|key| key.0.clone()),
        value: asked.value.as_ref().map(|value| value.0.clone()),
        headers,
        timestamp: timestamp.ok_or_else(|| unsupported("timestamp out of range"))?,
    })
}

async fn consume(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let client = connect(&asked.access, asked.timeout_ms).await?;
    let mut streams = Vec::new();
    for of in &asked.resources {
        let stream = StreamConsumerBuilder::new(
            Arc::new(partition(&client, &of.topic, of.partition).await?),
            StartOffset::At(of.offset),
        )
        .with_max_wait_ms(100)
        .build();
        streams.push(stream.map(move |next| (of, next)));
    }
    let (mut records, mut results) = (select_all(streams), Shown::new(asked));
    while let Some(left) = results.left() {
        match tokio::time::timeout(left, records.next()).await {
            Ok(Some((of, Ok((record, _))))) => results.add(&of.topic.as_str().into(), of.partition, read(&record)),
            Ok(Some((_, Err(error)))) => results.fail(failure(&error)),
            // After an error a stream ends.
            Ok(None) | Err(_) => break,
        }
    }
    results.finish(asked, || Ok(()))
}

fn read(RecordAndOffset { record, offset }: &RecordAndOffset) -> Value {
    let headers = record.headers.iter().map(|(key, value)| json!({ "Key": key, "Value": shown(Some(value)) }));
    json!({
        "Offset": offset, "Timestamp": record.timestamp.timestamp_millis(),
        "Key": shown(record.key.as_deref()), "Value": shown(record.value.as_deref()),
        "Headers": headers.collect::<Vec<Value>>(),
    })
}

fn unsupported(why: &str) -> Failure {
    Failure::Unsupported(why.to_owned())
}

fn failure(error: &Error) -> Failure {
    let text = error.to_string();
    match error {
        Error::Request(RequestError::NoVersionMatch { .. })
        | Error::Connection(ConnectionError::Metadata(RequestError::NoVersionMatch { .. })) => Failure::Refused(text),
        _ => Failure::Error { text, code: answered(error).map(|(code, _)| code.into()) },
    }
}

/// The broker's error code and message. When the client gives up, its error holds the last one.
fn answered(error: &Error) -> Option<(i16, Option<&str>)> {
    match error {
        Error::ServerError { protocol_error, error_message, .. } => {
            let code = match protocol_error {
                ProtocolError::Unknown(code) => *code,
                // The client exposes only the error's name, so search for the code that maps to it.
                known => (-1..i16::MAX).find(|code| ProtocolError::new(*code) == Some(*known))?,
            };
            Some((code, error_message.as_deref()))
        }
        Error::RetryFailed(BackoffError::DeadlineExceded { source, .. }) => answered(source.downcast_ref()?),
        _ => None,
    }
}
