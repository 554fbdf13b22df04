//! What the suite learns about a broker during a run, so that later cases need not find it out again.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use codec::ApiVersion;

use super::propagation::Propagation;
use crate::stage::Setting;

#[derive(Debug, Default)]
pub(super) struct Quirks {
    pub propagation: RefCell<Propagation>,
    pub lag: Lag,
    pub readiness: Readiness,
    pub throttles: Throttles,
    pub versions: Versions,
    pub topics: Topics,
    pub probes: Probes,
    pub settings: Settings,
    pub dead_ends: DeadEnds,
    pub hindrances: Cell<Hindrances>,
}

/// What may have hindered the conversation of the current attempt.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Hindrances {
    /// The quota on partitions has refused or throttled a step.
    pub is_throttled: bool,
    /// The suite has created or deleted partitions between the steps, and may have waited for that quota.
    pub has_mutated: bool,
    /// A step has waited for a coordinator to load.
    pub is_loading: bool,
}

/// How often the broker has deviated on each way to a variation. Every further try could cost a timeout.
#[derive(Debug, Default)]
pub(super) struct DeadEnds(RefCell<BTreeMap<String, usize>>);

impl DeadEnds {
    /// One deviation may be chance.
    const ENOUGH: usize = 2;

    pub fn note(&self, way: &str, times: usize) {
        *self.0.borrow_mut().entry(way.to_owned()).or_default() += times;
    }

    pub fn has(&self, way: &str) -> bool {
        self.0.borrow().get(way).is_some_and(|count| *count >= Self::ENOUGH)
    }
}

/// Whether the node lags behind its cluster.
#[derive(Debug, Default)]
pub(super) struct Lag {
    markers: Cell<u32>,
    never_catches_up: Cell<bool>,
}

impl Lag {
    /// Numbers a topic that shows when the node has caught up.
    pub fn next_marker(&self) -> u32 {
        self.markers.update(|count| count + 1);
        self.markers.get()
    }

    pub fn miss_marker(&self) {
        self.never_catches_up.set(true);
    }

    pub fn never_catches_up(&self) -> bool {
        self.never_catches_up.get()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CoordinatorType {
    Group,
    Transaction,
}

/// What the suite has waited for in vain. Later cases do not wait for it again.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    missing_coordinators: RefCell<BTreeSet<CoordinatorType>>,
    awaited_coordinators: RefCell<BTreeSet<CoordinatorType>>,
    /// Retriable errors, each with its API.
    lasting_errors: RefCell<BTreeSet<(String, i64)>>,
}

impl Readiness {
    pub fn miss_coordinator(&self, kind: CoordinatorType) {
        self.missing_coordinators.borrow_mut().insert(kind);
    }

    pub fn lacks_coordinator(&self, kind: CoordinatorType) -> bool {
        self.missing_coordinators.borrow().contains(&kind)
    }

    /// Returns true only the first time for each kind.
    pub fn begins_wait_for(&self, kind: CoordinatorType) -> bool {
        self.awaited_coordinators.borrow_mut().insert(kind)
    }

    pub fn note_lasting_error(&self, api: &str, code: i64) {
        self.lasting_errors.borrow_mut().insert((api.to_owned(), code));
    }

    pub fn has_lasted(&self, api: &str, code: i64) -> bool {
        self.lasting_errors.borrow().contains(&(api.to_owned(), code))
    }
}

/// Counts the responses with a throttle time, apart from those that a case provoked, and those of a quota on partitions.
#[derive(Debug, Default)]
pub(super) struct Throttles(Cell<u64>);

impl Throttles {
    pub fn note(&self) {
        self.0.update(|count| count + 1);
    }

    pub fn count(&self) -> u64 {
        self.0.get()
    }
}

/// The versions that the suite uses in place of those with malformed responses.
#[derive(Debug, Default)]
pub(super) struct Versions {
    sound: RefCell<BTreeMap<String, i16>>,
    of_create_topics: Cell<Option<ApiVersion>>,
}

impl Versions {
    pub fn note_sound(&self, api: &str, version: i16) {
        self.sound.borrow_mut().insert(api.to_owned(), version);
    }

    /// The highest version without malformed responses, if a higher one has them.
    pub fn sound(&self, api: &str) -> Option<ApiVersion> {
        self.sound.borrow().get(api).copied().map(ApiVersion)
    }

    pub fn all_sound(&self) -> BTreeMap<String, i16> {
        self.sound.borrow().clone()
    }

    pub fn create_topics_at(&self, version: ApiVersion) {
        self.of_create_topics.set(Some(version));
    }

    pub fn of_create_topics(&self) -> Option<ApiVersion> {
        self.of_create_topics.get()
    }
}

/// How the broker treats scratch topics.
#[derive(Debug, Default)]
pub(super) struct Topics {
    /// Why the first attempt to move a leader failed, if it did.
    first_move: OnceCell<Result<(), String>>,
    partitions_on_demand: Cell<Option<usize>>,
    was_refused: Cell<bool>,
}

impl Topics {
    /// Each failure can take seconds. If the first leader did not move, no other is tried.
    pub fn move_leader(&self, attempt: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
        match self.first_move.get() {
            Some(Ok(())) => attempt(),
            _ => self.first_move.get_or_init(attempt).clone(),
        }
    }

    pub fn note_created_on_demand(&self, partitions: usize) {
        self.partitions_on_demand.set(Some(partitions));
    }

    /// How many partitions a topic gets that the broker creates on demand: 0 if it creates none.
    pub fn partitions_on_demand(&self) -> Option<usize> {
        self.partitions_on_demand.get()
    }

    pub fn set_refused(&self, was_refused: bool) {
        self.was_refused.set(was_refused);
    }

    /// Whether the broker has refused the form of a scratch topic since the last call.
    pub fn take_refusal(&self) -> bool {
        self.was_refused.take()
    }
}

/// The settings that the broker cannot provide, or in which it stalls.
#[derive(Debug, Default)]
pub(super) struct Settings {
    refusals: RefCell<Vec<Setting>>,
    /// The first refusal of the current attempt.
    new_refusal: Cell<Option<Setting>>,
    /// The slugs of the cases that have stalled with one setting alone.
    stalls: RefCell<BTreeMap<Setting, BTreeSet<String>>>,
}

impl Settings {
    /// A broker that has refused the setup of a setting so often is not asked for it again.
    const REFUSALS: usize = 3;
    /// After so many cases have stalled with one setting alone, its other checks do not run. They would use up all timeouts.
    const STALLS: usize = 2;

    pub fn note_refusal(&self, setting: Setting) {
        self.refusals.borrow_mut().push(setting);
        self.new_refusal.update(|first| first.or(Some(setting)));
    }

    /// Takes the first refusal of the current attempt back, because it had another cause.
    pub fn forget_refusal(&self) {
        let (refused, mut all) = (self.new_refusal.take(), self.refusals.borrow_mut());
        if let Some(last) = all.iter().rposition(|one| Some(*one) == refused) {
            all.remove(last);
        }
    }

    pub fn has_new_refusal(&self) -> bool {
        self.new_refusal.get().is_some()
    }

    /// The first setting that the broker has refused since the last call.
    pub fn take_refusal(&self) -> Option<Setting> {
        self.new_refusal.take()
    }

    pub fn is_refused(&self, setting: Setting) -> bool {
        self.refusals.borrow().iter().filter(|refused| **refused == setting).count() >= Self::REFUSALS
    }

    pub fn note_stall(&self, setting: Setting, slug: &str) {
        self.stalls.borrow_mut().entry(setting).or_default().insert(slug.to_owned());
    }

    /// A case that has stalled may run again, or chance could not be told from a fault.
    pub fn stalls_others(&self, setting: Setting, slug: &str) -> bool {
        self.stalls.borrow().get(&setting).is_some_and(|slugs| slugs.len() >= Self::STALLS && !slugs.contains(slug))
    }
}

/// The answers of probes that hold for the rest of the run.
#[derive(Debug, Default)]
pub(super) struct Probes {
    configs: OnceCell<BTreeMap<String, String>>,
    owner_records: OnceCell<String>,
    setting_against_guest: OnceCell<Option<&'static str>>,
    has_bad_network: Cell<bool>,
}

impl Probes {
    /// The broker's configs by name, as far as it describes them.
    pub fn configs(&self, read: impl FnOnce() -> BTreeMap<String, String>) -> &BTreeMap<String, String> {
        self.configs.get_or_init(read)
    }

    pub fn known_configs(&self) -> Option<&BTreeMap<String, String>> {
        self.configs.get()
    }

    /// Only a refusal is kept, because the owner may write at any time.
    pub fn check_no_owner_records(&self, check: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
        match self.owner_records.get() {
            Some(why) => Err(why.clone()),
            None => check().map_err(|why| self.owner_records.get_or_init(|| why).clone()),
        }
    }

    pub fn setting_against_guest(&self, probe: impl FnOnce() -> Option<&'static str>) -> Option<&'static str> {
        *self.setting_against_guest.get_or_init(probe)
    }

    /// Only a loss is kept, because a network may turn bad at any time.
    pub fn has_bad_network(&self, probe: impl FnOnce() -> bool) -> bool {
        self.has_bad_network.update(|is_bad| is_bad || probe());
        self.has_bad_network.get()
    }
}
