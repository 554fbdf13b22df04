//! Decodes record batches, and verifies their lengths, counts and checksums.

use codec::hex;
use serde::{Serialize, Serializer};
use serde_json::{Value as Json, json};

use super::batch::{Reader, has_crc};
use super::{BEFORE, Batch, CRC_AT, Codec, HEADER, LOG_APPEND_TIME, OwnedBatch, OwnedRecord, ReadError, Record, crc32};

/// An integer with a greater magnitude becomes a string in JSON, as in all messages.
const EXACT: u64 = 1 << 53;

/// The remaining limits for reading one message's records. A few compressed kilobytes can expand to gigabytes, possibly
/// spread over many batches.
pub struct Budget {
    /// The number of records and headers left. Each needs a few hundred bytes as JSON.
    records: usize,
    /// The number of decompressed bytes left.
    pub(super) bytes: usize,
}

impl Default for Budget {
    fn default() -> Budget {
        Budget { records: MOST, bytes: 32 << 20 }
    }
}

const MOST: usize = 200_000;

impl Budget {
    /// Counts one record or header against the budget.
    fn take_one(&mut self) -> Result<(), ReadError> {
        let over = || ReadError::OverBudget(format!("cannot read more than {MOST} records and headers"));
        self.records = self.records.checked_sub(1).ok_or_else(over)?;
        Ok(())
    }
}

/// Like [`try_read`], with the error as text. Do not judge a peer by this error, which may be our own limit.
pub fn read(bytes: &[u8], left: &mut Budget) -> Result<Json, String> {
    try_read(bytes, left).map_err(|error| error.to_string())
}

/// Reads batches and legacy messages as kafka-clients does. Each legacy message becomes a batch with one record.
///
/// Fails at the first unreadable batch. A truncated last batch is ignored, because a broker may truncate data that does
/// not fit.
pub fn try_read(bytes: &[u8], left: &mut Budget) -> Result<Json, ReadError> {
    Ok(read_all(bytes, Mode::Read, left)?.iter().map(Read::json).collect())
}

/// Like [`try_read`], for a caller that writes the JSON record by record. The whole JSON takes many times the memory.
pub fn read_each(bytes: &[u8], left: &mut Budget) -> Result<Vec<Read>, ReadError> {
    read_all(bytes, Mode::Read, left)
}

/// Checks batches as [`try_read`] does, but is faster because it converts no records to JSON.
pub fn verify(bytes: &[u8], left: &mut Budget) -> Result<(), ReadError> {
    read_all(bytes, Mode::Verify, left).map(drop)
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Read,
    /// Each batch with magic 2 is returned without its records.
    Verify,
    /// Inside a compressed message, which may contain only uncompressed messages.
    Wrapped,
}

/// A batch, and the fields that follow from its content.
pub struct Read {
    pub(super) batch: OwnedBatch,
    length: usize,
    crc: u32,
}

impl Read {
    /// Returns the batch.
    pub fn batch(&self) -> &OwnedBatch {
        &self.batch
    }

    /// Returns the elements of `Records` in its JSON form.
    pub fn records(&self) -> impl Iterator<Item = impl Serialize> {
        self.batch.records.iter().map(|record| Shown::of(record, self.batch.control_type(record)))
    }

    fn json(&self) -> Json {
        let mut json = self.header();
        json["Records"] = self.records().map(|record| json!(record)).collect();
        json
    }

    /// Returns its JSON form without `Records`.
    pub fn header(&self) -> Json {
        let batch = &self.batch;
        json!({
            "BaseOffset": number_of(batch.base_offset), "BatchLength": self.length,
            "PartitionLeaderEpoch": batch.partition_leader_epoch, "Magic": batch.magic, "Crc": self.crc,
            "Codec": batch.codec.name(), "TimestampType": if batch.has_log_append_time { "LogAppendTime" } else { "CreateTime" },
            "IsTransactional": batch.is_transactional, "IsControl": batch.is_control,
            "LastOffsetDelta": batch.last_offset_delta, "BaseTimestamp": number_of(batch.base_timestamp),
            "MaxTimestamp": number_of(batch.max_timestamp), "ProducerId": number_of(batch.producer_id),
            "ProducerEpoch": batch.producer_epoch, "BaseSequence": batch.base_sequence, "RecordsCount": batch.records.len(),
        })
    }
}

pub(super) fn read_all(mut bytes: &[u8], mode: Mode, left: &mut Budget) -> Result<Vec<Read>, ReadError> {
    let mut batches = Vec::new();
    while let Some(length) = bytes.get(8..BEFORE).and_then(|length| length.try_into().ok()).map(i32::from_be_bytes) {
        let number = batches.len();
        let whole = usize::try_from(length).map_err(|_| format!("batch {number} has length {length}"))?;
        let Some((one, rest)) = bytes.split_at_checked(whole.saturating_add(BEFORE)) else { break };
        read_one(one, mode, left, &mut batches).map_err(|error| error.map(|what| format!("batch {number}: {what}")))?;
        bytes = rest;
    }
    Ok(batches)
}

fn read_one(bytes: &[u8], mode: Mode, left: &mut Budget, batches: &mut Vec<Read>) -> Result<(), ReadError> {
    match bytes.get(16) {
        Some(2) if mode == Mode::Wrapped => return Err("a compressed message contains a batch with magic 2".into()),
        Some(2) if bytes.len() >= HEADER => batches.push(batch(bytes, mode, left)?),
        Some(magic @ (0 | 1)) => message(bytes, *magic, mode, left, batches)?,
        Some(magic @ 3..) => return Err(format!("unknown magic {magic}").into()),
        _ => return Err(format!("a length of {} is too short", bytes.len() - BEFORE).into()),
    }
    Ok(())
}

fn batch(bytes: &[u8], mode: Mode, left: &mut Budget) -> Result<Read, ReadError> {
    let read = Batch::read(bytes, left)?;
    let mut records = Vec::new();
    for record in read.records().take_while(|_| mode != Mode::Verify) {
        (0..=record.headers().count()).try_for_each(|_| left.take_one())?;
        let headers = record.headers().map(|(key, value)| (key.to_vec(), value.map(Vec::from))).collect();
        let (key, value) = (record.key.map(Vec::from), record.value.map(Vec::from));
        records.push(OwnedRecord { offset: record.offset, timestamp: record.timestamp, key, value, headers });
    }
    let batch = OwnedBatch {
        base_offset: read.base_offset,
        partition_leader_epoch: read.partition_leader_epoch,
        magic: 2,
        codec: read.codec,
        has_log_append_time: read.has_log_append_time(),
        is_transactional: read.is_transactional(),
        is_control: read.is_control(),
        last_offset_delta: read.last_offset_delta,
        base_timestamp: read.base_timestamp,
        max_timestamp: read.max_timestamp,
        producer_id: read.producer_id,
        producer_epoch: read.producer_epoch,
        base_sequence: read.base_sequence,
        records,
    };
    Ok(Read { batch, length: bytes.len() - BEFORE, crc: read.crc })
}

/// The JSON form of a record, as in `batch.json`.
#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Shown<'b> {
    offset: Json,
    timestamp: Json,
    key: Text<'b>,
    value: Text<'b>,
    headers: Vec<Header<'b>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    control_type: Option<i16>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Header<'b> {
    key: Text<'b>,
    value: Text<'b>,
}

impl Shown<'_> {
    fn of(record: &OwnedRecord, control_type: Option<i16>) -> Shown<'_> {
        let headers =
            record.headers.iter().map(|(key, value)| Header { key: Text(Some(key)), value: Text(value.as_deref()) });
        let (offset, timestamp) = (number_of(record.offset), number_of(record.timestamp));
        let (key, value) = (Text(record.key.as_deref()), Text(record.value.as_deref()));
        Shown { offset, timestamp, key, value, headers: headers.collect(), control_type }
    }
}

/// A record has the JSON form of `batch.json`.
impl Serialize for Record<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let headers = self.headers().map(|(key, value)| Header { key: Text(Some(key)), value: Text(value) }).collect();
        let (offset, timestamp) = (number_of(self.offset), number_of(self.timestamp));
        let (key, value) = (Text(self.key), Text(self.value));
        Shown { offset, timestamp, key, value, headers, control_type: self.control_type }.serialize(serializer)
    }
}

/// A record has the JSON form of `batch.json`.
impl Serialize for OwnedRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Shown::of(self, None).serialize(serializer)
    }
}

/// Reads a message with magic 0 or 1. A compressed message wraps other messages.
fn message(bytes: &[u8], magic: u8, mode: Mode, left: &mut Budget, batches: &mut Vec<Read>) -> Result<(), ReadError> {
    left.take_one()?;
    let mut reader = Reader(bytes);
    let offset = reader.i64()?;
    reader.i32()?;
    let crc = u32::from_be_bytes(reader.take()?);
    has_crc(crc, crc32(&bytes[CRC_AT - 1..]))?;
    let [_, attributes] = reader.take()?;
    let timestamp = if magic == 0 { -1 } else { reader.i64()? };
    let key = reader.text_of_int32()?;
    let value = reader.text_of_int32()?;
    let codec = Codec::of(i16::from(attributes))?;
    let appended = magic == 1 && i16::from(attributes) & LOG_APPEND_TIME != 0;
    if codec != Codec::None {
        if mode == Mode::Wrapped {
            return Err("compressed messages are nested".into());
        }
        let mut wrapped =
            read_all(&codec.decompress(value.unwrap_or_default(), magic, &mut left.bytes)?, Mode::Wrapped, left)?;
        let last = wrapped.last().ok_or("a compressed message contains no messages")?.batch.base_offset;
        // With magic 1, the offsets are relative, and the wrapper has the offset of the last message (KIP-31). Some
        // producers leave the wrapper's offset at 0.
        let base = match offset {
            _ if magic == 0 || offset == 0 => 0,
            _ if offset < last => return Err(format!("its offset is {offset}, but it wraps offset {last}").into()),
            _ => offset.wrapping_sub(last),
        };
        for Read { batch, .. } in &mut wrapped {
            (batch.codec, batch.base_offset) = (codec, base.wrapping_add(batch.base_offset));
            // The broker stamps only the wrapper, so that it need not compress the messages again (KIP-32).
            if magic == 1 && batch.magic == 1 {
                batch.has_log_append_time = appended;
                if appended {
                    (batch.base_timestamp, batch.max_timestamp) = (timestamp, timestamp);
                }
            }
            for record in &mut batch.records {
                (record.offset, record.timestamp) = (batch.base_offset, batch.max_timestamp);
            }
        }
        batches.append(&mut wrapped);
        return Ok(());
    }
    let record =
        OwnedRecord { offset, timestamp, key: key.map(Vec::from), value: value.map(Vec::from), headers: vec![] };
    let mut batch =
        OwnedBatch { magic: magic.cast_signed(), has_log_append_time: appended, ..OwnedBatch::new(vec![record]) };
    (batch.base_offset, batch.records[0].offset) = (offset, offset);
    batches.push(Read { batch, length: bytes.len() - BEFORE, crc });
    Ok(())
}

/// Reads an integer from a JSON number, or from the decimal string used for values beyond 2^53.
pub fn number(json: &Json) -> Option<i64> {
    json.as_i64().or_else(|| json.as_str()?.parse().ok())
}

fn number_of(number: i64) -> Json {
    if number.unsigned_abs() <= EXACT { number.into() } else { number.to_string().into() }
}

/// Bytes as a JSON string, or as `{"hex": ..}` if they are not UTF-8.
struct Text<'b>(Option<&'b [u8]>);

impl Serialize for Text<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Some(bytes) = self.0 else { return serializer.serialize_none() };
        match std::str::from_utf8(bytes) {
            Ok(text) => serializer.serialize_str(text),
            Err(_) => serializer.collect_map([("hex", hex(bytes))]),
        }
    }
}
