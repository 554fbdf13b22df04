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
    /// The error beside it, or 0. For an error code, the one error that Apache Kafka gives in its place.
    #[serde(default)]
    pub error: i16,
    /// What the broker gives.
    pub class: Class,
}

/// A deviation in a response.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Found {
    /// What the response has.
    pub deviation: Deviation,
    /// What Apache Kafka gives in that place.
    pub of_kafka: Vec<Class>,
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

    /// Whether its field is an error code.
    pub fn is_of_code(&self) -> bool {
        self.field.ends_with("ErrorCode")
    }

    /// The `error` of a code that stands in place of these.
    pub(crate) fn replaced(of_kafka: &[Class]) -> i16 {
        if let [Class::Exactly(only)] = of_kafka { *only as i16 } else { 0 }
    }

    /// The deviation of a row. `None` if a later release has a new class.
    pub fn of_row(unlike: &Unlike) -> Option<Deviation> {
        let deviation = Deviation { field: unlike.field.clone(), error: unlike.error, class: unlike.got.parse().ok()? };
        let of_kafka: Vec<Class> = unlike.kafka.iter().map(|class| class.parse().ok()).collect::<Option<_>>()?;
        Some(if deviation.is_of_code() {
            Deviation { error: Deviation::replaced(&of_kafka), ..deviation }
        } else {
            deviation
        })
    }
}

/// `Records in Fetch is null beside OFFSET_OUT_OF_RANGE`
impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let within_batch = ["Batch.", "Marker."].iter().find_map(|start| self.field.rfind(start));
        let of_list = self.field.strip_suffix(".IsSorted").and_then(|list| Some(list.rfind('.')? + 1));
        write!(f, "{} in {} is ", within_batch.or(of_list).map_or(self.name(), |at| &self.field[at..]), self.api())?;
        let named = |code: i16| ErrorCode(code).name().map_or_else(|| format!("error {code}"), str::to_owned);
        match (self.class, self.error) {
            (class, 0) => class.fmt(f),
            (Class::Exactly(code), error) if self.is_of_code() => {
                write!(f, "{} in place of {}", named(code as i16), named(error))
            }
            (class, error) => write!(f, "{class} beside {}", named(error)),
        }
    }
}

impl Found {
    /// The form in which a row stores it.
    pub fn for_row(&self) -> Unlike {
        let Deviation { field, error, class } = self.deviation.clone();
        let error = if self.deviation.is_of_code() { 0 } else { error };
        Unlike { field, error, got: class.to_string(), kafka: self.of_kafka.iter().map(Class::to_string).collect() }
    }
}
