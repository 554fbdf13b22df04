//! Changes the record batches in a message.

use std::collections::BTreeMap;

use records::{Budget, OwnedBatch};
use serde_json::{Value as Json, json};

use super::Turn;

/// More than a producer's default `batch.size`.
pub(super) const LARGE: usize = 24_000;
/// More than a topic's default `max.message.bytes`.
pub(super) const HUGE: usize = 1_100_000;
/// The start of the padding in a value.
const MARK: &[u8] = b"|padding|";

/// The batches of a partition, if it has any. `None` if they are malformed.
pub(super) fn read(partition: &Json) -> Option<Vec<OwnedBatch>> {
    let bytes = codec::parse_hex(partition["Records"]["hex"].as_str().unwrap_or_default()).ok()?;
    OwnedBatch::read_all(&bytes, &mut Budget::default()).ok()
}

pub(super) fn change(partition: &mut Json, change: impl FnOnce(&mut Vec<OwnedBatch>)) -> Option<()> {
    let before = read(partition)?;
    let mut batches = before.clone();
    change(&mut batches);
    if batches != before {
        let encoded: Result<Vec<Vec<u8>>, _> = batches.iter().map(OwnedBatch::encode).collect();
        partition["Records"] = json!({ "hex": codec::hex(&encoded.ok()?.concat()) });
    }
    Some(())
}

/// Lengthens the values of a batch by so many bytes in all.
pub(super) fn pad(batch: &mut OwnedBatch, bytes: usize) {
    let values = Vec::from_iter(batch.records.iter_mut().filter_map(|record| record.value.as_mut()));
    let share = bytes.div_ceil(values.len().max(1));
    for value in values {
        value.extend_from_slice(MARK);
        value.resize(value.len() + share, b'.');
    }
}

pub(super) fn remove_padding(batch: &mut OwnedBatch) {
    for value in batch.records.iter_mut().filter_map(|record| record.value.as_mut()) {
        if let Some(start) = value.windows(MARK.len()).position(|bytes| bytes == MARK) {
            value.truncate(start);
        }
    }
}

/// The sequence numbers of an idempotent producer.
#[derive(Debug)]
pub(super) struct Sequences {
    id: i64,
    epoch: i16,
    /// By partition.
    next: BTreeMap<i64, i32>,
    given: BTreeMap<(Turn, i64), i32>,
}

impl Sequences {
    pub fn new(id: i64, epoch: i16) -> Sequences {
        Sequences { id, epoch, next: BTreeMap::new(), given: BTreeMap::new() }
    }

    pub fn number(&mut self, turn: Turn, partition: i64, batch: &mut OwnedBatch) {
        let next = self.next.entry(partition).or_default();
        let take = || std::mem::replace(next, *next + batch.records.len() as i32);
        batch.base_sequence = *self.given.entry((turn, partition)).or_insert_with(take);
        (batch.producer_id, batch.producer_epoch) = (self.id, self.epoch);
    }
}
