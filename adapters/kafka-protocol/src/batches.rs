//! The record batches of the crate. It shows a batch's fields in each of its records.

use bytes::{Bytes, BytesMut};
use kafka_protocol::records::{
    Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions, RecordSet, TimestampType,
};
use serde_json::{Value, json};

use crate::adapter::Json;
use crate::adapter::batches::{Batches, CODECS, No, error, field, list, record};

/// The encoder takes all of a batch's fields from its records.
pub const BATCHES: Batches = Batches { read, write, lacks: &["LastOffsetDelta", "MaxTimestamp", "Offset", "Records"] };

fn read(mut bytes: Bytes) -> Result<Vec<Value>, No> {
    Ok(RecordBatchDecoder::decode_all(&mut bytes).map_err(error)?.iter().filter_map(batch).collect())
}

fn batch(set: &RecordSet) -> Option<Value> {
    let first = set.records.first()?;
    let one = |of: &Record| {
        let headers = of.headers.iter().map(|(key, value)| (key.json(), value.json())).collect();
        record(of.offset, of.timestamp, &of.key, &of.value, headers)
    };
    Some(json!({
        "Magic": set.version, "Codec": CODECS[set.compression as usize],
        "TimestampType": if first.timestamp_type == TimestampType::LogAppend { "LogAppendTime" } else { "CreateTime" },
        "IsTransactional": first.transactional, "IsControl": first.control,
        "PartitionLeaderEpoch": first.partition_leader_epoch,
        "ProducerId": first.producer_id.json(), "ProducerEpoch": first.producer_epoch,
        "Records": Value::from_iter(set.records.iter().map(one)),
    }))
}

fn write(batch: &Value) -> Result<Bytes, No> {
    let mut records = Vec::new();
    for (index, one) in (0..).zip(list(&batch["Records"])) {
        let mut record = Record {
            transactional: field(batch, "IsTransactional")?,
            control: field(batch, "IsControl")?,
            delete_horizon: false,
            partition_leader_epoch: field(batch, "PartitionLeaderEpoch")?,
            producer_id: field(batch, "ProducerId")?,
            producer_epoch: field(batch, "ProducerEpoch")?,
            timestamp_type: match batch["TimestampType"] == "LogAppendTime" {
                true => TimestampType::LogAppend,
                false => TimestampType::Creation,
            },
            offset: field(one, "Offset")?,
            // The encoder starts a new batch where the sequence does not count up, also without a producer.
            sequence: field::<i32>(batch, "BaseSequence")?.wrapping_add(index),
            timestamp: field(one, "Timestamp")?,
            key: field(one, "Key")?,
            value: field(one, "Value")?,
            headers: Default::default(),
        };
        for header in list(&one["Headers"]) {
            if record.headers.insert(field(header, "Key")?, field(header, "Value")?).is_some() {
                return Err(("unsupported", "its map cannot hold a header key twice".to_owned()));
            }
        }
        records.push(record);
    }
    let all = [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
    let compression = all[CODECS.iter().position(|name| batch["Codec"] == *name).unwrap_or_default()];
    let mut bytes = BytesMut::new();
    RecordBatchEncoder::encode(&mut bytes, &records, &RecordEncodeOptions { version: 2, compression })
        .map_err(error)?;
    Ok(bytes.freeze())
}
