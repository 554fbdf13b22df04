//! Messages that own their data, each with a generated encoder and decoder.
//!
//! They suit a client or a server that speaks many versions. Encoding drops the fields that a version lacks, and decoding
//! leaves those at their defaults. Decoding accepts the same bytes as [`codec::decode()`]. It skips unknown tagged fields,
//! and replaces bytes that are not UTF-8. An element of one byte may need a few hundred in memory, so limit the size of
//! untrusted input, or call [`codec::count_nodes`] first.
//!
//! ```
//! use codec::{ApiVersion, ErrorCode};
//! use messages::owned::{HeartbeatResponse, Message};
//!
//! // The throttle time, and error 27.
//! let response = HeartbeatResponse::decode(ApiVersion(1), &[0, 0, 0, 0, 0, 27])?;
//! assert_eq!(response.error_code, ErrorCode::REBALANCE_IN_PROGRESS);
//! assert_eq!(response.encode(ApiVersion(0)), Ok(vec![0, 27]));
//! # Ok::<(), codec::DecodeErrorKind>(())
//! ```

mod fields;

use codec::wire::Reader;
use codec::{ApiKey, ApiVersion, DecodeErrorKind, EncodeErrorKind, ErrorCode};
use std::ops::RangeInclusive;

#[doc(hidden)]
pub use fields::{Form, Read, Tags, Wire, Wrote, no_tags, read_tags, skip_tags};

include!(concat!(env!("OUT_DIR"), "/owned.rs"));

/// A message of the protocol.
pub trait Message: Wire + Clone + Default + std::fmt::Debug + Send + 'static {
    /// The message's name in its definition.
    const NAME: &'static str;
    /// The valid versions.
    const VERSIONS: RangeInclusive<i16>;
    /// The first version with compact lengths and tagged fields.
    const FLEXIBLE_FROM: i16;

    /// Encodes the message without the fields that the version lacks.
    fn encode(&self, version: ApiVersion) -> Result<Vec<u8>, EncodeErrorKind> {
        if !Self::VERSIONS.contains(&version.0) {
            return Err(EncodeErrorKind::NoSuchVersion(version.0));
        }
        let mut out = Vec::new();
        self.write(&mut out, Form::new(version.0, Self::FLEXIBLE_FROM))?;
        Ok(out)
    }

    /// Decodes the message at the start of `bytes`, in a valid version.
    fn decode(version: ApiVersion, bytes: &[u8]) -> Result<Self, DecodeErrorKind> {
        Self::decode_from(version, &mut Reader::new(bytes))
    }

    /// Like [`Message::decode`], and moves the reader behind the message.
    fn decode_from(version: ApiVersion, from: &mut Reader<'_>) -> Result<Self, DecodeErrorKind> {
        let mut message = Self::default();
        message.read(from, Form::new(version.0, Self::FLEXIBLE_FROM))?;
        Ok(message)
    }

    /// Visits every error code, at any depth. The code of a struct comes before those of its parts.
    fn each_error_code(&mut self, visit: &mut dyn FnMut(&mut ErrorCode)) {
        self.error_codes(visit);
    }
}

/// The body of a request.
pub trait Request: Message {
    /// The API's key.
    const KEY: ApiKey;
    /// The API's name.
    const API: &'static str;
    /// The body of its response.
    type Response: Message;
}
