//! Checks that a killed broker keeps every acknowledged record, exactly once and in order.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail};
use codec::ErrorCode;
use codec::properties::choices;
use messages::owned::create_topics_request::CreatableTopic;
use records::{Codec, OwnedBatch, OwnedRecord};

use super::Target;
use crate::brokers::Consent;
use crate::driver::producer::Producer;
use crate::driver::{Driver, Error, Node, Partition, admin, consumer, retrying};
use crate::interrupt::{interrupted, pause};

/// The number of concurrent idempotent producers.
const PRODUCERS: usize = 4;
/// The number of partitions. Each producer writes to one.
const PARTITIONS: i32 = 2;
/// The maximum number of records in a batch.
const BATCH: u64 = 10;
/// The pause after each batch.
const PAUSE: Duration = Duration::from_millis(5);
/// How long a restarted broker may take to accept records again.
const RECOVERY: Duration = Duration::from_secs(90);
/// How long a broker may return nothing below its high watermark. After that, the records there count as missing.
const STALLED: Duration = Duration::from_secs(15);
/// The broker lost earlier batches or the producer.
const FORGOTTEN: [ErrorCode; 2] = [ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER, ErrorCode::UNKNOWN_PRODUCER_ID];

/// The progress of one producer. Its records are numbered from 0.
#[derive(Debug, Default)]
struct Written {
    /// The number of acknowledged records.
    acknowledged: AtomicU64,
    /// The value of `acknowledged` just before each kill.
    at_kills: Vec<u64>,
}

/// The result of a durability test.
#[derive(Debug)]
pub struct Kept {
    /// The number of acknowledged records.
    pub acknowledged: u64,
    /// One sentence for each fault found.
    pub faults: Vec<String>,
}

/// Creates a topic, writes to it while `kill` kills and restarts the broker `kills` times, and reads it back. Returns
/// an error if the test could not be completed.
pub fn durability(
    target: &Target,
    topic: &str,
    kills: u32,
    seed: u64,
    kill: &mut dyn FnMut() -> anyhow::Result<()>,
) -> anyhow::Result<Kept> {
    let told = |error: anyhow::Error| anyhow!("{}: {error}", target.peer);
    let topic = Topic::create(target, topic).map_err(told)?;
    let mut written: [Written; PRODUCERS] = Default::default();
    let is_over = AtomicBool::new(false);
    let mut choose = choices(seed);
    let mut at_kills: Vec<[u64; PRODUCERS]> = Vec::new();
    let mut faults: Vec<String> = std::thread::scope(|scope| {
        let (topic, written, is_over) = (&topic, &written, &is_over);
        let producers: Vec<_> = written
            .iter()
            .enumerate()
            .map(|(number, written)| {
                scope.spawn(move || {
                    topic.write(number, seed, &written.acknowledged, is_over).err().map(|error| error.to_string())
                })
            })
            .collect();
        let counts = || written.each_ref().map(|written| written.acknowledged.load(Ordering::SeqCst));
        let mut killed = Ok(());
        for _ in 0..kills {
            // Wait until every producer has written something since the last kill.
            let before = at_kills.last().copied().unwrap_or_default();
            while counts().iter().zip(before).any(|(now, before)| *now == before)
                && !producers.iter().any(|producer| producer.is_finished())
                && !interrupted()
            {
                pause(PAUSE);
            }
            pause(Duration::from_millis(choose(500)));
            if interrupted() || producers.iter().any(|producer| producer.is_finished()) {
                break;
            }
            at_kills.push(counts());
            killed = kill();
            if killed.is_err() {
                break;
            }
        }
        is_over.store(true, Ordering::SeqCst);
        let ended =
            producers.into_iter().map(|producer| producer.join().unwrap_or_else(|_| Some("it panicked".to_owned())));
        let troubles: Vec<String> = ended
            .enumerate()
            .filter_map(|(number, trouble)| Some(format!("producer {number} cannot continue: {}", trouble?)))
            .collect();
        killed.map(|()| troubles)
    })?;
    anyhow::ensure!(!interrupted(), "the run was interrupted");
    for (number, written) in written.iter_mut().enumerate() {
        written.at_kills = at_kills.iter().map(|counts| counts[number]).collect();
    }
    let mut read: BTreeMap<usize, Vec<u64>> = BTreeMap::new();
    for partition in 0..PARTITIONS {
        for value in topic.read(partition).map_err(told)? {
            match value.split_once('-').map(|(producer, record)| (producer.parse(), record.parse())) {
                Some((Ok(producer), Ok(record))) => read.entry(producer).or_default().push(record),
                _ => faults.push(format!("partition {partition} has a record that no producer wrote: {value}")),
            }
        }
    }
    for (number, written) in written.iter().enumerate() {
        let read = read.remove(&number).unwrap_or_default();
        faults.extend(written.compared(&read).into_iter().map(|what| format!("producer {number}: {what}")));
    }
    let acknowledged = written.iter().map(|written| written.acknowledged.load(Ordering::SeqCst)).sum();
    Ok(Kept { acknowledged, faults })
}

impl Written {
    /// Reports lost, duplicate and reordered records. `read` holds the record numbers in log order.
    fn compared(&self, read: &[u64]) -> Vec<String> {
        let mut count: BTreeMap<u64, u64> = BTreeMap::new();
        read.iter().for_each(|record| *count.entry(*record).or_default() += 1);
        let acknowledged = self.acknowledged.load(Ordering::SeqCst);
        let lost: Vec<u64> = (0..acknowledged).filter(|record| !count.contains_key(record)).collect();
        let twice: Vec<u64> = count.into_iter().filter(|(_, count)| *count > 1).map(|(record, _)| record).collect();
        let moved: Vec<u64> = read.windows(2).filter(|pair| pair[1] < pair[0]).map(|pair| pair[1]).collect();
        let told = |records: &[u64], what: &str| {
            let first = *records.first()?;
            let kills = self.at_kills.iter().filter(|before| **before <= first).count();
            let all = records.len();
            Some(format!("{all} of {acknowledged} records {what}, first record {first}, written after {kills} kills"))
        };
        let lost = told(&lost, "were acknowledged but are missing");
        let moved = if twice.is_empty() { told(&moved, "are out of order") } else { None };
        [lost, told(&twice, "are duplicated"), moved].into_iter().flatten().collect()
    }
}

/// Retries until `work` succeeds or the recovery time ends, unless the broker has forgotten the producer.
fn patiently<T>(work: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    retrying(Instant::now() + RECOVERY, |error| error.code().is_none_or(|code| !FORGOTTEN.contains(&code)), work)
}

fn driver(target: &Target) -> Driver {
    let consents = [Consent::Describe, Consent::Writes].into();
    Driver::new(vec![Node::new(target.addresses.clone(), target.access.security.clone(), consents)])
}

struct Topic<'t> {
    target: &'t Target,
    name: &'t str,
    id: [u8; 16],
}

impl<'t> Topic<'t> {
    fn create(target: &'t Target, name: &'t str) -> anyhow::Result<Topic<'t>> {
        let topic = CreatableTopic {
            name: name.to_owned(),
            num_partitions: PARTITIONS,
            replication_factor: 1,
            ..Default::default()
        };
        Ok(Topic { target, name, id: admin::create_topic(&mut driver(target), &topic)? })
    }

    fn partition(&self, index: i32) -> Partition {
        Partition { topic: self.name.to_owned(), topic_id: self.id, index }
    }

    /// Writes one producer's batches until `is_over` is set. Returns an error if the producer cannot continue.
    fn write(&self, number: usize, seed: u64, acknowledged: &AtomicU64, is_over: &AtomicBool) -> anyhow::Result<()> {
        let (driver, to) = (&mut driver(self.target), self.partition(i32::try_from(number)? % PARTITIONS));
        let mut producer = patiently(|| Producer::start(driver, None))?;
        anyhow::ensure!(producer.is_idempotent(), "the broker assigned no producer id");
        let mut choose = choices(seed.wrapping_add(1 + number as u64));
        while !is_over.load(Ordering::SeqCst) && !interrupted() {
            let from = acknowledged.load(Ordering::SeqCst);
            let until = from + 1 + choose(BATCH);
            // On startup, Apache Kafka expires a producer whose last records are more than a day old.
            let timestamp = chrono::Utc::now().timestamp_millis();
            let record = |record| OwnedRecord {
                timestamp,
                value: Some(format!("{number}-{record}").into()),
                ..Default::default()
            };
            let codec = if choose(2) == 0 { Codec::None } else { Codec::Gzip };
            let batch = OwnedBatch { codec, ..OwnedBatch::new((from..until).map(record).collect()) };
            // Retries are safe, because the restarted broker recognizes duplicate batches.
            let sent = patiently(|| producer.send(driver, &to, batch.clone()));
            sent.map_err(|error| anyhow!("{error} after {from} acknowledged records"))?;
            acknowledged.store(until, Ordering::SeqCst);
            pause(PAUSE);
        }
        Ok(())
    }

    /// The values of all records of a partition.
    fn read(&self, index: i32) -> anyhow::Result<Vec<String>> {
        let (driver, from) = (&mut driver(self.target), self.partition(index));
        let (mut values, mut offset, mut progressed) = (Vec::new(), 0, Instant::now());
        loop {
            // Another fetch would return the same unreadable records.
            let may_retry = |error: &Error| !matches!(error, Error::Records(_));
            let fetched =
                retrying(Instant::now() + RECOVERY, may_retry, || consumer::fetch(driver, &from, offset, false))?;
            let text = |record: OwnedRecord| String::from_utf8_lossy(&record.value.unwrap_or_default()).into_owned();
            values.extend(fetched.records.into_iter().map(text));
            match (fetched.high_watermark, progressed.elapsed() < STALLED) {
                _ if fetched.next > offset => (offset, progressed) = (fetched.next, Instant::now()),
                _ if interrupted() => bail!("the run was interrupted"),
                // A response may be empty although there are more records.
                (end, true) if end.is_none_or(|end| end > offset) => pause(PAUSE),
                (None, _) => bail!("the responses to Fetch have no result"),
                _ => return Ok(values),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tester::fake_broker;
    use serde_json::json;

    #[test]
    fn what_is_lost_or_there_twice_or_moved_is_told_with_its_place() {
        let written = Written { acknowledged: 5.into(), at_kills: vec![2, 4] };
        let told = |read: &[u64]| written.compared(read).join("; ");
        assert_eq!(told(&[0, 1, 2, 3, 4]), "");
        // The last batch may have been stored even though its response was lost.
        assert_eq!(told(&[0, 1, 2, 3, 4, 5]), "");
        assert!(
            told(&[0, 1, 4])
                .starts_with("2 of 5 records were acknowledged but are missing, first record 2, written after 1 ")
        );
        assert!(told(&[0, 1, 2, 2, 3, 4]).starts_with("1 of 5 records are duplicated, first record 2"));
        assert!(told(&[1, 0, 2, 3, 4]).starts_with("1 of 5 records are out of order, first record 0"));
    }

    fn with_a_fake(fault: Option<&str>) -> Kept {
        let fault = fault.and_then(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name));
        let (address, _) = fake_broker::start(0, fault).unwrap();
        let target = Target::new(vec![address], "fake");
        durability(&target, "kept", 2, 1, &mut || Ok(())).unwrap()
    }

    #[test]
    fn an_empty_fetch_below_the_high_watermark_is_no_loss() {
        let empty = json!({ "Responses": [{ "Partitions": [{ "HighWatermark": 1_000_000 }] }] });
        let script = json!({ "replies": [{ "api": "Fetch", "times": 2, "value": empty, "unasked": true }] });
        let (address, _) = fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap();
        let kept = durability(&Target::new(vec![address], "fake"), "kept", 1, 1, &mut || Ok(())).unwrap();
        assert!(kept.faults.is_empty() && kept.acknowledged > 0, "{kept:?}");
    }

    #[test]
    fn a_broker_that_loses_records_is_found_out() {
        let kept = with_a_fake(None);
        assert!(kept.faults.is_empty() && kept.acknowledged > 0, "{kept:?}");
        let lost = with_a_fake(Some("last-record-lost"));
        assert!(lost.faults.iter().any(|fault| fault.contains("are missing")), "{lost:?}");
    }
}
