//! Encodes one record of a batch with magic 2.

use super::fields::Header;
use std::hint::cold_path;

/// The length -1 as a varint.
const NULL: u8 = 1;
/// The most bytes of keys, values and headers on the fast path. For more, zeroing the space costs more than it saves.
const SMALL: usize = 511;
/// The space that the fast path needs. It is so generous that the compiler drops most bounds checks.
const ROOM: usize = 2 * SMALL + 18;

/// Writes a record at offset `at`, and returns its end offset. `deltas` has the timestamp and the offset.
///
/// A small record goes into space that is already there, so it needs no capacity check for each field. That leaves
/// unused bytes after the end.
#[inline(always)]
pub(super) fn append<'h>(
    out: &mut Vec<u8>,
    at: usize,
    deltas: [i64; 2],
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: impl Iterator<Item = Header<'h>> + Clone,
) -> usize {
    let size_of = |text: Option<&[u8]>| text.map_or(0, <[u8]>::len);
    let (mut count, mut size) = (0, size_of(key) + size_of(value));
    for (key, value) in headers.clone() {
        (count, size) = (count + 1, size + key.len() + size_of(value) + 2);
    }
    let [timestamp, offset] = deltas.map(i64::cast_unsigned);
    if timestamp | offset >= 0x2000 || size > SMALL {
        cold_path();
        out.truncate(at);
        append_any(out, deltas, key, value, headers);
        return out.len();
    }
    let room = match out.get_mut(at..at + ROOM).and_then(<[u8]>::first_chunk_mut) {
        Some(room) => room,
        None => add_room(out, at),
    };
    // The record's length comes first, and takes two bytes from 64 on. Guessing that saves measuring each varint.
    let start = if size + 8 < 64 { 1 } else { 2 };
    room[start] = 0;
    let mut end = put(room, start + 1, timestamp as usize);
    end = put(room, end, offset as usize);
    end = put_text(room, end, key);
    end = put_text(room, end, value);
    end = put(room, end, count);
    for (key, value) in headers {
        end = put_text(room, end, Some(key));
        end = put_text(room, end, value);
    }
    let length = end - start;
    if start == if length < 64 { 1 } else { 2 } {
        put(room, 0, length);
        return at + end;
    }
    cold_path();
    room.copy_within(start..end, 3 - start);
    at + put(room, 0, length) + length
}

/// Returns the room at `at`. It adds more if that allocates nothing.
#[cold]
fn add_room(out: &mut Vec<u8>, at: usize) -> &mut [u8; ROOM] {
    out.resize((at + 16 * ROOM).min(out.capacity()).max(at + ROOM), 0);
    out[at..].first_chunk_mut().expect("it was just added")
}

/// Writes a number below 2^13 as a zigzag varint, and returns the end offset.
#[inline(always)]
fn put(room: &mut [u8; ROOM], at: usize, number: usize) -> usize {
    if number < 64 {
        room[at] = (number << 1) as u8;
        return at + 1;
    }
    (room[at + 1], room[at]) = ((number >> 6) as u8, (number << 1) as u8 | 0x80);
    at + 2
}

#[inline(always)]
fn put_text(room: &mut [u8; ROOM], at: usize, text: Option<&[u8]>) -> usize {
    let Some(text) = text else {
        room[at] = NULL;
        return at + 1;
    };
    let (size, at) = (text.len(), put(room, at, text.len()));
    let room = &mut room[at..at + size];
    // Copying two overlapping halves is cheaper than a call.
    macro_rules! in_halves_of {
        ($half:literal) => {{
            room[..$half].copy_from_slice(&text[..$half]);
            room[size - $half..].copy_from_slice(&text[size - $half..]);
        }};
    }
    match size {
        8..=16 => in_halves_of!(8),
        17..=32 => in_halves_of!(16),
        4..8 => in_halves_of!(4),
        _ => room.copy_from_slice(text),
    }
    at + size
}

/// Appends a record of any size.
#[inline(never)]
fn append_any<'h>(
    out: &mut Vec<u8>,
    deltas: [i64; 2],
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    headers: impl Iterator<Item = Header<'h>> + Clone,
) {
    let [timestamp, offset] = deltas.map(|delta| ((delta << 1) ^ (delta >> 63)).cast_unsigned());
    let number = |number: u64| (number | 1).ilog2() as usize / 7 + 1;
    let text = |text: Option<&[u8]>| text.map_or(1, |text| number(length(text.len())) + text.len());
    let (mut count, mut size) = (0, 1 + number(timestamp) + number(offset) + text(key) + text(value));
    for (key, value) in headers.clone() {
        (count, size) = (count + 1, size + text(Some(key)) + text(value));
    }
    push_varint(out, length(size + number(length(count))));
    out.push(0);
    push_varint(out, timestamp);
    push_varint(out, offset);
    push_text(out, key);
    push_text(out, value);
    push_varint(out, length(count));
    for (key, value) in headers {
        push_text(out, Some(key));
        push_text(out, value);
    }
}

/// Returns a length in zigzag form.
#[inline]
fn length(length: usize) -> u64 {
    (length as u64) << 1
}

#[inline]
fn push_varint(out: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}

#[inline]
fn push_text(out: &mut Vec<u8>, text: Option<&[u8]>) {
    push_varint(out, text.map_or(NULL.into(), |text| length(text.len())));
    out.extend_from_slice(text.unwrap_or_default());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fast_path_writes_what_the_general_one_writes() {
        let text: Vec<u8> = (0..=255).cycle().take(600).collect();
        let sizes = (0..140).chain(500..520).map(|size| Some(&text[..size])).chain([None]);
        let header = |size| (&text[..size], Some(&text[..size]));
        let all_headers = [vec![], vec![(&text[..1], None)], vec![header(64); 3], vec![header(0); 255]];
        for (one, headers) in sizes.flat_map(|one| all_headers.iter().map(move |headers| (one, headers))) {
            for (key, value) in [(None, one), (one, None), (Some(&text[..5]), one), (one, one)] {
                for deltas in [[0, 0], [63, 64], [64, 63], [8_191, 8_191], [8_192, 0], [0, 8_192], [-1, 0], [0, -1]] {
                    // The space after the first three bytes is free, and not zero.
                    let (mut fast, mut general) = (vec![0xee; 2 * ROOM], vec![0xee; 3]);
                    let end = append(&mut fast, 3, deltas, key, value, headers.iter().copied());
                    append_any(&mut general, deltas, key, value, headers.iter().copied());
                    assert_eq!(fast[..end], general);
                }
            }
        }
    }
}
