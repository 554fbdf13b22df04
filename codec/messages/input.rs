//! Reads each type of field for the generated decoders.
//!
//! No call that remains after inlining takes an [`Input`], so its offset stays in a register.
#![allow(missing_docs, reason = "only the generated code uses these items")]

use super::Undecodable;
use codec::DecodeErrorKind;
use codec::wire::{Reader, Texts};
use std::hint::cold_path;

/// The bytes of a message, and the offset of the next field. A method that returns `None` has stored the error.
pub struct Input<'a> {
    /// Inside a tagged field, these end where that field ends.
    bytes: &'a [u8],
    at: usize,
    texts: Texts<'a>,
    error: Undecodable,
}

impl<'a> Input<'a> {
    #[inline(always)]
    pub(crate) fn new(bytes: &'a [u8]) -> Input<'a> {
        Input { bytes, at: 0, texts: Texts::new(bytes), error: Undecodable::NotUtf8(0) }
    }

    #[inline(always)]
    pub(crate) fn rest(&self) -> &'a [u8] {
        self.bytes.get(self.at..).unwrap_or_default()
    }

    #[inline(always)]
    pub(crate) fn error(&self) -> Undecodable {
        self.error
    }

    #[inline(always)]
    fn fail<T>(&mut self, at: usize, kind: DecodeErrorKind) -> Option<T> {
        cold_path();
        self.error = Undecodable::Invalid(at, kind);
        None
    }

    #[inline(always)]
    pub fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let Some(bytes) = self.bytes.get(self.at..self.at + N) else {
            return self.fail(self.at, DecodeErrorKind::Truncated { needed: N, left: self.rest().len() });
        };
        self.at += N;
        bytes.first_chunk().copied()
    }

    #[inline(always)]
    fn uvarint(&mut self) -> Option<u32> {
        if let Some(&byte @ ..0x80) = self.bytes.get(self.at) {
            self.at += 1;
            return Some(byte.into());
        }
        match long_uvarint(self.bytes, self.at) {
            Ok((value, end)) => {
                self.at = end;
                Some(value)
            }
            Err(kind) => self.fail(self.at, kind),
        }
    }

    /// Reads a length or count, which has `SIZE` bytes unless it is compact. It is at most the number of bytes left.
    #[inline(always)]
    fn length<const COMPACT: bool, const SIZE: usize>(&mut self, is_count: bool) -> Option<usize> {
        let start = self.at;
        let length = match SIZE {
            _ if COMPACT => i64::from(self.uvarint()?) - 1,
            2 => i16::from_be_bytes(self.array()?).into(),
            _ => i32::from_be_bytes(self.array()?).into(),
        };
        let (claimed, left) = (length.cast_unsigned(), self.bytes.len() - self.at);
        if claimed <= left as u64 {
            return Some(claimed as usize);
        }
        let kind = match length {
            -1 => DecodeErrorKind::NullNotAllowed,
            ..0 => DecodeErrorKind::NegativeLength(length as i32),
            _ if is_count => DecodeErrorKind::CountExceedsInput { claimed, left },
            _ => DecodeErrorKind::LengthExceedsInput { claimed, left },
        };
        self.fail(start, kind)
    }

    /// Moves past the length of a string, bytes or array if it means null. Any negative length does.
    #[inline(always)]
    pub fn null<const COMPACT: bool, const SIZE: usize>(&mut self) -> bool {
        let end = match self.bytes.get(self.at) {
            Some(0) if COMPACT => self.at + 1,
            // Zero with redundant bytes.
            Some(0x80) if COMPACT => match long_uvarint(self.bytes, self.at) {
                Ok((0, end)) => end,
                _ => return false,
            },
            Some(0x80..) if !COMPACT && self.at + SIZE <= self.bytes.len() => self.at + SIZE,
            _ => return false,
        };
        self.at = end;
        true
    }

    /// Reads the marker of a nullable struct (KIP-893), and returns whether it means null.
    #[inline(always)]
    pub fn null_struct<const TAGGED: bool>(&mut self) -> Option<bool> {
        Some(if TAGGED { self.uvarint()? == 0 } else { self.array()? == [0xff] })
    }

    #[inline(always)]
    pub fn text<const COMPACT: bool>(&mut self) -> Option<&'a str> {
        let (length, from) = (self.length::<COMPACT, 2>(false)?, self.at);
        self.at += length;
        let text = self.texts.get(from, self.at);
        if text.is_none() {
            self.error = Undecodable::NotUtf8(from);
        }
        text
    }

    #[inline(always)]
    pub fn octets<const COMPACT: bool>(&mut self) -> Option<&'a [u8]> {
        let (length, from) = (self.length::<COMPACT, 4>(false)?, self.at);
        self.at += length;
        self.bytes.get(from..self.at)
    }

    /// Reads an array. No element is empty, because the definitions do not allow it.
    #[inline(always)]
    pub fn elements<const COMPACT: bool, T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        // The count is untrusted, so it reserves at most this many bytes.
        const RESERVED: usize = 1 << 16;
        let count = self.length::<COMPACT, 4>(true)?;
        let mut elements = Vec::with_capacity(count.min(RESERVED / size_of::<T>().max(1)));
        for _ in 0..count {
            elements.push(read(self)?);
        }
        Some(elements)
    }

    /// Reads a tag section, and passes each tag to `field` with the input limited to its payload.
    #[inline(always)]
    pub fn tags(&mut self, mut field: impl FnMut(u32, &mut Self) -> Option<()>) -> Option<()> {
        match self.bytes.get(self.at) {
            Some(0) => {
                self.at += 1;
                return Some(());
            }
            Some(_) => cold_path(),
            None => return self.fail(self.at, DecodeErrorKind::TagSectionMissing),
        }
        let whole = self.bytes;
        for _ in 0..self.uvarint()? {
            let (start, tag, claimed) = (self.at, self.uvarint()?, self.uvarint()?);
            let left = self.rest().len();
            if claimed as usize > left {
                return self.fail(start, DecodeErrorKind::TagExceedsInput { tag, claimed, left });
            }
            let end = self.at + claimed as usize;
            self.bytes = &whole[..end];
            field(tag, self)?;
            (self.bytes, self.at) = (whole, end);
        }
        Some(())
    }

    #[inline(always)]
    pub fn skip_tags(&mut self) -> Option<()> {
        self.tags(|_, _| Some(()))
    }
}

#[cold]
fn long_uvarint(bytes: &[u8], at: usize) -> Result<(u32, usize), DecodeErrorKind> {
    let mut reader = Reader::at(bytes, at);
    Ok((reader.uvarint()?.value, reader.position()))
}
