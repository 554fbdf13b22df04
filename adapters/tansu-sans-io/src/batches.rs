//! The record batches of the crate. It reads them as part of a frame, and decompresses them in a second step.

use bytes::{BufMut, Bytes, BytesMut};
use serde_json::Value;
use tansu_sans_io::FetchResponse;
use tansu_sans_io::record::{self, Record, deflated, inflated};

use crate::adapter::batches::{Batches, Header, No, error, field, list, record};
use crate::adapter::{Codec, Json};

pub const BATCHES: Batches = Batches { read, write, lacks: &[] };

fn read(bytes: Bytes) -> Result<Vec<Value>, No> {
    // A Fetch response of version 4 with one topic, one partition and no aborted transaction.
    let mut body = BytesMut::from(&b"\0\0\0\0\0\0\0\x01\0\x01t\0\0\0\x01"[..]);
    body.put_bytes(0, 26);
    body.put_u32(u32::try_from(bytes.len()).expect("a line is shorter"));
    body.put(bytes);
    let topics = FetchResponse::decoded(&mut body.freeze(), 4).map_err(error)?.responses;
    let partitions = topics.into_iter().flatten().filter_map(|topic| topic.partitions).flatten();
    let batches = partitions.filter_map(|partition| partition.records).flat_map(|records| records.batches);
    batches.map(|batch| Ok(json(&inflated::Batch::try_from(batch).map_err(error)?))).collect()
}

fn json(batch: &inflated::Batch) -> Value {
    let header = Header {
        base_offset: batch.base_offset,
        partition_leader_epoch: batch.partition_leader_epoch,
        attributes: batch.attributes,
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
    if batch["Codec"] == "snappy" {
        return Err(("unsupported", "the crate does not compress with snappy".to_owned()));
    }
    let header = Header::of(batch)?;
    let mut builder = inflated::Batch::builder()
        .base_offset(header.base_offset)
        .partition_leader_epoch(header.partition_leader_epoch)
        .attributes(header.attributes)
        .last_offset_delta(header.last_offset_delta)
        .base_timestamp(header.base_timestamp)
        .max_timestamp(header.max_timestamp)
        .producer_id(header.producer_id)
        .producer_epoch(header.producer_epoch)
        .base_sequence(header.base_sequence);
    for of in list(&batch["Records"]) {
        let (offset_delta, timestamp_delta) = header.deltas(of)?;
        let mut one = Record::builder().offset_delta(offset_delta).timestamp_delta(timestamp_delta);
        for pair in list(&of["Headers"]) {
            let key = Some(field::<String>(pair, "Key")?.into());
            one = one.header(record::Header { key, value: field(pair, "Value")? }.into());
        }
        builder = builder.record(one.key(field(of, "Key")?).value(field(of, "Value")?));
    }
    builder.build().and_then(deflated::Batch::try_from).map(Bytes::from).map_err(error)
}
