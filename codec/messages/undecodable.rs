//! Why a borrowed struct cannot be decoded.

use codec::DecodeErrorKind;
use std::fmt;

/// Why [`Decode`](crate::Decode) failed. [`codec::decode()`] also finds the path of the field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecodable {
    /// The message does not have this version.
    NoSuchVersion(i16),
    /// The bytes at this offset are invalid.
    Invalid(usize, DecodeErrorKind),
    /// The string whose content starts at this offset is not UTF-8.
    NotUtf8(usize),
}

impl fmt::Display for Undecodable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Undecodable::NoSuchVersion(version) => write!(formatter, "the message has no version {version}"),
            Undecodable::Invalid(offset, kind) => write!(formatter, "at offset {offset}: {kind}"),
            Undecodable::NotUtf8(offset) => write!(formatter, "at offset {offset}: the string is not UTF-8"),
        }
    }
}

impl std::error::Error for Undecodable {}
