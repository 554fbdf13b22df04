//! What the client and the cluster do in a session case.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::fault::Fault;
use crate::peer::session::Feature;
use crate::server::model::Change;

/// The interval of heartbeats in KIP-848 groups.
pub const HEARTBEAT_MS: i32 = 300;

/// The cluster has three nodes. Its one topic, the group and the transactional id have the same name.
///
/// Its JSON identifies the case in `vectors/ids.txt`, so a new field must not show while it has its default.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Plan {
    /// It only supplies defaults.
    #[serde(skip)]
    pub work: Work,
    pub needs: BTreeSet<Feature>,
    pub partitions: i32,
    /// The batches that partition 0 starts with.
    pub log: Vec<Json>,
    /// The offsets before which each Fetch response ends.
    pub breaks: BTreeSet<i64>,
    /// Whether such a response has half of the next batch.
    pub cuts: bool,
    /// The offsets that the group starts with, by partition.
    pub committed: BTreeMap<i32, i64>,
    pub login: Option<Login>,
    /// `hash.rs` adds them to the JSON.
    #[serde(skip)]
    pub faults: Vec<Fault>,
    pub due: Due,
    /// Whether the case counts only for a client that speaks the version of the check.
    pub is_about_version: bool,
    /// Whether the client has to get through without reporting an error in a poll.
    pub is_quiet: bool,
    /// What each `open` has, apart from its client, kind, address and login.
    pub settings: Map<String, Json>,
    pub steps: Vec<Step>,
    /// Whether the cluster has transaction version 2 (KIP-890), and not 1.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_new_transactions: bool,
    /// How long the application works on the records of each poll.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub work_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Work {
    #[default]
    Producer,
    Idempotent,
    Login,
    Commit,
    Abort,
    Offsets,
    Consumer,
    Group,
    /// A group in the protocol of KIP-848, with trouble as its member joins.
    NewGroup,
    /// The same, with trouble after that.
    NewMember,
    /// A producer that sends offsets for a member of a classic group (KIP-447).
    Copy,
    /// The same for a member of a KIP-848 group.
    NewCopy,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    pub mechanism: Feature,
    /// When it expires (KIP-368).
    pub lifetime_ms: Option<u64>,
}

/// What a client does about the trouble of a case. `vectors/client-errors.toml` explains each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Due {
    #[default]
    Retry,
    Refresh,
    Rejoin,
    Abort,
    Report,
    Either,
}

impl Due {
    /// Whether the client may stop for good once it has reported an error.
    pub fn may_end(self) -> bool {
        matches!(self, Due::Report | Due::Either)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Who {
    Producer,
    Consumer,
    /// A second member of the consumer's group.
    Second,
}

impl Who {
    pub fn name(self) -> &'static str {
        match self {
            Who::Producer => "producer",
            Who::Consumer => "consumer",
            Who::Second => "second",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    Open(Who),
    Close(Who),
    /// Arms the faults.
    Arm,
    Change(Change),
    Pause(u64),
    /// Sends three records to each partition, and does not wait.
    Send,
    /// Likewise, to one partition.
    SendTo(i32),
    /// Sends each key of the partitioner's case twice, without a partition.
    SendKeys,
    Flush,
    Transact(Transaction),
    /// The suite writes a batch of three records to each partition.
    Append,
    /// Likewise, in a transaction that stays open.
    AppendOpen,
    /// The suite commits or aborts that transaction.
    AppendMarker(bool),
    /// The suite appends three batches whose timestamps are so many milliseconds old, and deletes the first with all before it.
    Overtake(i64),
    /// Assigns each partition at this offset.
    Assign(i64),
    Subscribe(Who),
    /// Seeks to this offset in partition 0.
    Seek(i64),
    /// Polls until the last record of each partition that has a leader was returned.
    Drain,
    /// Drains and commits, until the group's offsets are at the end.
    Settle,
    /// Appends and drains, until the second member has returned a record.
    Share,
    /// Polls until the group has all open consumers, and then for so many milliseconds, in which it must not rebalance.
    Stay(u64),
    /// Likewise, and the suite appends before each poll.
    StayBusy(u64),
    /// Polls for so many milliseconds.
    Linger(u64),
    /// Polls until each fault was injected, and until the client has reported an error if it has to.
    AwaitFaults,
    /// Waits until a lasting error is over.
    AwaitRecovery,
    /// Closes the producer with the call that first sends its records.
    Finish,
    /// Like `Transact`, but flushes only after the end.
    TransactUnflushed(Transaction),
    /// Pauses partition 0, or resumes it.
    SetPaused(bool),
    /// Asks the consumer for an offset of partition 0.
    LookUp(Lookup),
    /// Closes the consumer, and notes what it leaves behind in its group.
    Leave,
}

/// An offset that a consumer can look up.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Lookup {
    Position,
    Committed,
    EndOffset,
}

impl Lookup {
    /// The feature has the name of the operation.
    pub fn feature(self) -> Feature {
        match self {
            Lookup::Position => Feature::Position,
            Lookup::Committed => Feature::Committed,
            Lookup::EndOffset => Feature::EndOffset,
        }
    }
}

/// One transaction. It aborts if one of its steps fails.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Transaction {
    pub has_records: bool,
    pub has_offsets: bool,
    pub commits: bool,
}

impl Default for Transaction {
    fn default() -> Transaction {
        Transaction { has_records: true, has_offsets: false, commits: true }
    }
}

/// The settings that only an adapter with a feature understands.
const OPTIONAL_SETTINGS: [(&str, Feature); 6] = [
    ("delivery_timeout_ms", Feature::DeliveryTimeout),
    ("linger_ms", Feature::Linger),
    ("compression", Feature::Compression),
    ("auto_commit_ms", Feature::AutoCommit),
    ("rack", Feature::Rack),
    ("read_committed", Feature::ReadCommitted),
];

impl Plan {
    /// The features that its steps, its settings and its login need.
    pub fn used_features(&self) -> Vec<Feature> {
        let of_step = |step: &Step| match step {
            Step::Seek(_) => Some(Feature::Seek),
            Step::Finish => Some(Feature::Finish),
            Step::TransactUnflushed(_) => Some(Feature::EndUnflushed),
            Step::Transact(one) if one.has_offsets && !self.uses(Feature::MemberOffsets) => Some(Feature::SendOffsets),
            Step::SetPaused(_) => Some(Feature::Pause),
            Step::LookUp(lookup) => Some(lookup.feature()),
            _ => None,
        };
        let is_on = |setting| self.settings.get(setting).is_some_and(|value| *value != false);
        let of_settings = OPTIONAL_SETTINGS.iter().filter(|(setting, _)| is_on(*setting)).map(|(_, feature)| *feature);
        self.steps
            .iter()
            .filter_map(of_step)
            .chain(of_settings)
            .chain(self.login.map(|login| login.mechanism))
            .collect()
    }

    pub fn has_fault(&self, is_it: impl Fn(&Fault) -> bool) -> bool {
        self.faults.iter().any(is_it)
    }

    /// The API of a fault, by the index that a recording has.
    pub fn api_of_fault(&self, index: usize) -> &str {
        self.faults.get(index).map_or("", |fault| &fault.api)
    }

    pub fn needing(mut self, feature: Feature) -> Plan {
        self.needs.insert(feature);
        self
    }

    pub fn uses(&self, feature: Feature) -> bool {
        self.needs.contains(&feature)
    }

    pub fn with(mut self, setting: &str, value: impl Into<Json>) -> Plan {
        self.settings.insert(setting.to_owned(), value.into());
        self
    }

    pub fn in_rack(self) -> Plan {
        self.needing(Feature::Rack).with("rack", "rack-1")
    }

    pub fn committing_every(self, millis: u64) -> Plan {
        self.needing(Feature::AutoCommit).with("auto_commit_ms", millis)
    }

    pub fn with_login(self, mechanism: Feature, lifetime_ms: Option<u64>) -> Plan {
        Plan { login: Some(Login { mechanism, lifetime_ms }), ..self.needing(mechanism) }
    }

    /// Whether the cluster causes no trouble at all.
    pub fn is_calm(&self) -> bool {
        let changes = self.steps.iter().any(|step| matches!(step, Step::Change(_) | Step::Overtake(_)));
        let expires = self.login.is_some_and(|login| login.lifetime_ms.is_some());
        self.faults.is_empty() && !changes && !expires && !self.has_old_format()
    }

    /// Whether a fault takes a member's partitions away. A new epoch of a KIP-848 group does not.
    pub fn must_rejoin(&self) -> bool {
        self.has_fault(|fault| match fault.change {
            Some(Change::Rebalance) => !self.uses(Feature::ConsumerProtocol),
            change => change == Some(Change::Evict),
        })
    }

    /// Whether the log has messages of the formats 0 or 1, which a client may refuse (KIP-724).
    pub fn has_old_format(&self) -> bool {
        self.log.iter().any(|batch| batch["Magic"].as_i64().is_some_and(|magic| magic < 2))
    }

    pub fn is_set(&self, setting: &str) -> bool {
        self.settings.get(setting) == Some(&Json::Bool(true))
    }
}
