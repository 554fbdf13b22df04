//! What a network or a disk does to one part of a response.

use codec::Value;
use serde::{Deserialize, Serialize};

/// Where the fields of a batch begin.
const BASE_OFFSET: usize = 0;
const LENGTH: usize = 8;
const LEADER_EPOCH: usize = 12;
const MAGIC: usize = 16;
const CHECKSUM: usize = 17;
const RECORDS: usize = 61;

/// The first four are about any frame, and the others about the first batch of a Fetch response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Damage {
    Size,
    CorrelationId,
    Middle,
    End,
    BatchOffset,
    ShortBatch,
    LongBatch,
    BatchEpoch,
    Magic,
    Checksum,
    Record,
}

impl Damage {
    pub const OF_FRAMES: [Damage; 4] = [Damage::Size, Damage::CorrelationId, Damage::Middle, Damage::End];
    pub const OF_BATCHES: [Damage; 7] = {
        use Damage::*;
        [BatchOffset, ShortBatch, LongBatch, BatchEpoch, Magic, Checksum, Record]
    };

    /// What follows "a response".
    pub fn told(self) -> &'static str {
        match self {
            Damage::Size => "whose size is one byte too large",
            Damage::CorrelationId => "with a wrong correlation id",
            Damage::Middle => "whose body ends in the middle",
            Damage::End => "whose body lacks its last byte",
            Damage::BatchOffset => "in which a batch has a flipped bit in its base offset",
            Damage::ShortBatch => "in which the length of a batch is 8",
            Damage::LongBatch => "in which the length of a batch is 64 KiB too large",
            Damage::BatchEpoch => "in which a batch has a flipped bit in its leader epoch",
            Damage::Magic => "in which a batch has the magic 6",
            Damage::Checksum => "in which a batch has a wrong checksum",
            Damage::Record => "in which a record is longer than its batch",
        }
    }

    /// Whether it can mislead a correct client about the records, or about its position.
    pub fn misleads(self) -> bool {
        matches!(self, Damage::BatchOffset | Damage::BatchEpoch | Damage::Record)
    }

    /// Whether a client that gets it again and again can tell that something is wrong.
    pub fn is_visible(self) -> bool {
        !matches!(self, Damage::BatchOffset | Damage::BatchEpoch)
    }

    /// Returns the damaged frame, if the response has this part.
    pub fn apply(self, request: &[u8], response: &[u8]) -> Option<Vec<u8>> {
        let mut frame = response.to_vec();
        let batch = || start_of_batch(request, response);
        let mut size = frame.len() - 4;
        match self {
            Damage::Size => size += 1,
            Damage::CorrelationId => frame[4] ^= 0x10,
            Damage::Middle => size = 4 + (size - 4) / 2,
            Damage::End => size -= 1,
            Damage::BatchOffset => frame[batch()? + BASE_OFFSET + 5] ^= 0x10,
            Damage::ShortBatch => frame[batch()? + LENGTH..][..4].copy_from_slice(&8_i32.to_be_bytes()),
            Damage::LongBatch => frame[batch()? + LENGTH + 1] ^= 1,
            Damage::BatchEpoch => frame[batch()? + LEADER_EPOCH + 2] ^= 0x10,
            Damage::Magic => frame[batch()? + MAGIC] ^= 4,
            Damage::Checksum => frame[batch()? + CHECKSUM] ^= 1,
            // The varint 8191.
            Damage::Record => frame[batch()? + RECORDS..][..2].copy_from_slice(&[0xfe, 0x7f]),
        }
        frame.truncate(4 + size);
        frame[..4].copy_from_slice(&u32::try_from(size).ok()?.to_be_bytes());
        Some(frame)
    }
}

fn start_of_batch(request: &[u8], response: &[u8]) -> Option<usize> {
    let body = contract::with_exchange(request, response, |_, _, frame| frame.body().value())?;
    let records = first_records(&body)?;
    response.windows(records.len()).position(|window| window == records)
}

fn first_records(value: &Value) -> Option<&[u8]> {
    match value {
        Value::Bytes(bytes) if bytes.len() > RECORDS + 2 => Some(bytes),
        Value::Array(elements) => elements.iter().find_map(first_records),
        Value::Struct(inner) => inner.fields.iter().find_map(|(_, value)| first_records(value)),
        _ => None,
    }
}
