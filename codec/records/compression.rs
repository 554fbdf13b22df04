//! The compression codecs of record batches, numbered as in `Attributes`.

use std::io::Write as _;

use serde::{Deserialize, Serialize};

/// The stream header of snappy-java: a magic, the format version, and the minimum compatible version.
pub(super) const SNAPPY_HEADER: &[u8; 16] = b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01";

/// How the records of a batch are compressed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs, reason = "each is the codec of that name")]
pub enum Codec {
    #[default]
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Codec {
    const ALL: [(Codec, &'static str); 5] = [
        (Codec::None, "none"),
        (Codec::Gzip, "gzip"),
        (Codec::Snappy, "snappy"),
        (Codec::Lz4, "lz4"),
        (Codec::Zstd, "zstd"),
    ];

    /// Returns the codec selected by the lowest three bits of `Attributes`.
    pub fn of(attributes: i16) -> Result<Codec, String> {
        let number = usize::from(attributes.to_be_bytes()[1] & 7);
        Codec::ALL.get(number).map(|(codec, _)| *codec).ok_or_else(|| format!("unknown compression {number}"))
    }

    /// Returns the codec's number in `Attributes`.
    pub fn number(self) -> i16 {
        self as i16
    }

    /// Returns the codec's name, as used in configs.
    pub fn name(self) -> &'static str {
        Codec::ALL[self as usize].1
    }

    pub(super) fn compress(self, bytes: &[u8]) -> Result<Vec<u8>, String> {
        let wrong = |error: &dyn std::fmt::Display| format!("{}: {error}", self.name());
        match self {
            Codec::None => Ok(bytes.to_vec()),
            Codec::Gzip => {
                let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
                writer.write_all(bytes).and_then(|()| writer.finish()).map_err(|error| wrong(&error))
            }
            Codec::Snappy => {
                let block = snap::raw::Encoder::new().compress_vec(bytes).map_err(|error| wrong(&error))?;
                let length = u32::try_from(block.len()).map_err(|error| wrong(&error))?;
                Ok([&SNAPPY_HEADER[..], &length.to_be_bytes(), &block].concat())
            }
            Codec::Lz4 => {
                let mut writer = lz4_flex::frame::FrameEncoder::new(Vec::new());
                // After a flush, the header has no content size, like that of kafka-clients.
                writer.write_all(bytes).and_then(|()| writer.flush()).map_err(|error| wrong(&error))?;
                writer.finish().map_err(|error| wrong(&error))
            }
            Codec::Zstd => Ok(ruzstd::encoding::compress_to_vec(bytes, ruzstd::encoding::CompressionLevel::Fastest)),
        }
    }
}
