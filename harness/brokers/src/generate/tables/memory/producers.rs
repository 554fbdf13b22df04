//! What a partition and a coordinator remember about a producer.

use codec::ErrorCode;
use serde_json::json;

use super::event::{Event::*, Subject};
use super::logs::{holds, write};
use super::state::*;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::requests::transactions::*;
use crate::generate::tables::step::Step;

const IN_A_LOG: &[Subject] = &[Subject::Topic];
const IN_A_TRANSACTION: &[Subject] = &[Subject::Topic, Subject::Producer];
const ABORTED: &str = "Responses[0].Partitions[0].AbortedTransactions[].ProducerId";
const DUPLICATE: ErrorCode = ErrorCode::DUPLICATE_SEQUENCE_NUMBER;

pub fn states() -> Vec<State> {
    vec![sequence(), epoch_in_a_log(), open_transaction(), aborted_transaction(), transactional_id()]
}

pub fn idempotent() -> Step {
    start().with("TransactionalId", ())
}

/// The write stores nothing.
fn has_no_effect(write: Step) -> Vec<Step> {
    let end = || list_offset(0, LATEST);
    vec![end().keeps("$end", OFFSET).needed(), write, end().shows(OFFSET, "$end")]
}

/// A producer takes both codes for success.
fn is_acknowledged(write: Step) -> Step {
    write.gets_one_of(&[ErrorCode::NONE, DUPLICATE])
}

/// The first batch of a new topic is stored. A refusal loses nothing, because the producer learns of it.
fn is_stored(producer: &Producer) -> Vec<Step> {
    let first = || produce(0, producer.batch(0, &["x", "y"]));
    vec![first().gets_not(DUPLICATE), is_acknowledged(first()).should(), holds(&["x", "y"])]
}

fn sequence() -> State {
    let own = Producer::own();
    let last = || produce(0, own.batch(2, &["c"]));
    let goes_on = || produce(0, own.batch(3, &["d"])).should();
    let kept = || [has_no_effect(is_acknowledged(last())), vec![goes_on()]].concat();
    let starts_at_0 = init().with("TransactionalId", ()).shows("ProducerEpoch", 0).needed();
    let in_next_epoch = produce(0, Producer::in_epoch(1).batch(0, &["x", "y"]));
    State::new("sequence", IN_A_LOG, [idempotent(), produce(0, own.batch(0, &["a", "b"])), last()])
        .harm("A broker stores a retry twice, or acknowledges new records as a retry and loses them.")
        .cite(&["KIP-98"])
        .survives(&[Growth, Reconfiguration, NewLeader], kept())
        .ends_with(&[Recreation], is_stored(&own))
        // Before KIP-360, a partition forgot a producer with its last record.
        .after(
            RecordDeletion,
            "A broker keeps the sequence of a producer whose records are deleted.",
            Vec::from_iter(kept().into_iter().map(Step::should)),
        )
        .returns(
            "in the next epoch",
            "A batch of a new epoch is no retry of an old batch with the same sequence.",
            [starts_at_0, in_next_epoch.should(), holds(&["a", "b", "c", "x", "y"])],
        )
        .judged_by(Failover, "produce/nodes-records-and-producers-survive-a-failover")
        .left_out(&[TopicDeletion], CANNOT_BE_SEEN)
        .left_out(&[Expiry], TAKES_TOO_LONG)
        .left_out(&[Removal], CANNOT_HAPPEN)
}

fn epoch_in_a_log() -> State {
    let in_epoch = |epoch: i16| produce(0, Producer::in_epoch(epoch).batch(0, &["a"]));
    let is_fenced = |epoch| has_no_effect(in_epoch(epoch).gets_not(ErrorCode::NONE));
    State::new("producer epoch", IN_A_LOG, [idempotent(), in_epoch(1)])
        .harm("A late write of an earlier epoch is stored, which repeats or reorders records.")
        .cite(&["KIP-98"])
        .survives(&[Growth, Reconfiguration, NewLeader], is_fenced(0))
        .ends_with(&[Recreation], is_stored(&Producer::in_epoch(0)))
        .after(
            RecordDeletion,
            "A broker keeps the epoch of a producer whose records are deleted.",
            Vec::from_iter(is_fenced(0).into_iter().map(Step::should)),
        )
        .returns(
            "at its last value",
            "After the last epoch that a producer can get, epoch 0 is old and not the next one.",
            [vec![in_epoch(i16::MAX - 1).needed()], is_fenced(0)].concat(),
        )
        .left_out(&[TopicDeletion], CANNOT_BE_SEEN)
        .left_out(&[Failover], LIKE_ANOTHER)
        .left_out(&[Expiry], TAKES_TOO_LONG)
        .left_out(&[Removal], CANNOT_HAPPEN)
}

fn read_committed(values: &[&str]) -> Step {
    holds(values).with("IsolationLevel", 1)
}

fn open_transaction() -> State {
    let own = Producer::own();
    let is_hidden = fetch(0).with("IsolationLevel", 1).with("MaxWaitMs", 0).lacks(DATA);
    State::new("open transaction", IN_A_TRANSACTION, [start(), own.add_partition(), own.write(0, "a")])
        .harm("A consumer of committed records reads an open transaction, or waits behind one for ever.")
        .cite(&["KIP-98"])
        .survives(&[Growth, Reconfiguration, NewLeader], [is_hidden, own.commit().should(), read_committed(&["a"])])
        .ends_with(&[Recreation], [write(&["x"]).needed(), read_committed(&["x"])])
        .meets_in_form(
            Recreation,
            "across recreation",
            "A transaction that goes on in a new topic of the same name gets its marker there.",
            [own.write(0, "x").needed(), own.commit().needed(), read_committed(&["x"]).soon()],
        )
        .after(
            TopicDeletion,
            "A producer can abort a transaction whose topic is deleted, and start again.",
            [own.abort().should(), init().soon().should()],
        )
        .judged_by(RecordDeletion, "list-offsets/stable-end-after-deletion")
        .judged_by(ProducerRestart, "init-producer-id/open-transaction-is-aborted")
        .judged_by(Failover, "end-txn/nodes-open-transaction-survives-a-failover")
        .judged_by(Removal, "end-txn/aborted-records-are-marked")
        .judged_by(Expiry, "init-producer-id/transaction-times-out")
        .judged_by(Return, "add-partitions-to-txn/states-ongoing-transaction-of-version-1")
        .finally([init()])
}

fn aborted_transaction() -> State {
    let (own, next) = (Producer::own(), Producer::in_epoch("$next"));
    let has_ended = fetch("$behind").with("IsolationLevel", 1).shows(DATA, ["b"]).soon();
    let is_left_out = json!({ "Responses[0].Partitions[0].ErrorCode": 0, DATA: { "all": { "not": "a" } } });
    let is_aborted = fetch(0)
        .with("IsolationLevel", 1)
        .shows(ABORTED, json!({ "includes": ["$producer"] }))
        .or(is_left_out, "the broker leaves out aborted records");
    let commits_anew =
        [init().keeps("$next", "ProducerEpoch").soon(), next.add_partition(), next.write(0, "x"), next.commit()];
    let set = [
        start(),
        own.add_partition(),
        own.write(0, "a"),
        own.abort(),
        write(&["b"]).keeps("$behind", BASE_OFFSET),
        has_ended,
    ];
    State::new("aborted transaction", IN_A_TRANSACTION, set)
        .harm("A consumer of committed records reads an aborted transaction, or drops a committed one.")
        .cite(&["KIP-98"])
        .survives(&[Growth, Reconfiguration, NewLeader, ProducerRestart], [is_aborted])
        .ends_with(
            &[Recreation],
            [&commits_anew.map(Step::needed)[..], &[read_committed(&["x"]).lacks(ABORTED)]].concat(),
        )
        .judged_by(Return, "end-txn/states-aborted-transaction-of-version-1-commit")
        .left_out(&[TopicDeletion, RecordDeletion], CANNOT_BE_SEEN)
        .left_out(&[Failover], NEEDS_A_RESTART)
        .left_out(&[Removal, Expiry], CANNOT_HAPPEN)
        .finally([init()])
}

/// The producer has asked for its next epoch, `$next` (KIP-360).
fn transactional_id() -> State {
    let (own, next) = (Producer::own(), Producer::in_epoch("$next"));
    let is_fenced = || own.add_partition().gets_not(ErrorCode::NONE);
    let repeats = own.renew().shows("ProducerId", "$producer").shows("ProducerEpoch", "$next");
    let has_timeout = describe_transaction().shows("TransactionStates[0].TransactionTimeoutMs", 30_000);
    let bumps = own.renew().shows("ProducerEpoch", json!({ "not": "$epoch" })).keeps("$next", "ProducerEpoch");
    State::new("epoch bump", &[Subject::Producer], [start(), bumps])
        .harm("A producer that was replaced goes on writing transactions.")
        .cite(&["KIP-98", "InitProducerIdRequest.ProducerEpoch"])
        .survives(&[Failover], [is_fenced(), next.add_group().should(), next.abort().should()])
        .after(
            ProducerRestart,
            "A producer that was replaced cannot come back by repeating its last epoch bump.",
            [own.renew().gets_not(ErrorCode::NONE)],
        )
        .returns(
            "repeated",
            "A producer that repeats its epoch bump gets the same epoch, and can use only that.",
            [repeats.should(), is_fenced(), next.add_partition().should()],
        )
        .returns(
            "with another timeout",
            "A transactional id has the timeout of its last InitProducerId.",
            [next.renew().with("TransactionTimeoutMs", 30_000).needed(), has_timeout.should()],
        )
        .left_out(&[Expiry], TAKES_TOO_LONG)
        .left_out(&[Removal], CANNOT_HAPPEN)
        .finally([init()])
}
