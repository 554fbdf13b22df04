//! Reads the records of a partition as an application sees them.

use messages::owned::FetchRequest;
use messages::owned::fetch_request::{FetchPartition, FetchTopic};
use messages::owned::fetch_response::AbortedTransaction;
use records::{Budget, OwnedBatch, OwnedRecord};

use super::call::{Caller, Error, Partition};

/// The maximum size of a fetch, in bytes.
pub const MOST: i32 = 1 << 20;

/// What one fetch returned.
#[derive(Debug, Default)]
pub struct Fetched {
    /// The records from the offset on, without markers and aborted records.
    pub records: Vec<OwnedRecord>,
    /// The offset of the next fetch.
    pub next: i64,
    pub is_throttled: bool,
}

/// Fetches once, and waits up to 100 ms for records.
pub fn fetch(caller: &mut dyn Caller, from: &Partition, offset: i64, read_committed: bool) -> Result<Fetched, Error> {
    fetch_within(caller, from, offset, Limits { read_committed, bytes: MOST, wait_ms: 100 })
}

pub fn fetch_within(caller: &mut dyn Caller, from: &Partition, offset: i64, limits: Limits) -> Result<Fetched, Error> {
    let Encoded { batches, mut aborted, is_throttled, .. } = fetch_encoded(caller, from, offset, limits)?;
    let mut fetched = Fetched { records: Vec::new(), next: offset, is_throttled };
    for batch in OwnedBatch::read_all(&batches, &mut Budget::default())? {
        let (from, next) = (fetched.next, batch.next_offset());
        if aborted.admits_batch(&batch) {
            // The broker returns a whole batch even if the offset points inside it.
            fetched.records.extend(batch.records.into_iter().filter(|record| record.offset >= from));
        }
        fetched.next = from.max(next);
    }
    Ok(fetched)
}

/// What a fetch may return, and how long it may wait for it.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    pub read_committed: bool,
    pub bytes: i32,
    pub wait_ms: i32,
}

/// What one fetch returned, with its batches as they came.
#[derive(Debug, Default)]
pub struct Encoded {
    pub batches: Vec<u8>,
    pub aborted: Aborted,
    /// `None` if the response lacks the partition, as a throttled one does (KIP-219).
    pub high_watermark: Option<i64>,
    pub is_throttled: bool,
}

pub fn fetch_encoded(caller: &mut dyn Caller, from: &Partition, offset: i64, limits: Limits) -> Result<Encoded, Error> {
    let partition = FetchPartition {
        partition: from.index,
        fetch_offset: offset,
        partition_max_bytes: limits.bytes,
        ..Default::default()
    };
    let request = FetchRequest {
        max_wait_ms: limits.wait_ms,
        min_bytes: 1,
        max_bytes: limits.bytes,
        isolation_level: limits.read_committed.into(),
        topics: vec![FetchTopic { topic: from.topic.clone(), topic_id: from.topic_id, partitions: vec![partition] }],
        ..Default::default()
    };
    let response = caller.call_up_to(from.highest(12), from.leader(), &request)?;
    let mut encoded = Encoded { is_throttled: response.throttle_time_ms > 0, ..Encoded::default() };
    if let Some(result) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() {
        encoded.batches = result.records.unwrap_or_default();
        encoded.aborted.listed = result.aborted_transactions.unwrap_or_default();
        encoded.high_watermark = Some(result.high_watermark);
    }
    Ok(encoded)
}

/// The aborted transactions of one fetch.
#[derive(Debug, Default)]
pub struct Aborted {
    /// Those that start later in the log.
    listed: Vec<AbortedTransaction>,
    /// The producers whose transaction is aborted at this point of the log.
    skipped: Vec<i64>,
}

impl Aborted {
    /// Takes the producer id and the first offset of each transaction.
    pub fn of(listed: impl Iterator<Item = (i64, i64)>) -> Aborted {
        let listed = listed.map(|(producer_id, first_offset)| AbortedTransaction { producer_id, first_offset });
        Aborted { listed: listed.collect(), skipped: Vec::new() }
    }

    /// Whether an application sees the records of the next batch. `control` has the type of a control batch, if it has one.
    pub fn admits(&mut self, offset: i64, producer: i64, is_transactional: bool, control: Option<Option<i16>>) -> bool {
        const ABORT: i16 = 0;
        self.skipped.extend(self.listed.extract_if(.., |one| one.first_offset <= offset).map(|one| one.producer_id));
        // A broker may have further types, such as one for the start of a transaction.
        if control == Some(Some(ABORT)) {
            self.skipped.retain(|id| *id != producer);
        }
        !(control.is_some() || is_transactional && self.skipped.contains(&producer))
    }

    pub fn admits_batch(&mut self, batch: &OwnedBatch) -> bool {
        let control = batch.is_control.then(|| batch.control_type(batch.records.first()?));
        self.admits(batch.next_offset() - 1, batch.producer_id, batch.is_transactional, control)
    }
}
