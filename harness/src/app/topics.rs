//! Feeds an application, and reads what it has written, through the suite's own client.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use messages::owned::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use records::{OwnedBatch, OwnedRecord};

use base::driver::consumer::{self, Limits};
use base::driver::producer::Producer;
use base::driver::{Driver, Error, Partition, admin, cluster, retrying};

/// The timeout for the suite's own requests.
const OWN: Duration = Duration::from_secs(30);
const AT_ONCE: Limits = Limits { read_committed: true, bytes: consumer::MOST, wait_ms: 0 };

/// The key and the value of a record.
pub(crate) type Content = (Option<Vec<u8>>, Vec<u8>);

pub(crate) struct Topics {
    driver: Driver,
    /// It starts with the first write.
    producer: Option<Producer>,
    /// The next offset to read.
    positions: BTreeMap<Partition, i64>,
}

impl Topics {
    pub fn new(driver: Driver) -> Topics {
        Topics { driver, producer: None, positions: BTreeMap::new() }
    }

    pub fn create(&mut self, name: &str, num_partitions: i32) -> Result<Vec<Partition>, Error> {
        let replication_factor = i16::try_from(cluster::nodes(&mut self.driver)?.len().clamp(1, 3)).unwrap_or(1);
        let configs =
            vec![CreatableTopicConfig { name: "cleanup.policy".to_owned(), value: Some("delete".to_owned()) }];
        let name = name.to_owned();
        let topic = CreatableTopic { name, num_partitions, replication_factor, assignments: Vec::new(), configs };
        admin::create_topic(&mut self.driver, &topic)?;
        patiently(|| self.partitions(&topic.name))
    }

    /// There is at least one.
    pub fn partitions(&mut self, topic: &str) -> Result<Vec<Partition>, Error> {
        let lacking =
            Error::Lacking(<messages::owned::MetadataRequest as messages::owned::Request>::API, "lacks a partition");
        Some(admin::partitions(&mut self.driver, &[topic])?).filter(|all| !all.is_empty()).ok_or(lacking)
    }

    /// Writes one batch, and returns its first offset.
    pub fn write(&mut self, to: &Partition, contents: impl IntoIterator<Item = Content>) -> Result<i64, Error> {
        let Topics { driver, producer, .. } = self;
        let producer = producer.get_or_insert_with(|| patiently(|| Producer::start(driver, None)).unwrap_or_default());
        let timestamp = chrono::Utc::now().timestamp_millis();
        let record = |((key, value), offset): (Content, i64)| OwnedRecord {
            offset,
            timestamp,
            key,
            value: Some(value),
            ..OwnedRecord::default()
        };
        let batch = OwnedBatch::new(contents.into_iter().zip(0..).map(record).collect());
        // A write whose outcome is unknown is never sent again: the application would get the blame for a duplicate.
        let is_unapplied = |error: &Error| error.is_transient() && !error.is_in_doubt();
        retrying(Instant::now() + OWN, is_unapplied, || producer.send(driver, to, batch.clone()))
    }

    /// Returns the committed records that are new since the last call.
    pub fn read(&mut self, from: &Partition) -> Result<Vec<OwnedRecord>, Error> {
        let (position, until) = (self.positions.entry(from.clone()).or_default(), Instant::now() + OWN);
        let mut records = Vec::new();
        while Instant::now() < until {
            let fetched = patiently(|| consumer::fetch_within(&mut self.driver, from, *position, AT_ONCE))?;
            records.extend(fetched.records);
            if std::mem::replace(position, fetched.next) == fetched.next {
                break;
            }
        }
        Ok(records)
    }
}

fn patiently<T>(work: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    retrying(Instant::now() + OWN, Error::is_transient, work)
}
