//! The steps of a session case.

use serde::{Deserialize, Serialize};

use crate::server::model::Change;
use base::peer::session::Feature;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Who {
    Producer,
    Consumer,
    /// A second member of the consumer's group.
    Second,
    Third,
}

impl Who {
    pub fn name(self) -> &'static str {
        match self {
            Who::Producer => "producer",
            Who::Consumer => "consumer",
            Who::Second => "second",
            Who::Third => "third",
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
    /// Sends and flushes rounds of records without a key or a partition, until one fails or a partitioner has chosen many times.
    SendAnywhere,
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
    /// Opens a member and subscribes it, unless it is open.
    Join(Who),
    /// Works under traffic until the faults so far are over and the group is whole, and then for so many milliseconds.
    Run(u64),
    /// Makes no call for so many milliseconds, in which the group must not rebalance.
    Busy(u64),
    /// From now on, each partition gets this much in a round.
    Volume(Traffic),
    /// Begins a transaction and sends its records, but does not end it.
    Begin,
    /// No further request gets a fault.
    Disarm,
    /// The suite appends more than one poll returns, and the consumer polls until it has begun with that in partition 0.
    Backlog,
}

/// The records that each partition gets in one round.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Traffic {
    pub records: usize,
    /// The least length of a value.
    pub bytes: usize,
}

impl Default for Traffic {
    fn default() -> Traffic {
        Traffic { records: 3, bytes: 0 }
    }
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
