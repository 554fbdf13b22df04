//! What follows an expired timer, or a write without a response. The client that it has struck may get any answer, and the
//! invariants judge whether that is honest. Then the broker has to serve ordinary work.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::{PATIENT_MS, groups::*, logs::*, transactions::*};
use super::step::Step;
use crate::case::configs::Need;

const AFTERMATHS: Table = Table {
    name: "after",
    harm: Some("One slow or dead client stops an application, or costs it records."),
    cite: &["guide:network"],
};

/// A time after which the shortest session has ended.
const SILENCE_MS: u64 = 8000;
/// A broker gets so long to notice that a connection is closed.
const MOMENT_MS: u64 = 200;
/// A coordinator looks for expired transactions only now and then.
const SWEEP_MS: u64 = 25_000;

/// `cause` leads to the incident, and `tries` are the next requests of its client.
fn after(incident: &str, cause: Vec<Step>, tries: Vec<Step>, work: Vec<Step>) -> Cell {
    let requires = format!("After {incident}, a broker answers the next requests honestly, and serves new work.");
    AFTERMATHS.cell(&work[0], incident, requires).after(cause).then(tries).then(work)
}

pub(super) fn cells() -> Vec<Cell> {
    [in_logs(), in_groups(), in_transactions()].concat()
}

fn reads(value: &str) -> Step {
    fetch(0).shows(DATA, json!({ "includes": [value] })).soon()
}

fn in_logs() -> Vec<Cell> {
    let work = || vec![produce(0, batch(&["new"])), reads("new")];
    let is_ready = || vec![ends_at(0, 0).soon()];
    let started = || [is_ready(), vec![start().with("TransactionalId", ()).soon()]].concat();
    let write = |sequence| produce(0, Producer::own().batch(sequence, &[&sequence.to_string()]));
    let retries = |first: Step| {
        let again = write(0).gets_one_of(&[ErrorCode::NONE, ErrorCode::DUPLICATE_SEQUENCE_NUMBER]).after_ms(MOMENT_MS);
        vec![first, again, write(1), fetch(0).shows(DATA, json!({ "in_order": ["0", "1"] })).soon()]
    };
    let unanswered = |partition| produce(partition, batch(&["a"])).with("Acks", 0).unanswered();
    let waits = fetch(0).with("MaxWaitMs", MOMENT_MS).lacks(DATA);
    let for_ever = fetch(0).with("MaxWaitMs", PATIENT_MS).hung_up();
    vec![
        after("a fetch that found nothing", is_ready(), vec![waits], work()),
        after("a fetch whose client hung up", is_ready(), vec![for_ever, ends_at(0, 0).after_ms(MOMENT_MS)], work()),
        after("a write with a short timeout", started(), retries(write(0).with("TimeoutMs", 1).whatever()), work()),
        after("a write whose client hung up", started(), retries(write(0).hung_up()), work()),
        after("a write with acks 0", is_ready(), vec![unanswered(0), reads("a")], work()),
        // Apache Kafka closes that connection.
        after(
            "a failed write with acks 0",
            is_ready(),
            vec![unanswered(9).on_another_connection(), ends_at(0, 0).after_ms(MOMENT_MS)],
            work(),
        ),
    ]
}

fn in_groups() -> Vec<Cell> {
    let short = |join: Step| join.with("SessionTimeoutMs", SESSION_MS);
    let work = |pause_ms| {
        let joins = join("").after_ms(pause_ms).keeps("$new", "MemberId").keeps("$later", "GenerationId");
        vec![joins, sync("$new", "$later"), from(commit(7), "$new", "$later"), has_offset(0, 7), leave("$new")]
    };
    let goes_on = |pause_ms| {
        let tries =
            [from(commit(3), "$me", "$turn").after_ms(pause_ms), fetch_offset(0), sync("$me", "$turn"), leave("$me")];
        Vec::from(tries.map(Step::whatever))
    };
    let brief = |join: Step| join.with("RebalanceTimeoutMs", 1000);
    let overtaken = vec![
        brief(join_as_me()),
        sync("$me", "$turn"),
        brief(join("")).keeps("$second", "MemberId").shows("Members[].MemberId", json!({ "all": { "not": "$me" } })),
        leave("$second"),
    ];
    let is_ready = || vec![join_as_me(), leave("$me"), commit(1).soon()];
    let cells = [
        after("an expired session", vec![short(join_as_me()), sync("$me", "$turn")], goes_on(SILENCE_MS), work(0))
            .finally([leave("$me")]),
        after("an expired rebalance timeout", overtaken, goes_on(0), work(0)).finally([leave("$me"), leave("$second")]),
        after("an unused member id", is_ready(), vec![short(join("")).at(4).whatever()], work(SILENCE_MS)),
        after("a join whose client hung up", is_ready(), vec![short(join("")).hung_up()], work(SILENCE_MS)),
        after("a commit whose client hung up", is_ready(), vec![commit(7).hung_up()], work(MOMENT_MS)),
    ];
    let with_needs = |cell: Cell| {
        cell.needs("group.min.session.timeout.ms", Need::AtMost(SESSION_MS as i64))
            .needs("connections.max.idle.ms", Need::AtLeast(2 * SILENCE_MS as i64))
            .finally([leave("$new")])
    };
    cells.map(with_needs).into()
}

fn in_transactions() -> Vec<Cell> {
    let (own, next) = (Producer::own(), Producer { id: "$successor".into(), epoch: "$next".into() });
    let committed = |value| reads(value).with("IsolationLevel", 1);
    let work = || {
        let starts = init().keeps("$successor", "ProducerId").keeps("$next", "ProducerEpoch").soon();
        vec![starts, next.add_partition().soon(), next.write(0, "new"), next.commit(), committed("new")]
    };
    let open = |starts: Step| vec![starts.soon(), own.add_partition().soon(), own.write(0, "a")];
    let has_ended = list_offset(0, LATEST).with("IsolationLevel", 1).shows(OFFSET, json!({ "at_least": 1 }));
    let expired = [open(start().with("TransactionTimeoutMs", 1000)), vec![has_ended.within_ms(SWEEP_MS)]].concat();
    let tries = [own.write(1, "b"), own.commit(), own.abort(), own.renew()].map(Step::whatever);
    let ends_again = vec![own.commit().hung_up(), own.commit().after_ms(MOMENT_MS).soon(), committed("a")];
    let cells = [
        after("an expired transaction", expired, tries.into(), work())
            .needs("transaction.abort.timed.out.transaction.cleanup.interval.ms", Need::AtMost(15_000)),
        after("a transaction whose client hung up", open(start()), ends_again, work()),
    ];
    cells.map(|cell| cell.finally([init()])).into()
}
