//! Kafka messages as Rust structs, generated from the definitions at build time. A new API needs only a definition.
//!
//! A struct has the fields of all versions, with snake_case names and the definition's defaults. Strings and bytes are
//! borrowed. The structs cannot store unknown tagged fields; use [`codec::Value`] or [`codec::Tree`] to keep them.
//!
//! [`Message::encode_into`] is compiled for each message and is the fastest way to encode. It produces the same bytes
//! as [`codec::encode()`] and fails for the same values. [`Decode::decode`] is the fastest way to read a struct.
//!
//! [`owned`] has structs that own their data and decode themselves, for clients and servers.
//!
//! Each message has its own module, which also contains its nested structs, named as in the definition.
//!
//! Add this to `Cargo.toml`, with the paths to your checkout:
//!
//! ```toml
//! codec = { path = "kafka-conform/codec", package = "kafka-conform-codec" }
//! messages = { path = "kafka-conform/codec/messages", package = "kafka-conform-messages", features = ["all"] }
//! ```
//!
//! Without the feature `all`, only the APIs listed in `generate.rs` are included, which compiles much faster.
//!
//! ```
//! use codec::ApiVersion;
//! use messages::{Decode, Message};
//! use messages::describe_configs_request::{DescribeConfigsRequest, DescribeConfigsResource};
//!
//! let topic = DescribeConfigsResource { resource_type: 2, resource_name: "t1", ..Default::default() };
//! let request = DescribeConfigsRequest { resources: vec![topic], include_synonyms: true, ..Default::default() };
//! let bytes = request.encode(ApiVersion(4))?;
//! // One resource: type 2, "t1", no keys; synonyms, no documentation.
//! assert_eq!(bytes, [2, 2, 3, b't', b'1', 1, 0, 1, 0, 0]);
//! assert_eq!(DescribeConfigsRequest::decode(ApiVersion(4), &bytes)?, request);
//!
//! // The interpreter also reports anomalies and unknown tagged fields.
//! let layout = DescribeConfigsRequest::layout(ApiVersion(4))?;
//! let decoded = codec::decode(&layout, &bytes)?;
//! assert_eq!(codec::deserialize::<DescribeConfigsRequest>(decoded.view())?, request);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

use codec::wire::{Writer, Written};
use codec::{ApiKey, ApiVersion, EncodeError, EncodeErrorKind, Layout, MessageSpec, SpecError, Unwinding};
use std::ops::RangeInclusive;
use std::sync::Arc;

mod decode;
mod input;
pub mod owned;
mod undecodable;

pub use decode::Decode;
#[doc(hidden)]
pub use input::Input;
pub use undecodable::Undecodable;

include!(concat!(env!("OUT_DIR"), "/messages.rs"));

/// A message of the protocol.
pub trait Message {
    /// The message's name in its definition.
    const NAME: &'static str;
    /// The text of the definition.
    const DEFINITION: &'static str;
    /// The API key, or `None` for headers.
    const API_KEY: Option<ApiKey>;
    /// The valid versions.
    const VERSIONS: RangeInclusive<i16>;

    /// Builds the layout for decoding a version. Each call builds it again, so keep the result.
    fn layout(version: ApiVersion) -> Result<Layout, SpecError> {
        Layout::new(&Arc::new(MessageSpec::parse(Self::DEFINITION)?), version)
    }

    /// Writes the message at offset `at`. `version` must be valid.
    fn write(&self, out: &mut Writer, at: usize, version: i16) -> Written;

    /// Encodes the message.
    fn encode(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeError> {
        let mut out = Vec::new();
        self.encode_into(version, &mut out)?;
        Ok(out)
    }

    /// Appends the encoded message to `out`. On error, `out` is unchanged.
    ///
    /// A field that the version lacks is dropped if it is ignorable or has its default value.
    fn encode_into(&self, version: ApiVersion, out: &mut Vec<u8>) -> Result<(), EncodeError> {
        let before = out.len();
        let mut writer = Writer::new(std::mem::take(out));
        let written = match Self::VERSIONS.contains(&version.0) {
            true => self.write(&mut writer, before, version.0),
            false => Err(EncodeErrorKind::NoSuchVersion(version.0).into()),
        };
        *out = writer.into_bytes(*written.as_ref().unwrap_or(&before));
        written.map(|_| ()).map_err(Unwinding::into_error)
    }
}

/// Writes the elements of an array. Used by generated code.
#[doc(hidden)]
#[inline(always)]
pub fn elements<T>(
    out: &mut Writer,
    mut at: usize,
    elements: &[T],
    write: impl Fn(&mut Writer, usize, &T) -> Written,
) -> Written {
    let mut rest = elements.iter();
    while let Some(element) = rest.next() {
        // Only an error needs the index, so the loop counts nothing.
        at = write(out, at, element).map_err(|error| error.in_element(elements.len() - rest.len() - 1))?;
    }
    Ok(at)
}

/// Writes the payload of a tagged field to a new buffer. Used by generated code.
#[doc(hidden)]
pub fn payload(write: impl FnOnce(&mut Writer, usize) -> Written) -> Result<Vec<u8>, Unwinding> {
    let mut out = Writer::default();
    let end = write(&mut out, 0)?;
    Ok(out.into_bytes(end))
}
