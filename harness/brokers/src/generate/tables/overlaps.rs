//! Each request that creates or changes something, on several connections at once.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::configs::{Resource, TOPIC};
use super::requests::groups::Protocol::Share;
use super::requests::{PATIENT_MS, access::*, groups::*, logs::*, transactions::*};
use super::step::{GUEST, Step, send, variable};
use base::driver::group::member_id;

const OVERLAPS: Table = Table {
    name: "overlap",
    harm: Some("An application fails, or its change is lost, if another one works at the same time."),
    cite: &["guide:network"],
};

const CLIENTS: usize = 5;
const INDEX: &str = "Topics/0/Partitions/0/PartitionIndex";
/// New members get so long to reach the coordinator before the first one ends the rebalance.
const ARRIVAL_MS: u64 = 1000;

/// Sends each request on a connection of its own, before it reads any response.
fn at_once(mut requests: Vec<Step>) -> Vec<Step> {
    let last = requests.pop();
    requests.into_iter().zip(GUEST + 1..).map(|(one, connection)| one.beside_next_on(connection)).chain(last).collect()
}

/// The step of each client.
fn each<T>(step: impl Fn(usize) -> T) -> Vec<T> {
    (0..CLIENTS).map(step).collect()
}

fn overlap(what: &str, setup: Vec<Step>, requests: Vec<Step>, state: Vec<Step>) -> Cell {
    let requires = format!("A broker serves {} on several connections at once, for {what}.", requests[0].api);
    OVERLAPS.cell(&requests[0], what, requires).after(setup).then(at_once(requests)).then(state)
}

pub(super) fn cells() -> Vec<Cell> {
    let of_groups = [of_offsets(), vec![classic_members()], newer_members(), of_share_groups()].concat();
    [of_topics(), of_logs(), of_placement(), of_groups, of_access(), of_tokens(), of_transactions()].concat()
}

fn of_topics() -> Vec<Cell> {
    const CONFIGS: [(&str, &str); CLIENTS] = [
        ("retention.ms", "86400001"),
        ("retention.bytes", "2000000000"),
        ("delete.retention.ms", "86400002"),
        ("min.compaction.lag.ms", "1000"),
        ("max.message.bytes", "90000"),
    ];
    let names = each(|client| format!("{NEW}-{client}"));
    let names = Vec::from_iter(names.iter().map(String::as_str));
    let (creations, exist) =
        (each(|client| create_topic(names[client])), each(|client| has_partitions(names[client], 1)));
    let created = || [creations.clone(), exist.clone()].concat();
    let topic = |client: usize| Resource { name: names[client], ..TOPIC };
    let (key, value) = CONFIGS[0];
    let same_name = create_topic(names[0]).gets_one_of(&[ErrorCode::NONE, ErrorCode::TOPIC_ALREADY_EXISTS]);
    let with_topics = [
        overlap("different topics", vec![], creations.clone(), exist.clone()),
        overlap("one topic", vec![], vec![same_name; CLIENTS], exist[..1].to_vec()),
        overlap(
            "different topics",
            created(),
            each(|client| delete_topics(&[names[client]])),
            each(|client| is_missing(names[client])),
        ),
        overlap(
            "different topics",
            created(),
            each(|client| create_partitions(2).with("Topics/0/Name", names[client])),
            each(|client| has_partitions(names[client], 2)),
        ),
        overlap(
            "different topics",
            [created(), vec![topic(0).offers(key)]].concat(),
            each(|client| topic(client).replace(&[(key, value)])),
            each(|client| topic(client).has(key, value)),
        ),
    ];
    let of_one_topic = overlap(
        "different configs",
        CONFIGS.map(|(key, _)| TOPIC.offers(key)).into(),
        CONFIGS.map(|(key, value)| TOPIC.set(key, value)).into(),
        CONFIGS.map(|(key, value)| TOPIC.has(key, value)).into(),
    );
    with_topics.map(|cell| cell.finally([delete_topics(&names)])).into_iter().chain([of_one_topic]).collect()
}

/// The invariants judge the offsets and the producer ids.
fn of_logs() -> Vec<Cell> {
    let values = each(|client| client.to_string());
    let holds_all = || vec![fetch(0).shows(DATA, values.clone()).soon()];
    let is_ready = || vec![ends_at(0, 0).soon()];
    let [ids, epochs] = ["producer", "epoch"].map(|series| each(|client| variable(series, client)));
    let idempotent = || init().with("TransactionalId", ());
    let starts = each(|client| idempotent().keeps(&ids[client], "ProducerId").keeps(&epochs[client], "ProducerEpoch"));
    let writes = each(|client| {
        let producer = Producer { id: ids[client].clone().into(), epoch: epochs[client].clone().into() };
        produce(0, producer.batch(0, &[&values[client]]))
    });
    let started = Vec::from_iter(starts.iter().cloned().map(Step::soon));
    let written = each(|client| vec![produce(client as i32, batch(&["a", "b"])), ends_at(client as i32, 2).soon()]);
    vec![
        overlap("one partition", is_ready(), each(|client| produce(0, batch(&[&values[client]]))), holds_all()),
        overlap("different producers", [is_ready(), started].concat(), writes, holds_all()),
        overlap("different producers", vec![idempotent().soon()], starts, vec![]),
        overlap(
            "different partitions",
            [grow_to(CLIENTS as i32), written.concat()].concat(),
            each(|client| delete_records(1).with(INDEX, client)),
            each(|client| starts_at(client as i32, 1).soon()),
        ),
    ]
}

/// Each request asks for a place that its partition has. A service may forbid them, so one comes first as a precondition.
fn of_placement() -> Vec<Cell> {
    let replicas = each(|client| variable("replica", client));
    let of_replicas = |client| format!("Topics[0].Partitions[PartitionIndex={client}].ReplicaNodes");
    let are_assigned = each(|client| metadata("$topic").shows(&of_replicas(client), [&*replicas[client]]).soon());
    let finds = (0..CLIENTS).fold(has_partitions("$topic", CLIENTS as i32), |step, client| {
        step.keeps(&replicas[client], &format!("{}[0]", of_replicas(client)))
    });
    let elects = each(|client| {
        let topics = json!([{ "Topic": "$topic", "Partitions": [client] }]);
        send("ElectLeaders", json!({ "TopicPartitions": topics, "TimeoutMs": PATIENT_MS }))
            .code_at("ReplicaElectionResults[0].PartitionResult[0].ErrorCode")
            .gets_one_of(&[ErrorCode::NONE, ErrorCode::ELECTION_NOT_NEEDED])
    });
    let assigns = each(|client| {
        let topics =
            json!([{ "Name": "$topic", "Partitions": [{ "PartitionIndex": client, "Replicas": [replicas[client]] }] }]);
        send("AlterPartitionReassignments", json!({ "Topics": topics, "TimeoutMs": PATIENT_MS }))
            .code_at("Responses[0].Partitions[0].ErrorCode")
    });
    let folder = send("DescribeLogDirs", json!({ "Topics": [] })).keeps("$folder", "Results[0].LogDir");
    let moves = each(|client| {
        let topics = json!([{ "Name": "$topic", "Partitions": [client] }]);
        send("AlterReplicaLogDirs", json!({ "Dirs": [{ "Path": "$folder", "Topics": topics }] }))
            .gets_one_of(&[ErrorCode::NONE, ErrorCode::REPLICA_NOT_AVAILABLE])
    });
    let works = vec![produce(0, batch(&["a"])), fetch(0).shows(DATA, ["a"]).soon()];
    let cell = |(setup, requests, state): (Vec<Step>, Vec<Step>, Vec<Step>)| {
        let setup = [grow_to(CLIENTS as i32), setup, vec![requests[0].clone()]].concat();
        overlap("different partitions", setup, requests, state)
    };
    [(vec![], elects, works.clone()), (vec![finds], assigns, are_assigned), (vec![folder], moves, works)]
        .map(cell)
        .into()
}

const GROUPS: [&str; 2] = ["$group", "$other_group"];

fn in_each_group(request: Step, field: &str) -> Vec<Step> {
    GROUPS.map(|group| request.clone().with(field, group)).into()
}

fn of_offsets() -> Vec<Cell> {
    let commits = each(|client| commit(client as i64 + 1).with(INDEX, client));
    let is_ready = || [grow_to(CLIENTS as i32), vec![commit(0).soon()]].concat();
    let kept = each(|client| has_offset(client as i32, client as i64 + 1));
    vec![
        overlap("different partitions", is_ready(), commits.clone(), kept),
        overlap(
            "different partitions",
            [is_ready(), commits].concat(),
            each(|client| delete_offset().with(INDEX, client)),
            each(|client| has_offset(client as i32, -1)),
        ),
        overlap(
            "different groups",
            in_each_group(commit(7).soon(), "GroupId"),
            in_each_group(delete_group(), "GroupsNames/0"),
            in_each_group(has_offset(0, -1), "GroupId"),
        ),
    ]
}

fn of_access() -> Vec<Cell> {
    const KIND: &str = "client-id";
    let names = each(|client| format!("$prefix-{client}"));
    let acls = each(|client| Acl::idle(&names[client]));
    let limits = |rate| each(|client| alter_quotas([quota(&[(KIND, &names[client])], rate)]));
    vec![
        overlap(
            "different resources",
            vec![acls[0].is_missing()],
            each(|client| create_acls(&[acls[client]])),
            each(|client| acls[client].exists()),
        )
        .finally([delete_acls(&acls)]),
        overlap(
            "different resources",
            establish(&acls),
            each(|client| delete_acls(&[acls[client]])),
            each(|client| acls[client].is_missing()),
        )
        .finally([delete_acls(&acls)]),
        overlap(
            "different clients",
            vec![],
            limits(Some(RATE)),
            each(|client| has_quota(KIND, &names[client], Some(RATE))),
        )
        .finally(limits(None)),
        overlap(
            "different users",
            vec![],
            each(|client| create_user(&names[client], ITERATIONS)),
            each(|client| has_user(&names[client], ITERATIONS)),
        )
        .finally(each(|client| delete_user(&names[client])))
        .alters_broker(),
    ]
}

/// The guest has two connections. Its tokens have a minute to live.
fn of_tokens() -> Vec<Cell> {
    const LIFE_MS: i64 = 60_000;
    let both = |step: &dyn Fn(usize) -> Step| vec![step(0).by_guest(), step(1).by_guest()];
    let [ids, hmacs] = ["token", "hmac"].map(|series| [0, 1].map(|index| variable(series, index)));
    let owners = json!([{ "PrincipalType": "User", "PrincipalName": "$guest" }]);
    let describes = send("DescribeDelegationToken", json!({ "Owners": owners })).by_guest();
    let creates = both(&|index| {
        send("CreateDelegationToken", json!({ "Renewers": [], "MaxLifetimeMs": LIFE_MS }))
            .keeps(&ids[index], "TokenId")
            .keeps(&hmacs[index], "Hmac")
    });
    let renews = both(&|index| send("RenewDelegationToken", json!({ "Hmac": hmacs[index], "RenewPeriodMs": LIFE_MS })));
    let revokes =
        both(&|index| send("ExpireDelegationToken", json!({ "Hmac": hmacs[index], "ExpiryTimePeriodMs": -1 })));
    let exist = describes.clone().shows("Tokens[].TokenId", json!({ "includes": ids })).soon();
    let are_gone = describes.clone().shows("Tokens[].TokenId", json!({ "all": { "not": { "one_of": ids } } })).soon();
    let created = [vec![describes.clone()], creates.clone(), vec![exist.clone()]].concat();
    let end = [vec![exist], revokes.clone()].concat();
    let cells = [
        overlap("different tokens", vec![describes], creates, end.clone()),
        overlap("different tokens", created.clone(), renews, end),
        overlap("different tokens", created, revokes, vec![are_gone]),
    ];
    cells.map(|cell| cell.given(|given| given.other_guest = Some(GUEST + 1))).into()
}

/// Two producers commit a transaction in step. Each cell has one of their requests at once.
fn of_transactions() -> Vec<Cell> {
    let work = |index: usize, transaction: &str, group: &str| {
        let [id, epoch] = ["producer", "epoch"].map(|series| variable(series, index));
        let starts = init().keeps(&id, "ProducerId").keeps(&epoch, "ProducerEpoch");
        let own = Producer { id: id.into(), epoch: epoch.into() };
        let steps = [
            starts,
            own.add_partition(),
            own.write(0, &index.to_string()),
            own.add_group().with("GroupId", group),
            own.commit_offset(7).with("GroupId", group),
            own.commit(),
        ];
        steps.map(|step| {
            let field = if step.api == "AddPartitionsToTxn" { "V3AndBelowTransactionalId" } else { "TransactionalId" };
            step.with(field, transaction)
        })
    };
    let (one, other) = (work(0, "$transaction", "$group"), work(1, "$other_transaction", "$other_group"));
    let pairs = Vec::from_iter(one.into_iter().zip(other).map(|(one, other)| vec![one, other]));
    let inits = ["$transaction", "$other_transaction"].map(|id| init().with("TransactionalId", id));
    let state = [
        fetch(0).with("IsolationLevel", 1).shows(DATA, ["0", "1"]).soon(),
        has_offset(0, 7),
        has_offset(0, 7).with("GroupId", "$other_group"),
    ];
    let cell = |at: usize| {
        let setup = [vec![ends_at(0, 0).soon()], inits.clone().map(Step::soon).into(), pairs[..at].concat()].concat();
        let rest = [pairs[at + 1..].concat(), state.to_vec()].concat();
        overlap("different transactions", setup, pairs[at].clone(), rest).finally(inits.clone())
    };
    (0..pairs.len()).map(cell).collect()
}

/// The invariants judge that each member gets its own assignment.
fn classic_members() -> Cell {
    let newcomers = each(|client| variable("member", client));
    let members = Vec::from_iter(newcomers.iter().map(String::as_str).chain(["$me"]));
    let is_whole = join("$me").shows("Leader", "$me").shows("Members[].MemberId", members.clone());
    let mut joins = each(|client| join("").keeps(&newcomers[client], "MemberId"));
    joins.push(is_whole.keeps("$later", "GenerationId").after_ms(ARRIVAL_MS).needed());
    // An assignment without partitions, whose user data tells it from the others.
    let assignment = |(id, number): (&&str, usize)| json!({ "MemberId": id, "Assignment": { "hex": format!("0000 00000000 00000001 {number:02x}") } });
    let mut syncs = each(|client| sync(&newcomers[client], "$later").with("Assignments", json!([])));
    syncs.push(sync("$me", "$later").with("Assignments", Json::from_iter(members.iter().zip(0..).map(assignment))));
    let commits = each(|client| from(commit(7), &newcomers[client], "$later"));
    let state =
        [at_once(syncs), at_once(commits), vec![has_offset(0, 7)], at_once(each(|client| leave(&newcomers[client])))];
    overlap("different members", form(), joins, state.concat()).finally(members.iter().map(|id| leave(id)))
}

fn newer_members() -> Vec<Cell> {
    let ids = each(|client| member_id(client as u64));
    let of_protocol = |protocol: Protocol| {
        let has_all = protocol.describe().shows("Groups[0].Members[].MemberId", ids.clone()).soon();
        let leaves = each(|client| protocol.leave(&ids[client]));
        let state = [vec![has_all], at_once(leaves.clone())].concat();
        overlap("different members", vec![protocol.is_on()], each(|client| protocol.join(&ids[client])), state)
            .finally(leaves)
            .finally([delete_group()])
    };
    Protocol::ALL.map(of_protocol).into()
}

/// Two share groups read one record.
fn of_share_groups() -> Vec<Cell> {
    const ACCEPT: i8 = 1;
    const OF_PARTITION: &str = "Responses[0].Partitions[0].ErrorCode";
    let in_both = |request: Step| in_each_group(request, "GroupId");
    let start_at = |offset: i64| {
        let describes = describe_share_offsets().shows("Groups[0].Topics[0].Partitions[0].StartOffset", offset);
        in_each_group(describes.soon(), "Groups/0/GroupId")
    };
    let written = vec![Share.is_on(), produce(0, batch(&["a"])), ends_at(0, 1).soon()];
    let placed = [written, in_both(alter_share_offsets().soon()), start_at(0)].concat();
    let joined = [placed.clone(), in_both(Share.join_for(FIRST, &[0]))].concat();
    let acquires = share_fetch(FIRST, 0).shows("Responses[0].Partitions[0].AcquiredRecords[0].FirstOffset", 0);
    // A session ends with its connection.
    let mut opens = in_both(acquires.within_ms(ASSIGNMENT_MS));
    opens[0] = opens[0].clone().on_another_connection();
    let opened = [joined, opens].concat();
    let accepted = [acknowledgement(0, 0, &[ACCEPT])];
    let accepts_in_fetch = share_fetch(FIRST, 1)
        .with("Topics/0/Partitions/0/AcknowledgementBatches", accepted.clone())
        .shows("Responses[0].Partitions[0].AcknowledgeErrorCode", 0);
    let moves = alter_share_offsets().with("Topics/0/Partitions/0/StartOffset", 1).code_at(OF_PARTITION);
    let stays_away = share_fetch(FIRST, 0).lacks("Responses[].Partitions[].AcquiredRecords[].FirstOffset");
    let is_done = [in_both(share_fetch(FIRST, -1).whatever()), in_both(stays_away)].concat();
    let cells = [
        (placed.clone(), moves, start_at(1)),
        (placed, delete_share_offsets().code_at("Responses[0].ErrorCode"), start_at(-1)),
        (opened.clone(), acknowledge(FIRST, 1, &accepted).code_at(OF_PARTITION), is_done.clone()),
        (opened, accepts_in_fetch, is_done),
    ];
    let cell = |(setup, request, state)| {
        overlap("different groups", setup, in_both(request), state)
            .finally(in_both(Share.leave(FIRST)))
            .finally(in_each_group(delete_group(), "GroupsNames/0"))
    };
    cells.map(cell).into()
}
