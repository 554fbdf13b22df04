//! Reads a batch with magic 2. Its records borrow their keys, values and headers.

use std::borrow::Cow;

use super::fields::{Fields, Header};
use super::usual::{usual, usual_header};
use super::{ATTRIBUTES_AT, BEFORE, Budget, CONTROL, Codec, LOG_APPEND_TIME, ReadError, TRANSACTIONAL, crc32c};

/// A batch whose checksum, counts and lengths are right.
#[derive(Clone, Debug)]
pub struct Batch<'b> {
    /// The offset that the records' offsets are relative to.
    pub base_offset: i64,
    /// The epoch of the leader that appended the batch.
    pub partition_leader_epoch: i32,
    /// The CRC-32C of everything after this field.
    pub crc: u32,
    /// The compression of the records.
    pub codec: Codec,
    /// The last offset minus the base offset.
    pub last_offset_delta: i32,
    /// The timestamp that the records' timestamps are relative to.
    pub base_timestamp: i64,
    /// The greatest timestamp.
    pub max_timestamp: i64,
    /// The idempotent producer, or -1.
    pub producer_id: i64,
    /// That producer's epoch, or -1.
    pub producer_epoch: i16,
    /// The sequence number of the first record, or -1.
    pub base_sequence: i32,
    /// The number of records.
    pub count: i32,
    attributes: i16,
    /// The records, decompressed.
    records: Cow<'b, [u8]>,
}

/// A record of a [`Batch`].
#[derive(Clone, Copy, Debug)]
pub struct Record<'b> {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp that a consumer sees.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'b [u8]>,
    /// The value, unless it is null.
    pub value: Option<&'b [u8]>,
    /// In a control batch: 0 for an abort, and 1 for a commit.
    pub control_type: Option<i16>,
    /// The headers, without their count.
    headers: &'b [u8],
}

impl<'b> Batch<'b> {
    /// Reads and verifies exactly one batch, as kafka-clients does.
    pub fn read(bytes: &'b [u8], left: &mut Budget) -> Result<Batch<'b>, ReadError> {
        Batch::read_each(bytes, left, |_, _| ())
    }

    /// Like [`Batch::read`], and passes each record to `visit` while verifying it. This saves the second pass of
    /// [`Batch::records`]. The checksum is verified first, but the records before a malformed one are still visited.
    #[inline]
    pub fn read_each(
        bytes: &'b [u8],
        left: &mut Budget,
        visit: impl FnMut(&Batch<'_>, Record<'_>),
    ) -> Result<Batch<'b>, ReadError> {
        let batch = Batch::open(bytes, left)?;
        batch.verify(visit)?;
        Ok(batch)
    }

    /// Reads the header, verifies the checksum and decompresses the records.
    fn open(bytes: &'b [u8], left: &mut Budget) -> Result<Batch<'b>, ReadError> {
        let mut header = Reader(bytes);
        let (base_offset, length, partition_leader_epoch) = (header.i64()?, header.i32()?, header.i32()?);
        let [magic] = header.take()?;
        if magic != 2 || usize::try_from(length) != Ok(bytes.len() - BEFORE) {
            return Err(
                format!("{} bytes with length {length} and magic {magic} are not one batch", bytes.len()).into()
            );
        }
        let (crc, attributes) = (u32::from_be_bytes(header.take()?), header.i16()?);
        has_crc(crc, crc32c(&bytes[ATTRIBUTES_AT..]))?;
        let mut batch = Batch {
            base_offset,
            partition_leader_epoch,
            crc,
            attributes,
            codec: Codec::of(attributes)?,
            last_offset_delta: header.i32()?,
            base_timestamp: header.i64()?,
            max_timestamp: header.i64()?,
            producer_id: header.i64()?,
            producer_epoch: header.i16()?,
            base_sequence: header.i32()?,
            count: header.i32()?,
            records: header.0.into(),
        };
        // Compaction leaves empty batches, which may still name a codec.
        if batch.codec != Codec::None && (batch.count != 0 || !header.0.is_empty()) {
            batch.records = batch.codec.decompress(header.0, magic, &mut left.bytes)?.into();
        }
        Ok(batch)
    }

    // A function of its own leaves the registers to the loop.
    #[inline(never)]
    fn verify(&self, mut visit: impl FnMut(&Batch<'_>, Record<'_>)) -> Result<(), String> {
        let (count, mut rest, mut last) = (self.count, &*self.records, self.base_offset);
        for left in (0..not_negative(count.into(), "record")?).rev() {
            let record = self.record(&mut rest).map_err(|what| self.unreadable(left, what))?;
            last = record.offset;
            visit(self, record);
        }
        self.verify_end(last, rest)
    }

    /// Explains the failure of the record that `left` more should follow.
    #[cold]
    fn unreadable(&self, left: i64, what: String) -> String {
        let (count, number) = (self.count, i64::from(self.count) - 1 - left);
        format!("it claims {count} records, but record {number} cannot be read: {what}")
    }

    /// Checks the offset of the last record, and the bytes after it.
    fn verify_end(&self, last: i64, rest: &[u8]) -> Result<(), String> {
        let (count, delta) = (self.count, self.last_offset_delta);
        if count > 0 && last > self.base_offset.saturating_add(delta.into()) {
            return Err(format!("its last record has offset {last}, but LastOffsetDelta is {delta}"));
        }
        if !rest.is_empty() {
            return Err(format!("it claims {count} records, but {} bytes are left over after them", rest.len()));
        }
        Ok(())
    }

    /// Returns the records in order.
    #[inline]
    pub fn records(&self) -> impl Iterator<Item = Record<'_>> {
        let mut rest = &*self.records;
        (0..self.count).map_while(move |_| self.record(&mut rest).ok())
    }

    /// Whether the broker set the timestamps.
    #[inline]
    pub fn has_log_append_time(&self) -> bool {
        self.attributes & LOG_APPEND_TIME != 0
    }

    /// Whether the batch belongs to a transaction.
    pub fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL != 0
    }

    /// Whether the batch holds a marker, which consumers do not return.
    #[inline]
    pub fn is_control(&self) -> bool {
        self.attributes & CONTROL != 0
    }

    #[inline(always)]
    fn record<'r>(&self, rest: &mut &'r [u8]) -> Result<Record<'r>, String> {
        let fields;
        (fields, *rest) = match usual(rest) {
            Some(read) => read,
            None => any(rest)?,
        };
        let Fields { timestamp_delta, offset_delta, key, value, headers } = fields;
        let timestamp = match self.has_log_append_time() {
            true => self.max_timestamp,
            false => self.base_timestamp.wrapping_add(timestamp_delta),
        };
        let control_type = key.filter(|_| self.is_control()).and_then(|key| key.get(2..)?.first_chunk());
        let control_type = control_type.copied().map(i16::from_be_bytes);
        Ok(Record { offset: self.base_offset.wrapping_add(offset_delta), timestamp, key, value, control_type, headers })
    }
}

/// Reads a record in any encoding, and returns the bytes after it.
#[cold]
pub(super) fn any(bytes: &[u8]) -> Result<(Fields<'_>, &[u8]), String> {
    let mut rest = Reader(bytes);
    let mut one = Reader(rest.text_of_varint()?.ok_or("the record's length is -1")?);
    one.take::<1>()?;
    let (timestamp_delta, offset_delta) = (one.varint(64)?, one.varint(32)?);
    let (key, value) = (one.text_of_varint()?, one.text_of_varint()?);
    let count = not_negative(one.varint(32)?, "header")?;
    let headers = one.0;
    for _ in 0..count {
        one.text_of_varint()?.ok_or("a header's key is null")?;
        one.text_of_varint()?;
    }
    if !one.0.is_empty() {
        return Err(format!("{} bytes are left over in the record", one.0.len()));
    }
    Ok((Fields { timestamp_delta, offset_delta, key, value, headers }, rest.0))
}

impl<'b> Record<'b> {
    /// Returns the key and the value of each header.
    #[inline]
    pub fn headers(&self) -> impl Iterator<Item = (&'b [u8], Option<&'b [u8]>)> + Clone + use<'b> {
        let mut rest = self.headers;
        std::iter::from_fn(move || {
            let header;
            (header, rest) = match rest {
                [] => return None,
                _ => usual_header(rest).or_else(|| any_header(rest))?,
            };
            Some(header)
        })
    }
}

#[cold]
fn any_header(bytes: &[u8]) -> Option<(Header<'_>, &[u8])> {
    let mut rest = Reader(bytes);
    Some(((rest.text_of_varint().ok()??, rest.text_of_varint().ok()?), rest.0))
}

fn not_negative(count: i64, of: &str) -> Result<i64, String> {
    if count < 0 { Err(format!("the {of} count is {count}")) } else { Ok(count) }
}

pub(super) fn has_crc(stated: u32, right: u32) -> Result<(), String> {
    if stated == right { Ok(()) } else { Err(format!("its CRC is {stated:08x}, but should be {right:08x}")) }
}

/// The unread bytes.
pub(super) struct Reader<'b>(pub(super) &'b [u8]);

impl<'b> Reader<'b> {
    pub(super) fn take<const N: usize>(&mut self) -> Result<[u8; N], String> {
        let (taken, rest) = self.0.split_first_chunk().ok_or("the data is truncated")?;
        self.0 = rest;
        Ok(*taken)
    }

    fn i16(&mut self) -> Result<i16, String> {
        self.take().map(i16::from_be_bytes)
    }

    pub(super) fn i32(&mut self) -> Result<i32, String> {
        self.take().map(i32::from_be_bytes)
    }

    pub(super) fn i64(&mut self) -> Result<i64, String> {
        self.take().map(i64::from_be_bytes)
    }

    /// Reads a zigzag varint of a 32-bit or 64-bit integer. Like kafka-clients, it drops the excess bits of the last byte.
    fn varint(&mut self, bits: u32) -> Result<i64, String> {
        let mut number = 0_u64;
        for shift in (0..bits).step_by(7) {
            let [byte] = self.take()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                number &= u64::MAX >> (64 - bits);
                return Ok((number >> 1).cast_signed() ^ -(number & 1).cast_signed());
            }
        }
        Err(format!("a varint has more than {} bytes", bits.div_ceil(7)))
    }

    /// Reads `length` bytes. A length of -1 means null.
    fn bytes(&mut self, length: i64) -> Result<Option<&'b [u8]>, String> {
        if length == -1 {
            return Ok(None);
        }
        let split = usize::try_from(length).ok().and_then(|length| self.0.split_at_checked(length));
        let (taken, rest) = split.ok_or_else(|| format!("invalid length {length}, {} bytes left", self.0.len()))?;
        self.0 = rest;
        Ok(Some(taken))
    }

    pub(super) fn text_of_int32(&mut self) -> Result<Option<&'b [u8]>, String> {
        let length = self.i32()?;
        self.bytes(length.into())
    }

    fn text_of_varint(&mut self) -> Result<Option<&'b [u8]>, String> {
        let length = self.varint(32)?;
        self.bytes(length)
    }
}
