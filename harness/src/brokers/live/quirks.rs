//! What the suite learns about a broker during a run, so that later cases need not find it out again.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use codec::ApiVersion;

use super::propagation::Propagation;
use crate::brokers::transcript::FailedRequest;

#[derive(Debug, Default)]
pub(super) struct Quirks {
    /// The cached failure to create the group member that cases share.
    pub no_member: OnceCell<FailedRequest>,
    /// Why disruptive requests could cost the owner's records, once the suite has found that.
    pub owner_records: OnceCell<String>,
    /// Whether connections are lost whatever their request, once the suite had a reason to ask.
    pub has_bad_network: OnceCell<bool>,
    /// Why the first attempt to move a leader failed, if it did.
    pub immovable: OnceCell<Option<String>>,
    /// How many partitions a topic gets that the broker creates on demand: 0 if it creates none.
    pub partitions_on_demand: Cell<Option<usize>>,
    /// The coordinators that stayed unavailable: true for that of groups, false for that of transactions. Later cases do not wait for it again.
    pub no_coordinator: RefCell<BTreeSet<bool>>,
    /// Topic configs that make this broker store records unchanged, where it does not by default.
    pub plain_log: OnceCell<BTreeMap<String, String>>,
    /// Whether the broker has refused the form of the last case's scratch topic.
    pub refused_a_topic: Cell<bool>,
    /// The fallback version of CreateTopics, if responses at the highest version cannot be decoded.
    pub creates_at: Cell<Option<ApiVersion>>,
    /// Whether a response still contradicted itself after all retries.
    pub contradicts: Cell<bool>,
    /// How long its changes take to become visible.
    pub propagation: RefCell<Propagation>,
    /// How many topics were created to see whether the node lags behind its cluster.
    pub markers: Cell<u32>,
    /// Whether such a topic never showed. Later cases do not wait for one.
    pub never_catches_up: Cell<bool>,
    /// The retriable errors that did not pass, each with its API. They get no more retries.
    pub never_ready: RefCell<BTreeSet<(String, i64)>>,
    /// The number of responses with a throttle time, apart from those that a case provoked.
    pub throttles: Cell<u64>,
    /// The broker's configs by name, as far as it describes them.
    pub configs: OnceCell<BTreeMap<String, String>>,
    /// For APIs whose highest versions have malformed responses: the highest version that has not.
    pub sound_versions: RefCell<BTreeMap<String, i16>>,
}
