//! What clients with default settings do all day, and a plain case never does. `lab/traffic/ordinary.txt` lists that.
//!
//! Each request has to succeed. `group_states/ordinary.rs` has the cells about the members of a group.

use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::{PATIENT_MS, groups::*, logs::*, transactions::*};
use super::step::{Step, send, variable};
use crate::case::configs::Need;

const ORDINARY: Table = Table {
    name: "ordinary",
    harm: Some("An application with default settings fails or stalls, although a small test of it works."),
    cite: &["guide:network"],
};

/// More than a plain case has of batches or partitions.
const MANY: i32 = 12;
const TRANSACTION_TIMEOUT_MS: u64 = 10_000;
/// The default session timeout of the newer groups, which a member cannot shorten.
const NEWER_SESSION_MS: u64 = 45_000;
const NEWER_HEARTBEAT_MS: u64 = 3000;

pub(super) fn cells() -> Vec<Cell> {
    let finds_coordinator = send("FindCoordinator", json!({ "Key": "$group" }));
    let requests = [
        (metadata("$topic"), vec![has_partitions("$topic", 1)]),
        (ends_at(0, 1), written()),
        (fetch(0).shows(DATA, ["a"]), written()),
        (finds_coordinator.clone(), vec![finds_coordinator.soon()]),
        (idempotent(), vec![idempotent().soon()]),
        (fetch_offset(0).with("RequireStable", false), vec![commit(3)]),
    ];
    let copies = requests.map(|(request, setup)| in_flight(setup, vec![request; IN_FLIGHT]));
    let others =
        [new_topics(), backlog(), long_transaction(), many_transactions(), without_a_timeout(), with_a_timeout()];
    copies
        .into_iter()
        .chain(others)
        .chain(revoked_partitions())
        .chain(wide_member())
        .chain(Protocol::ALL.map(old_member))
        .collect()
}

fn idempotent() -> Step {
    init().with("TransactionalId", ())
}

/// librdkafka sends a transaction timeout of -1 for a producer without transactions.
fn without_a_timeout() -> Cell {
    let starts = idempotent().with("TransactionTimeoutMs", -1).soon();
    ORDINARY.cell(&starts, "no timeout", "An idempotent producer needs no transaction timeout.").then([starts])
}

fn with_a_timeout() -> Cell {
    let asks = ends_at(0, 1).at(10).with("TimeoutMs", PATIENT_MS);
    ORDINARY.cell(&asks, "timeout", "A broker answers a ListOffsets that has a timeout.").after(written()).then([asks])
}

/// A record is in the log, and consumers can see it.
fn written() -> Vec<Step> {
    vec![produce(0, batch(&["a"])), ends_at(0, 1).soon()]
}

fn in_flight(setup: Vec<Step>, mut requests: Vec<Step>) -> Cell {
    let requires =
        format!("A broker serves {} {} requests that are in flight at once.", requests.len(), requests[0].api);
    let last = requests.pop().expect("there are several");
    let cell = ORDINARY.cell(&last, "in flight", requires).after(setup);
    cell.then(requests.into_iter().map(Step::pipelined)).then([last])
}

fn new_topics() -> Cell {
    let names = [NEW, "$prefix-next"];
    let cell = in_flight(Vec::new(), names.map(create_topic).into());
    cell.then(names.map(|name| has_partitions(name, 1))).finally([delete_topics(&names)])
}

fn backlog() -> Cell {
    let values = Vec::from_iter((0..MANY).map(|number| number.to_string()));
    let writes = values.iter().map(|value| produce(0, batch(&[value])));
    let read = fetch(0).shows(DATA, json!({ "in_order": values })).soon();
    ORDINARY.cell(&read, "backlog", "A consumer gets a backlog of many batches.").after(writes).then([read])
}

/// The scratch topic gets many partitions, and another topic has one.
fn two_topics() -> Vec<Step> {
    [grow_to(MANY), vec![create_topic(NEW), ends_at(0, 0).with("Topics/0/Name", NEW).soon()]].concat()
}

/// A consumer takes the partitions that it has lost in a rebalance out of its fetch session.
fn revoked_partitions() -> [Cell; 2] {
    let many =
        json!([{ "Topic": "$topic", "Partitions": Vec::from_iter(1..MANY) }, { "Topic": NEW, "Partitions": [0] }]);
    [
        revoked("revoked partitions", "many partitions of several topics", many),
        revoked("few revoked partitions", "a few partitions", json!([{ "Topic": "$topic", "Partitions": [1, 2, 3] }])),
    ]
}

fn revoked(name: &str, what: &str, lost: Json) -> Cell {
    let positions = Json::from_iter((0..MANY).map(|partition| position(partition, 0)));
    let topics =
        json!([{ "Topic": "$topic", "Partitions": positions }, { "Topic": NEW, "Partitions": [position(0, 0)] }]);
    let opens = fetch(0).with("Topics", topics).with("MaxWaitMs", 0).with("SessionEpoch", 0);
    let opens = opens.shows("SessionId", json!({ "not": 0 })).keeps("$session", "SessionId");
    let in_session =
        |epoch: i32| fetch(0).with("Topics", json!([])).with("SessionId", "$session").with("SessionEpoch", epoch);
    let goes_on = in_session(1).with("ForgottenTopicsData", lost).with("MaxWaitMs", 3000).shows(DATA, ["a"]);
    let requires = format!("A fetch session forgets {what} at once, and goes on with the others.");
    ORDINARY
        .cell(&goes_on, name, requires)
        .needs("max.incremental.fetch.session.cache.slots", Need::AtLeast(1))
        .after(two_topics())
        .after([opens])
        .after(written())
        .then([or_evicted(goes_on)])
        .finally([in_session(-1).with("MaxWaitMs", 0), delete_topics(&[NEW])])
}

fn long_transaction() -> Cell {
    let own = Producer::own();
    let batches = OLD_AGE as i64;
    let writes = Vec::from_iter((0..batches).map(|sequence| own.write(sequence, "a").shows(BASE_OFFSET, sequence)));
    let is_stable = ends_at(0, batches + 1).with("IsolationLevel", 1).soon();
    ORDINARY
        .cell(
            &writes[0],
            "long transaction",
            format!("A broker stores and commits a transaction of {OLD_AGE} batches."),
        )
        .after([start(), own.add_partition()])
        .then(writes)
        .then([own.commit(), is_stable])
        .finally([init()])
}

fn many_transactions() -> Cell {
    let own = Producer::own();
    let transaction = |sequence: i64, pause_ms: u64| {
        [own.add_partition().after_ms(pause_ms).soon(), own.write(sequence, "a"), own.commit()]
    };
    let pause_ms = TRANSACTION_TIMEOUT_MS * 3 / 5;
    let requires = "Each transaction has the whole timeout, however long its producer has worked before.";
    ORDINARY
        .cell(&own.commit(), "many transactions", requires)
        .needs("transaction.max.timeout.ms", Need::AtLeast(TRANSACTION_TIMEOUT_MS as i64))
        .needs("connections.max.idle.ms", Need::AtLeast(TRANSACTION_TIMEOUT_MS as i64))
        .after([start().with("TransactionTimeoutMs", TRANSACTION_TIMEOUT_MS)])
        .then([transaction(0, 0), transaction(1, pause_ms), transaction(2, pause_ms)].concat())
        .finally([init()])
}

/// A member of KIP-848 tells its coordinator which partitions it owns.
fn wide_member() -> [Cell; 2] {
    let consumer = Protocol::Consumer;
    let partitions = Vec::from_iter(0..MANY);
    let joins =
        consumer.join_for(FIRST, &[&partitions[..], &[0]].concat()).with("SubscribedTopicNames", ["$topic", NEW]);
    let joins = joins.keeps("$turn", "MemberEpoch");
    let kept = json!({ "TopicId": "$topic_id", "Partitions": partitions });
    let owning = |epoch: &str, topics: Json| consumer.heartbeat(FIRST, epoch).with("TopicPartitions", topics);
    let beats = owning("$turn", json!([kept, { "TopicId": "$second_id", "Partitions": [0] }]));
    let cell = |name: &str, requires: &str| {
        ORDINARY
            .cell(&beats, name, requires)
            .after([consumer.is_on()])
            .after(two_topics())
            .after([metadata(NEW).at(12).keeps("$second_id", "Topics[0].TopicId")])
    };
    let confirms = cell("wide member", "A member gets and confirms many partitions of several topics.")
        .then([joins.clone(), beats.clone().pipelined(), beats.clone()])
        .finally([consumer.leave(FIRST), delete_topics(&[NEW])]);
    let drops_a_topic = beats.clone().with("SubscribedTopicNames", ["$topic"]).shows(ASSIGNED, &partitions[..]);
    let releases = cell("wide release", "Another member gets a partition that a member with many others has released.")
        .after([joins])
        .then([drops_a_topic.within_ms(ASSIGNMENT_MS).keeps("$later", "MemberEpoch"), owning("$later", json!([kept]))])
        .then([consumer.join_for(SECOND, &[0]).with("SubscribedTopicNames", [NEW])])
        .finally([consumer.leave(FIRST), consumer.leave(SECOND), delete_topics(&[NEW])]);
    [confirms, releases]
}

fn old_member(protocol: Protocol) -> Cell {
    let epoch = |beats: usize| variable("epoch", beats);
    let beat = |number: usize| protocol.heartbeat(FIRST, epoch(number)).keeps(&epoch(number + 1), "MemberEpoch");
    let beats = (NEWER_SESSION_MS / NEWER_HEARTBEAT_MS) as usize + 1;
    let session = format!("group.{}.session.timeout.ms", protocol.name());
    ORDINARY
        .cell(&beat(0), "old member", "A member whose heartbeats come in time outlives its session timeout.")
        .needs(&session, Need::AtLeast((2 * NEWER_HEARTBEAT_MS) as i64))
        .needs("connections.max.idle.ms", Need::AtLeast((2 * NEWER_HEARTBEAT_MS) as i64))
        .after([protocol.is_on(), protocol.join(FIRST).soon().keeps(&epoch(0), "MemberEpoch")])
        .then((0..beats).map(|number| beat(number).after_ms(NEWER_HEARTBEAT_MS)))
        .finally([protocol.leave(FIRST), delete_group()])
}
