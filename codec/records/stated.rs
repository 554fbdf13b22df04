//! Record batches as cases state them in JSON. Omitted fields get correct values, so a case can inject a fault by
//! setting one field.

use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;

use super::write::encode;
use super::writer::Claims;
use super::{Codec, OwnedBatch, OwnedRecord, TIMESTAMP};

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "PascalCase")]
pub(super) struct Stated {
    #[serde(deserialize_with = "long")]
    base_offset: Option<i64>,
    batch_length: Option<i32>,
    partition_leader_epoch: Option<i32>,
    magic: Option<i8>,
    crc: Option<u32>,
    codec: Codec,
    timestamp_type: TimestampType,
    is_transactional: bool,
    is_control: bool,
    last_offset_delta: Option<i32>,
    #[serde(deserialize_with = "long")]
    base_timestamp: Option<i64>,
    #[serde(deserialize_with = "long")]
    max_timestamp: Option<i64>,
    #[serde(deserialize_with = "long")]
    producer_id: Option<i64>,
    producer_epoch: Option<i16>,
    base_sequence: Option<i32>,
    records_count: Option<i32>,
    records: Vec<Record>,
}

impl Stated {
    pub(super) fn parse(json: &Json) -> Result<Stated, String> {
        Stated::deserialize(json).map_err(|error| error.to_string())
    }

    /// Fills in the omitted fields.
    pub(super) fn resolve(self) -> Result<(OwnedBatch, Claims), String> {
        let (base_offset, magic) = (self.base_offset.unwrap_or_default(), self.magic.unwrap_or(2));
        let first = self.records.first().filter(|_| !matches!(magic, 0 | 1)).and_then(|record| record.timestamp);
        let base_timestamp = self.base_timestamp.or(first).unwrap_or(TIMESTAMP);
        let record = |(index, record): (i64, &Record)| {
            let header = |header: &Header| {
                Ok((Bytes::bytes(Some(&header.key))?.unwrap_or_default(), Bytes::bytes(header.value.as_ref())?))
            };
            Ok(OwnedRecord {
                offset: record.offset.unwrap_or(base_offset.wrapping_add(index)),
                timestamp: record.timestamp.unwrap_or(base_timestamp),
                key: Bytes::bytes(record.key.as_ref())?,
                value: Bytes::bytes(record.value.as_ref())?,
                headers: record.headers.iter().map(header).collect::<Result<_, String>>()?,
            })
        };
        let records: Vec<OwnedRecord> = (0..).zip(&self.records).map(record).collect::<Result<_, String>>()?;
        let last = records.last().filter(|_| !matches!(magic, 0 | 1));
        let last = last.map_or(0, |record| record.offset.wrapping_sub(base_offset).max(0));
        let max_timestamp = self.max_timestamp.or(records.iter().map(|record| record.timestamp).max());
        let batch = OwnedBatch {
            base_offset,
            partition_leader_epoch: self.partition_leader_epoch.unwrap_or(-1),
            magic,
            codec: self.codec,
            has_log_append_time: self.timestamp_type == TimestampType::LogAppendTime,
            is_transactional: self.is_transactional,
            is_control: self.is_control,
            last_offset_delta: self.last_offset_delta.or(last.try_into().ok()).ok_or("too many records")?,
            base_timestamp,
            max_timestamp: max_timestamp.unwrap_or(base_timestamp),
            producer_id: self.producer_id.unwrap_or(-1),
            producer_epoch: self.producer_epoch.unwrap_or(-1),
            base_sequence: self.base_sequence.unwrap_or(-1),
            records,
        };
        Ok((batch, Claims { length: self.batch_length, crc: self.crc, count: self.records_count }))
    }
}

#[derive(Default, PartialEq, Deserialize)]
enum TimestampType {
    #[default]
    CreateTime,
    LogAppendTime,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "PascalCase")]
struct Record {
    #[serde(deserialize_with = "long")]
    offset: Option<i64>,
    #[serde(deserialize_with = "long")]
    timestamp: Option<i64>,
    key: Option<Bytes>,
    value: Option<Bytes>,
    headers: Vec<Header>,
    /// Accepted because `read` emits it. It is ignored, since the key contains the same value.
    #[serde(rename = "ControlType")]
    _control_type: Option<i16>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "PascalCase")]
struct Header {
    key: Bytes,
    value: Option<Bytes>,
}

/// Deserializes a number or a decimal string. Decoded values beyond 2^53, such as a producer id from a broker, are
/// strings.
fn long<'de, D: Deserializer<'de>>(from: D) -> Result<Option<i64>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "a 64-bit integer, as a number or a string")]
    enum Long {
        Number(i64),
        Digits(String),
    }
    Ok(match Option::deserialize(from)? {
        None => None,
        Some(Long::Number(number)) => Some(number),
        Some(Long::Digits(digits)) => Some(digits.parse().map_err(serde::de::Error::custom)?),
    })
}

/// A string, or `{"hex": ..}`.
#[derive(Deserialize)]
#[serde(untagged, expecting = "a string, {\"hex\": ..} or null")]
enum Bytes {
    Text(String),
    Hex { hex: String },
}

impl Bytes {
    fn bytes(this: Option<&Bytes>) -> Result<Option<Vec<u8>>, String> {
        match this {
            None => Ok(None),
            Some(Bytes::Text(text)) => Ok(Some(text.clone().into_bytes())),
            Some(Bytes::Hex { hex }) => codec::parse_hex(hex).map(Some),
        }
    }
}

/// Encodes a JSON array of batches. Each specified field is written as given, even if it is wrong.
pub fn write(batches: &Json) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    for stated in Vec::<Stated>::deserialize(batches).map_err(|error| error.to_string())? {
        let (batch, claims) = stated.resolve()?;
        bytes.extend(encode(&batch, claims)?);
    }
    Ok(bytes)
}
