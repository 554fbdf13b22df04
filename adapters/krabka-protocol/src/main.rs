//! Speaks the adapter protocol for the crate krabka-protocol, by its owned messages.

use adapter::{Codec, Json, parse_tag, tag_json};
use bytes::{Bytes, BytesMut};
use krabka_protocol::primitives::uuid::Uuid;
use krabka_protocol::records::RecordsPayload;
use krabka_protocol::{Decode, Encode, UnknownTaggedField, UnknownTaggedFields};
use serde_json::Value;

#[path = "../../rust/adapter.rs"]
mod adapter;
mod batches;

impl<T: Encode + for<'b> Decode<'b>> Codec for T {
    fn decoded(bytes: &mut Bytes, version: i16) -> Result<Self, String> {
        T::decode(bytes, version).map_err(|error| error.to_string())
    }
    fn encode_to(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String> {
        self.encode(bytes, version).map_err(|error| error.to_string())
    }
}

impl Json for Uuid {
    fn json(&self) -> Value {
        self.0.json()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        Json::parse(value).map(Self)
    }
}

impl Json for RecordsPayload {
    fn json(&self) -> Value {
        let mut bytes = BytesMut::new();
        self.encode_to(&mut bytes).expect("records that were read can be written");
        bytes.freeze().json()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        Bytes::parse(value).map(RecordsPayload::Raw)
    }
}

impl Json for UnknownTaggedFields {
    fn json(&self) -> Value {
        self.0.iter().map(|field| tag_json(field.tag, &field.bytes)).collect()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let fields = value.as_array().into_iter().flatten().map(parse_tag);
        fields
            .map(|field| field.map(|(tag, bytes)| UnknownTaggedField { tag, bytes }))
            .collect::<Result<_, _>>()
            .map(Self)
    }
}

fn main() -> std::process::ExitCode {
    adapter::run("krabka-protocol", Some(&batches::BATCHES))
}
