//! Reads and writes the primitive types of the protocol guide. These are the hot paths.

use crate::error::{DecodeErrorKind, EncodeErrorKind, Unwinding};
pub use crate::texts::Texts;
use std::hint::{cold_path, select_unpredictable};

/// Reads primitives from a slice. A failed read leaves the position where the field starts.
#[derive(Clone, Copy, Debug)]
pub struct Reader<'a> {
    bytes: &'a [u8],
    /// Offset of the next byte, at most `bytes.len()`. Advancing an offset is one instruction less than advancing a slice.
    at: usize,
}

/// A decoded uvarint, with flags for non-canonical encodings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Uvarint {
    /// The low 32 bits.
    pub value: u32,
    /// Whether it uses more bytes than necessary, such as `80 00` for 0.
    pub not_minimal: bool,
    /// Whether the 5th byte has bits beyond the 32nd. They are not part of `value`.
    pub high_bits: bool,
}

impl<'a> Reader<'a> {
    /// Reads from the start of `bytes`.
    #[inline(always)]
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { bytes, at: 0 }
    }

    /// Reads from `position`. The reader is empty if `position` is past the end.
    pub fn at(bytes: &'a [u8], position: usize) -> Reader<'a> {
        Reader { bytes, at: position.min(bytes.len()) }
    }

    /// Offset of the next byte.
    #[inline(always)]
    pub fn position(&self) -> usize {
        self.at
    }

    /// Bytes left.
    #[inline(always)]
    pub fn left(&self) -> usize {
        // Saturating tells the compiler that the next byte is in bounds if any is left.
        self.bytes.len().saturating_sub(self.at)
    }

    /// Reads the next `length` bytes.
    #[inline(always)]
    pub fn take(&mut self, length: usize) -> Result<&'a [u8], DecodeErrorKind> {
        match self.bytes.get(self.at..self.at.wrapping_add(length)) {
            Some(taken) => {
                self.at += length;
                Ok(taken)
            }
            None => Err(DecodeErrorKind::Truncated { needed: length, left: self.left() }),
        }
    }

    /// Reads the next `N` bytes.
    #[inline(always)]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeErrorKind> {
        match self.bytes.get(self.at..).and_then(<[u8]>::first_chunk) {
            Some(taken) => {
                self.at += N;
                Ok(*taken)
            }
            None => Err(DecodeErrorKind::Truncated { needed: N, left: self.left() }),
        }
    }

    /// Reads an unsigned varint of up to 5 bytes, low group first: 300 is `ac 02`. A continuation bit on the 5th byte
    /// is an error. Bits beyond the 32nd and redundant bytes are reported in the result.
    #[inline(always)]
    pub fn uvarint(&mut self) -> Result<Uvarint, DecodeErrorKind> {
        let Some((value, end, last)) = uvarint_at(self.bytes, self.at) else {
            return Err(no_uvarint(self.left()));
        };
        let size = end - self.at;
        self.at = end;
        Ok(Uvarint { value, not_minimal: size > 1 && last == 0, high_bits: size == 5 && last > 0x0f })
    }
}

/// Returns the value, the end offset and the last byte of the uvarint at `at`.
#[inline(always)]
fn uvarint_at(bytes: &[u8], at: usize) -> Option<(u32, usize, u32)> {
    // Branching on the size lets the CPU start the next read before the size is known. Each byte is added whole, and the
    // continuation bits are subtracted as one constant.
    let first = u32::from(*bytes.get(at)?);
    if first < 0x80 {
        return Some((first, at + 1, first));
    }
    cold_path();
    let Some(&[_, second, third, fourth, fifth]) = bytes.get(at..at + 5) else {
        cold_path();
        return uvarint_near_end(bytes, at);
    };
    let [second, third, fourth, fifth] = [second, third, fourth, fifth].map(u32::from);
    let two = first + (second << 7);
    if second < 0x80 {
        return Some((two - 0x80, at + 2, second));
    }
    let three = two + (third << 14);
    let four = three + (fourth << 21);
    if third & fourth < 0x80 {
        // Selecting here saves a branch that mixed sizes would mispredict.
        let select = |of_three, of_four| select_unpredictable(third < 0x80, of_three, of_four);
        let value = select(three - 0x4080, four.wrapping_sub(0x20_4080));
        return Some((value, at + 3 + (third >> 7) as usize, select(third, fourth)));
    }
    // The shift drops the three bits of the 5th byte that are beyond the 32nd.
    (fifth < 0x80).then_some(((four - 0x1020_4080) | fifth << 28, at + 5, fifth))
}

/// The same where fewer than five bytes are left.
#[inline(always)]
fn uvarint_near_end(bytes: &[u8], at: usize) -> Option<(u32, usize, u32)> {
    let mut value = 0;
    for (index, &byte) in bytes.get(at..)?.iter().take(4).enumerate() {
        value |= u32::from(byte & 0x7f) << (7 * index);
        if byte < 0x80 {
            return Some((value, at + index + 1, byte.into()));
        }
    }
    None
}

/// Says why `left` bytes do not start with a uvarint.
// If this is inlined, the compiler keeps computing the flags of a `Uvarint` that the caller does not use.
#[cold]
#[inline(never)]
fn no_uvarint(left: usize) -> DecodeErrorKind {
    if left < 5 { DecodeErrorKind::VarintTruncated } else { DecodeErrorKind::VarintTooLong }
}

/// Whether all bytes are ASCII. This checks up to 16 bytes at a time. The last chunk overlaps the previous one, which
/// is cheaper than checking the tail byte by byte.
#[inline(always)]
pub fn is_ascii(bytes: &[u8]) -> bool {
    const HIGH: u128 = u128::from_ne_bytes([0x80; 16]);
    let high = if let (Some(first), Some(last)) = (bytes.first_chunk::<16>(), bytes.last_chunk::<16>()) {
        let ends = u128::from_ne_bytes(*first) | u128::from_ne_bytes(*last);
        let (chunks, _) = bytes.as_chunks::<16>();
        chunks.iter().skip(1).fold(ends, |high, chunk| high | u128::from_ne_bytes(*chunk))
    } else if let (Some(first), Some(last)) = (bytes.first_chunk::<8>(), bytes.last_chunk::<8>()) {
        (u64::from_ne_bytes(*first) | u64::from_ne_bytes(*last)).into()
    } else if let (Some(first), Some(last)) = (bytes.first_chunk::<4>(), bytes.last_chunk::<4>()) {
        (u32::from_ne_bytes(*first) | u32::from_ne_bytes(*last)).into()
    } else {
        bytes.iter().fold(0, |high, &byte| high | u128::from(byte))
    };
    high & HIGH == 0
}

/// Returns the number of leading ASCII bytes.
#[inline(never)]
pub(crate) fn ascii_prefix(bytes: &[u8]) -> usize {
    const HIGH: u64 = u64::from_ne_bytes([0x80; 8]);
    let high = |word: &[u8; 8]| u64::from_le_bytes(*word) & HIGH;
    // Blocks of eight words, then words, then bytes.
    let (blocks, _) = bytes.as_chunks::<64>();
    let is_ascii = |block: &&[u8; 64]| block.as_chunks::<8>().0.iter().fold(0, |all, word| all | high(word)) == 0;
    let mut ascii = 64 * blocks.iter().take_while(is_ascii).count();
    let (words, rest) = bytes.get(ascii..).unwrap_or_default().as_chunks::<8>();
    for word in words {
        match high(word) {
            0 => ascii += 8,
            high => return ascii + high.trailing_zeros() as usize / 8,
        }
    }
    ascii + rest.iter().take_while(|byte| byte.is_ascii()).count()
}

/// Whether the bytes are UTF-8. This checks for ASCII first, because nearly all Kafka strings are ASCII.
#[inline(always)]
pub fn is_utf8(bytes: &[u8]) -> bool {
    is_ascii(bytes) || is_utf8_slow(bytes)
}

/// Checks UTF-8 in bytes that are probably not all ASCII.
#[inline(never)]
pub(crate) fn is_utf8_slow(bytes: &[u8]) -> bool {
    simdutf8::basic::from_utf8(bytes).is_ok()
}

/// The result of a write: the offset after the written bytes, or an error.
pub type Written = Result<usize, Unwinding>;

/// An output buffer for primitives.
///
/// Each method writes at the given offset and returns the end offset. Every write depends on the previous one, so this
/// lets the caller keep the offset in a register.
///
/// Writes go to preallocated space, because pushing to a `Vec` would load and store the length for every byte.
#[derive(Debug, Default)]
pub struct Writer {
    /// The written bytes, followed by free space.
    bytes: Vec<u8>,
}

impl Writer {
    /// Wraps a buffer and reuses its capacity. Callers usually start writing at `bytes.len()`.
    pub fn new(bytes: Vec<u8>) -> Writer {
        Writer { bytes }
    }

    /// Returns the buffer, truncated to `end`.
    pub fn into_bytes(mut self, end: usize) -> Vec<u8> {
        self.bytes.truncate(end);
        self.bytes
    }

    #[cold]
    #[inline(never)]
    fn grow(&mut self, at: usize, size: usize) {
        const LEAST: usize = 64;
        const AHEAD: usize = 4_096;
        let needed = at.saturating_add(size);
        let twice = self.bytes.len() * 2 + LEAST;
        // Initialize space in proportion to the output, and allocate only when the capacity is used up.
        let capacity = self.bytes.capacity();
        let size = if needed <= capacity { twice.min(capacity).min(needed + AHEAD) } else { twice };
        self.bytes.resize(size.max(needed), 0);
    }

    /// Writes `N` bytes.
    #[inline(always)]
    pub fn array<const N: usize>(&mut self, at: usize, bytes: [u8; N]) -> usize {
        if let Some(end) = array(&mut self.bytes, at, bytes) {
            return end;
        }
        self.grow(at, N);
        array(&mut self.bytes, at, bytes).unwrap_or(at)
    }

    /// Writes bytes without a length prefix.
    #[inline(never)]
    pub fn slice(&mut self, at: usize, bytes: &[u8]) -> usize {
        let end = at + bytes.len();
        if self.bytes.len() < end {
            self.grow(at, bytes.len());
        }
        if let Some(room) = self.bytes.get_mut(at..end) {
            room.copy_from_slice(bytes);
        }
        end
    }

    /// The fast path for a string of 4 to 126 bytes, with a compact or int16 length prefix. Returns `None` if the
    /// string has another size or does not fit. The caller must then write it.
    // Copying two overlapping halves is cheaper than a call, and lets a loop keep its registers.
    #[inline(always)]
    fn usual_text<const COMPACT: bool>(&mut self, at: usize, text: &[u8]) -> Option<usize> {
        let (size, prefix) = (text.len(), if COMPACT { 1 } else { 2 });
        let end = at + prefix + size;
        let (length, room) = self.bytes.get_mut(at..end)?.split_at_mut_checked(prefix)?;
        let [low, ..] = size.to_le_bytes();
        if COMPACT {
            *length.first_chunk_mut()? = [low.wrapping_add(1)];
        } else {
            *length.first_chunk_mut()? = [0, low];
        }
        macro_rules! in_halves_of {
            ($size:literal) => {{
                *room.first_chunk_mut::<$size>()? = *text.first_chunk()?;
                *room.last_chunk_mut::<$size>()? = *text.last_chunk()?;
            }};
        }
        if size < 16 {
            if size >= 8 { in_halves_of!(8) } else { in_halves_of!(4) }
        } else if size <= 32 {
            in_halves_of!(16);
        } else if size <= 64 {
            in_halves_of!(32);
        } else if size <= 126 {
            in_halves_of!(64);
        } else {
            return None;
        }
        Some(end)
    }

    /// Writes an unsigned varint in its shortest form.
    #[inline(always)]
    pub fn uvarint(&mut self, at: usize, value: u32) -> usize {
        // Nearly all lengths, counts and tags take one byte.
        if value < 0x80 {
            if let Some(room) = self.bytes.get_mut(at) {
                [*room, ..] = value.to_le_bytes();
                return at + 1;
            }
        } else if let Some(room) = self.bytes.get_mut(..at + 8).and_then(<[u8]>::last_chunk_mut) {
            cold_path();
            // Write eight bytes and advance by the real size. A loop would cause branch mispredictions.
            let size;
            (*room, size) = uvarint_bytes(value);
            return at + size;
        }
        // The call gets the buffer by value, so that a loop can keep its address and length in registers.
        let end;
        (*self, end) = std::mem::take(self).with_uvarint(at, value);
        end
    }

    /// The slow path, for a nearly full buffer.
    #[cold]
    #[inline(never)]
    fn with_uvarint(mut self, at: usize, value: u32) -> (Writer, usize) {
        let (bytes, size) = uvarint_bytes(value);
        let end = self.slice(at, bytes.get(..size).unwrap_or_default());
        (self, end)
    }

    /// Writes a string with a compact or int16 length prefix.
    #[inline(always)]
    pub fn text<const COMPACT: bool>(&mut self, at: usize, text: &[u8]) -> Written {
        if let Some(end) = self.usual_text::<COMPACT>(at, text) {
            return Ok(end);
        }
        cold_path();
        self.other_text::<COMPACT>(at, text)
    }

    #[inline(never)]
    fn other_text<const COMPACT: bool>(&mut self, at: usize, text: &[u8]) -> Written {
        if COMPACT {
            return self.octets::<true>(at, text);
        }
        let length = i16::try_from(text.len()).map_err(|_| EncodeErrorKind::StringTooLong(text.len()))?;
        let at = self.array(at, length.to_be_bytes());
        Ok(self.slice(at, text))
    }

    /// Writes bytes with a compact or int32 length prefix.
    #[inline(never)]
    pub fn octets<const COMPACT: bool>(&mut self, at: usize, octets: &[u8]) -> Written {
        let at = self.length::<COMPACT>(at, octets.len())?;
        Ok(self.slice(at, octets))
    }

    /// Writes a length or count of at most 2^31-1, either compact (a uvarint of length + 1) or as an int32.
    #[inline(always)]
    pub fn length<const COMPACT: bool>(&mut self, at: usize, length: usize) -> Written {
        let length = sayable(length)?;
        Ok(if COMPACT { self.uvarint(at, length + 1) } else { self.array(at, length.to_be_bytes()) })
    }

    /// Writes a tag section: the count, then each tag with its size and payload. `tags` must be sorted by tag.
    pub fn tags<'a>(&mut self, at: usize, count: usize, tags: impl Iterator<Item = (u32, &'a [u8])>) -> Written {
        let mut at = self.uvarint(at, sayable(count)?);
        for (tag, payload) in tags {
            at = self.uvarint(at, tag);
            at = self.uvarint(at, sayable(payload.len())?);
            at = self.slice(at, payload);
        }
        Ok(at)
    }

    /// Returns the bytes written at `start..end`.
    pub(crate) fn written(&self, start: usize, end: usize) -> &[u8] {
        self.bytes.get(start..end).unwrap_or_default()
    }
}

/// Checks that a length or count is at most 2^31-1.
#[inline(always)]
fn sayable(length: usize) -> Result<u32, Unwinding> {
    match i32::try_from(length) {
        Ok(length) => Ok(length.unsigned_abs()),
        Err(_) => Err(EncodeErrorKind::TooLong(length).into()),
    }
}

/// Writes `bytes` to `room` at offset `at`. Returns the end offset, or `None` if they do not fit.
#[inline(always)]
fn array<const N: usize>(room: &mut [u8], at: usize, bytes: [u8; N]) -> Option<usize> {
    *room.get_mut(at..)?.first_chunk_mut()? = bytes;
    Some(at + N)
}

/// Appends an unsigned varint to `out` in its shortest form.
pub fn write_uvarint(out: &mut Vec<u8>, value: u32) {
    let (bytes, size) = uvarint_bytes(value);
    out.extend(bytes.iter().take(size));
}

/// Encodes a uvarint. Returns a buffer and the number of bytes used.
#[inline(always)]
fn uvarint_bytes(value: u32) -> ([u8; 8], usize) {
    let value = u64::from(value);
    if value < 0x80 {
        return (value.to_le_bytes(), 1);
    }
    // Adding a group of seven bits to itself moves it up by one bit, into its own byte.
    if value < 0x4000 {
        return ((value + (value & 0x3f80) + 0x80).to_le_bytes(), 2);
    }
    let pairs = value & 0x3fff | (value & 0xfff_c000) << 2;
    let groups = pairs + (pairs & 0x3f80_3f80) + (value >> 28 << 32);
    let (has_four, has_five) = (value >= 1 << 21, value >= 1 << 28);
    let more = 0x8080 | u64::from(has_four) << 23 | u64::from(has_five) << 31;
    ((groups | more).to_le_bytes(), 3 + usize::from(has_four) + usize::from(has_five))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<(u32, bool, bool), DecodeErrorKind> {
        Reader::new(bytes).uvarint().map(|uvarint| (uvarint.value, uvarint.not_minimal, uvarint.high_bits))
    }

    #[test]
    fn what_is_read_is_left_behind() {
        let bytes = [1, 2, 3, 4, 5];
        let mut reader = Reader::at(&bytes, 1);
        assert_eq!((reader.position(), reader.left()), (1, 4));
        assert_eq!(reader.take(2), Ok(&[2, 3][..]));
        assert_eq!((reader.position(), reader.left()), (3, 2));
        assert_eq!(reader.take(3), Err(DecodeErrorKind::Truncated { needed: 3, left: 2 }));
        assert_eq!(reader.array::<4>(), Err(DecodeErrorKind::Truncated { needed: 4, left: 2 }));
        assert_eq!((reader.position(), reader.left()), (3, 2), "a failed read takes nothing");
        assert_eq!(reader.array(), Ok([4, 5]));
        assert_eq!((reader.position(), reader.left()), (5, 0));
        assert_eq!(Reader::at(&bytes, 6).left(), 0);
        for (bytes, value, size) in
            [(&[5, 3][..], 5, 1), (&[0x85, 3, 3], 5 + (3 << 7), 2), (&[0x80, 0x80, 1, 0xff], 1 << 14, 3)]
        {
            let mut reader = Reader::new(bytes);
            assert_eq!(reader.uvarint().map(|uvarint| uvarint.value), Ok(value));
            assert_eq!(reader.position(), size);
        }
    }

    #[test]
    fn uvarints_are_read_as_the_guide_says() {
        assert_eq!(read(&[0]), Ok((0, false, false)));
        assert_eq!(read(&[0x7f]), Ok((127, false, false)));
        assert_eq!(read(&[0x80, 1]), Ok((128, false, false)));
        assert_eq!(read(&[0xac, 2]), Ok((300, false, false)));
        assert_eq!(read(&[0xff, 0xff, 0xff, 0xff, 0x0f]), Ok((u32::MAX, false, false)));
    }

    #[test]
    fn odd_uvarints_are_reported() {
        assert_eq!(read(&[0x80, 0]), Ok((0, true, false)));
        assert_eq!(read(&[0x80, 0x80, 0x80, 0x80, 0]), Ok((0, true, false)));
        assert_eq!(read(&[0xff, 0xff, 0xff, 0xff, 0x7f]), Ok((u32::MAX, false, true)));
        assert_eq!(read(&[0x80, 0x80, 0x80, 0x80, 0x10]), Ok((0, false, true)));
        assert_eq!(read(&[0x80, 0x80, 0x80, 0x80, 0x80, 0]), Err(DecodeErrorKind::VarintTooLong));
        assert_eq!(read(&[0xff; 5]), Err(DecodeErrorKind::VarintTooLong));
        assert_eq!(read(&[0xff; 4]), Err(DecodeErrorKind::VarintTruncated));
        assert_eq!(read(&[0x80, 0x80]), Err(DecodeErrorKind::VarintTruncated));
        assert_eq!(read(&[]), Err(DecodeErrorKind::VarintTruncated));
    }

    /// Follows the protocol guide: seven bits per byte, low bits first, with the high bit set if another byte follows.
    fn uvarint(mut value: u32) -> Vec<u8> {
        let mut bytes = Vec::new();
        while value > 0x7f {
            bytes.push((value & 0x7f) as u8 | 0x80);
            value >>= 7;
        }
        bytes.push((value & 0x7f) as u8);
        bytes
    }

    #[test]
    fn a_uvarint_is_read_alike_at_every_distance_from_the_end() {
        let edges = [0, 1, 0x0f, 0x10, 0x7f, 0x80, 0x81, 0xff];
        for number in 0..1_usize << 15 {
            let five = [0, 3, 6, 9, 12].map(|shift| edges[number >> shift & 7]);
            for bytes in (0..=5).map(|size| &five[..size]) {
                let due = match bytes.iter().position(|&byte| byte < 0x80) {
                    None if bytes.len() < 5 => Err(DecodeErrorKind::VarintTruncated),
                    None => Err(DecodeErrorKind::VarintTooLong),
                    Some(last) => {
                        let wide = bytes[..=last].iter().rfold(0, |wide, byte| wide << 7 | u64::from(byte & 0x7f));
                        let value = u32::try_from(wide % (1 << 32)).unwrap_or_default();
                        Ok((
                            Uvarint { value, not_minimal: last > 0 && bytes[last] == 0, high_bits: wide >> 32 > 0 },
                            last + 1,
                        ))
                    }
                };
                let mut reader = Reader::new(bytes);
                assert_eq!(reader.uvarint().map(|uvarint| (uvarint, reader.position())), due, "{bytes:x?}");
                assert!(due.is_ok() || reader.position() == 0);
            }
        }
    }

    #[test]
    fn a_written_uvarint_is_what_the_guide_says_and_read_back() {
        let powers = (0..32).map(|bit| 1_u32 << bit);
        for value in powers.flat_map(|power| [power, power - 1, power + 1, power.wrapping_mul(0x5555), !power]) {
            let (mut out, mut writer) = (vec![7], Writer::new(vec![7]));
            write_uvarint(&mut out, value);
            let end = writer.uvarint(1, value);
            assert_eq!((out.split_off(1), writer.written(1, end)), (uvarint(value), &*uvarint(value)));
            let mut roomy = Writer::new(vec![0xee; 9]);
            assert_eq!((roomy.uvarint(1, value), roomy.written(1, end)), (end, &*uvarint(value)));
            assert_eq!(read(&uvarint(value)), Ok((value, false, false)));
        }
    }

    #[test]
    fn what_is_written_comes_after_what_there_was() {
        for before in [0, 1, 63, 64, 65, 130] {
            for length in 0..100_u8 {
                let (before, bytes): (Vec<u8>, Vec<u8>) = (vec![0xee; before], (0..length).collect());
                let mut writer = Writer::new(before.clone());
                let mut at = writer.array(before.len(), [1, 2, 3]);
                at = writer.slice(at, &bytes);
                let due = [&before, &[1, 2, 3][..], &bytes].concat();
                assert_eq!((at, writer.written(before.len(), at)), (due.len(), &due[before.len()..]));
                // `into_bytes` discards anything written after `at`.
                assert_eq!(writer.array(at, [6]), at + 1);
                assert_eq!(writer.into_bytes(at), due);
            }
        }
    }

    #[test]
    fn text_of_a_usual_size_is_written_with_its_length() {
        for size in 0..=255_u8 {
            let text: Vec<u8> = (0..size).map(|byte| byte ^ 0x55).collect();
            for (compact, length) in [(true, vec![size.wrapping_add(1)]), (false, vec![0, size])] {
                let due = [&[1, 2, 3][..], &length, &text].concat();
                let write = |writer: &mut Writer| match compact {
                    true => writer.usual_text::<true>(3, &text),
                    false => writer.usual_text::<false>(3, &text),
                };
                let mut writer = Writer::new([&due[..3], &[0xee; 300][..]].concat());
                let end = write(&mut writer);
                assert_eq!(end, (4..=126).contains(&size).then_some(due.len()), "{size}");
                if let Some(end) = end {
                    assert_eq!(writer.written(0, end), due);
                    assert_eq!(writer.written(due.len(), 303), vec![0xee; 303 - due.len()]);
                }
                for (room, end) in [(due.len(), end), (due.len() - 1, None), (4, None), (3, None), (2, None)] {
                    assert_eq!(write(&mut Writer::new(vec![0xee; room])), end, "{size} in {room}");
                }
            }
        }
    }

    #[test]
    fn room_is_made_seldom_and_not_while_there_is_capacity() {
        let bytes = Vec::with_capacity(1_000);
        let (place, capacity) = (bytes.as_ptr(), bytes.capacity());
        let mut writer = Writer::new(bytes);
        let end = (0..capacity).fold(0, |at, _| writer.array(at, [1]));
        let bytes = writer.into_bytes(end);
        assert_eq!((bytes.as_ptr(), bytes.capacity(), bytes.len()), (place, capacity, capacity));

        let (mut writer, mut grown) = (Writer::default(), Vec::new());
        for at in 0..100_000 {
            let end = writer.array(at, [1]);
            let room = writer.bytes.len();
            assert!(room <= 2 * end + 64, "{room} bytes are ready for {end}");
            if grown.last() != Some(&room) {
                grown.push(room);
            }
        }
        assert!(grown.len() <= 11, "{grown:?}");
    }

    #[test]
    fn utf8_is_what_the_standard_library_takes_for_it() {
        // Insert boundary characters and invalid sequences throughout a string that spans a few blocks.
        let characters =
            ["\0", "\u{7f}", "\u{80}", "\u{7ff}", "\u{800}", "\u{fff}", "\u{1000}", "\u{d7ff}", "\u{e000}"];
        let more = ["\u{ffff}", "\u{10000}", "\u{3ffff}", "\u{40000}", "\u{fffff}", "\u{100000}", "\u{10ffff}"];
        let second = [0x00, 0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];
        let pairs: Vec<[u8; 4]> =
            (0x80..=0xff).flat_map(|first| second.map(|second| [first, second, 0x80, 0x80])).collect();
        let cut = pairs.iter().flat_map(|pair| (1..=4).filter_map(|size| pair.get(..size)));
        let pieces: Vec<&[u8]> = characters.iter().chain(&more).map(|text| text.as_bytes()).chain(cut).collect();
        // Lead bytes that are not at a boundary are tested at only one position.
        let tells = |piece: &[u8]| {
            matches!(piece, [0..=0x80 | 0xbf..=0xc2 | 0xdf..=0xe1 | 0xec..=0xf1 | 0xf3..=0xf5 | 0xff, ..])
        };
        let (mut right, mut wrong) = (0, 0);
        for length in [0, 34, 70] {
            // Test positions near the edges of the blocks and of the string.
            for place in (0..=length).filter(|place| (place + 4) % 32 < 9 || length - place < 4) {
                for piece in pieces.iter().filter(|piece| (length, place) == (70, 33) || tells(piece)) {
                    let text = [&vec![b'a'; place][..], piece, &vec![b'z'; length - place][..]].concat();
                    let is_utf8 = std::str::from_utf8(&text).is_ok();
                    assert_eq!((is_utf8_slow(&text), super::is_utf8(&text)), (is_utf8, is_utf8), "{text:x?}");
                    *if is_utf8 { &mut right } else { &mut wrong } += 1;
                }
            }
        }
        assert!(right > 2_000 && wrong > 10_000, "{right} {wrong}");
    }

    #[test]
    fn a_fault_is_found_at_every_place_and_two_do_not_make_up_for_each_other() {
        // Sequences with the right structure but an invalid value, then misplaced or missing continuation bytes.
        let faults: [&[u8]; 7] =
            [b"\xc0\x80", b"\xe0\x80\x80", b"\xed\xa0\x80", b"\xf5\x80\x80\x80", b"\x80", b"\xc3", b"\xe1\x80"];
        let text = |size: usize| vec![b' '; size];
        for fault in faults {
            for place in 0..=200 {
                assert!(!is_utf8_slow(&[&text(place), fault, &text(200 - place)].concat()), "{fault:x?} at {place}");
            }
            for (place, between) in (0..40).flat_map(|place| (0..70).map(move |between| (place, between))) {
                let text = [&text(place), fault, &text(between), fault, b"z"].concat();
                assert!(!is_utf8_slow(&text), "{text:x?}");
            }
        }
    }

    #[test]
    fn ascii_is_found_at_every_length_and_place() {
        for length in 0..140 {
            let mut text = vec![b'a'; length];
            assert!(is_ascii(&text) && ascii_prefix(&text) == length);
            for place in 0..length {
                text[place] = 0x80;
                // A second non-ASCII byte later in the string must not change the result.
                for other in place..length {
                    text[other] = 0xff;
                    assert!(!is_ascii(&text) && ascii_prefix(&text) == place, "{length} {place} {other}");
                    text[other] = if other == place { 0x80 } else { b'a' };
                }
                text[place] = b'a';
            }
        }
    }
}
