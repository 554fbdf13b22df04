//! Recognizes files that people take for a message, a log or a capture, and says what they are.

use std::path::Path;

const GIVE_THE_LOG: &str = "the records are in the .log file beside it";
const UNPACK: &str = "unpack it first";
const CONVERT: &str = "convert it with `editcap -F pcapng`";

/// The files in a broker's folders, by the extension after their offset or by their whole name.
const OF_BROKERS: [(&str, &str); 13] = [
    ("snapshot", "a producer snapshot"),
    ("index", "an offset index"),
    ("timeindex", "a time index"),
    ("txnindex", "an index of aborted transactions"),
    ("leader-epoch-checkpoint", "a list of leader epochs"),
    ("partition.metadata", "the file with a partition's topic id"),
    ("quorum-state", "a controller's state of the election"),
    ("meta.properties", "the file with a broker's ids"),
    ("cleaner-offset-checkpoint", "a list of cleaned offsets"),
    ("log-start-offset-checkpoint", "a list of start offsets"),
    ("recovery-point-offset-checkpoint", "a list of flushed offsets"),
    ("replication-offset-checkpoint", "a list of high watermarks"),
    (".kafka_cleanshutdown", "the mark of a clean shutdown"),
];

/// Files by their first bytes. As the size of a frame, each would be above 100 MiB.
const SIGNATURES: [(&[u8], &str, &str); 11] = [
    (b"PK\x03\x04", "a zip archive", UNPACK),
    (b"7z\xbc\xaf", "a 7z archive", UNPACK),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd", UNPACK),
    (b"\xfd7zXZ", "compressed with xz", UNPACK),
    (b"BZh91AY", "compressed with bzip2", UNPACK),
    (b"snoop\0\0\0", "a capture of snoop", CONVERT),
    (b"GMBU\0", "a capture of Network Monitor", CONVERT),
    (b"\x34\xcd\xb2\xa1", "a modified pcap file", CONVERT),
    (b"\x89PNG", "a picture", "give the bytes that it shows as text"),
    (b"-----BEGIN ", "a certificate or a key", "TLS cannot be decoded, so capture a listener without it"),
    (b"\xfe\xed\xfe\xed", "a Java keystore", "TLS cannot be decoded, so capture a listener without it"),
];

/// Says what a file is and what to do, judging by its name and its first bytes.
pub(super) fn describe(path: &str, start: &[u8]) -> Option<String> {
    let name = Path::new(path).file_name()?.to_str()?;
    let is_offset = |stem: &str| stem.len() == 20 && stem.bytes().all(|digit| digit.is_ascii_digit());
    let mut parts = name.split('.');
    let kind = if parts.next().is_some_and(is_offset) { parts.next()? } else { name };
    if let Some((_, what)) = OF_BROKERS.iter().find(|(known, _)| *known == kind) {
        let is_beside_a_log = kind != name || ["leader-epoch-checkpoint", "partition.metadata"].contains(&name);
        let advice = if is_beside_a_log { GIVE_THE_LOG } else { "the records are in the .log files of each partition" };
        return Some(format!("{path} is {what}: {advice}"));
    }
    let (_, what, advice) = SIGNATURES.iter().find(|(signature, ..)| start.starts_with(signature))?;
    Some(format!("{path} is {what}: {advice}"))
}

/// Says why a file has nothing to decode.
pub(super) fn describe_blank(path: &str, content: &[u8]) -> Option<String> {
    match content {
        [] => Some(format!("{path} is empty")),
        _ if content.iter().all(|byte| *byte == 0) => {
            Some(format!("{path} has only zeros, as a log segment does before its first record"))
        }
        _ => None,
    }
}

/// Says what a text is that has no bytes.
pub(super) fn describe_text(path: &str, text: &str) -> Option<String> {
    let line = text.trim_start().lines().next()?;
    let is_json = |text: &str| serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok();
    let is_logged = [" TRACE ", " DEBUG ", " INFO ", " WARN ", " ERROR "].iter().any(|level| line.contains(level));
    if line.starts_with('{') && (is_json(line) || is_json(text)) {
        Some(format!("{path} is JSON, and has no bytes: `encode` turns a value into bytes"))
    } else if is_logged {
        Some(format!(
            "{path} is the text log of a program, without a whole dump: copy the bytes from it, or give a log segment"
        ))
    } else {
        None
    }
}
