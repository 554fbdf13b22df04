//! Builds the lines of a dump, which describe every byte of a message.

use super::abridge::{Abridger, OMITTED, Omitted};
use super::value_text::{octets_text, uvarint, value_text};
use super::{Message, Part, Remark, consumer, offsets};
use crate::text::counted;
use codec::{
    Anomaly, AnomalyKind, DecodeError, DecodeErrorKind, Element, NodeKind, NodeRef, Protocol, StructLayout, View,
    WireType,
};
use records::Budget;
use std::collections::BTreeMap;
use std::ops::Range;

/// The name of the line for bytes after the end of a message.
const LEFT_OVER: &str = "left over";

/// The part of a message that a byte belongs to. Each kind has its own colour and letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The frame's size.
    Frame,
    /// The request or response header.
    Header,
    /// The body.
    Body,
    /// A tag section: count, tags, sizes and payloads of unknown tags.
    Tags,
    /// Record batches.
    Records,
    /// Bytes that were not read.
    Unread,
}

/// One line of the object tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The indentation level. The message is at level 0.
    pub depth: usize,
    /// The name, such as `Resources` or `AlterConfigsResource[0]`.
    pub name: String,
    /// The path, such as `Resources[0].ResourceName`. Header paths start with `header.`. `None` for a heading.
    pub path: Option<String>,
    /// The type name in the definition language.
    pub type_name: String,
    /// The formatted value, without `= `. Empty for a heading.
    pub value: String,
    /// The byte range in the input.
    pub span: Range<usize>,
    /// Whether decoding stopped inside this item.
    pub open: bool,
    /// The description.
    pub note: String,
    /// The part of the message that the bytes belong to.
    pub kind: Kind,
    /// The decode error, if any.
    pub error: Option<String>,
    /// The anomalies in these bytes.
    pub remarks: Vec<String>,
}

/// Appends a name or an index to a path.
pub(super) fn join(path: &str, name: &str) -> String {
    match (path.is_empty(), name.is_empty() || name.starts_with('[')) {
        (true, _) => name.to_owned(),
        (false, true) => format!("{path}{name}"),
        (false, false) => format!("{path}.{name}"),
    }
}

/// An anomaly and the index of the line that reports it.
#[derive(Debug)]
pub(super) struct Remarked {
    pub(super) remark: Remark,
    line: Option<usize>,
}

/// See [`Message::each_line`]. Each line is emitted as soon as the next one begins, because there may be more lines
/// than bytes.
pub(super) fn each_line(message: &Message<'_>, protocol: Option<&Protocol>, visit: &mut dyn FnMut(Line)) {
    let mut told: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for remarked in message.remarked() {
        if let Some(line) = remarked.line {
            told.entry(line).or_default().push(remarked.remark.anomaly.kind.to_string());
        }
    }
    let mut number = 0;
    each_bare_line(message, protocol, Detail::All, &mut |mut line| {
        line.remarks = told.remove(&number).unwrap_or_default();
        number += 1;
        visit(line);
    });
}

/// What a walk over the lines needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    All,
    /// The lines of records have no value, which may be many times larger than the message.
    Places,
}

/// Visits every line, without remarks.
pub(super) fn each_bare_line(
    message: &Message<'_>,
    protocol: Option<&Protocol>,
    detail: Detail,
    visit: &mut dyn FnMut(Line),
) {
    let bytes = message.bytes;
    let (records, abridger) = (Budget::default(), Abridger::of(message));
    let (prefix, has_offsets) = (message.prefix, message.has_offsets);
    let mut writer = Writer { last: None, visit, bytes, protocol, records, abridger, prefix, has_offsets, detail };
    let outer = usize::from(message.parts.size || message.parts.header);
    if outer == 1 {
        let (name, type_name) = match &message.body {
            Some(part) => (part.layout.spec().name.to_string(), format!("message v{}", part.layout.version())),
            None => ("message".to_owned(), String::new()),
        };
        writer.heading(0, name, type_name, 0..bytes.len(), Kind::Unread, "");
    }
    if message.parts.size {
        let size = bytes.first_chunk::<4>().map(|size| i32::from_be_bytes(*size));
        let span = 0..bytes.len().min(4);
        writer.heading(1, "Frame", "", span.clone(), Kind::Frame, "each message starts with its size");
        let line = writer.push(2, "size", Some("size"), "int32", span, Kind::Frame);
        line.value = size.map(|size| size.to_string()).unwrap_or_default();
        line.note = "message_size: how many bytes follow".to_owned();
        let wrong = message.errors.iter().rfind(|fault| fault.error.path == "size");
        let mistake = message.mistakes().first().filter(|made| made.span.start == 0);
        line.error =
            wrong.map(|fault| fault.error.kind.to_string()).or(mistake.map(|made| made.mistake.words()[2].to_owned()));
    }
    if let Some(part) = &message.header {
        let view = View::new(&part.layout, bytes, &part.tree);
        let at = Place { depth: 1, path: "header", kind: Kind::Header };
        let (spec, version) = (part.layout.spec(), part.layout.version());
        let note = spec.about.as_deref().unwrap_or_default().to_owned();
        writer.message(part, view, at, &format!("v{version}"), note);
    }
    if let Some(mistaken) = &message.mistaken {
        let rest = message.header.as_ref().map_or(4, |header| header.end)..mistaken.body;
        let depth = if message.header.is_some() { 2 } else { 1 };
        if !rest.is_empty() {
            let value = octets_text(&bytes[rest.clone()]);
            writer.push(depth, "rest of the header", None, "bytes", rest, Kind::Header).value = value;
        }
        for made in mistaken.made.iter().filter(|made| made.span.start > 0) {
            let [_, path, text] = made.mistake.words();
            let name = path.trim_start_matches("header.").replace("_tags", "tagged_fields");
            writer.push(depth, name, None, "", made.span.clone(), Kind::Header).error = Some(text.to_owned());
        }
    }
    if let Some(part) = &message.body {
        let view = View::new(&part.layout, bytes, &part.tree);
        let version = part.layout.version();
        let at = Place { depth: outer, path: "", kind: Kind::Body };
        writer.message(part, view, at, "struct", format!("message body, version {version}"));
    }
    for fault in message.errors.iter().filter(|fault| fault.error.path != "size") {
        let part = if fault.in_header { &message.header } else { &message.body };
        if let Some(part) = part {
            let at = if fault.in_header {
                Place { depth: 1, path: "header", kind: Kind::Header }
            } else {
                Place { depth: outer, path: "", kind: Kind::Body }
            };
            writer.stop(View::new(&part.layout, bytes, &part.tree), at, &fault.error);
        }
    }
    let anomalies = message.body.as_ref().map_or(&[][..], |part| part.tree.anomalies());
    if let Some(anomaly) = anomalies.iter().find(|anomaly| anomaly.kind == AnomalyKind::LeftOver) {
        let span = anomaly.start as usize..anomaly.end as usize;
        let value = octets_text(bytes.get(span.clone()).unwrap_or_default());
        writer.push(outer, LEFT_OVER, None, "bytes", span, Kind::Unread).value = value;
    }
    if let Some(line) = writer.last {
        (writer.visit)(line);
    }
}

/// Assigns each stored anomaly, header first, to the shortest line that has a path and contains its bytes. On a tie the
/// outermost line wins, so a field is preferred to its length prefix.
pub(super) fn remarked(message: &Message<'_>) -> Vec<Remarked> {
    let parts = [&message.header, &message.body].into_iter().flatten();
    /// An anomaly, with the length, index and path of the best line so far.
    type Found = (Anomaly, Option<(usize, usize, String)>);
    let mut found: Vec<Found> = parts.flat_map(|part| part.tree.anomalies()).map(|&anomaly| (anomaly, None)).collect();
    if found.is_empty() {
        return Vec::new();
    }
    let mut number = 0;
    each_bare_line(message, None, Detail::Places, &mut |line| {
        for (anomaly, best) in &mut found {
            let (start, end) = (anomaly.start as usize, anomaly.end as usize);
            let holds = match &line.path {
                Some(_) => anomaly.kind != AnomalyKind::LeftOver && line.span.start <= start && end <= line.span.end,
                None => anomaly.kind == AnomalyKind::LeftOver && line.name == LEFT_OVER,
            };
            if holds && best.as_ref().is_none_or(|&(length, ..)| line.span.len() < length) {
                *best = Some((line.span.len(), number, line.path.clone().unwrap_or_default()));
            }
        }
        number += 1;
    });
    let remarked = found.into_iter().map(|(anomaly, best)| {
        let path = best.as_ref().map_or("", |(_, _, path)| path);
        // Attribute an anomaly in a count or tag size to the parent. Only such lines have lower-case names.
        let owner = path.rsplit_once('.').filter(|(_, name)| name.starts_with(|first: char| first.is_lowercase()));
        let path = owner.map_or(path, |(owner, _)| owner).to_owned();
        Remarked { remark: Remark { anomaly, path }, line: best.map(|(_, number, _)| number) }
    });
    remarked.collect()
}

/// The position of a line in the tree.
#[derive(Clone, Copy)]
pub(super) struct Place<'p> {
    pub(super) depth: usize,
    pub(super) path: &'p str,
    pub(super) kind: Kind,
}

/// Writes lines.
pub(super) struct Writer<'a> {
    /// The line being written.
    last: Option<Line>,
    /// Receives each finished line.
    visit: &'a mut dyn FnMut(Line),
    pub(super) bytes: &'a [u8],
    pub(super) protocol: Option<&'a Protocol>,
    pub(super) records: Budget,
    pub(super) abridger: Abridger,
    prefix: Option<&'static str>,
    pub(super) has_offsets: bool,
    pub(super) detail: Detail,
}

impl Writer<'_> {
    pub(super) fn push(
        &mut self,
        depth: usize,
        name: impl Into<String>,
        path: Option<&str>,
        type_name: impl Into<String>,
        span: Range<usize>,
        kind: Kind,
    ) -> &mut Line {
        let line = Line {
            depth,
            name: name.into(),
            path: path.map(str::to_owned),
            type_name: type_name.into(),
            value: String::new(),
            span,
            open: false,
            note: String::new(),
            kind,
            error: None,
            remarks: Vec::new(),
        };
        self.abridger.count_line();
        if let Some(finished) = self.last.take() {
            (self.visit)(finished);
        }
        self.last.insert(line)
    }

    fn heading(
        &mut self,
        depth: usize,
        name: impl Into<String>,
        type_name: impl Into<String>,
        span: Range<usize>,
        kind: Kind,
        note: &str,
    ) {
        self.push(depth, name, None, type_name, span, kind).note = note.to_owned();
    }

    /// Returns whether to omit the next item of a list. An item is open if decoding stopped inside it.
    pub(super) fn omits(&mut self, omitted: &mut Omitted, span: Range<usize>, is_open: bool, at: Place<'_>) -> bool {
        let omits = !is_open && self.abridger.omits(&span);
        if omits {
            omitted.add(span)
        } else {
            self.omitted(omitted, at)
        }
        omits
    }

    /// Writes the line for the omitted items, if there are any.
    pub(super) fn omitted(&mut self, omitted: &mut Omitted, at: Place<'_>) {
        if let Some((span, description)) = omitted.take() {
            self.push(at.depth, OMITTED, None, "", span, at.kind).value = description;
        }
    }

    /// Writes a header or body.
    fn message(&mut self, part: &Part, view: View<'_>, at: Place<'_>, type_name: &str, note: String) {
        let (root, name) = (view.root(), part.layout.spec().name.to_string());
        let span = if self.prefix.is_some() { 0 } else { root.node().start as usize }..part.end;
        let line = self.push(at.depth, name, Some(at.path), type_name, span, at.kind);
        (line.open, line.note) = (root.node().is_open(), note);
        if let Some((name, number)) = self.prefix.zip(offsets::prefix(self.bytes)) {
            self.push(at.depth + 1, name, Some(name), "int16", 0..2, at.kind).value = number.to_string();
        }
        self.fields(view, root, part.layout.root(), Place { depth: at.depth + 1, ..at }, part.end);
    }

    /// Writes the fields of a struct, then its tag section.
    fn fields(&mut self, view: View<'_>, node: NodeRef<'_>, structure: &StructLayout, at: Place<'_>, read: usize) {
        let mut section = None;
        for child in node.children() {
            if child.node().kind == NodeKind::TagSection {
                section = Some(child);
            } else {
                self.field(view, child, at, read);
            }
        }
        match section {
            Some(section) => self.tags(view, section, at, read),
            None if structure.flexible && !node.node().is_open() => {
                let end = node.node().end as usize;
                let path = join(at.path, "_tags");
                let line = self.push(at.depth, "tagged_fields", Some(&path), "uvarint", end - 1..end, Kind::Tags);
                line.value = "0".to_owned();
                line.note = tags_note(at);
            }
            None => {}
        }
    }

    /// Writes a field of a struct.
    fn field(&mut self, view: View<'_>, node: NodeRef<'_>, at: Place<'_>, read: usize) {
        let Some(field) = node.layout_field() else { return };
        let path = join(at.path, &field.name);
        let (name, note) = (field.name.to_string(), field.about.as_deref().unwrap_or_default().to_owned());
        self.value(view, node, name, note, Place { path: &path, ..at }, read);
    }

    /// Writes a field or an array element.
    fn value(&mut self, view: View<'_>, node: NodeRef<'_>, name: String, note: String, at: Place<'_>, read: usize) {
        let Some(wire) = node.wire() else { return };
        let type_name = view.layout().type_name(wire);
        let (start, open) = (node.node().start as usize, node.node().is_open());
        let span = start..if open { read } else { node.node().end as usize };
        let value = value_text(self.bytes, node, wire, self.protocol);
        let kind = match wire {
            WireType::Bytes { records: true, .. } => Kind::Records,
            _ => at.kind,
        };
        let line = self.push(at.depth, name, Some(at.path), type_name, span, kind);
        (line.value, line.note, line.open) = (value, note, open);
        let inner = Place { depth: at.depth + 1, ..at };
        match (node.node().kind, wire) {
            (NodeKind::Struct, WireType::Struct { id, nullable }) => {
                if nullable {
                    self.marker(node, inner);
                }
                self.fields(view, node, view.layout().structure(id), inner, read);
            }
            (NodeKind::Array | NodeKind::Leaf, WireType::Array { compact, element, .. }) => {
                self.count(node, compact, inner);
                let element_name = match element {
                    Element::Struct(id) => view.layout().structure(id).name.clone(),
                    _ => node.layout_field().map(|field| field.name.clone()).unwrap_or_default(),
                };
                let mut omitted = Omitted::of("element");
                for (index, element) in node.elements().enumerate() {
                    let span = element.node().start as usize..element.node().end as usize;
                    if self.omits(&mut omitted, span, element.node().is_open(), inner) {
                        continue;
                    }
                    let path = format!("{}[{index}]", at.path);
                    let name = format!("{element_name}[{index}]");
                    self.value(view, element, name, String::new(), Place { path: &path, ..inner }, read);
                }
                self.omitted(&mut omitted, inner);
            }
            (NodeKind::Leaf, WireType::Bytes { records: true, .. }) => {
                if let Some(records) = node.octets() {
                    self.batches(records, node, inner);
                }
            }
            (NodeKind::Leaf, WireType::Bytes { .. }) => {
                if let Some(opened) = consumer::open(view, node) {
                    self.of_consumer(&opened, inner);
                }
            }
            _ => {}
        }
    }

    /// Writes a consumer's subscription or assignment.
    fn of_consumer(&mut self, opened: &consumer::Opened<'_>, at: Place<'_>) {
        let view = opened.view();
        let (start, end) = (view.root().node().start as usize, view.root().node().end as usize);
        let line = self.push(at.depth, "Version", Some(&join(at.path, "Version")), "int16", start - 2..start, at.kind);
        (line.value, line.note) = (view.layout().version().to_string(), format!("of this {}", opened.name));
        self.fields(view, view.root(), view.layout().root(), at, end);
    }

    /// Writes the presence marker of a nullable struct (KIP-893).
    fn marker(&mut self, node: NodeRef<'_>, at: Place<'_>) {
        let tagged = node.layout_field().is_some_and(|field| field.tag.is_some());
        let start = node.node().start as usize;
        let end = start + if tagged { uvarint(self.bytes, start).1 } else { 1 };
        let Some(&byte) = self.bytes.get(start) else { return };
        let path = join(at.path, "marker");
        let type_name = if tagged { "uvarint" } else { "int8" };
        let line = self.push(at.depth, "marker", Some(&path), type_name, start..end, at.kind);
        line.value = if tagged { byte.to_string() } else { byte.cast_signed().to_string() };
        line.note = "the struct is present".to_owned();
    }

    /// Writes the element count of an array.
    fn count(&mut self, node: NodeRef<'_>, compact: bool, at: Place<'_>) {
        let start = node.node().start as usize;
        let count = node.count().unwrap_or_default();
        let path = join(at.path, "length");
        let type_name = if compact { "uvarint" } else { "int32" };
        let value =
            if compact { format!("{} (compact, n+1)", uvarint(self.bytes, start).0) } else { count.to_string() };
        let line = self.push(at.depth, "length", Some(&path), type_name, start..start + node.prefix_size(), at.kind);
        line.value = value;
        line.note = match count {
            0 => "no element follows".to_owned(),
            1 => "one element follows".to_owned(),
            count => format!("{count} elements follow"),
        };
    }

    /// Writes a tag section that is non-empty or has a non-canonical count.
    fn tags(&mut self, view: View<'_>, section: NodeRef<'_>, at: Place<'_>, read: usize) {
        let node = section.node();
        let start = node.start as usize;
        let (count, size) = uvarint(self.bytes, start);
        let path = join(at.path, "_tags");
        let end = if node.is_open() { read } else { node.end as usize };
        let line = self.push(at.depth, "tagged_fields", Some(&path), "tag section", start..end, Kind::Tags);
        line.value = counted(count, "tag");
        line.note = tags_note(at);
        line.open = node.is_open();
        let depth = at.depth + 1;
        let line = self.push(depth, "count", Some(&join(&path, "count")), "uvarint", start..start + size, Kind::Tags);
        line.value = count.to_string();
        let mut position = start + size;
        let (mut omitted, inner) = (Omitted::of("tag"), Place { depth, kind: Kind::Tags, ..at });
        for child in section.children() {
            let (tag, tag_size) = uvarint(self.bytes, position);
            let (length, length_size) = uvarint(self.bytes, position + tag_size);
            let payload = position + tag_size + length_size;
            let end = (payload + length as usize).min(self.bytes.len());
            if self.omits(&mut omitted, position..end, child.node().is_open(), inner) {
                position = end;
                continue;
            }
            let tag_path = format!("{path}[{tag}]");
            let known = child.layout_field();
            let name = format!("tag {tag}");
            let line = self.push(depth, name, Some(&tag_path), "tagged field", position..end, Kind::Tags);
            line.open = child.node().is_open();
            line.note = match known {
                Some(field) => format!("holds {}", field.name),
                None => "unknown at this version: preserved or dropped".to_owned(),
            };
            let split = position + tag_size;
            let depth = depth + 1;
            self.push(depth, "tag", Some(&join(&tag_path, "tag")), "uvarint", position..split, Kind::Tags).value =
                tag.to_string();
            let line = self.push(depth, "size", Some(&join(&tag_path, "size")), "uvarint", split..payload, Kind::Tags);
            line.value = length.to_string();
            line.note = "payload size in bytes (not size+1)".to_owned();
            match known {
                Some(_) => self.field(view, child, Place { depth, ..at }, read),
                None => {
                    let octets = self.bytes.get(payload..end).unwrap_or_default();
                    let path = join(&tag_path, "payload");
                    self.push(depth, "payload", Some(&path), "bytes", payload..end, Kind::Tags).value =
                        octets_text(octets);
                }
            }
            position = end;
        }
        self.omitted(&mut omitted, inner);
    }

    /// Writes the field that failed to decode, as the last line of the header or body at `at`.
    fn stop(&mut self, view: View<'_>, at: Place<'_>, error: &DecodeError) {
        // The open nodes lead to the failed field.
        let (mut open, mut depth, mut path) = (view.root(), at.depth + 1, String::new());
        while let Some((index, inner)) = open.children().enumerate().find(|(_, child)| child.node().is_open()) {
            match (inner.node().kind, inner.layout_field()) {
                (NodeKind::TagSection, _) => {}
                (_, Some(field)) if !inner.node().element => path = join(&path, &field.name),
                _ => path = format!("{path}[{index}]"),
            }
            // Inside a tag section, each field is nested under the line for its tag.
            depth += 1 + usize::from(open.node().kind == NodeKind::TagSection);
            open = inner;
        }
        let name = match error.path.strip_prefix(&path).filter(|name| !name.is_empty()) {
            Some(name) => name.trim_start_matches('.').to_owned(),
            None if open.node().kind == NodeKind::TagSection => "tag".to_owned(),
            None if matches!(open.wire(), Some(WireType::Struct { nullable: true, .. }))
                && open.children().next().is_none()
                && error.kind != DecodeErrorKind::TagSectionMissing =>
            {
                "marker".to_owned()
            }
            None => "tagged_fields".to_owned(),
        };
        let name = match name.strip_prefix('[') {
            Some(index) => format!("{}[{index}", open.layout_field().map_or("", |field| &field.name)),
            None => name,
        };
        // This line is also in order for a header error, because no body follows a failed header.
        let line = self.push(depth, name, None, "", error.offset..error.offset, at.kind);
        line.error = Some(error.kind.to_string());
    }
}

fn tags_note(at: Place<'_>) -> String {
    let of = if at.path == "header" { "the header" } else { "this struct" };
    format!("how many tagged fields {of} has")
}
