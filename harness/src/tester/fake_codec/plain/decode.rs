//! The decoder of the simple codec.

use super::{Done, Kind, Stop, has_tag_section, is_compact, left_out, listed, rejected, tidied};
use crate::tester::fake_codec::Switch::{self, *};
use cases::PartLayout;
use codec::{Element, Field, Fixed, Float64, Layout, MessageKind, StructLayout, StructValue, Value, WireType};

/// Decodes a part. Returns one value per layout and the number of trailing bytes.
pub fn decode(fault: Option<Switch>, layout: &PartLayout, bytes: &[u8]) -> Done<(Vec<Value>, usize)> {
    let mut reader = Reader { bytes, at: 0 };
    let values = match layout {
        PartLayout::Single(layout) => vec![message(fault, layout, &mut reader)?],
        PartLayout::Frame(frame) => {
            let own = if fault == Some(FrameSizeCountsItself) { 4 } else { 0 };
            let size = i64::from(i32::from_be_bytes(reader.array()?)) - own;
            if size != reader.left() as i64 && fault != Some(FrameSizeIgnored) {
                return rejected("the frame size does not match the remaining bytes");
            }
            vec![message(fault, &frame.header, &mut reader)?, message(fault, &frame.body, &mut reader)?]
        }
    };
    let left = if fault == Some(LeftOverHidden) { 0 } else { reader.left() };
    Ok((values, left))
}

fn message<'a>(fault: Option<Switch>, layout: &'a Layout, reader: &mut Reader<'a>) -> Done<Value> {
    let mut decoder = Decoder { fault, layout, reader: *reader, depth: 0 };
    let value = decoder.structure(layout.root());
    *reader = decoder.reader;
    value
}

#[derive(Clone, Copy)]
struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn left(&self) -> usize {
        self.bytes.len() - self.at
    }

    fn take(&mut self, length: usize) -> Done<&'a [u8]> {
        match self.bytes.get(self.at..).and_then(|rest| rest.get(..length)) {
            Some(taken) => {
                self.at += length;
                Ok(taken)
            }
            None => rejected("more bytes are needed than are left"),
        }
    }

    fn array<const N: usize>(&mut self) -> Done<[u8; N]> {
        let mut array = [0; N];
        array.copy_from_slice(self.take(N)?);
        Ok(array)
    }
}

struct Decoder<'a> {
    fault: Option<Switch>,
    layout: &'a Layout,
    reader: Reader<'a>,
    /// The array nesting depth.
    depth: usize,
}

impl Decoder<'_> {
    fn is(&self, fault: Switch) -> bool {
        self.fault == Some(fault)
    }

    fn structure(&mut self, structure: &StructLayout) -> Done<Value> {
        let layout = self.layout;
        let mut value = StructValue::default();
        for &number in &structure.fields {
            let field = layout.field(number);
            let read = match left_out(self.fault) {
                Some(name) if name == &*field.name => field.default.clone(),
                _ => {
                    let read = self.value(field, field.wire)?;
                    self.seen(field, read)?
                }
            };
            value.fields.push((field.name.clone(), read));
        }
        if self.is(MinAndMaxSwapped)
            && let (Some(min), Some(max)) = (value.get("MinVersion").cloned(), value.get("MaxVersion").cloned())
        {
            let swapped = [("MinVersion", max), ("MaxVersion", min)];
            swapped
                .into_iter()
                .for_each(|(name, other)| value.get_mut(name).into_iter().for_each(|it| *it = other.clone()));
        }
        if self.is(FlagsShifted) {
            let flags: Vec<usize> =
                (0..value.fields.len()).filter(|&at| matches!(value.fields[at].1, Value::Bool(_))).collect();
            for pair in flags.windows(2) {
                value.fields[pair[0]].1 = value.fields[pair[1]].1.clone();
            }
        }
        let header_ends = match value.get("ClientId") {
            Some(Value::Null) => self.is(HeaderEndsAtNullClientId),
            Some(Value::String(text)) => text.is_empty() && self.is(HeaderEndsAtEmptyClientId),
            _ => false,
        };
        let mut known = Vec::new();
        if has_tag_section(self.fault, structure, self.depth) && !header_ends {
            self.tag_section(structure, &mut known, &mut value.tags)?;
        }
        for &number in &structure.tagged {
            let field = layout.field(number);
            let read =
                known.iter().rev().find(|(known, _)| *known == number).map(|(_, value): &(u16, Value)| value.clone());
            let absent = match &*field.name {
                "FinalizedFeaturesEpoch" if self.is(AbsentEpochZero) => Value::Integer(0),
                _ => field.default.clone(),
            };
            value.fields.push((field.name.clone(), read.unwrap_or(absent)));
        }
        Ok(Value::Struct(value))
    }

    /// Applies the fault to a correctly decoded field.
    fn seen(&self, field: &Field, value: Value) -> Done<Value> {
        let Some(fault) = self.fault else { return Ok(value) };
        Ok(match (fault, &*field.name, value) {
            (ErrorMessageNeverNull, "ErrorMessage", Value::Null) => Value::String(String::new()),
            (ResultErrorsHidden, "ErrorCode", _) if self.depth > 0 => Value::Integer(0),
            (NullValuePanics, "Value", Value::Null) => return Err(Stop::Panicked("a value is null")),
            (NullKeysPanic, "ConfigurationKeys", Value::Null) => return Err(Stop::Panicked("keys are null")),
            (SeveralKeysLost, "ConfigurationKeys", Value::Array(keys)) if keys.len() > 1 => Value::Array(Vec::new()),
            (DefaultFlagUnset, "IsDefault", _) => Value::Bool(false),
            (SourceAsDefaultFlag, "ConfigSource", Value::Integer(source)) => Value::Integer((source != 0).into()),
            (ConfigTypeZero, "ConfigType", _) => Value::Integer(0),
            (ResourceTypesClosed, "ResourceType", Value::Integer(other)) if other != 2 && other != 4 => {
                return rejected("not a resource type");
            }
            (OperationsClosed, "ConfigOperation", Value::Integer(other)) if !(0..=3).contains(&other) => {
                return Err(Stop::Panicked("not an operation"));
            }
            (SourcesClosed, "ConfigSource" | "Source", Value::Integer(other)) if !(0..=9).contains(&other) => {
                return Err(Stop::Panicked("not a source"));
            }
            (ErrorCodesClosed, "ErrorCode", Value::Integer(other)) if other > 150 => {
                return rejected("not an error code");
            }
            (_, _, value) => value,
        })
    }

    fn value(&mut self, field: &Field, wire: WireType) -> Done<Value> {
        match wire {
            WireType::Fixed(fixed) => self.fixed(fixed),
            WireType::String { compact, nullable } => {
                let Some(length) = self.length(field, compact, nullable, Kind::Text)? else { return Ok(Value::Null) };
                self.text(length)
            }
            WireType::Bytes { compact, nullable, .. } => {
                let Some(length) = self.length(field, compact, nullable, Kind::Bytes)? else { return Ok(Value::Null) };
                Ok(Value::Bytes(self.octets(length)?.to_vec()))
            }
            WireType::Struct { id, nullable } => {
                if nullable {
                    let tagged = field.tag.is_some();
                    let marker =
                        if tagged { i64::from(self.uvarint()?) - 1 } else { self.reader.array::<1>()?[0] as i8 as i64 };
                    if marker == -1 {
                        return Ok(Value::Null);
                    }
                }
                self.structure(self.layout.structure(id))
            }
            WireType::Array { compact, nullable, element } => self.array(field, compact, nullable, element),
        }
    }

    fn fixed(&mut self, fixed: Fixed) -> Done<Value> {
        let size = usize::from(fixed.size());
        let lenient = self.is(MissingNumbersZero) || self.pads_header();
        let mut bytes = match self.reader.left() {
            left if left < size && lenient => [self.reader.take(left)?, &vec![0; size - left]].concat(),
            _ => self.reader.take(size)?.to_vec(),
        };
        if self.is(LittleEndian) && fixed == Fixed::Int32 {
            bytes.reverse();
        }
        let unsigned = bytes.iter().take(8).fold(0_u64, |value, &byte| value << 8 | u64::from(byte));
        let signed = (unsigned << (64 - 8 * size.min(8))).cast_signed() >> (64 - 8 * size.min(8));
        let low = unsigned.cast_signed();
        Ok(match fixed {
            Fixed::Bool if unsigned > 1 && self.is(OtherBoolsRefused) => return rejected("neither 0 nor 1"),
            Fixed::Bool if self.is(OtherBoolsFalse) => Value::Bool(unsigned == 1),
            Fixed::Bool => Value::Bool(unsigned != 0),
            Fixed::Int8 if self.is(Int8Unsigned) => Value::Integer(low),
            Fixed::Int16 if self.is(Int16Unsigned) => Value::Integer(low),
            Fixed::Int32 if self.is(Int32Unsigned) => Value::Integer(low),
            // Ten bits are lost at the top of the range.
            Fixed::Int64 if self.is(Int64AsDouble) && signed.unsigned_abs() > 1 << 53 => {
                Value::Integer(signed >> 10 << 10)
            }
            Fixed::Int8 | Fixed::Int16 | Fixed::Int32 | Fixed::Int64 => Value::Integer(signed),
            Fixed::Uint16 | Fixed::Uint32 => Value::Integer(low),
            Fixed::Float64 => Value::Float(Float64(unsigned)),
            Fixed::Uuid => {
                if self.is(UuidHalvesSwapped) {
                    bytes.rotate_left(8);
                }
                Value::Uuid(bytes.try_into().unwrap_or_default())
            }
        })
    }

    /// Whether a truncated header is padded with zeros.
    fn pads_header(&self) -> bool {
        self.is(ShortHeaderZeroFilled) && self.layout.spec().kind == MessageKind::Header
    }

    /// A varint of at most five bytes; bits beyond the 32nd are dropped.
    fn uvarint(&mut self) -> Done<u32> {
        let mut value = 0_u32;
        for group in 0.. {
            if self.reader.left() == 0 && self.is(VarintPastEnd) {
                return Ok(value);
            }
            if group == 5 && !self.is(VarintUnbounded) {
                return rejected("a varint of more than five bytes");
            }
            let [byte] = self.reader.array()?;
            value |= u32::from(byte & 0x7f).checked_shl(7 * group).unwrap_or(0);
            if byte < 0x80 {
                break;
            }
        }
        Ok(value)
    }

    /// Reads and validates a length or count. `None` means null.
    fn length(&mut self, field: &Field, compact: bool, nullable: bool, kind: Kind) -> Done<Option<usize>> {
        let past_end = self.reader.left() == 0;
        if past_end && (kind == Kind::Array && self.is(ArrayPastEndEmpty) || self.pads_header()) {
            return Ok(Some(0));
        }
        let length = if is_compact(self.fault, self.layout, field, compact, self.depth) {
            let length = self.uvarint()?;
            let without_one = match kind {
                Kind::Array => self.is(ArrayCountWithoutPlusOne),
                _ => self.is(TextLengthWithoutPlusOne),
            };
            match self.is(VarintSigned) {
                true => i64::from(length.cast_signed()) - 1,
                false => i64::from(length) - i64::from(!without_one),
            }
        } else if kind == Kind::Text || kind == Kind::Bytes && self.is(BytesLengthInt16) {
            i64::from(i16::from_be_bytes(self.reader.array()?))
        } else {
            i64::from(i32::from_be_bytes(self.reader.array()?))
        };
        let array = kind == Kind::Array;
        match length {
            // Simulates a check of the upper bound only.
            ..-1 if self.is(VarintSigned) && compact => Ok(Some(0)),
            ..0 if !nullable => match self.fault {
                Some(NullArrayCrashes) if array => Err(Stop::Aborted),
                Some(NullArrayLoops) if array => Err(Stop::Hung),
                Some(ForbiddenNullArrayEmpty) if array => Ok(Some(0)),
                Some(ForbiddenNullTextEmpty) if !array => Ok(Some(0)),
                _ => rejected("null is not allowed"),
            },
            ..-1 if self.is(NegativeLengthEmpty) => Ok(Some(0)),
            ..-1 if self.is(NegativeClientIdPanics) && &*field.name == "ClientId" => {
                Err(Stop::Panicked("a slice of negative length"))
            }
            ..0 => match self.fault {
                Some(NullTextEmpty) if !array => Ok(Some(0)),
                Some(NullArrayEmpty) if array => Ok(Some(0)),
                Some(NullArrayRefused) if array => rejected("a null array"),
                _ => Ok(None),
            },
            0 if self.is(EmptyTextNull) && kind == Kind::Text && nullable => Ok(None),
            0 if self.is(EmptyArrayNull) && array && nullable => Ok(None),
            _ => self.there(length, kind).map(Some),
        }
    }

    /// Validates a length or count against the remaining bytes.
    fn there(&self, length: i64, kind: Kind) -> Done<usize> {
        let left = self.reader.left();
        match usize::try_from(length) {
            Ok(length) if length <= left => Ok(length),
            _ => match (self.fault, kind) {
                (Some(OuterCountBelieved), Kind::Array) if self.depth == 0 => Err(Stop::Aborted),
                (Some(InnerCountBelieved), Kind::Array) if self.depth > 0 => Err(Stop::Aborted),
                (Some(LengthBelieved), Kind::Text | Kind::Bytes) => Err(Stop::Aborted),
                (Some(TextPastEndCut), Kind::Text) => Ok(left),
                (Some(CountPastEndCut), Kind::Array) => Ok(left),
                _ => rejected("a length or count past the end"),
            },
        }
    }

    fn octets(&mut self, length: usize) -> Done<Vec<u8>> {
        Ok(self.reader.take(length)?.to_vec())
    }

    fn text(&mut self, length: usize) -> Done<Value> {
        let mut bytes = self.octets(length)?;
        if self.is(TextEndsAtNul) {
            bytes.truncate(bytes.iter().position(|&byte| byte == 0).unwrap_or(bytes.len()));
        }
        if self.is(TextAsLatin) {
            return Ok(Value::String(bytes.into_iter().map(char::from).collect()));
        }
        match String::from_utf8(bytes) {
            Ok(text) => Ok(Value::String(tidied(self.fault, text))),
            Err(_) if self.is(BadTextPanics) => Err(Stop::Panicked("invalid UTF-8")),
            Err(error) => Ok(Value::Bytes(error.into_bytes())),
        }
    }

    fn array(&mut self, field: &Field, compact: bool, nullable: bool, element: Element) -> Done<Value> {
        let Some(count) = self.length(field, compact, nullable, Kind::Array)? else { return Ok(Value::Null) };
        let mut elements: Vec<Value> = Vec::new();
        self.depth += 1;
        for _ in 0..count {
            if self.reader.left() == 0 && self.is(CountPastEndCut) {
                break;
            }
            let value = match element {
                Element::Fixed(fixed) => self.fixed(fixed)?,
                Element::String => self.value(field, WireType::String { compact, nullable: false })?,
                Element::Bytes => self.value(field, WireType::Bytes { compact, nullable: false, records: false })?,
                Element::Struct(id) => self.structure(self.layout.structure(id))?,
            };
            if self.is(DuplicatesMerged)
                && let Element::Struct(id) = element
            {
                let key = self.key(id, &value);
                elements.retain(|earlier| key.is_empty() || self.key(id, earlier) != key);
            }
            elements.push(value);
        }
        self.depth -= 1;
        Ok(Value::Array(listed(self.fault, elements)))
    }

    /// The values of the map keys of an element.
    fn key(&self, id: u16, value: &Value) -> Vec<Value> {
        let keys = self.layout.structure(id).fields.iter().map(|&number| self.layout.field(number));
        let keys = keys.filter(|field| field.map_key);
        keys.filter_map(|field| value.as_struct()?.get(&field.name).cloned()).collect()
    }

    fn tag_section(
        &mut self,
        structure: &StructLayout,
        known: &mut Vec<(u16, Value)>,
        unknown: &mut Vec<(u32, Vec<u8>)>,
    ) -> Done<()> {
        let layout = self.layout;
        if self.is(TagSectionOneByte) {
            return self.reader.take(1).map(|_| ());
        }
        if self.is(MissingTagSectionTaken) && self.reader.left() == 0 {
            return Ok(());
        }
        let mut count = self.uvarint()?;
        if self.is(TagCountPlusOne) {
            count = count.saturating_sub(1);
        }
        if self.is(VarintSigned) && count > i32::MAX.unsigned_abs() {
            count = 0;
        }
        if count as usize > self.reader.left() / 2 {
            return rejected("more tags than bytes");
        }
        for _ in 0..count {
            let (tag, mut size) = (self.uvarint()?, self.uvarint()? as usize);
            if self.is(TagSizePlusOne) {
                size = size.saturating_sub(1);
            }
            if self.is(TagSizeBelieved) && size > self.reader.left() {
                return Err(Stop::Aborted);
            }
            if self.is(TagPastEndCut) {
                size = size.min(self.reader.left());
            }
            let payload = self.reader.take(size)?;
            let lost = self.is(KnownTagsLostAfterUnknown) && !unknown.is_empty();
            let declared = |&number: &u16| !lost && layout.field(number).tag == Some(tag);
            let number = structure.tagged.iter().copied().find(declared);
            match number {
                Some(number) => {
                    let mut inner = Decoder { reader: Reader { bytes: payload, at: 0 }, ..*self };
                    known.push((number, inner.value(layout.field(number), layout.field(number).wire)?));
                }
                _ if self.is(UnknownTagsRefused) => return rejected("an unknown tag"),
                _ => unknown.push((tag, payload.to_vec())),
            }
            if self.is(UnknownTagEndsSection) && number.is_none() {
                break;
            }
        }
        // If a tag is duplicated, the last one wins.
        unknown.reverse();
        unknown.sort_by_key(|&(tag, _)| tag);
        unknown.dedup_by_key(|&mut (tag, _)| tag);
        Ok(())
    }
}
