//! The one door for the files of earlier releases. It reads the number of a file's format, upgrades the JSON or TOML, and
//! only then parses today's types. So no other module has to know an earlier format or release.
//!
//! An upgrade happens in memory, and never changes a file.

pub mod bundles;
pub mod editions;
pub mod forms;
pub mod histories;
pub mod ids;
pub mod manifests;
pub mod recordings;
pub mod releases;
mod results;
mod rows;
mod sentence;
pub mod sessions;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};

/// Up to format 13, a release put its own number on the rows of an earlier one that it merged or rendered again. So
/// such a file may be of any earlier age, and gets each upgrade that has something to add.
const FIRST_WITH_TRUE_NUMBER: u64 = 14;

/// The format of a JSON document, or of the first line of a file of rows. The formats 1 and 2 lack the key.
pub fn format_of(json: &[u8]) -> u64 {
    #[derive(Deserialize)]
    struct Head {
        format: u64,
    }
    serde_json::from_slice(json).map_or(1, |head: Head| head.format)
}

/// Parses one JSON object from a file of this format.
fn parse<T: DeserializeOwned>(
    format: u64,
    json: &[u8],
    upgrade: impl FnOnce(&mut Map<String, Json>),
) -> serde_json::Result<T> {
    if format >= FIRST_WITH_TRUE_NUMBER {
        return serde_json::from_slice(json);
    }
    let mut keys = serde_json::from_slice(json)?;
    upgrade(&mut keys);
    serde_json::from_value(Json::Object(keys))
}
