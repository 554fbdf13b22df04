//! The record batches of the crate, by its owned types.

use bytes::{Bytes, BytesMut};
use krabka_protocol::records::{Attributes, Record, RecordBatch, RecordHeader, RecordsPayload};
use serde_json::Value;

use crate::adapter::Json;
use crate::adapter::batches::{Batches, Header, No, error, field, list, record};

pub const BATCHES: Batches = Batches { read, write, lacks: &[] };

/// Reads as the decoder of a Fetch response does.
fn read(bytes: Bytes) -> Result<Vec<Value>, No> {
    let is_empty = bytes.is_empty();
    let payload = RecordsPayload::from_fetch_bytes(bytes).map_err(error)?;
    let batches = payload.as_v2().or(is_empty.then_some(&[]));
    Ok(batches
        .ok_or_else(|| ("unsupported", "the crate keeps these bytes as an old message set".to_owned()))?
        .iter()
        .map(json)
        .collect())
}

fn json(batch: &RecordBatch) -> Value {
    let header = Header {
        base_offset: batch.base_offset,
        partition_leader_epoch: batch.partition_leader_epoch,
        attributes: batch.attributes.0,
        last_offset_delta: batch.last_offset_delta,
        base_timestamp: batch.base_timestamp,
        max_timestamp: batch.max_timestamp,
        producer_id: batch.producer_id,
        producer_epoch: batch.producer_epoch,
        base_sequence: batch.base_sequence,
    };
    let one = |of: &Record| {
        let (offset, timestamp) = header.absolute(of.offset_delta, of.timestamp_delta);
        let headers = of.headers.iter().map(|header| (header.key.json(), header.value.json())).collect();
        record(offset, timestamp, &of.key, &of.value, headers)
    };
    header.json(batch.records.iter().map(one).collect())
}

fn write(batch: &Value) -> Result<Bytes, No> {
    let header = Header::of(batch)?;
    let one = |of: &Value| {
        let (offset_delta, timestamp_delta) = header.deltas(of)?;
        let pair = |header| Ok(RecordHeader { key: field(header, "Key")?, value: field(header, "Value")? });
        let headers = list(&of["Headers"]).iter().map(pair).collect::<Result<_, No>>()?;
        Ok(Record {
            attributes: 0,
            timestamp_delta,
            offset_delta,
            key: field(of, "Key")?,
            value: field(of, "Value")?,
            headers,
        })
    };
    let batch = RecordBatch {
        base_offset: header.base_offset,
        partition_leader_epoch: header.partition_leader_epoch,
        attributes: Attributes(header.attributes),
        last_offset_delta: header.last_offset_delta,
        base_timestamp: header.base_timestamp,
        max_timestamp: header.max_timestamp,
        producer_id: header.producer_id,
        producer_epoch: header.producer_epoch,
        base_sequence: header.base_sequence,
        records: list(&batch["Records"]).iter().map(one).collect::<Result<_, No>>()?,
    };
    let mut bytes = BytesMut::new();
    RecordsPayload::from(batch).encode_to(&mut bytes).map_err(error)?;
    Ok(bytes.freeze())
}
