//! The mutator of `decode`.
//!
//! One loop decodes every message, so coverage does not lead libFuzzer to new messages or to their deeper fields. This mutator
//! generates valid messages of every version, some with a length at a varint boundary, and damages them where a field starts or
//! ends.

use crate::MESSAGES;
use codec::properties::{arbitrary_value, choices};
use codec::{Field, Layout, Node, Tree, Value, WireType};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The size of the bytes that select a message: kind, API key and version.
const SELECTOR: usize = 4;

/// One selector for each version of each message, so that all are equally likely.
static SELECTORS: LazyLock<Vec<[u8; SELECTOR]>> = LazyLock::new(|| {
    let mut selectors = BTreeMap::new();
    for message in 0..=u8::MAX {
        for version in 0..=u8::MAX {
            // No API has a key this high, so the low byte selects among all definitions.
            let selector = [0, 0x7f, message, version];
            let Some((layout, _)) = MESSAGES.named(&selector) else { break };
            if selectors.insert(layout.to_string(), selector).is_some() {
                break;
            }
        }
    }
    selectors.into_values().collect()
});

/// Mutates the first `size` bytes of `data`, and returns their new number. libFuzzer makes half of all mutations itself.
pub fn mutate(data: &mut [u8], size: usize, max_size: usize, seed: u32) -> usize {
    let mut mutator = Mutator { input: data[..size].to_vec(), choose: &mut choices(seed.into()) };
    match mutator.below(4) {
        0 => mutator.generate(),
        1 => mutator.damage(),
        _ => return libfuzzer_sys::fuzzer_mutate(data, size, max_size),
    }
    if mutator.below(2) == 0 {
        mutator.damage();
    }
    let size = mutator.input.len().min(max_size);
    data[..size].copy_from_slice(&mutator.input[..size]);
    size
}

/// The decoder's fast path lasts only while all bytes are ASCII, also those between strings.
fn make_ascii(value: &mut Value) {
    match value {
        Value::Integer(number) => *number &= 0x7f,
        Value::String(text) => text.retain(|letter| letter.is_ascii()),
        Value::Bytes(bytes) => bytes.retain(u8::is_ascii),
        Value::Uuid(bytes) => *bytes = bytes.map(|byte| byte & 0x7f),
        Value::Array(elements) => elements.iter_mut().for_each(make_ascii),
        Value::Struct(value) => {
            value.tags.clear();
            value.fields.iter_mut().for_each(|(_, field)| make_ascii(field));
        }
        Value::Null | Value::Bool(_) | Value::Float(_) => {}
    }
}

/// Whether it is a tagged field or a nullable struct.
fn is_rare(field: &Field) -> bool {
    field.tag.is_some() || matches!(field.wire, WireType::Struct { nullable: true, .. })
}

struct Mutator<'c> {
    input: Vec<u8>,
    choose: &'c mut dyn FnMut(u64) -> u64,
}

impl Mutator<'_> {
    fn below(&mut self, limit: usize) -> usize {
        (self.choose)(limit as u64) as usize
    }

    fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }

    /// Replaces the input with a valid message: the same one, or any other.
    fn generate(&mut self) {
        if self.input.len() < SELECTOR || self.below(4) > 0 {
            self.input = self.choose_message();
        }
        self.input.truncate(SELECTOR);
        let (layout, _) = MESSAGES.named(&self.input).expect("any four bytes select a message");
        let mut value = arbitrary_value(layout, self.choose);
        if self.below(2) == 0 {
            make_ascii(&mut value);
        }
        if self.below(4) == 0 {
            self.stretch(&mut value, layout.root().flexible);
        }
        // A stretched string may be too long for its version, and a new tag may be taken.
        self.input.extend(codec::encode(layout, &value).unwrap_or_default());
    }

    /// Gives one string, bytes field, array or unknown tagged field a length at a boundary.
    fn stretch(&mut self, value: &mut Value, is_flexible: bool) {
        match value {
            Value::String(text) => {
                let length = self.boundary_length();
                text.truncate(text.floor_char_boundary(length));
                text.insert_str(0, &"a".repeat(length - text.len()));
            }
            Value::Bytes(bytes) => *bytes = vec![0; self.boundary_length()],
            Value::Array(elements) if !elements.is_empty() => {
                let index = self.below(elements.len());
                // Long arrays are slow, so they are rare and stay at the first boundary.
                if self.below(32) == 0 {
                    elements.resize(126 + self.below(3), elements[index].clone());
                } else {
                    self.stretch(&mut elements[index], is_flexible);
                }
            }
            Value::Struct(value) => {
                let index = self.below(value.fields.len() + usize::from(is_flexible));
                match value.fields.get_mut(index) {
                    Some((_, field)) => self.stretch(field, is_flexible),
                    None => value.tags.push((self.boundary_tag(), vec![0; self.boundary_length()])),
                }
            }
            _ => {}
        }
    }

    /// Returns a length near which a varint gets its second or third byte, or an int16 ends. The seed `longest-input` makes
    /// libFuzzer allow such inputs.
    fn boundary_length(&mut self) -> usize {
        let power = if self.below(8) == 0 { self.one_of(&[1 << 14, 1 << 15]) } else { 1 << 7 };
        power - self.below(3)
    }

    /// Returns a tag near which a varint gets another byte, or an int32 or a uint32 ends.
    fn boundary_tag(&mut self) -> u32 {
        let power = 1_u64 << self.one_of(&[7, 14, 21, 28, 31, 32]);
        (power - self.below(3) as u64) as u32
    }

    /// Returns a selector. Few messages have rare fields, so half of all choices look for one of those.
    fn choose_message(&mut self) -> Vec<u8> {
        let takes_any = self.below(2) == 0;
        loop {
            let selector = self.one_of(&SELECTORS);
            if takes_any || MESSAGES.named(&selector).is_some_and(|(layout, _)| layout.fields().iter().any(is_rare)) {
                return selector.to_vec();
            }
        }
    }

    /// Makes one change at a field that the decoder reaches.
    fn damage(&mut self) {
        let Some((layout, _)) = MESSAGES.named(&self.input) else { return };
        let mut tree = Tree::new();
        let _ = codec::decode_into(layout, &self.input, SELECTOR, &mut tree);
        let index = self.choose_node(layout, tree.nodes());
        let node = tree.nodes()[index];
        let start = node.start as usize;
        let end = node.end as usize;
        // A tagged field's size is just before or just after its start, and an empty tag section ends a struct.
        let at = self.one_of(&[start, start, start - 1, start + 1, end - 1]).min(self.input.len() - 1);
        match self.below(8) {
            0 => self.input.truncate(end - 1),
            1 => self.input[at] = self.input[at].wrapping_add_signed(self.one_of(&[-1, 1])),
            2 => self.input[at] = self.one_of(&[0, 2, 0x7f, 0x80, 0xff]),
            3 => self.write_plain_length(start),
            4 => self.write_compact_length(at),
            5 => self.pad_varint(at),
            6 => self.input[at] = self.below(self.input.len().min(0x80)) as u8,
            _ => self.repeat(tree.nodes(), index),
        }
    }

    /// Rare fields get half of their message's damage.
    fn choose_node(&mut self, layout: &Layout, nodes: &[Node]) -> usize {
        let is_of_rare = |index: &usize| layout.fields().get(usize::from(nodes[*index].field)).is_some_and(is_rare);
        let rare: Vec<usize> = (0..nodes.len()).filter(is_of_rare).collect();
        if rare.is_empty() || self.below(2) == 0 { self.below(nodes.len()) } else { self.one_of(&rare) }
    }

    /// Returns a number near 0, near a power of two, or near the number of bytes after `at`.
    fn boundary(&mut self, at: usize) -> u32 {
        let power = 1 << self.below(32);
        let left = self.input.len().saturating_sub(at) as u32;
        self.one_of(&[0, power, left]).wrapping_add_signed(self.one_of(&[-2, -1, 0, 1, 2]))
    }

    fn write_plain_length(&mut self, at: usize) {
        let width = self.one_of(&[2, 4]);
        let length = self.boundary(at + width).to_be_bytes();
        for (byte, new) in self.input[at..].iter_mut().zip(&length[4 - width..]) {
            *byte = *new;
        }
    }

    fn write_compact_length(&mut self, at: usize) {
        let mut length = Vec::new();
        codec::wire::write_uvarint(&mut length, self.boundary(at + 1));
        self.input.splice(at..=at, length);
    }

    /// Writes a varint of one byte in two to six bytes. Some get a bit beyond the 32nd.
    fn pad_varint(&mut self, at: usize) {
        let mut padding = vec![0x80; self.below(5)];
        padding.push(self.one_of(&[0, 0, 0, 0x10, 0x20, 0x40]));
        self.input[at] |= 0x80;
        self.input.splice(at + 1..at + 1, padding);
    }

    /// Repeats an element or an unknown tag at the end of its parent, and raises the parent's compact count.
    fn repeat(&mut self, nodes: &[Node], index: usize) {
        let Some(parent) = nodes[..index].iter().rfind(|parent| parent.next as usize > index) else { return };
        let copy = self.input[nodes[index].start as usize..nodes[index].end as usize].to_vec();
        self.input.splice(parent.end as usize..parent.end as usize, copy);
        if let Some(count) = self.input.get_mut(parent.start as usize) {
            *count = count.wrapping_add(1);
        }
    }
}
