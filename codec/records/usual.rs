//! The fast path of the reader, for valid records whose varints have at most three bytes.
//!
//! It makes no calls and explains nothing. It leaves every other record to `batch::any`, which alone rejects.

use super::fields::{Fields, Header};

/// Reads a record, and returns the bytes after it.
#[inline(always)]
pub(super) fn usual(bytes: &[u8]) -> Option<(Fields<'_>, &[u8])> {
    // One bounds check covers the varints up to the key, and without a key also the length of the value.
    let head: &[u8; 16] = bytes.first_chunk()?;
    let (length, start) = varint(head, 0)?;
    let (one, rest) = bytes.split_at_checked(start + not_negative(length))?;
    let (timestamp_delta, at) = varint(head, start + 1)?;
    let (offset_delta, at) = varint(head, at)?;
    let (key, (value_length, at)) = match *head.get(at)? {
        1 => (None, varint(head, at + 1)?),
        _ => {
            let (key_length, at) = varint(head, at)?;
            let (key, at) = text(one, key_length, at)?;
            (key, varint(one, at)?)
        }
    };
    let (timestamp_delta, offset_delta) = (signed(timestamp_delta), signed(offset_delta));
    if let Some([value @ .., 0]) = one.get(at..)
        && 2 * value.len() == value_length as usize
    {
        return Some((Fields { timestamp_delta, offset_delta, key, value: Some(value), headers: &[] }, rest));
    }
    let (value, at) = text(one, value_length, at)?;
    let (count, at) = varint(one, at)?;
    let headers = one.get(at..)?;
    let mut unread = headers;
    for _ in 0..not_negative(count) {
        (_, unread) = usual_header(unread)?;
    }
    unread.is_empty().then_some((Fields { timestamp_delta, offset_delta, key, value, headers }, rest))
}

/// Reads a header, and returns the bytes after it.
#[inline(always)]
pub(super) fn usual_header(bytes: &[u8]) -> Option<(Header<'_>, &[u8])> {
    let (key_length, at) = varint(bytes, 0)?;
    let (key, at) = text(bytes, key_length, at)?;
    let (value_length, at) = varint(bytes, at)?;
    let (value, at) = text(bytes, value_length, at)?;
    Some(((key?, value), bytes.get(at..)?))
}

/// Returns a varint in its zigzag form, and its end offset.
#[inline(always)]
fn varint(bytes: &[u8], at: usize) -> Option<(u32, usize)> {
    let first = u32::from(*bytes.get(at)?);
    if first < 0x80 {
        return Some((first, at + 1));
    }
    let second = u32::from(*bytes.get(at + 1)?);
    if second < 0x80 {
        return Some((first + (second << 7) - 0x80, at + 2));
    }
    std::hint::cold_path();
    let third = u32::from(*bytes.get(at + 2)?);
    (third < 0x80).then_some((first + (second << 7) + (third << 14) - 0x4080, at + 3))
}

#[inline(always)]
fn signed(zigzag: u32) -> i64 {
    i64::from(zigzag >> 1) ^ -i64::from(zigzag & 1)
}

/// Decodes a length or count. A negative one becomes larger than any slice, so it fails the bounds check that follows.
#[inline(always)]
fn not_negative(zigzag: u32) -> usize {
    (zigzag as usize).rotate_right(1)
}

/// Returns the bytes at `at` with a length in zigzag form, and their end offset.
#[inline(always)]
fn text(bytes: &[u8], length: u32, at: usize) -> Option<(Option<&[u8]>, usize)> {
    const NULL: u32 = 1;
    if length == NULL {
        return Some((None, at));
    }
    let end = at + not_negative(length);
    Some((Some(bytes.get(at..end)?), end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::any;
    use crate::{HEADER, write};
    use serde_json::json;

    #[test]
    fn the_fast_path_reads_nothing_but_what_the_general_one_reads() {
        let (mut read, mut left) = (0, 0);
        for (delta, size) in [(0, 0), (-1, 1), (63, 55), (64, 63), (-65, 64), (8_191, 8_191), (8_192, 8_192)] {
            let text = "\u{2}".repeat(size);
            let headers = json!([{ "Key": "h", "Value": null }, { "Key": text, "Value": "v" }]);
            for mut record in [json!({ "Value": text }), json!({ "Key": text, "Value": "v", "Headers": headers })] {
                (record["Offset"], record["Timestamp"]) = (json!(delta), json!(delta));
                let batch = write(&json!([{ "BaseTimestamp": 0, "Records": [record, {}, {}] }])).unwrap();
                let bytes = &batch[HEADER..];
                assert_eq!(usual(bytes), Some(any(bytes).unwrap()), "{record}");
                // Change each byte that is not in the middle of a text.
                for at in (0..bytes.len()).filter(|&at| !bytes[at.saturating_sub(2)..].starts_with(&[2; 5])) {
                    let mut changed = bytes.to_vec();
                    for byte in 0..=255 {
                        changed[at] = byte;
                        let Some(fast) = usual(&changed) else {
                            left += 1;
                            continue;
                        };
                        assert_eq!(Ok(fast), any(&changed), "{byte} at {at} of {record}");
                        read += 1;
                    }
                }
            }
        }
        assert!(read > 10_000 && left > 10_000, "{read} {left}");
    }
}
