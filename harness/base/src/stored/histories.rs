//! Reads the histories of earlier releases.

use serde::de::DeserializeOwned;

use super::{format_of, parse};

/// The parts of the work that came with format 4.
const LATER_PARTS: [&str; 4] = ["pipeline", "consumer-groups", "mixed-groups", "share-groups"];

/// Parses the first line.
pub fn head<T: DeserializeOwned>(line: &[u8]) -> serde_json::Result<T> {
    let format = format_of(line);
    parse(format, line, |head| {
        let left_out = head.get_mut("left_out").and_then(|parts| parts.as_object_mut()).filter(|_| format < 4);
        let why = "the release that wrote the history had no such work";
        left_out.into_iter().for_each(|parts| parts.extend(LATER_PARTS.map(|part| (part.to_owned(), why.into()))));
    })
}

/// Whether the clients that wrote a history of this format have checked each response against the invariants.
pub fn has_invariants(format: u64) -> bool {
    format >= 8
}
