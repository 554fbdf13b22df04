//! One way to answer otherwise than Apache Kafka.

use std::fmt;

use codec::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::class::Class;
use base::rows::Unlike;

/// A class of values in a field, where Apache Kafka gives another.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize, Serialize)]
pub struct Deviation {
    /// As in a [`Place`](crate::Place).
    pub field: String,
    /// The error beside it, or 0.
    pub error: i16,
    /// What the broker gives.
    pub class: Class,
}

/// A deviation in a response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found<'a> {
    /// What the response has.
    pub deviation: Deviation,
    /// What Apache Kafka gives in that place.
    pub of_kafka: &'a [Class],
}

impl Deviation {
    /// The name of the API.
    pub fn api(&self) -> &str {
        self.field.split('.').next().unwrap_or_default()
    }

    /// The last part of its field.
    pub fn name(&self) -> &str {
        self.field.rsplit('.').next().unwrap_or_default()
    }

    /// The deviation of a row. `None` if a later release has a new class.
    pub fn of_row(unlike: &Unlike) -> Option<Deviation> {
        Some(Deviation { field: unlike.field.clone(), error: unlike.error, class: unlike.got.parse().ok()? })
    }
}

/// `Records in Fetch is null beside OFFSET_OUT_OF_RANGE`
impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let within_batch = ["Batch.", "Marker."].iter().find_map(|start| self.field.rfind(start));
        write!(f, "{} in {} is {}", within_batch.map_or(self.name(), |at| &self.field[at..]), self.api(), self.class)?;
        match (self.error, ErrorCode(self.error).name()) {
            (0, _) => Ok(()),
            (_, Some(name)) => write!(f, " beside {name}"),
            (code, None) => write!(f, " beside error {code}"),
        }
    }
}

impl Found<'_> {
    /// The form in which a row stores it.
    pub fn for_row(&self) -> Unlike {
        let Deviation { field, error, class } = self.deviation.clone();
        Unlike { field, error, got: class.to_string(), kafka: self.of_kafka.iter().map(Class::to_string).collect() }
    }
}
