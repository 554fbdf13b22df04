//! The message definitions that are compiled in.

use codec::{MessageSpec, Protocol};
use include_dir::{Dir, include_dir};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

static SCHEMAS: Dir = include_dir!("$CARGO_MANIFEST_DIR");

static BUNDLED: LazyLock<Protocol> = LazyLock::new(|| Protocol::lazy(bundled_texts().map(|(_, text)| text)));

/// The definitions compiled in: every version of every API that Apache Kafka 2.4 to 4.4 speaks.
pub fn bundled() -> &'static Protocol {
    &BUNDLED
}

/// Name and text of each definition compiled in, by name.
pub fn bundled_texts() -> impl Iterator<Item = (&'static str, &'static str)> {
    texts(&SCHEMAS)
}

/// The definitions of what messages carry as bytes: record batches and the consumer protocol. They belong to no API.
pub fn payloads() -> &'static Protocol {
    static PAYLOADS: LazyLock<Protocol> = LazyLock::new(|| Protocol::lazy(payload_texts().map(|(_, text)| text)));
    &PAYLOADS
}

/// Path and text of each definition of [`payloads`], by path.
pub fn payload_texts() -> impl Iterator<Item = (&'static str, &'static str)> {
    SCHEMAS.get_dir("payloads").into_iter().flat_map(texts)
}

/// Returns [`payloads`] if they define `message`, and otherwise `protocol`.
pub fn home<'p>(protocol: &'p Protocol, message: &str) -> &'p Protocol {
    if payloads().message(message).is_some() { payloads() } else { protocol }
}

/// All that a codec is judged on: the messages of `protocol`, and the [`payloads`].
pub fn with_payloads(protocol: &Protocol) -> impl Iterator<Item = &Arc<MessageSpec>> {
    protocol.messages().chain(payloads().messages())
}

fn texts(folder: &'static Dir) -> impl Iterator<Item = (&'static str, &'static str)> {
    let mut files: Vec<_> = folder
        .files()
        .filter(|file| file.path().extension().is_some_and(|extension| extension == "json"))
        // `cargo package` adds a file of its own.
        .filter(|file| !file.path().ends_with(".cargo_vcs_info.json"))
        .filter_map(|file| Some((file.path().to_str()?, file.contents_utf8()?)))
        .collect();
    files.sort_unstable();
    files.into_iter()
}

/// Apache Kafka releases, the oldest first, and the versions that each has of an API, by API key.
pub fn releases() -> Vec<(&'static str, BTreeMap<i16, &'static str>)> {
    let release = |line: &'static str| {
        let (release, apis) = line.split_once(' ')?;
        let api = |part: &'static str| part.split_once(':').and_then(|(key, range)| Some((key.parse().ok()?, range)));
        Some((release, apis.split(' ').filter_map(api).collect()))
    };
    include_str!("releases.txt").lines().filter_map(release).collect()
}
