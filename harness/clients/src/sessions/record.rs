//! What happened in a session case, at the client and in the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use contract::Deviation;
use serde::{Deserialize, Serialize};

use super::plan::{Lookup, Who};
use crate::server::model::{Change, GroupState, Standing, Stored};
use base::peer::CLOSE;
use base::peer::session::{NoValue, Polled, Rebalance, Receipt};
use base::rows::Verdict;

/// A longer value is noted by its start, its length and its checksum.
const LONGEST_VALUE: usize = 100;

/// The offsets of the group, by partition.
pub type Offsets = BTreeMap<i32, i64>;

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Record {
    /// The case was not run. Holds the verdict and the reason.
    Unasked(Verdict, String),
    Ran(Ran),
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Ran {
    pub events: Vec<Event>,
    /// The partitions before each change that removes records, and at the end.
    pub logs: Vec<Vec<Vec<Stored>>>,
    /// The highest version of each API that the client sent.
    pub versions: BTreeMap<String, i16>,
    /// What the client did not get done on a healthy cluster, even in the longer try.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck: Option<String>,
    /// When each event happened, in milliseconds since the first. A recording may lack it.
    #[serde(default)]
    pub times: Vec<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exchanges: Vec<Exchange>,
    /// The deviations that the cluster has shown.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub shown: BTreeSet<Deviation>,
    /// The index of the first event of each step. Only a search needs it.
    #[serde(skip)]
    pub steps: Vec<usize>,
}

impl Record {
    /// Only a finding needs the bytes, and they are most of a record.
    pub fn forget_bytes(&mut self) {
        if let Record::Ran(ran) = self {
            ran.exchanges.clear();
        }
    }
}

/// The frames of an [`Event::Request`].
#[derive(Debug, Deserialize, Serialize)]
pub struct Exchange {
    /// The index of that event.
    pub at: usize,
    pub connection: usize,
    #[serde(with = "base::as_hex")]
    pub request: Vec<u8>,
    #[serde(with = "base::as_optional_hex")]
    pub response: Option<Vec<u8>>,
}

/// How far a partition has got.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub struct End {
    /// The offset after its last record.
    pub written: i64,
    /// The first offset of an open transaction, or else the same.
    pub stable: i64,
}

impl End {
    pub fn of(records: &[Stored]) -> End {
        let written = records.last().map_or(0, |last| last.offset + 1);
        let open = records.iter().find(|record| record.standing == Standing::Open);
        End { written, stable: open.map_or(written, |first| first.offset) }
    }
}

/// Names a record for people. One of its key and its value tells it from all others.
pub fn name_of<'r>(key: &'r Option<String>, value: &'r Option<String>) -> &'r str {
    value.as_deref().or(key.as_deref()).unwrap_or("a record without key and value")
}

/// Shortens a long value. Two values that differ still do.
pub fn abridge(value: &mut String) {
    if value.len() > LONGEST_VALUE {
        let start = String::from_iter(value.chars().take(20));
        let checksum = crc32fast::hash(value.as_bytes());
        *value = format!("{} ({} bytes, {checksum:08x})", start.trim_end_matches('.'), value.len());
    }
}

/// A record that the application gave to the producer.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Sent {
    pub partition: Option<i32>,
    pub key: Option<String>,
    pub value: Option<String>,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Event {
    /// A node got a request. Only the first few hundred are kept.
    Request {
        api: String,
        version: i16,
        node: i32,
    },
    /// The fault struck a request. `body` is the response in hex, if the fault made one.
    Struck {
        node: i32,
        /// The index of the fault in its case. A recording may lack it.
        #[serde(default)]
        fault: usize,
        what: String,
        body: Option<String>,
    },
    /// The client asked for the group's offsets, which were these.
    Asked(Offsets),
    Changed(Change),
    /// A call that is no `poll` or `flush`, or one of these that has no value.
    Call {
        who: Who,
        op: String,
        failure: Option<NoValue>,
    },
    Sent(Vec<Sent>),
    Flushed(Vec<Receipt>),
    /// The open transaction is to commit this offset in this partition.
    Offset(i32, i64),
    /// The group's offsets after a commit or a transaction.
    Committed(Offsets),
    /// The consumer goes to this offset, in one partition or in all.
    Moved(Option<i32>, i64),
    Polled(Who, Polled),
    /// The client did not get this done in the usual time.
    Stalled(String),
    /// The partitions when the producer's last call returned.
    Ends(Vec<End>),
    /// The result of a look-up in partition 0, and what the cluster has. It does not know a position.
    Found {
        lookup: Lookup,
        offset: Option<i64>,
        actual: Option<i64>,
    },
    /// The group after the close of its only member.
    Left {
        is_member: bool,
        offsets: Offsets,
    },
    /// The group is in a new state, and the partitions end here. Only a session with traffic notes that.
    Group {
        state: GroupState,
        ends: Vec<i64>,
    },
    /// A node got a batch that does not decode.
    Corrupt {
        node: i32,
    },
    /// The offsets, in each partition, that a response acknowledges beside an error about another one.
    Accepted(Vec<Range<i64>>),
}

impl Event {
    /// Whether the client reported an error to its application.
    pub fn is_report(&self) -> bool {
        match self {
            Event::Call { failure, .. } => matches!(failure, Some(NoValue::Failed(_))),
            Event::Flushed(receipts) => receipts.iter().any(|receipt| receipt.error.is_some()),
            Event::Polled(_, polled) => !polled.errors.is_empty(),
            _ => false,
        }
    }

    pub fn is_trouble(&self) -> bool {
        matches!(self, Event::Struck { .. } | Event::Changed(_))
    }

    /// Whether it is a call of this name that succeeded.
    pub fn is_done(&self, name: &str) -> bool {
        matches!(self, Event::Call { op, failure: None, .. } if op == name)
    }

    /// Describes it in one line of a finding.
    pub fn told(&self) -> String {
        match self {
            Event::Request { api, version, node } => format!("node {node} gets {api} v{version}"),
            Event::Struck { node, what, .. } => format!("FAULT at node {node}: {what}"),
            Event::Asked(offsets) => format!("the client asks for the group's offsets, which are {offsets:?}"),
            Event::Changed(change) => format!("CHANGE: {change:?}"),
            Event::Call { who, op, failure: None } if op == CLOSE => format!("{}: close begins", who.name()),
            Event::Call { who, op, failure: None } => format!("{}: {op} succeeds", who.name()),
            Event::Call { who, op, failure: Some(NoValue::Failed(reported)) } => {
                format!("{}: {op} fails: {}", who.name(), reported.error)
            }
            Event::Call { who, op, failure: Some(NoValue::Lost(lost)) } => {
                format!("{}: {op}: {}", who.name(), lost.told())
            }
            Event::Call { who, op, failure: Some(other) } => format!("{}: {op}: {other:?}", who.name()),
            Event::Sent(records) => {
                let told = |one: &Sent| match (name_of(&one.key, &one.value), one.partition) {
                    (name, Some(partition)) => format!("{name} to {partition}"),
                    (name, None) => name.to_owned(),
                };
                format!("producer: send {}", listed(records.iter().map(told)))
            }
            Event::Flushed(receipts) => {
                let told = |one: &Receipt| match (&one.error, one.offset) {
                    _ if one.pending => "no result".to_owned(),
                    (Some(error), _) => error.chars().take(60).collect(),
                    (None, offset) => format!("{}@{}", one.partition.unwrap_or(-1), offset.unwrap_or(-1)),
                };
                format!("producer: flush returns {}", listed(receipts.iter().map(told)))
            }
            Event::Offset(partition, offset) => {
                format!("producer: the transaction has the offset {partition}@{offset}")
            }
            Event::Committed(offsets) => format!("the group's offsets are {offsets:?}"),
            Event::Moved(_, offset) => format!("consumer: goes to offset {offset}"),
            Event::Polled(who, Polled { records, rebalances, errors }) => {
                let rebalances = rebalances.iter().map(|rebalance| {
                    let (verb, partitions) = match rebalance {
                        Rebalance::Assigned(partitions) => ("assigned", partitions),
                        Rebalance::Revoked(partitions) => ("revoked", partitions),
                        Rebalance::Lost(partitions) => ("lost", partitions),
                    };
                    format!("{verb} {:?}", Vec::from_iter(partitions.iter().map(|one| one.partition)))
                });
                let records = records.iter().map(|record| format!("{}@{}", record.partition, record.offset));
                let all = rebalances.chain(errors.iter().map(|one| one.error.clone())).chain(records);
                format!("{}: poll returns {}", who.name(), listed(all))
            }
            Event::Stalled(what) => format!("the time is up: {what}"),
            Event::Ends(ends) => {
                format!("the partitions end at {}", listed(ends.iter().map(|end| end.written.to_string())))
            }
            Event::Found { lookup, offset, .. } => {
                format!("consumer: {} of partition 0 returns {}", lookup.feature().name(), offset_name(*offset))
            }
            Event::Group { state: GroupState { generation: Some(generation), .. }, .. } => {
                format!("the group is stable in generation {generation}")
            }
            Event::Group { .. } => "the group is changing".to_owned(),
            Event::Corrupt { node } => format!("node {node} gets a batch that does not decode"),
            Event::Accepted(ranges) => {
                let written = ranges.iter().enumerate().filter(|(_, range)| !range.is_empty());
                let told =
                    written.map(|(partition, range)| format!("{partition}@{} to {}", range.start, range.end - 1));
                format!("the response acknowledges {}", listed(told))
            }
            Event::Left { offsets, .. } => format!("consumer: close returns, and the group's offsets are {offsets:?}"),
        }
    }
}

pub fn offset_name(offset: Option<i64>) -> String {
    offset.map_or_else(|| "none".to_owned(), |offset| offset.to_string())
}

/// Joins the first items, and counts those that repeat.
fn listed(items: impl Iterator<Item = String>) -> String {
    const MOST: usize = 18;
    let items = Vec::from_iter(items);
    let told = |same: &[String]| match same.len() {
        1 => same[0].clone(),
        count => format!("{} ({count} times)", same[0]),
    };
    let mut told = Vec::from_iter(items.chunk_by(PartialEq::eq).map(told));
    if told.len() > MOST {
        told.splice(MOST.., ["...".to_owned()]);
    }
    told.join(", ")
}
