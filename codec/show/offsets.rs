//! Opens the records of the topic `__consumer_offsets`. A key starts with the record's type, and a value with its version.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::{Arc, LazyLock};

use codec::{ApiVersion, DecodeError, Layout, MessageSpec, Protocol, Tree, Value, View, count_nodes, decode_into, hex};
use serde_json::to_writer;

/// A key or value with more values stays closed. Kafka's own are far smaller, and a compressed one may have any size.
const MOST_VALUES: usize = 1 << 21;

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

impl Record<'_> {
    /// Writes `{Offset, Timestamp, Type, Name, Key, Version, Value}`. A key or value of an unknown type or version stays
    /// hex. So does one that is not valid, and then there is an `Error` too, and the result is false.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<bool> {
        let record_type = self.key.and_then(prefix);
        let key = record_type.and_then(key_layout);
        let name = key.as_ref().map(|layout| layout.spec().name.trim_end_matches("Key"));
        let version = self.value.and_then(prefix).filter(|_| key.is_some());
        let value = record_type.zip(version).and_then(|(record_type, version)| value_layout(record_type, version));
        member("{\"Offset\":", &Value::Integer(self.offset), out)?;
        member(",\"Timestamp\":", &Value::Integer(self.timestamp), out)?;
        member(",\"Type\":", &record_type, out)?;
        member(",\"Name\":", &name, out)?;
        out.write_all(b",\"Key\":")?;
        let of_key = half(key.as_deref(), self.key, out)?;
        member(",\"Version\":", &version, out)?;
        out.write_all(b",\"Value\":")?;
        let of_value = half(value.as_deref(), self.value, out)?;
        let error = match (of_key, of_value) {
            _ if record_type.is_none() => Some("the key has no type".to_owned()),
            (Some(error), _) => Some(format!("key: {error}")),
            (_, Some(error)) => Some(format!("value: {error}")),
            _ if key.is_some() && self.value.is_some() && version.is_none() => {
                Some("the value has no version".to_owned())
            }
            _ => None,
        };
        if let Some(error) = &error {
            member(",\"Error\":", error, out)?;
        }
        out.write_all(b"}").map(|()| error.is_none())
    }
}

fn member(start: &str, value: &impl serde::Serialize, out: &mut dyn Write) -> io::Result<()> {
    out.write_all(start.as_bytes())?;
    Ok(to_writer(out, value)?)
}

/// Writes a key or a value, and returns why it does not decode. Like Kafka, it ignores bytes after the last field.
fn half(layout: Option<&Layout>, bytes: Option<&[u8]>, out: &mut dyn Write) -> io::Result<Option<DecodeError>> {
    let Some(bytes) = bytes else { return out.write_all(b"null").map(|()| None) };
    let (mut tree, mut error) = (Tree::new(), None);
    if let Some(layout) = layout.filter(|layout| bytes.len() < 1024 || count_nodes(layout, bytes, 2) <= MOST_VALUES) {
        match decode_into(layout, bytes, 2, &mut tree) {
            Ok(_) => return crate::json::write_small(View::new(layout, bytes, &tree), out).map(|()| None),
            Err(why) => error = Some(why),
        }
    }
    write!(out, "{{\"hex\":\"{}\"}}", hex(bytes)).map(|()| error)
}
