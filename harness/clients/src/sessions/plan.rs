//! What the client and the cluster do in a session case.

use std::collections::{BTreeMap, BTreeSet};

use contract::Dialect;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::fault::{Effect, Fault};
pub use super::step::{Lookup, Step, Traffic, Transaction, Who};
use crate::server::model::Change;
use base::peer::session::Feature;

/// The interval of heartbeats in KIP-848 groups.
pub const HEARTBEAT_MS: i32 = 300;

/// The cluster has three nodes. Its first topic, the group and the transactional id have the same name.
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
    /// How many topics the cluster starts with. Each has `partitions`.
    #[serde(skip_serializing_if = "is_one")]
    pub topics: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traffic: Option<Traffic>,
    /// The release of Apache Kafka whose versions the cluster offers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// How the cluster differs from Apache Kafka.
    #[serde(skip_serializing_if = "Dialect::is_plain")]
    pub dialect: Dialect,
    /// Whether the case counts only for a client that meets one of those deviations.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_about_deviation: bool,
}

fn is_one(count: &usize) -> bool {
    *count == 1
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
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

/// The settings that only an adapter with a feature understands.
const OPTIONAL_SETTINGS: [(&str, Feature); 9] = [
    ("buffer_bytes", Feature::Buffer),
    ("delivery_timeout_ms", Feature::DeliveryTimeout),
    ("linger_ms", Feature::Linger),
    ("compression", Feature::Compression),
    ("auto_commit_ms", Feature::AutoCommit),
    ("rack", Feature::Rack),
    ("read_committed", Feature::ReadCommitted),
    ("batch_reads", Feature::BatchReads),
    ("end_events", Feature::EndEvents),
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
        let has_topics = self.topics > 1 || self.changes().any(|change| change == Change::AddTopic);
        let of_steps = self.steps.iter().chain(self.faults.iter().flat_map(|fault| &fault.meanwhile));
        let others = [self.login.map(|login| login.mechanism), self.assignor(), has_topics.then_some(Feature::Topics)];
        of_steps.filter_map(of_step).chain(of_settings).chain(others.into_iter().flatten()).collect()
    }

    pub fn assignor(&self) -> Option<Feature> {
        let name = self.settings.get("assignor")?;
        Feature::ASSIGNORS.into_iter().find(|assignor| *name == assignor.name())
    }

    /// The changes of its steps and its faults.
    pub fn changes(&self) -> impl Iterator<Item = Change> {
        let of_steps =
            self.steps.iter().filter_map(|step| if let Step::Change(one) = step { Some(*one) } else { None });
        of_steps.chain(self.faults.iter().flat_map(|fault| [fault.change, fault.afterwards]).flatten())
    }

    /// Whether nothing gives a member a reason to doubt its membership. Requests are only slow.
    pub fn is_orderly(&self) -> bool {
        use Change::{AddTopic, Grow, MoveLeaders, Rebalance};
        self.faults.iter().all(|fault| matches!(fault.effect, Effect::Late | Effect::Queued))
            && self.changes().all(|change| [MoveLeaders, Grow, AddTopic, Rebalance].contains(&change))
    }

    /// The most requests and injections that are noted. A client may retry without a pause.
    pub fn most_noted(&self) -> usize {
        if self.traffic.is_some() { 5_000 } else { 400 }
    }

    pub fn has_fault(&self, is_it: impl Fn(&Fault) -> bool) -> bool {
        self.faults.iter().any(is_it)
    }

    pub fn has_damage(&self) -> bool {
        self.has_fault(|fault| fault.damage().is_some())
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

    pub fn with_assignor(self, assignor: Feature) -> Plan {
        self.needing(assignor).with("assignor", assignor.name())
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
