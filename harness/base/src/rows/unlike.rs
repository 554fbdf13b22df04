//! How a broker is unlike Apache Kafka: in the kind of a value, in its versions and in its limits.

use std::collections::BTreeMap;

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

/// The key `offers` of a broker's row. See docs/formats.md.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offers {
    /// The versions that it advertises, such as `4-11`, by API.
    pub versions: BTreeMap<String, String>,
    /// The configs that limit what a client may send, as far as the run has read them.
    pub limits: BTreeMap<String, i64>,
}
