//! Shows faults of the crate `kafka-protocol` without the suite.
//!
//! `plain` and `compact`: a tiny MetadataRequest claims two billion topics. The crate trusts the count without checking
//! the remaining bytes, and the process aborts. Publicly reported: kafka-protocol-rs/kafka-protocol-rs#152. `null`: the
//! crate writes a null topic name in DeleteTopicsResponse version 3, although null is allowed only from version 6.
//! `header` is the proof of another known deviation.
//!
//! Run `cargo run --release --locked --example proof null` in this folder. Run `plain` and `compact` under `ulimit -v
//! 4194304`, so that they do not depend on memory overcommit.

use kafka_protocol::messages::delete_topics_response::DeletableTopicResult;
use kafka_protocol::messages::{DeleteTopicsResponse, MetadataRequest};
use kafka_protocol::protocol::{Decodable, Encodable, decode_request_header_from_buffer};

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some("null") => null_name(),
        Some("header") => {
            println!("{:?}", decode_request_header_from_buffer(&mut bytes::Bytes::from_static(&[0])).is_err())
        }
        // The plain count of version 1, and the compact one of version 9, which is read elsewhere.
        Some("compact") => count(&[0xff, 0xff, 0xff, 0xff, 0x07], 9),
        _ => count(&[0x7f, 0xff, 0xff, 0xff], 1),
    }
}

fn count(mut bytes: &[u8], version: i16) {
    let decoded = MetadataRequest::decode(&mut bytes, version);
    println!("{:?}", decoded.map(|_| "taken").map_err(|error| error.to_string()));
}

fn null_name() {
    let topic = DeletableTopicResult::default().with_name(None);
    let response = DeleteTopicsResponse::default().with_responses(vec![topic]);
    let mut out = Vec::new();
    match response.encode(&mut out, 3) {
        // After the throttle time and the count.
        Ok(()) => println!("version 3 has no null name, and wrote {:02x} {:02x}", out[8], out[9]),
        Err(error) => println!("rejected: {error}"),
    }
}
