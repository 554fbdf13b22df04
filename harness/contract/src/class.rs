//! Values differ from run to run, so the suite compares their classes.

use std::fmt;
use std::str::FromStr;

use codec::{Fixed, Value, WireType};
use serde::{Deserialize, Serialize};

/// What a field holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sort {
    /// A field of a definition.
    Wire(WireType),
    /// A number whose exact value matters: an error code, a type, or a length within a batch.
    Code,
}

/// The values that count as the same.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize)]
#[serde(try_from = "String", into = "String")]
pub enum Class {
    /// Null.
    Null,
    /// A string, bytes or a list without content, or the uuid of zeros.
    Empty,
    /// Any other string, bytes, list, uuid, struct or float.
    Filled,
    /// Below -1.
    Negative,
    /// A code, or -1 or 0.
    Exactly(i64),
    /// Above 0.
    Positive,
    /// A bool.
    Bool(bool),
    /// A filled or positive value that equals the request's field of the same name.
    Asked,
}

const WORDS: [(Class, &str); 8] = [
    (Class::Null, "null"),
    (Class::Empty, "empty"),
    (Class::Filled, "filled"),
    (Class::Negative, "negative"),
    (Class::Positive, "positive"),
    (Class::Bool(false), "false"),
    (Class::Bool(true), "true"),
    (Class::Asked, "asked"),
];

impl Sort {
    pub(crate) fn of(name: &str, wire: WireType) -> Sort {
        let is_code = wire == WireType::Fixed(Fixed::Int8) || name.ends_with("ErrorCode");
        if is_code { Sort::Code } else { Sort::Wire(wire) }
    }

    /// A value of each class that the suite can make up for such a field.
    pub(crate) fn examples(self) -> Vec<Value> {
        let numbers = |all: &[i64]| Vec::from_iter(all.iter().copied().map(Value::Integer));
        let Sort::Wire(wire) = self else { return numbers(&[-1, 0]) };
        let mut examples = match wire {
            WireType::Fixed(Fixed::Bool) => vec![Value::Bool(false), Value::Bool(true)],
            WireType::Fixed(Fixed::Uuid) => vec![Value::Uuid([0; 16]), Value::Uuid([7; 16])],
            WireType::Fixed(Fixed::Uint16 | Fixed::Uint32) => numbers(&[0, 1]),
            WireType::Fixed(Fixed::Float64) | WireType::Struct { .. } => Vec::new(),
            WireType::Fixed(_) => numbers(&[-1, 0, 1]),
            WireType::String { .. } => vec![Value::String(String::new()), Value::String("other".to_owned())],
            WireType::Bytes { .. } => vec![Value::Bytes(Vec::new())],
            WireType::Array { .. } => vec![Value::Array(Vec::new())],
        };
        examples.extend(wire.nullable().then_some(Value::Null));
        examples
    }
}

impl Class {
    /// The class of a value by itself, which is never `Asked`.
    pub(crate) fn of(value: &Value, sort: Sort) -> Class {
        let is_empty = match value {
            Value::Null => return Class::Null,
            Value::Bool(truth) => return Class::Bool(*truth),
            Value::Integer(number) if sort == Sort::Code || (-1..=0).contains(number) => {
                return Class::Exactly(*number);
            }
            Value::Integer(number) => return if *number < 0 { Class::Negative } else { Class::Positive },
            Value::String(text) => text.is_empty(),
            Value::Bytes(bytes) => bytes.is_empty(),
            Value::Array(elements) => elements.is_empty(),
            Value::Uuid(uuid) => *uuid == [0; 16],
            Value::Float(_) | Value::Struct(_) => false,
        };
        if is_empty { Class::Empty } else { Class::Filled }
    }

    /// Whether it has only one value. If a client suffers from a made-up value of another class, that says nothing about the rest.
    pub(crate) fn is_one_value(self) -> bool {
        matches!(self, Class::Null | Class::Empty | Class::Exactly(_) | Class::Bool(_))
    }
}

impl fmt::Display for Class {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            Class::Exactly(number) => number.fmt(f),
            _ => WORDS.iter().filter(|(class, _)| class == self).try_for_each(|(_, word)| f.write_str(word)),
        }
    }
}

impl FromStr for Class {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Class> {
        let named = WORDS.iter().find(|(_, word)| *word == text).map(|(class, _)| *class);
        named.or(text.parse().ok().map(Class::Exactly)).ok_or_else(|| anyhow::anyhow!("{text:?} is no class of values"))
    }
}

impl TryFrom<String> for Class {
    type Error = anyhow::Error;

    fn try_from(text: String) -> anyhow::Result<Class> {
        text.parse()
    }
}

impl From<Class> for String {
    fn from(class: Class) -> String {
        class.to_string()
    }
}
