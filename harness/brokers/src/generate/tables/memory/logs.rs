//! What a partition remembers about its records.

use serde_json::json;

use super::event::{Event::*, Subject::Topic};
use super::state::*;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::step::Step;

const EPOCH_OF_BATCH: &str = "Responses[0].Partitions[0].Records[0].PartitionLeaderEpoch";
const EPOCH_OF_OFFSET: &str = "Topics[0].Partitions[0].LeaderEpoch";

pub fn states() -> Vec<State> {
    vec![records(), log_start(), epoch_of_a_batch(), epoch_of_an_offset()]
}

pub fn write(values: &[&str]) -> Step {
    produce(0, batch(values))
}

/// The log has exactly these records.
pub fn holds(values: &[&str]) -> Step {
    fetch(0).shows(DATA, json!({ "in_order": values })).soon()
}

fn records() -> State {
    let is_refused = fetch(0).with("MaxWaitMs", 0).whatever().lacks(DATA).soon().should();
    State::new("log", &[Topic], [write(&["a", "b"])])
        .harm("A consumer misses records, or reads those of a deleted topic.")
        .survives(&[Growth, Reconfiguration, NewLeader], [holds(&["a", "b"])])
        .ends_with(&[Recreation], [write(&["x"]).needed(), holds(&["x"])])
        .after(TopicDeletion, "A broker returns no records of a deleted topic.", [is_refused])
        .judged_by(RecordDeletion, "delete-records/everything")
        .judged_by(Failover, "produce/nodes-records-and-producers-survive-a-failover")
        .judged_by(Removal, "fetch/deleted-records")
        .judged_by(Expiry, "list-offsets/start-after-retention-by-time")
        .judged_by(Return, "fetch/compacted-topic")
}

fn log_start() -> State {
    State::new("log start", &[Topic], [write(&["a", "b"]), write(&["c"]), delete_records(2), starts_at(0, 2).soon()])
        .harm("A consumer reads deleted records again, or skips the first records of a new topic.")
        .survives(&[Growth, Reconfiguration, NewLeader], [starts_at(0, 2).soon()])
        .ends_with(&[Recreation], [write(&["x", "y", "z"]).needed(), starts_at(0, 0), holds(&["x", "y", "z"])])
        .judged_by(RecordDeletion, "delete-records/everything")
        .judged_by(Expiry, "list-offsets/start-after-retention-by-time")
        .judged_by(Return, "delete-records/below-the-start")
        .left_out(&[TopicDeletion], CANNOT_BE_SEEN)
        .left_out(&[Failover], NEEDS_A_RESTART)
        .left_out(&[Removal], CANNOT_HAPPEN)
}

/// A record that was written in the leader epoch `$old`.
fn epoch_state(name: &str) -> State {
    let has_epoch = fetch(0).shows(EPOCH_OF_BATCH, json!({ "at_least": 0 })).keeps("$old", EPOCH_OF_BATCH).soon();
    State::new(name, &[Topic], [write(&["a"]), has_epoch])
        .cite(&["KIP-320"])
        .left_out(&[TopicDeletion, RecordDeletion], CANNOT_BE_SEEN)
        .left_out(&[Failover], NEEDS_A_RESTART)
        .left_out(&[Removal, Expiry, Return], CANNOT_HAPPEN)
}

/// Writes to a new topic in the leader epoch `$new`.
fn write_in_new_epoch() -> [Step; 2] {
    const CURRENT: &str = "Topics[0].Partitions[0].LeaderEpoch";
    let has_epoch = metadata("$topic").shows(CURRENT, json!({ "at_least": 0 })).keeps("$new", CURRENT).soon();
    [write(&["x"]).needed(), has_epoch.needed()]
}

fn epoch_of_a_batch() -> State {
    let has = |epoch: &str| fetch(0).shows(EPOCH_OF_BATCH, epoch).soon();
    epoch_state("leader epoch of a batch")
        .harm("A consumer misses a truncation of the log, or falsely detects one.")
        .survives(&[Growth, Reconfiguration, NewLeader], [has("$old"), write(&["b"]).needed(), has("$old")])
        .ends_with(&[Recreation], [&write_in_new_epoch()[..], &[has("$new")]].concat())
}

fn epoch_of_an_offset() -> State {
    // The start of the log, and the first record since 1970.
    let has = |epoch: &str| [EARLIEST, 0].map(|time| list_offset(0, time).shows(EPOCH_OF_OFFSET, epoch).soon());
    let mut state = epoch_state("leader epoch of an offset");
    state.set.push(list_offset(0, EARLIEST).shows(EPOCH_OF_OFFSET, json!({ "at_least": 0 })));
    state
        .survives(
            &[Growth, Reconfiguration, NewLeader],
            [&has("$old")[..], &[write(&["b"]).needed()], &has("$old")].concat(),
        )
        .ends_with(&[Recreation], [write_in_new_epoch(), has("$new")].concat())
}
