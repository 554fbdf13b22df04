//! The producer of a session.

use std::pin::Pin;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use rdkafka::client::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerGroupMetadata};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::producer::{DeliveryFuture, FutureProducer, FutureRecord, Producer as _};
use rdkafka::util::Timeout;
use serde::Deserialize;
use serde_json::{Value, json};

use super::list;
use crate::messages::{config, headers};
use crate::protocol::Failure;
use crate::session_protocol::{
    AFTER_ALARM_MS, Failed, OUTAGE_MS, Outgoing, Position, Producing, Settings, acknowledged, flushed,
};

/// How long a flush waits before the adapter looks at the errors again.
const LOOK: Duration = Duration::from_millis(10);

pub(crate) struct Producer {
    client: FutureProducer<Errors>,
    errors: Receiver<KafkaError>,
    /// The records since the last flush.
    sent: Vec<Sent>,
    /// The news that all brokers are down, if no record has had a result since.
    outage: Option<KafkaError>,
}

/// Passes on the errors that concern no record. The library reports them in a thread of its own.
struct Errors(Sender<KafkaError>);

impl ClientContext for Errors {
    fn error(&self, error: KafkaError, _reason: &str) {
        let _ = self.0.send(error);
    }
}

enum Sent {
    Waiting(DeliveryFuture),
    Done(Value),
}

impl Sent {
    /// Takes the result if it has come. Returns whether it is new.
    fn update(&mut self) -> bool {
        let Sent::Waiting(future) = self else { return false };
        let Poll::Ready(result) = Pin::new(future).poll(&mut Context::from_waker(Waker::noop())) else { return false };
        *self = Sent::Done(match result {
            Ok(Ok(delivery)) => acknowledged(delivery.partition, delivery.offset),
            Ok(Err((error, _))) => Failed::from(error).0,
            Err(canceled) => json!({ "error": canceled.to_string() }),
        });
        true
    }

    fn result(mut self) -> Option<Value> {
        self.update();
        if let Sent::Done(result) = self { Some(result) } else { None }
    }
}

impl Producing<ConsumerGroupMetadata> for Producer {
    fn new(settings: Settings) -> Result<Producer, Failed> {
        let (sender, errors) = channel();
        let client = config(settings).create_with_context(Errors(sender))?;
        Ok(Producer { client, errors, sent: Vec::new(), outage: None })
    }

    fn perform(
        &mut self,
        op: &str,
        message: &Value,
        member: Option<Rc<ConsumerGroupMetadata>>,
    ) -> Result<Value, Failed> {
        match op {
            "open" if message["transactional_id"].is_string() => self.client.init_transactions(Timeout::Never)?,
            "open" | "close" => {}
            "send" => Vec::<Outgoing>::deserialize(&message["records"])?.iter().for_each(|one| self.send(one)),
            "flush" => {
                self.flush()?;
                return Ok(flushed(self.sent.drain(..).map(Sent::result)));
            }
            "begin" => self.client.begin_transaction()?,
            "send_offsets" => {
                let offsets = list(&Vec::<Position>::deserialize(&message["offsets"])?)?;
                let group = member.map_or_else(|| outsider(<&str>::deserialize(&message["group"])?), Ok)?;
                self.client.send_offsets_to_transaction(&offsets, &group, Timeout::Never)?;
            }
            "commit_transaction" => self.client.commit_transaction(Timeout::Never)?,
            "abort_transaction" => self.client.abort_transaction(Timeout::Never)?,
            _ => return Err(Failed::no_operation(op)),
        }
        Ok(json!({}))
    }
}

impl Producer {
    fn send(&mut self, Outgoing { topic, partition, record }: &Outgoing) {
        let record = FutureRecord {
            topic,
            partition: *partition,
            key: record.key.as_ref().map(|key| key.0.as_slice()),
            payload: record.value.as_ref().map(|value| value.0.as_slice()),
            timestamp: record.timestamp,
            headers: headers(record),
        };
        self.sent.push(match self.client.send_result(record) {
            Ok(future) => Sent::Waiting(future),
            Err((error, _)) => Sent::Done(Failed::from(error).0),
        });
    }

    /// Flushes until that succeeds, or until an error says that the records wait in vain.
    fn flush(&mut self) -> Result<(), KafkaError> {
        let gives_up = Instant::now() + Duration::from_millis(OUTAGE_MS.into());
        while self.client.flush(LOOK).is_err() {
            for error in self.errors.try_iter() {
                // The library reports a fatal error under the code of its cause.
                let (code, is_fatal) = (error.rdkafka_error_code(), self.client.client().fatal_error().is_some());
                if is_fatal || code == Some(RDKafkaErrorCode::Authentication) {
                    return self.client.flush(Duration::from_millis(AFTER_ALARM_MS.into())).or(Err(error));
                } else if code == Some(RDKafkaErrorCode::AllBrokersDown) {
                    self.outage = Some(error);
                }
            }
            for sent in &mut self.sent {
                if sent.update() {
                    self.outage = None;
                }
            }
            if let Some(outage) = self.outage.take_if(|_| Instant::now() >= gives_up) {
                return Err(outage);
            }
        }
        Ok(())
    }
}

/// Names a group, but none of its members. Only a consumer can make such metadata, and this one knows no broker.
fn outsider(group: &str) -> Result<Rc<ConsumerGroupMetadata>, Failed> {
    let consumer: BaseConsumer = ClientConfig::new().set("group.id", group).create()?;
    let metadata = consumer.group_metadata().map(Rc::new);
    metadata.ok_or_else(|| Failure::Unsupported("a new consumer has no group metadata".to_owned()).into())
}
