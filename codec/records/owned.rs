//! A batch that owns its records, so that it can be built, stored and changed.

use super::{Budget, Codec, ReadError, TIMESTAMP};

/// A batch, or a legacy message as a batch of one record. Each field is written as it is, even if it is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each is the field of that name in batch.json")]
pub struct OwnedBatch {
    pub base_offset: i64,
    pub partition_leader_epoch: i32,
    pub magic: i8,
    pub codec: Codec,
    pub has_log_append_time: bool,
    pub is_transactional: bool,
    pub is_control: bool,
    pub last_offset_delta: i32,
    pub base_timestamp: i64,
    pub max_timestamp: i64,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub base_sequence: i32,
    pub records: Vec<OwnedRecord>,
}

/// A record of an [`OwnedBatch`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnedRecord {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp that a consumer sees.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<Vec<u8>>,
    /// The value, unless it is null.
    pub value: Option<Vec<u8>>,
    /// The key and the value of each header.
    pub headers: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

impl OwnedBatch {
    /// Returns an uncompressed batch without a producer. It numbers the records from 0.
    pub fn new(mut records: Vec<OwnedRecord>) -> OwnedBatch {
        (0..).zip(&mut records).for_each(|(offset, record)| record.offset = offset);
        let base_timestamp = records.first().map_or(TIMESTAMP, |record| record.timestamp);
        OwnedBatch {
            base_offset: 0,
            partition_leader_epoch: -1,
            magic: 2,
            codec: Codec::None,
            has_log_append_time: false,
            is_transactional: false,
            is_control: false,
            last_offset_delta: records.len().saturating_sub(1).try_into().unwrap_or(i32::MAX),
            base_timestamp,
            max_timestamp: records.iter().map(|record| record.timestamp).max().unwrap_or(base_timestamp),
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            records,
        }
    }

    /// Reads and verifies batches as [`try_read`](super::try_read) does.
    pub fn read_all(bytes: &[u8], left: &mut Budget) -> Result<Vec<OwnedBatch>, ReadError> {
        Ok(super::read::read_all(bytes, super::read::Mode::Read, left)?.into_iter().map(|read| read.batch).collect())
    }

    /// Takes a batch in the JSON form of cases. The length, the count and the checksum are ignored.
    pub fn from_json(json: &serde_json::Value) -> Result<OwnedBatch, String> {
        super::stated::Stated::parse(json)?.resolve().map(|(batch, _)| batch)
    }

    /// Encodes the batch with a right length, count and checksum.
    pub fn encode(&self) -> Result<Vec<u8>, String> {
        super::write::encode(self, super::writer::Claims::default())
    }

    /// The offset after the batch.
    pub fn next_offset(&self) -> i64 {
        self.base_offset.saturating_add(i64::from(self.last_offset_delta) + 1)
    }

    /// In a control batch: 0 for an abort, and 1 for a commit.
    pub fn control_type(&self, record: &OwnedRecord) -> Option<i16> {
        let key = record.key.as_ref().filter(|_| self.is_control)?;
        Some(i16::from_be_bytes(*key.get(2..)?.first_chunk()?))
    }
}
