//! Shared by the adapters of Rust codecs: record batches in the suite's JSON.

use bytes::Bytes;
use serde_json::{Value, json};

use super::Json;

/// The names of the compressions, by their numbers.
pub const CODECS: [&str; 5] = ["none", "gzip", "snappy", "lz4", "zstd"];

/// The protocol's key for a failure, and a reason.
pub type No = (&'static str, String);

/// How the library reads and writes batches with magic 2.
pub struct Batches {
    /// Returns the JSON of each batch in the bytes.
    pub read: fn(Bytes) -> Result<Vec<Value>, No>,
    /// Encodes one batch.
    pub write: fn(&Value) -> Result<Bytes, No>,
    /// The unusual fields that the encoder cannot be given.
    pub lacks: &'static [&'static str],
}

impl Batches {
    pub(super) fn perform(&self, asked: &Value) -> Result<Value, No> {
        let lacking = list(&asked["unusual"]).iter().filter_map(Value::as_str).find(|name| self.lacks.contains(name));
        match (asked["op"].as_str(), lacking) {
            (Some("decode"), _) => {
                let batches = (self.read)(super::unhex(asked["bytes"].as_str().unwrap_or_default()))?;
                Ok(json!({"value": {"Batches": batches}}))
            }
            (Some("encode"), None) => {
                let written: Vec<Bytes> =
                    list(&asked["value"]["Batches"]).iter().map(self.write).collect::<Result<_, _>>()?;
                Ok(json!({"bytes": super::hex(&written.concat())}))
            }
            (_, Some(name)) => Err(("unsupported", format!("the encoder cannot be given {name}"))),
            _ => Err(("unsupported", format!("no operation {}", asked["op"]))),
        }
    }
}

/// The library rejected the input.
pub fn error(why: impl std::fmt::Display) -> No {
    ("error", format!("{why:#}"))
}

/// The elements of an array.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// A field of a batch, a record or a header, as the library's type.
pub fn field<T: Json>(of: &Value, name: &str) -> Result<T, No> {
    T::parse(&of[name]).map_err(|why| ("unsupported", why))
}

/// The JSON of a record.
pub fn record(
    offset: i64,
    timestamp: i64,
    key: &Option<Bytes>,
    value: &Option<Bytes>,
    headers: Vec<(Value, Value)>,
) -> Value {
    let headers = Value::from_iter(headers.into_iter().map(|(key, value)| json!({"Key": key, "Value": value})));
    json!({"Offset": offset.json(), "Timestamp": timestamp.json(), "Key": key.json(), "Value": value.json(), "Headers": headers})
}

/// The header of a batch, for libraries that keep it as it is on the wire. Their records have deltas.
pub struct Header {
    pub base_offset: i64,
    pub partition_leader_epoch: i32,
    pub attributes: i16,
    pub last_offset_delta: i32,
    pub base_timestamp: i64,
    pub max_timestamp: i64,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub base_sequence: i32,
}

const LOG_APPEND_TIME: i16 = 1 << 3;
const TRANSACTIONAL: i16 = 1 << 4;
const CONTROL: i16 = 1 << 5;

impl Header {
    pub fn of(batch: &Value) -> Result<Header, No> {
        let bit = |is_set: bool, bit: i16| if is_set { bit } else { 0 };
        Ok(Header {
            base_offset: field(batch, "BaseOffset")?,
            partition_leader_epoch: field(batch, "PartitionLeaderEpoch")?,
            attributes: (0..).zip(CODECS).find(|(_, name)| batch["Codec"] == *name).map_or(0, |(number, _)| number)
                | bit(batch["TimestampType"] == "LogAppendTime", LOG_APPEND_TIME)
                | bit(batch["IsTransactional"] == true, TRANSACTIONAL)
                | bit(batch["IsControl"] == true, CONTROL),
            last_offset_delta: field(batch, "LastOffsetDelta")?,
            base_timestamp: field(batch, "BaseTimestamp")?,
            max_timestamp: field(batch, "MaxTimestamp")?,
            producer_id: field(batch, "ProducerId")?,
            producer_epoch: field(batch, "ProducerEpoch")?,
            base_sequence: field(batch, "BaseSequence")?,
        })
    }

    /// The deltas of a record's offset and timestamp.
    pub fn deltas(&self, record: &Value) -> Result<(i32, i64), No> {
        let (offset, timestamp): (i64, i64) = (field(record, "Offset")?, field(record, "Timestamp")?);
        Ok((offset.wrapping_sub(self.base_offset) as i32, timestamp.wrapping_sub(self.base_timestamp)))
    }

    /// The offset and the timestamp of a record with these deltas.
    pub fn absolute(&self, offset_delta: i32, timestamp_delta: i64) -> (i64, i64) {
        let is_appended = self.attributes & LOG_APPEND_TIME != 0;
        let timestamp =
            if is_appended { self.max_timestamp } else { self.base_timestamp.wrapping_add(timestamp_delta) };
        (self.base_offset.wrapping_add(offset_delta.into()), timestamp)
    }

    pub fn json(&self, records: Value) -> Value {
        json!({
            "Codec": CODECS.get((self.attributes & 7) as usize).unwrap_or(&"unknown"),
            "TimestampType": if self.attributes & LOG_APPEND_TIME != 0 { "LogAppendTime" } else { "CreateTime" },
            "IsTransactional": self.attributes & TRANSACTIONAL != 0, "IsControl": self.attributes & CONTROL != 0,
            "BaseOffset": self.base_offset.json(), "LastOffsetDelta": self.last_offset_delta,
            "PartitionLeaderEpoch": self.partition_leader_epoch,
            "BaseTimestamp": self.base_timestamp.json(), "MaxTimestamp": self.max_timestamp.json(),
            "ProducerId": self.producer_id.json(), "ProducerEpoch": self.producer_epoch, "BaseSequence": self.base_sequence,
            "Records": records,
        })
    }
}
