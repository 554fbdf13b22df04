//! Writes [`Outcome::blocked_by`](super::Outcome::blocked_by) under both keys that the manual names.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Deserialize, Serialize)]
struct Keys {
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked_by: Option<i16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    refused: Option<i16>,
}

pub(super) fn serialize<S: Serializer>(code: &Option<i16>, serializer: S) -> Result<S::Ok, S::Error> {
    Keys { blocked_by: *code, refused: *code }.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i16>, D::Error> {
    Keys::deserialize(deserializer).map(|keys| keys.blocked_by)
}
