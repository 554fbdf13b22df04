//! The lines of `history.jsonl`. See docs/formats.md.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use base::private;
use base::rows::{Peer, Run};

/// Microseconds since the start. No two events have the same time, so it also identifies an operation.
pub type Time = u64;
/// The number of a record. Each is sent once.
pub type Value = u64;
/// An index into [`Head::partitions`].
pub type Place = u16;
/// An index into [`Head::processes`].
pub type Process = u16;

pub const SECOND: Time = 1_000_000;

/// A kind of work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Part {
    /// Idempotent producers
    Produce,
    /// Transactions that commit and abort
    Transactions,
    /// Read-process-write, with offsets in transactions
    Copy,
    /// A group that rebalances, commits, and reads its commits back
    Groups,
    /// An idempotent producer with up to five requests in flight. A real client does not take this work
    Pipeline,
    /// A group in the protocol of KIP-848
    ConsumerGroups,
    /// A group whose members change between both protocols
    MixedGroups,
    /// A share group that accepts and releases records
    ShareGroups,
}

impl Part {
    /// The parts that no adapter of a real client can do.
    pub const OF_OWN_CLIENTS: [Part; 4] = [Part::Pipeline, Part::ConsumerGroups, Part::MixedGroups, Part::ShareGroups];

    pub fn all() -> impl Iterator<Item = Part> {
        <Part as clap::ValueEnum>::value_variants().iter().copied()
    }
}

/// The first line.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Head {
    pub format: u64,
    pub run: Run,
    pub peer: Peer,
    /// The arguments of `stress` that repeat the run.
    pub repeat: Vec<String>,
    pub partitions: Vec<String>,
    pub processes: Vec<String>,
    /// The parts that did not run, each with the reason.
    pub left_out: BTreeMap<Part, String>,
    /// A setting with which Kafka may lose records, such as `acks 1`.
    pub weakened_by: Option<String>,
    /// Whether a real client retries without idempotence, so that it may repeat and reorder records.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_repeat: bool,
    /// How long writes may fail without a fault.
    pub patience_seconds: u64,
}

impl Head {
    /// The line as the file has it: with stand-ins for what belongs to the user.
    pub(super) fn shared(mut self) -> Head {
        self.repeat.iter_mut().for_each(|option| *option = private::arguments::option(option));
        self.left_out.values_mut().for_each(|why| *why = private::text(why));
        Head { run: self.run.shared(), peer: self.peer.shared(), ..self }
    }

    /// The first line of a run that ended in its setup.
    pub fn without_work(run: Run, peer: Peer, repeat: Vec<String>) -> Head {
        let (partitions, left_out, weakened_by, may_repeat, patience_seconds) = Default::default();
        let (format, processes) = (base::format::CURRENT, vec!["suite".to_owned()]);
        Head { format, run, peer, repeat, partitions, processes, left_out, weakened_by, may_repeat, patience_seconds }
    }
}

/// Every other line.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Event {
    pub at: Time,
    pub process: Process,
    /// The node that answered, or that a fault strikes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<i32>,
    pub op: Op,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    Ok,
    /// It certainly had no effect.
    Failed,
    /// It may take effect at any time, or never.
    #[default]
    Unknown,
}

/// Consecutive values at consecutive offsets of one batch: the first offset, the first value, their number, the leader
/// epoch, and the header of the batch in hex.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Span(pub i64, pub Value, pub u32, pub i32, pub String);

/// What is wrong with a record or a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Defect {
    /// The record has no value of ours.
    Foreign,
    /// The record has the number of one of ours, but other bytes.
    Changed,
    /// A client returned a transaction's marker as a record.
    Marker,
    /// A client returned an empty key as null, and the rest as it was sent.
    NullKey,
    /// The batch is malformed, or its checksum is wrong.
    Unreadable,
}

/// What an error says about the broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TroubleKind {
    /// Its response does not decode, or has the wrong correlation id.
    Breach,
    /// The connection ended in the middle of its response.
    Cut,
    /// Nothing: the suite could not reach an external broker, not log in, or not get a whole response in time. Or a
    /// response is larger than the suite reads.
    Unreachable,
    /// Its response breaks a `must` of the invariants.
    WrongAnswer,
    /// Its response breaks a `should` of the invariants.
    OddAnswer,
}

/// How a broker was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Loss {
    Crash,
    Hang,
}

/// An operation. Those that change something are written before they are sent, and end with `Done`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Op {
    /// A batch of the next `count` values.
    Send {
        partition: Place,
        first: Value,
        count: u32,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        transaction: Option<Time>,
        /// For a copy: the values that it stands for, each as the first and their number.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        copies: Vec<(Value, u32)>,
    },
    /// A transaction begins. Its time identifies it.
    Begin,
    Commit {
        transaction: Time,
    },
    Abort {
        transaction: Time,
    },
    /// A commit of a group's offset. `group` says whose it is.
    SetOffset {
        group: Part,
        partition: Place,
        offset: i64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        transaction: Option<Time>,
    },
    /// The network sends an earlier EndTxn of `process` again, in a version without an epoch for each transaction.
    Replay {
        process: Process,
        version: i16,
        commits: bool,
    },
    /// The end of the operation that began at `of`.
    Done {
        of: Time,
        phase: Phase,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        offset: Option<i64>,
        #[serde(default, skip_serializing_if = "String::is_empty")]
        error: String,
        /// The header of a batch, or a whole request, in hex.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        bytes: String,
    },
    /// A fetch of committed records moved a consumer from the offset `from` to `next`.
    Read {
        partition: Place,
        from: i64,
        next: i64,
        /// Whether the consumer chose `from`, and did not get there by its last read.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        seek: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        transaction: Option<Time>,
        spans: Vec<Span>,
    },
    /// The first defect in a fetch, and the number of records that have one.
    Defect {
        partition: Place,
        offset: i64,
        defect: Defect,
        count: u32,
        what: String,
        bytes: String,
    },
    /// A group's offset, or -1. The node had certainly seen the commit at `since`, and all that had ended by then.
    GotOffset {
        group: Part,
        partition: Place,
        offset: i64,
        since: Time,
    },
    /// All partitions that a member now owns. It notes a gain after it was told, and a loss before it tells.
    Owns {
        partitions: Vec<Place>,
    },
    /// A fetch of the share group, which began after `since`, delivered the records from each first to each last offset.
    /// Without `offsets`, its outcome is unknown.
    Acquired {
        partition: Place,
        since: Time,
        offsets: Option<Vec<(i64, i64)>>,
    },
    /// The broker has confirmed that the member accepts all that it acquired at `of`.
    Accepted {
        of: Time,
    },
    /// A real client has reported a commit, and the suite then found `offset`, or -1, at the coordinator. Its member had
    /// got up to `returned`, and its whole group up to `reached`.
    ReadBack {
        partition: Place,
        offset: i64,
        returned: i64,
        reached: i64,
    },
    /// After the last fault, a real client's consumer has polled for the records that the suite could read. These are the
    /// offsets of those that it did not return in time.
    Awaited {
        missing: Vec<(Place, i64)>,
    },
    /// A fault begins.
    Fault {
        what: String,
    },
    /// The fault that began at `of` is over.
    Healed {
        of: Time,
    },
    /// An error. Without a `kind`, no checker looks at it.
    Trouble {
        part: Part,
        what: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        kind: Option<TroubleKind>,
    },
    /// The broker no longer knows an idempotent producer, or its last batches.
    Forgotten {
        what: String,
    },
    /// A quota held back a request for longer than the suite waits.
    Throttled,
    /// The final read has ended. It reached the last record of each partition in `whole`.
    Finished {
        whole: Vec<Place>,
    },
    /// The broker has died or hangs, and no fault of the suite explains it. `open` has the times of the errors with which
    /// the requests ended that it never answered.
    Lost {
        how: Loss,
        what: String,
        open: Vec<Time>,
    },
    /// The run cannot go on.
    Stopped {
        why: String,
    },
}

impl Op {
    /// The operation as the file has it: with stand-ins for what belongs to the user.
    pub(super) fn shared(mut self) -> Op {
        let texts = match &mut self {
            Op::Done { error: what, bytes, .. } | Op::Defect { what, bytes, .. } => [Some(what), Some(bytes)],
            Op::Fault { what }
            | Op::Trouble { what, .. }
            | Op::Forgotten { what }
            | Op::Lost { what, .. }
            | Op::Stopped { why: what } => [Some(what), None],
            _ => [None, None],
        };
        texts.into_iter().flatten().filter(|text| !text.is_empty()).for_each(|text| *text = private::text(text));
        self
    }
}
