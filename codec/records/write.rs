//! Encodes record batches and legacy messages.

use super::{ATTRIBUTES_AT, BEFORE, CONTROL, CRC_AT, LOG_APPEND_TIME, OwnedBatch, TRANSACTIONAL, crc32c};

/// Values to write in place of the right ones.
#[derive(Clone, Copy, Default)]
pub(super) struct Claims {
    pub(super) length: Option<i32>,
    pub(super) crc: Option<u32>,
    pub(super) count: Option<i32>,
}

fn int32(number: usize) -> Result<i32, String> {
    i32::try_from(number).map_err(|_| "too many records".to_owned())
}

pub(super) fn encode(batch: &OwnedBatch, claims: Claims) -> Result<Vec<u8>, String> {
    if matches!(batch.magic, 0 | 1) {
        return super::legacy::messages(batch, claims);
    }
    let mut records = Vec::new();
    for record in &batch.records {
        let mut body = vec![0];
        // With log append time, readers use the batch's maximum timestamp for every record.
        varint(
            if batch.has_log_append_time { 0 } else { record.timestamp.wrapping_sub(batch.base_timestamp) },
            &mut body,
        );
        varint(record.offset.wrapping_sub(batch.base_offset), &mut body);
        nullable(record.key.as_deref(), &mut body);
        nullable(record.value.as_deref(), &mut body);
        varint(int32(record.headers.len())?.into(), &mut body);
        for (key, value) in &record.headers {
            nullable(Some(key), &mut body);
            nullable(value.as_deref(), &mut body);
        }
        varint(int32(body.len())?.into(), &mut records);
        records.extend(body);
    }
    let mut attributes = batch.codec.number();
    for (flag, bit) in [
        (batch.has_log_append_time, LOG_APPEND_TIME),
        (batch.is_transactional, TRANSACTIONAL),
        (batch.is_control, CONTROL),
    ] {
        attributes |= if flag { bit } else { 0 };
    }
    let mut bytes = batch.base_offset.to_be_bytes().to_vec();
    bytes.extend([0; 4]);
    bytes.extend(batch.partition_leader_epoch.to_be_bytes());
    bytes.extend(batch.magic.to_be_bytes());
    bytes.extend([0; 4]);
    bytes.extend(attributes.to_be_bytes());
    bytes.extend(batch.last_offset_delta.to_be_bytes());
    bytes.extend(batch.base_timestamp.to_be_bytes());
    bytes.extend(batch.max_timestamp.to_be_bytes());
    bytes.extend(batch.producer_id.to_be_bytes());
    bytes.extend(batch.producer_epoch.to_be_bytes());
    bytes.extend(batch.base_sequence.to_be_bytes());
    bytes.extend(claims.count.map_or_else(|| int32(batch.records.len()), Ok)?.to_be_bytes());
    bytes.extend(batch.codec.compress(&records)?);
    let length = claims.length.map_or_else(|| int32(bytes.len() - BEFORE), Ok)?;
    bytes[BEFORE - 4..BEFORE].copy_from_slice(&length.to_be_bytes());
    let crc = claims.crc.unwrap_or_else(|| crc32c(&bytes[ATTRIBUTES_AT..]));
    bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    Ok(bytes)
}

/// Writes a zigzag varint.
fn varint(number: i64, bytes: &mut Vec<u8>) {
    let mut rest = (number.cast_unsigned() << 1) ^ (number >> 63).cast_unsigned();
    while rest >= 0x80 {
        bytes.push((rest & 0x7f | 0x80).to_le_bytes()[0]);
        rest >>= 7;
    }
    bytes.push(rest.to_le_bytes()[0]);
}

fn nullable(text: Option<&[u8]>, bytes: &mut Vec<u8>) {
    varint(text.map_or(-1, |text| i64::try_from(text.len()).unwrap_or(i64::MAX)), bytes);
    bytes.extend(text.unwrap_or_default());
}
