//! The number of the format of stored files. One number covers all kinds of files. See docs/formats.md.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The format that this release writes. It reads all earlier ones.
pub const CURRENT: u64 = 18;

/// The key `format` of a stored file. It is written as [`CURRENT`], and a higher number cannot be read. A file may lack the key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Format;

impl Serialize for Format {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(CURRENT)
    }
}

impl<'de> Deserialize<'de> for Format {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Format, D::Error> {
        refusal(u64::deserialize(deserializer)?).map_or(Ok(Format), |why| Err(D::Error::custom(why)))
    }
}

fn refusal(format: u64) -> Option<String> {
    (format > CURRENT).then(|| {
        let version = env!("CARGO_PKG_VERSION");
        format!(
            "the file has format {format} of a newer release; kafka-conform {version} reads up to {CURRENT}: upgrade it"
        )
    })
}

/// The only key that every format will have.
#[derive(Deserialize)]
struct Head {
    format: u64,
}

/// Returns the error for JSON from a newer release. Call it if a file does not parse, because the parser may have
/// stopped at a new key before it reached `format`.
pub fn newer_json(text: impl AsRef<[u8]>) -> Option<String> {
    refusal(serde_json::from_slice::<Head>(text.as_ref()).ok()?.format)
}

/// Like [`newer_json`], for TOML.
pub fn newer_toml(text: &str) -> Option<String> {
    refusal(toml::from_str::<Head>(text).ok()?.format)
}

/// Parses a stored JSON document.
pub fn from_json<'t, T: Deserialize<'t>>(text: &'t str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| newer_json(text).unwrap_or_else(|| error.to_string()))
}
