//! Shows the fault of the crate `krabka-protocol` in record batches, without the suite.

use bytes::Bytes;
use krabka_protocol::records::RecordsPayload;

/// A batch of one record in a snappy block without a framing, as librdkafka writes it.
const RAW: &str = "00000000000000000000004dffffffff02ddc3095a0002000000000000018bcfe568000000018bcfe56800ffffffffff\
    ffffffffffffffffff000000011f183c00000001306111013c62636465666768696a6b6c6d6e6f7000";

fn main() {
    let byte = |at| u8::from_str_radix(&RAW[at..at + 2], 16).expect("it is hex");
    let bytes: Bytes = (0..RAW.len()).step_by(2).map(byte).collect();
    println!("raw snappy: {:?}", RecordsPayload::from_fetch_bytes(bytes).map(drop).map_err(|error| error.to_string()));
}
