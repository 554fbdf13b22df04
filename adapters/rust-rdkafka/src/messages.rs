//! Writes and reads records with the wrapper's plain producer and consumer.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rdkafka::client::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::{Header, Headers, Message, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};
use rdkafka::{Offset, TopicPartitionList};
use serde_json::{Value, json};

use crate::protocol::Failure;
use crate::records::{Asked, Record, Shown, shown};

/// librdkafka's own error codes lie below this one; the broker's begin at -1 (UNKNOWN).
pub(crate) const LOCAL_CODES_END: i32 = -100;

/// The delivery result of each record, by index.
#[derive(Default)]
struct Reports(Mutex<BTreeMap<usize, Result<i64, Failure>>>);

impl Reports {
    fn with<T>(&self, change: impl FnOnce(&mut BTreeMap<usize, Result<i64, Failure>>) -> T) -> T {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl ClientContext for Reports {}

impl ProducerContext for Reports {
    type DeliveryOpaque = usize;

    fn delivery(&self, result: &DeliveryResult<'_>, place: usize) {
        let report = result.as_ref().map(Message::offset).map_err(|(error, _)| failure(error));
        self.with(|reports| reports.insert(place, report));
    }
}

pub(crate) fn config(settings: Vec<(&str, String)>) -> ClientConfig {
    settings.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

pub(crate) fn produce(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let limit = Duration::from_millis(asked.timeout_ms.into());
    let producer: BaseProducer<Reports> =
        config(asked.producer()).create_with_context(Reports::default()).map_err(|error| failure(&error))?;
    if asked.is_transactional() {
        let begun = producer.init_transactions(limit).and_then(|()| producer.begin_transaction());
        begun.map_err(|error| failure(&error))?;
    }
    let mut sent = 0;
    for (place, (of, record)) in asked.records().enumerate() {
        let mut message = BaseRecord::<[u8], [u8], usize>::with_opaque_to(&of.topic, place).partition(of.partition);
        message.key = record.key.as_ref().map(|key| key.0.as_slice());
        message.payload = record.value.as_ref().map(|value| value.0.as_slice());
        message.timestamp = record.timestamp;
        message.headers = headers(record);
        if let Err((error, _)) = producer.send(message) {
            producer.context().with(|reports| reports.insert(place, Err(failure(&error))));
        }
        sent += 1;
    }
    while producer.context().with(|reports| reports.len()) < sent {
        producer.poll(Duration::from_millis(10));
    }
    let reports: Vec<_> = producer.context().with(std::mem::take).into_values().collect();
    if asked.is_transactional() {
        let end =
            if asked.aborts(&reports) { producer.abort_transaction(limit) } else { producer.commit_transaction(limit) };
        end.map_err(|error| failure(&error))?;
    }
    Ok(asked.written(reports))
}

pub(crate) fn headers(record: &Record) -> Option<OwnedHeaders> {
    (!record.headers.is_empty()).then(|| {
        record.headers.iter().fold(OwnedHeaders::new(), |headers, header| {
            headers.insert(Header { key: &header.key, value: header.value.as_ref().map(|value| &value.0) })
        })
    })
}

pub(crate) fn consume(asked: &Asked) -> Result<Vec<Value>, Failure> {
    let consumer: BaseConsumer = config(asked.consumer()).create().map_err(|error| failure(&error))?;
    let begun = if asked.has_group() {
        let topics: Vec<&str> = asked.resources.iter().map(|of| of.topic.as_str()).collect();
        consumer.subscribe(&topics)
    } else {
        let mut partitions = TopicPartitionList::new();
        let add = |of: &crate::records::Resource| {
            partitions.add_partition_offset(&of.topic, of.partition, Offset::Offset(of.offset))
        };
        asked.resources.iter().try_for_each(add).and_then(|()| consumer.assign(&partitions))
    };
    begun.map_err(|error| failure(&error))?;
    let mut results = Shown::new(asked);
    while let Some(left) = results.left() {
        match consumer.poll(left) {
            Some(Ok(message)) => results.add(&message.topic().into(), message.partition(), record(&message)),
            Some(Err(error)) => results.fail(failure(&error)),
            None => {}
        }
    }
    results.finish(asked, || consumer.commit_consumer_state(CommitMode::Sync).map_err(|error| failure(&error)))
}

pub(crate) fn record(message: &impl Message) -> Value {
    let headers = message.headers().map(|headers| {
        headers.iter().map(|header| json!({ "Key": header.key, "Value": shown(header.value) })).collect::<Vec<Value>>()
    });
    json!({
        "Offset": message.offset(), "Timestamp": message.timestamp().to_millis(),
        "Key": shown(message.key()), "Value": shown(message.payload()), "Headers": headers.unwrap_or_default(),
    })
}

pub(crate) fn failure(error: &KafkaError) -> Failure {
    let code = error.rdkafka_error_code().map(|code| code as i32).filter(|code| *code > LOCAL_CODES_END);
    Failure::Error { text: error.to_string(), code }
}
