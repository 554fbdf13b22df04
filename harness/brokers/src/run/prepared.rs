//! Scratch topics that are ready for a check, with the traffic that has prepared them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use crate::stage::{Setting, Stage};
use crate::traffic::Tape;
use crate::transcript::Variables;
use base::driver::Partition;

/// All that decides how the setup of a check makes its topics on this broker.
#[derive(Debug, PartialEq)]
pub(super) struct Recipe {
    pub settings: BTreeSet<Setting>,
    pub configs: BTreeMap<String, String>,
    pub records: Vec<Json>,
    pub needs_log: bool,
    pub needs_leader: bool,
    pub needs_first_epoch: bool,
    pub replicas: Option<i16>,
    /// The shift of its timestamps at a fixed time.
    pub shift: Option<i64>,
}

/// The state of a check after the setup of its topics.
#[derive(Debug)]
pub(super) struct Prepared {
    pub recipe: Recipe,
    pub topics: Vec<String>,
    pub variables: Variables,
    pub stage: Stage,
    pub further: Vec<(Setting, Partition)>,
    pub tape: Tape,
}
