//! Shared by the adapters of Rust codecs: speaks the adapter protocol, and converts the library's values to JSON. Each
//! adapter includes this file, so that it can implement these traits for the library's types.

use std::io::Write;
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use bytes::{Buf, Bytes, BytesMut};
use serde_json::{Map, Value, json};
use uuid::Uuid;

#[allow(dead_code, reason = "each library needs another part of it, or none")]
#[path = "batches.rs"]
pub mod batches;

use batches::Batches;

/// How the library reads and writes a message.
pub trait Codec: Sized {
    /// Decodes it off the front of the bytes.
    fn decoded(bytes: &mut Bytes, version: i16) -> Result<Self, String>;
    /// Appends it.
    fn encode_to(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String>;
}

/// A value of the library that has a JSON form.
pub trait Json: Sized {
    /// Its JSON form; nothing the library holds is left out.
    fn json(&self) -> Value;
    /// Parses JSON, or explains why this type cannot represent it.
    fn parse(value: &Value) -> Result<Self, String>;
}

/// A decoded or parsed message.
pub trait Message {
    /// The whole message as the suite's JSON.
    fn show(&self) -> Value;
    /// Appends it as the library encodes it.
    fn write(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String>;
}

impl<T: Json + Codec> Message for T {
    fn show(&self) -> Value {
        self.json()
    }
    fn write(&self, bytes: &mut BytesMut, version: i16) -> Result<(), String> {
        self.encode_to(bytes, version)
    }
}

/// A message the library has.
pub struct MessageType {
    /// The definition's name.
    pub name: &'static str,
    /// The versions the library declares.
    pub versions: RangeInclusive<i16>,
    /// Which header version goes with a version; `None` if the library does not say it.
    pub header: Option<fn(i16) -> i16>,
    /// Decodes a message off the front of the bytes.
    pub read: fn(&mut Bytes, i16) -> Result<Box<dyn Message>, String>,
    /// Builds a message from the suite's JSON, or explains what the library cannot represent.
    pub parse: fn(&Value) -> Result<Box<dyn Message>, String>,
}

impl MessageType {
    const fn of<T: Json + Codec + 'static>(name: &'static str, versions: RangeInclusive<i16>) -> Self {
        MessageType {
            name,
            versions,
            header: None,
            read: |bytes, version| Ok(Box::new(T::decoded(bytes, version)?)),
            parse: |value| Ok(Box::new(T::parse(value)?)),
        }
    }

    /// The message of that name.
    pub fn named(name: &str) -> Option<&'static Self> {
        MESSAGES.iter().find(|kind| kind.name == name)
    }
}

include!(concat!(env!("OUT_DIR"), "/messages.rs"));

/// Answers each line of standard input.
pub fn run(peer: &str, batches: Option<&Batches>) -> ExitCode {
    let mut out = std::io::stdout().lock();
    for line in std::io::stdin().lines() {
        let asked: std::io::Result<Value> = line.and_then(|line| Ok(serde_json::from_str(&line)?));
        let answer = match asked {
            Ok(asked) if asked["op"] == "stop" => break,
            Ok(asked) if asked["op"] == "start" && asked["protocol"] == 1 => handshake(peer, batches),
            Ok(asked) if asked["op"] != "start" => answer(&asked, batches),
            other => {
                eprintln!("{peer} adapter: expected protocol 1 in JSON lines, got {other:?}");
                return ExitCode::from(2);
            }
        };
        if writeln!(out, "{answer}").and_then(|()| out.flush()).is_err() {
            break; // nobody listens any more
        }
    }
    ExitCode::SUCCESS
}

fn handshake(peer: &str, batches: Option<&Batches>) -> Value {
    // Read the release from the lock file, so that the reported version is the linked one.
    let lock = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.lock"));
    let version =
        lock.split(&format!("name = \"{peer}\"\nversion = \"")).nth(1).and_then(|rest| rest.split('"').next());
    let supports = MESSAGES.iter().map(|kind| {
        let versions = format!("{}-{}", kind.versions.start(), kind.versions.end());
        (kind.name.to_owned(), json!({"decode": versions, "encode": versions}))
    });
    let supports = supports.chain(batches.map(|_| ("RecordBatch".to_owned(), json!({"decode": "2", "encode": "2"}))));
    json!({"protocol": 1, "peer": peer, "version": version, "language": "rust",
        "supports": supports.collect::<Map<_, _>>(), "operations": {}})
}

fn answer(asked: &Value, batches: Option<&Batches>) -> Value {
    let batches = batches.filter(|_| asked["message"] == "RecordBatch");
    let perform = || batches.map_or_else(|| perform(asked), |batches| batches.perform(asked));
    let mut answer = match catch_unwind(AssertUnwindSafe(perform)) {
        Ok(Ok(answer)) => answer,
        Ok(Err((word, why))) => json!({word: why}),
        Err(panic) => {
            let text = panic.downcast_ref::<String>().map(String::as_str);
            json!({"panic": text.or_else(|| panic.downcast_ref().copied()).unwrap_or("a panic without text")})
        }
    };
    answer["id"] = asked["id"].clone();
    answer
}

/// Returns the reply, or the protocol's key for the failure and a reason.
fn perform(asked: &Value) -> Result<Value, (&'static str, String)> {
    let unsupported = |why: String| ("unsupported", why);
    let error = |why: String| ("error", why);
    let name = asked["message"].as_str().unwrap_or_default();
    let mut kind = MessageType::named(name).ok_or_else(|| unsupported(format!("no message {name}")))?;
    let mut version = asked["version"].as_i64().and_then(|version| i16::try_from(version).ok()).unwrap_or(-1);
    if !kind.versions.contains(&version) {
        return Err(unsupported(format!("{name} has versions {:?}", kind.versions)));
    }
    match (asked["part"].as_str(), kind.header) {
        (Some("body") | None, _) => {}
        (Some("header"), Some(header_version)) => {
            let header = if name.ends_with("Request") { "RequestHeader" } else { "ResponseHeader" };
            kind = MessageType::named(header).expect("the library has both headers");
            version = header_version(version);
        }
        (part, _) => {
            return Err(unsupported(format!("the library leaves the {} to the caller", part.unwrap_or("frame"))));
        }
    }
    let write = |message: &dyn Message| {
        let mut bytes = BytesMut::new();
        message.write(&mut bytes, version).map_err(error)?;
        Ok(hex(&bytes))
    };
    if asked["op"] == "encode" {
        return Ok(json!({"bytes": write(&*(kind.parse)(&asked["value"]).map_err(unsupported)?)?}));
    }
    let mut bytes = unhex(asked["bytes"].as_str().unwrap_or_default());
    let message = (kind.read)(&mut bytes, version).map_err(error)?;
    match asked["op"].as_str() {
        Some("decode") => Ok(json!({"value": message.show(), "left": bytes.remaining()})),
        Some("recode") => Ok(json!({"bytes": write(&*message)?, "left": bytes.remaining()})),
        _ => Err(unsupported(format!("no operation {}", asked["op"]))),
    }
}

/// Makes an object of the fields that are present.
fn object(fields: &mut [(&str, Option<Value>)]) -> Value {
    let mut object: Map<_, _> =
        fields.iter_mut().filter_map(|(name, value)| Some((name.to_string(), value.take()?))).collect();
    object.retain(|name, value| name != "_tags" || value.as_array().is_some_and(|tags| !tags.is_empty()));
    Value::Object(object)
}

/// Sets the field of that name, or returns `None` if there is none.
type SetField<'s> = &'s mut dyn FnMut(&str, &Value) -> Option<Result<(), String>>;

fn each_field(object: &Value, set: SetField) -> Result<(), String> {
    for (name, value) in object.as_object().ok_or_else(|| cannot_be(object))? {
        let result = set(name, value).ok_or_else(|| format!("the library has no field {name}"))?;
        result.map_err(|why| format!("{name}: {why}"))?;
    }
    Ok(())
}

/// `Json` for structures: each field with its name in the definition. There are hundreds, so the code of each is minimal.
macro_rules! structures {
    ($($structure:path { $($field:ident $name:literal $kind:ident,)+ })+) => {$(
        impl Json for $structure {
            fn json(&self) -> Value {
                object(&mut [$(($name, $kind::json(&self.$field)),)+])
            }

            fn parse(value: &Value) -> Result<Self, String> {
                let mut structure = Self::default();
                each_field(value, &mut |name, value| match name {
                    $($name => Some($kind::set(&mut structure.$field, value)),)+
                    _ => None,
                })?;
                Ok(structure)
            }
        }
    )+};
}
use structures;

/// Fields whose values are those of the definition.
mod plain {
    use super::{Json, Value};

    pub fn json<T: Json>(value: &T) -> Option<Value> {
        Some(value.json())
    }
    pub fn set<T: Json>(field: &mut T, value: &Value) -> Result<(), String> {
        *field = T::parse(value)?;
        Ok(())
    }
}

/// Tagged fields that the library represents as `None` when absent. An absent field has its default.
#[allow(dead_code, reason = "some libraries have none")]
mod tagged {
    use super::{Json, Value};

    pub fn json<T: Json>(value: &Option<T>) -> Option<Value> {
        value.as_ref().map(Json::json)
    }
    pub fn set<T: Json>(field: &mut Option<T>, value: &Value) -> Result<(), String> {
        *field = Some(T::parse(value)?);
        Ok(())
    }
}

fn cannot_be(value: &Value) -> String {
    format!("its Rust type cannot be {value}")
}

macro_rules! scalars {
    ($($type:ty: $read:expr;)+) => {$(
        impl Json for $type {
            fn json(&self) -> Value {
                json!(self)
            }
            fn parse(value: &Value) -> Result<Self, String> {
                $read(value).ok_or_else(|| cannot_be(value))
            }
        }
    )+};
}

scalars! {
    bool: Value::as_bool;
    i8: |value: &Value| value.as_i64()?.try_into().ok();
    i16: |value: &Value| value.as_i64()?.try_into().ok();
    u16: |value: &Value| value.as_i64()?.try_into().ok();
    i32: |value: &Value| value.as_i64()?.try_into().ok();
    String: |value: &Value| value.as_str().map(str::to_owned).or_else(|| String::from_utf8(Bytes::parse(value).ok()?.into()).ok());
}

impl Json for i64 {
    fn json(&self) -> Value {
        // Beyond 2^53 a JSON number is not exact in every reader.
        if self.unsigned_abs() <= 1 << 53 { json!(self) } else { json!(self.to_string()) }
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let number = value.as_i64().or_else(|| value.as_str()?.parse().ok());
        number.ok_or_else(|| cannot_be(value))
    }
}

impl Json for f64 {
    fn json(&self) -> Value {
        // JSON has no number for these three.
        if self.is_finite() { json!(self) } else { json!(self.to_string().replace("inf", "Infinity")) }
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let number = value.as_f64().or_else(|| value.as_str()?.parse().ok());
        number.ok_or_else(|| cannot_be(value))
    }
}

impl Json for Bytes {
    fn json(&self) -> Value {
        json!({"hex": hex(self)})
    }
    fn parse(value: &Value) -> Result<Self, String> {
        value["hex"].as_str().map(unhex).ok_or_else(|| cannot_be(value))
    }
}

impl Json for Uuid {
    fn json(&self) -> Value {
        json!(self.hyphenated().to_string())
    }
    fn parse(value: &Value) -> Result<Self, String> {
        value.as_str().and_then(|text| Uuid::try_parse(text).ok()).ok_or_else(|| cannot_be(value))
    }
}

/// Some libraries represent a uuid this way.
impl Json for [u8; 16] {
    fn json(&self) -> Value {
        Uuid::from_bytes(*self).json()
    }
    fn parse(value: &Value) -> Result<Self, String> {
        Uuid::parse(value).map(Uuid::into_bytes)
    }
}

impl<T: Json> Json for Option<T> {
    fn json(&self) -> Value {
        self.as_ref().map_or(Value::Null, Json::json)
    }
    fn parse(value: &Value) -> Result<Self, String> {
        if value.is_null() { Ok(None) } else { T::parse(value).map(Some) }
    }
}

// `collect` would compile a chain of iterators for each of hundreds of types.
impl<T: Json> Json for Vec<T> {
    fn json(&self) -> Value {
        let mut elements = Vec::new();
        for element in self {
            elements.push(element.json());
        }
        Value::Array(elements)
    }
    fn parse(value: &Value) -> Result<Self, String> {
        let Value::Array(values) = value else { return Err(cannot_be(value)) };
        let mut elements = Vec::new();
        for value in values {
            elements.push(T::parse(value)?);
        }
        Ok(elements)
    }
}

/// An unknown tagged field. Its number has no sign on the wire.
#[allow(dead_code, reason = "some libraries drop them")]
pub fn tag_json(tag: u32, bytes: &[u8]) -> Value {
    json!({"tag": tag, "hex": hex(bytes)})
}

/// Number and bytes of an unknown tagged field.
#[allow(dead_code, reason = "some libraries drop them")]
pub fn parse_tag(field: &Value) -> Result<(u32, Bytes), String> {
    let number = field["tag"].as_u64().and_then(|number| u32::try_from(number).ok());
    Ok((number.ok_or_else(|| cannot_be(&field["tag"]))?, Bytes::parse(field)?))
}

/// Lower-case hex.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Bytes of hex text.
pub fn unhex(text: &str) -> Bytes {
    let digits: Vec<u8> = text.chars().filter_map(|digit| digit.to_digit(16)).map(|digit| digit as u8).collect();
    digits.chunks_exact(2).map(|pair| pair[0] << 4 | pair[1]).collect()
}
