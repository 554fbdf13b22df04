//! Speaks the adapter protocol for the crate odradek-protocol.

use adapter::{Json, parse_tag, tag_json};
use odradek_protocol::Message;
use odradek_protocol::header::{request_header_version, response_header_version};
use odradek_protocol::wire::RawTaggedField;
use serde_json::Value;

#[path = "../../rust/adapter.rs"]
mod adapter;

/// The crate's headers have these methods too, but not through a trait.
macro_rules! codecs {
    ($($message:path)+) => {$(
        impl Codec for $message {
            fn decoded(bytes: &mut Bytes, version: i16) -> Result<Self, String> {
                Self::decode(bytes, version).map_err(|error| error.to_string())
            }
            fn encode_to(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String> {
                self.encode(bytes, version).map_err(|error| error.to_string())
            }
        }
    )+};
}
use codecs;

fn header<T: Message, const IS_REQUEST: bool>(version: i16) -> i16 {
    let header_version = if IS_REQUEST { request_header_version } else { response_header_version };
    header_version(T::API_KEY, version).expect("it has this message")
}

impl Json for RawTaggedField {
    fn json(&self) -> Value {
        tag_json(self.tag, &self.data)
    }
    fn parse(value: &Value) -> Result<Self, String> {
        parse_tag(value).map(|(tag, data)| RawTaggedField { tag, data })
    }
}

fn main() -> std::process::ExitCode {
    adapter::run("odradek-protocol", None)
}
