//! What happened in a session case, at the client and in the cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use show::text::counted;

use super::plan::Who;
use crate::peer::session::{NoValue, Polled, Rebalance, Receipt};
use crate::rows::Verdict;
use crate::server::model::{Change, Stored};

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
    /// The trap struck a request. `body` is the response in hex, if the trap made one.
    Struck {
        node: i32,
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

    /// Describes it in one line of a finding.
    pub fn told(&self) -> String {
        let listed = |items: &mut dyn Iterator<Item = String>| items.take(12).collect::<Vec<_>>().join(", ");
        match self {
            Event::Request { api, version, node } => format!("node {node} gets {api} v{version}"),
            Event::Struck { node, what, body } => {
                format!(
                    "FAULT at node {node}: {what}{}",
                    body.as_ref().map_or(String::new(), |hex| format!(", body {hex}"))
                )
            }
            Event::Asked(offsets) => format!("the client asks for the group's offsets, which are {offsets:?}"),
            Event::Changed(change) => format!("CHANGE: {change:?}"),
            Event::Call { who, op, failure: None } => format!("{}: {op} succeeds", who.name()),
            Event::Call { who, op, failure: Some(NoValue::Failed(reported)) } => {
                format!("{}: {op} fails: {}", who.name(), reported.error)
            }
            Event::Call { who, op, failure: Some(other) } => format!("{}: {op}: {other:?}", who.name()),
            Event::Sent(records) => format!("producer: send {}", counted(records.len(), "record")),
            Event::Flushed(receipts) => {
                let told = |one: &Receipt| match (&one.error, one.offset) {
                    (Some(error), _) => error.chars().take(60).collect(),
                    (None, offset) => format!("{}@{}", one.partition.unwrap_or(-1), offset.unwrap_or(-1)),
                };
                format!("producer: flush returns {}", listed(&mut receipts.iter().map(told)))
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
                let mut all = rebalances.chain(errors.iter().map(|one| one.error.clone())).chain(records);
                format!("{}: poll returns {}", who.name(), listed(&mut all))
            }
            Event::Stalled(what) => format!("the time is up: {what}"),
        }
    }
}
