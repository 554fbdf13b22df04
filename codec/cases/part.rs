//! A part of a frame: its layouts, and values as JSON.

use codec::{AbsentFields, ApiVersion, DecodeError, FrameLayout, Layout, MessageSpec, Protocol, Value};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use std::sync::Arc;

/// The part of a frame that a case's bytes represent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    /// The body.
    #[default]
    Body,
    /// The header that goes with the message and version.
    Header,
    /// Size, header and body.
    Frame,
}

impl Part {
    /// The part's name in the adapter protocol.
    pub fn name(self) -> &'static str {
        match self {
            Part::Body => "body",
            Part::Header => "header",
            Part::Frame => "frame",
        }
    }
}

/// The layouts needed to decode a part.
#[derive(Clone, Debug)]
pub enum PartLayout {
    /// A body or a header alone.
    Single(Arc<Layout>),
    /// A whole frame.
    Frame(FrameLayout),
}

/// A decoded part.
#[derive(Debug)]
pub struct PartDecoded {
    /// The decoded values: header and body for a frame, otherwise one value.
    pub value: Vec<Value>,
    /// The number of trailing bytes.
    pub left: usize,
    /// Whether the bytes are valid, not merely acceptable.
    pub valid: bool,
    /// Whether re-encoding produces the same bytes.
    pub canonical: bool,
}

impl PartLayout {
    /// The layouts of a part of a message at one version.
    pub fn new(
        protocol: &Protocol,
        spec: &MessageSpec,
        version: ApiVersion,
        part: Part,
    ) -> Result<PartLayout, codec::SpecError> {
        Ok(match part {
            Part::Body => PartLayout::Single(definitions::home(protocol, &spec.name).layout(&spec.name, version)?),
            Part::Header => PartLayout::Single(protocol.frame_layout(spec, version)?.header),
            Part::Frame => PartLayout::Frame(protocol.frame_layout(spec, version)?),
        })
    }

    /// Returns the layouts, each with the prefix of its field paths.
    pub fn layouts(&self) -> Vec<(&'static str, &Arc<Layout>)> {
        match self {
            PartLayout::Single(layout) => vec![("", layout)],
            PartLayout::Frame(frame) => vec![("header", &frame.header), ("body", &frame.body)],
        }
    }

    /// Reads the JSON form.
    pub fn from_json(&self, json: &Json, absent: AbsentFields) -> Result<Vec<Value>, codec::EncodeError> {
        self.layouts()
            .into_iter()
            .map(|(name, layout)| {
                if name.is_empty() {
                    return Value::from_json(layout, json, absent);
                }
                let empty = serde_json::Map::new().into();
                Value::from_json(layout, json.get(name).unwrap_or(&empty), absent)
                    .map_err(|error| codec::EncodeError { path: format!("{name}.{}", error.path), ..error })
            })
            .collect()
    }

    /// The JSON form.
    pub fn to_json(&self, values: &[Value]) -> Json {
        match (self, values) {
            (PartLayout::Frame(_), [header, body]) => {
                json!({ "header": header.to_json(), "body": body.to_json() })
            }
            (_, values) => values.first().map_or(Json::Null, Value::to_json),
        }
    }

    /// Decodes with the reference codec.
    pub fn decode(&self, bytes: &[u8]) -> Result<PartDecoded, DecodeError> {
        match self {
            PartLayout::Single(layout) => {
                let decoded = codec::decode(layout, bytes)?;
                Ok(PartDecoded {
                    value: vec![decoded.view().value()],
                    left: decoded.left(),
                    valid: decoded.tree.is_valid(),
                    canonical: decoded.tree.anomaly_count() == 0,
                })
            }
            PartLayout::Frame(layout) => {
                let frame = codec::decode_frame(layout, bytes)?;
                Ok(PartDecoded {
                    value: vec![frame.header().value(), frame.body().value()],
                    left: bytes.len() - frame.end,
                    valid: frame.header.is_valid() && frame.body.is_valid(),
                    canonical: frame.header.anomaly_count() + frame.body.anomaly_count() == 0,
                })
            }
        }
    }

    /// Encodes with the reference codec.
    pub fn encode(&self, values: &[Value]) -> Result<Vec<u8>, codec::EncodeError> {
        match (self, values) {
            (PartLayout::Frame(layout), [header, body]) => codec::encode_frame(layout, header, body),
            (PartLayout::Single(layout), [value]) => codec::encode(layout, value),
            _ => unreachable!("a part has as many values as layouts"),
        }
    }

    /// Path and span, in `want`, of the first difference between two encodings.
    pub fn locate(&self, want: &[u8], got: &[u8]) -> Option<(String, usize, usize)> {
        let differs = want.iter().zip(got).position(|(want, got)| want != got).unwrap_or(want.len().min(got.len()));
        self.at_offset(want, differs)
    }

    /// Path and span of the innermost field that holds an offset.
    pub fn at_offset(&self, bytes: &[u8], offset: usize) -> Option<(String, usize, usize)> {
        let mut found = None;
        let mut visit = |prefix: &str, view: codec::View| {
            view.walk(&mut |path, _, node| {
                let (start, end) = (node.node().start as usize, node.node().end as usize);
                if start <= offset && offset < end {
                    let path = if prefix.is_empty() { path.to_owned() } else { format!("{prefix}.{path}") };
                    found = Some((path, start, end - start));
                }
            });
        };
        match self {
            PartLayout::Single(layout) => visit("", codec::decode(layout, bytes).ok()?.view()),
            PartLayout::Frame(layout) => {
                let frame = codec::decode_frame(layout, bytes).ok()?;
                visit("header", frame.header());
                visit("body", frame.body());
            }
        }
        found
    }

    /// Path of the first place where two values differ.
    pub fn first_difference(&self, want: &[Value], got: &[Value]) -> Option<String> {
        self.layouts().iter().zip(want.iter().zip(got)).find_map(|((name, _), (want, got))| {
            let path = difference(want, got)?;
            Some(if name.is_empty() { path } else { format!("{name}.{path}") })
        })
    }
}

/// Path of the first place where two values differ.
fn difference(want: &Value, got: &Value) -> Option<String> {
    let join = |step: String, rest: String| match rest {
        rest if rest.is_empty() || rest.starts_with('[') => step + &rest,
        rest => format!("{step}.{rest}"),
    };
    match (want, got) {
        (Value::Struct(want), Value::Struct(got)) => {
            let field = want.fields.iter().find_map(|(name, value)| match got.get(name) {
                Some(other) => difference(value, other).map(|rest| join(name.to_string(), rest)),
                None => Some(name.to_string()),
            });
            field.or_else(|| (want.tags != got.tags).then(|| "_tags".to_owned()))
        }
        (Value::Array(want), Value::Array(got)) => {
            let element =
                want.iter().zip(got).enumerate().find_map(|(index, (want, got))| {
                    difference(want, got).map(|rest| join(format!("[{index}]"), rest))
                });
            element.or_else(|| (want.len() != got.len()).then(|| format!("[{}]", want.len().min(got.len()))))
        }
        _ => (want != got).then(String::new),
    }
}

/// A JSON value stored as text and shared between versions. A run keeps all cases in memory, and text needs a tenth of
/// the memory of a tree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JsonText(Arc<str>);

impl JsonText {
    /// The text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The value.
    pub fn json(&self) -> Json {
        serde_json::from_str(&self.0).unwrap_or_else(|error| unreachable!("it was made of a value: {error}"))
    }
}

impl From<&Value> for JsonText {
    fn from(value: &Value) -> JsonText {
        match serde_json::to_string(value) {
            Ok(text) => JsonText(text.into()),
            Err(error) => unreachable!("every value has a JSON form: {error}"),
        }
    }
}

impl From<Json> for JsonText {
    fn from(json: Json) -> JsonText {
        JsonText(json.to_string().into())
    }
}
