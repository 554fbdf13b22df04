//! Each everyday request very often, and then the state that it has left.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::Consumer;
use super::requests::{groups::*, logs::*, transactions::*};
use super::step::Step;
use crate::case::configs::Need;

const SOAKS: Table = Table {
    name: "soak",
    harm: Some("An application fails or loses records after it has run for some hours."),
    cite: &["guide:network"],
};

/// More than a counter of 16 bits holds.
const TIMES: u32 = 70_000;
/// Outlasts the time of a soak.
const SESSION_MS: i64 = 45_000;

fn soak(name: &str, setup: Vec<Step>, request: Step, state: Vec<Step>) -> Cell {
    let requires =
        format!("A broker serves the same {} request for the {TIMES}th time as it does at first.", request.api);
    SOAKS.cell(&request, name, requires).after(setup).then([request.times(TIMES)]).then(state)
}

pub(super) fn cells() -> Vec<Cell> {
    let written = || vec![produce(0, batch(&["a"])), ends_at(0, 1).soon()];
    let goes_on = || vec![produce(0, batch(&["b"])), fetch(1).shows(DATA, ["b"]).soon()];
    let stable = || vec![join_as_me().with("SessionTimeoutMs", SESSION_MS), sync("$me", "$turn")];
    let lists = metadata("$topic").shows("Topics[0].Partitions[].PartitionIndex", [0]);
    // A broker may ask a member to join again at any time.
    let beats = heartbeat("$me", "$turn").gets_one_of(&[ErrorCode::NONE, ErrorCode::REBALANCE_IN_PROGRESS]);
    let joins = Consumer.join_for(FIRST, &[0]).keeps("$turn", "MemberEpoch");
    // A broker may give a member a new epoch at any time, and a step cannot follow that.
    let is_fenced = json!({ "ErrorCode": ErrorCode::FENCED_MEMBER_EPOCH.0 });
    let stays = Consumer.heartbeat(FIRST, "$turn").or(is_fenced, "the member's epoch has changed meanwhile");
    vec![
        writes(),
        fetch_session(),
        // A single empty response costs a consumer nothing.
        soak("reads", written(), fetch(0).shows(DATA, ["a"]).soon(), goes_on()),
        soak("lookups", written(), lists, goes_on()),
        soak("lookups", written(), ends_at(0, 1), goes_on()),
        soak("commits", vec![commit(0).soon()], commit(0).with(COMMITTED, "$round"), vec![has_last_commit()]),
        soak("lookups", vec![commit(7).soon(), has_offset(0, 7)], has_offset(0, 7).within_ms(0), recommit()),
        soak("heartbeats", stable(), beats, vec![leave("$me")]).finally([leave("$me")]),
        soak("heartbeats", vec![Consumer.is_on(), joins], stays, vec![Consumer.join_for(FIRST, &[0])])
            .finally([Consumer.leave(FIRST), delete_group()]),
    ]
}

const COMMITTED: &str = "Topics/0/Partitions/0/CommittedOffset";

fn has_last_commit() -> Step {
    has_offset(0, 0).shows("Topics[0].Partitions[0].CommittedOffset", "$round")
}

fn recommit() -> Vec<Step> {
    vec![commit(8), has_offset(0, 8)]
}

/// The sequence number and the offset of each batch are its round.
fn writes() -> Cell {
    let first = Producer::own().batch(0, &["a"]);
    let mut later = first.clone();
    later["BaseSequence"] = "$round".into();
    let reads =
        |offset: serde_json::Value| fetch(offset).with("MaxBytes", 1).shows(DATA, json!({ "includes": ["a"] })).soon();
    let setup = vec![start().with("TransactionalId", ()).soon(), produce(0, first).shows(BASE_OFFSET, 0)];
    let write = produce(0, later).shows(BASE_OFFSET, "$round");
    soak("writes", setup, write, vec![reads("$round".into()), reads(0.into())])
}

/// The epoch of each fetch is its round.
fn fetch_session() -> Cell {
    let opens = fetch(0).with("MaxWaitMs", 0).with("SessionEpoch", 0);
    let opens = opens.shows("SessionId", json!({ "not": 0 })).keeps("$session", "SessionId");
    let next = fetch(0).with("MaxWaitMs", 0).with("SessionId", "$session").code_at("ErrorCode");
    let polls = next.clone().with("SessionEpoch", "$round").with("Topics", json!([]));
    let state = vec![produce(0, batch(&["a"])), fetch(0).shows(DATA, ["a"]).soon()];
    soak("session", vec![ends_at(0, 0).soon(), opens], or_evicted(polls), state)
        .needs("max.incremental.fetch.session.cache.slots", Need::AtLeast(1))
        .finally([next.with("SessionEpoch", -1)])
}
