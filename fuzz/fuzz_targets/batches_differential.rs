#![no_main]
//! Compares our reader of batches with the crate kafka-protocol, which has no old message sets. The input format is that
//! of `batches`, and only the first batch counts.
//!
//! - If we accept a batch, it must read the same records, and we must read what it writes of them in any compression.
//! - If we reject an uncompressed batch, it must too.
//!
//! kafka-clients decides who is right. Each tolerated difference says what it does.

use bytes::{Bytes, BytesMut};
use kafka_conform_fuzz::batches::{HEADER, is_small, repaired};
use kafka_protocol::records::{
    Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions, TimestampType,
};
use records::{Budget, Codec, OwnedBatch, OwnedRecord, ReadError};

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let bytes = repaired(data);
    let Some(length) = bytes.get(8..).and_then(<[u8]>::first_chunk).map(|length| u32::from_be_bytes(*length)) else {
        return;
    };
    let Some(bytes) = bytes.get(..12 + length as usize).filter(|bytes| bytes.len() >= HEADER && bytes[16] == 2) else {
        return;
    };
    match OwnedBatch::read_all(bytes, &mut Budget::default()) {
        Ok(ours) if is_small(&ours) => is_read_alike(bytes, &ours[0], data[0] >> 5),
        Err(ReadError::Malformed(why)) => is_rejected_too(bytes, &why),
        _ => {}
    }
});

fn theirs(bytes: &[u8]) -> Result<Vec<Record>, String> {
    let set = RecordBatchDecoder::decode(&mut Bytes::copy_from_slice(bytes));
    set.map(|set| set.records).map_err(|error| format!("{error:#}"))
}

/// Whether a delta can be added to this base. Java and we wrap around, and Rust does that only without overflow checks.
fn is_moderate(number: i64) -> bool {
    number.unsigned_abs() < 1 << 61
}

fn is_read_alike(bytes: &[u8], ours: &OwnedBatch, compression: u8) {
    // With log append time we do not see the timestamp deltas, so only a base of 0 is sure to be moderate enough.
    let has_moderate_times = match ours.has_log_append_time {
        true => ours.base_timestamp == 0,
        false => is_moderate(ours.base_timestamp) && ours.records.iter().all(|record| is_moderate(record.timestamp)),
    };
    if !is_moderate(ours.base_offset) || !has_moderate_times || !has_plain_framing(ours.codec, &bytes[HEADER..]) {
        return;
    }
    let records = match theirs(bytes) {
        Ok(records) => records,
        // Its header keys are strings. kafka-clients replaces the invalid bytes, and we keep them.
        Err(_) if ours.records.iter().flat_map(|one| &one.headers).any(|(key, _)| str::from_utf8(key).is_err()) => {
            return;
        }
        Err(why) if is_stricter_about_framing(ours.codec, &why) => return,
        Err(why) => panic!("kafka-protocol rejects what we read: {why}: {ours:?}"),
    };
    assert_same(ours, &records);
    // Its writer takes the bases from the records, and needs their differences to fit.
    let fits = |record: &Record| is_moderate(record.timestamp) && record.offset.abs_diff(ours.base_offset) < 1 << 29;
    if records.iter().all(fits) {
        let all = [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
        is_written_alike(&records, all[usize::from(compression) % all.len()]);
    }
}

/// Whether the framing is one that both have. kafka-clients reads each of the others as we do. The names are those of
/// lines in `codec/records/tests/kafka-clients.txt`.
fn has_plain_framing(codec: Codec, payload: &[u8]) -> bool {
    const SNAPPY: &[u8] = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";
    let streams = payload.windows(8).filter(|window| *window == &SNAPPY[..8]).count();
    match codec {
        Codec::None => true,
        // no-records-codec-*: an empty batch may name a codec and have no payload.
        _ if payload.is_empty() => false,
        // snappy-two-streams, snappy-stream-version-0: it knows one header, of one version.
        Codec::Snappy => streams == 0 || streams == 1 && payload.starts_with(SNAPPY),
        // lz4-wrong-content-size, lz4-wrong-content-checksum: the C library checks both, and kafka-clients neither.
        // An uncompressed block without bytes is an end mark for kafka-clients, and the C library reads on.
        Codec::Lz4 => {
            payload.get(4).is_some_and(|flags| flags & 0b1100 == 0)
                && !payload.windows(4).any(|word| word == [0, 0, 0, 0x80])
        }
        Codec::Gzip | Codec::Zstd => true,
    }
}

/// Like [`has_plain_framing`], for what only the decompressor finds.
fn is_stricter_about_framing(codec: Codec, why: &str) -> bool {
    match codec {
        // gzip-two-members, gzip-trailing-bytes: its decompressor takes no byte after the first member.
        Codec::Gzip => why.contains("failed to write whole buffer"),
        // snappy-three-trailing-bytes.
        Codec::Snappy => why.contains("not enough bytes to read compressed block length"),
        _ => false,
    }
}

fn assert_same(ours: &OwnedBatch, theirs: &[Record]) {
    assert_eq!(ours.records.len(), theirs.len(), "the number of records");
    for (one, other) in ours.records.iter().zip(theirs) {
        assert_eq!(
            (ours.is_transactional, ours.is_control, ours.has_log_append_time, ours.partition_leader_epoch),
            (
                other.transactional,
                other.control,
                other.timestamp_type == TimestampType::LogAppend,
                other.partition_leader_epoch
            )
        );
        let sequence = ours.base_sequence.wrapping_add((one.offset - ours.base_offset) as i32);
        assert_eq!(
            (ours.producer_id, ours.producer_epoch, sequence),
            (other.producer_id, other.producer_epoch, other.sequence)
        );
        // With log append time, kafka-clients gives each record the batch's maximum. kafka-protocol adds the delta.
        let timestamp = if ours.has_log_append_time { ours.max_timestamp } else { other.timestamp };
        assert_eq!(with_unique_headers(one), OwnedRecord { timestamp, ..owned(other) });
    }
}

fn owned(record: &Record) -> OwnedRecord {
    let bytes = |bytes: &Option<Bytes>| bytes.as_deref().map(Vec::from);
    let headers = record.headers.iter().map(|(key, value)| (key.as_bytes().to_vec(), bytes(value))).collect();
    let (key, value) = (bytes(&record.key), bytes(&record.value));
    OwnedRecord { offset: record.offset, timestamp: record.timestamp, key, value, headers }
}

/// Its headers are a map, so the last value of a key takes the place of the first. kafka-clients keeps all (KIP-82).
fn with_unique_headers(record: &OwnedRecord) -> OwnedRecord {
    let mut headers: Vec<(Vec<u8>, Option<Vec<u8>>)> = Vec::new();
    for header in &record.headers {
        match headers.iter_mut().find(|(key, _)| *key == header.0) {
            Some(first) => first.clone_from(header),
            None => headers.push(header.clone()),
        }
    }
    OwnedRecord { headers, ..record.clone() }
}

fn is_written_alike(records: &[Record], compression: Compression) {
    // Its writer has no log append time.
    let records: Vec<_> =
        records.iter().map(|one| Record { timestamp_type: TimestampType::Creation, ..one.clone() }).collect();
    let mut bytes = BytesMut::new();
    RecordBatchEncoder::encode(&mut bytes, &records, &RecordEncodeOptions { version: 2, compression })
        .unwrap_or_else(|error| panic!("kafka-protocol does not write what it read: {error:#}"));
    let ours = OwnedBatch::read_all(&bytes, &mut Budget::default())
        .unwrap_or_else(|error| panic!("we reject what kafka-protocol wrote: {error}: {}", codec::hex(&bytes)));
    let read: Vec<_> = ours.into_iter().flat_map(|batch| batch.records).collect();
    assert_eq!(read, records.iter().map(owned).collect::<Vec<_>>(), "we read other records than kafka-protocol wrote");
}

fn is_rejected_too(bytes: &[u8], why: &str) {
    // Nothing has checked the counts and sizes of such a batch, so it gets only small ones: see `differential`.
    let (header, records) = bytes.split_at(HEADER);
    let has_small_numbers = header[57..59] == [0, 0] && !records.windows(2).any(|two| two[0] & two[1] >= 0x80);
    let base = |at: usize| header[at..].first_chunk().map_or(0, |base| i64::from_be_bytes(*base));
    if matches!(header[22] & 7, 1..=4) || !has_small_numbers || !is_moderate(base(0)) || !is_moderate(base(27)) {
        return;
    }
    // kafka-clients rejects bytes after the last field of a record, or after the last record. kafka-protocol skips them.
    // With a count of 0, the consumer of kafka-clients skips them too. There we are stricter than both.
    if why.contains("left over") {
        return;
    }
    // This check is ours alone. A consumer goes on after LastOffsetDelta, so it would get such a record twice.
    if why.contains("LastOffsetDelta") {
        return;
    }
    if let Ok(records) = theirs(bytes) {
        panic!("kafka-protocol reads what we reject: {why}: {records:?}");
    }
}
