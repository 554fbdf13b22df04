//! A second decoder, which says what the target `decode` must get.
//!
//! It follows `vectors/rules.json`, and walks the definition itself, with no layout and no fast path. Of the codec it may use
//! only the parsed definition and the types of results.

use codec::AnomalyKind::*;
use codec::DecodeErrorKind::*;
use codec::{
    Anomaly, AnomalyKind, ApiVersion, DecodeError, DecodeErrorKind, FieldDefault, FieldSpec, FieldType, Fixed, Float64,
    MessageSpec, StructValue, Value,
};
use std::collections::BTreeMap;
use std::ops::Range;

type Result<T> = std::result::Result<T, DecodeError>;

/// What valid or acceptable bytes mean.
pub struct Message {
    pub value: Value,
    pub end: usize,
    pub anomalies: Vec<Anomaly>,
    /// The bytes of each part that has a node in a tree, in pre-order.
    pub spans: Vec<Range<usize>>,
}

/// Decodes the message at offset `start`.
pub fn decode(spec: &MessageSpec, version: ApiVersion, input: &[u8], start: usize) -> Result<Message> {
    let mut judge = Judge { spec, version, input, at: start, anomalies: Vec::new(), spans: Vec::new() };
    let value = judge.with_span(|judge| judge.structure(&spec.fields))?;
    let end = judge.at;
    judge.skip_rest(LeftOver);
    Ok(Message { value, end, anomalies: judge.anomalies, spans: judge.spans })
}

fn error_at(offset: usize, kind: DecodeErrorKind) -> DecodeError {
    DecodeError { path: String::new(), offset, kind }
}

/// Puts a field's name or an index in brackets before the path of an error.
fn inside(parent: &str, mut error: DecodeError) -> DecodeError {
    let dot = if error.path.is_empty() || error.path.starts_with('[') { "" } else { "." };
    error.path = [parent, dot, &error.path].concat();
    error
}

struct Judge<'a> {
    spec: &'a MessageSpec,
    version: ApiVersion,
    /// Inside a tagged field, it ends with that field.
    input: &'a [u8],
    at: usize,
    anomalies: Vec<Anomaly>,
    spans: Vec<Range<usize>>,
}

/// What the definition says about this version.
impl<'a> Judge<'a> {
    fn is_flexible(&self) -> bool {
        self.spec.flexible_versions.contains(self.version)
    }

    fn is_compact(&self, field: &FieldSpec) -> bool {
        field.flexible_versions.unwrap_or(self.spec.flexible_versions).contains(self.version)
    }

    fn is_nullable(&self, field: &FieldSpec) -> bool {
        field.nullable_versions.contains(self.version)
    }

    fn untagged(&self, fields: &'a [FieldSpec]) -> impl Iterator<Item = &'a FieldSpec> + use<'a> {
        let version = self.version;
        fields.iter().filter(move |field| field.versions.contains(version) && !field.tagged_versions.contains(version))
    }

    fn tagged(&self, fields: &'a [FieldSpec]) -> Vec<&'a FieldSpec> {
        let mut tagged: Vec<_> = fields.iter().filter(|field| field.tagged_versions.contains(self.version)).collect();
        tagged.sort_by_key(|field| field.tag);
        tagged
    }

    fn default(&self, field: &FieldSpec) -> Value {
        match (&field.default, &field.field_type) {
            (FieldDefault::Null, _) => Value::Null,
            (default, FieldType::Fixed(Fixed::Bool)) => Value::Bool(*default == FieldDefault::Integer(1)),
            (FieldDefault::Integer(number), _) => Value::Integer(*number),
            (FieldDefault::Float(number), _) => Value::Float(Float64(number.to_bits())),
            (FieldDefault::Text(text), _) => Value::String(text.clone()),
            (_, FieldType::Fixed(Fixed::Float64)) => Value::Float(Float64(0)),
            (_, FieldType::Fixed(Fixed::Uuid)) => Value::Uuid([0; 16]),
            (_, FieldType::Fixed(_)) => Value::Integer(0),
            (_, FieldType::String) => Value::String(String::new()),
            (_, FieldType::Records) if self.is_nullable(field) => Value::Null,
            (_, FieldType::Bytes | FieldType::Records) => Value::Bytes(Vec::new()),
            (_, FieldType::Array(_)) => Value::Array(Vec::new()),
            (_, FieldType::Struct(name)) => {
                let fields = &self.spec.structs[name].fields;
                let fields = self.untagged(fields).chain(self.tagged(fields));
                let fields = fields.map(|field| (field.name.clone(), self.default(field))).collect();
                Value::Struct(StructValue { fields, tags: Vec::new() })
            }
        }
    }

    fn minimum_size(&self, field: &FieldSpec, field_type: &FieldType, is_nullable: bool) -> usize {
        match field_type {
            FieldType::Fixed(fixed) => fixed.size().into(),
            FieldType::Struct(_) if is_nullable => 1,
            FieldType::Struct(name) => {
                let fields = self.untagged(&self.spec.structs[name].fields);
                let sizes = fields.map(|field| self.minimum_size(field, &field.field_type, self.is_nullable(field)));
                sizes.sum::<usize>() + usize::from(self.is_flexible())
            }
            _ if self.is_compact(field) => 1,
            FieldType::String => 2,
            _ => 4,
        }
    }
}

/// What the bytes say.
impl<'a> Judge<'a> {
    fn left(&self) -> usize {
        self.input.len() - self.at
    }

    fn take(&mut self, size: usize) -> Option<&'a [u8]> {
        let bytes = self.input[self.at..].get(..size)?;
        self.at += size;
        Some(bytes)
    }

    fn chunk<const SIZE: usize>(&mut self) -> Result<[u8; SIZE]> {
        let chunk = self.take(SIZE).and_then(|bytes| bytes.try_into().ok());
        chunk.ok_or_else(|| error_at(self.at, Truncated { needed: SIZE, left: self.left() }))
    }

    fn note(&mut self, span: Range<usize>, kind: AnomalyKind) {
        self.anomalies.push(Anomaly { start: span.start as u32, end: span.end as u32, kind });
    }

    fn skip_rest(&mut self, kind: AnomalyKind) {
        if self.left() > 0 {
            self.note(self.at..self.input.len(), kind);
            self.at = self.input.len();
        }
    }

    fn with_span<T>(&mut self, read: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let index = self.spans.len();
        self.spans.push(self.at..self.at);
        let result = read(self);
        self.spans[index].end = self.at;
        result
    }

    fn uvarint(&mut self) -> Result<u32> {
        let start = self.at;
        let mut number = 0;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.take(1).ok_or_else(|| error_at(start, VarintTruncated))?[0];
            number |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                if byte == 0 && shift > 0 {
                    self.note(start..self.at, VarintNotMinimal);
                }
                if number > u32::MAX.into() {
                    self.note(start..self.at, VarintHighBits);
                }
                return Ok(number as u32);
            }
        }
        Err(error_at(start, VarintTooLong))
    }

    fn fixed(&mut self, fixed: Fixed) -> Result<Value> {
        Ok(match fixed {
            Fixed::Bool => {
                let [byte] = self.chunk()?;
                if byte > 1 {
                    self.note(self.at - 1..self.at, BoolNotZeroOrOne);
                }
                Value::Bool(byte != 0)
            }
            Fixed::Int8 => Value::Integer(i8::from_be_bytes(self.chunk()?).into()),
            Fixed::Int16 => Value::Integer(i16::from_be_bytes(self.chunk()?).into()),
            Fixed::Uint16 => Value::Integer(u16::from_be_bytes(self.chunk()?).into()),
            Fixed::Int32 => Value::Integer(i32::from_be_bytes(self.chunk()?).into()),
            Fixed::Uint32 => Value::Integer(u32::from_be_bytes(self.chunk()?).into()),
            Fixed::Int64 => Value::Integer(i64::from_be_bytes(self.chunk()?)),
            Fixed::Float64 => Value::Float(Float64(u64::from_be_bytes(self.chunk()?))),
            Fixed::Uuid => Value::Uuid(self.chunk()?),
        })
    }

    fn field(&mut self, field: &FieldSpec) -> Result<Value> {
        self.with_span(|judge| judge.value(field, &field.field_type, judge.is_nullable(field)))
            .map_err(|error| inside(&field.name, error))
    }

    /// Reads a field, or one of its elements.
    fn value(&mut self, field: &FieldSpec, field_type: &FieldType, is_nullable: bool) -> Result<Value> {
        let start = self.at;
        let length = match field_type {
            FieldType::Fixed(fixed) => return self.fixed(*fixed),
            FieldType::Struct(_) if is_nullable && self.is_null_marker(field)? => return Ok(Value::Null),
            FieldType::Struct(name) => return self.structure(&self.spec.structs[name].fields),
            _ if self.is_compact(field) => i64::from(self.uvarint()?) - 1,
            FieldType::String => i16::from_be_bytes(self.chunk()?).into(),
            _ => i32::from_be_bytes(self.chunk()?).into(),
        };
        match (length, field_type) {
            (0.., FieldType::Array(element)) => self.array(start, length as usize, field, element),
            (0.., FieldType::String) => self.string(start, length as usize),
            (0.., _) => self.bytes(start, length as usize).map(Value::Bytes),
            (-1, _) if is_nullable => Ok(Value::Null),
            (-1, _) => Err(error_at(start, NullNotAllowed)),
            _ if is_nullable => {
                self.note(start..self.at, LengthBelowNull);
                Ok(Value::Null)
            }
            _ => Err(error_at(start, NegativeLength(length as i32))),
        }
    }

    /// Reads the marker of a nullable struct (KIP-893).
    fn is_null_marker(&mut self, field: &FieldSpec) -> Result<bool> {
        let start = self.at;
        let is_tagged = field.tagged_versions.contains(self.version);
        let (marker, null) = if is_tagged { (self.uvarint()?, 0) } else { (self.chunk::<1>()?[0].into(), 0xff) };
        if marker != null && marker != 1 {
            self.note(start..self.at, StructMarker);
        }
        Ok(marker == null)
    }

    fn bytes(&mut self, start: usize, length: usize) -> Result<Vec<u8>> {
        let bytes = self.take(length).map(Vec::from);
        bytes.ok_or_else(|| error_at(start, LengthExceedsInput { claimed: length as u64, left: self.left() }))
    }

    fn string(&mut self, start: usize, length: usize) -> Result<Value> {
        let text = String::from_utf8(self.bytes(start, length)?);
        if text.is_err() {
            self.note(start..self.at, NotUtf8);
        }
        if i16::try_from(length).is_err() {
            self.note(start..self.at, StringLong);
        }
        Ok(text.map_or_else(|error| Value::Bytes(error.into_bytes()), Value::String))
    }

    fn array(&mut self, start: usize, count: usize, field: &FieldSpec, element: &FieldType) -> Result<Value> {
        let left = self.left();
        let mut elements = Vec::new();
        for index in 0..count {
            let read = match element {
                FieldType::Fixed(fixed) => self.fixed(*fixed),
                _ => self.with_span(|judge| judge.value(field, element, false)),
            };
            match read {
                Ok(value) => elements.push(value),
                // The minimum size only chooses the error, so it cannot make the judge reject valid bytes.
                Err(_) if count > left / self.minimum_size(field, element, false) => {
                    return Err(error_at(start, CountExceedsInput { claimed: count as u64, left }));
                }
                Err(error) => return Err(inside(&format!("[{index}]"), error)),
            }
        }
        Ok(Value::Array(elements))
    }

    fn structure(&mut self, fields: &'a [FieldSpec]) -> Result<Value> {
        let mut value = StructValue { fields: Vec::with_capacity(fields.len()), tags: Vec::new() };
        for field in self.untagged(fields) {
            value.fields.push((field.name.clone(), self.field(field)?));
        }
        if self.is_flexible() {
            let declared = self.tagged(fields);
            value.fields.extend(declared.iter().map(|field| (field.name.clone(), self.default(field))));
            match self.input.get(self.at) {
                None => return Err(error_at(self.at, TagSectionMissing)),
                Some(0) => self.at += 1,
                Some(_) => self.with_span(|judge| judge.tag_section(&declared, &mut value))?,
            }
        }
        Ok(Value::Struct(value))
    }

    fn tag_section(&mut self, declared: &[&FieldSpec], value: &mut StructValue) -> Result<()> {
        let start = self.at;
        let count = u64::from(self.uvarint()?);
        let left = self.left();
        match self.tagged_fields(count, declared, value) {
            // Each has at least a tag and a size.
            Err(_) if 2 * count > left as u64 => Err(error_at(start, CountExceedsInput { claimed: count, left })),
            result => result,
        }
    }

    fn tagged_fields(&mut self, count: u64, declared: &[&FieldSpec], value: &mut StructValue) -> Result<()> {
        let mut unknown = BTreeMap::new();
        let mut previous = None;
        for _ in 0..count {
            let start = self.at;
            let (tag, size) = (self.uvarint()?, self.uvarint()?);
            let payload_start = self.at;
            let Some(payload) = self.take(size as usize) else {
                return Err(error_at(start, TagExceedsInput { tag, claimed: size, left: self.left() }));
            };
            match previous.replace(tag) {
                Some(previous) if tag == previous => self.note(start..self.at, TagRepeated),
                Some(previous) if tag < previous => self.note(start..self.at, TagsUnordered),
                _ => {}
            }
            if tag > 2_147_483_646 {
                self.note(start..payload_start, TagReserved);
            }
            if let Some(field) = declared.iter().find(|field| field.tag == Some(tag)) {
                *value.get_mut(&field.name).expect("it has its default") =
                    self.payload(field, payload_start..self.at)?;
            } else {
                self.spans.push(start..self.at);
                unknown.insert(tag, payload.to_vec());
            }
        }
        value.tags.extend(unknown);
        Ok(())
    }

    /// Reads a declared tagged field.
    fn payload(&mut self, field: &FieldSpec, span: Range<usize>) -> Result<Value> {
        let (whole, anomalies_before) = (self.input, self.anomalies.len());
        (self.input, self.at) = (&whole[..span.end], span.start);
        let value = self.field(field)?;
        self.skip_rest(TagSizeMismatch);
        self.input = whole;
        if self.anomalies.len() == anomalies_before && value == self.default(field) {
            self.note(span, TagWithDefault);
        }
        Ok(value)
    }
}
