//! Each number and each name that an application's config sets, in values up to what Apache Kafka serves.
//!
//! The steps of the first value are preconditions, so a cell fails only for what a value changes.

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::{Consumer, Share};
use super::requests::{access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send, variable};

const LADDERS: Table = Table {
    name: "ladder",
    harm: Some("An application whose config has such a value fails, although it works on Apache Kafka."),
    cite: &["guide:error-codes"],
};

const MINUTE: i64 = 60_000;
const DAY: i64 = 24 * 60 * MINUTE;
const HIGHEST: i64 = i32::MAX as i64;
const BYTES: [i64; 7] = [1 << 20, 1, 1 << 10, 10 << 20, 100 << 20, 1 << 30, HIGHEST];
const TIMES: [i64; 6] = [20_000, 2 * MINUTE, 15 * MINUTE, 120 * MINUTE, 7 * DAY, HIGHEST];
/// A timer that has overflowed ends within this time.
const MOMENT_MS: u64 = 100;

/// A ladder of numbers. `steps` gets the index of a value, and the value.
fn ladder(config: &str, values: &[i64], setup: Vec<Step>, steps: impl Fn(usize, i64) -> Vec<Step>) -> Cell {
    let listed = Vec::from_iter(values.iter().map(i64::to_string)).join(", ");
    climb(config, &listed, setup, values.iter().enumerate().map(|(index, value)| steps(index, *value)))
}

fn climb(config: &str, values: &str, setup: Vec<Step>, mut rungs: impl Iterator<Item = Vec<Step>>) -> Cell {
    let usual = rungs.next().expect("a ladder has values");
    let about = usual.iter().find(|step| !step.is_needed()).expect("a value has a step");
    let requires = format!("A broker serves {} with each of these values of {config}: {values}.", about.api);
    LADDERS.cell(about, config, requires).after(setup).after(usual).then(rungs.flatten())
}

/// A ladder on which one field of one request changes.
fn of_field(config: &str, values: &[i64], setup: Vec<Step>, request: Step, field: &str) -> Cell {
    ladder(config, values, setup, |_, value| vec![request.clone().with(field, value)])
}

pub(super) fn cells() -> Vec<Cell> {
    [of_consumers(), of_producers(), of_members(), of_tools(), of_names(), of_ids()].concat()
}

fn written() -> Vec<Step> {
    vec![produce(0, batch(&["a"])), ends_at(0, 1).soon()]
}

fn reads() -> Step {
    fetch(0).shows(DATA, ["a"])
}

fn of_consumers() -> Vec<Cell> {
    let shares = |_, count: i64| {
        vec![share_fetch(FIRST, 0).with("MaxWaitMs", 0).with("MaxRecords", count).with("BatchSize", count)]
    };
    let keeps = |index: usize, time: i64| {
        vec![commit(index as i64).at(4).with("RetentionTimeMs", time), has_offset(0, index as i64).after_ms(MOMENT_MS)]
    };
    vec![
        of_field("fetch.max.bytes", &BYTES, written(), reads(), "MaxBytes"),
        of_field("max.partition.fetch.bytes", &BYTES, written(), reads(), "Topics/0/Partitions/0/PartitionMaxBytes"),
        of_field("fetch.min.bytes", &[1, 0, 1 << 10, 1 << 20, 100 << 20, HIGHEST], written(), reads(), "MinBytes"),
        of_field("fetch.max.wait.ms", &[500, 1, 30_000, 10 * MINUTE, DAY, HIGHEST], written(), reads(), "MaxWaitMs"),
        of_field("default.api.timeout.ms", &TIMES, written(), ends_at(0, 1).at(10), "TimeoutMs"),
        ladder("offset retention", &[DAY, 30 * DAY, 365 * DAY, 36_500 * DAY], vec![commit(9).soon()], keeps),
        ladder(
            "max.poll.records",
            &[500, 1, 100_000, HIGHEST],
            vec![Share.is_on(), Share.join_for(FIRST, &[0])],
            shares,
        )
        .finally([share_fetch(FIRST, -1), Share.leave(FIRST)]),
    ]
}

fn of_producers() -> Vec<Cell> {
    const TOO_LONG: i16 = ErrorCode::INVALID_TRANSACTION_TIMEOUT.0;
    let writes = |index: usize, time: i64| {
        vec![produce(0, batch(&["a"])).with("TimeoutMs", time), ends_at(0, index as i64 + 1).soon()]
    };
    let transacts = |index: usize, time: i64| {
        let (starts, own) = new_producer(init().with("TransactionTimeoutMs", time), index);
        // The owner may set a limit that the broker does not describe.
        let starts =
            if time > MINUTE { starts.shows("ErrorCode", json!({ "subset_of": [0, TOO_LONG] })) } else { starts };
        let work = [own.add_partition().soon(), own.write(0, "a"), own.commit().after_ms(MOMENT_MS)];
        [starts].into_iter().chain(work.into_iter().filter(|_| time <= MINUTE)).collect()
    };
    // Flink's producers start at any number. So does each producer that a partition has forgotten.
    let begins = |index: usize, sequence: i64| {
        let (starts, own) = new_producer(init().with("TransactionalId", ()), index);
        vec![starts.needed(), produce(0, own.batch(sequence, &["a"])).or_in("0.11-2.4", ErrorCode::UNKNOWN_PRODUCER_ID)]
    };
    vec![
        ladder("request.timeout.ms", &TIMES, vec![], writes),
        ladder("transaction.timeout.ms", &[MINUTE, 10_000, 5 * MINUTE, 15 * MINUTE], vec![], transacts)
            .finally([init()]),
        ladder("first sequence", &[0, 1, 100, 1_000_000], vec![], begins),
    ]
}

/// Completes an InitProducerId, so that it starts the nth producer of a cell.
fn new_producer(init: Step, index: usize) -> (Step, Producer) {
    let [id, epoch] = ["producer", "epoch"].map(|series| variable(series, index));
    (
        init.keeps(&id, "ProducerId").keeps(&epoch, "ProducerEpoch").soon(),
        Producer { id: id.into(), epoch: epoch.into() },
    )
}

/// The nth member of a cell joins the classic group alone, works, and leaves.
fn life(joins: Step, index: usize) -> Vec<Step> {
    let [id, turn] = ["member", "turn"].map(|series| variable(series, index));
    let beats = heartbeat(&id, &*turn).gets_one_of(&[ErrorCode::NONE, ErrorCode::REBALANCE_IN_PROGRESS]);
    vec![
        joins.keeps(&id, "MemberId").keeps(&turn, "GenerationId"),
        sync(&id, &*turn),
        beats.after_ms(MOMENT_MS),
        leave(&id),
    ]
}

fn leaves(count: usize) -> impl Iterator<Item = Step> {
    (0..count).map(|index| leave(&variable("member", index)))
}

fn of_members() -> Vec<Cell> {
    const SESSIONS: [i64; 4] = [30_000, 10_000, 5 * MINUTE, 30 * MINUTE];
    const POLLS: [i64; 4] = [20_000, 60 * MINUTE, 7 * DAY, HIGHEST];
    let classic = |config: &str, values: &[i64], field: &'static str| {
        ladder(config, values, vec![], |index, time| life(join("").with(field, time), index))
            .finally(leaves(values.len()))
    };
    let newer =
        |_, time: i64| vec![Consumer.join_for(FIRST, &[0]).with("RebalanceTimeoutMs", time), Consumer.leave(FIRST)];
    vec![
        classic("session.timeout.ms", &SESSIONS, "SessionTimeoutMs"),
        classic("max.poll.interval.ms", &POLLS, "RebalanceTimeoutMs"),
        ladder("max.poll.interval.ms", &POLLS, vec![Consumer.is_on()], newer)
            .finally([Consumer.leave(FIRST), delete_group()]),
    ]
}

fn of_tools() -> Vec<Cell> {
    const CLIENT: (&str, &str) = ("client-id", "$prefix-client");
    const PATIENCE: [i64; 3] = [20_000, 120 * MINUTE, HIGHEST];
    let name = |index: usize| format!("{NEW}-{index}");
    let names = |count: usize| Vec::from_iter((0..count).map(name));
    let deletes = |count| delete_topics(&Vec::from_iter(names(count).iter().map(String::as_str)));
    let creates =
        |index, time: i64| vec![create_topic(&name(index)).with("timeoutMs", time), has_partitions(&name(index), 1)];
    let widens = |index, count: i64| {
        vec![
            create_topic(&name(index)).with("Topics/0/NumPartitions", count),
            has_partitions(&name(index), count as i32),
        ]
    };
    let limits = |_, rate: i64| {
        vec![alter_quotas([quota(&[CLIENT], Some(rate as f64))]), has_quota(CLIENT.0, CLIENT.1, Some(rate as f64))]
    };
    vec![
        ladder("request.timeout.ms", &PATIENCE, vec![], creates).finally([deletes(PATIENCE.len())]),
        of_field("request.timeout.ms", &TIMES, written(), delete_records(0), "TimeoutMs"),
        // A small broker may lack the room.
        ladder("num.partitions", &[1, 40], vec![], widens).should().finally([deletes(2)]),
        ladder("consumer_byte_rate", &[1 << 20, 1 << 10, 1 << 33, 1 << 52], vec![], limits)
            .finally([alter_quotas([quota(&[CLIENT], None)])]),
    ]
}

/// The ends of a name, each with what it is called.
fn ends() -> [(&'static str, String); 4] {
    [
        ("letters", "-a".to_owned()),
        ("punctuation", " a: b/c,d=e@f%40+*?()[]{}\"'\\#&;|<>~!^`".to_owned()),
        ("other scripts", "-ä日本🙂".to_owned()),
        ("1000 letters", format!("-{}", "n".repeat(1000))),
    ]
}

/// A ladder of names. `steps` gets the index of a name, and the name.
fn of_name(config: &str, setup: Vec<Step>, steps: impl Fn(usize, &str) -> Vec<Step>) -> Cell {
    let rungs = ends().into_iter().enumerate().map(|(index, (_, end))| steps(index, &format!("$prefix{end}")));
    climb(config, &format!("names with {}", ends().map(|(class, _)| class).join(", ")), setup, rungs)
}

fn of_names() -> Vec<Cell> {
    let as_client = |steps: Vec<Step>, id: &str| Vec::from_iter(steps.into_iter().map(|step| step.by_client(id)));
    let works = |_, id: &str| as_client(vec![metadata("$topic"), produce(0, batch(&["b"])), fetch(0)], id);
    let finds =
        |kind: i8| move |_, key: &str| vec![send("FindCoordinator", json!({ "Key": key, "KeyType": kind })).soon()];
    let classic = |config: &str, steps: &dyn Fn(usize, &str) -> Vec<Step>| {
        of_name(config, vec![], steps).finally(leaves(ends().len()))
    };
    let newer = |config: &str, field: &'static str| {
        let visits = |_, name: &str| vec![Consumer.join_for(FIRST, &[0]).with(field, name), Consumer.leave(FIRST)];
        of_name(config, vec![Consumer.is_on()], visits).finally([Consumer.leave(FIRST), delete_group()])
    };
    vec![
        of_name("client.id", written(), works),
        of_name("client.rack", written(), |_, rack| vec![reads().with("RackId", rack)]),
        of_name("group.id", vec![], finds(0)),
        of_name("transactional.id", vec![], finds(1)),
        classic("client.id", &|index, id| as_client(life(join(""), index), id)),
        classic("group.instance.id", &|index, id| life(join("").at(5).with("GroupInstanceId", id), index)),
        classic("assignor", &|index, name| life(join("").with("Protocols/0/Name", name), index)),
        newer("group.instance.id", "InstanceId"),
        newer("client.rack", "RackId"),
    ]
}

/// The name of a group or a transaction decides who coordinates it, so each takes a cell.
fn of_ids() -> Vec<Cell> {
    let own = Producer::own();
    let classic = [form(), vec![from(commit(7), "$me", "$turn"), has_offset(0, 7), leave("$me")]].concat();
    let newer = vec![Consumer.join_for(FIRST, &[0]), Consumer.leave(FIRST)];
    let is_stable = ends_at(0, 2).with("IsolationLevel", 1).soon();
    let transaction = vec![start().soon(), own.add_partition().soon(), own.write(0, "a"), own.commit(), is_stable];
    let of_end = |(class, end): (&str, String)| {
        let cell = |config: &str, setup: Option<Step>, steps: &[Step]| {
            let requires = format!("A broker serves an application whose {config} has {class}.");
            let cell = LADDERS.cell(&steps[0], &format!("{config} with {class}"), requires);
            cell.given(|given| given.names_end = Some(end.clone())).after(setup).then(steps.to_vec())
        };
        [
            cell("group.id", None, &classic).finally([leave("$me")]),
            cell("group.id", Some(Consumer.is_on()), &newer).finally([Consumer.leave(FIRST), delete_group()]),
            cell("transactional.id", None, &transaction).finally([init()]),
        ]
    };
    ends().into_iter().skip(1).flat_map(of_end).collect()
}
