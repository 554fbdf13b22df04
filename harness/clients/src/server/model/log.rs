//! The log of a partition, with its leader and its producers.

mod cleaning;
mod reading;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use codec::ErrorCode;
use records::{OwnedBatch, OwnedRecord};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::producers::ProducerState;
use super::{Done, Memory, default, require};
pub(super) use reading::Limits;

/// A partition.
#[derive(Debug, Default)]
pub struct Log {
    /// The leader comes first.
    pub(super) replicas: Vec<i32>,
    /// The replicas in the order of the last reassignment.
    assigned: Vec<i32>,
    /// The followers that have left the ISR.
    pub(super) lagging: BTreeSet<i32>,
    /// The end offset of each earlier leader epoch.
    epochs: Vec<i64>,
    pub(super) start: i64,
    pub end: i64,
    batches: Vec<Kept>,
    /// It is set with each write of a client. The batches of a script have one segment and no index.
    pub(super) layout: Option<Layout>,
    /// The first offset of each segment but the first.
    segments: BTreeSet<i64>,
    active: ActiveSegment,
    /// The last offset of each batch that the offset index has.
    indexed: BTreeSet<i64>,
    /// The end of the compacted part.
    compacted: i64,
    producers: BTreeMap<i64, ProducerState>,
    /// The first offset of each open transaction, by producer id.
    open: BTreeMap<i64, i64>,
    /// Where a transaction holds the last stable offset back although it has not written yet, by producer id.
    pub announced: BTreeMap<i64, i64>,
    /// The producer id, first offset and marker offset of each aborted transaction.
    pub(super) aborted: Vec<(i64, i64, i64)>,
    pub(super) is_leaderless: bool,
    /// Whether clients are told no leader epoch.
    pub(super) has_no_epoch: bool,
    /// Whether an unknown producer has to start at sequence 0.
    pub is_forgetful: bool,
    /// The offsets before which a response ends, as it does at the end of a segment.
    pub breaks: BTreeSet<i64>,
    /// Whether a response has half of the batch after a break, as it does at a size limit.
    pub cuts: bool,
}

/// A batch with its bytes, which a script may have made wrong.
#[derive(Debug)]
struct Kept {
    batch: OwnedBatch,
    bytes: Vec<u8>,
}

/// The topic's configs for its segments, the entries of their indexes, and its markers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    pub segment_ms: i64,
    pub segment_bytes: i64,
    pub index_bytes: i64,
    /// Whether a marker has the type `LogAppendTime`.
    pub sets_time: bool,
}

#[derive(Debug, Default)]
struct ActiveSegment {
    /// The time of its first batch.
    since: Option<i64>,
    bytes: i64,
    /// The position of the last batch in its index.
    indexed_at: i64,
}

/// A record in a log. Its key and its value are text.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct Stored {
    pub offset: i64,
    pub key: Option<String>,
    pub value: Option<String>,
    /// Whether its batch has a producer id.
    pub is_idempotent: bool,
    pub standing: Standing,
}

/// The state of a record's transaction. A record outside of one counts as committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Standing {
    Committed,
    Aborted,
    Open,
}

fn encoded(batch: &OwnedBatch) -> Vec<u8> {
    batch.encode().unwrap_or_default()
}

/// Changes one of the low attribute bits of a batch with magic 2, and corrects its checksum.
pub(super) fn set_attribute(bytes: &mut [u8], bit: u8, is_set: bool) {
    const ATTRIBUTES_AT: usize = 21;
    let Some(low) = bytes.get_mut(ATTRIBUTES_AT + 1) else { return };
    *low = if is_set { *low | bit } else { *low & !bit };
    let crc = records::crc32c(&bytes[ATTRIBUTES_AT..]);
    bytes[ATTRIBUTES_AT - 4..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
}

/// Whether the fields of the batch's producer fit each other.
pub(super) fn can_rebuild(batch: &OwnedBatch) -> bool {
    if batch.producer_id == -1 { !batch.is_transactional } else { batch.producer_epoch != -1 }
}

impl Kept {
    /// The offset after it. A legacy message has no offset delta.
    fn end(&self) -> i64 {
        let last = self.batch.records.last().filter(|_| self.batch.magic < 2);
        last.map_or(self.batch.next_offset(), |record| record.offset.saturating_add(1))
    }
}

impl Log {
    pub(super) fn lose(&mut self, memory: Memory) {
        match memory {
            Memory::Records => (self.batches, self.end) = (Vec::new(), self.start),
            Memory::Sequences => self.producers.clear(),
            Memory::OpenTransactions => self.open.clear(),
            Memory::AbortedTransactions => self.aborted.clear(),
            _ => {}
        }
    }

    pub(super) fn new(replicas: Vec<i32>) -> Log {
        Log { replicas, ..default() }
    }

    pub(super) fn leader(&self) -> i32 {
        self.replicas[0]
    }

    /// The replicas as clients see them. The preferred leader comes first.
    pub(super) fn listed_replicas(&self) -> &[i32] {
        let is_current = self.replicas.iter().all(|node| self.assigned.contains(node));
        if is_current && self.assigned.len() == self.replicas.len() { &self.assigned } else { &self.replicas }
    }

    /// The leader stays, if it is one of the new replicas.
    pub(super) fn reassign(&mut self, replicas: Vec<i32>) {
        let leader = self.leader();
        self.lagging.retain(|node| replicas.contains(node));
        self.assigned.clone_from(&replicas);
        self.replicas = replicas;
        if self.replicas.contains(&leader) { self.lead(leader) } else { self.elect(self.leader()) }
    }

    pub(super) fn is_followed_by(&self, node: i32) -> bool {
        self.replicas[1..].contains(&node)
    }

    pub(super) fn in_sync(&self) -> impl Iterator<Item = i32> {
        self.replicas.iter().copied().filter(|node| !self.lagging.contains(node))
    }

    pub(super) fn epoch(&self) -> i32 {
        self.epochs.len() as i32
    }

    /// Starts a new epoch.
    pub(super) fn elect(&mut self, leader: i32) {
        self.lead(leader);
        self.epochs.push(self.end);
    }

    /// A leader that was no replica takes the place of the old one.
    pub(super) fn lead(&mut self, leader: i32) {
        let at = self.replicas.iter().position(|node| *node == leader).unwrap_or(0);
        self.replicas.swap(0, at);
        self.replicas[0] = leader;
        self.lagging.remove(&leader);
        self.is_leaderless = false;
    }

    pub(super) fn forget_producers(&mut self) {
        (self.producers, self.is_forgetful) = (BTreeMap::new(), true);
    }

    /// Drops the batches that start at this offset or later.
    pub(super) fn truncate(&mut self, offset: i64) {
        self.batches.retain(|kept| kept.batch.base_offset < offset);
        self.segments.retain(|base| *base < offset);
        self.indexed.retain(|last| *last < offset);
        self.end = self.batches.last().map_or(self.start, Kept::end);
        self.epochs.iter_mut().for_each(|end| *end = self.end.min(*end));
        self.producers.values_mut().for_each(|producer| producer.truncate(offset));
    }

    /// Returns the records that are not deleted, without the markers.
    pub(super) fn stored(&self) -> Vec<Stored> {
        let text = |bytes: &Option<Vec<u8>>| bytes.as_deref().map(|bytes| String::from_utf8_lossy(bytes).into_owned());
        let of_batch = |Kept { batch, .. }: &Kept| {
            let (id, standing) = (batch.producer_id, self.standing(batch));
            let records = batch.records.iter().filter(|record| !batch.is_control && record.offset >= self.start);
            Vec::from_iter(records.map(|record| {
                let (key, value) = (text(&record.key), text(&record.value));
                Stored { offset: record.offset, key, value, is_idempotent: id >= 0, standing }
            }))
        };
        self.batches.iter().flat_map(of_batch).collect()
    }

    fn standing(&self, batch: &OwnedBatch) -> Standing {
        let (id, at) = (batch.producer_id, batch.base_offset);
        if !batch.is_transactional {
            Standing::Committed
        } else if self.aborted.iter().any(|(of, first, marker)| *of == id && (*first..*marker).contains(&at)) {
            Standing::Aborted
        } else if self.open.get(&id).is_some_and(|first| *first <= at) {
            Standing::Open
        } else {
            Standing::Committed
        }
    }

    /// Returns the offset at which an epoch ends, unless it is -1 or still to come.
    pub(super) fn end_of_epoch(&self, epoch: i32) -> Option<i64> {
        let Ok(epoch) = epoch.try_into() else { return (epoch != -1).then_some(self.start) };
        self.epochs.iter().chain([&self.end]).nth(epoch).map(|end| self.start.max(*end))
    }

    /// The epoch in which an offset was written, or will be.
    pub(super) fn epoch_at(&self, offset: i64) -> i32 {
        self.epochs.partition_point(|end| *end <= offset) as i32
    }

    /// The offsets of the segment that has this one.
    pub(super) fn segment(&self, offset: i64) -> Range<i64> {
        let start = self.segments.range(..=offset).next_back().unwrap_or(&0);
        *start..*self.segments.range(offset.saturating_add(1)..).next().unwrap_or(&self.end)
    }

    /// The batches that have any of these offsets.
    fn within(&self, offsets: Range<i64>) -> impl Iterator<Item = &Kept> {
        self.batches.iter().filter(move |kept| kept.end() > offsets.start && kept.batch.base_offset < offsets.end)
    }

    /// Changes the last batch.
    pub fn change_last(&mut self, change: impl FnOnce(&mut OwnedBatch)) {
        if let Some(Kept { batch, bytes }) = self.batches.last_mut() {
            change(batch);
            *bytes = encoded(batch);
        }
    }

    /// Whether a batch would be the first of its transaction here, which the coordinator has to admit.
    pub(super) fn opens_transaction(&mut self, batch: &OwnedBatch, starts_at_zero: bool) -> Done<bool> {
        if !batch.is_transactional || batch.producer_id < 0 {
            return Ok(false);
        }
        let producer = self.producers.entry(batch.producer_id).or_default();
        if self.open.contains_key(&batch.producer_id) && producer.epoch == Some(batch.producer_epoch) {
            return Ok(false);
        }
        producer.open(batch, starts_at_zero).map(|()| true)
    }

    /// Appends a producer's batch, unless it is a repeat. Returns the offset and the log append time for the response.
    pub(super) fn write(&mut self, batch: OwnedBatch) -> Done<(i64, i64)> {
        if batch.producer_id >= 0 {
            let producer = self.producers.entry(batch.producer_id).or_default();
            if let Some(original) = producer.original(&batch) {
                return Ok((original.offset, original.timestamp));
            }
            let is_known = !self.is_forgetful || producer.epoch.is_some();
            require(is_known || batch.base_sequence == 0, ErrorCode::UNKNOWN_PRODUCER_ID)?;
            producer.check(&batch)?;
            let is_open = self.open.contains_key(&batch.producer_id);
            require(batch.is_transactional || !is_open, ErrorCode::INVALID_TXN_STATE)?;
            producer.note(&batch, self.end);
        }
        let written = (self.end, if batch.has_log_append_time { batch.max_timestamp } else { -1 });
        self.append(batch);
        Ok(written)
    }

    /// Appends a batch without a check.
    pub fn append(&mut self, mut batch: OwnedBatch) {
        (self.end..).zip(&mut batch.records).for_each(|(offset, record)| record.offset = offset);
        (batch.base_offset, batch.partition_leader_epoch) = (self.end, self.epoch());
        let bytes = encoded(&batch);
        if batch.has_log_append_time {
            batch.records.iter_mut().for_each(|record| record.timestamp = batch.max_timestamp);
        }
        self.lay_out(&batch, bytes.len() as i64);
        self.keep(bytes, batch);
    }

    /// Starts a segment for the next batch, or enters it in the index, if that is due. Age goes by the records' times.
    fn lay_out(&mut self, batch: &OwnedBatch, size: i64) {
        let Some(layout) = self.layout else { return };
        let age = self.active.since.filter(|since| *since >= 0).map(|since| batch.max_timestamp.saturating_sub(since));
        if age > Some(layout.segment_ms) || self.active.bytes + size > layout.segment_bytes {
            self.segments.insert(batch.base_offset);
            self.active = default();
        }
        if self.active.bytes - self.active.indexed_at > layout.index_bytes {
            self.indexed.insert(batch.next_offset() - 1);
            self.active.indexed_at = self.active.bytes;
        }
        self.active.since.get_or_insert(batch.max_timestamp);
        self.active.bytes += size;
    }

    /// Stores a batch as a case states it. A batch or a record without an offset follows the one before it.
    pub(super) fn keep_stated(&mut self, mut batch: Json) -> Option<()> {
        let fields = batch.as_object_mut()?;
        let mut next = records::number(fields.entry("BaseOffset").or_insert(self.end.into()))?;
        for record in fields.get_mut("Records").and_then(Json::as_array_mut).into_iter().flatten() {
            next = records::number(record.as_object_mut()?.entry("Offset").or_insert(next.into()))?.saturating_add(1);
        }
        let owned = OwnedBatch::from_json(&batch).ok()?;
        self.keep(records::write(&vec![batch].into()).ok()?, owned);
        Some(())
    }

    fn keep(&mut self, bytes: Vec<u8>, batch: OwnedBatch) {
        if batch.is_control {
            if let Some(first) = self.open.remove(&batch.producer_id)
                && batch.records.iter().any(|record| batch.control_type(record) == Some(0))
            {
                self.aborted.push((batch.producer_id, first, batch.base_offset));
            }
        } else if batch.is_transactional && batch.producer_id >= 0 {
            self.open.entry(batch.producer_id).or_insert(batch.base_offset);
        }
        let kept = Kept { batch, bytes };
        self.end = kept.end();
        self.batches.push(kept);
    }

    /// Appends the marker that ends a producer's transaction.
    pub fn mark_end(&mut self, producer_id: i64, producer_epoch: i16, commit: bool, timestamp: i64) {
        // Both start with version 0. The key has the type, and the value has the epoch of the coordinator.
        let (key, value) = (Some(vec![0, 0, 0, commit.into()]), Some(vec![0; 6]));
        let mut batch = OwnedBatch::new(vec![OwnedRecord { key, value, timestamp, ..default() }]);
        batch.has_log_append_time = self.layout.is_some_and(|layout| layout.sets_time);
        let marker = OwnedBatch { is_transactional: true, is_control: true, producer_id, producer_epoch, ..batch };
        self.producers.entry(producer_id).or_default().note(&marker, self.end);
        self.announced.remove(&producer_id);
        self.append(marker);
    }

    /// Returns the last stable offset: the start of the oldest open transaction, or else the end of the log.
    pub(super) fn stable_end(&self) -> i64 {
        let oldest = self.open.values().chain(self.announced.values()).copied().min().unwrap_or(self.end);
        if oldest < self.start { self.batch_start(self.start) } else { oldest }
    }

    /// The first offset of the batch that a read from this offset starts with.
    pub(super) fn batch_start(&self, offset: i64) -> i64 {
        self.within(offset..self.end).next().map_or(offset, |kept| kept.batch.base_offset)
    }
}
