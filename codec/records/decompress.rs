//! Decompresses records as kafka-clients does, which differs from each codec's own specification.
//! `tests/kafka-clients.txt` records what kafka-clients accepts.

use std::fmt::Display;
use std::io::Read;

use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};
use twox_hash::{XxHash32, XxHash64};

use super::compression::SNAPPY_HEADER;
use super::{Codec, ReadError};

const GZIP_MAGIC: &[u8] = b"\x1f\x8b\x08";
const LZ4_MAGIC: &[u8] = b"\x04\x22\x4d\x18";
/// Neither a snappy block nor an lz4 block expands by a greater factor.
const MAX_BLOCK_RATIO: usize = 255;

impl Codec {
    /// Decompresses the records of a batch with this magic. `budget` is the number of bytes that they may expand to.
    /// A failure reduces it too, so that a caller that goes on to the next batch does bounded work.
    pub(super) fn decompress(self, bytes: &[u8], magic: u8, budget: &mut usize) -> Result<Vec<u8>, ReadError> {
        let mut output = Output { bytes: Vec::new(), limit: *budget };
        let result = match self {
            Codec::None => return Ok(bytes.to_vec()),
            Codec::Gzip => gzip(bytes, &mut output),
            Codec::Snappy => snappy(bytes, &mut output),
            Codec::Lz4 => lz4(bytes, magic, &mut output),
            Codec::Zstd if magic < 2 => return Err(format!("zstd needs magic 2, not {magic}").into()),
            Codec::Zstd => zstd(bytes, &mut output),
        };
        *budget = output.limit.saturating_sub(output.bytes.len());
        match result {
            Ok(()) => Ok(output.bytes),
            Err(ReadError::Malformed(what)) => Err(format!("the records are not valid {}: {what}", self.name()).into()),
            Err(over_budget) => Err(over_budget),
        }
    }
}

/// The decompressed bytes so far.
struct Output {
    bytes: Vec<u8>,
    limit: usize,
}

impl Output {
    fn has_room(&self, more: usize) -> Result<(), ReadError> {
        if self.bytes.len().saturating_add(more) > self.limit {
            return Err(ReadError::OverBudget("the decompressed records exceed the size limit".to_owned()));
        }
        Ok(())
    }

    fn read_from(&mut self, reader: impl Read) -> Result<(), ReadError> {
        // Read one extra byte to detect output that exceeds the limit.
        let room = (self.limit - self.bytes.len()) as u64 + 1;
        reader.take(room).read_to_end(&mut self.bytes).map_err(malformed)?;
        self.has_room(0)
    }

    fn push(&mut self, bytes: &[u8]) -> Result<(), ReadError> {
        self.has_room(bytes.len())?;
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }
}

fn malformed(error: impl Display) -> ReadError {
    error.to_string().into()
}

fn take<'b>(rest: &mut &'b [u8], count: usize) -> Result<&'b [u8], ReadError> {
    rest.split_off(..count).ok_or_else(|| "the data is truncated".into())
}

fn take_u32_le(rest: &mut &[u8]) -> Result<u32, ReadError> {
    take(rest, 4)?.try_into().map(u32::from_le_bytes).map_err(malformed)
}

/// Reads all members, and ignores other bytes after them.
fn gzip(mut rest: &[u8], output: &mut Output) -> Result<(), ReadError> {
    loop {
        output.read_from(flate2::bufread::GzDecoder::new(&mut rest))?;
        if !rest.starts_with(GZIP_MAGIC) {
            return Ok(());
        }
    }
}

/// Reads one or more streams of snappy-java, or a single block without a header.
fn snappy(mut rest: &[u8], output: &mut Output) -> Result<(), ReadError> {
    let mut block = |block: &[u8]| {
        let length = snap::raw::decompress_len(block).map_err(malformed)?;
        if length / MAX_BLOCK_RATIO > block.len() {
            return Err(format!("a block of {} bytes cannot expand to {length} bytes", block.len()).into());
        }
        output.has_room(length)?;
        output.push(&snap::raw::Decoder::new().decompress_vec(block).map_err(malformed)?)
    };
    let starts_stream = |bytes: &[u8]| bytes.len() >= SNAPPY_HEADER.len() && bytes.starts_with(&SNAPPY_HEADER[..8]);
    if !starts_stream(rest) {
        return block(rest);
    }
    while rest.len() >= 4 {
        if starts_stream(rest) {
            take(&mut rest, SNAPPY_HEADER.len())?;
        } else {
            let length = take_u32_le(&mut rest)?.swap_bytes();
            block(take(&mut rest, length as usize)?)?;
        }
    }
    Ok(())
}

/// Reads one frame of independent blocks. Ignores its content size, its content checksum and any bytes after it.
fn lz4(mut rest: &[u8], magic: u8, output: &mut Output) -> Result<(), ReadError> {
    const INDEPENDENT_BLOCKS: u8 = 1 << 5;
    const BLOCK_CHECKSUMS: u8 = 1 << 4;
    const CONTENT_SIZE: u8 = 1 << 3;
    const CONTENT_CHECKSUM: u8 = 1 << 2;
    const UNCOMPRESSED: u32 = 1 << 31;
    if take(&mut rest, LZ4_MAGIC.len())? != LZ4_MAGIC {
        return Err("the frame has the wrong magic number".into());
    }
    let has_size = rest.first().is_some_and(|flags| flags & CONTENT_SIZE != 0);
    let descriptor = take(&mut rest, if has_size { 10 } else { 2 })?;
    let (flags, size_code) = (descriptor[0], descriptor[1]);
    // Version 1, no dictionary, no reserved bits, and a block size from 64 KiB to 4 MiB.
    if flags & 0b1100_0011 != 0b0100_0000 || size_code & 0b1100_1111 != 0b0100_0000 {
        return Err(format!("Kafka does not support the frame descriptor {flags:02x}{size_code:02x}").into());
    }
    if flags & INDEPENDENT_BLOCKS == 0 {
        return Err("Kafka does not support linked blocks".into());
    }
    // Kafka wrote a wrong header checksum with magic 0, so readers skip it (KIP-57).
    if take(&mut rest, 1)?[0] != XxHash32::oneshot(0, descriptor).to_le_bytes()[1] && magic > 0 {
        return Err("the header checksum is wrong".into());
    }
    let max_block = 1_usize << (8 + 2 * (size_code >> 4));
    loop {
        let header = take_u32_le(&mut rest)?;
        let block = match (header & !UNCOMPRESSED) as usize {
            0 => return take(&mut rest, if flags & CONTENT_CHECKSUM == 0 { 0 } else { 4 }).map(drop),
            size if size > max_block => return Err(format!("a block has {size} bytes, more than {max_block}").into()),
            size => take(&mut rest, size)?,
        };
        if flags & BLOCK_CHECKSUMS != 0 && take_u32_le(&mut rest)? != XxHash32::oneshot(0, block) {
            return Err("a block checksum is wrong".into());
        }
        if header & UNCOMPRESSED == 0 {
            let room = max_block.min(block.len() * MAX_BLOCK_RATIO);
            output.push(&lz4_flex::block::decompress(block, room).map_err(malformed)?)?;
        } else {
            output.push(block)?;
        }
    }
}

/// Reads all frames, and verifies the size and the checksum that each declares.
fn zstd(mut rest: &[u8], output: &mut Output) -> Result<(), ReadError> {
    const MAX_BLOCK: usize = 128 << 10;
    const RESERVED: u8 = 0b0000_1000;
    const HAS_SIZE: u8 = 0b1110_0000;
    while !rest.is_empty() {
        // A decoder that is used again would reserve the whole window that the frame declares.
        let (mut decoder, start) = (FrameDecoder::new(), output.bytes.len());
        // The first byte of the header (RFC 8878, 3.1.1.1.1).
        let descriptor = rest.get(4).copied().unwrap_or_default();
        match decoder.init(&mut rest) {
            Ok(()) if descriptor & RESERVED != 0 => return Err("a frame sets the reserved bit".into()),
            Ok(()) => {}
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame { length, .. })) => {
                take(&mut rest, length as usize)?;
                continue;
            }
            Err(error) => return Err(malformed(error)),
        }
        // As a stream, the decoder would hold back a window of up to 128 MiB before the limit sees a byte.
        let room = output.limit - start;
        let is_whole = decoder.decode_blocks(&mut rest, BlockDecodingStrategy::UptoBytes(room + 1));
        if !matches!(is_whole, Ok(true)) {
            // What it decoded counts too, and only the number of blocks is known.
            output.limit -= room.min(decoder.blocks_decoded().saturating_mul(MAX_BLOCK));
            return is_whole.map_err(malformed).and_then(|_| output.has_room(room + 1));
        }
        output.has_room(decoder.can_collect())?;
        output.read_from(&mut decoder)?;
        let content = &output.bytes[start..];
        if descriptor & HAS_SIZE != 0 && decoder.content_size() != content.len() as u64 {
            return Err(format!("a frame declares {} bytes, but has {}", decoder.content_size(), content.len()).into());
        }
        // ruzstd's feature `hash` would compute this too, but it also changes the frames that the cases send.
        let is_right = |checksum| u64::from(checksum) == XxHash64::oneshot(0, content) & 0xffff_ffff;
        if !decoder.get_checksum_from_data().is_none_or(is_right) {
            return Err("the checksum is wrong".into());
        }
    }
    Ok(())
}
