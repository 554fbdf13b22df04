//! The encoder of the simple codec.

use super::{Done, Kind, Stop, has_tag_section, is_compact, left_out, listed, rejected, tidied};
use crate::tester::fake_codec::Switch::{self, *};
use cases::PartLayout;
use codec::{Element, EncodeErrorKind, Field, Fixed, Layout, StructLayout, Value, WireType};

/// Encodes a part. The reference codec rejects values that have no encoding, unless the fault is to accept them.
pub fn encode(fault: Option<Switch>, layout: &PartLayout, values: &[Value]) -> Done<Vec<u8>> {
    if let Err(error) = layout.encode(values) {
        let through = match error.kind {
            EncodeErrorKind::NullNotAllowed => matches!(fault, Some(NullWrittenWhereForbidden | NullWrittenAsEmpty)),
            EncodeErrorKind::StringTooLong(_) => fault == Some(TextLengthWraps),
            EncodeErrorKind::FieldNotInVersion(_) => fault == Some(LaterFieldWritten),
            _ => false,
        };
        if !through {
            return Err(Stop::Rejected(error.to_string()));
        }
    }
    let mut out = Vec::new();
    match (layout, values) {
        (PartLayout::Frame(frame), [header, body]) => {
            out.extend([0; 4]);
            Encoder { fault, layout: &frame.header, out: &mut out, depth: 0 }.message(header)?;
            Encoder { fault, layout: &frame.body, out: &mut out, depth: 0 }.message(body)?;
            let own = if fault == Some(FrameSizeCountsItself) { 0 } else { 4 };
            let size = i32::try_from(out.len() - own).unwrap_or(i32::MAX);
            out.splice(..4, size.to_be_bytes());
        }
        (PartLayout::Single(layout), [value]) => {
            Encoder { fault, layout, out: &mut out, depth: 0 }.message(value)?;
        }
        _ => unreachable!("a part has as many values as layouts"),
    }
    Ok(out)
}

struct Encoder<'a> {
    fault: Option<Switch>,
    layout: &'a Layout,
    out: &'a mut Vec<u8>,
    /// The array nesting depth.
    depth: usize,
}

impl Encoder<'_> {
    fn is(&self, fault: Switch) -> bool {
        self.fault == Some(fault)
    }

    fn message(&mut self, value: &Value) -> Done<()> {
        self.structure(self.layout.root(), value)
    }

    fn structure(&mut self, structure: &StructLayout, value: &Value) -> Done<()> {
        let layout = self.layout;
        let Value::Struct(value) = value else { return rejected("not a struct") };
        let given = |field: &Field| value.get(&field.name).unwrap_or(&field.default).clone();
        for &number in &structure.fields {
            let field = layout.field(number);
            if left_out(self.fault) == Some(&*field.name) {
                continue;
            }
            let given = self.given(field, given(field))?;
            self.value(field, field.wire, &given)?;
        }
        if self.is(LaterFieldWritten) {
            // Also write the value's boolean fields that belong to another version.
            let later = value.fields.iter().filter(|(name, _)| {
                !structure.fields.iter().chain(&structure.tagged).any(|&number| layout.field(number).name == *name)
            });
            for (_, value) in later {
                if let Value::Bool(flag) = value {
                    self.out.push((*flag).into());
                }
            }
        }
        if !has_tag_section(self.fault, structure, self.depth) {
            return Ok(());
        }
        let mut tags = value.tags.clone();
        for &number in &structure.tagged {
            let field = layout.field(number);
            let given = given(field);
            if given != field.default {
                let mut payload = Vec::new();
                let mut inner = Encoder { fault: self.fault, layout, out: &mut payload, depth: self.depth };
                inner.value(field, field.wire, &given)?;
                tags.push((field.tag.unwrap_or_default(), payload));
            }
        }
        if !self.is(TagsWrittenAsGiven) {
            tags.sort_by_key(|&(tag, _)| tag);
        }
        if self.is(TagsWrittenDescending) {
            tags.reverse();
        }
        let count = tags.len() + usize::from(self.is(TagCountPlusOne));
        self.uvarint(count);
        if self.is(ReservedTagOnlyCounted) {
            tags.retain(|&(tag, _)| tag < i32::MAX.unsigned_abs());
        }
        for (tag, payload) in tags {
            self.uvarint(tag as usize);
            self.uvarint(payload.len() + usize::from(self.is(TagSizePlusOne)));
            self.out.extend(payload);
        }
        Ok(())
    }

    /// Applies the fault to a field before it is encoded.
    fn given(&self, field: &Field, value: Value) -> Done<Value> {
        let Some(fault) = self.fault else { return Ok(value) };
        Ok(match (fault, &*field.name, value) {
            (ValidateOnlyForgotten, "ValidateOnly", _) => Value::Bool(false),
            (DocumentationNeverNull, "Documentation", Value::Null) => Value::String(String::new()),
            (DefaultAsOverride, "ConfigSource", Value::Integer(5)) => Value::Integer(1),
            (EmptyNameSpelledOut, "ResourceName", Value::String(name)) if name.is_empty() => {
                Value::String("<default>".to_owned())
            }
            (NullClientIdPanics, "ClientId", Value::Null) => return Err(Stop::Panicked("the client id is null")),
            (_, _, value) => value,
        })
    }

    #[allow(clippy::cast_possible_truncation, reason = "lengths were checked by the reference, or are meant to wrap")]
    fn uvarint(&mut self, value: usize) {
        codec::wire::write_uvarint(self.out, value as u32);
    }

    #[allow(clippy::cast_possible_truncation, reason = "lengths were checked by the reference, or are meant to wrap")]
    fn length(&mut self, field: &Field, compact: bool, kind: Kind, length: Option<usize>) -> Done<()> {
        if is_compact(self.fault, self.layout, field, compact, self.depth) {
            if self.is(CompactLengthOneByte) && length.is_some_and(|length| length > 126) {
                return Err(Stop::Panicked("a length beyond the byte reserved for it"));
            }
            let without_one = match kind {
                Kind::Array => self.is(ArrayCountWithoutPlusOne),
                _ => self.is(TextLengthWithoutPlusOne),
            };
            let written = length.map_or(0, |length| length + usize::from(!without_one));
            if kind == Kind::Array && self.is(CompactCountTwoBytes) && written >= 1 << 14 {
                let low = (written & 0x7f) as u8;
                self.out.extend([low | 0x80, (written >> 7 & 0x7f) as u8]);
                return Ok(());
            }
            self.uvarint(written);
        } else if kind == Kind::Text || kind == Kind::Bytes && self.is(BytesLengthInt16) {
            self.out.extend(length.map_or(-1, |length| length as i16).to_be_bytes());
        } else {
            self.out.extend(length.map_or(-1, |length| length as i32).to_be_bytes());
        }
        Ok(())
    }

    fn value(&mut self, field: &Field, wire: WireType, value: &Value) -> Done<()> {
        match (wire, value) {
            (WireType::Fixed(fixed), value) => self.fixed(fixed, value),
            (WireType::Struct { id, nullable }, value) => {
                let present = *value != Value::Null;
                match (nullable, field.tag) {
                    (false, _) => {}
                    (true, Some(_)) => self.out.push(present.into()),
                    (true, None) => self.out.push(if present { 1 } else { 0xff }),
                }
                if present { self.structure(self.layout.structure(id), value) } else { Ok(()) }
            }
            (WireType::String { compact, nullable }, value) => self.octets(field, compact, nullable, Kind::Text, value),
            (WireType::Bytes { compact, nullable, .. }, value) => {
                self.octets(field, compact, nullable, Kind::Bytes, value)
            }
            (WireType::Array { compact, nullable, .. }, Value::Null) => {
                let empty = !nullable && self.is(NullWrittenAsEmpty);
                self.length(field, compact, Kind::Array, empty.then_some(0))
            }
            (WireType::Array { compact, element, .. }, Value::Array(elements)) => {
                let elements = listed(self.fault, elements.clone());
                self.length(field, compact, Kind::Array, Some(elements.len()))?;
                self.depth += 1;
                for value in &elements {
                    match element {
                        Element::Fixed(fixed) => self.fixed(fixed, value)?,
                        Element::String => self.value(field, WireType::String { compact, nullable: false }, value)?,
                        Element::Bytes => {
                            self.value(field, WireType::Bytes { compact, nullable: false, records: false }, value)?;
                        }
                        Element::Struct(id) => self.structure(self.layout.structure(id), value)?,
                    }
                }
                self.depth -= 1;
                Ok(())
            }
            (WireType::Array { .. }, _) => rejected("not an array"),
        }
    }

    fn octets(&mut self, field: &Field, compact: bool, nullable: bool, kind: Kind, value: &Value) -> Done<()> {
        let bytes = match value {
            Value::Null if !nullable && self.is(NullWrittenAsEmpty) => Some(Vec::new()),
            Value::Null => None,
            Value::String(text) if text.is_empty() && nullable && self.is(EmptyTextWrittenNull) => None,
            Value::String(text) if self.is(TextToAscii) => {
                Some(text.chars().map(|char| if char.is_ascii() { char as u8 } else { b'?' }).collect())
            }
            Value::String(text) => Some(tidied(self.fault, text.clone()).into_bytes()),
            Value::Bytes(bytes) => Some(bytes.clone()),
            _ => return rejected("neither a string nor bytes"),
        };
        let length = match value {
            Value::String(text) if self.is(LengthInCharacters) => Some(text.chars().count()),
            _ => bytes.as_ref().map(Vec::len),
        };
        self.length(field, compact, kind, length)?;
        self.out.extend(bytes.unwrap_or_default());
        Ok(())
    }

    fn fixed(&mut self, fixed: Fixed, value: &Value) -> Done<()> {
        let mut bytes = match value {
            Value::Bool(flag) => vec![u8::from(*flag)],
            Value::Integer(value) => value.to_be_bytes().into_iter().skip(8 - usize::from(fixed.size())).collect(),
            Value::Float(float) => float.0.to_be_bytes().to_vec(),
            Value::Uuid(uuid) => uuid.to_vec(),
            _ => return rejected("not a number"),
        };
        match fixed {
            Fixed::Int32 if self.is(LittleEndian) => bytes.reverse(),
            Fixed::Uuid if self.is(UuidHalvesSwapped) => bytes.rotate_left(8),
            _ => {}
        }
        self.out.extend(bytes);
        Ok(())
    }
}
