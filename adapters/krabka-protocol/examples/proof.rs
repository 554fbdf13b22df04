//! Reproduces a fault of the crate krabka-protocol without the suite. It writes a null topic name in
//! DeleteTopicsResponse version 3, although null is allowed only from version 6.

use bytes::BytesMut;
use krabka_protocol::Encode;
use krabka_protocol::owned::delete_topics_response::{DeletableTopicResult, DeleteTopicsResponse};

fn main() {
    let topic = DeletableTopicResult { name: None, ..DeletableTopicResult::default() };
    let response = DeleteTopicsResponse { responses: vec![topic], ..DeleteTopicsResponse::default() };
    let mut bytes = BytesMut::new();
    match response.encode(&mut bytes, 3) {
        // After the throttle time and the count.
        Ok(()) => println!("version 3 has no null name, and wrote {:02x} {:02x}", bytes[8], bytes[9]),
        Err(error) => println!("rejected: {error}"),
    }
}
