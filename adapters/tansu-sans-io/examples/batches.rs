//! Shows the faults of the crate `tansu-sans-io` in record batches, without the suite.

use bytes::Bytes;
use tansu_sans_io::record::{Record, deflated, inflated};

/// A batch of one record in a snappy stream of two blocks. Java starts a new block after 32 KiB.
const BLOCKS: &str = "000000000000000000000055ffffffff028b24bcc10002000000000000018bcfe568000000018bcfe56800ffffffffff\
    ffffffffffffffffff0000000182534e4150505900000000010000000100000006040c0e00000000000006040c010276\
    00";

fn main() {
    let byte = |at| u8::from_str_radix(&BLOCKS[at..at + 2], 16).expect("it is hex");
    let bytes: Bytes = (0..BLOCKS.len()).step_by(2).map(byte).collect();
    let read = deflated::Batch::try_from(bytes).and_then(inflated::Batch::try_from);
    println!("two snappy blocks are read: {}", read.is_ok());

    let lz4 = inflated::Batch::builder().attributes(3).record(Record::builder()).build();
    let frame = lz4.and_then(deflated::Batch::try_from).expect("the batch is valid").record_data;
    // Kafka rejects a frame without bit 5 of its flags: "Dependent block stream is unsupported".
    println!("lz4 blocks are independent: {}", frame[4] & 0x20 != 0);
}
