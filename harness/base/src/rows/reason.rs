//! The reasons for an outcome that reports tell apart.

use super::{BROKER_GONE, NOT_RESTORED, Outcome, Peer, Role, UNPASSED_BASE, UNREADABLE, Verdict};
use codec::{ApiVersion, VersionRange};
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
    /// The reason, also for a row of an earlier release.
    pub fn reason(&self) -> Option<Reason> {
        self.reason.or_else(|| self.reason_in_old_file())
    }

    /// Rows of earlier releases have the reason only in the words of `detail`.
    fn reason_in_old_file(&self) -> Option<Reason> {
        let (detail, Outcome { api, version, .. }) = (self.detail.as_deref()?, self);
        let is_other =
            |range: &str| range.parse().is_ok_and(|range: VersionRange| !range.contains(ApiVersion(*version)));
        match (self.role, self.verdict) {
            (_, Verdict::Unsupported) if detail == format!("the broker does not advertise {api}") => {
                Some(Reason::LacksApi)
            }
            (_, Verdict::Unsupported) => {
                let of_broker = detail.strip_prefix(&format!("the broker advertises {api} ")).is_some_and(is_other);
                let of_client = detail == format!("the client does not support version {version} of {api}");
                (of_broker || of_client).then_some(Reason::LacksVersion)
            }
            (Role::Broker, _) => detail.starts_with(BROKER_GONE).then_some(Reason::BrokerGone),
            (Role::Client, _) => detail.starts_with(UNPASSED_BASE).then_some(Reason::BaseFailed),
            (Role::Codec, _) => detail.starts_with(UNREADABLE).then_some(Reason::MalformedOutput),
        }
    }
}

impl Peer {
    /// [`Peer::unrestored`], also for a row of an earlier release, which has it only in the words of `why`.
    pub fn is_unrestored(&self) -> bool {
        self.unrestored || self.why.as_ref().is_some_and(|why| why.contains(NOT_RESTORED))
    }
}
