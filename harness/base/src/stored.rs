//! The one door for the files of earlier releases.

pub mod bundles;
pub mod editions;

use serde::Deserialize;

/// The format of a JSON document, or of the first line of a file of rows. The formats 1 and 2 lack the key.
pub fn format_of(json: &[u8]) -> u64 {
    #[derive(Deserialize)]
    struct Head {
        format: u64,
    }
    serde_json::from_slice(json).map_or(1, |head: Head| head.format)
}
