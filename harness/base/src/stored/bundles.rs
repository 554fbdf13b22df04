//! What the bundles of earlier releases have beside their data.

/// Bundles have held only data since this format.
const WITHOUT_PAGES: u64 = 14;

const PAGES: [&str; 7] =
    ["README.txt", "index.html", "matrix.json", "matrix.md", "junit.xml", "badge.json", "certificate.html"];

/// Whether a bundle of this format may have a rendered file of this name. Nothing reads such a file.
pub fn is_page(format: u64, name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-@".contains(letter);
    let is_evidence = |file: &str| file.chars().all(is_plain) && (file.ends_with(".pcap") || file.ends_with(".txt"));
    format < WITHOUT_PAGES && (PAGES.contains(&name) || name.strip_prefix("evidence/").is_some_and(is_evidence))
}
