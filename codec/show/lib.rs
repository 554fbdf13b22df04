//! Displays a message for people, with the field, value and meaning of every byte.
//!
//! [`Message`] decodes as much of the input as possible and describes it as [`Line`]s. [`object_tree`], [`byte_rows`]
//! and [`wire_diagram`] draw it.

mod abridge;
mod alone;
mod batches;
pub mod consumer;
mod diagram;
mod error_name;
mod example;
mod html;
mod json;
mod lines;
mod mistakes;
pub mod offsets;
pub mod pasted;
mod render;
mod secrets;
pub mod segment;
mod signs;
pub mod text;
mod value_text;

pub use alone::{Alone, Closed};
pub use batches::record_text;
pub use diagram::{json_text, schema_text, wire_diagram};
pub use error_name::error_name;
pub use example::example_value;
pub use html::{escaped, message_html};
pub use json::{write_nodes, write_opened, write_value};
pub use lines::{Kind, Line};
pub use mistakes::{Made, Mistake, Mistaken, Mistakes, stated};
pub use render::{byte_rows, hex_rows, legend, object_tree};
pub use signs::{is_raw_token, names_secret};

use codec::{
    ApiVersion, DecodeError, DecodeErrorKind, Layout, MessageKind, MessageSpec, NodeRef, Protocol, SpecError, Tree,
    View, WireType, decode_cut_into, decode_into, decode_prefix_into, response_version,
};
use lines::Remarked;
use secrets::Secrecy;
use std::cell::OnceCell;
use std::ops::Range;
use std::sync::Arc;

/// The number of values that is safe to decode. Each needs 16 bytes of memory, and may take only one byte of input.
pub const MAX_VALUES: usize = 1 << 24;
/// Up to this size, the start of a message shows the elements that it has. [`count_values`] does not count those.
const CUT_LIMIT: usize = 1 << 20;

/// The parts that precede the body in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parts {
    /// The four-byte frame size.
    pub size: bool,
    /// The request or response header.
    pub header: bool,
}

/// A decoded header or body, with its layout.
#[derive(Debug)]
struct Part {
    layout: Arc<Layout>,
    tree: Tree,
    end: usize,
}

/// A message, decoded as far as possible.
#[derive(Debug)]
pub struct Message<'a> {
    bytes: &'a [u8],
    parts: Parts,
    header: Option<Part>,
    body: Option<Part>,
    /// The decode errors, worst first. A frame with a wrong size is still decoded as far as possible.
    errors: Vec<Fault>,
    /// The header as its sender meant it, if it has mistakes.
    mistaken: Option<Mistaken>,
    secrecy: Secrecy,
    /// Whether the bytes may be another message.
    is_guessed: bool,
    is_abridged: bool,
    is_styled: bool,
    /// The name of the int16 that precedes the body, in what [`Message::read_alone`] reads.
    prefix: Option<&'static str>,
    /// Whether its records are those of `__consumer_offsets`.
    has_offsets: bool,
    /// The lines, if [`Message::remembering_lines`] kept them.
    lines: Option<Vec<Line>>,
    /// Computed on first use, like `kinds`, because it requires a walk over all lines.
    remarked: OnceCell<Vec<Remarked>>,
    /// The kind of each byte, and the offset of the first item that the tree omits.
    kinds: OnceCell<(Vec<Kind>, Option<usize>)>,
}

/// A decode error, and whether it is in the header.
#[derive(Debug)]
struct Fault {
    in_header: bool,
    error: DecodeError,
}

/// An anomaly and the field that contains it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    /// The anomaly. Its offsets are relative to the start of the input.
    pub anomaly: codec::Anomaly,
    /// The path of the innermost enclosing field. Paths of header fields start with `header.`.
    pub path: String,
}

impl<'a> Message<'a> {
    fn unread(parts: Parts, bytes: &'a [u8]) -> Message<'a> {
        let (remarked, kinds) = (OnceCell::new(), OnceCell::new());
        let (secrecy, is_abridged) = (Secrecy::None, false);
        let (header, body, errors) = (None, None, Vec::new());
        Message {
            bytes,
            parts,
            header,
            body,
            errors,
            mistaken: None,
            secrecy,
            is_guessed: false,
            is_abridged,
            is_styled: true,
            prefix: None,
            has_offsets: false,
            lines: None,
            remarked,
            kinds,
        }
    }

    fn of(self, spec: &MessageSpec) -> Message<'a> {
        Message { secrecy: Secrecy::of(spec), ..self }
    }

    /// Decodes a message at `version`. An ApiVersions response that rejects the version is decoded as v0 (KIP-511).
    ///
    /// Memory grows with the number of values. For large untrusted input, check [`count_values`] first.
    pub fn read(
        protocol: &Protocol,
        spec: &MessageSpec,
        version: ApiVersion,
        parts: Parts,
        bytes: &'a [u8],
    ) -> Result<Message<'a>, SpecError> {
        let mut message = Message::unread(parts, bytes).of(spec);
        let Some((mut start, end)) = message.read_size() else { return Ok(message) };
        // Bytes after the frame are not part of the message.
        let framed = bytes.get(..end).unwrap_or(bytes);
        if parts.header {
            let header = protocol.frame_layout(spec, version)?.header;
            match message.read_header(header, framed, start) {
                Some(end) => start = end,
                None => return Ok(message),
            }
        }
        message.read_body(protocol, spec, version, framed, start)?;
        Ok(message)
    }

    fn read_body(
        &mut self,
        protocol: &Protocol,
        spec: &MessageSpec,
        version: ApiVersion,
        framed: &[u8],
        start: usize,
    ) -> Result<(), SpecError> {
        let version = response_version(spec, version, framed.get(start..).unwrap_or_default());
        let (layout, mut tree) = (protocol.layout(&spec.name, version)?, Tree::new());
        let mut decoded = decode_into(&layout, framed, start, &mut tree);
        if decoded.is_err() && self.lacks_end() && self.bytes.len() <= CUT_LIMIT {
            decoded = decode_cut_into(&layout, framed, start, &mut tree);
        }
        let end = decoded.unwrap_or_else(|error| {
            let end = error.offset;
            self.errors.push(Fault { in_header: false, error });
            end
        });
        self.body = Some(Part { layout, tree, end });
        Ok(())
    }

    /// Decodes the start that all requests, or all responses, share: up to the correlation id.
    pub fn read_start(
        protocol: &Protocol,
        kind: MessageKind,
        spec: Option<&MessageSpec>,
        size: bool,
        bytes: &'a [u8],
    ) -> Result<Message<'a>, SpecError> {
        let mut message = Message::unread(Parts { size, header: true }, bytes);
        if let Some((start, end)) = message.read_size() {
            let name = if kind == MessageKind::Request { "RequestHeader" } else { "ResponseHeader" };
            message.read_header(protocol.layout(name, ApiVersion(0))?, bytes.get(..end).unwrap_or(bytes), start);
        }
        Ok(Message { secrecy: spec.map_or(Secrecy::None, Secrecy::of), ..message })
    }

    /// Notes that the bytes may be another message, whose secrets are elsewhere.
    pub fn guessed(self) -> Message<'a> {
        Message { is_guessed: true, ..self }
    }

    /// Limits the lines and the hex dump of a huge message to its start, its anomalies and its errors.
    pub fn abridged(self) -> Message<'a> {
        Message { is_abridged: true, lines: None, remarked: OnceCell::new(), kinds: OnceCell::new(), ..self }
    }

    /// Opens its records as those of `__consumer_offsets`.
    pub fn with_offsets(self) -> Message<'a> {
        Message { has_offsets: true, lines: None, ..self }
    }

    /// Makes the hex dump, the legend and the object tree plain text, without ANSI styles.
    pub fn unstyled(self) -> Message<'a> {
        Message { is_styled: false, ..self }
    }

    /// Computes the lines once for the hex dump and the object tree, which otherwise walk the message three times. It
    /// keeps none if they need too much memory.
    pub fn remembering_lines(self, protocol: &Protocol) -> Message<'a> {
        const MEMORY: usize = 8 << 20;
        /// The least memory for a line: its place in a vector that doubles, and three short strings.
        const LINE: usize = 2 * size_of::<Line>() + 3 * 32;
        // Each value has a line, so their number tells early that collecting would be in vain.
        if self.body.as_ref().is_some_and(|body| body.tree.nodes().len() > MEMORY / LINE) {
            return self;
        }
        let (mut lines, mut size) = (Vec::with_capacity(64), 0);
        self.each_line(Some(protocol), &mut |line| {
            size += LINE + line.value.capacity() + line.note.len();
            if size <= MEMORY { lines.push(line) } else { lines = Vec::new() }
        });
        Message { lines: (size <= MEMORY).then_some(lines), ..self }
    }

    /// Like [`Message::each_line`], but uses the remembered lines if there are any.
    fn visit_lines(&self, protocol: Option<&Protocol>, visit: &mut dyn FnMut(&Line)) {
        match &self.lines {
            Some(lines) => lines.iter().for_each(visit),
            None => self.each_line(protocol, &mut |line| visit(&line)),
        }
    }

    /// Whether [`abridged`](Message::abridged) omits anything.
    pub fn is_cut(&self) -> bool {
        self.bytes_shown() < self.bytes.len()
    }

    /// The number of bytes at the start that a hex dump shows in full.
    fn bytes_shown(&self) -> usize {
        let most = if self.is_abridged { abridge::BYTES } else { usize::MAX };
        self.kinds_and_cut().1.unwrap_or(self.bytes.len()).min(most)
    }

    /// Returns the fields of type `records`, in wire order.
    pub fn records(&self) -> Vec<NodeRef<'_>> {
        fn find<'n>(node: NodeRef<'n>, found: &mut Vec<NodeRef<'n>>) {
            if let Some(WireType::Bytes { records: true, .. }) = node.wire() {
                found.push(node);
            }
            node.children().for_each(|child| find(child, found));
        }
        let mut found = Vec::new();
        if let Some(body) = self.body().filter(|body| records::are_in(body.layout().spec())) {
            find(body.root(), &mut found);
        }
        found
    }

    /// Checks the frame size. Returns the start of the header and the end of the frame, or `None` if the size is
    /// truncated or negative.
    fn read_size(&mut self) -> Option<(usize, usize)> {
        if !self.parts.size {
            return Some((0, self.bytes.len()));
        }
        let mut fault = |kind| {
            let error = DecodeError { path: "size".to_owned(), offset: 0, kind };
            self.errors.push(Fault { in_header: false, error });
        };
        let Some(size) = self.bytes.first_chunk::<4>() else {
            fault(DecodeErrorKind::Truncated { needed: 4, left: self.bytes.len() });
            return None;
        };
        let (size, left) = (i32::from_be_bytes(*size), self.bytes.len() - 4);
        let Ok(length) = usize::try_from(size) else {
            fault(DecodeErrorKind::FrameSize { size, limit: codec::FRAME_SIZE_LIMIT });
            return None;
        };
        if length != left {
            fault(DecodeErrorKind::FrameLength { size: length, left });
        }
        Some((4, 4 + length.min(left)))
    }

    fn read_header(&mut self, layout: Arc<Layout>, framed: &[u8], start: usize) -> Option<usize> {
        let mut tree = Tree::new();
        let read = decode_prefix_into(&layout, framed, start, &mut tree);
        let end = match &read {
            Ok(end) => *end,
            Err(error) => error.offset,
        };
        self.header = Some(Part { layout, tree, end });
        read.map_err(|error| self.errors.push(Fault { in_header: true, error })).ok()
    }

    /// Whether the frame's size announces more bytes than there are.
    pub fn lacks_end(&self) -> bool {
        let is_short = |kind| matches!(kind, DecodeErrorKind::FrameLength { size, left } if size > left);
        self.errors.iter().any(|fault| is_short(fault.error.kind))
    }

    /// Returns the error codes in the body other than 0, each once.
    pub fn error_codes(&self) -> Vec<i64> {
        fn find(node: NodeRef, found: &mut Vec<i64>) {
            if node.layout_field().is_some_and(|field| field.name.ends_with("ErrorCode")) {
                found.extend(node.integer().filter(|code| *code != 0 && !found.contains(code)));
            }
            node.children().for_each(|child| find(child, found));
        }
        let mut found = Vec::new();
        self.body().into_iter().for_each(|body| find(body.root(), &mut found));
        found
    }

    /// Returns the input.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// Returns the header, as far as it was decoded.
    pub fn header(&self) -> Option<View<'_>> {
        self.header.as_ref().map(|part| View::new(&part.layout, self.bytes, &part.tree))
    }

    /// Returns the body, as far as it was decoded.
    pub fn body(&self) -> Option<View<'_>> {
        self.body.as_ref().map(|part| View::new(&part.layout, self.bytes, &part.tree))
    }

    /// Returns the decode errors, worst first. Paths of header fields start with `header.`.
    pub fn errors(&self) -> Vec<DecodeError> {
        let outer = |fault: &Fault| match fault.in_header {
            true => DecodeError { path: lines::join("header", &fault.error.path), ..fault.error.clone() },
            false => fault.error.clone(),
        };
        self.errors.iter().map(outer).collect()
    }

    /// Returns each stored anomaly with its field, starting with the header.
    pub fn remarks(&self) -> Vec<Remark> {
        self.remarked().iter().map(|remarked| remarked.remark.clone()).collect()
    }

    fn remarked(&self) -> &[Remarked] {
        self.remarked.get_or_init(|| lines::remarked(self))
    }

    /// Returns the total number of anomalies, including those not stored.
    pub fn anomaly_count(&self) -> usize {
        [&self.header, &self.body].into_iter().flatten().map(|part| part.tree.anomaly_count()).sum()
    }

    /// Whether the bytes are valid rather than merely acceptable.
    pub fn is_valid(&self) -> bool {
        self.mistaken.is_none() && self.has_valid_fields()
    }

    /// Whether each byte was read, without an error.
    pub fn is_whole(&self) -> bool {
        self.errors.is_empty() && self.body.is_some() && self.rest().is_empty()
    }

    /// Returns the bytes that follow the last field. It is empty after an error.
    pub fn rest(&self) -> Range<usize> {
        self.body.as_ref().filter(|_| self.errors.is_empty()).map_or(self.bytes.len(), |body| body.end)
            ..self.bytes.len()
    }

    /// Whether the bytes are valid apart from [`mistakes`](Message::mistakes).
    pub fn has_valid_fields(&self) -> bool {
        self.errors.is_empty() && [&self.header, &self.body].into_iter().flatten().all(|part| part.tree.is_valid())
    }

    /// Calls `visit` with a line for each field, length and tag, in wire order. `protocol` supplies the names of API
    /// keys.
    ///
    /// Lines are streamed, because a line can be hundreds of times larger than the bytes it describes.
    pub fn each_line(&self, protocol: Option<&Protocol>, visit: &mut dyn FnMut(Line)) {
        lines::each_line(self, protocol, visit);
    }

    /// Returns the kind of each byte, taken from the innermost line that contains it.
    fn kinds(&self) -> &[Kind] {
        &self.kinds_and_cut().0
    }

    fn kinds_and_cut(&self) -> &(Vec<Kind>, Option<usize>) {
        self.kinds.get_or_init(|| {
            let (mut kinds, mut cut, mut last) = (vec![Kind::Unread; self.bytes.len()], None, None);
            self.visit_lines(None, &mut |line| {
                cut = cut.or((line.name == abridge::OMITTED).then_some(line.span.start));
                // The records of a batch all have its span.
                let is_new = last.replace((line.span.clone(), line.kind)) != Some((line.span.clone(), line.kind));
                if let Some(bytes) = kinds.get_mut(line.span.clone()).filter(|_| is_new) {
                    bytes.fill(line.kind);
                }
            });
            (kinds, cut)
        })
    }
}

/// Returns the number of values that [`Message::read`] would store, without storing them.
pub fn count_values(protocol: &Protocol, spec: &MessageSpec, version: ApiVersion, parts: Parts, bytes: &[u8]) -> usize {
    let Some((mut start, end)) = Message::unread(parts, bytes).read_size() else { return 0 };
    let (framed, mut count) = (bytes.get(..end).unwrap_or(bytes), 0);
    if parts.header {
        let Ok(layout) = protocol.frame_layout(spec, version) else { return 0 };
        count = codec::count_nodes(&layout.header, framed, start);
        if count > MAX_VALUES {
            return count;
        }
        let Ok(end) = decode_prefix_into(&layout.header, framed, start, &mut Tree::new()) else { return count };
        start = end;
    }
    let version = response_version(spec, version, framed.get(start..).unwrap_or_default());
    count + protocol.layout(&spec.name, version).map_or(0, |layout| codec::count_nodes(&layout, framed, start))
}

/// Looks for another version under which the bytes are valid, in case the sender used the
/// wrong one. The result completes the sentence "The bytes are valid ...".
pub fn otherwise(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    parts: Parts,
    bytes: &[u8],
) -> Option<String> {
    let is_valid = |version, parts, bytes: &[u8]| {
        count_values(protocol, spec, version, parts, bytes) <= MAX_VALUES
            && Message::read(protocol, spec, version, parts, bytes)
                .is_ok_and(|read| read.errors().is_empty() && read.is_valid())
    };
    let mut others: Vec<ApiVersion> = spec.valid_versions.iter().filter(|other| *other != version).collect();
    others.sort_by_key(|other| other.0.abs_diff(version.0));
    let other = others.into_iter().find(|other| is_valid(*other, parts, bytes))?;
    Some(format!("as {} v{other}", spec.name))
}
