//! Benchmarks reading and writing an uncompressed record batch with its checksum. Every reader verifies the checksum and
//! sums all records. Every writer starts from its own structs, which are built beforehand.

mod remote;

use bytes::{Bytes, BytesMut};
use kafka_conform_benches::batches::{self, Produced, SHAPES, Shape, sum};
use kafka_conform_benches::peers::Buffer;
use kafka_conform_benches::timing::{Bench, Group};
use kafka_protocol::records::{Compression, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions};
use krabka_protocol::DecodeBorrow;
use krabka_protocol::records::{RecordBatch, RecordBatchBorrowed, RecordBorrowed, validate_one_v2_batch};
use records::{Batch, Budget};
use remote::Remotes;
use std::hint::black_box;
use tansu_sans_io::record::{deflated, inflated};

#[inline(always)]
fn sum_of_krabka([offset, timestamp]: [i64; 2], record: &RecordBorrowed<'_>) -> i64 {
    let numbers = [offset + i64::from(record.offset_delta), timestamp + record.timestamp_delta];
    sum(numbers, [record.key, record.value], record.headers.iter().map(|header| (header.key.len(), header.value)))
}

fn read_krabka(bytes: &Bytes) -> i64 {
    let batch = RecordBatchBorrowed::decode_borrow(&mut &**bytes, 0).expect("a batch");
    let base = [batch.header().base_offset.get(), batch.header().base_timestamp.get()];
    batch.iter().map(|record| sum_of_krabka(base, &record.expect("a record"))).sum()
}

fn visit_krabka(bytes: &Bytes) -> i64 {
    let (batch, mut total) = (validate_one_v2_batch(bytes).expect("a batch"), 0);
    let base = [batch.header.base_offset.get(), batch.header.base_timestamp.get()];
    batch.validate_records_with(Default::default(), |record| total += sum_of_krabka(base, record)).expect("records");
    total
}

/// This way returns no headers, so it reads only the batches without them.
fn summarise_krabka(bytes: &Bytes) -> i64 {
    let (batch, mut total) = (validate_one_v2_batch(bytes).expect("a batch"), 0);
    let (offset, timestamp) = (batch.header.base_offset.get(), batch.header.base_timestamp.get());
    let visited = batch.validate_record_summaries_with(Default::default(), |record| {
        let numbers = [offset + i64::from(record.offset_delta), timestamp + record.timestamp_delta];
        total += sum(numbers, [record.key, record.value], std::iter::empty());
    });
    visited.map(|()| total).expect("records")
}

fn read_kafka_protocol(bytes: &Bytes) -> i64 {
    let records = RecordBatchDecoder::decode(&mut bytes.clone()).expect("a batch").records;
    let sums = records.iter().map(|record| {
        let headers = record.headers.iter().map(|(key, value)| (key.len(), value.as_deref()));
        sum([record.offset, record.timestamp], [record.key.as_deref(), record.value.as_deref()], headers)
    });
    sums.sum()
}

fn decode_tansu(bytes: &Bytes) -> inflated::Batch {
    deflated::Batch::try_from(bytes.clone()).and_then(inflated::Batch::try_from).expect("a batch")
}

fn read_tansu(bytes: &Bytes) -> i64 {
    let batch = decode_tansu(bytes);
    let sums = batch.records.iter().map(|record| {
        let numbers =
            [batch.base_offset + i64::from(record.offset_delta), batch.base_timestamp + record.timestamp_delta];
        let headers = record.headers.iter().map(|one| (one.key.as_ref().map_or(0, Bytes::len), one.value.as_deref()));
        sum(numbers, [record.key.as_deref(), record.value.as_deref()], headers)
    });
    sums.sum()
}

fn decode_kacrab(bytes: &Bytes) -> kacrab_protocol::record::RecordBatch {
    kacrab_protocol::record::RecordBatch::decode(&mut bytes.clone()).expect("a batch")
}

fn read_kacrab(bytes: &Bytes) -> i64 {
    let batch = decode_kacrab(bytes);
    let sums = batch.records.iter().map(|record| {
        let numbers =
            [batch.base_offset + i64::from(record.offset_delta), batch.first_timestamp + record.timestamp_delta];
        let headers = record.headers.iter().map(|one| (one.key.len(), one.value.as_deref()));
        sum(numbers, [record.key.as_deref(), record.value.as_deref()], headers)
    });
    sums.sum()
}

type Read = fn(&Bytes) -> i64;

fn read<'f>(group: &mut Group<'f>, shape: Shape, bytes: &'f Bytes, due: i64) {
    let mut readers: Vec<(&str, Read)> = vec![
        ("ours", |bytes| batches::read(bytes)),
        ("ours-two-passes", |bytes| batches::read_in_two_passes(bytes)),
        ("krabka", read_krabka),
        ("krabka-visitor", visit_krabka),
        ("kafka-protocol", read_kafka_protocol),
        ("tansu", read_tansu),
        ("kacrab", read_kacrab),
    ];
    if !shape.is_keyed {
        readers.push(("krabka-summaries", summarise_krabka));
    }
    for (name, read) in readers {
        assert_eq!(read(bytes), due, "{name}");
        group.add(name, move || read(black_box(bytes)));
    }
}

type Write<'f> = Box<dyn Fn(&mut Vec<u8>) + 'f>;

fn write<'f>(group: &mut Group<'f>, produced: &'f [Produced], bytes: &Bytes) {
    let mut into_buffer = |name, write: Write<'f>| {
        let mut out = Vec::new();
        write(&mut out);
        assert!(out == *bytes, "{name}");
        group.add_writer(name, write);
    };
    into_buffer("ours", Box::new(move |out| batches::write(black_box(produced), out)));
    let records = RecordBatchDecoder::decode(&mut bytes.clone()).expect("a batch").records;
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    let encode =
        move |out: &mut Vec<u8>| RecordBatchEncoder::encode(out, black_box(&records), &options).expect("a batch");
    into_buffer("kafka-protocol", Box::new(encode));

    let batch = decode_kacrab(bytes);
    let encode = move |out: &mut BytesMut| black_box(&batch).encode(out).expect("a batch");
    assert!(Buffer::written(&encode) == *bytes, "kacrab");
    Buffer::add(group, "kacrab", encode);

    // These two always write into a new buffer. Copying that into ours would only add time.
    let mut into_new = |name, write: Box<dyn Fn() -> Bytes>| {
        assert!(write() == bytes, "{name}");
        group.add(name, write);
    };
    let batch = RecordBatch::decode_batch(&mut bytes.clone()).expect("a batch");
    into_new("krabka", Box::new(move || black_box(&batch).encode_to_bytes().expect("a batch")));
    // tansu consumes its input. The keys and values are static, so cloning them copies only pointers.
    let batch = decode_tansu(bytes);
    into_new("tansu", Box::new(move || deflated::Batch::try_from(black_box(&batch).clone()).expect("a batch").into()));
}

fn main() {
    let (bench, remotes) = (Bench::from_arguments(), Remotes::default());
    for shape in SHAPES {
        let mut produced = batches::produced(shape);
        let encoded = &*batches::bytes(&produced).leak();
        let bytes = Bytes::from_static(encoded);
        let sums = produced.iter().map(|Produced { record, headers }| {
            let headers = headers.iter().map(|(key, value)| (key.len(), Some(*value)));
            sum([record.offset, record.timestamp], [record.key, record.value], headers)
        });
        let due = sums.sum();

        let mut group = bench.group(format!("record-batch/read/{}", shape.name));
        read(&mut group, shape, &bytes, due);
        remotes.join(&mut group, "read", &bytes, due);
        group.finish();

        // Copying is faster or slower by address, so our keys and values lie where those of the peers do.
        let batch = Box::leak(Box::new(Batch::read(encoded, &mut Budget::default()).expect("a batch")));
        for (Produced { record, .. }, read) in produced.iter_mut().zip(batch.records()) {
            (record.key, record.value) = (read.key, read.value);
        }
        let mut group = bench.group(format!("record-batch/write/{}", shape.name));
        write(&mut group, &produced, &bytes);
        remotes.join(&mut group, "write", &bytes, due);
        group.finish();
    }
}
