//! Uncompressed record batches, as records and as bytes.

use crate::push_uvarint;
use records::{BatchHeader, BatchWriter, Batches, Budget, NewRecord, Record};

/// A batch that is measured.
#[derive(Clone, Copy)]
pub struct Shape {
    /// The name in the results.
    pub name: &'static str,
    /// The number of records.
    pub count: usize,
    /// The size of each value.
    pub size: usize,
    /// Whether each record has a key of 16 bytes and the `HEADERS`.
    pub is_keyed: bool,
}

/// All shapes.
pub const SHAPES: [Shape; 4] = [
    Shape { name: "10B", count: 1_000, size: 10, is_keyed: false },
    Shape { name: "100B", count: 1_000, size: 100, is_keyed: false },
    Shape { name: "100B-key-headers", count: 1_000, size: 100, is_keyed: true },
    Shape { name: "10kB", count: 10, size: 10_000, is_keyed: false },
];

const HEADERS: [(&str, &[u8]); 2] = [("content-type", b"application/json"), ("trace", b"0af7651916cd43dd")];

/// The timestamp of the first record.
pub const TIMESTAMP: i64 = 1_700_000_000_000;

/// What a producer is given.
pub struct Produced {
    /// The record without its headers.
    pub record: NewRecord<'static>,
    /// The key and the value of each header.
    pub headers: &'static [(&'static str, &'static [u8])],
}

/// Returns records from offset 0, ten in each millisecond.
pub fn produced(shape: Shape) -> Vec<Produced> {
    let text = |number: usize, size| -> &[u8] { Vec::from_iter((number..number + size).map(|byte| byte as u8)).leak() };
    let one = |number: usize| {
        let (offset, key) = (number as i64, shape.is_keyed.then(|| text(number * 7, 16)));
        let record =
            NewRecord { offset, timestamp: TIMESTAMP + offset / 10, key, value: Some(text(number, shape.size)) };
        Produced { record, headers: if shape.is_keyed { &HEADERS } else { &[] } }
    };
    (0..shape.count).map(one).collect()
}

/// Encodes the batch by hand, following the protocol guide. It has no producer and no leader epoch.
pub fn bytes(produced: &[Produced]) -> Vec<u8> {
    let number = |out: &mut Vec<u8>, number: i64| {
        push_uvarint(out, if number < 0 { -2 * number - 1 } else { 2 * number } as u32)
    };
    let text = |out: &mut Vec<u8>, text: Option<&[u8]>| {
        number(out, text.map_or(-1, |text| text.len() as i64));
        out.extend(text.unwrap_or_default());
    };
    let (count, last) = (produced.len() as i32, produced.last().expect("a record").record.timestamp);
    let times = [TIMESTAMP, last].map(i64::to_be_bytes).concat();
    let mut covered = [&[0; 2][..], &(count - 1).to_be_bytes(), &times, &[0xff; 14], &count.to_be_bytes()].concat();
    for Produced { record, headers } in produced {
        let mut body = vec![0];
        number(&mut body, record.timestamp - TIMESTAMP);
        number(&mut body, record.offset);
        [record.key, record.value].into_iter().for_each(|one| text(&mut body, one));
        number(&mut body, headers.len() as i64);
        headers.iter().flat_map(|(key, value)| [key.as_bytes(), value]).for_each(|one| text(&mut body, Some(one)));
        text(&mut covered, Some(&body));
    }
    let shift = |crc: u32, _| crc >> 1 ^ ((crc & 1) * 0x82f6_3b78);
    let crc = !covered.iter().fold(!0, |crc, &byte| (0..8).fold(crc ^ u32::from(byte), shift));
    [&[0; 8][..], &(covered.len() as u32 + 9).to_be_bytes(), &[0xff; 4], &[2], &crc.to_be_bytes(), &covered].concat()
}

/// What every reader computes from a record: its offset and timestamp, plus the `weight` of its key, its value and the
/// values of its headers, plus the lengths of its headers' keys.
#[inline(always)]
pub fn sum<'h>(
    [offset, timestamp]: [i64; 2],
    [key, value]: [Option<&[u8]>; 2],
    headers: impl Iterator<Item = (usize, Option<&'h [u8]>)>,
) -> i64 {
    headers.fold(offset + timestamp + weight(key) + weight(value), |sum, (key, value)| sum + key as i64 + weight(value))
}

/// The length plus the first byte, so that a reader must find the bytes.
#[inline(always)]
fn weight(text: Option<&[u8]>) -> i64 {
    text.and_then(|text| Some(text.len() as i64 + i64::from(*text.first()?))).unwrap_or(0)
}

#[inline(always)]
fn sum_of(record: Record<'_>) -> i64 {
    let headers = record.headers().map(|(key, value)| (key.len(), value));
    sum([record.offset, record.timestamp], [record.key, record.value], headers)
}

/// Verifies and sums the records in one pass.
pub fn read(bytes: &[u8]) -> i64 {
    let mut total = 0;
    Batches::new(bytes, &mut Budget::default()).each_record(|_, record| total += sum_of(record)).expect("a batch");
    total
}

/// Verifies a whole batch before it sums the records.
pub fn read_in_two_passes(bytes: &[u8]) -> i64 {
    let mut left = Budget::default();
    Batches::new(bytes, &mut left).map(|batch| batch.expect("a batch").records().map(sum_of).sum::<i64>()).sum()
}

/// Appends the batch with our writer.
pub fn write(produced: &[Produced], out: &mut Vec<u8>) {
    let mut writer = BatchWriter::new(out, BatchHeader::default());
    for Produced { record, headers } in produced {
        writer.push_with_headers(*record, headers.iter().map(|(key, value)| (key.as_bytes(), Some(*value))));
    }
    writer.finish().expect("a batch");
}
