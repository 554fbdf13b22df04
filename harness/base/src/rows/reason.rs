//! The reasons for an outcome that reports tell apart.

use super::Outcome;
use serde::{Deserialize, Serialize};

/// What the `detail` of an outcome says, for programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The broker does not advertise the API.
    LacksApi,
    /// The peer does not have this version of the API.
    LacksVersion,
    /// The broker died before this check.
    BrokerGone,
    /// The client fails the case that this one varies.
    BaseFailed,
    /// A codec's output cannot be decoded.
    MalformedOutput,
    /// The run did not have the fault that this check is about.
    LacksFault,
    /// A consumer's call timed out before it returned its last records.
    TimedOut,
    /// The check needs other versions than the peer declares: for a helping step, which may also lack its API, or for one
    /// direction of a message.
    OtherVersions,
}

impl Outcome {
    pub fn reason(&self) -> Option<Reason> {
        self.reason
    }
}
