//! Keeps the page small: large details are gzipped, and a script unpacks them when they are opened.

use std::io::Write as _;

use base64::Engine as _;

/// How much of the details stays plain, in bytes. Most reports of one peer then need no script, which some CI servers forbid.
const PLAIN: usize = 1_000_000;

/// Turns each part into the rest of an element's start tag, followed by its content. The smallest parts stay plain.
pub(super) fn pack(mut parts: Vec<&mut String>) {
    parts.sort_by_key(|part| part.len());
    // A page of many peers needs the script anyway.
    let plain = if parts.iter().map(|part| part.len()).sum::<usize>() > 5 * PLAIN { 0 } else { PLAIN };
    let mut total = 0;
    for part in parts {
        total += part.len();
        *part = if total <= plain { format!(">{part}") } else { packed(part) };
    }
}

/// Like [`pack`], for a part that is never plain.
pub(super) fn packed(html: &str) -> String {
    let mut zipped = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    let zipped = zipped.write_all(html.as_bytes()).and_then(|()| zipped.finish()).expect("memory takes any bytes");
    let without_script = "These details need JavaScript. matrix.md and results.jsonl have them too.";
    format!(
        " data-packed=\"{}\"><noscript>{without_script}</noscript>",
        base64::engine::general_purpose::STANDARD.encode(zipped)
    )
}
