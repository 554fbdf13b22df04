//! Shows the batches and records inside a records field, which is opaque to the codec.

use super::abridge::Omitted;
use super::lines::{Detail, Place, Writer, join};
use super::value_text::{octets_text, uvarint};
use super::{Kind, Message};
use codec::{MessageKind, NodeRef, WireType};
use records::{Batch, Budget, ReadError, Record};

/// The header of a batch of magic 2: name, type, size in bytes, meaning. Protocol guide, "Record Batch".
const FIELDS: [(&str, &str, usize, &str); 13] = [
    ("baseOffset", "int64", 8, "offset of the first record"),
    ("batchLength", "int32", 4, "bytes after this field"),
    ("partitionLeaderEpoch", "int32", 4, "set by the broker"),
    ("magic", "int8", 1, "format of the batch"),
    ("crc", "uint32", 4, "CRC-32C of everything after it"),
    ("attributes", "int16", 2, "compression, timestamp type, transactional, control"),
    ("lastOffsetDelta", "int32", 4, "last offset minus baseOffset"),
    ("baseTimestamp", "int64", 8, "timestamp of the first record, or -1"),
    ("maxTimestamp", "int64", 8, "greatest timestamp, or -1"),
    ("producerId", "int64", 8, "-1 without an idempotent producer"),
    ("producerEpoch", "int16", 2, "-1 without an idempotent producer"),
    ("baseSequence", "int32", 4, "-1 without an idempotent producer"),
    ("recordsCount", "int32", 4, "number of records, which may be compressed"),
];
/// The size of a batch header in bytes.
const HEADER: usize = 61;

/// Formats a record as one line of JSON that is safe to display.
pub fn record_text(record: &Record<'_>) -> String {
    let mut json = Vec::with_capacity(128 + record.key.map_or(0, <[u8]>::len) + record.value.map_or(0, <[u8]>::len));
    let _ = serde_json::to_writer(&mut json, record);
    let json = String::from_utf8(json).unwrap_or_default();
    if json.is_ascii() && !json.contains('\x7f') { json } else { crate::text::visible_json(&json) }
}

/// Like [`record_text`], for a record of `__consumer_offsets`.
fn opened_text(record: &Record<'_>) -> String {
    let mut json = Vec::new();
    let _ = crate::offsets::Record::from(record).write(&mut crate::text::VisibleJson(&mut json));
    String::from_utf8(json).unwrap_or_default()
}

impl Message<'_> {
    /// Fails with the offset of the first field of records that is malformed or exceeds a limit. `counts` adds the limit
    /// on the number of records, which their JSON has.
    pub fn check_records(&self, counts: bool) -> Result<(), (usize, ReadError)> {
        let mut budget = Budget::default();
        let is_request = self.body().is_some_and(|body| body.layout().spec().kind == MessageKind::Request);
        // A snapshot is fetched in pieces that start and end anywhere (KIP-630).
        let is_aligned = |node: &NodeRef| node.layout_field().is_some_and(|field| &*field.name != "UnalignedRecords");
        self.records().into_iter().filter(is_aligned).try_for_each(|node| {
            let bytes = node.octets().unwrap_or_default();
            let read = if counts {
                records::read_each(bytes, &mut budget).map(drop)
            } else {
                records::verify(bytes, &mut budget)
            };
            // Only a broker may truncate the last batch. From a producer, the broker would drop it.
            let whole = || match is_request && is_truncated(bytes) {
                true => Err(ReadError::Malformed("the last batch is truncated".to_owned())),
                false => Ok(()),
            };
            read.and_then(|()| whole()).map_err(|error| (node.node().start as usize, error))
        })
    }
}

fn is_truncated(mut rest: &[u8]) -> bool {
    /// The size of a batch's offset and length, which its length does not include.
    const PREFIX: usize = 12;
    while !rest.is_empty() {
        let length = rest.get(8..).and_then(|rest| rest.first_chunk()).map(|length| u32::from_be_bytes(*length));
        let Some(after) = length.and_then(|length| rest.get(PREFIX..)?.get(length as usize..)) else { return true };
        rest = after;
    }
    false
}

impl Writer<'_> {
    /// Writes the lines for the length and the magic 2 batches of a records field. Legacy or truncated data is not
    /// expanded.
    pub(super) fn batches(&mut self, records: &[u8], node: NodeRef<'_>, at: Place<'_>) {
        let start = node.node().end as usize - records.len();
        let at = Place { kind: Kind::Records, ..at };
        let (mut position, mut index, mut omitted) = (0, 0, Omitted::of("RecordBatch struct"));
        while let Some(batch) =
            records.get(position..).filter(|batch| batch.len() >= HEADER && batch.get(16) == Some(&2))
        {
            let length = batch.get(8..12).and_then(|length| length.try_into().ok()).map_or(0, u32::from_be_bytes);
            let size = length as usize + 12;
            if size < HEADER || size > batch.len() {
                break;
            }
            if index == 0 {
                let (path, span) = (join(at.path, "length"), node.node().start as usize..start);
                let compact = matches!(node.wire(), Some(WireType::Bytes { compact: true, .. }));
                let type_name = if compact { "uvarint" } else { "int32" };
                let value = match compact {
                    true => format!("{} (compact, len+1)", uvarint(self.bytes, span.start).0),
                    false => records.len().to_string(),
                };
                let line = self.push(at.depth, "length", Some(&path), type_name, span, at.kind);
                (line.value, line.note) = (value, "bytes of records".to_owned());
            }
            if self.omits(&mut omitted, start + position..start + position + size, false, at) {
                (position, index) = (position + size, index + 1);
                continue;
            }
            let path = format!("{}[{index}]", at.path);
            let name = format!("RecordBatch[{index}]");
            let from = start + position;
            let line = self.push(at.depth, name, Some(&path), "RecordBatch v2", from..from + size, at.kind);
            line.value = "struct".to_owned();
            let mut field_start = 0;
            for (name, type_name, width, note) in FIELDS {
                let octets = batch.get(field_start..field_start + width).unwrap_or_default();
                // Sign-extend every field except the unsigned CRC.
                let unsigned = octets.iter().fold(0_u64, |value, &byte| value << 8 | u64::from(byte));
                let unused = 64 - 8 * u32::try_from(width).unwrap_or(8);
                let value = match type_name {
                    "uint32" => format!("{unsigned:#010x}"),
                    _ => ((unsigned << unused).cast_signed() >> unused).to_string(),
                };
                let span = from + field_start..from + field_start + width;
                let line = self.push(at.depth + 1, name, Some(&join(&path, name)), type_name, span, at.kind);
                (line.value, line.note) = (value, note.to_owned());
                field_start += width;
            }
            if size > HEADER {
                let span = from + HEADER..from + size;
                let read = Batch::read(batch.get(..size).unwrap_or_default(), &mut self.records);
                let line =
                    self.push(at.depth + 1, "records", Some(&join(&path, "records")), "bytes", span.clone(), at.kind);
                line.value = octets_text(batch.get(HEADER..size).unwrap_or_default());
                match read {
                    Ok(read) => {
                        let mut omitted = Omitted::of("record");
                        for (number, record) in read.records().enumerate() {
                            if self.abridger.omits_record(&record) {
                                omitted.add(span.clone());
                                continue;
                            }
                            self.omitted(&mut omitted, Place { depth: at.depth + 2, ..at });
                            let value = match self.detail {
                                Detail::Places => String::new(),
                                Detail::All if self.has_offsets && !read.is_control() => opened_text(&record),
                                Detail::All => record_text(&record),
                            };
                            // All records share one span, because a compressed record has no offset in the input.
                            let line = self.push(
                                at.depth + 2,
                                format!("Record[{number}]"),
                                None,
                                "Record",
                                span.clone(),
                                at.kind,
                            );
                            line.value = value;
                        }
                        self.omitted(&mut omitted, Place { depth: at.depth + 2, ..at });
                    }
                    Err(what) => line.note = format!("batch {index}: {what}"),
                }
            }
            (position, index) = (position + size, index + 1);
        }
        self.omitted(&mut omitted, at);
        if index > 0 && position < records.len() {
            let rest = records.get(position..).unwrap_or_default();
            let span = start + position..start + records.len();
            let line = self.push(at.depth, "rest", Some(&join(at.path, "rest")), "bytes", span, at.kind);
            (line.value, line.note) = (octets_text(rest), "not a complete batch with magic 2".to_owned());
        }
    }
}
