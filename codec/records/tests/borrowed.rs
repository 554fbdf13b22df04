//! The borrowed writer and the iterator over batches.

use records::{BatchHeader, BatchWriter, Batches, Budget, Codec, NewRecord, ReadError};

fn batch(header: BatchHeader, offsets: &[i64]) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let mut writer = BatchWriter::new(&mut bytes, header);
    offsets
        .iter()
        .for_each(|&offset| writer.push(NewRecord { offset, timestamp: 100 - offset, key: None, value: None }));
    writer.finish().map(|()| bytes)
}

#[test]
fn batches_with_magic_2_are_read_as_kafka_clients_reads_them() {
    let lines = include_str!("kafka-clients.txt").lines().map(|line| line.split(' ').collect::<Vec<_>>());
    let lines: Vec<_> = lines.filter(|words| &words[1][32..34] == "02").collect();
    assert!(lines.len() > 40);
    for words in lines {
        let (bytes, mut ours) = (codec::parse_hex(words[1]).unwrap(), Vec::new());
        let read = Batches::new(&bytes, &mut Budget::default()).each_record(|_, record| {
            let value = String::from_utf8_lossy(record.value.unwrap());
            ours.push(format!("{}:{}:{value}", record.offset, record.timestamp));
        });
        assert_eq!(if read.is_ok() { ours } else { vec!["rejected".to_owned()] }, words[2..], "{}", words[0]);
        assert_eq!(Batches::new(&bytes, &mut Budget::default()).find_map(Result::err), read.err());
    }
}

#[test]
fn a_batch_is_written_as_the_protocol_guide_lays_it_out() {
    let header = BatchHeader {
        base_offset: 5,
        partition_leader_epoch: 3,
        is_transactional: true,
        producer_id: 9,
        producer_epoch: 2,
        base_sequence: 4,
        ..BatchHeader::default()
    };
    let mut bytes = vec![0xee];
    let mut writer = BatchWriter::new(&mut bytes, header);
    writer.push(NewRecord { offset: 5, timestamp: 256, key: None, value: Some(b"") });
    let headers = [(&b"h"[..], None), (b"", Some(&b"v"[..]))];
    writer.push_with_headers(NewRecord { offset: 69, timestamp: 255, key: Some(b"k"), value: None }, headers);
    assert_eq!(writer.size(), 83);
    writer.finish().unwrap();
    let covered = "0010 00000040 0000000000000100 0000000000000100 0000000000000009 0002 00000004 00000002 \
        0c 00 00 00 01 00 00 \
        1c 00 01 8001 026b 01 04 0268 01 00 0276";
    let covered = codec::parse_hex(&covered.replace(' ', "")).unwrap();
    // The bitwise algorithm of RFC 3720.
    let shift = |crc: u32, _| crc >> 1 ^ ((crc & 1) * 0x82f6_3b78);
    let crc = !covered.iter().fold(!0, |crc, &byte| (0..8).fold(crc ^ u32::from(byte), shift));
    assert_eq!(codec::hex(&bytes), format!("ee0000000000000005000000470000000302{crc:08x}{}", codec::hex(&covered)));
}

#[test]
fn varints_of_every_size_come_back() {
    let text = vec![7; (1 << 20) + 1];
    for codec in [Codec::None, Codec::Snappy] {
        let numbers = (0..63).flat_map(|bit| [(1_i64 << bit) - 1, 1 << bit, -(1 << bit), -(1 << bit) - 1]);
        let records: Vec<NewRecord<'_>> = (numbers.chain([i64::MIN, i64::MAX]))
            .map(|timestamp| {
                let text = usize::try_from(timestamp).ok().and_then(|size| text.get(..size));
                NewRecord { offset: i32::try_from(timestamp).unwrap_or(0).into(), timestamp, key: text, value: text }
            })
            .collect();
        let mut bytes = Vec::new();
        let mut writer = BatchWriter::new(&mut bytes, BatchHeader { codec, ..BatchHeader::default() });
        records.iter().for_each(|record| writer.push_with_headers(*record, record.key.map(|key| (key, record.value))));
        writer.finish().unwrap();
        let mut due = records.iter();
        let read = Batches::new(&bytes, &mut Budget::default()).each_record(|batch, read| {
            let due = due.next().unwrap();
            assert!(
                NewRecord { offset: read.offset, timestamp: read.timestamp, key: read.key, value: read.value } == *due
            );
            assert!(read.headers().eq(due.key.map(|key| (key, due.value))));
            assert_eq!((batch.codec, batch.max_timestamp), (codec, i64::MAX));
        });
        assert_eq!((read, due.len()), (Ok(()), 0));
    }
}

#[test]
fn a_batch_that_is_not_finished_leaves_the_buffer_as_it_was() {
    let mut bytes = vec![1, 2, 3];
    BatchWriter::new(&mut bytes, BatchHeader::default()).push(NewRecord::default());
    for offset in [-1, 1 << 31] {
        let mut writer = BatchWriter::new(&mut bytes, BatchHeader::default());
        writer.push(NewRecord { offset, ..NewRecord::default() });
        assert_eq!(writer.finish(), Err(format!("a batch with base offset 0 cannot end at offset {offset}")));
    }
    assert_eq!(bytes, [1, 2, 3]);
}

#[test]
fn the_iterator_ends_at_a_cut_batch_and_after_an_error() {
    let (empty, two) = (batch(BatchHeader::default(), &[]).unwrap(), batch(BatchHeader::default(), &[0, 3]).unwrap());
    let read = |last: &[u8]| {
        let (bytes, mut left) = ([&empty, &two, last].concat(), Budget::default());
        let mut batches = Batches::new(&bytes, &mut left);
        let mut read: Vec<_> = batches.by_ref().map(|one| one.map(|one| (one.count, one.max_timestamp))).collect();
        assert_eq!(batches.rest(), last);
        assert!(read.drain(..2).eq([Ok((0, -1)), Ok((2, 100))]));
        read
    };
    (0..two.len()).for_each(|size| assert_eq!(read(&two[..size]), []));
    for (at, what) in [(8, "batch 2 has length -"), (16, "magic"), (30, "batch 2: its CRC")] {
        let mut last = two.repeat(2);
        last[at] ^= 0x80;
        assert!(matches!(&read(&last)[..], [Err(ReadError::Malformed(said))] if said.contains(what)), "{what}");
    }
}
