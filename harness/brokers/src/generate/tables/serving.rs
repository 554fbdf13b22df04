//! Who is served, and when: no error waits for records, and every partition gets a turn.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::groups::{FIRST, Protocol::Share, SECOND, share_fetch};
use super::requests::{PATIENT_MS, logs::*};
use super::step::{Step, variable};

const WAITS: Table = Table { name: "no wait", harm: None, cite: &["FetchRequest.MaxWaitMs"] };
const SHARE_WAITS: Table = Table { cite: &["ShareFetchRequest.MaxWaitMs"], ..WAITS };
const TURNS: Table = Table {
    name: "turns",
    harm: Some("A consumer never gets the records of one partition while another has a backlog."),
    cite: &["KIP-74", "KIP-227", "redpanda-data/redpanda#2949"],
};

pub(super) fn cells() -> Vec<Cell> {
    let turns = [2, 3].into_iter().flat_map(|count| [in_session(count), without_session(count)]);
    errors().into_iter().chain(errors_of_queues()).chain(turns).collect()
}

/// Each error of a partition that one node can show: alone, in a new session, and beside a partition that would wait.
fn errors() -> Vec<Cell> {
    let mut ahead = position(0, 2);
    ahead["CurrentLeaderEpoch"] = 99.into();
    let of_log = [
        ("an offset before the start", position(0, 0), ErrorCode::OFFSET_OUT_OF_RANGE),
        ("an offset past the end", position(0, 9), ErrorCode::OFFSET_OUT_OF_RANGE),
        ("an unknown leader epoch", ahead, ErrorCode::UNKNOWN_LEADER_EPOCH),
    ];
    let patient = || fetch(2).with("MaxWaitMs", PATIENT_MS);
    let mut requests = Vec::new();
    for (error, wrong, code) in of_log {
        let beside = patient().with("Topics/0/Partitions", [position(1, 0), wrong.clone()]);
        let beside = beside.code_at("Responses[].Partitions[PartitionIndex=0].ErrorCode").gets(code);
        let alone = patient().with("Topics/0/Partitions", [wrong]).gets(code);
        requests.push((error, vec![alone.clone(), alone.with("SessionEpoch", 0), beside]));
    }
    // Beside a partition that exists, Apache Kafka lets these wait.
    let unknown = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let of_metadata = [
        ("an unknown partition", patient().with("Topics/0/Partitions/0/Partition", 9).gets(unknown)),
        ("an unknown topic", patient().with("Topics/0/Topic", MISSING).gets(unknown)),
        (
            "an unknown topic id",
            patient().at(13).with("Topics/0/TopicId", MISSING_ID).gets(ErrorCode::UNKNOWN_TOPIC_ID),
        ),
        ("a user without rights", patient().by_guest().gets(ErrorCode::TOPIC_AUTHORIZATION_FAILED)),
    ];
    requests.extend(of_metadata.map(|(error, alone)| (error, vec![alone.clone(), alone.with("SessionEpoch", 0)])));
    let in_session =
        |epoch: i32| patient().with("SessionId", "$session").with("SessionEpoch", epoch).code_at("ErrorCode");
    let opens = opens_session(fetch(1));
    let closes = in_session(-1).with("MaxWaitMs", 0);
    requests.extend([
        (
            "a wrong session epoch",
            vec![opens.clone(), in_session(9).gets(ErrorCode::INVALID_FETCH_SESSION_EPOCH), closes.clone()],
        ),
        ("a closed session", vec![opens, closes, in_session(1).gets(ErrorCode::FETCH_SESSION_ID_NOT_FOUND)]),
    ]);
    let cell = |(error, steps): (&str, Vec<Step>)| {
        WAITS
            .cell(
                &steps[0],
                &format!("for {error}"),
                format!("A broker reports {error} at once, however long the fetch may wait."),
            )
            .after(grow_to(2))
            .after([produce(0, batch(&["a", "b"])), delete_records(1)])
            .then(steps)
    };
    requests.into_iter().map(cell).collect()
}

/// The same for a member of a share group.
fn errors_of_queues() -> [Cell; 5] {
    let patient = |member, epoch| share_fetch(member, epoch).with("MaxWaitMs", PATIENT_MS);
    let of_partition = || patient(SECOND, 0).code_at("Responses[0].Partitions[0].ErrorCode");
    let errors = [
        ("an unknown session", patient(SECOND, 1).gets(ErrorCode::SHARE_SESSION_NOT_FOUND)),
        ("a wrong session epoch", patient(FIRST, 9).gets(ErrorCode::INVALID_SHARE_SESSION_EPOCH)),
        ("an unknown topic id", of_partition().with("Topics/0/TopicId", MISSING_ID).whatever()),
        (
            "an unknown partition",
            of_partition().with("Topics/0/Partitions/0/PartitionIndex", 9).gets_not(ErrorCode::NONE),
        ),
        ("a user without rights", patient(SECOND, 0).by_guest().gets(ErrorCode::GROUP_AUTHORIZATION_FAILED)),
    ];
    errors.map(|(error, fetch)| {
        SHARE_WAITS
            .cell(&fetch, &format!("for {error}"), format!("A broker does not let a share fetch wait for {error}."))
            .after([Share.is_on(), Share.join_for(FIRST, &[0]), share_fetch(FIRST, 0)])
            .then([fetch])
            .finally([Share.leave(FIRST)])
    })
}

/// A broker may decline to open a session.
fn opens_session(fetch: Step) -> Step {
    fetch.with("SessionEpoch", 0).shows("SessionId", json!({ "not": 0 })).keeps("$session", "SessionId").needed()
}

/// A fetch of these partitions, whose response has room for one batch.
fn narrow(partitions: impl Iterator<Item = i32>) -> Step {
    let positions: Json = partitions.map(|partition| position(partition, 0)).collect();
    fetch(0).with("Topics/0/Partitions", positions).with("MaxBytes", 1).code_at("ErrorCode")
}

/// The partition of each record in a response. The cells put it into the timestamp, because a later request needs a number.
const SERVED: &str = "Responses[].Partitions[].Records[].Records[].Timestamp";

fn write_to_each(count: i32) -> impl Iterator<Item = Step> {
    (0..count).map(|partition| produce(partition, json!({ "Records": [{ "Value": "a", "Timestamp": partition }] })))
}

/// Starts a cell in which each partition has one batch.
fn turns(name: &str, count: i32, requires: &str) -> Cell {
    TURNS
        .cell(&fetch(0), &format!("of {count} partitions {name}"), requires)
        .after(grow_to(count))
        .after(write_to_each(count))
}

/// Like a consumer, each fetch names only the partition whose position has moved.
fn in_session(count: i32) -> Cell {
    let mut last = variable("served", 0);
    // It expects one record: a broker that ignores the limit starves nobody.
    let opens = opens_session(narrow(0..count)).shows(SERVED, json!({ "at_least": 0 })).keeps(&last, SERVED);
    let mut cell =
        turns("in a session", count, "In a fetch session with room for one batch, the partitions take turns.")
            .then([opens])
            .after((0..count).flat_map(|_| write_to_each(count)));
    let next = |epoch: i32| narrow(0..1).with("SessionId", "$session").with("SessionEpoch", epoch);
    // Apache Kafka does not count the first response as a turn.
    let mut served = vec![json!(-1)];
    for epoch in 1..=count {
        let moved =
            next(epoch).with("Topics/0/Partitions/0/Partition", last).with("Topics/0/Partitions/0/FetchOffset", epoch);
        last = variable("served", served.len());
        cell = cell.then([moved.shows(SERVED, json!({ "all": { "not": { "one_of": served } } })).keeps(&last, SERVED)]);
        served.push(json!(last));
    }
    cell.then([next(-1).whatever()])
}

/// Without a session, the client gives the turns.
fn without_session(count: i32) -> Cell {
    let led_by = |first: i32| narrow((first..count).chain(0..first)).shows(SERVED, json!({ "includes": [first] }));
    turns("without a session", count, "A fetch with room for one batch serves the partition that it names first.")
        .then((0..count).map(led_by))
}
