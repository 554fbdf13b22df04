//! The laws of the codec, shared by tests, proptest and fuzz targets. Each function panics with an explanation if its
//! law is violated.

use crate::error::{AnomalyKind, DecodeError};
use crate::json::AbsentFields;
use crate::layout::{Element, Layout, StructLayout, WireType, empty_record_batch};
use crate::spec::Fixed;
use crate::spec::Head;
use crate::tree::{Anomalies, Tree};
use crate::value::{Float64, StructValue, Value};
use crate::{
    ApiKey, ApiVersion, FrameLayout, MessageKind, MessageSpec, Protocol, decode_frame, decode_into, encode,
    encode_frame, encode_view, header_version, hex, split_frame, validate,
};
use std::sync::{Arc, OnceLock};

/// Returns the maximum number of nodes for a message of `input` bytes.
///
/// This allows one root node, plus the deepest possible chain of structs for each byte. Memory use is this number times
/// the node size, doubled when the vector grows.
pub fn most_nodes(layout: &Layout, input: usize) -> usize {
    1 + input * (1 + layout.structs().len())
}

/// Checks that decoding does not panic and stays within the memory bound. Reuses `tree` and returns the end offset.
pub fn decode_is_bounded(layout: &Layout, bytes: &[u8], tree: &mut Tree) -> Result<usize, DecodeError> {
    let decoded = decode_into(layout, bytes, 0, tree);
    assert!(
        tree.nodes().len() <= most_nodes(layout, bytes.len()),
        "{layout}: {} nodes for {} bytes",
        tree.nodes().len(),
        bytes.len()
    );
    assert!(tree.anomalies().len() <= Tree::ANOMALIES_KEPT && tree.anomaly_count() >= tree.anomalies().len());
    if let Ok(end) = decoded {
        assert!(end <= bytes.len());
    }
    decoded
}

/// Checks [`decode_is_bounded`], then checks the round-trip laws on the decoded message.
pub fn decode_is_total(layout: &Layout, bytes: &[u8]) {
    let mut tree = Tree::new();
    let decoded = decode_is_bounded(layout, bytes, &mut tree);
    validating_says_the_same(layout, bytes, &decoded, &tree);
    if decoded.is_err() {
        return;
    }
    let view = crate::View::new(layout, bytes, &tree);
    // With a duplicate tag, two nodes share a path and the last one wins. Duplicates that are not adjacent are reported
    // as unordered.
    let may_be_twice = |kind| matches!(kind, AnomalyKind::TagRepeated | AnomalyKind::TagsUnordered);
    let twice = tree.anomalies().iter().any(|anomaly| may_be_twice(anomaly.kind));
    if tree.nodes().len() <= MOST_NODES_BY_PATH && !twice {
        paths_lead_to_their_nodes(view);
    }
    let value = view.value();
    // Every decoded message can be encoded, whatever its anomalies. Duplicate tags are merged.
    let from_tree =
        encode_view(view).unwrap_or_else(|error| panic!("{layout}: a decoded tree does not encode: {error}"));
    let from_value =
        encode(layout, &value).unwrap_or_else(|error| panic!("{layout}: a decoded value does not encode: {error}"));
    assert_eq!(hex(&from_tree), hex(&from_value), "{layout}: tree and value encode differently");
    if tree.anomaly_count() == 0 {
        assert_eq!(hex(&from_tree), hex(bytes), "{layout}: canonical bytes changed in a round trip");
    }
    value_round_trips(layout, &value);
    changes_and_changes_back(layout, value, &from_value);
}

/// Checks that validating and decoding produce the same end offset or error, and the same anomalies.
fn validating_says_the_same(layout: &Layout, bytes: &[u8], decoded: &Result<usize, DecodeError>, tree: &Tree) {
    let mut anomalies = Anomalies::new();
    let validated = validate(layout, bytes, 0, &mut anomalies);
    assert_eq!(&validated, decoded, "{layout}: validating and decoding differ");
    assert_eq!(crate::count_nodes(layout, bytes, 0), tree.nodes().len(), "{layout}: counting and decoding differ");
    assert_eq!(anomalies.kept(), tree.anomalies(), "{layout}: validating and decoding find different anomalies");
    assert_eq!((anomalies.count(), anomalies.is_valid()), (tree.anomaly_count(), tree.is_valid()), "{layout}");
}

/// Larger trees skip the path check, which takes quadratic time.
const MOST_NODES_BY_PATH: usize = 64;

/// Checks that each field and element can be found by its path.
fn paths_lead_to_their_nodes(view: crate::View) {
    let span = |node: crate::NodeRef| (node.node().start, node.node().end);
    view.walk(&mut |path, _, node| {
        if !path.contains("_tags") {
            assert_eq!(view.get(path).map(span), Some(span(node)), "{path} resolves to a different node");
        }
    });
}

/// Checks that the encoder does not just copy the input. Changing a field must change the bytes, and changing it back
/// must restore them.
fn changes_and_changes_back(layout: &Layout, mut value: Value, bytes: &[u8]) {
    if !flip_first_scalar(&mut value) {
        return;
    }
    let changed =
        encode(layout, &value).unwrap_or_else(|error| panic!("{layout}: a changed value does not encode: {error}"));
    assert_ne!(hex(&changed), hex(bytes), "{layout}: a changed field does not change the bytes");
    flip_first_scalar(&mut value);
    let again = encode(layout, &value).unwrap_or_else(|error| panic!("{layout}: {error}"));
    assert_eq!(hex(&again), hex(bytes), "{layout}: a field changed and changed back changes the bytes");
}

/// Flips the lowest bit of the first bool, integer or uuid. Returns false if the value contains none.
fn flip_first_scalar(value: &mut Value) -> bool {
    match value {
        Value::Bool(value) => *value = !*value,
        Value::Integer(value) => *value ^= 1,
        Value::Uuid(uuid) => uuid.iter_mut().take(1).for_each(|byte| *byte ^= 1),
        Value::Array(elements) => return elements.iter_mut().any(flip_first_scalar),
        Value::Struct(value) => return value.fields.iter_mut().any(|(_, value)| flip_first_scalar(value)),
        Value::Null | Value::Float(_) | Value::String(_) | Value::Bytes(_) => return false,
    }
    true
}

/// The messages that a fuzz input can select. Definitions are parsed on first use, so the fuzzer starts quickly however
/// many there are.
#[derive(Debug)]
pub struct Messages<'t> {
    /// Sorted by `name`.
    all: Vec<Message<'t>>,
}

#[derive(Debug)]
struct Message<'t> {
    /// Kind (0 request, 1 response, 2 request header, 3 response header, 4 any other), and API key, or 0 if it has none.
    name: (u8, i16),
    text: &'t str,
    /// One for each version.
    layouts: OnceLock<Vec<Arc<Layout>>>,
}

impl<'t> Messages<'t> {
    /// Indexes the definitions, reading only the head of each.
    pub fn new(texts: impl IntoIterator<Item = &'t str>) -> Messages<'t> {
        Messages::sorted(texts.into_iter().map(|text| Message {
            name: name_of(Head::read(text)),
            text,
            layouts: OnceLock::new(),
        }))
    }

    /// Indexes definitions that are parsed already.
    pub(crate) fn of_specs<'s>(specs: impl Iterator<Item = &'s Arc<MessageSpec>>) -> Messages<'t> {
        Messages::sorted(specs.map(|spec| Message {
            name: name_of(Some(Head::of(spec))),
            text: "",
            layouts: layouts_of(spec).into(),
        }))
    }

    fn sorted(all: impl Iterator<Item = Message<'t>>) -> Messages<'t> {
        let mut all: Vec<_> = all.collect();
        all.sort_by_key(|message| message.name);
        Messages { all }
    }

    /// Returns the layouts of all versions of a message, by kind and API key.
    fn layouts(&self, kind: u8, key: i16) -> Option<&[Arc<Layout>]> {
        let place = self.all.binary_search_by_key(&(kind, key), |message| message.name).ok()?;
        self.all.get(place).map(Message::layouts)
    }

    /// Returns the layout that the input selects, and the rest of the input.
    ///
    /// The input starts with a kind byte, an int16 API key and a version byte. An unknown message is mapped to an
    /// existing one. Returns `None` if the input is too short.
    pub fn named<'i>(&self, input: &'i [u8]) -> Option<(&Layout, &'i [u8])> {
        let [kind, high, low, version, rest @ ..] = input else { return None };
        let kind = kind % 4;
        let key = if kind < 2 { i16::from_be_bytes([*high, *low]) } else { 0 };
        let some = || self.all.get(usize::from(*low) % self.all.len().max(1)).map(Message::layouts);
        let layouts = self.layouts(kind, key).or_else(some)?;
        Some((layouts.get(usize::from(*version) % layouts.len().max(1))?, rest))
    }

    /// Returns the header and body layouts of a request.
    fn frame(&self, key: i16, version: ApiVersion) -> Option<FrameLayout> {
        let body = self.layouts(0, key)?.iter().find(|layout| layout.version() == version)?;
        let version = header_version(body.spec(), version);
        let header = self.layouts(2, 0)?.iter().find(|layout| layout.version() == version)?;
        Some(FrameLayout { header: header.clone(), body: body.clone() })
    }
}

impl Message<'_> {
    fn layouts(&self) -> &[Arc<Layout>] {
        self.layouts.get_or_init(|| {
            let spec = MessageSpec::parse(self.text).unwrap_or_else(|error| panic!("{error}: {}", self.text));
            let key = if self.name.0 < 2 { Some(ApiKey(self.name.1)) } else { None };
            assert_eq!(spec.api_key, key, "{}: the definition's head has a different API key", spec.name);
            layouts_of(&Arc::new(spec))
        })
    }
}

/// See [`Message::name`].
fn name_of(head: Option<Head>) -> (u8, i16) {
    match head {
        Some(Head { kind: MessageKind::Request, api_key: Some(key), .. }) => (0, key.0),
        Some(Head { kind: MessageKind::Response, api_key: Some(key), .. }) => (1, key.0),
        Some(Head { name: "RequestHeader", .. }) => (2, 0),
        Some(Head { name: "ResponseHeader", .. }) => (3, 0),
        _ => (4, 0),
    }
}

fn layouts_of(spec: &Arc<MessageSpec>) -> Vec<Arc<Layout>> {
    let layout = |version| Layout::new(spec, version).unwrap_or_else(|error| panic!("{error}"));
    spec.valid_versions.iter().map(|version| Arc::new(layout(version))).collect()
}

/// Like [`Messages::named`], with a layout that the caller can keep.
pub fn named_message<'i>(protocol: &Protocol, input: &'i [u8]) -> Option<(Arc<Layout>, &'i [u8])> {
    let (layout, rest) = protocol.named(input)?;
    Some((protocol.layout(&layout.spec().name, layout.version()).ok()?, rest))
}

/// Checks [`decode_is_bounded`] on the selected message. Reuses `tree`.
pub fn decode_any_is_bounded(messages: &Messages, input: &[u8], tree: &mut Tree) {
    if let Some((layout, bytes)) = messages.named(input) {
        let _ = decode_is_bounded(layout, bytes, tree);
    }
}

/// The fuzz target `laws`: accepts the same input as `decode`, and checks all laws.
pub fn decode_any_is_total(messages: &Messages, input: &[u8]) {
    if let Some((layout, bytes)) = messages.named(input) {
        decode_is_total(layout, bytes);
    }
}

/// The fuzz target `roundtrip`: checks that a generated value round-trips through bytes and through JSON.
///
/// The input [selects a message](Messages::named). Its remaining bytes are the choices for [`arbitrary_value`].
pub fn any_value_round_trips(messages: &Messages, input: &[u8]) {
    let Some((layout, mut choices)) = messages.named(input) else { return };
    let value = arbitrary_value(layout, &mut |below| {
        // Consume only the bytes that this number needs, so that mutating one byte changes one choice.
        let bytes = (u64::BITS - below.saturating_sub(1).leading_zeros()).div_ceil(8) as usize;
        let (taken, rest) = choices.split_at(bytes.min(choices.len()));
        choices = rest;
        taken.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)) % below.max(1)
    });
    if let Err(error) = encode(layout, &value) {
        panic!("{layout}: an arbitrary value does not encode: {error}");
    }
    value_round_trips(layout, &value);
    let json = value.to_json();
    let again = Value::from_json(layout, &json, AbsentFields::Keep)
        .unwrap_or_else(|error| panic!("{layout}: cannot read a value's JSON form: {error}: {json}"));
    // JSON does not preserve the bits of a NaN, so compare the JSON instead of the values.
    assert_eq!(again.to_json(), json, "{layout}: a value changed in its JSON form");
}

/// The fuzz target `frames`. The input is a uint16 size limit, a chunk size, and a stream of requests.
///
/// Splitting the stream must produce the same frames whether it arrives whole or in chunks. The frames and the
/// remainder must add up to the stream. A frame without anomalies must re-encode to the same bytes.
pub fn frames_come_apart_alike(messages: &Messages, input: &[u8]) {
    let [high, low, piece, stream @ ..] = input else { return };
    let limit = u32::from(u16::from_be_bytes([*high, *low]));
    let (frames, left, error) = frames(stream, limit);
    assert_eq!(hex(&[frames.concat(), left.to_vec()].concat()), hex(stream), "frames and rest differ from the input");
    let (mut buffered, mut found, mut failed) = (Vec::new(), Vec::new(), None);
    for piece in stream.chunks(usize::from(*piece).max(1)) {
        if failed.is_some() {
            break;
        }
        buffered.extend_from_slice(piece);
        let (more, left, error) = self::frames(&buffered, limit);
        found.extend(more.iter().map(|frame| frame.to_vec()));
        failed = error;
        buffered = left.to_vec();
    }
    assert_eq!(found, frames, "chunked input produces different frames");
    assert_eq!(failed, error, "chunked input produces a different error");
    // Nothing more is read after an error.
    assert!(left.starts_with(&buffered), "chunked input leaves a different remainder");
    assert!(error.is_some() || left.len() == buffered.len(), "chunked input leaves a shorter remainder");
    for frame in frames {
        assert!(frame.len() <= 4 + limit as usize, "a frame is over the limit");
        frame_is_total(messages, frame);
    }
}

/// Returns the complete frames at the start of a stream, the remainder, and an error if the next size is invalid.
fn frames(mut stream: &[u8], limit: u32) -> (Vec<&[u8]>, &[u8], Option<DecodeError>) {
    let mut frames = Vec::new();
    loop {
        match split_frame(stream, limit) {
            Ok(Some((frame, rest))) => {
                frames.push(frame);
                stream = rest;
            }
            Ok(None) => return (frames, stream, None),
            Err(error) => return (frames, stream, Some(error)),
        }
    }
}

/// Decodes a frame as the request that its header names. This must not panic, and a frame without anomalies must
/// re-encode to the same bytes.
fn frame_is_total(messages: &Messages, frame: &[u8]) {
    let Some([k0, k1, v0, v1]) = frame.get(4..).and_then(<[u8]>::first_chunk) else { return };
    let (key, version) = (i16::from_be_bytes([*k0, *k1]), ApiVersion(i16::from_be_bytes([*v0, *v1])));
    let Some(layout) = messages.frame(key, version) else { return };
    let Ok(read) = decode_frame(&layout, frame) else { return };
    assert!(read.body_start <= read.end && read.end <= frame.len(), "{}: invalid frame spans", layout.body);
    let again = encode_frame(&layout, &read.header().value(), &read.body().value())
        .unwrap_or_else(|error| panic!("{}: a decoded frame does not encode: {error}", layout.body));
    if read.header.anomaly_count() + read.body.anomaly_count() == 0 {
        assert_eq!(hex(&again), hex(frame), "{}: a canonical frame changed in a round trip", layout.body);
    }
}

/// Checks that an encodable value decodes to itself. The only anomalies allowed are those that a value can represent:
/// invalid UTF-8, long strings and reserved tags.
pub fn value_round_trips(layout: &Layout, value: &Value) {
    let Ok(bytes) = encode(layout, value) else { return };
    let mut tree = Tree::new();
    let end = decode_into(layout, &bytes, 0, &mut tree)
        .unwrap_or_else(|error| panic!("{layout}: encoded bytes do not decode: {error}: {}", hex(&bytes)));
    assert_eq!(end, bytes.len(), "{layout}: encoded bytes are left over: {}", hex(&bytes));
    for anomaly in tree.anomalies() {
        use AnomalyKind::{NotUtf8, StringLong, TagReserved};
        let held = matches!(anomaly.kind, NotUtf8 | StringLong | TagReserved);
        assert!(held, "{layout}: encoded bytes have an anomaly: {}: {}", anomaly.kind, hex(&bytes));
    }
    let view = crate::View::new(layout, &bytes, &tree);
    assert_eq!(view.value(), in_order(value), "{layout}: a value changed in a round trip: {}", hex(&bytes));
    let again = encode_view(view).unwrap_or_else(|error| panic!("{layout}: {error}"));
    assert_eq!(hex(&again), hex(&bytes), "{layout}: re-encoding produces different bytes");
}

/// Returns a copy with its unknown tags sorted, because the encoder always sorts them.
fn in_order(value: &Value) -> Value {
    match value {
        Value::Array(elements) => Value::Array(elements.iter().map(in_order).collect()),
        Value::Struct(StructValue { fields, tags }) => {
            let fields = fields.iter().map(|(name, value)| (name.clone(), in_order(value))).collect();
            let mut tags = tags.clone();
            tags.sort_by_key(|&(tag, _)| tag);
            Value::Struct(StructValue { fields, tags })
        }
        other => other.clone(),
    }
}

/// Removes the unknown tagged fields, which Rust structs cannot store.
pub fn clear_unknown_tags(value: &mut Value) {
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(clear_unknown_tags),
        Value::Struct(value) => {
            value.tags.clear();
            value.fields.iter_mut().for_each(|(_, field)| clear_unknown_tags(field));
        }
        _ => {}
    }
}

/// Returns a seeded random generator. A call with `n` returns a number below `n`, or 0 if `n` is 0.
pub fn choices(mut seed: u64) -> impl FnMut(u64) -> u64 {
    move |below| {
        seed = seed.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(0x1405_7b7e_f767_814f);
        (seed >> 33) % below.max(1)
    }
}

/// Generates a value for a layout. The same seed always produces the same value.
pub fn seeded_value(layout: &Layout, seed: u64) -> Value {
    arbitrary_value(layout, &mut choices(seed))
}

/// Generates a value for a layout. `choose(n)` must return a number below `n`. Every generated value can be encoded,
/// and small and boundary values are frequent.
pub fn arbitrary_value(layout: &Layout, choose: &mut dyn FnMut(u64) -> u64) -> Value {
    Chooser { layout, choose }.structure(layout.root())
}

struct Chooser<'l, 'c> {
    layout: &'l Layout,
    choose: &'c mut dyn FnMut(u64) -> u64,
}

impl Chooser<'_, '_> {
    fn structure(&mut self, structure: &StructLayout) -> Value {
        let mut fields = Vec::new();
        for &number in structure.fields.iter().chain(&structure.tagged) {
            let field = self.layout.field(number);
            let default = field.tag.is_some() && (self.choose)(2) == 0;
            let value = if default { field.default.clone() } else { self.value(field.wire) };
            fields.push((field.name.clone(), value));
        }
        let mut tags = Vec::new();
        if structure.flexible {
            let declared = structure.tagged.iter().filter_map(|&number| self.layout.field(number).tag).max();
            let mut tag = declared.map_or(0, |tag| tag + 1);
            for _ in 0..(self.choose)(8).saturating_sub(5) {
                tag += u32::try_from((self.choose)(1 << 20)).unwrap_or(0);
                let size = (self.choose)(4);
                tags.push((tag, self.octets(size)));
                tag += 1;
            }
        }
        Value::Struct(StructValue { fields, tags })
    }

    fn value(&mut self, wire: WireType) -> Value {
        if wire.nullable() && (self.choose)(4) == 0 {
            return Value::Null;
        }
        match wire {
            WireType::Fixed(fixed) => self.fixed(fixed),
            WireType::String { .. } => Value::String(self.text()),
            // Most decoders expect a records field to contain valid batches.
            WireType::Bytes { records: true, .. } if (self.choose)(4) > 0 => Value::Bytes(empty_record_batch()),
            WireType::Bytes { .. } => self.bytes(),
            WireType::Struct { id, .. } => self.structure(self.layout.structure(id)),
            WireType::Array { element, .. } => {
                let count = (self.choose)(4);
                Value::Array((0..count).map(|_| self.element(element)).collect())
            }
        }
    }

    fn element(&mut self, element: Element) -> Value {
        match element {
            Element::Fixed(fixed) => self.fixed(fixed),
            Element::String => Value::String(self.text()),
            Element::Bytes => self.bytes(),
            Element::Struct(id) => self.structure(self.layout.structure(id)),
        }
    }

    fn fixed(&mut self, fixed: Fixed) -> Value {
        let bits = u32::from(fixed.size()) * 8;
        match fixed {
            Fixed::Bool => Value::Bool((self.choose)(2) == 1),
            Fixed::Float64 => Value::Float(Float64((self.choose)(u64::MAX))),
            Fixed::Uuid => Value::Uuid(std::array::from_fn(|_| self.byte())),
            Fixed::Uint16 | Fixed::Uint32 => {
                let greatest = (1_i64 << bits) - 1;
                let value = [0, 1, greatest, i64::try_from((self.choose)(1 << bits)).unwrap_or(0)];
                Value::Integer(self.one_of(&value))
            }
            _ => {
                let (least, greatest) = (i64::MIN >> (64 - bits), i64::MAX >> (64 - bits));
                let any = (self.choose)(u64::MAX).cast_signed() >> (64 - bits);
                Value::Integer(self.one_of(&[least, -1, 0, 1, greatest, any]))
            }
        }
    }

    fn one_of(&mut self, values: &[i64]) -> i64 {
        let index = usize::try_from((self.choose)(values.len() as u64)).unwrap_or(0);
        values.get(index).copied().unwrap_or(0)
    }

    fn text(&mut self) -> String {
        // Most strings are short. Some are near the size at which a compact length needs a second byte.
        let length = match (self.choose)(16) {
            0 => 126 + (self.choose)(4),
            _ => (self.choose)(12),
        };
        (0..length).map(|_| self.character()).collect()
    }

    fn bytes(&mut self) -> Value {
        let size = (self.choose)(20);
        Value::Bytes(self.octets(size))
    }

    fn byte(&mut self) -> u8 {
        u8::try_from((self.choose)(256)).unwrap_or(0)
    }

    fn character(&mut self) -> char {
        let index = usize::try_from((self.choose)(7)).unwrap_or(0);
        ['a', 'Z', '.', '\0', 'ä', '漢', '🦀'].get(index).copied().unwrap_or('a')
    }

    fn octets(&mut self, size: u64) -> Vec<u8> {
        (0..size).map(|_| self.byte()).collect()
    }
}
