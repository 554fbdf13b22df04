//! The messages of the crate kafka-protocol, found in its source, with their values as JSON.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use adapter::{Codec, Json, Message, parse_tag, tag_json};
use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::{ApiKey, RequestHeader};
use kafka_protocol::protocol::{
    Decodable, Encodable, Message as Versioned, StrBytes, decode_request_header_from_buffer,
};
use serde_json::{Value, json};

#[path = "../../rust/adapter.rs"]
pub mod adapter;
pub mod batches;

impl<T: Decodable + Encodable> Codec for T {
    fn decoded(bytes: &mut Bytes, version: i16) -> Result<Self, String> {
        T::decode(bytes, version).map_err(|error| format!("{error:#}"))
    }
    fn encode_to(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String> {
        self.encode(bytes, version).map_err(|error| format!("{error:#}"))
    }
}

const fn versions<T: Versioned>() -> RangeInclusive<i16> {
    T::VERSIONS.min..=T::VERSIONS.max
}

/// Users read a header with `decode_request_header_from_buffer`, which derives the header version from the API key and
/// version. A header that is too short to hold both goes through it too.
fn read_request_header(bytes: &mut Bytes, version: i16) -> Result<Box<dyn Message>, String> {
    let number = |at: usize| Some(i16::from_be_bytes([*bytes.get(at)?, *bytes.get(at + 1)?]));
    let is_named = match (number(0), number(2)) {
        (Some(key), Some(of_api)) => {
            ApiKey::try_from(key).is_ok_and(|key| key.request_header_version(of_api) == version)
        }
        _ => true,
    };
    if !is_named {
        return Ok(Box::new(RequestHeader::decoded(bytes, version)?));
    }
    let header = decode_request_header_from_buffer(bytes).map_err(|error| format!("{error:#}"))?;
    Ok(Box::new(header))
}

impl Json for StrBytes {
    fn json(&self) -> Value {
        json!(self.as_str())
    }
    fn parse(value: &Value) -> Result<Self, String> {
        String::parse(value).map(StrBytes::from_string)
    }
}

/// Unknown tagged fields. The crate's tag numbers are signed.
impl Json for BTreeMap<i32, Bytes> {
    fn json(&self) -> Value {
        self.iter().map(|(tag, bytes)| tag_json(tag.cast_unsigned(), bytes)).collect()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let fields = value.as_array().into_iter().flatten().map(parse_tag);
        fields.map(|field| field.map(|(tag, bytes)| (tag.cast_signed(), bytes))).collect()
    }
}

macro_rules! newtypes {
    ($($name:ident)+) => {$(
        impl Json for kafka_protocol::messages::$name {
            fn json(&self) -> Value {
                self.0.json()
            }
            fn parse(value: &Value) -> Result<Self, String> {
                Ok(Self(Json::parse(value)?))
            }
        }
    )+};
}
use newtypes;
