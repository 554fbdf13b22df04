//! Changes the record batches in a message.

use std::collections::BTreeMap;
use std::io::Write;
use std::ops::Range;

use flate2::Compression;
use flate2::write::GzEncoder;
use records::{Budget, Codec, OwnedBatch};
use serde_json::{Value as Json, json};

use super::Turn;

/// More than a producer's default `batch.size`.
pub(super) const LARGE: usize = 24_000;
/// More than a topic's default `max.message.bytes`.
pub(super) const HUGE: usize = 1_100_000;
/// A little less than the default `message.max.bytes` of librdkafka, and than that of a topic.
pub(super) const FULL: usize = 990_000;
/// The default `batch.num.messages` of librdkafka.
const MANY_RECORDS: usize = 10_000;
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
        let encoded: Option<Vec<Vec<u8>>> = batches.iter().map(encode).collect();
        partition["Records"] = json!({ "hex": codec::hex(&encoded?.concat()) });
    }
    Some(())
}

fn encode(batch: &OwnedBatch) -> Option<Vec<u8>> {
    let is_padded =
        batch.records.iter().filter_map(|record| record.value.as_deref()).any(|value| padding_in(value).is_some());
    if is_padded && batch.codec == Codec::Gzip && batch.magic == 2 {
        in_stored_blocks(batch)
    } else {
        batch.encode().ok()
    }
}

/// Encodes a batch as gzip does with values that it cannot shrink, so that padding stays large on the wire.
/// Random padding would do that too, but recordings can only shorten a run of one byte.
fn in_stored_blocks(batch: &OwnedBatch) -> Option<Vec<u8>> {
    const LENGTH: Range<usize> = 8..12;
    const CRC: Range<usize> = 17..21;
    const RECORDS_AT: usize = 61;
    let plain = OwnedBatch { codec: Codec::None, ..batch.clone() }.encode().ok()?;
    let header = batch.encode().ok()?.get(..RECORDS_AT)?.to_vec();
    let mut gzip = GzEncoder::new(header, Compression::none());
    gzip.write_all(&plain[RECORDS_AT..]).ok()?;
    let mut bytes = gzip.finish().ok()?;
    let length = i32::try_from(bytes.len() - LENGTH.end).ok()?;
    bytes[LENGTH].copy_from_slice(&length.to_be_bytes());
    let crc = records::crc32c(&bytes[CRC.end..]);
    bytes[CRC].copy_from_slice(&crc.to_be_bytes());
    Some(bytes)
}

/// Where the padding of a value starts.
fn padding_in(value: &[u8]) -> Option<usize> {
    value.windows(MARK.len()).position(|bytes| bytes == MARK)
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

/// Repeats the records of a batch until it is full, by their number or by its size. The values get their places, so that they differ.
pub(super) fn multiply(batch: &mut OwnedBatch) {
    /// What a record may grow by: the digits of its place, and longer varints.
    const GROWTH: usize = 16;
    let Ok(plain) = (OwnedBatch { codec: Codec::None, ..batch.clone() }).encode() else { return };
    let size_of_record = plain.len().div_ceil(batch.records.len().max(1)) + GROWTH;
    let repeated = std::mem::take(&mut batch.records).into_iter().cycle().take(MANY_RECORDS.min(FULL / size_of_record));
    for (place, mut record) in (0..).zip(repeated) {
        record.offset = batch.base_offset + i64::from(place);
        record.value.iter_mut().for_each(|value| value.extend(place.to_string().bytes()));
        batch.records.push(record);
        batch.last_offset_delta = place;
    }
}

pub(super) fn remove_padding(batch: &mut OwnedBatch) {
    for value in batch.records.iter_mut().filter_map(|record| record.value.as_mut()) {
        if let Some(start) = padding_in(value) {
            value.truncate(start);
        }
    }
}

/// The sequence numbers of an idempotent producer.
#[derive(Clone, Debug)]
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
