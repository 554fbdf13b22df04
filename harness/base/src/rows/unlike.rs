//! A value that is not of the kind that Apache Kafka gives in its place.

use serde::{Deserialize, Serialize};

/// An element of the key `unlike_kafka` of a row. See docs/formats.md.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Unlike {
    /// The API and the names that lead to the field.
    pub field: String,
    /// The error code beside it, or 0.
    pub error: i16,
    /// The class of the broker's value, such as `null` or `-1`.
    pub got: String,
    /// The classes of Apache Kafka's values.
    pub kafka: Vec<String>,
}
