//! Codec cases derived from the definitions, and helpers that read their bytes and values.

pub mod batches;
mod derive;
pub mod ledger;
mod part;
pub mod recipe;
mod releases;

pub use derive::{Derived, HowMany, changes, derive, fields_of, highest_tag};
pub use part::{JsonText, Part, PartDecoded, PartLayout};
pub use releases::once_newest;

/// Converts `DescribeConfigs` to `describe-configs`.
pub fn kebab(name: &str) -> String {
    let mut text = String::with_capacity(name.len() + 4);
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('-');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

/// Returns an upper bound on the number of JSON values in a line. Every value but the first follows a bracket or a
/// comma outside a string.
pub fn count_values(line: &str) -> usize {
    let (mut count, mut in_text, mut escaped) = (1, false, false);
    for byte in line.bytes() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_text => escaped = true,
            b'"' => in_text = !in_text,
            b'[' | b'{' | b',' if !in_text => count += 1,
            _ => {}
        }
    }
    count
}
