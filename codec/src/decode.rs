//! Decodes bytes into a tree, using a layout.
//!
//! The decoder accepts any input whose meaning is clear, and records each irregularity as an anomaly. Valid input has
//! no anomaly that a decoder may reject. Acceptable input has at least one. Invalid input is an error.

use crate::error::{AnomalyKind, DecodeError, DecodeErrorKind};
use crate::layout::{Bools, Element, Field, Layout, RunField, Step, StructLayout, WireType};
use crate::spec::Fixed;
use crate::tree::{Anomalies, Node, NodeKind, Tree, View, offset};
use crate::wire::{Reader, Texts, ascii_prefix, is_utf8_slow};
use std::cmp::Ordering;
use std::hint::cold_path;

/// A decoded message that owns its tree.
#[derive(Clone, Debug)]
pub struct Decoded<'a> {
    layout: &'a Layout,
    bytes: &'a [u8],
    /// The decoded nodes and anomalies.
    pub tree: Tree,
    /// The end offset of the message. Any bytes after it are left over.
    pub end: usize,
}

impl Decoded<'_> {
    /// Returns a view for reading the message's fields.
    pub fn view(&self) -> View<'_> {
        View::new(self.layout, self.bytes, &self.tree)
    }

    /// Returns the number of bytes left over after the message.
    pub fn left(&self) -> usize {
        self.bytes.len() - self.end
    }
}

/// Decodes a whole message; left-over bytes are an anomaly.
pub fn decode<'a>(layout: &'a Layout, bytes: &'a [u8]) -> Result<Decoded<'a>, DecodeError> {
    let mut tree = Tree::new();
    let end = decode_into(layout, bytes, 0, &mut tree)?;
    Ok(Decoded { layout, bytes, tree, end })
}

/// Decodes a whole message at offset `start`, reusing `tree`, and returns its end offset.
///
/// Left-over bytes are an anomaly. On error, the tree contains the nodes read so far.
pub fn decode_into(layout: &Layout, bytes: &[u8], start: usize, tree: &mut Tree) -> Result<usize, DecodeError> {
    let end = decode_prefix_into(layout, bytes, start, tree)?;
    if end < bytes.len() {
        tree.anomalies.add(end, bytes.len(), AnomalyKind::LeftOver);
    }
    Ok(end)
}

/// Like [`decode_into`], but more data may follow the message. Use this for headers.
pub fn decode_prefix_into(layout: &Layout, bytes: &[u8], start: usize, tree: &mut Tree) -> Result<usize, DecodeError> {
    fill(layout, bytes, start, tree, false)
}

/// Like [`decode_prefix_into`], for bytes that lack their end. It reads the first elements of an array that does not fit.
#[doc(hidden)]
pub fn decode_cut_into(layout: &Layout, bytes: &[u8], start: usize, tree: &mut Tree) -> Result<usize, DecodeError> {
    fill(layout, bytes, start, tree, true)
}

#[inline]
fn fill(layout: &Layout, bytes: &[u8], start: usize, tree: &mut Tree, is_cut: bool) -> Result<usize, DecodeError> {
    let Tree { nodes, mut anomalies } = std::mem::take(tree);
    anomalies.clear();
    let mut decoder = Decoder { is_cut, ..Decoder::new(layout, bytes, Kept { nodes, count: 0 }, anomalies) };
    let decoded = decoder.message(start);
    (tree.nodes, tree.anomalies) = (decoder.nodes.into_nodes(), decoder.anomalies);
    decoded.map_err(|Fault { offset, field, kind }| DecodeError { path: tree.open_path(layout, field), offset, kind })
}

/// Checks a whole message without building a tree.
///
/// This produces the same offset, anomalies or error as [`decode_into`], but is faster. It reuses `anomalies`, and
/// allocates only to grow that list or to report an error.
///
/// On error, the message is decoded a second time to find the error's path.
pub fn validate(layout: &Layout, bytes: &[u8], start: usize, anomalies: &mut Anomalies) -> Result<usize, DecodeError> {
    anomalies.clear();
    let mut decoder = Decoder::new(layout, bytes, Unrecorded, std::mem::take(anomalies));
    let validated = decoder.message(start);
    *anomalies = decoder.anomalies;
    match validated {
        Ok(end) => {
            if end < bytes.len() {
                anomalies.add(end, bytes.len(), AnomalyKind::LeftOver);
            }
            Ok(end)
        }
        // Finding the error's path requires a tree.
        Err(Fault { offset, kind, .. }) => Err(match decode_into(layout, bytes, start, &mut Tree::new()) {
            Err(error) => error,
            Ok(_) => DecodeError { path: String::new(), offset, kind },
        }),
    }
}

/// Returns the number of nodes that [`decode_into`] would put into a tree, without storing them. Use it to reject a
/// message whose tree would need too much memory.
pub fn count_nodes(layout: &Layout, bytes: &[u8], start: usize) -> usize {
    let mut decoder = Decoder::new(layout, bytes, Counted(0), Anomalies::new());
    let _ = decoder.message(start);
    decoder.nodes.0
}

/// Storage for the nodes that the decode loop produces.
trait Nodes {
    type Places<'n>: Places
    where
        Self: 'n;

    fn leaf(&mut self, start: usize, end: usize, field: u16, kind: NodeKind, element: bool);
    /// Adds a node whose end is not known yet, and returns its index. `so_far` is its provisional end.
    fn open(&mut self, start: usize, so_far: usize, field: u16, kind: NodeKind, element: bool) -> usize;
    fn close(&mut self, index: usize, end: usize);
    /// Removes the last node, which must be at `index`.
    fn take_back(&mut self, index: usize);
    /// Returns free slots for more nodes.
    fn places(&mut self) -> Self::Places<'_>;
}

/// One or more free slots for nodes. They are preallocated so that all counters can stay in registers.
trait Places {
    /// The slot of a struct in an array.
    type Place;

    /// Adds a leaf and returns `end`, or `None` if no slot is free.
    fn leaf(&mut self, start: usize, end: usize, field: u16, kind: NodeKind, element: bool) -> Option<usize>;
    /// Adds a run of fixed-size fields at `start` and returns `end`. Adds nothing unless all of them fit.
    fn run(&mut self, start: usize, end: usize, fields: &[RunField]) -> Option<usize>;
    fn open(&mut self) -> Option<Self::Place>;
    fn close(&mut self, place: Self::Place, start: usize, end: usize, field: u16);
    /// Leaves the node of a partly read struct open, and returns its index.
    fn leave(&mut self, place: Self::Place, start: usize, field: u16) -> usize;
    /// Commits the nodes that were added.
    fn done(self);
}

/// Stores the nodes of a tree. It fills preallocated slots, because pushing to a `Vec` would load and store the length
/// for every node.
struct Kept {
    /// The first `count` entries are nodes. The rest are free slots.
    nodes: Vec<Node>,
    count: usize,
}

impl Kept {
    /// The placeholder in a free slot.
    const FREE: Node = Node { start: 0, end: 0, next: 0, field: Node::NO_FIELD, kind: NodeKind::Null, element: false };

    fn into_nodes(mut self) -> Vec<Node> {
        self.nodes.truncate(self.count);
        self.nodes
    }

    #[inline(always)]
    fn put(&mut self, node: Node) {
        if self.count >= self.nodes.len() {
            self.grow();
        }
        if let Some(place) = self.nodes.get_mut(self.count) {
            *place = node;
        }
        self.count += 1;
    }

    /// Adds free slots. It allocates only when the capacity is used up, and initializes only a few slots ahead.
    #[cold]
    #[inline(never)]
    fn grow(&mut self) {
        const AHEAD: usize = 64;
        self.nodes.reserve(1);
        let ready = (self.nodes.len() + AHEAD).min(self.nodes.capacity());
        self.nodes.resize(ready, Kept::FREE);
    }
}

impl Nodes for Kept {
    type Places<'n> = KeptPlaces<'n>;

    #[inline(always)]
    fn leaf(&mut self, start: usize, end: usize, field: u16, kind: NodeKind, element: bool) {
        let next = offset(self.count) + 1;
        self.put(Node { start: offset(start), end: offset(end), next, field, kind, element });
    }

    #[inline(always)]
    fn open(&mut self, start: usize, so_far: usize, field: u16, kind: NodeKind, element: bool) -> usize {
        let index = self.count;
        self.put(Node { start: offset(start), end: offset(so_far), next: Node::OPEN, field, kind, element });
        index
    }

    #[inline(always)]
    fn close(&mut self, index: usize, end: usize) {
        let next = offset(self.count);
        if let Some(node) = self.nodes.get_mut(index) {
            (node.end, node.next) = (offset(end), next);
        }
    }

    fn take_back(&mut self, index: usize) {
        self.count = index;
    }

    #[inline(always)]
    fn places(&mut self) -> KeptPlaces<'_> {
        if self.count >= self.nodes.len() {
            self.grow();
        }
        let free = self.nodes.get_mut(self.count..).unwrap_or_default();
        KeptPlaces { free, next: offset(self.count), count: &mut self.count }
    }
}

/// The free slots of a [`Kept`].
struct KeptPlaces<'n> {
    free: &'n mut [Node],
    /// The node index of the first free slot.
    next: u32,
    count: &'n mut usize,
}

impl<'n> Places for KeptPlaces<'n> {
    type Place = (&'n mut Node, u32);

    #[inline(always)]
    fn leaf(&mut self, start: usize, end: usize, field: u16, kind: NodeKind, element: bool) -> Option<usize> {
        let (place, free) = std::mem::take(&mut self.free).split_first_mut()?;
        self.free = free;
        self.next += 1;
        *place = Node { start: offset(start), end: offset(end), next: self.next, field, kind, element };
        Some(end)
    }

    #[inline(always)]
    fn run(&mut self, start: usize, end: usize, fields: &[RunField]) -> Option<usize> {
        let start = offset(start);
        let (places, free) = std::mem::take(&mut self.free).split_at_mut_checked(fields.len())?;
        self.free = free;
        for (place, field) in places.iter_mut().zip(fields) {
            self.next += 1;
            *place = Node {
                start: start + field.start,
                end: start + field.end,
                next: self.next,
                field: field.field,
                kind: NodeKind::Leaf,
                element: false,
            };
        }
        Some(end)
    }

    #[inline(always)]
    fn open(&mut self) -> Option<(&'n mut Node, u32)> {
        let (place, free) = std::mem::take(&mut self.free).split_first_mut()?;
        self.free = free;
        let number = self.next;
        self.next += 1;
        Some((place, number))
    }

    #[inline(always)]
    fn close(&mut self, (place, _): (&'n mut Node, u32), start: usize, end: usize, field: u16) {
        let (start, end, next) = (offset(start), offset(end), self.next);
        *place = Node { start, end, next, field, kind: NodeKind::Struct, element: true };
    }

    #[inline(always)]
    fn leave(&mut self, (place, number): (&'n mut Node, u32), start: usize, field: u16) -> usize {
        let start = offset(start);
        *place = Node { start, end: start, next: Node::OPEN, field, kind: NodeKind::Struct, element: true };
        number as usize
    }

    #[inline(always)]
    fn done(self) {
        *self.count = self.next as usize;
    }
}

/// Discards all nodes.
struct Unrecorded;

impl Nodes for Unrecorded {
    type Places<'n> = Unrecorded;

    #[inline(always)]
    fn leaf(&mut self, _: usize, _: usize, _: u16, _: NodeKind, _: bool) {}
    #[inline(always)]
    fn open(&mut self, _: usize, _: usize, _: u16, _: NodeKind, _: bool) -> usize {
        0
    }
    #[inline(always)]
    fn close(&mut self, _: usize, _: usize) {}
    fn take_back(&mut self, _: usize) {}
    #[inline(always)]
    fn places(&mut self) -> Unrecorded {
        Unrecorded
    }
}

impl Places for Unrecorded {
    type Place = ();

    #[inline(always)]
    fn leaf(&mut self, _: usize, end: usize, _: u16, _: NodeKind, _: bool) -> Option<usize> {
        Some(end)
    }
    #[inline(always)]
    fn open(&mut self) -> Option<()> {
        Some(())
    }
    #[inline(always)]
    fn close(&mut self, _: (), _: usize, _: usize, _: u16) {}
    #[inline(always)]
    fn leave(&mut self, _: (), _: usize, _: u16) -> usize {
        0
    }
    #[inline(always)]
    fn run(&mut self, _: usize, end: usize, _: &[RunField]) -> Option<usize> {
        Some(end)
    }
    #[inline(always)]
    fn done(self) {}
}

/// Counts the nodes.
struct Counted(usize);

impl Nodes for Counted {
    type Places<'n> = &'n mut Counted;

    fn leaf(&mut self, _: usize, _: usize, _: u16, _: NodeKind, _: bool) {
        self.0 += 1;
    }
    fn open(&mut self, _: usize, _: usize, _: u16, _: NodeKind, _: bool) -> usize {
        self.0 += 1;
        self.0 - 1
    }
    fn close(&mut self, _: usize, _: usize) {}
    fn take_back(&mut self, index: usize) {
        self.0 = index;
    }
    fn places(&mut self) -> &mut Counted {
        self
    }
}

impl Places for &mut Counted {
    type Place = ();

    fn leaf(&mut self, _: usize, end: usize, _: u16, _: NodeKind, _: bool) -> Option<usize> {
        self.0 += 1;
        Some(end)
    }
    fn run(&mut self, _: usize, end: usize, fields: &[RunField]) -> Option<usize> {
        self.0 += fields.len();
        Some(end)
    }
    fn open(&mut self) -> Option<()> {
        self.0 += 1;
        Some(())
    }
    fn close(&mut self, _: (), _: usize, _: usize, _: u16) {}
    fn leave(&mut self, _: (), _: usize, _: u16) -> usize {
        0
    }
    fn done(self) {}
}

/// The fast path, for fields that are complete, short, canonical and ASCII.
///
/// To keep its state in registers, it avoids calls and records no anomalies. It stops at any other field and leaves
/// that field to the [`Decoder`].
struct Usual<'a, P> {
    input: &'a [u8],
    ascii_until: usize,
    nodes: P,
}

impl<'a, P: Places> Usual<'a, P> {
    /// Reads fields of a struct. Returns the offset reached and the remaining steps.
    #[inline(always)]
    fn steps<'s>(&mut self, mut at: usize, mut steps: &'s [Step]) -> (usize, &'s [Step]) {
        loop {
            while let [step, rest @ ..] = steps {
                let read = match step {
                    Step::String { field, compact, .. } => {
                        let end = if *compact { self.compact_ascii(at) } else { self.plain_ascii(at) };
                        end.and_then(|end| self.nodes.leaf(at, end, *field, NodeKind::Leaf, false))
                    }
                    Step::Run { fields, size, bools } => {
                        self.run(at, *size, *bools).and_then(|end| self.nodes.run(at, end, fields))
                    }
                    Step::Field { .. } => None,
                };
                let Some(end) = read else { break };
                (at, steps) = (end, rest);
            }
            // Null strings are handled outside the inner loop to keep that loop fast.
            let [Step::String { field, compact, nullable }, rest @ ..] = steps else { return (at, steps) };
            let null = if *nullable { self.null(at, *compact) } else { None };
            let Some(end) = null.and_then(|end| self.nodes.leaf(at, end, *field, NodeKind::Null, false)) else {
                return (at, steps);
            };
            (at, steps) = (end, rest);
        }
    }

    /// Returns the end offset of a compact string if it lies in the range already known to be ASCII.
    #[inline(always)]
    fn compact_ascii(&self, at: usize) -> Option<usize> {
        // The prefix is length + 1, which equals the size including the prefix. A multi-byte prefix starts with a
        // non-ASCII byte, so it fails the check below.
        let size = *self.input.get(at)?;
        let end = at + usize::from(size);
        (size > 0 && end <= self.ascii_until).then_some(end)
    }

    /// Like `compact_ascii`, for a string with an int16 length.
    #[inline(always)]
    fn plain_ascii(&self, at: usize) -> Option<usize> {
        let from = at + 2;
        // A negative length starts with a non-ASCII byte, so it fails the check below.
        let end = from + usize::from(u16::from_be_bytes(*self.input.get(at..from)?.first_chunk()?));
        (end <= self.ascii_until).then_some(end)
    }

    /// Returns the end offset of a string if it is null.
    #[inline(always)]
    fn null(&self, at: usize, compact: bool) -> Option<usize> {
        match self.input.get(at..)? {
            [0, ..] if compact => Some(at + 1),
            [0xff, 0xff, ..] if !compact => Some(at + 2),
            _ => None,
        }
    }

    /// Scans a string that is not known to be ASCII, and returns its end offset if it is UTF-8. This costs a call,
    /// which pays off only in a loop that does little else.
    #[inline(always)]
    fn other_text(&mut self, at: usize, compact: bool, texts: &mut Texts<'a>) -> Option<usize> {
        cold_path();
        let (from, length) = if compact {
            let length @ 1..0x80 = *self.input.get(at)? else { return None };
            (at + 1, usize::from(length) - 1)
        } else {
            let from = at + 2;
            let length = i16::from_be_bytes(*self.input.get(at..from)?.first_chunk()?);
            (from, usize::try_from(length).ok()?)
        };
        let end = from + length;
        if end > self.ascii_until {
            self.ascii_until = look_ahead_in_array(self.input, self.ascii_until, from, end, texts)?;
        }
        Some(end)
    }

    /// Returns the end offset of a run if all its bools are 0 or 1. One bounds check covers all fields.
    #[inline(always)]
    fn run(&self, at: usize, size: u32, bools: Bools) -> Option<usize> {
        let end = at + size as usize;
        (end <= self.input.len() && bools.are_usual(self.input.get(at..)?)).then_some(end)
    }

    #[inline(always)]
    fn done(self) -> usize {
        self.nodes.done();
        self.ascii_until
    }
}

/// Scans the string at `from..end`. Returns the new value of `ascii_until`, or `None` if the string is not UTF-8.
#[inline(never)]
fn look_ahead(input: &[u8], ascii_until: usize, from: usize, end: usize) -> Option<usize> {
    let ascii_until = ascii_ahead(input, ascii_until, from, end);
    let is_utf8 = ascii_until >= end || is_utf8_slow(input.get(ascii_until..end).unwrap_or_default());
    is_utf8.then_some(ascii_until)
}

/// Like `look_ahead`, for an array of strings. If one is not ASCII, the next ones are validated with it. It also returns
/// `None` if the string ends beyond the input.
#[inline(never)]
fn look_ahead_in_array(
    input: &[u8],
    ascii_until: usize,
    from: usize,
    end: usize,
    texts: &mut Texts<'_>,
) -> Option<usize> {
    if texts.known(from, end).is_some() {
        return Some(ascii_until);
    }
    let ascii_until = ascii_ahead(input, ascii_until, from, end);
    (ascii_until >= end || texts.get(from, end).is_some()).then_some(ascii_until)
}

/// Returns the new value of `ascii_until` for the string at `from..end`.
///
/// Nearly all strings are ASCII, and so are the bytes between them. This therefore scans ahead in blocks instead of
/// checking each string separately.
#[inline(always)]
fn ascii_ahead(input: &[u8], ascii_until: usize, from: usize, end: usize) -> usize {
    // Limit the scan, because the message may be a small prefix of a large input.
    const AHEAD: usize = 1_024;
    let from = from.max(ascii_until);
    let upto = from.saturating_add(AHEAD).max(end).min(input.len());
    from + ascii_prefix(input.get(from..upto).unwrap_or_default())
}

/// Signals that decoding failed. The reason is stored in [`Decoder::stop`] to keep `Result` small on the hot paths.
struct Stop;

#[derive(Clone, Copy)]
struct Fault {
    offset: usize,
    field: u16,
    kind: DecodeErrorKind,
}

/// The current read offset. Each read depends on the previous one, so the offset is passed by value to keep it in a
/// register, not stored in the [`Decoder`].
type At = Result<usize, Stop>;

struct Decoder<'a, N> {
    layout: &'a Layout,
    /// The input. Inside a tagged field, it is truncated to the end of that field.
    input: &'a [u8],
    nodes: N,
    anomalies: Anomalies,
    /// All bytes between the last scanned string and this offset are ASCII. The offset is within the input.
    ascii_until: usize,
    /// Whether the input is known to lack its end.
    is_cut: bool,
    stop: Fault,
}

impl<'a, N: Nodes> Decoder<'a, N> {
    fn new(layout: &'a Layout, input: &'a [u8], nodes: N, anomalies: Anomalies) -> Decoder<'a, N> {
        let stop = Fault { offset: 0, field: Node::NO_FIELD, kind: DecodeErrorKind::InputTooLarge };
        Decoder { layout, input, nodes, anomalies, ascii_until: 0, is_cut: false, stop }
    }

    /// Decodes the message at `start` and returns its end offset.
    fn message(&mut self, start: usize) -> Result<usize, Fault> {
        if u32::try_from(self.input.len()).is_err() {
            return Err(self.stop);
        }
        let start = start.min(self.input.len());
        let root = self.nodes.open(start, start, Node::NO_FIELD, NodeKind::Struct, false);
        let layout = self.layout;
        let end = self.structure(start, layout.root()).map_err(|Stop| self.stop)?;
        self.nodes.close(root, end);
        Ok(end)
    }

    #[cold]
    #[inline(never)]
    fn fail(&mut self, offset: usize, field: u16, kind: DecodeErrorKind) -> Stop {
        self.stop = Fault { offset, field, kind };
        Stop
    }

    /// Returns the number of bytes left at offset `at`.
    #[inline(always)]
    fn left(&self, at: usize) -> usize {
        self.input.len() - at
    }

    /// Skips `size` bytes and returns the new offset.
    #[inline(always)]
    fn pass(&mut self, at: usize, field: u16, size: usize) -> At {
        let left = self.left(at);
        if size > left {
            return Err(self.fail(at, field, DecodeErrorKind::Truncated { needed: size, left }));
        }
        Ok(at + size)
    }

    #[inline(always)]
    fn array<const SIZE: usize>(&mut self, at: usize, field: u16) -> Result<[u8; SIZE], Stop> {
        match self.input.get(at..).and_then(<[u8]>::first_chunk) {
            Some(bytes) => Ok(*bytes),
            None => Err(self.fail(at, field, DecodeErrorKind::Truncated { needed: SIZE, left: self.left(at) })),
        }
    }

    #[inline(always)]
    fn leaf(&mut self, start: usize, end: usize, field: u16, element: bool) -> At {
        self.nodes.leaf(start, end, field, NodeKind::Leaf, element);
        Ok(end)
    }

    #[inline(always)]
    fn null(&mut self, start: usize, end: usize, field: u16, element: bool) -> At {
        self.nodes.leaf(start, end, field, NodeKind::Null, element);
        Ok(end)
    }

    /// Records an anomaly if the string at `from..end` is not UTF-8. Its length prefix is at `start`.
    fn check_text(&mut self, start: usize, from: usize, end: usize) {
        if end > self.ascii_until {
            match look_ahead(self.input, self.ascii_until, from, end) {
                Some(ascii_until) => self.ascii_until = ascii_until,
                None => self.anomalies.add(start, end, AnomalyKind::NotUtf8),
            }
        }
    }

    /// Returns a varint and its end offset. Records non-canonical encodings as anomalies.
    #[inline(always)]
    fn uvarint(&mut self, at: usize, field: u16) -> Result<(u32, usize), Stop> {
        match self.input.get(at) {
            Some(&byte) if byte < 0x80 => Ok((byte.into(), at + 1)),
            _ => self.long_uvarint(at, field),
        }
    }

    #[inline(never)]
    fn long_uvarint(&mut self, at: usize, field: u16) -> Result<(u32, usize), Stop> {
        let mut reader = Reader::at(self.input, at);
        let uvarint = reader.uvarint().map_err(|kind| self.fail(at, field, kind))?;
        let end = reader.position();
        if uvarint.not_minimal {
            self.anomalies.add(at, end, AnomalyKind::VarintNotMinimal);
        }
        if uvarint.high_bits {
            self.anomalies.add(at, end, AnomalyKind::VarintHighBits);
        }
        Ok((uvarint.value, end))
    }

    #[inline(always)]
    fn structure(&mut self, at: usize, structure: &StructLayout) -> At {
        let (at, steps) = self.usual_steps(at, &structure.steps);
        self.rest_of_structure(at, structure, steps)
    }

    #[inline(always)]
    fn usual(&mut self) -> Usual<'a, N::Places<'_>> {
        Usual { input: self.input, ascii_until: self.ascii_until, nodes: self.nodes.places() }
    }

    #[inline(always)]
    fn usual_steps<'s>(&mut self, at: usize, steps: &'s [Step]) -> (usize, &'s [Step]) {
        let mut usual = self.usual();
        let read = usual.steps(at, steps);
        self.ascii_until = usual.done();
        read
    }

    /// Decodes the rest of a struct, starting at the step where the fast path stopped.
    #[inline(always)]
    fn rest_of_structure(&mut self, mut at: usize, structure: &StructLayout, mut steps: &[Step]) -> At {
        while let [step, rest @ ..] = steps {
            at = match step {
                Step::String { field, compact, nullable } => self.string(at, *field, *compact, *nullable, false)?,
                Step::Run { fields, size, .. } => self.run(at, fields, *size)?,
                Step::Field { field, wire } => self.value(at, *field, *wire)?,
            };
            (at, steps) = self.usual_steps(at, rest);
        }
        if structure.flexible { self.tag_section(at, structure) } else { Ok(at) }
    }

    /// Decodes an array's `count` structs.
    #[inline(always)]
    fn structs(&mut self, mut at: usize, field: u16, count: u32, structure: &StructLayout) -> At {
        let mut left = count;
        while left > 0 {
            let mut usual = self.usual();
            let mut opened = None;
            while left > 0
                && let Some(place) = usual.nodes.open()
            {
                left -= 1;
                let (upto, steps) = usual.steps(at, &structure.steps);
                let end = match steps {
                    [] if !structure.flexible => Some(upto),
                    [] if usual.input.get(upto) == Some(&0) => Some(upto + 1),
                    _ => None,
                };
                let Some(end) = end else {
                    opened = Some((usual.nodes.leave(place, at, field), steps));
                    at = upto;
                    break;
                };
                usual.nodes.close(place, at, end, field);
                at = end;
            }
            self.ascii_until = usual.done();
            if let Some((index, steps)) = opened {
                at = self.rest_of_structure(at, structure, steps)?;
                self.nodes.close(index, at);
            }
        }
        Ok(at)
    }

    /// Decodes a run of fixed-size fields one at a time, so that an error names the truncated field. The bools of a
    /// truncated run are not checked.
    #[inline(never)]
    fn run(&mut self, mut at: usize, fields: &[RunField], size: u32) -> At {
        let is_cut = size as usize > self.left(at);
        for field in fields {
            let end = self.pass(at, field.field, field.fixed.size().into())?;
            if field.fixed == Fixed::Bool && !is_cut {
                self.check_bools(at, end);
            }
            at = self.leaf(at, end, field.field, false)?;
        }
        Ok(at)
    }

    /// Decodes a field of any type.
    #[inline(never)]
    fn value(&mut self, at: usize, field: u16, wire: WireType) -> At {
        match wire {
            WireType::Fixed(fixed) => {
                let end = self.pass(at, field, fixed.size().into())?;
                if fixed == Fixed::Bool {
                    self.check_bools(at, end);
                }
                self.leaf(at, end, field, false)
            }
            WireType::String { compact, nullable } => self.string(at, field, compact, nullable, false),
            WireType::Bytes { compact, nullable, .. } => self.bytes(at, field, compact, nullable, false),
            WireType::Struct { id, nullable } => self.struct_field(at, field, id, nullable),
            WireType::Array { compact, nullable, element } => self.array_field(at, field, compact, nullable, element),
        }
    }

    fn string(&mut self, at: usize, field: u16, compact: bool, nullable: bool, element: bool) -> At {
        if compact {
            self.compact_string(at, field, nullable, element)
        } else {
            self.plain_string(at, field, nullable, element)
        }
    }

    #[inline(never)]
    fn compact_string(&mut self, at: usize, field: u16, nullable: bool, element: bool) -> At {
        let (length, from) = self.uvarint(at, field)?;
        let Some(length) = length.checked_sub(1) else {
            if !nullable {
                return Err(self.fail(at, field, DecodeErrorKind::NullNotAllowed));
            }
            return self.null(at, from, field, element);
        };
        let end = self.octets(at, from, field, length)?;
        self.check_text(at, from, end);
        if length > 32_767 {
            self.anomalies.add(at, end, AnomalyKind::StringLong);
        }
        self.leaf(at, end, field, element)
    }

    #[inline(never)]
    fn plain_string(&mut self, at: usize, field: u16, nullable: bool, element: bool) -> At {
        let length = i16::from_be_bytes(self.array(at, field)?);
        let from = at + 2;
        let Some(length) = self.present(at, from, field, nullable, length.into())? else {
            return self.null(at, from, field, element);
        };
        let end = self.octets(at, from, field, length)?;
        self.check_text(at, from, end);
        self.leaf(at, end, field, element)
    }

    #[inline(always)]
    fn bytes(&mut self, at: usize, field: u16, compact: bool, nullable: bool, element: bool) -> At {
        let (length, from) = self.length(at, field, compact)?;
        let Some(length) = self.present(at, from, field, nullable, length)? else {
            return self.null(at, from, field, element);
        };
        let end = self.octets(at, from, field, length)?;
        self.leaf(at, end, field, element)
    }

    /// Returns a length or count, and its end offset. Null is -1, and a compact value n means n - 1.
    #[inline(always)]
    fn length(&mut self, at: usize, field: u16, compact: bool) -> Result<(i64, usize), Stop> {
        if compact {
            let (length, end) = self.uvarint(at, field)?;
            Ok((i64::from(length) - 1, end))
        } else {
            Ok((i32::from_be_bytes(self.array(at, field)?).into(), at + 4))
        }
    }

    /// Checks the length that was read from `at..from`, and returns `None` for null. Rejects null and negative lengths
    /// unless the field is nullable.
    #[inline(always)]
    fn present(
        &mut self,
        at: usize,
        from: usize,
        field: u16,
        nullable: bool,
        length: i64,
    ) -> Result<Option<u32>, Stop> {
        if let Ok(length) = u32::try_from(length) {
            return Ok(Some(length));
        }
        self.absent(at, from, field, nullable, length)
    }

    #[inline(never)]
    fn absent(&mut self, at: usize, from: usize, field: u16, nullable: bool, length: i64) -> Result<Option<u32>, Stop> {
        if !nullable {
            let kind = match i32::try_from(length) {
                Ok(-1) | Err(_) => DecodeErrorKind::NullNotAllowed,
                Ok(length) => DecodeErrorKind::NegativeLength(length),
            };
            return Err(self.fail(at, field, kind));
        }
        if length < -1 {
            self.anomalies.add(at, from, AnomalyKind::LengthBelowNull);
        }
        Ok(None)
    }

    /// Skips the content of a string, bytes or records field whose length prefix is at `at..from`.
    #[inline(always)]
    fn octets(&mut self, at: usize, from: usize, field: u16, length: u32) -> At {
        let left = self.left(from);
        if length as usize > left {
            return Err(self.fail(at, field, DecodeErrorKind::LengthExceedsInput { claimed: length.into(), left }));
        }
        Ok(from + length as usize)
    }

    fn struct_field(&mut self, at: usize, field: u16, id: u16, nullable: bool) -> At {
        let index = self.nodes.open(at, at, field, NodeKind::Struct, false);
        let mut from = at;
        if nullable {
            // KIP-893: -1 is null and 1 is present; inside a tagged field the marker is a uvarint 0 or 1.
            let tagged = self.layout.field(field).tag.is_some();
            let (marker, usual);
            (marker, usual, from) = if tagged {
                let (marker, end) = self.uvarint(at, Node::NO_FIELD)?;
                (i64::from(marker) - 1, 0, end)
            } else {
                (i8::from_be_bytes(self.array(at, Node::NO_FIELD)?).into(), 1, at + 1)
            };
            if marker == -1 {
                self.nodes.take_back(index);
                return self.null(at, from, field, false);
            }
            if marker != usual {
                self.anomalies.add(at, from, AnomalyKind::StructMarker);
            }
        }
        let layout = self.layout;
        let end = self.structure(from, layout.structure(id))?;
        self.nodes.close(index, end);
        Ok(end)
    }

    #[inline(always)]
    fn array_field(&mut self, start: usize, field: u16, compact: bool, nullable: bool, element: Element) -> At {
        let (length, mut at) = self.length(start, field, compact)?;
        let Some(count) = self.present(start, at, field, nullable, length)? else {
            return self.null(start, at, field, false);
        };
        let layout = self.layout;
        // The count is untrusted. Check it against the remaining bytes before using it.
        let left = self.left(at);
        if u64::from(count) * layout.smallest_element(compact, element) as u64 > left as u64
            && (!self.is_cut || matches!(element, Element::Fixed(_)))
        {
            let kind = DecodeErrorKind::CountExceedsInput { claimed: count.into(), left };
            return Err(self.fail(start, field, kind));
        }
        if let Element::Fixed(fixed) = element {
            // This is in bounds because the count was checked above.
            let end = at + count as usize * usize::from(fixed.size());
            if fixed == Fixed::Bool {
                self.check_bools(at, end);
            }
            return self.leaf(start, end, field, false);
        }
        let array = self.nodes.open(start, at, field, NodeKind::Array, false);
        match element {
            Element::Struct(id) => {
                at = self.structs(at, field, count, layout.structure(id))?;
            }
            Element::String if compact => at = self.strings::<true>(at, field, count)?,
            Element::String => at = self.strings::<false>(at, field, count)?,
            Element::Bytes => {
                for _ in 0..count {
                    at = self.bytes(at, field, compact, false, true)?;
                }
            }
            Element::Fixed(_) => unreachable!("returned above"),
        }
        self.nodes.close(array, at);
        Ok(at)
    }

    /// Decodes an array's `count` strings.
    #[inline(never)]
    fn strings<const COMPACT: bool>(&mut self, mut at: usize, field: u16, count: u32) -> At {
        let (mut left, mut texts) = (count, Texts::new(self.input));
        loop {
            let mut usual = self.usual();
            while left > 0 {
                let ascii = if COMPACT { usual.compact_ascii(at) } else { usual.plain_ascii(at) };
                let read = ascii.or_else(|| usual.other_text(at, COMPACT, &mut texts));
                let Some(end) = read.and_then(|end| usual.nodes.leaf(at, end, field, NodeKind::Leaf, true)) else {
                    break;
                };
                (at, left) = (end, left - 1);
            }
            self.ascii_until = usual.done();
            if left == 0 {
                return Ok(at);
            }
            (at, left) = (self.string(at, field, COMPACT, false, true)?, left - 1);
        }
    }

    /// Records an anomaly for each bool in `at..end` that is neither 0 nor 1.
    #[inline(never)]
    fn check_bools(&mut self, at: usize, end: usize) {
        let bools = self.input.get(at..end).unwrap_or_default();
        for (index, _) in (at..).zip(bools).filter(|&(_, &byte)| byte > 1) {
            self.anomalies.add(index, index + 1, AnomalyKind::BoolNotZeroOrOne);
        }
    }

    #[inline(always)]
    fn tag_section(&mut self, at: usize, structure: &StructLayout) -> At {
        match self.input.get(at) {
            Some(0) => Ok(at + 1),
            _ => self.tags(at, structure),
        }
    }

    /// Handles a tag section that is non-empty, has a non-canonical count, or is missing.
    #[inline(never)]
    fn tags(&mut self, start: usize, structure: &StructLayout) -> At {
        if self.left(start) == 0 {
            return Err(self.fail(start, Node::NO_FIELD, DecodeErrorKind::TagSectionMissing));
        }
        let (count, mut at) = self.uvarint(start, Node::NO_FIELD)?;
        let left = self.left(at);
        // A tagged field needs at least two bytes: its tag and its size.
        if count as usize > left / 2 {
            let kind = DecodeErrorKind::CountExceedsInput { claimed: count.into(), left };
            return Err(self.fail(start, Node::NO_FIELD, kind));
        }
        let section = self.nodes.open(start, at, Node::NO_FIELD, NodeKind::TagSection, false);
        let mut before = None;
        for _ in 0..count {
            let (tag, size_at) = self.uvarint(at, Node::NO_FIELD)?;
            let (size, payload) = self.uvarint(size_at, Node::NO_FIELD)?;
            let left = self.left(payload);
            if size as usize > left {
                let kind = DecodeErrorKind::TagExceedsInput { tag, claimed: size, left };
                return Err(self.fail(at, Node::NO_FIELD, kind));
            }
            let end = payload + size as usize;
            match before.cmp(&Some(tag)) {
                Ordering::Less => {}
                Ordering::Equal => self.anomalies.add(at, end, AnomalyKind::TagRepeated),
                Ordering::Greater => self.anomalies.add(at, end, AnomalyKind::TagsUnordered),
            }
            before = Some(tag);
            if tag >= i32::MAX.unsigned_abs() {
                self.anomalies.add(at, payload, AnomalyKind::TagReserved);
            }
            let layout = self.layout;
            let known = layout.tagged_place(structure, tag).and_then(|place| structure.tagged.get(place).copied());
            match known {
                Some(number) => self.known_tag(payload, end, number, layout.field(number))?,
                None => self.nodes.leaf(at, end, Node::NO_FIELD, NodeKind::UnknownTag, false),
            }
            at = end;
        }
        self.nodes.close(section, at);
        Ok(at)
    }

    /// Decodes a declared tagged field within the bounds of its payload. Unused payload bytes are skipped.
    fn known_tag(&mut self, at: usize, end: usize, number: u16, field: &Field) -> Result<(), Stop> {
        let (whole, ascii_until) = (self.input, self.ascii_until);
        (self.input, self.ascii_until) = (whole.get(..end).unwrap_or(whole), ascii_until.min(end));
        let used = self.value(at, number, field.wire)?;
        (self.input, self.ascii_until) = (whole, ascii_until.max(self.ascii_until));
        if used < end {
            self.anomalies.add(used, end, AnomalyKind::TagSizeMismatch);
        } else if whole.get(at..end) == Some(&field.default_bytes) {
            self.anomalies.add(at, end, AnomalyKind::TagWithDefault);
        }
        Ok(())
    }
}
