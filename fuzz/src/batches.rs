//! The properties of the reader and the writer of record batches. The tests of the harness include this file too.

use records::{Budget, Codec, OwnedBatch, ReadError};

/// The size of a batch's offset and length.
const BEFORE: usize = 12;
/// The size of a batch's header.
pub const HEADER: usize = 61;

/// Returns the batches that an input stands for. Mutations would hardly ever get past a length or a checksum, so the
/// bits of the first byte ask for repairs of the rest:
///
/// - 1: the length of the first batch covers everything;
/// - 2: each checksum is right;
/// - 4: a compressed message wraps everything. It has magic 1 if 8 is set too, and log append time if 16 is.
pub fn repaired(input: &[u8]) -> Vec<u8> {
    let Some((repairs, bytes)) = input.split_first() else { return Vec::new() };
    let mut bytes = bytes.to_vec();
    if repairs & 1 != 0 {
        set_length(&mut bytes);
    }
    if repairs & 2 != 0 {
        set_checksums(&mut bytes);
    }
    if repairs & 4 != 0 {
        bytes = wrapped(&bytes, repairs >> 3 & 1, repairs & 16 != 0);
    }
    bytes
}

/// Makes the bytes one batch.
pub fn set_length(bytes: &mut [u8]) {
    if let Some(length) = bytes.len().checked_sub(BEFORE) {
        bytes[8..BEFORE].copy_from_slice(&(length as u32).to_be_bytes());
    }
}

/// Splits off the first batch, if it is whole.
fn first(bytes: &mut [u8]) -> Option<(&mut [u8], &mut [u8])> {
    let length = u32::from_be_bytes(*bytes.get(8..)?.first_chunk()?);
    bytes.split_at_mut_checked(BEFORE + length as usize)
}

/// Corrects the checksum of each batch and message.
pub fn set_checksums(mut rest: &mut [u8]) {
    while let Some((one, after)) = first(rest) {
        match one.get(16) {
            Some(2) if one.len() >= 21 => {
                let crc = records::crc32c(&one[21..]);
                one[17..21].copy_from_slice(&crc.to_be_bytes());
            }
            Some(0 | 1) => {
                let mut crc = flate2::Crc::new();
                crc.update(&one[16..]);
                one[12..16].copy_from_slice(&crc.sum().to_be_bytes());
            }
            _ => {}
        }
        rest = after;
    }
}

/// Returns a message whose value is one snappy block with one literal.
fn wrapped(inner: &[u8], magic: u8, has_log_append_time: bool) -> Vec<u8> {
    let mut block = Vec::new();
    codec::wire::write_uvarint(&mut block, inner.len() as u32);
    if let Some(last) = inner.len().checked_sub(1) {
        block.extend([&[63 << 2][..], &(last as u32).to_le_bytes(), inner].concat());
    }
    let timestamp = &7_i64.to_be_bytes()[..8 * usize::from(magic)];
    let start = [&100_i64.to_be_bytes()[..], &[0; 8], &[magic, 2 | u8::from(has_log_append_time) << 3], timestamp];
    let mut bytes = [&start.concat()[..], &[0xff; 4], &(block.len() as u32).to_be_bytes(), &block].concat();
    set_length(&mut bytes);
    set_checksums(&mut bytes);
    bytes
}

/// The memory that [`read_and_come_back`] may use: in proportion to the input, or to the budget if it is compressed.
pub fn memory_limit(bytes: &[u8]) -> usize {
    let (mut rest, mut is_compressed) = (&mut bytes.to_vec()[..], false);
    while let Some((one, after)) = first(rest) {
        let attributes = one.get(if one.get(16) == Some(&2) { 22 } else { 17 });
        is_compressed |= attributes.is_some_and(|attributes| attributes & 7 != 0);
        rest = after;
    }
    if is_compressed { 5 * (32 << 20) } else { (1 << 20) + 1000 * bytes.len() }
}

/// The fuzz target `batches`. All ways to read agree, and what they read is written and read again without a change.
pub fn read_and_come_back(bytes: &[u8]) {
    let read = OwnedBatch::read_all(bytes, &mut Budget::default());
    // Verifying keeps no records, so it has no limit on their number.
    if !matches!(read, Err(ReadError::OverBudget(_))) {
        let verified = records::verify(bytes, &mut Budget::default());
        assert_eq!(verified.as_ref().err(), read.as_ref().err(), "verifying and reading differ");
    }
    let Ok(batches) = read else { return };
    if !is_small(&batches) {
        return;
    }
    let json = records::try_read(bytes, &mut Budget::default()).expect("what can be read has a JSON form");
    let json = json.as_array().expect("the JSON form is an array");
    assert_eq!(json.len(), batches.len(), "the JSON form has other batches");
    for (batch, json) in batches.iter().zip(json) {
        if batch.magic == 2 {
            assert_eq!(OwnedBatch::from_json(json).as_ref(), Ok(batch), "a batch changed in its JSON form: {json}");
        }
        comes_back(batch);
    }
    // A broker may cut the last batch anywhere.
    let cut = OwnedBatch::read_all(&bytes[..bytes.len() * 2 / 3], &mut Budget::default());
    assert!(cut.as_ref().is_ok_and(|cut| batches.starts_with(cut)), "cut batches are read differently: {cut:?}");
}

/// Whether the batches are worth more time.
pub fn is_small(batches: &[OwnedBatch]) -> bool {
    let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
    let sizes = batches.iter().flat_map(|batch| &batch.records).map(|record| {
        let headers: usize = record.headers.iter().map(|(key, value)| 32 + key.len() + length(value)).sum();
        128 + length(&record.key) + length(&record.value) + headers
    });
    sizes.sum::<usize>() < 256 << 10
}

fn comes_back(batch: &OwnedBatch) {
    // In the old formats, compression and log append time belong to the wrapper, and each batch is one message in it.
    let batch = &match batch.magic {
        2 => batch.clone(),
        _ => OwnedBatch { codec: Codec::None, has_log_append_time: false, ..batch.clone() },
    };
    let bytes = batch.encode().unwrap_or_else(|error| panic!("cannot write {batch:?}: {error}"));
    let again = OwnedBatch::read_all(&bytes, &mut Budget::default());
    assert_eq!(again.as_deref(), Ok(std::slice::from_ref(batch)), "a batch changed in a round trip");
}
