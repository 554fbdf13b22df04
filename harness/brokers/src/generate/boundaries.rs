//! The boundary values of a request's fields. The checks `edge-` and the generated sequences send them.

use codec::{FieldSpec, FieldType, Fixed};

/// Fields that keep their value. Another would reach beyond the scratch resources, or leave something open for ever.
pub(crate) const FIXED: [&str; 17] = [
    // A pattern could match the topics of others, and another assignor has no single right result.
    "SubscribedTopicRegex",
    "ServerAssignor",
    "ReplicaId",
    "ReplicaState",
    "BrokerIds",
    "SessionId",
    "KeyType",
    // In a cluster, any node may coordinate another key.
    "Key",
    "CoordinatorKeys",
    "ResourceType",
    "ResourceTypeFilter",
    "ResourceName",
    "ResourceNameFilter",
    "Principal",
    "PrincipalFilter",
    "Enable2Pc",
    "KeepPreparedTxn",
];

/// A broker that obeys the highest value of these would fill its disk, or would be right not to answer.
const UNBOUNDED: [&str; 3] = ["NumPartitions", "Count", "MaxWaitMs"];

/// The boundary values of a number, or of the numbers in a list. Each comes with its word in an id.
/// A number of one byte is a code, so it has none.
pub(crate) fn of_field(field: &FieldSpec) -> Vec<(&'static str, i64)> {
    let of_element = if let FieldType::Array(element) = &field.field_type { element } else { &field.field_type };
    let FieldType::Fixed(kind) = of_element else { return Vec::new() };
    let mut values = of_number(*kind);
    values.retain(|(word, _)| *word != "highest" || !UNBOUNDED.contains(&&*field.name));
    values.retain(|(_, number)| field.entity_type.as_deref() != Some("producerId") || is_no_other_producer(*number));
    values
}

/// A broker's first producer has the id 0. One that finds a transaction by the id alone would end that producer's.
pub(crate) fn is_no_other_producer(id: i64) -> bool {
    id != 0
}

pub(crate) fn of_number(kind: Fixed) -> Vec<(&'static str, i64)> {
    let highest = match kind {
        Fixed::Int16 => i16::MAX.into(),
        Fixed::Int32 => i32::MAX.into(),
        Fixed::Int64 => i64::MAX,
        _ => return Vec::new(),
    };
    vec![("lowest", -highest - 1), ("minus-1", -1), ("0", 0), ("highest", highest)]
}
