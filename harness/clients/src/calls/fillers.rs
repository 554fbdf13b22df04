//! The values of the unchanged response in derived cases. They are what a real broker sends, so that a client has no
//! reason to reject the response before it reaches the change.

use serde_json::{Value as Json, json};

/// Replaces the placeholders in the smallest instance of a response with realistic values.
pub(crate) fn realistic(value: Json) -> Json {
    let field = |(name, value): (String, Json)| {
        let value = filler(&name).unwrap_or_else(|| realistic(value));
        (name, value)
    };
    match value {
        Json::String(text) if text.is_empty() => "a".into(),
        Json::Object(fields) => fields.into_iter().map(field).collect(),
        Json::Array(elements) => elements.into_iter().map(realistic).collect(),
        other => other,
    }
}

/// Returns the value of a field for which no broker sends zero or an arbitrary text.
fn filler(field: &str) -> Option<Json> {
    Some(match field {
        "ErrorMessage" => Json::Null,
        // DYNAMIC_TOPIC_CONFIG (KIP-226) and STRING (KIP-569).
        "ConfigSource" | "Source" => json!(1),
        "ConfigType" => json!(2),
        "TopicId" => json!("00000000-0000-0001-0000-000000000002"),
        "NumPartitions" | "ReplicationFactor" | "BrokerId" | "ControllerId" => json!(1),
        // Brokers, not controllers (KIP-919).
        "EndpointType" => json!(1),
        // A reserved name, which never resolves.
        "Host" => json!("broker.invalid"),
        "Port" => json!(9092),
        // The request did not ask for them.
        "ClusterAuthorizedOperations" => json!(i32::MIN),
        "GroupState" => json!("Stable"),
        "GroupType" => json!("classic"),
        // The latest offset has no timestamp.
        "Timestamp" => json!(-1),
        "Offset" => json!(42),
        _ => return None,
    })
}
