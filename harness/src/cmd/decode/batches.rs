//! Recognizes record batches that stand alone.

use base::files;
use records::{Budget, ReadError};
use std::io::{self, Cursor, Read};

/// The size of a batch's offset and length.
pub(super) const BEFORE: u64 = 12;

/// Whether the bytes start like a batch, or like a message of an old format.
pub(super) fn starts(bytes: &[u8]) -> bool {
    let Some([0, 0, 0, high, _, _, _, _, a @ 0..=0x0f, b, c, d, _, _, _, _, magic]) = bytes.first_chunk() else {
        return false;
    };
    let length = u32::from_be_bytes([*a, *b, *c, *d]);
    // The size of a frame stands where a batch has the high half of its offset. The old formats have too little to go by.
    matches!((magic, length, high), (2, 49.., _) | (1, 22.., 0) | (0, 14.., 0))
}

/// Reads the first batch, or as much as the bytes have of it.
pub(super) fn first_batch(file: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.by_ref().take(BEFORE).read_to_end(&mut bytes)?;
    let length = length_of(&bytes).unwrap_or_default().min(files::MESSAGE_LIMIT);
    file.take(length).read_to_end(&mut bytes).map(|_| bytes)
}

/// Bytes that were read ahead. They are freed once they are read again, because a batch may take megabytes.
pub(super) struct Ahead(pub Cursor<Vec<u8>>);

impl Read for Ahead {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if self.0.position() == self.0.get_ref().len() as u64 {
            self.0 = Cursor::default();
        }
        Ok(count)
    }
}

pub(super) fn length_of(batch: &[u8]) -> Option<u64> {
    Some(u32::from_be_bytes(*batch.get(8..)?.first_chunk()?).into())
}

/// Whether the bytes start with a whole batch whose checksum is right, whatever its offset. That leaves no doubt.
pub(super) fn is_verified(bytes: &[u8]) -> bool {
    let batch =
        length_of(bytes).filter(|length| *length > 0).and_then(|length| bytes.get(..(BEFORE + length) as usize));
    // A limit is only met behind the checksum.
    batch.is_some_and(|batch| !matches!(records::verify(batch, &mut Budget::default()), Err(ReadError::Malformed(_))))
}

/// Weighs the bytes as batches, in the bits of `evidence`. Also returns whether the first batch is valid.
pub(super) fn evidence(bytes: &[u8]) -> Option<(f64, bool)> {
    if is_verified(bytes) {
        return Some((f64::MAX, true));
    }
    let end = (BEFORE + length_of(bytes).filter(|_| starts(bytes))?) as usize;
    let has_time = bytes[16] == 2 && matches!(bytes.get(27..30), Some([0, 0, 1..=3]));
    let fits = bytes.get(end..).is_some_and(|rest| rest.is_empty() || starts(rest));
    let of = |is_there, bits| if is_there { bits } else { 0.0 };
    Some((12.0 + of(bytes[16] == 2, 12.0) + of(has_time, 40.0) + of(fits, 40.0), false))
}
