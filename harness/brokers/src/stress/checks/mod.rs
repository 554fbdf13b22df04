//! The checkers. Each is a pure function of a history, and looks for one anomaly.

pub mod consumers;
pub mod copies;
pub mod liveness;
pub mod offsets;
pub mod order;
pub mod owners;
pub mod polls;
pub mod producers;
pub mod progress;
pub mod queues;
pub mod responses;
pub mod transactions;
pub mod visibility;

use std::collections::BTreeSet;

use super::event::{SECOND, Time};
use super::view::{Suspects, View};

const DURING_A_KILL: &str = "it stems from a transaction that ended during a kill";

pub type Checker = fn(&View) -> Found;

/// One occurrence of an anomaly, and the events that prove it.
#[derive(Clone, Debug)]
pub struct Proof {
    pub what: String,
    pub events: Vec<Time>,
    /// Whether `what` ends with a remark that singles out a special kind of the anomaly.
    has_remark: bool,
}

/// The occurrences of one anomaly.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    pub count: u64,
    pub records: u64,
    /// The seconds in which one occurred.
    pub seconds: BTreeSet<u64>,
    /// The first that the checker came upon. One without a remark comes before all others, so that a known
    /// deviation about a special kind cannot hide it.
    pub proof: Option<Proof>,
}

impl Tally {
    fn add(&mut self, at: Time, records: u64, remark: Option<&str>, proof: impl FnOnce() -> (String, Vec<Time>)) {
        (self.count, self.records) = (self.count + 1, self.records + records);
        self.seconds.insert(at / SECOND);
        if self.proof.as_ref().is_none_or(|kept| kept.has_remark && remark.is_none()) {
            let (mut what, events) = proof();
            what.extend(remark.map(|remark| format!(" ({remark})")));
            self.proof = Some(Proof { what, events, has_remark: remark.is_some() });
        }
    }
}

/// What a checker found.
#[derive(Debug, Default)]
pub struct Found {
    /// The fault of the broker.
    pub own: Tally,
    /// What a late EndTxn explains. That is a fault of the protocol.
    pub late: Tally,
}

impl Found {
    fn add(&mut self, at: Time, records: impl Into<u64>, proof: impl FnOnce() -> (String, Vec<Time>)) {
        self.own.add(at, records.into(), None, proof);
    }

    /// Like `add`, for an anomaly of a transaction. A replay takes the blame, and a kill is named in a remark.
    fn blame(
        &mut self,
        view: &View,
        suspects: Suspects,
        at: Time,
        records: impl Into<u64>,
        proof: impl FnOnce() -> (String, Vec<Time>),
    ) {
        let (tally, remark, causes) = match suspects.replay.map(|number| &view.replays[number]) {
            Some(replay) => (&mut self.late, None, [Some(replay.at), replay.done]),
            None => (&mut self.own, suspects.kill.and(Some(DURING_A_KILL)), [suspects.kill, None]),
        };
        tally.add(at, records.into(), remark, || {
            let (what, mut events) = proof();
            events.extend(causes.into_iter().flatten());
            (what, events)
        });
    }
}
