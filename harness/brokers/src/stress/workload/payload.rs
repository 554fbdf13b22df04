//! The bytes of a record. They follow from the seed and the record's number, so that any reader can check them.

use std::io::Write as _;

use codec::properties::choices;
use records::{BatchWriter, NewRecord, Record};
use serde_json::Value as Json;

use crate::stress::event::{Defect, Value};
use base::peer::session::{Header, Produced};

const LONGEST: usize = 20_000;
const HEADER: &[u8] = b"number";

/// A value is its number, a colon, and a part of one long text.
pub struct Payloads {
    seed: u64,
    text: Vec<u8>,
    buffer: Vec<u8>,
}

fn claimed(value: &[u8]) -> Option<Value> {
    str::from_utf8(&value[..value.iter().take(20).position(|byte| *byte == b':')?]).ok()?.parse().ok()
}

impl Payloads {
    pub fn new(seed: u64) -> Payloads {
        let mut choose = choices(seed);
        Payloads { seed, text: (0..2 * LONGEST).map(|_| b'a' + choose(26) as u8).collect(), buffer: Vec::new() }
    }

    /// Returns the record's value, its key and the value of its header. Most values have 20 to 130 bytes.
    fn of(&mut self, number: Value) -> (&[u8], Option<&[u8]>, Option<&[u8]>) {
        let mut choose = choices((number ^ self.seed.rotate_left(32)).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let longest = match choose(4096) {
            0 => LONGEST,
            1..64 => 1000,
            _ => 110,
        };
        let (start, length) = (choose(LONGEST as u64) as usize, 12 + choose(longest as u64 - 12) as usize);
        self.buffer.clear();
        let _ = write!(self.buffer, "{number}:");
        let digits = self.buffer.len() - 1;
        self.buffer.extend_from_slice(&self.text[start..start + length]);
        let key = (choose(4) > 0).then(|| &self.text[start..start + choose(9) as usize]);
        (&self.buffer, key, (choose(16) == 0).then(|| &self.buffer[..digits]))
    }

    pub fn write(&mut self, batch: &mut BatchWriter, first: Value, count: u32) {
        // On startup, Apache Kafka expires a producer whose last records are more than a day old.
        let timestamp = chrono::Utc::now().timestamp_millis();
        for offset in 0..count {
            let (value, key, header) = self.of(first + Value::from(offset));
            let record = NewRecord { offset: offset.into(), timestamp, key, value: Some(value) };
            batch.push_with_headers(record, header.map(|header| (HEADER, Some(header))));
        }
    }

    /// Returns a record as an adapter takes it.
    pub fn produced(&mut self, number: Value) -> Produced {
        let (value, key, header) = self.of(number);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let headers = Vec::from_iter(header.map(|header| Header { key: text(HEADER), value: text(header) }));
        Produced { key: key.map(text), value: Some(text(value)), headers, ..Produced::default() }
    }

    /// Like `check`, for a record that an adapter returns without its headers.
    pub fn check_json(&mut self, key: &Json, value: &Json) -> (Option<Value>, Option<Defect>) {
        let Some(number) = value.as_str().and_then(|value| claimed(value.as_bytes())) else {
            // A marker's key is its version and its type: abort or commit.
            let is_marker = matches!(key.as_str(), Some("\0\0\0\0" | "\0\0\0\x01"));
            return (None, Some(if is_marker { Defect::Marker } else { Defect::Foreign }));
        };
        let due = self.produced(number);
        let defect = match (due.key.as_deref(), key) {
            _ if *value != Json::from(due.value) => Some(Defect::Changed),
            (Some(""), Json::Null) => Some(Defect::NullKey),
            (due, key) => (*key != Json::from(due)).then_some(Defect::Changed),
        };
        (Some(number), defect)
    }

    /// Returns the number that a record claims, and its defect if it has one.
    pub fn check(&mut self, record: &Record) -> (Option<Value>, Option<Defect>) {
        let Some(number) = record.value.and_then(claimed) else { return (None, Some(Defect::Foreign)) };
        let (value, key, header) = self.of(number);
        let is_same = (record.value, record.key) == (Some(value), key)
            && record.headers().eq(header.map(|header| (HEADER, Some(header))));
        (Some(number), (!is_same).then_some(Defect::Changed))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_marker_and_a_null_key_are_told_from_other_defects() {
        let mut payloads = Payloads::new(1);
        let number = (0..).find(|number| payloads.produced(*number).key.as_deref() == Some("")).unwrap();
        let value = payloads.produced(number).value.unwrap();
        for (key, value, due) in [
            (json!(""), json!(value), None),
            (json!(null), json!(value), Some(Defect::NullKey)),
            (json!("k"), json!(value), Some(Defect::Changed)),
            (json!(null), json!(format!("{value}x")), Some(Defect::Changed)),
            (json!("\0\0\0\u{1}"), json!("\0\0\0\0\0\0"), Some(Defect::Marker)),
            (json!("k"), json!("\0\0\0\0\0\0"), Some(Defect::Foreign)),
        ] {
            assert_eq!(payloads.check_json(&key, &value).1, due, "{key} {value}");
        }
    }
}
