//! Well-formed requests with a value that makes no sense. The rows follow the checks in Apache Kafka's request handlers.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::cell::{Cell, Table};
use super::requests::groups::Protocol::{Consumer, Share, Streams};
use super::requests::{PATIENT_MS, access::*, groups::*, logs::*, transactions::*};
use super::step::{Step, send};

const REFUSALS: Table = Table { name: "refuses", harm: None, cite: &["guide:error-codes"] };
const INVALID: ErrorCode = ErrorCode::INVALID_REQUEST;

/// A cell with several requests to one API, which are wrong in the same respect.
fn cell(what: &str, setup: impl IntoIterator<Item = Step>, requests: impl Into<Vec<Step>>) -> Cell {
    let requests = requests.into();
    let requires =
        format!("A broker refuses {} with {what}, at once and with the code of Apache Kafka.", requests[0].api);
    REFUSALS.cell(&requests[0], what, requires).after(setup).then(requests)
}

/// The request once for each wrong value of a field.
fn each<const N: usize>(request: &Step, code: ErrorCode, wrong: [(&str, Json); N]) -> Vec<Step> {
    wrong.map(|(field, value)| request.clone().with(field, value).gets(code)).into()
}

pub(super) fn cells() -> Vec<Cell> {
    [
        of_heartbeats(),
        of_groups(),
        of_sessions(),
        of_producers(),
        of_topics(),
        of_quotas(),
        of_users(),
        of_unknown_topics(),
        of_access(),
        of_unknown_codes(),
        of_internal_topics(),
        of_sequences(),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn of_heartbeats() -> Vec<Cell> {
    let of = |protocol: Protocol, what, requests: Vec<Step>| {
        cell(what, [protocol.is_on()], requests).finally([protocol.leave(FIRST)])
    };
    let mut cells = Vec::new();
    for protocol in Protocol::ALL {
        let join = protocol.join(FIRST);
        cells.push(of(protocol, "empty names", each(&join, INVALID, [("MemberId", json!("")), ("RackId", json!(""))])));
        cells.push(of(
            protocol,
            "impossible epochs",
            each(&join, INVALID, [("MemberEpoch", json!(-2)), ("MemberEpoch", json!(-3))]),
        ));
    }
    let task = || json!([{ "SubtopologyId": "0", "Partitions": [0] }]);
    let of_consumer = [
        ("InstanceId", json!("")),
        ("RebalanceTimeoutMs", json!(-1)),
        ("TopicPartitions", Json::Null),
        ("TopicPartitions", json!([{ "TopicId": "$topic_id", "Partitions": [0] }])),
        ("SubscribedTopicNames", Json::Null),
    ];
    let of_share = [("SubscribedTopicNames", Json::Null), ("SubscribedTopicNames", json!([]))];
    let of_streams = [
        ("InstanceId", json!("")),
        ("RebalanceTimeoutMs", json!(-1)),
        ("Topology", Json::Null),
        ("ActiveTasks", Json::Null),
        ("ActiveTasks", task()),
        ("StandbyTasks", Json::Null),
        ("StandbyTasks", task()),
        ("WarmupTasks", Json::Null),
        ("WarmupTasks", task()),
    ];
    let sources = "Topology/Subtopologies/0/SourceTopics";
    let topologies = [(sources, json!(["__consumer_offsets"])), (sources, json!(["$prefix illegal"]))];
    let later = Streams.heartbeat(FIRST, "$turn");
    let with_tasks = later.clone().with("StandbyTasks", json!([])).with("WarmupTasks", json!([]));
    let tasks = [
        ("ActiveTasks", Json::Null),
        ("ActiveTasks", json!([{ "SubtopologyId": "9", "Partitions": [0] }])),
        ("ActiveTasks", json!([{ "SubtopologyId": "0", "Partitions": [9] }])),
    ];
    let joined = [Streams.is_on(), Streams.join_for(FIRST, &[0]).keeps("$turn", "MemberEpoch")];
    cells.extend([
        of(Consumer, "a wrong first heartbeat", each(&Consumer.join(FIRST), INVALID, of_consumer)),
        of(Share, "a wrong first heartbeat", each(&Share.join(FIRST), INVALID, of_share)),
        of(Streams, "a wrong first heartbeat", each(&Streams.join(FIRST), INVALID, of_streams)),
        of(Streams, "forbidden topics", each(&Streams.join(FIRST), ErrorCode::STREAMS_INVALID_TOPOLOGY, topologies)),
        cell("unknown tasks", joined, each(&with_tasks, INVALID, tasks)).finally([Streams.leave(FIRST)]),
    ]);
    cells
}

/// The group with the empty id may be somebody's. So these requests name a member or a topic that it cannot have.
fn of_groups() -> Vec<Cell> {
    let nameless = |request: Step| [request.with("GroupId", "").gets(ErrorCode::INVALID_GROUP_ID)];
    let classic = [sync(STRANGER, 1), heartbeat(STRANGER, 1), leave(STRANGER), delete_offset()];
    let mut cells = Vec::from(classic.map(|request| cell("an empty group id", [], nameless(request))));
    cells.push(cell("an empty group id", [Share.is_on()], nameless(delete_share_offsets())));
    for protocol in Protocol::ALL {
        let describe = protocol.describe().with("GroupIds", [""]).gets(ErrorCode::INVALID_GROUP_ID);
        cells.push(cell("an empty group id", [protocol.is_on()], [describe]));
    }
    let without = [("ProtocolType", json!("")), ("Protocols", json!([]))];
    cells.push(cell("no protocol", [], each(&join(""), ErrorCode::INCONSISTENT_GROUP_PROTOCOL, without)));
    cells
}

fn of_sessions() -> Vec<Cell> {
    let accepted = [acknowledgement(0, 0, &[1])];
    let anonymous = || [("GroupId", Json::Null), ("MemberId", Json::Null), ("MemberId", json!(""))];
    let early = share_fetch(FIRST, 0).with("Topics/0/Partitions/0/AcknowledgementBatches", accepted.clone());
    let unknown = |request: Step| request.gets(ErrorCode::SHARE_SESSION_NOT_FOUND);
    let open = [Share.is_on(), share_fetch(FIRST, 0).with("Topics", json!([]))];
    vec![
        cell("no member", [Share.is_on()], each(&share_fetch(FIRST, 0), INVALID, anonymous())),
        cell("no member", [Share.is_on()], each(&acknowledge(FIRST, 1, &accepted), INVALID, anonymous())),
        cell("an acknowledgement before its session", [Share.is_on()], [early.gets(INVALID)]),
        cell("the end of an unknown session", [Share.is_on()], [unknown(share_fetch(FIRST, -1))]),
        cell("an unknown session", [Share.is_on()], [1, -1].map(|epoch| unknown(acknowledge(FIRST, epoch, &accepted)))),
        cell(
            "a wrong session epoch",
            open,
            [acknowledge(FIRST, 9, &accepted).gets(ErrorCode::INVALID_SHARE_SESSION_EPOCH)],
        ),
    ]
}

fn of_producers() -> Vec<Cell> {
    let own = Producer::own();
    let idempotent = || [start().with("TransactionalId", ())];
    let refused = |what, batch: Json| {
        cell(what, idempotent(), [produce(0, batch).gets(ErrorCode::INVALID_RECORD)]).then([ends_at(0, 0)])
    };
    let mut control = own.batch(0, &[]);
    control["IsControl"] = true.into();
    control["Records"] = json!([{ "Key": { "hex": "00000001" }, "Value": { "hex": "000000000000" } }]);
    let twice = produce(0, Json::Null).with("TopicData/0/PartitionData/0/Records", [batch(&["a"]), batch(&["b"])]);
    let unnamed = own.write(0, "a").with("TransactionalId", ()).gets(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    let halves = [("ProducerId", json!(7)), ("ProducerEpoch", json!(7)), ("TransactionalId", json!(""))];
    let nobody = Producer { id: json!(4_000_000_000_000_i64), epoch: json!(0) };
    let mut cells = vec![
        refused("a control batch", control),
        refused("a producer without a sequence", own.batch(-1, &["a"])),
        cell("two batches", [], [twice.gets(ErrorCode::INVALID_RECORD)]).then([ends_at(0, 0)]),
        cell("a transaction without its id", idempotent(), [unnamed]).then([ends_at(0, 0)]),
        cell("half an identity", [], each(&init(), INVALID, halves)),
    ];
    let fields = ["V3AndBelowTransactionalId", "TransactionalId", "TransactionalId"];
    for (request, field) in [nobody.add_partition(), nobody.add_group(), nobody.abort()].into_iter().zip(fields) {
        let requests =
            [request.clone().gets(ErrorCode::INVALID_PRODUCER_ID_MAPPING), request.with(field, "").gets(INVALID)];
        cells.push(cell("an unknown transactional id", [], requests));
    }
    cells
}

fn of_topics() -> Vec<Cell> {
    // An empty list is left out: Apache Kafka 2.4 does not refuse it, and the topic could never get a leader.
    let wrong_replicas = || [json!(["$broker", "$broker"]), json!([987_654])];
    let find_node = || [metadata("$topic").keeps("$broker", "Brokers[0].NodeId")];
    let unassignable = |request: Step| request.gets(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
    let create = |replicas: Json| {
        let topic = json!({ "Name": NEW, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{ "BrokerIds": replicas }] });
        unassignable(create_topic(NEW).with("Topics/0", topic))
    };
    let grow = |count, replicas: Json| {
        unassignable(create_partitions(count).with("Topics/0/Assignments", json!([{ "BrokerIds": replicas }])))
    };
    let reassign = |partition: i32, replicas: Json| {
        let topics =
            json!([{ "Name": "$topic", "Partitions": [{ "PartitionIndex": partition, "Replicas": replicas }] }]);
        send("AlterPartitionReassignments", json!({ "Topics": topics })).code_at("Responses[0].Partitions[0].ErrorCode")
    };
    let unknown = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION;
    let elect = send(
        "ElectLeaders",
        json!({ "TopicPartitions": [{ "Topic": "$topic", "Partitions": [9] }], "TimeoutMs": PATIENT_MS }),
    );
    let page = send("DescribeTopicPartitions", json!({ "Topics": [{ "Name": "$topic" }] }));
    let cursors = [
        ("Cursor", json!({ "TopicName": MISSING })),
        ("Cursor", json!({ "TopicName": "$topic", "PartitionIndex": -1 })),
    ];
    let as_it_was = || [has_partitions("$topic", 1)];
    vec![
        cell("impossible replicas", find_node(), wrong_replicas().map(create))
            .then([is_missing(NEW)])
            .finally([delete_topics(&[NEW])]),
        cell("impossible replicas", find_node(), wrong_replicas().map(|replicas| grow(2, replicas))).then(as_it_was()),
        cell("too few assignments", find_node(), [grow(3, json!(["$broker"]))]).then(as_it_was()),
        cell("impossible replicas", find_node(), wrong_replicas().map(|replicas| unassignable(reassign(0, replicas)))),
        cell("an unknown partition", find_node(), [reassign(9, json!(["$broker"])).gets(unknown)]),
        cell(
            "an unknown partition",
            [],
            [elect.code_at("ReplicaElectionResults[0].PartitionResult[0].ErrorCode").gets(unknown)],
        ),
        cell("an impossible cursor", [], each(&page, INVALID, cursors)),
        cell("a negative offset", [ends_at(0, 0)], [delete_records(-2).gets(ErrorCode::OFFSET_OUT_OF_RANGE)]),
        cell("a compacted log", [produce(0, batch(&["a"]))], [delete_records(1).gets(ErrorCode::POLICY_VIOLATION)])
            .in_topic(&[("cleanup.policy", "compact")])
            .then([starts_at(0, 0)]),
    ]
}

fn of_quotas() -> Vec<Cell> {
    const NAME: &str = "$prefix-client";
    let client = ("client-id", NAME);
    let set = |entity: &[(&str, &str)]| alter_quotas([quota(entity, Some(RATE))]).gets(INVALID);
    let refused = |what, requests: Vec<Step>| {
        cell(what, [], requests)
            .then([has_quota(client.0, NAME, None)])
            .finally([alter_quotas([quota(&[client], None)])])
    };
    let rates = [1.5, 0.0, -1.0, 1e30].map(|rate| ("Entries/0/Ops/0/Value", json!(rate)));
    let floats = ["Infinity", "-Infinity"].map(|rate| ("Entries/0/Ops/0/Value", json!(rate)));
    let keys = ["conform_none", "connection_creation_rate"].map(|key| ("Entries/0/Ops/0/Key", json!(key)));
    let part = |kind: &str| json!({ "EntityType": kind, "MatchType": 0, "Match": NAME });
    let filters =
        [("Components", json!([part("user"), part("user")])), ("Components", json!([part("user"), part("ip")]))];
    vec![
        refused("impossible rates", each(&set(&[client]), INVALID, rates)),
        refused("rates that are no numbers", each(&set(&[client]), INVALID, floats))
            .then([set(&[client]).with("Entries/0/Ops/0/Value", "NaN").or_in("2.6-4.3", ErrorCode::NONE)]),
        refused("keys of no client", each(&set(&[client]), INVALID, keys)),
        refused(
            "impossible entities",
            vec![set(&[("colour", NAME)]), set(&[client, ("ip", "192.0.2.1")]), set(&[client, ("user", "")])],
        ),
        cell("impossible filters", [], each(&send("DescribeClientQuotas", json!({})), INVALID, filters)),
    ]
}

fn of_users() -> Vec<Cell> {
    const USER: &str = "$prefix-user";
    let refused = |what, requests: Vec<Step>| {
        cell(what, [], requests).then([lacks_user(USER)]).finally([delete_user(USER)]).alters_broker()
    };
    let (create, delete) = (create_user(USER, ITERATIONS), delete_user(USER));
    let twice = [("Upsertions", json!([credential(USER, ITERATIONS), credential(USER, ITERATIONS)]))];
    let unsupported = |request: Step| request.gets(ErrorCode::UNSUPPORTED_SASL_MECHANISM);
    let unknown = [create.clone().with("Upsertions/0/Mechanism", 0), delete.with("Deletions/0/Mechanism", 0)];
    vec![
        refused("an unknown mechanism", unknown.map(unsupported).into()),
        refused("an empty name", vec![delete_user("").gets(ErrorCode::UNACCEPTABLE_CREDENTIAL)]),
        refused("a user twice", each(&create, ErrorCode::DUPLICATE_RESOURCE, twice)),
    ]
}

/// The APIs whose written cases lack a topic that does not exist, by name or by id.
fn of_unknown_topics() -> Vec<Cell> {
    let own = Producer::own();
    let open = || vec![start(), own.add_group()];
    let with_offsets = || vec![Share.is_on(), alter_share_offsets()];
    let by_name = [
        (open(), own.commit_offset(7), "Topics/0/Name"),
        (vec![start()], own.add_partition(), "V3AndBelowTopics/0/Name"),
        (vec![commit(7)], delete_offset().code_at("Topics[0].Partitions[0].ErrorCode"), "Topics/0/Name"),
        (with_offsets(), delete_share_offsets().code_at("Responses[0].ErrorCode").soon(), "Topics/0/TopicName"),
        (vec![], describe_producers(), "Topics/0/Name"),
        (vec![], end_of_epoch(), "Topics/0/Topic"),
    ];
    let by_name = by_name.map(|(setup, request, field)| {
        let is_open = request.api == "TxnOffsetCommit";
        cell("an unknown topic", setup, [request.with(field, MISSING).gets(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)])
            .finally(is_open.then(|| own.abort()))
    });
    let by_id = commit(7).at(10).with("Topics/0/TopicId", MISSING_ID).gets(ErrorCode::UNKNOWN_TOPIC_ID);
    by_name.into_iter().chain([cell("an unknown topic id", [], [by_id])]).collect()
}

fn of_access() -> Vec<Cell> {
    let acl = Acl::idle(NEW);
    let wrong = [Acl { name: "", ..acl }, Acl { principal: "$prefix-without-a-type", ..acl }];
    let [nameless, typeless] = wrong.map(|acl| create_acls(&[acl]).whatever().gets(INVALID));
    let acls = cell(
        "an impossible ACL",
        [acl.is_missing().within_ms(0)],
        [nameless, typeless.or_in("2.4-4.1", ErrorCode::NONE)],
    );
    let token = || {
        send("CreateDelegationToken", json!({ "Renewers": [], "MaxLifetimeMs": 60_000 }))
            .keeps("$hmac", "Hmac")
            .by_guest()
    };
    let of_others = ["RenewDelegationToken", "ExpireDelegationToken"].map(|api| {
        let revokes = send("ExpireDelegationToken", json!({ "Hmac": "$hmac", "ExpiryTimePeriodMs": -1 })).by_guest();
        // On a listener without a login, the code says that tokens are not allowed there.
        let codes = [ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH.0, ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED.0];
        let request = send(api, json!({ "Hmac": "$hmac" })).shows("ErrorCode", json!({ "one_of": codes }));
        cell("the token of another user", [token()], [request]).then([revokes])
    });
    of_others.into_iter().chain([acls.finally([delete_acls(&wrong)])]).collect()
}

/// Each enum field of an ACL and of a filter, with the code that clients use for a value that they do not know.
fn of_unknown_codes() -> Vec<Cell> {
    const UNKNOWN: i8 = 0;
    let fields = [
        ("resource type", "ResourceType", "ResourceTypeFilter"),
        ("pattern type", "ResourcePatternType", "PatternTypeFilter"),
        ("operation", "Operation", "Operation"),
        ("permission", "PermissionType", "PermissionType"),
    ];
    // However a broker reads the code, the name and the principal select no ACL of the owner.
    let acl = Acl::idle(NEW);
    let mut any_code = acl.filter();
    fields.iter().for_each(|(_, _, of_filter)| any_code[of_filter] = ANY.into());
    let cleanup = send("DeleteAcls", json!({ "Filters": [any_code] }));
    let of_field = |(name, of_acl, of_filter): (&str, &str, &str)| {
        let refused = |setup: Vec<Step>, request: Step, field: String| {
            let requires = format!("A broker refuses {} with the {name} UNKNOWN.", request.api);
            REFUSALS
                .cell(&request, &format!("an unknown {name}"), requires)
                .after(setup)
                .then([request.with(&field, UNKNOWN).closes_or_fails()])
                .finally([cleanup.clone()])
        };
        [
            refused(establish(&[acl]), send("DescribeAcls", acl.filter()), of_filter.to_owned()),
            refused(establish(&[acl]), delete_acls(&[acl]), format!("Filters/0/{of_filter}"))
                .then([acl.exists().on_another_connection()]),
            refused(vec![acl.is_missing()], create_acls(&[acl]), format!("Creations/0/{of_acl}")).hostile(),
        ]
    };
    fields.into_iter().flat_map(of_field).collect()
}

/// Each request that changes a log, for the topics of the coordinators. A broker that serves them loses nothing: the
/// record is a tombstone for a key that nobody has, and no record lies before offset 0.
fn of_internal_topics() -> Vec<Cell> {
    // The key's version, and "conform-none" as the name of a group or as a transactional id.
    let key = |version: i16| json!({ "hex": format!("{version:04x} 000c {}", codec::hex(b"conform-none")) });
    let topics = [("offsets", "__consumer_offsets", true, 2), ("transactions", "__transaction_state", false, 0)];
    let of_topic = |(word, topic, is_of_groups, version): (&str, &str, bool, i16)| {
        let tombstone = json!({ "Records": [{ "Key": key(version), "Value": null }] });
        [produce(0, tombstone).with("TopicData/0/Name", topic), delete_records(0).with("Topics/0/Name", topic)].map(
            |request| {
                let exists = send("Metadata", json!({ "Topics": null }))
                    .whatever()
                    .shows(&format!("Topics[Name={topic}].IsInternal"), true);
                let is_refused = request.gets(ErrorCode::INVALID_TOPIC_EXCEPTION).or_another_error();
                cell(&format!("the internal topic of {word}"), [exists], [is_refused])
                    .given(|given| (given.group, given.transaction) = (is_of_groups, !is_of_groups))
                    .disruptive()
            },
        )
    };
    topics.into_iter().flat_map(of_topic).collect()
}

fn of_sequences() -> Vec<Cell> {
    let own = Producer::own();
    let written = || vec![start().with("TransactionalId", ()), produce(0, own.batch(0, &["a", "b"]))];
    let unordered = |what, batch| {
        cell(what, written(), [produce(0, batch).gets(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER)]).then([ends_at(0, 2)])
    };
    let open = [start(), own.add_partition(), own.write(0, "a")];
    vec![
        unordered("a new epoch in an old sequence", Producer::in_epoch(1).batch(2, &["c"])),
        unordered("a batch that overlaps the last", own.batch(1, &["b", "c"])),
        unordered("a batch that extends the last", own.batch(0, &["a", "b", "c"])),
        cell(
            "a plain batch in a transaction",
            open,
            [produce(0, own.batch(1, &["b"])).gets(ErrorCode::INVALID_TXN_STATE)],
        )
        .then([ends_at(0, 1)])
        .finally([own.abort()]),
    ]
}
