//! Decodes the borrowed structs.

use super::{Input, Message, Undecodable};
use codec::ApiVersion;

/// A message with a compiled decoder. Its strings and bytes borrow from the input.
///
/// It accepts the same bytes as [`codec::decode()`] followed by [`codec::deserialize`], and returns the same value. So it
/// rejects a string that is not UTF-8, which is only an anomaly in a tree. It reports no anomalies. An element of one
/// byte may need a few hundred in memory, so limit the size of untrusted input.
pub trait Decode<'a>: Message + Sized {
    /// Reads the message in a valid version. Used by generated code.
    #[doc(hidden)]
    fn read(from: &mut Input<'a>, version: i16) -> Option<Self>;

    /// Decodes the message at the start of `bytes`, and ignores any bytes after it.
    fn decode(version: ApiVersion, bytes: &'a [u8]) -> Result<Self, Undecodable> {
        Self::decode_prefix(version, bytes).map(|(message, _)| message)
    }

    /// Like [`Decode::decode`], and also returns the bytes after the message. Use this for headers.
    fn decode_prefix(version: ApiVersion, bytes: &'a [u8]) -> Result<(Self, &'a [u8]), Undecodable> {
        if !Self::VERSIONS.contains(&version.0) {
            return Err(Undecodable::NoSuchVersion(version.0));
        }
        let mut from = Input::new(bytes);
        match Self::read(&mut from, version.0) {
            Some(message) => Ok((message, from.rest())),
            None => Err(from.error()),
        }
    }
}
