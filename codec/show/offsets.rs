//! Opens the records of the topic `__consumer_offsets`. A key starts with the record's type, and a value with its version.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use codec::{ApiVersion, Layout, MessageSpec, Protocol};

/// The definitions by record type and by `key` or `value`. `tools/offsets-definitions` writes the file.
static DEFINITIONS: LazyLock<BTreeMap<(i16, &str), Protocol>> = LazyLock::new(|| {
    let definition = |paragraph: &'static str| {
        let (head, text) = paragraph.split_once('\n')?;
        let (number, half) = head.split_once(' ')?;
        Some(((number.parse().ok()?, half), Protocol::lazy([text])))
    };
    include_str!("offsets.txt").split("\n\n").filter_map(definition).collect()
});

/// Returns the number that a key or a value starts with.
pub(super) fn prefix(bytes: &[u8]) -> Option<i16> {
    bytes.first_chunk().copied().map(i16::from_be_bytes)
}

fn layout(record_type: i16, half: &str, version: i16) -> Option<Arc<Layout>> {
    let protocol = DEFINITIONS.get(&(record_type, half))?;
    let spec: &MessageSpec = protocol.messages().next()?;
    protocol.layout(&spec.name, ApiVersion(version)).ok()
}

pub(super) fn key_layout(record_type: i16) -> Option<Arc<Layout>> {
    layout(record_type, "key", 0)
}

pub(super) fn value_layout(record_type: i16, version: i16) -> Option<Arc<Layout>> {
    layout(record_type, "value", version)
}

/// A record, whichever reader it is from.
#[derive(Clone, Copy, Debug)]
pub struct Record<'b> {
    /// The offset in the partition.
    pub offset: i64,
    /// The timestamp that a consumer sees.
    pub timestamp: i64,
    /// The key, unless it is null.
    pub key: Option<&'b [u8]>,
    /// The value, unless the record is a tombstone.
    pub value: Option<&'b [u8]>,
}

impl<'b> From<&'b records::OwnedRecord> for Record<'b> {
    fn from(record: &'b records::OwnedRecord) -> Record<'b> {
        let (key, value) = (record.key.as_deref(), record.value.as_deref());
        Record { offset: record.offset, timestamp: record.timestamp, key, value }
    }
}

impl<'b> From<&records::Record<'b>> for Record<'b> {
    fn from(record: &records::Record<'b>) -> Record<'b> {
        Record { offset: record.offset, timestamp: record.timestamp, key: record.key, value: record.value }
    }
}
