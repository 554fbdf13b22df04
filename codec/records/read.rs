//! Decodes record batches to JSON, and verifies their lengths, counts and checksums.

use codec::hex;
use serde::ser::SerializeMap as _;
use serde::{Serialize, Serializer};
use serde_json::{Value as Json, json};

use super::batch::{Reader, has_crc};
use super::{BEFORE, Batch, CRC_AT, Codec, HEADER, LOG_APPEND_TIME, ReadError, Record, crc32};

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
    read_all(bytes, Mode::Read, left).map(Json::from)
}

/// Checks batches as [`try_read`] does, but is faster because it converts no records to JSON.
pub fn verify(bytes: &[u8], left: &mut Budget) -> Result<(), ReadError> {
    read_all(bytes, Mode::Verify, left).map(drop)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Read,
    /// Each batch with magic 2 is returned as null.
    Verify,
    /// Inside a compressed message, which may contain only uncompressed messages.
    Wrapped,
}

fn read_all(mut bytes: &[u8], mode: Mode, left: &mut Budget) -> Result<Vec<Json>, ReadError> {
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

fn read_one(bytes: &[u8], mode: Mode, left: &mut Budget, batches: &mut Vec<Json>) -> Result<(), ReadError> {
    match bytes.get(16) {
        Some(2) if mode == Mode::Wrapped => return Err("a compressed message contains a batch with magic 2".into()),
        Some(2) if bytes.len() >= HEADER => batches.push(batch(bytes, mode, left)?),
        Some(magic @ (0 | 1)) => message(bytes, *magic, mode, left, batches)?,
        Some(magic @ 3..) => return Err(format!("unknown magic {magic}").into()),
        _ => return Err(format!("a length of {} is too short", bytes.len() - BEFORE).into()),
    }
    Ok(())
}

fn batch(bytes: &[u8], mode: Mode, left: &mut Budget) -> Result<Json, ReadError> {
    let batch = Batch::read(bytes, left)?;
    if mode == Mode::Verify {
        return Ok(Json::Null);
    }
    let mut records = Vec::new();
    for record in batch.records() {
        (0..=record.headers().count()).try_for_each(|_| left.take_one())?;
        records.push(json!(record));
    }
    Ok(json!({
        "BaseOffset": number_of(batch.base_offset), "BatchLength": bytes.len() - BEFORE,
        "PartitionLeaderEpoch": batch.partition_leader_epoch, "Magic": 2, "Crc": batch.crc,
        "Codec": batch.codec.name(), "TimestampType": timestamp_type(batch.has_log_append_time()),
        "IsTransactional": batch.is_transactional(), "IsControl": batch.is_control(),
        "LastOffsetDelta": batch.last_offset_delta, "BaseTimestamp": number_of(batch.base_timestamp),
        "MaxTimestamp": number_of(batch.max_timestamp), "ProducerId": number_of(batch.producer_id),
        "ProducerEpoch": batch.producer_epoch, "BaseSequence": batch.base_sequence, "RecordsCount": batch.count,
        "Records": records,
    }))
}

/// A record has the JSON form of `batch.json`.
impl Serialize for Record<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        #[serde(rename_all = "PascalCase")]
        struct Header<'b> {
            key: Text<'b>,
            value: Text<'b>,
        }
        let headers = self.headers().map(|(key, value)| Header { key: Text(Some(key)), value: Text(value) });
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("Offset", &number_of(self.offset))?;
        map.serialize_entry("Timestamp", &number_of(self.timestamp))?;
        map.serialize_entry("Key", &Text(self.key))?;
        map.serialize_entry("Value", &Text(self.value))?;
        map.serialize_entry("Headers", &headers.collect::<Vec<_>>())?;
        if let Some(control_type) = self.control_type {
            map.serialize_entry("ControlType", &control_type)?;
        }
        map.end()
    }
}

/// Reads a message with magic 0 or 1. A compressed message wraps other messages.
fn message(bytes: &[u8], magic: u8, mode: Mode, left: &mut Budget, batches: &mut Vec<Json>) -> Result<(), ReadError> {
    left.take_one()?;
    let mut reader = Reader(bytes);
    let offset = reader.i64()?;
    let length = reader.i32()?;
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
        let offset_of = |one: &Json| number(&one["BaseOffset"]).unwrap_or_default();
        let last = wrapped.last().map(offset_of).ok_or("a compressed message contains no messages")?;
        // With magic 1, the offsets are relative, and the wrapper has the offset of the last message (KIP-31). Some
        // producers leave the wrapper's offset at 0.
        let base = match offset {
            _ if magic == 0 || offset == 0 => 0,
            _ if offset < last => return Err(format!("its offset is {offset}, but it wraps offset {last}").into()),
            _ => offset.wrapping_sub(last),
        };
        for one in &mut wrapped {
            one["Codec"] = codec.name().into();
            let own = number_of(base.wrapping_add(offset_of(one)));
            (one["BaseOffset"], one["Records"][0]["Offset"]) = (own.clone(), own);
            // The broker stamps only the wrapper, so that it need not compress the messages again (KIP-32).
            if magic == 1 && one["Magic"] == 1 {
                one["TimestampType"] = timestamp_type(appended).into();
                if appended {
                    one["Records"][0]["Timestamp"] = number_of(timestamp);
                    (one["BaseTimestamp"], one["MaxTimestamp"]) = (number_of(timestamp), number_of(timestamp));
                }
            }
        }
        batches.append(&mut wrapped);
        return Ok(());
    }
    let record = json!({
        "Offset": number_of(offset), "Timestamp": number_of(timestamp), "Key": Text(key), "Value": Text(value), "Headers": [],
    });
    batches.push(json!({
        "BaseOffset": number_of(offset), "BatchLength": length, "PartitionLeaderEpoch": -1, "Magic": magic, "Crc": crc, "Codec": "none",
        "TimestampType": timestamp_type(appended), "IsTransactional": false, "IsControl": false,
        "LastOffsetDelta": 0, "BaseTimestamp": number_of(timestamp), "MaxTimestamp": number_of(timestamp), "ProducerId": -1,
        "ProducerEpoch": -1, "BaseSequence": -1, "RecordsCount": 1, "Records": [record],
    }));
    Ok(())
}

fn timestamp_type(appended: bool) -> &'static str {
    if appended { "LogAppendTime" } else { "CreateTime" }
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
