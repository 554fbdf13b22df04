//! Every request with several items: two good ones, a bad one in each position, and the state afterwards.
//!
//! A broker should answer as Apache Kafka does. If it does, its state must agree with that answer.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::configs::{Resource, TOPIC};
use super::requests::{PATIENT_MS, access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send};

const ITEMS: Table = Table {
    name: "items",
    harm: Some("A client loses what the broker has acknowledged, or is held up by what the broker has refused."),
    cite: &["guide:error-codes", "KAFKA-16371"],
};

/// A partition that no topic of these cells has.
const NO_PARTITION: i32 = 9;
const UNKNOWN: ErrorCode = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;

/// An item of a request, the selector of its result, and the code that it gets.
#[derive(Clone)]
struct Item(Json, String, ErrorCode);

fn good(item: Json, key: impl ToString) -> Item {
    bad(item, key, ErrorCode::NONE)
}

fn bad(item: Json, key: impl ToString, code: ErrorCode) -> Item {
    Item(item, key.to_string(), code)
}

#[derive(Clone)]
struct Row {
    /// What is wrong with the bad item.
    fault: &'static str,
    setup: Vec<Step>,
    request: Step,
    /// The field of the request that holds the items.
    list: &'static str,
    /// The path of an item's error code. `KEY` stands for its selector, and `INDEX` for its position. If neither
    /// identifies a result, the path selects all.
    code: &'static str,
    /// The bad one is the last.
    items: [Item; 3],
    afterwards: Vec<Step>,
    cleanup: Vec<Step>,
}

impl Row {
    fn new(fault: &'static str, request: Step, list: &'static str, code: &'static str, items: [Item; 3]) -> Row {
        Row { fault, setup: Vec::new(), request, list, code, items, afterwards: Vec::new(), cleanup: Vec::new() }
    }

    fn after(mut self, steps: impl IntoIterator<Item = Step>) -> Row {
        self.setup.extend(steps);
        self
    }

    fn then(mut self, steps: impl IntoIterator<Item = Step>) -> Row {
        self.afterwards.extend(steps);
        self
    }

    fn finally(mut self, steps: impl IntoIterator<Item = Step>) -> Row {
        self.cleanup.extend(steps);
        self
    }

    fn cells(self) -> [Cell; 3] {
        [(0, "first"), (1, "second"), (2, "last")].map(|(position, word)| {
            let Row { fault, setup, request, list, code, mut items, afterwards, cleanup } = self.clone();
            items[position..].rotate_right(1);
            let mut request = request.with(list, Vec::from_iter(items.iter().map(|item| item.0.clone()))).whatever();
            let mut of_good_ones = json!({});
            for (index, Item(_, key, due)) in items.iter().enumerate() {
                // A broker may answer once or twice for a name that is listed twice.
                let is_repeated = !key.is_empty() && items.iter().filter(|item| item.1 == *key).count() > 1;
                let due = match is_repeated {
                    true => json!({ "includes": [due.0] }),
                    false if code.ends_with("[].ErrorCode") => items.iter().map(|item| item.2.0).collect(),
                    false => json!(due.0),
                };
                let path = code.replace("KEY", key).replace("INDEX", &index.to_string());
                if index != position {
                    of_good_ones[&path] = due.clone();
                }
                request = request.shows(&path, due);
            }
            let requires = format!(
                "If the {word} of three items differs ({fault}), each has its own result, and the state agrees with it."
            );
            // One bad partition must not stop a consumer's others. Other cases judge its own error.
            let request = match request.api {
                "Fetch" | "ListOffsets" => request.or(of_good_ones, "the bad partition has another result"),
                _ => request.should(),
            };
            ITEMS
                .cell(&request, &format!("{fault} {word}"), requires)
                .after(setup)
                .then([request])
                .then(afterwards)
                .finally(cleanup)
        })
    }
}

pub(super) fn cells() -> Vec<Cell> {
    let rows = [
        of_writes(),
        of_reads(),
        of_commits(),
        of_groups(),
        of_several_groups(),
        of_placement(),
        of_topics(),
        of_configs(),
        of_access(),
    ];
    let too_large = writes("batch too large", 2, batch_with_value_of(2000), ErrorCode::MESSAGE_TOO_LARGE).cells();
    let too_large = too_large.map(|cell| cell.in_topic(&[("max.message.bytes", "1000")]));
    let of_users = of_users().into_iter().flat_map(Row::cells).map(Cell::alters_broker);
    rows.into_iter().flatten().flat_map(Row::cells).chain(too_large).chain(of_users).collect()
}

/// Items for the partitions 0 and 1, and for one that does not exist.
fn partitions(item: impl Fn(i32) -> Json) -> [Item; 3] {
    [good(item(0), 0), good(item(1), 1), bad(item(NO_PARTITION), NO_PARTITION, UNKNOWN)]
}

/// Makes three partitions with two records each.
fn filled() -> Vec<Step> {
    grow_to(3).into_iter().chain((0..3).map(|partition| produce(partition, batch(&["a", "b"])))).collect()
}

fn writes(fault: &'static str, partition: i32, wrong: Json, code: ErrorCode) -> Row {
    let item = |index: i32, batch: Json| json!({ "Index": index, "Records": [batch] });
    let items = [
        good(item(0, batch(&["a"])), 0),
        good(item(1, batch(&["b", "c"])), 1),
        bad(item(partition, wrong), partition, code),
    ];
    Row::new(
        fault,
        produce(0, Json::Null),
        "TopicData/0/PartitionData",
        "Responses[].PartitionResponses[Index=KEY].ErrorCode",
        items,
    )
    .after(grow_to(3))
    .then([ends_at(0, 1).soon(), ends_at(1, 2).soon(), ends_at(2, 0)])
}

const OF_PARTITION: &str = "Topics[].Partitions[PartitionIndex=KEY].ErrorCode";
const PARTITIONS: &str = "Topics/0/Partitions";

fn of_writes() -> Vec<Row> {
    let before = |partition: i32, offset: i64| json!({ "PartitionIndex": partition, "Offset": offset });
    let deletions =
        [good(before(0, 1), 0), good(before(1, 2), 1), bad(before(2, 3), 2, ErrorCode::OFFSET_OUT_OF_RANGE)];
    // This request is all or nothing.
    let spared = |partition: i32| bad(partition.into(), partition, ErrorCode::OPERATION_NOT_ATTEMPTED);
    let added = [spared(0), spared(1), bad(NO_PARTITION.into(), NO_PARTITION, UNKNOWN)];
    let of_added = "ResultsByTopicV3AndBelow[].ResultsByPartition[PartitionIndex=KEY].PartitionErrorCode";
    vec![
        writes("unknown partition", NO_PARTITION, batch(&["d"]), UNKNOWN),
        Row::new("offset past the end", delete_records(0), PARTITIONS, OF_PARTITION, deletions).after(filled()).then([
            starts_at(0, 1),
            starts_at(1, 2),
            starts_at(2, 0),
        ]),
        Row::new(
            "unknown partition",
            Producer::own().add_partition(),
            "V3AndBelowTopics/0/Partitions",
            of_added,
            added,
        )
        .after(grow_to(2))
        .after([start()])
        .then([has_no_partition()])
        .finally([Producer::own().abort()]),
    ]
}

fn of_reads() -> Vec<Row> {
    let unknown = |request, list, code, item: fn(i32) -> Json| {
        Row::new("unknown partition", request, list, code, partitions(item))
    };
    let fetched = "Responses[].Partitions[PartitionIndex=KEY].ErrorCode";
    let past_end =
        [good(position(0, 0), 0), good(position(1, 0), 1), bad(position(2, 3), 2, ErrorCode::OFFSET_OUT_OF_RANGE)];
    let rows = [
        Row::new("offset past the end", fetch(0), PARTITIONS, fetched, past_end),
        unknown(fetch(0), PARTITIONS, fetched, |partition| position(partition, 0)),
        unknown(
            list_offset(0, LATEST),
            PARTITIONS,
            OF_PARTITION,
            |partition| json!({ "PartitionIndex": partition, "Timestamp": LATEST }),
        ),
        unknown(
            end_of_epoch(),
            PARTITIONS,
            "Topics[].Partitions[Partition=KEY].ErrorCode",
            |partition| json!({ "Partition": partition }),
        ),
        unknown(describe_producers(), "Topics/0/PartitionIndexes", OF_PARTITION, Json::from),
    ];
    rows.map(|row| row.after(filled())).into()
}

fn of_commits() -> Vec<Row> {
    let mut wordy = offset_of(2, 9);
    wordy["CommittedMetadata"] = json!({ "repeat": 5000, "text": "m" });
    let faults = [
        ("too much metadata", bad(wordy, 2, ErrorCode::OFFSET_METADATA_TOO_LARGE)),
        ("unknown partition", bad(offset_of(NO_PARTITION, 9), NO_PARTITION, UNKNOWN)),
    ];
    let own = Producer::own();
    let state = || [has_offset(0, 7), has_offset(1, 8), has_offset(2, -1)];
    let rows = |(fault, wrong): (&'static str, Item)| {
        let items = [good(offset_of(0, 7), 0), good(offset_of(1, 8), 1), wrong];
        let row = |request| Row::new(fault, request, PARTITIONS, OF_PARTITION, items.clone()).after(grow_to(3));
        let in_transaction =
            row(own.commit_offset(0)).after([start(), own.add_group()]).then([own.commit()]).finally([own.abort()]);
        [row(commit(0)).then(state()), in_transaction.then(state())]
    };
    faults.into_iter().flat_map(rows).collect()
}

fn of_groups() -> Vec<Row> {
    let deleted = partitions(|partition| json!({ "PartitionIndex": partition }));
    let member = |id: &str, code| bad(json!({ "MemberId": id }), id, code);
    // A classic group cannot take a second member in one step, so here the odd one is the good one.
    let unknown = ErrorCode::UNKNOWN_MEMBER_ID;
    let members = [member(FIRST, unknown), member(SECOND, unknown), member("$me", ErrorCode::NONE)];
    let leave_all = send("LeaveGroup", json!({ "GroupId": "$group" })).at(3);
    vec![
        Row::new("unknown partition", delete_offset(), PARTITIONS, OF_PARTITION, deleted)
            .after(grow_to(3))
            .after([commit(0).with(PARTITIONS, Vec::from_iter((0..3).map(|partition| offset_of(partition, 7))))])
            .then([has_offset(0, -1), has_offset(1, -1), has_offset(2, 7)]),
        Row::new("only known member", leave_all, "Members", "Members[INDEX].ErrorCode", members)
            .after(form())
            .then([heartbeat("$me", "$turn").gets_not(ErrorCode::NONE)]),
    ]
}

/// Here the odd one is the only group or transactional id that exists.
fn of_several_groups() -> Vec<Row> {
    // The node may not coordinate any other name.
    let names = |own: &str, other: &str, code| {
        [bad(other.into(), other, code), bad(other.into(), other, code), good(own.into(), own)]
    };
    let transactions = names("$transaction", "$other_transaction", ErrorCode::TRANSACTIONAL_ID_NOT_FOUND);
    let groups = || names("$group", "$other_group", ErrorCode::GROUP_ID_NOT_FOUND);
    let described = |protocol: Protocol| {
        Row::new("only known group", protocol.describe(), "GroupIds", "Groups[GroupId=KEY].ErrorCode", groups())
            .after([protocol.is_on(), protocol.join(FIRST)])
            .finally([protocol.leave(FIRST)])
    };
    let mut rows = vec![
        Row::new("only known group", delete_group(), "GroupsNames", "Results[GroupId=KEY].ErrorCode", groups())
            .after([commit(7)])
            .then([has_offset(0, -1)]),
        Row::new(
            "only known id",
            describe_transaction(),
            "TransactionalIds",
            "TransactionStates[TransactionalId=KEY].ErrorCode",
            transactions,
        )
        .after([start()]),
    ];
    rows.extend(Protocol::ALL.map(described));
    rows
}

fn of_placement() -> Vec<Row> {
    let led = |partition: i32| bad(partition.into(), partition, ErrorCode::ELECTION_NOT_NEEDED);
    let elected = [led(0), led(1), bad(NO_PARTITION.into(), NO_PARTITION, UNKNOWN)];
    let elect = send("ElectLeaders", json!({ "TopicPartitions": [{ "Topic": "$topic" }], "TimeoutMs": PATIENT_MS }));
    let of_election = "ReplicaElectionResults[].PartitionResult[PartitionId=KEY].ErrorCode";
    let moved = partitions(|partition| json!({ "PartitionIndex": partition, "StartOffset": 1 }));
    let of_start = "Responses[].Partitions[PartitionIndex=KEY].ErrorCode";
    vec![
        Row::new("unknown partition", elect, "TopicPartitions/0/Partitions", of_election, elected).after(grow_to(2)),
        Row::new("unknown partition", alter_share_offsets(), PARTITIONS, of_start, moved)
            .after([Protocol::Share.is_on()])
            .after(filled())
            .then([describe_share_offsets().shows("Groups[0].Topics[0].Partitions[0].StartOffset", 1).soon()]),
    ]
}

/// Items for `$topic` and a second topic, and for one that does not exist.
fn of_two_topics(request: Step, list: &'static str, code: &'static str, item: impl Fn(&str) -> Json) -> Row {
    let items = [good(item("$topic"), "$topic"), good(item(NEW), NEW), bad(item(MISSING), MISSING, UNKNOWN)];
    Row::new("unknown topic", request, list, code, items)
        .after([create_topic(NEW), has_partitions(NEW, 1)])
        .finally([delete_topics(&[NEW, MISSING])])
}

fn of_topics() -> Vec<Row> {
    const OTHER: &str = "$prefix-other";
    const OF_TOPIC: &str = "Topics[Name=KEY].ErrorCode";
    let mut wrong = new_topic(MISSING);
    wrong["Configs"] = json!([{ "Name": "retention.ms", "Value": "soon" }]);
    let created =
        [good(new_topic(NEW), NEW), good(new_topic(OTHER), OTHER), bad(wrong, MISSING, ErrorCode::INVALID_CONFIG)];
    let named = |name: &str| json!({ "Name": name });
    let grown = |name: &str| json!({ "Name": name, "Count": 2, "Assignments": null });
    vec![
        Row::new("invalid config", create_topic(NEW), "Topics", OF_TOPIC, created)
            .then([has_partitions(NEW, 1), has_partitions(OTHER, 1), is_missing(MISSING)])
            .finally([delete_topics(&[NEW, OTHER, MISSING])]),
        of_two_topics(metadata(NEW), "Topics", OF_TOPIC, named),
        of_two_topics(create_partitions(2), "Topics", "Results[Name=KEY].ErrorCode", grown).then([
            has_partitions("$topic", 2),
            has_partitions(NEW, 2),
            is_missing(MISSING),
        ]),
        of_two_topics(delete_topics(&[]), "TopicNames", "Responses[Name=KEY].ErrorCode", |name| name.into())
            .then([is_missing("$topic"), is_missing(NEW)]),
    ]
}

fn of_configs() -> Vec<Row> {
    let (key, value) = ("retention.ms", "3600000");
    let changed = |name: &str| Resource { name, ..TOPIC }.with_configs(json!([{ "Name": key, "Value": value }]));
    let alters = |request| {
        of_two_topics(request, "Resources", "Responses[ResourceName=KEY].ErrorCode", changed)
            .then([TOPIC.has(key, value), Resource { name: NEW, ..TOPIC }.has(key, value)])
    };
    // The configs of one resource are all or nothing.
    let config = |name: &str, value: &str| bad(json!({ "Name": name, "Value": value }), "", ErrorCode::INVALID_CONFIG);
    let alters_one = |request| {
        let configs = [config(key, value), config("max.message.bytes", "500000"), config("cleanup.policy", "shred")];
        Row::new("invalid value", request, "Resources/0/Configs", "Responses[0].ErrorCode", configs)
            .then([TOPIC.has_none_from(TOPIC, key), TOPIC.has_none_from(TOPIC, "max.message.bytes")])
    };
    let described =
        |name: &str| json!({ "ResourceType": TOPIC.kind, "ResourceName": name, "ConfigurationKeys": [key] });
    let mut rows =
        vec![of_two_topics(TOPIC.describe(key), "Resources", "Results[ResourceName=KEY].ErrorCode", described)];
    for request in [TOPIC.delete(key), TOPIC.replace(&[])] {
        rows.extend([alters(request.clone()), alters_one(request)]);
    }
    rows
}

const THREE_NAMES: [&str; 3] = ["$prefix-one", "$prefix-two", "$prefix-wrong"];

fn of_access() -> Vec<Row> {
    let [one, two, wrong] = THREE_NAMES.map(Acl::idle);
    // A cluster has only one legal name.
    let wrong = Acl { kind: Kind::Cluster, ..wrong };
    let acls =
        [good(one.creation(), ""), good(two.creation(), ""), bad(wrong.creation(), "", ErrorCode::INVALID_REQUEST)];
    vec![
        Row::new("invalid name", create_acls(&[]), "Creations", "Results[INDEX].ErrorCode", acls)
            .after([one.is_missing().within_ms(0)])
            .then([one.exists(), two.exists(), wrong.is_missing().or_another_error()])
            .finally([delete_acls(&[one, two, wrong])]),
    ]
}

fn of_users() -> [Row; 3] {
    let [one, two, wrong] = THREE_NAMES;
    let weak = bad(credential(wrong, 1), wrong, ErrorCode::UNACCEPTABLE_CREDENTIAL);
    let items = [good(credential(one, ITERATIONS), one), good(credential(two, ITERATIONS), two), weak];
    let described = |name: &str, code| bad(json!({ "Name": name }), name, code);
    let described = [
        described(one, ErrorCode::NONE),
        described(two, ErrorCode::NONE),
        described(wrong, ErrorCode::RESOURCE_NOT_FOUND),
    ];
    let of_client = |name, rate| quota(&[("client-id", name)], rate);
    let mut unknown = of_client(wrong, Some(RATE));
    unknown["Ops"][0]["Key"] = "conform_none".into();
    let quotas = [
        good(of_client(one, Some(RATE)), ""),
        good(of_client(two, Some(RATE)), ""),
        bad(unknown, "", ErrorCode::INVALID_REQUEST),
    ];
    [
        Row::new(
            "too few iterations",
            create_user(one, ITERATIONS),
            "Upsertions",
            "Results[User=KEY].ErrorCode",
            items,
        )
        .then([has_user(one, ITERATIONS), has_user(two, ITERATIONS), lacks_user(wrong)])
        .finally(THREE_NAMES.map(delete_user)),
        Row::new("unknown user", describe_user(one), "Users", "Results[User=KEY].ErrorCode", described)
            .after([one, two].into_iter().flat_map(|name| [create_user(name, ITERATIONS), has_user(name, ITERATIONS)]))
            .finally([one, two].map(delete_user)),
        Row::new("unknown key", alter_quotas([]), "Entries", "Entries[].ErrorCode", quotas)
            .then(
                [(one, Some(RATE)), (two, Some(RATE)), (wrong, None)]
                    .map(|(name, rate)| has_quota("client-id", name, rate)),
            )
            .finally([alter_quotas(THREE_NAMES.map(|name| of_client(name, None)))]),
    ]
}
