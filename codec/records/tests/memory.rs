//! The borrowed reader and writer allocate nothing per record.

use allocation_counter::measure;
use records::{Batch, BatchHeader, BatchWriter, Batches, Budget, Codec, NewRecord, Record};

const TEXT: [u8; 300] = [b'x'; 300];

/// Writes records with and without keys and headers. Some timestamps are too far apart for the reader's fast path.
fn write(out: &mut Vec<u8>, codec: Codec, count: usize) {
    let mut writer = BatchWriter::new(out, BatchHeader { codec, ..BatchHeader::default() });
    for (offset, number) in (0..).zip(0..count) {
        let (key, value) = ((number % 2 == 0).then_some(&TEXT[..8]), Some(&TEXT[..number % 300]));
        let record = NewRecord { offset, timestamp: offset << (number % 40), key, value };
        writer.push_with_headers(record, std::iter::repeat_n((&TEXT[..3], value), number % 3));
    }
    writer.finish().unwrap();
}

/// Reads in both ways, and returns the number of records and headers that each found.
fn read(bytes: &[u8]) -> [usize; 2] {
    let (count, mut in_one_pass) = (|record: Record<'_>| 1 + record.headers().count(), 0);
    Batches::new(bytes, &mut Budget::default()).each_record(|_, record| in_one_pass += count(record)).unwrap();
    let of = |batch: Batch<'_>| batch.records().map(count).sum::<usize>();
    [in_one_pass, Batches::new(bytes, &mut Budget::default()).map(|batch| of(batch.unwrap())).sum()]
}

#[test]
fn uncompressed_batches_are_written_and_read_without_allocating() {
    let mut bytes = Vec::with_capacity(4 << 20);
    let written = measure(|| (0..3).for_each(|_| write(&mut bytes, Codec::None, 3_000)));
    let read = measure(|| assert_eq!(read(&bytes), [3 * 6_000; 2]));
    assert_eq!((written.count_total, read.count_total), (0, 0));
}

#[test]
fn compression_allocates_for_blocks_and_not_for_records() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4] {
        let mut bytes = Vec::new();
        let written = measure(|| write(&mut bytes, codec, 3_000));
        let read = measure(|| assert_eq!(read(&bytes), [6_000; 2]));
        assert!(written.count_total < 100 && read.count_total < 100, "{codec:?}: {written:?} {read:?}");
    }
}
