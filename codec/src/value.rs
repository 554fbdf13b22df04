//! Owned values of any field ([`Value`]), and how they are written as JSON and text.

use serde::ser::{Serialize, SerializeMap as _, Serializer};
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// A float64 compared by its bits, so that a NaN equals itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Float64(pub u64);

impl From<f64> for Float64 {
    fn from(value: f64) -> Float64 {
        Float64(value.to_bits())
    }
}

impl From<Float64> for f64 {
    fn from(value: Float64) -> f64 {
        f64::from_bits(value.0)
    }
}

/// An owned value of any field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Null.
    Null,
    /// A bool.
    Bool(bool),
    /// Any integer type.
    Integer(i64),
    /// A float64.
    Float(Float64),
    /// A string.
    String(String),
    /// Bytes, records, or a string that is not valid UTF-8.
    Bytes(Vec<u8>),
    /// A uuid.
    Uuid([u8; 16]),
    /// An array.
    Array(Vec<Value>),
    /// A struct.
    Struct(StructValue),
}

/// The value of a struct: its named fields in layout order, and its unknown tagged fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StructValue {
    /// Field names and values. A missing field has its default.
    pub fields: Vec<(Arc<str>, Value)>,
    /// The tags and payloads of unknown tagged fields.
    pub tags: Vec<(u32, Vec<u8>)>,
}

impl StructValue {
    /// Looks up a field by name.
    pub fn get(&self, name: &str) -> Option<&Value> {
        self.fields.iter().find(|(field, _)| &**field == name).map(|(_, value)| value)
    }

    /// Looks up a field by name and returns a mutable reference.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut Value> {
        self.fields.iter_mut().find(|(field, _)| &**field == name).map(|(_, value)| value)
    }
}

impl Value {
    /// Returns the fields if the value is a struct.
    pub fn as_struct(&self) -> Option<&StructValue> {
        match self {
            Value::Struct(fields) => Some(fields),
            _ => None,
        }
    }

    /// Whether `text` represents this value. Paths use this to match keys.
    pub fn is_text(&self, text: &str) -> bool {
        match self {
            Value::Null => text == "null",
            Value::Bool(value) => text == value.to_string(),
            Value::Integer(value) => text == value.to_string(),
            Value::String(value) => text == value,
            Value::Uuid(uuid) => parse_uuid(text).as_ref() == Some(uuid),
            _ => false,
        }
    }

    /// Converts the value to JSON.
    ///
    /// Bytes and non-UTF-8 strings become `{"hex": ..}`. Uuids, integers beyond 2^53, NaN and infinities become
    /// strings. Unknown tags become `"_tags": [{"tag": 9, "hex": ".."}]`.
    pub fn to_json(&self) -> Json {
        match serde_json::to_value(self) {
            Ok(json) => json,
            Err(_) => unreachable!("names are text, and numbers that JSON lacks are written as text"),
        }
    }
}

/// Produces the same form as [`Value::to_json`], without building it in memory.
impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Value::Null => serializer.serialize_unit(),
            Value::Bool(value) => serializer.serialize_bool(*value),
            Value::Integer(value) if value.unsigned_abs() <= 1 << 53 => serializer.serialize_i64(*value),
            Value::Integer(value) => serializer.collect_str(value),
            Value::Float(value) => match f64::from(*value) {
                value if value.is_nan() => serializer.serialize_str("NaN"),
                f64::INFINITY => serializer.serialize_str("Infinity"),
                f64::NEG_INFINITY => serializer.serialize_str("-Infinity"),
                value => serializer.serialize_f64(value),
            },
            Value::String(text) => serializer.serialize_str(text),
            Value::Bytes(bytes) => serializer.collect_map([("hex", hex(bytes))]),
            Value::Uuid(uuid) => serializer.serialize_str(&uuid_text(uuid)),
            Value::Array(elements) => serializer.collect_seq(elements),
            Value::Struct(value) => {
                let mut object = serializer.serialize_map(None)?;
                for (name, value) in &value.fields {
                    object.serialize_entry(&**name, value)?;
                }
                if !value.tags.is_empty() {
                    let tags = value.tags.iter().map(|(tag, payload)| json!({ "tag": tag, "hex": hex(payload) }));
                    object.serialize_entry("_tags", &tags.collect::<Vec<_>>())?;
                }
                object.end()
            }
        }
    }
}

/// Formats bytes as lower-case hex.
pub fn hex(bytes: &[u8]) -> String {
    let digit = |value: u8| if value < 10 { b'0' + value } else { b'a' - 10 + value };
    let mut text = vec![0; bytes.len() * 2];
    for (pair, byte) in text.as_chunks_mut().0.iter_mut().zip(bytes) {
        *pair = [digit(byte >> 4), digit(byte & 15)];
    }
    String::from_utf8(text).unwrap_or_else(|_| unreachable!("digits are text"))
}

/// Marks a character that is not a hex digit. No bitwise OR of digit values can reach it.
const NO_DIGIT: u8 = 0xff;

/// Parses hex, ignoring all white space. The error describes the problem and its position.
pub fn parse_hex(text: &str) -> Result<Vec<u8>, String> {
    let value = |digit: u8| match digit {
        b'0'..=b'9' => digit - b'0',
        b'a'..=b'f' => digit - b'a' + 10,
        b'A'..=b'F' => digit - b'A' + 10,
        _ => NO_DIGIT,
    };
    // Fast path: most hex input has no white space.
    let mut bytes = vec![0; text.len() / 2];
    let mut seen = if text.len().is_multiple_of(2) { 0 } else { NO_DIGIT };
    for (byte, [high, low]) in bytes.iter_mut().zip(text.as_bytes().as_chunks().0) {
        let (high, low) = (value(*high), value(*low));
        seen |= high | low;
        *byte = high << 4 | low & 15;
    }
    if seen < 16 {
        return Ok(bytes);
    }
    bytes.clear();
    let mut high = None;
    for (place, digit) in text.char_indices().filter(|(_, digit)| !digit.is_whitespace()) {
        let value = digit.to_digit(16).ok_or_else(|| format!("{digit:?} at character {place} is not a hex digit"))?;
        let value = u8::try_from(value).map_err(|_| "not a hex digit")?;
        match high.take() {
            None => high = Some(value),
            Some(high) => bytes.push(high << 4 | value),
        }
    }
    if high.is_some() {
        return Err("an odd number of hex digits".to_owned());
    }
    Ok(bytes)
}

/// Formats a uuid in the usual 8-4-4-4-12 form.
pub fn uuid_text(uuid: &[u8; 16]) -> String {
    let digits = hex(uuid);
    let mut text = String::with_capacity(36);
    for (place, digit) in digits.chars().enumerate() {
        if matches!(place, 8 | 12 | 16 | 20) {
            text.push('-');
        }
        text.push(digit);
    }
    text
}

/// Parses a uuid in 8-4-4-4-12 form, or in the 22-character base64url form that Kafka's tools print.
pub fn parse_uuid(text: &str) -> Option<[u8; 16]> {
    if text.len() == 22 {
        let mut digits = Vec::with_capacity(22);
        for digit in text.bytes() {
            digits.push(base64_digit(digit)?);
        }
        // 22 digits are 132 bits. The last four bits are padding.
        let (last, whole) = digits.split_last()?;
        let bits = whole.iter().fold(0_u128, |bits, &digit| bits << 6 | u128::from(digit));
        return (last & 0x0f == 0).then(|| (bits << 2 | u128::from(last >> 4)).to_be_bytes());
    }
    let parts: Vec<&str> = text.split('-').collect();
    let shape = parts.iter().map(|part| part.len()).eq([8, 4, 4, 4, 12]);
    if !shape {
        return None;
    }
    parse_hex(&parts.concat()).ok()?.try_into().ok()
}

fn base64_digit(digit: u8) -> Option<u8> {
    Some(match digit {
        b'A'..=b'Z' => digit - b'A',
        b'a'..=b'z' => digit - b'a' + 26,
        b'0'..=b'9' => digit - b'0' + 52,
        b'-' => 62,
        b'_' => 63,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uuids_are_read_in_both_spellings() {
        let uuid = [0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 0xfe];
        // The second form is the output of `base64 | tr '+/' '-_'` for the 16 bytes.
        assert_eq!(parse_uuid("ff010203-0405-0607-0809-0a0b0c0d0efe"), Some(uuid));
        assert_eq!(parse_uuid("_wECAwQFBgcICQoLDA0O_g"), Some(uuid));
        assert_eq!(parse_uuid(&uuid_text(&uuid)), Some(uuid));
        assert_eq!(parse_uuid("AAAAAAAAAAAAAAAAAAAAAQ"), Some([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1]));
        for text in ["", "AAAAAAAAAAAAAAAAAAAAAB", "ff0102030405-0607-0809-0a0b0c0d0efe", "_wECAwQFBgcICQoLDA0O+g"] {
            assert_eq!(parse_uuid(text), None, "{text}");
        }
    }

    #[test]
    fn hex_skips_white_space_and_names_what_is_wrong() {
        assert_eq!(parse_hex(" 00 0a\nFF "), Ok(vec![0, 10, 255]));
        assert!(parse_hex("0").is_err() && parse_hex("0g").is_err());
        for character in (0..=u8::MAX).map(char::from).filter(|character| !character.is_whitespace()) {
            let value = character.to_digit(16);
            let read = |text: String| parse_hex(&text).ok().map(|bytes| u32::from(bytes[0]));
            assert_eq!(read(format!("{character}5")), value.map(|value| value * 16 + 5), "{character:?}");
            assert_eq!(read(format!("5{character}")), value.map(|value| 80 + value), "{character:?}");
        }
        let all: Vec<u8> = (0..=u8::MAX).collect();
        let text: String = all.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!((hex(&all), parse_hex(&text)), (text.clone(), Ok(all.clone())));
        assert_eq!(parse_hex(&text.to_uppercase()), Ok(all));
    }
}
