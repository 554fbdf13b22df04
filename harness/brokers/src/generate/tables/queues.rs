//! Everything that can happen to the records that a member of a share group has acquired (KIP-932).

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::configs::GROUP;
use super::requests::groups::Protocol::Share;
use super::requests::{groups::*, logs::*, transactions::*};
use super::step::Step;

const QUEUES: Table = Table {
    name: "queues",
    harm: Some("A record is never processed, or is processed again after it was acknowledged."),
    cite: &["KIP-932"],
};

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const OF_PARTITION: &str = "Responses[0].Partitions[0].ErrorCode";
const ACQUIRED: &str = "Responses[].Partitions[].AcquiredRecords[]";

/// Opens a session, until the member acquires records from this offset on, for the nth time.
fn acquires(member: &str, first: i64, delivery: i32) -> Step {
    share_fetch(member, 0)
        .shows("Responses[0].Partitions[0].AcquiredRecords[0].FirstOffset", first)
        .shows("Responses[0].Partitions[0].AcquiredRecords[0].DeliveryCount", delivery)
        .within_ms(ASSIGNMENT_MS)
}

fn acquires_nothing(member: &str) -> Step {
    share_fetch(member, 0).lacks(&format!("{ACQUIRED}.FirstOffset"))
}

fn acknowledges(epoch: i32, ranges: &[Json]) -> Step {
    acknowledge(FIRST, epoch, ranges).shows(OF_PARTITION, 0)
}

/// Starts a cell with two members. Its group has these configs, and its log these writes.
fn cell(about: &Step, name: &str, requires: &str, configs: &[(&str, &str)], log: Vec<Step>) -> Cell {
    let configure = configs.iter().flat_map(|(key, value)| [GROUP.set(key, value), GROUP.has(key, value)]);
    QUEUES
        .cell(about, name, requires)
        .after([Share.is_on()])
        .after(configure)
        .after(log)
        .after([Share.join_for(FIRST, &[0]), Share.join_for(SECOND, &[0])])
        .finally([Share.leave(FIRST), Share.leave(SECOND), delete_group()])
        .finally(configs.iter().map(|(key, _)| GROUP.delete(key)))
}

const FROM_START: (&str, &str) = ("share.auto.offset.reset", "earliest");

fn three_records() -> Vec<Step> {
    vec![produce(0, batch(&["a", "b", "c"]))]
}

pub(super) fn cells() -> Vec<Cell> {
    [
        acknowledgements(),
        wrong_acknowledgements(),
        records_of_others(),
        two_batches(),
        ends_of_locks(),
        starts(),
        leader_hints(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

/// Each type of acknowledgement, for each part of a batch, by both APIs.
fn acknowledgements() -> Vec<Cell> {
    let requires = "Another member gets exactly the records that were released.";
    let mut cells = Vec::new();
    for (word, kind) in [("accept", ACCEPT), ("release", RELEASE), ("reject", REJECT), ("gap", GAP)] {
        let parts = [
            ("all", 0, acknowledgement(0, 2, &[kind])),
            ("the first", 0, acknowledgement(0, 0, &[kind])),
            ("the last", 2, acknowledgement(2, 2, &[kind])),
            ("one among accepted", 1, acknowledgement(0, 2, &[ACCEPT, kind, ACCEPT])),
        ];
        for (part, first, range) in parts {
            let in_fetch = share_fetch(FIRST, 1)
                .with("MaxRecords", 0)
                .with("MaxWaitMs", 0)
                .with("Topics/0/Partitions/0/AcknowledgementBatches", [range.clone()])
                .shows("Responses[0].Partitions[0].AcknowledgeErrorCode", 0);
            // A fetch could acquire again what it releases.
            for request in [acknowledges(1, &[range])].into_iter().chain((kind != RELEASE).then_some(in_fetch)) {
                let again = acknowledges(2, &[acknowledgement(first, first, &[RELEASE])]).whatever();
                let next = if kind == RELEASE {
                    vec![acquires(SECOND, first, 2)]
                } else {
                    vec![again, acquires_nothing(SECOND)]
                };
                let cell = cell(&request, &format!("{word} {part}"), requires, &[FROM_START], three_records());
                cells.push(cell.after([acquires(FIRST, 0, 1)]).then([request]).then(next));
            }
        }
    }
    cells
}

fn wrong_acknowledgements() -> Vec<Cell> {
    let accept = |first, last| acknowledgement(first, last, &[ACCEPT]);
    let invalid = |ranges: &[Json]| acknowledges(1, ranges).shows(OF_PARTITION, ErrorCode::INVALID_REQUEST.0);
    let wrong = [
        ("range backwards", invalid(&[accept(2, 0)])),
        ("ranges out of order", invalid(&[accept(2, 2), accept(0, 0)])),
        ("range without a type", invalid(&[acknowledgement(0, 2, &[])])),
        ("range with too few types", invalid(&[acknowledgement(0, 2, &[ACCEPT, ACCEPT])])),
        ("range past the end", invalid(&[accept(0, 0), accept(1, 9)])),
    ];
    let requires = "An acknowledgement that a broker refuses changes no record.";
    let cells = wrong.map(|(name, request)| {
        cell(&request, name, requires, &[FROM_START], three_records()).after([acquires(FIRST, 0, 1)]).then([
            request.should(),
            acknowledges(2, &[acknowledgement(0, 2, &[RELEASE])]),
            acquires(SECOND, 0, 2),
        ])
    });
    cells.into()
}

/// Each state in which a member does not hold a record, for a whole batch and for a part of one.
fn records_of_others() -> Vec<Cell> {
    let requires = "A broker refuses the acknowledgement of a record that the member does not hold.";
    let mut cells = Vec::new();
    for (part, first) in [("a batch", 0), ("a part", 1)] {
        let with = |kind, epoch| acknowledges(epoch, &[acknowledgement(first, 2, &[kind])]);
        let states =
            [("released", vec![with(RELEASE, 1)]), ("taken over", vec![with(RELEASE, 1), acquires(SECOND, first, 2)])];
        for (state, steps) in states {
            let late = with(ACCEPT, 2).code_at(OF_PARTITION).gets(ErrorCode::INVALID_RECORD_STATE).or_another_error();
            let cell =
                cell(&late, &format!("accept {part} that was {state}"), requires, &[FROM_START], three_records());
            cells.push(cell.after([acquires(FIRST, 0, 1)]).after(steps).then([late]));
        }
    }
    cells
}

/// Each state of an earlier batch, when all or a part of a later one is released.
fn two_batches() -> Vec<Cell> {
    let requires = "Another member gets the first released record, whatever the state of the batch before it.";
    let earlier = [
        ("held", None, None),
        ("partly accepted", Some(acknowledgement(1, 1, &[ACCEPT])), None),
        ("partly released", Some(acknowledgement(1, 1, &[RELEASE])), Some(1)),
    ];
    let mut cells = Vec::new();
    for (state, range, released) in earlier {
        for (part, first) in [("a batch", 3), ("a part", 4)] {
            let ranges = Vec::from_iter(range.clone().into_iter().chain([acknowledgement(first, 5, &[RELEASE])]));
            let more = share_fetch(FIRST, 1).with("MaxWaitMs", 3000).shows(&format!("{ACQUIRED}.FirstOffset"), [3]);
            let next = acquires(SECOND, released.unwrap_or(first), 2);
            let name = format!("release {part} behind a {state} batch");
            cells.push(
                cell(&next, &name, requires, &[FROM_START], three_records())
                    .should()
                    .after([acquires(FIRST, 0, 1), produce(0, batch(&["d", "e", "f"])), more, acknowledges(2, &ranges)])
                    .then([next]),
            );
        }
    }
    cells
}

/// Each way in which a lock ends, for a whole batch, after a part was accepted, and after the log's start has moved.
fn ends_of_locks() -> Vec<Cell> {
    const LOCK_MS: u64 = 15_000;
    let lock = LOCK_MS.to_string();
    let requires = "When a lock ends, another member gets the records that are neither acknowledged nor deleted.";
    let before = [
        ("a whole batch", vec![], 0),
        ("the rest of a batch", vec![acknowledges(1, &[acknowledgement(0, 0, &[ACCEPT])])], 1),
    ];
    let mut cells = Vec::new();
    for (part, steps, first) in before {
        let next = acquires(SECOND, first, 2);
        let start = |end: &str, configs: &[_]| {
            cell(&next, &format!("{end} for {part}"), requires, configs, three_records())
                .after([acquires(FIRST, 0, 1)])
                .after(steps.clone())
        };
        cells.push(
            start("session closes", &[FROM_START])
                .then([acknowledge(FIRST, -1, &[]).with("Topics", json!([])), next.clone()]),
        );
        let expires = start("lock expires", &[FROM_START, ("share.record.lock.duration.ms", &lock)]);
        // The wait ends before a lock of the default 30 seconds would.
        let later = next.clone().after_ms(LOCK_MS).within_ms(10_000);
        let is_removed = json!({ "ErrorCode": ErrorCode::UNKNOWN_MEMBER_ID.0 });
        cells.push(expires.then([acquires_nothing(SECOND), later.or(is_removed, "the silent member was removed")]));
    }
    let release = || acknowledges(1, &[acknowledgement(0, 2, &[RELEASE])]);
    for (name, start, delivery) in [("into", 1, 2), ("past", 3, 1)] {
        let next = acquires(SECOND, start, delivery);
        let moved = cell(&next, &format!("log start moves {name} a batch"), requires, &[FROM_START], three_records());
        cells.push(
            moved
                .after([acquires(FIRST, 0, 1), release(), produce(0, batch(&["d"])), delete_records(start)])
                .then([next]),
        );
    }
    let requires = "A record is delivered as often as share.delivery.count.limit says.";
    let configs = [FROM_START, ("share.delivery.count.limit", "2")];
    let limited =
        cell(&acquires_nothing(SECOND), "delivery limit", requires, &configs, vec![produce(0, batch(&["a"]))]);
    let deliveries =
        [1, 2].map(|delivery| [acquires(FIRST, 0, delivery), acknowledges(1, &[acknowledgement(0, 0, &[RELEASE])])]);
    cells.push(limited.then(deliveries.into_iter().flatten()).then([acquires_nothing(SECOND)]));
    cells
}

/// Each config that decides which record a group gets first.
fn starts() -> Vec<Cell> {
    let own = Producer::own();
    let aborted = vec![
        start(),
        own.add_partition(),
        own.write(0, "a"),
        own.abort(),
        ends_at(0, 2).soon(),
        produce(0, batch(&["b"])),
    ];
    let requires = "A share group gets aborted records exactly if its share.isolation.level is read_uncommitted.";
    let isolated = |level, first: Json| {
        let request = acquires(FIRST, 0, 1).shows("Responses[0].Partitions[0].AcquiredRecords[0].FirstOffset", first);
        cell(&request, level, requires, &[FROM_START, ("share.isolation.level", level)], aborted.clone())
            .then([request])
    };
    let requires = "A new share group starts where its share.auto.offset.reset says.";
    let reset = |name, value, first| {
        let request = acquires(FIRST, first, 1);
        let ancient = produce(0, json!({ "Records": [{ "Value": "a", "Timestamp": 1 }] }));
        cell(&request, name, requires, &[(FROM_START.0, value)], [vec![ancient], three_records()].concat())
            .then([request])
    };
    // This fetch is not repeated, because a second one would hide what the first has acquired.
    let nothing = acquires_nothing(FIRST).with("MaxWaitMs", 2000);
    let at_end = cell(&nothing, "start at the end", requires, &[(FROM_START.0, "latest")], three_records());
    // The marker has offset 1. A broker may hand it out, and the client then reports a gap.
    vec![
        isolated("read_uncommitted", json!(0)),
        isolated("read_committed", json!({ "one_of": [1, 2] })),
        reset("start by duration", "by_duration:P15000D", 1),
        at_end.should().then([nothing]),
    ]
}

/// Each response that can send a member to another node.
fn leader_hints() -> Vec<Cell> {
    let requires = "A broker lists the endpoints of leaders only with an error that calls for another leader.";
    let accepted = [acknowledgement(0, 2, &[ACCEPT])];
    let in_fetch = share_fetch(FIRST, 1).with("Topics/0/Partitions/0/AcknowledgementBatches", accepted.to_vec());
    let cells = [acknowledges(1, &accepted), in_fetch].map(|request| {
        cell(&request, "no endpoints without an error", requires, &[FROM_START], three_records())
            .should()
            .after([acquires(FIRST, 0, 1)])
            .then([request.lacks("NodeEndpoints[].NodeId")])
    });
    cells.into()
}
