//! Shows the faults of the crate `kafka-protocol` in record batches, without the suite.

use bytes::Bytes;
use kafka_protocol::records::{Compression, Record, RecordBatchDecoder, RecordBatchEncoder, RecordEncodeOptions};

/// A batch that was created at 1000, and that the broker stamped with the log append time 2000.
const APPENDED: &str = "000000000000000000000039ffffffff02b35221f300080000000000000000000003e800000000000007d0\
                        ffffffffffffffffffffffffffff000000010e00000001027600";
/// A record with two headers whose key is "h".
const TWICE: &str = "000000000000000000000041ffffffff0235d046100000000000000000018bcfe568000000018bcfe56800ffffffffff\
    ffffffffffffffffff000000011e000000010276040268023102680232";

fn first(hex: &str) -> Record {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).expect("it is hex");
    let mut bytes: Bytes = (0..hex.len()).step_by(2).map(byte).collect();
    RecordBatchDecoder::decode(&mut bytes).expect("the batch is valid").records.remove(0)
}

fn main() {
    println!("2 headers are read as {}", first(TWICE).headers.len());
    let record = first(APPENDED);
    println!("the log append time 2000 is read as {}", record.timestamp);
    let mut bytes = bytes::BytesMut::new();
    let options = RecordEncodeOptions { version: 2, compression: Compression::None };
    RecordBatchEncoder::encode(&mut bytes, [&record], &options).expect("the record is valid");
    println!("{:?} is written with the attributes {}", record.timestamp_type, bytes[22]);
}
