//! Writes a message as JSON while walking it, because the JSON can be a hundred times larger than the message.

use std::io::{self, BufWriter, Write};

use codec::{DecodeError, Layout, NodeKind, NodeRef, Tree, Value, View, WireType, count_nodes, decode_into, hex};
use records::{Budget, ReadBatch};
use serde::Serializer as _;
use serde_json::to_writer;

use super::lines::{Detail, each_bare_line};
use super::offsets::{self, key_layout, prefix, value_layout};
use super::{Message, consumer};

const BUFFER: usize = 64 << 10;
/// A key or value with more values stays closed. Kafka's own are far smaller, and a compressed one may have any size.
const MOST_VALUES: usize = 1 << 21;

/// Writes the same JSON as serializing [`View::value`], without building that value.
pub fn write_value(view: View<'_>, out: &mut dyn Write) -> io::Result<()> {
    write_whole(view, &mut None, out)
}

/// Like [`write_value`], but opens the bytes that have a known format. Beside its `hex`, such a field has `batches`,
/// `subscription` or `assignment`. Records that cannot be read have `error`.
pub fn write_opened(view: View<'_>, out: &mut dyn Write) -> io::Result<()> {
    write_whole(view, &mut Some(Opening::default()), out)
}

impl Message<'_> {
    /// Like [`write_opened`], for its header or body. After [`Message::with_offsets`], records also have `offsets`.
    pub fn write_opened(&self, view: View<'_>, out: &mut dyn Write) -> io::Result<()> {
        write_whole(view, &mut Some(Opening { has_offsets: self.has_offsets, ..Opening::default() }), out)
    }
}

/// Like [`write_opened`], without a buffer of its own.
fn write_small(view: View<'_>, mut out: &mut dyn Write) -> io::Result<()> {
    value(view, view.root(), &mut Some(Opening::default()), &mut out)
}

/// How to open records.
#[derive(Default)]
struct Opening {
    budget: Budget,
    has_offsets: bool,
}

/// Writes the same JSON as serializing what [`records::try_read`] returns, without building that value.
pub(super) fn write_batches(batches: &[ReadBatch], out: &mut dyn Write) -> io::Result<()> {
    out.write_all(b"[")?;
    for (index, batch) in batches.iter().enumerate() {
        let header = serde_json::to_vec(&batch.header())?;
        out.write_all(separator(index))?;
        out.write_all(header.strip_suffix(b"}").unwrap_or(&header))?;
        out.write_all(b",\"Records\":")?;
        serde_json::Serializer::new(&mut *out).collect_seq(batch.records())?;
        out.write_all(b"}")?;
    }
    out.write_all(b"]")
}

/// Writes the member `offsets`, with each record that is no transaction marker. Returns whether all are valid.
pub(super) fn write_offsets(batches: &[ReadBatch], out: &mut dyn Write) -> io::Result<bool> {
    let mut is_valid = true;
    out.write_all(b",\"offsets\":[")?;
    let batches = batches.iter().map(ReadBatch::batch).filter(|batch| !batch.is_control);
    for (index, record) in batches.flat_map(|batch| &batch.records).enumerate() {
        out.write_all(separator(index))?;
        is_valid &= offsets::Record::from(record).write(out)?;
    }
    out.write_all(b"]").map(|()| is_valid)
}

impl offsets::Record<'_> {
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
            Ok(_) => return write_small(View::new(layout, bytes, &tree), out).map(|()| None),
            Err(why) => error = Some(why),
        }
    }
    write!(out, "{{\"hex\":\"{}\"}}", hex(bytes)).map(|()| error)
}

fn separator(index: usize) -> &'static [u8] {
    if index == 0 { b"" } else { b"," }
}

/// Bytes are opened only if `opening` says how.
fn write_whole(view: View<'_>, opening: &mut Option<Opening>, out: &mut dyn Write) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(BUFFER, out);
    value(view, view.root(), opening, &mut out)?;
    out.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
}

fn value(view: View<'_>, node: NodeRef<'_>, opening: &mut Option<Opening>, out: &mut impl Write) -> io::Result<()> {
    match node.wire().filter(|_| !node.is_null()) {
        Some(WireType::Array { .. }) => {
            out.write_all(b"[")?;
            for (index, element) in node.elements().enumerate() {
                out.write_all(separator(index))?;
                value(view, element, opening, out)?;
            }
            out.write_all(b"]")
        }
        Some(WireType::Struct { id, .. }) => {
            let (layout, structure) = (view.layout(), view.layout().structure(id));
            let plain = node.children().filter(|child| child.node().kind != NodeKind::TagSection);
            let plain = plain.map(|child| (layout.field(child.node().field), Some(child)));
            let tagged = structure.tagged.iter().map(|&number| layout.field(number));
            let mut count = 0;
            out.write_all(b"{")?;
            for (field, child) in plain.chain(tagged.map(|field| (field, node.field(&field.name)))) {
                out.write_all(separator(count))?;
                to_writer(&mut *out, &*field.name)?;
                out.write_all(b":")?;
                match child {
                    Some(child) => value(view, child, opening, out)?,
                    None => to_writer(&mut *out, &field.default)?,
                }
                count += 1;
            }
            let tags = node.unknown_tags();
            if !tags.is_empty() {
                out.write_all(separator(count))?;
                out.write_all(b"\"_tags\":[")?;
                for (index, (tag, payload)) in tags.into_iter().enumerate() {
                    out.write_all(separator(index))?;
                    write!(out, "{{\"tag\":{tag},\"hex\":\"{}\"}}", hex(payload))?;
                }
                out.write_all(b"]")?;
            }
            out.write_all(b"}")
        }
        Some(WireType::Bytes { records, .. }) => {
            let bytes = node.octets().unwrap_or_default();
            write!(out, "{{\"hex\":\"{}\"", hex(bytes))?;
            if let (true, Some(opening)) = (records, opening.as_mut()) {
                match records::read_each(bytes, &mut opening.budget) {
                    Ok(batches) => {
                        out.write_all(b",\"batches\":")?;
                        write_batches(&batches, out)?;
                        if opening.has_offsets {
                            write_offsets(&batches, out)?;
                        }
                    }
                    Err(why) => write!(out, ",\"error\":{}", serde_json::Value::from(why.to_string()))?,
                }
            } else if let Some(opened) = opening.as_ref().and_then(|_| consumer::open(view, node)) {
                write!(out, ",\"{}\":", opened.name)?;
                to_writer(&mut *out, &consumer::to_json(opened.name, bytes))?;
            }
            out.write_all(b"}")
        }
        _ => Ok(to_writer(out, &node.value())?),
    }
}

/// Writes an array with `{path, type, offset, length}` for each decoded field, length and tag.
pub fn write_nodes(message: &Message<'_>, out: &mut dyn Write) -> io::Result<()> {
    let mut out = BufWriter::with_capacity(BUFFER, out);
    out.write_all(b"[")?;
    let (mut written, mut start) = (Ok(()), &b"{\"path\":"[..]);
    each_bare_line(message, None, Detail::Places, &mut |line| {
        let Some(path) = line.path.as_ref().filter(|_| line.error.is_none() || !line.span.is_empty()) else { return };
        let mut write = || -> io::Result<()> {
            out.write_all(std::mem::replace(&mut start, b",{\"path\":"))?;
            to_writer(&mut out, path)?;
            out.write_all(b",\"type\":")?;
            to_writer(&mut out, if path == "header" { "struct" } else { &line.type_name })?;
            write!(out, ",\"offset\":{},\"length\":{}}}", line.span.start, line.span.len())
        };
        if written.is_ok() {
            written = write();
        }
    });
    written?;
    out.write_all(b"]")?;
    out.into_inner().map(drop).map_err(io::IntoInnerError::into_error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn streamed_json_equals_the_serialized_value() {
        let protocol = definitions::bundled();
        for spec in protocol.messages() {
            for version in spec.valid_versions.iter() {
                let layout = protocol.layout(&spec.name, version).unwrap();
                let mut values = vec![crate::example_value(&layout), layout.smallest_instance()];
                if layout.flexible() {
                    let mut tagged = values[0].to_json();
                    tagged["_tags"] = json!([{ "tag": 90, "hex": "01" }, { "tag": 91, "hex": "" }]);
                    values.push(codec::Value::from_json(&layout, &tagged, codec::AbsentFields::Drop).unwrap());
                }
                for value in values {
                    let bytes = codec::encode(&layout, &value).unwrap();
                    let (decoded, mut json) = (codec::decode(&layout, &bytes).unwrap(), Vec::new());
                    write_value(decoded.view(), &mut json).unwrap();
                    let expected = serde_json::to_string(&decoded.view().value()).unwrap();
                    assert_eq!(String::from_utf8(json).unwrap(), expected, "{layout}");
                }
            }
        }
    }
}
