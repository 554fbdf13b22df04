//! Writes a batch with magic 2 from borrowed keys, values and headers.

use super::append::append;
use super::fields::Header;
use super::{ATTRIBUTES_AT, BEFORE, CONTROL, CRC_AT, Codec, HEADER, LOG_APPEND_TIME, TRANSACTIONAL, crc32c};

/// The fields of a batch that its writer chooses. The default is an uncompressed batch without a producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// The offset that the records' offsets are relative to.
    pub base_offset: i64,
    /// The epoch of the leader that appended the batch, or -1.
    pub partition_leader_epoch: i32,
    /// The compression of the records.
    pub codec: Codec,
    /// Whether the broker set the timestamps. Readers then use `max_timestamp` for every record.
    pub has_log_append_time: bool,
    /// Whether the batch belongs to a transaction.
    pub is_transactional: bool,
    /// Whether the batch holds a marker.
    pub is_control: bool,
    /// The last offset minus the base offset. `None` takes it from the last record.
    pub last_offset_delta: Option<i32>,
    /// The timestamp that the records' timestamps are relative to. `None` takes that of the first record, or -1.
    pub base_timestamp: Option<i64>,
    /// The greatest timestamp. `None` takes it from the records, or -1.
    pub max_timestamp: Option<i64>,
    /// The idempotent producer, or -1.
    pub producer_id: i64,
    /// That producer's epoch, or -1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or -1.
    pub base_sequence: i32,
}

impl Default for BatchHeader {
    fn default() -> BatchHeader {
        BatchHeader {
            base_offset: 0,
            partition_leader_epoch: -1,
            codec: Codec::None,
            has_log_append_time: false,
            is_transactional: false,
            is_control: false,
            last_offset_delta: None,
            base_timestamp: None,
            max_timestamp: None,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
        }
    }
}

/// A record for a [`BatchWriter`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct NewRecord<'r> {
    /// The offset in the partition. A producer counts from 0 in each batch.
    pub offset: i64,
    /// The timestamp.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'r [u8]>,
    /// The value, unless it is null.
    pub value: Option<&'r [u8]>,
}

/// Values to write in place of the right ones.
#[derive(Clone, Copy, Default)]
pub(super) struct Claims {
    pub(super) length: Option<i32>,
    pub(super) crc: Option<u32>,
    pub(super) count: Option<i32>,
}

/// Appends one batch to a buffer. It allocates only to grow the buffer and to compress.
///
/// Unless [`finish`](BatchWriter::finish) succeeds, dropping the writer restores the buffer. Offsets are written as they
/// are given, even if they do not ascend.
pub struct BatchWriter<'o> {
    out: &'o mut Vec<u8>,
    /// The length of `out` without the unfinished batch.
    start: usize,
    /// The end of the last record. Any bytes after it are free space.
    end: usize,
    header: BatchHeader,
    count: usize,
    last_offset: i64,
    base_timestamp: i64,
    max_timestamp: i64,
}

impl<'o> BatchWriter<'o> {
    /// Starts a batch at the end of `out`.
    #[inline]
    pub fn new(out: &'o mut Vec<u8>, header: BatchHeader) -> BatchWriter<'o> {
        let start = out.len();
        out.extend_from_slice(&[0; HEADER]);
        BatchWriter {
            out,
            start,
            end: start + HEADER,
            header,
            count: 0,
            last_offset: header.base_offset,
            base_timestamp: header.base_timestamp.unwrap_or(-1),
            max_timestamp: i64::MIN,
        }
    }

    /// The size of the batch so far, in bytes before compression.
    pub fn size(&self) -> usize {
        self.end - self.start
    }

    /// Adds a record without headers.
    #[inline]
    pub fn push(&mut self, record: NewRecord<'_>) {
        self.push_with_headers(record, []);
    }

    /// Adds a record with the key and the value of each header.
    #[inline]
    pub fn push_with_headers<'h>(
        &mut self,
        record: NewRecord<'_>,
        headers: impl IntoIterator<Item = (&'h [u8], Option<&'h [u8]>), IntoIter: Clone>,
    ) {
        let headers = headers.into_iter();
        // The same call, compiled apart for the most common kind of record.
        match (record, headers.clone().next()) {
            (NewRecord { key: None, value: Some(value), .. }, None) => {
                self.add(NewRecord { key: None, value: Some(value), ..record }, std::iter::empty());
            }
            _ => self.add(record, headers),
        }
    }

    #[inline(always)]
    fn add<'h>(&mut self, record: NewRecord<'_>, headers: impl Iterator<Item = Header<'h>> + Clone) {
        let NewRecord { offset, timestamp, key, value } = record;
        if self.count == 0 {
            std::hint::cold_path();
            self.base_timestamp = self.header.base_timestamp.unwrap_or(timestamp);
        }
        (self.count, self.last_offset, self.max_timestamp) =
            (self.count + 1, offset, self.max_timestamp.max(timestamp));
        let timestamp = if self.header.has_log_append_time { 0 } else { timestamp.wrapping_sub(self.base_timestamp) };
        let offset = offset.wrapping_sub(self.header.base_offset);
        self.end = append(self.out, self.end, [timestamp, offset], key, value, headers);
    }

    /// Compresses the records, and writes the header with the checksum. Fails if a size or the last offset delta does
    /// not fit its field.
    pub fn finish(self) -> Result<(), String> {
        self.finish_as(2, Claims::default())
    }

    pub(super) fn finish_as(mut self, magic: i8, claims: Claims) -> Result<(), String> {
        let int32 = |size: usize| i32::try_from(size).map_err(|_| "too many records".to_owned());
        let header = self.header;
        self.out.truncate(self.end);
        // This also bounds every length within the records.
        int32(self.size() - BEFORE)?;
        if header.codec != Codec::None {
            let compressed = header.codec.compress(&self.out[self.start + HEADER..])?;
            self.out.truncate(self.start + HEADER);
            self.out.extend_from_slice(&compressed);
            self.end = self.out.len();
        }
        let (last, base) = (self.last_offset, header.base_offset);
        let last_offset_delta = (header.last_offset_delta)
            .or_else(|| last.checked_sub(base).filter(|&delta| delta >= 0)?.try_into().ok())
            .ok_or_else(|| format!("a batch with base offset {base} cannot end at offset {last}"))?;
        let max_timestamp = header.max_timestamp.unwrap_or(if self.count == 0 { -1 } else { self.max_timestamp });
        let flag = |is_set: bool, bit: i16| if is_set { bit } else { 0 };
        let attributes = header.codec.number()
            | flag(header.has_log_append_time, LOG_APPEND_TIME)
            | flag(header.is_transactional, TRANSACTIONAL)
            | flag(header.is_control, CONTROL);
        let fields: [&[u8]; 13] = [
            &base.to_be_bytes(),
            &claims.length.unwrap_or(int32(self.size() - BEFORE)?).to_be_bytes(),
            &header.partition_leader_epoch.to_be_bytes(),
            &magic.to_be_bytes(),
            &[0; 4],
            &attributes.to_be_bytes(),
            &last_offset_delta.to_be_bytes(),
            &self.base_timestamp.to_be_bytes(),
            &max_timestamp.to_be_bytes(),
            &header.producer_id.to_be_bytes(),
            &header.producer_epoch.to_be_bytes(),
            &header.base_sequence.to_be_bytes(),
            &claims.count.unwrap_or(int32(self.count)?).to_be_bytes(),
        ];
        let (batch, mut at) = (&mut self.out[self.start..], 0);
        for field in fields {
            batch[at..at + field.len()].copy_from_slice(field);
            at += field.len();
        }
        let crc = claims.crc.unwrap_or_else(|| crc32c(&batch[ATTRIBUTES_AT..]));
        batch[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
        self.start = self.end;
        Ok(())
    }
}

impl Drop for BatchWriter<'_> {
    #[inline]
    fn drop(&mut self) {
        self.out.truncate(self.start);
    }
}
