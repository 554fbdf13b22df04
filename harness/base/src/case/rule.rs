//! The rules of the wire format, from `vectors/rules.json`. Codec cases test them, and malformed requests break them.

use crate::rows::{Basis, Level};
use serde::{Deserialize, Serialize};
use std::sync::LazyLock;

/// A wire format rule from `vectors/rules.json`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    /// The id by which cases refer to the rule.
    pub id: String,
    /// The rule in one sentence.
    pub sentence: String,
    /// The validity of the input in this rule's cases.
    pub result: Expected,
    /// The behaviours allowed for that input.
    pub outcomes: Vec<Allowed>,
    /// How binding the rule is.
    pub level: Level,
    /// The source of the rule.
    pub authority: String,
    /// See [`Rule::basis`].
    pub stated: Option<bool>,
    /// See [`Rule::basis`].
    pub harm: Option<String>,
}

impl Rule {
    /// The bundled rule with this id.
    pub fn bundled(id: &str) -> Option<&'static Rule> {
        static RULES: LazyLock<Vec<Rule>> =
            LazyLock::new(|| serde_json::from_str(super::bundled::text("rules.json")).unwrap_or_default());
        RULES.iter().find(|rule| rule.id == id)
    }

    /// What justifies its level, if the rule says so. A case may override it.
    pub fn basis(&self) -> Option<Basis> {
        // Loading has rejected invalid keys.
        Basis::of_keys(self.stated, self.harm.as_deref()).unwrap_or_default()
    }
}

/// The validity of a case's bytes or value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Expected {
    /// A codec must accept the bytes.
    Valid,
    /// A codec may accept the bytes.
    Acceptable,
    /// A codec must reject the bytes.
    Invalid,
    /// An encoder must reject the value.
    Refused,
}

/// A behaviour that a rule allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Allowed {
    /// Return the value. If a field cannot be encoded, write the value without that field.
    Value,
    /// Reject the input.
    Refuse,
    /// Encode the value to the same bytes again.
    RecodeSame,
    /// Drop unknown tags, or keep them.
    TagsDroppedOrKept,
    /// Write a tagged field that has its default, or leave it out.
    DefaultKeptOrDropped,
    /// Read it as true.
    True,
    /// Read the low 32 bits.
    #[serde(rename = "low-32-bits")]
    Low32Bits,
    /// Read null.
    Null,
    /// Read it as present.
    Present,
    /// Keep the raw bytes.
    RawBytes,
    /// Replace invalid UTF-8 with U+FFFD.
    ReplacementChar,
    /// Keep all, the first or the last of repeated tags.
    TagsAnyOfRepeated,
    /// Trust the size, or the content.
    EitherReading,
    /// Return any NaN.
    AnyNan,
    /// Return the value and report the number of unread bytes.
    ValueWithLeft,
}
