//! What the rows of `stress` and of applications have beside those of other runs.

use serde::{Deserialize, Serialize};

/// The proof of an anomaly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Story {
    /// The arguments of `stress` that repeat the run.
    pub repeat: Vec<String>,
    /// The events that prove it, in the order of time.
    pub operations: Vec<Operation>,
    /// What usually mends such a fault of an application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cure: Option<String>,
}

impl Story {
    /// Changes each text that may have a part from the peer.
    pub(super) fn map_texts(&mut self, change: impl Fn(String) -> String) {
        for text in self.operations.iter_mut().flat_map(|one| [&mut one.what, &mut one.result]) {
            *text = change(std::mem::take(text));
        }
    }
}

/// An event of a history, for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    /// Microseconds since the start, as `at` in the history.
    pub at_us: u64,
    /// Who acted. For an application: the API of its request, or nothing for an event.
    pub process: String,
    /// The node that answered.
    pub node: Option<i32>,
    /// What happened.
    pub what: String,
    /// What became of an application's request.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub result: String,
    /// The header of the batch, the wrong record, or the request, in hex. It may be empty.
    pub bytes: String,
}

impl Operation {
    /// Its time, such as `12.003400 s`.
    pub fn time(&self) -> String {
        format!("{}.{:06} s", self.at_us / 1_000_000, self.at_us % 1_000_000)
    }
}

/// A run over time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// The length of one step.
    pub step_seconds: u64,
    /// The records that were acknowledged in each step.
    pub written: Vec<u64>,
    /// The records that all consumers together read in each step.
    pub read: Vec<u64>,
    /// The faults that the suite caused.
    pub faults: Vec<Period>,
    /// The steps in which each anomaly occurred.
    pub anomalies: Vec<Period>,
}

impl Timeline {
    /// How long the load ran.
    pub fn seconds(&self) -> u64 {
        self.step_seconds.saturating_mul(self.written.len() as u64)
    }
}

/// A part of a [`Timeline`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// The name of the fault or the anomaly.
    pub what: String,
    /// The node that a fault struck.
    pub node: Option<i32>,
    /// Its start.
    pub from_ms: u64,
    /// Its end.
    pub until_ms: u64,
}
