//! Reads the records of a partition as an application sees them.

use messages::owned::FetchRequest;
use messages::owned::fetch_request::{FetchPartition, FetchTopic};
use messages::owned::fetch_response::AbortedTransaction;
use records::{Budget, OwnedBatch, OwnedRecord};

use super::call::{Caller, Error, Partition};

/// The maximum size of a fetch, in bytes.
const MOST: i32 = 1 << 20;

/// What one fetch returned.
#[derive(Debug, Default)]
pub struct Fetched {
    /// The records from the offset on, without markers and aborted records.
    pub records: Vec<OwnedRecord>,
    /// The offset of the next fetch.
    pub next: i64,
    /// `None` if the response lacks the partition, as a throttled one does (KIP-219).
    pub high_watermark: Option<i64>,
    pub is_throttled: bool,
}

/// Fetches once, and waits up to 100 ms for records.
pub fn fetch(caller: &mut dyn Caller, from: &Partition, offset: i64, read_committed: bool) -> Result<Fetched, Error> {
    let partition =
        FetchPartition { partition: from.index, fetch_offset: offset, partition_max_bytes: MOST, ..Default::default() };
    let request = FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: MOST,
        isolation_level: read_committed.into(),
        topics: vec![FetchTopic { topic: from.topic.clone(), topic_id: from.topic_id, partitions: vec![partition] }],
        ..Default::default()
    };
    let response = caller.call_up_to(from.highest(12), from.leader(), &request)?;
    let mut fetched = Fetched { next: offset, is_throttled: response.throttle_time_ms > 0, ..Fetched::default() };
    if let Some(result) = response.responses.into_iter().flat_map(|topic| topic.partitions).next() {
        let batches = OwnedBatch::read_all(&result.records.unwrap_or_default(), &mut Budget::default())?;
        fetched.take(batches, result.aborted_transactions.unwrap_or_default());
        fetched.high_watermark = Some(result.high_watermark);
    }
    Ok(fetched)
}

impl Fetched {
    fn take(&mut self, batches: Vec<OwnedBatch>, mut aborted: Vec<AbortedTransaction>) {
        // The producers whose transaction is aborted at this point of the log.
        let mut skipped: Vec<i64> = Vec::new();
        for batch in batches {
            skipped
                .extend(aborted.extract_if(.., |one| one.first_offset <= batch.base_offset).map(|one| one.producer_id));
            let (from, next) = (self.next, batch.next_offset());
            if batch.is_control {
                skipped.retain(|id| *id != batch.producer_id);
            } else if !(batch.is_transactional && skipped.contains(&batch.producer_id)) {
                // The broker returns a whole batch even if the offset points inside it.
                self.records.extend(batch.records.into_iter().filter(|record| record.offset >= from));
            }
            self.next = from.max(next);
        }
    }
}
