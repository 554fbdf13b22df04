//! Encodes the messages of magic 0 and 1. These formats have no headers.

use super::writer::Claims;
use super::{Codec, LOG_APPEND_TIME, OwnedBatch, OwnedRecord, crc32};

/// Writes one message per record. If the batch is compressed, one more message wraps them.
pub(super) fn messages(batch: &OwnedBatch, claims: Claims) -> Result<Vec<u8>, String> {
    let appended = if batch.magic == 1 && batch.has_log_append_time { LOG_APPEND_TIME } else { 0 };
    let mut bytes = Vec::new();
    let (Some(first), Some(last), true) = (batch.records.first(), batch.records.last(), batch.codec != Codec::None)
    else {
        batch.records.iter().try_for_each(|record| message(batch.magic, appended, record, claims, &mut bytes))?;
        return Ok(bytes);
    };
    if batch.codec == Codec::Zstd {
        return Err(format!("zstd needs magic 2, not {}", batch.magic));
    }
    // With magic 1, the wrapped offsets are relative (KIP-31), and only the wrapper has the timestamp type (KIP-32).
    let base = if batch.magic == 1 { first.offset } else { 0 };
    let mut wrapped = Vec::new();
    for record in &batch.records {
        let record = OwnedRecord { offset: record.offset.wrapping_sub(base), ..record.clone() };
        message(batch.magic, 0, &record, Claims::default(), &mut wrapped)?;
    }
    let timestamp = batch.records.iter().map(|record| record.timestamp).max().unwrap_or(last.timestamp);
    let value = Some(batch.codec.compress(&wrapped)?);
    let wrapper = OwnedRecord { offset: last.offset, timestamp, value, ..OwnedRecord::default() };
    message(batch.magic, batch.codec.number() | appended, &wrapper, claims, &mut bytes)?;
    Ok(bytes)
}

fn message(magic: i8, attributes: i16, record: &OwnedRecord, claims: Claims, out: &mut Vec<u8>) -> Result<(), String> {
    let int32 = |size: usize| i32::try_from(size).map_err(|_| "the message is too large".to_owned());
    let mut body = vec![magic.cast_unsigned(), attributes.to_be_bytes()[1]];
    if magic == 1 {
        body.extend(record.timestamp.to_be_bytes());
    }
    for text in [&record.key, &record.value] {
        body.extend(text.as_ref().map_or(Ok(-1), |text| int32(text.len()))?.to_be_bytes());
        body.extend(text.iter().flatten());
    }
    out.extend(record.offset.to_be_bytes());
    out.extend(claims.length.map_or_else(|| int32(body.len() + 4), Ok)?.to_be_bytes());
    out.extend(claims.crc.unwrap_or_else(|| crc32(&body)).to_be_bytes());
    out.extend(body);
    Ok(())
}
