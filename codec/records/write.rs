//! Encodes an owned batch.

use super::writer::Claims;
use super::{BatchHeader, BatchWriter, NewRecord, OwnedBatch, OwnedRecord};

pub(super) fn encode(batch: &OwnedBatch, claims: Claims) -> Result<Vec<u8>, String> {
    if matches!(batch.magic, 0 | 1) {
        return super::legacy::messages(batch, claims);
    }
    let header = BatchHeader {
        base_offset: batch.base_offset,
        partition_leader_epoch: batch.partition_leader_epoch,
        codec: batch.codec,
        has_log_append_time: batch.has_log_append_time,
        is_transactional: batch.is_transactional,
        is_control: batch.is_control,
        last_offset_delta: Some(batch.last_offset_delta),
        base_timestamp: Some(batch.base_timestamp),
        max_timestamp: Some(batch.max_timestamp),
        producer_id: batch.producer_id,
        producer_epoch: batch.producer_epoch,
        base_sequence: batch.base_sequence,
    };
    let mut bytes = Vec::new();
    let mut writer = BatchWriter::new(&mut bytes, header);
    for OwnedRecord { offset, timestamp, key, value, headers } in &batch.records {
        let record = NewRecord { offset: *offset, timestamp: *timestamp, key: key.as_deref(), value: value.as_deref() };
        writer.push_with_headers(record, headers.iter().map(|(key, value)| (&**key, value.as_deref())));
    }
    writer.finish_as(batch.magic, claims)?;
    Ok(bytes)
}
