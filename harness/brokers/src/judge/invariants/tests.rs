use std::collections::BTreeSet;

use codec::{ApiVersion, header_version};
use serde_json::{Value as Json, json};

use super::rules::RULES;
use super::*;
use crate::message::encode_json;
use base::wire::frame::sized;

/// An API, its version, a request and its response.
type Exchange = (&'static str, i16, Json, Json);

/// An exchange, the milliseconds at which its request is sent and its response arrives, and its way.
type Timed = (Exchange, [u64; 2], Way);

/// The rules that a conversation breaks. Each response takes so many milliseconds.
fn broken_in(scope: Scope, milliseconds: u64, exchanges: &[Exchange]) -> Vec<&'static str> {
    let timed = |(exchange, number): (&Exchange, u64)| {
        let sent = number * (milliseconds + 1);
        (exchange.clone(), [sent, sent + milliseconds], Way { connection: Some(0), ..Way::default() })
    };
    broken_over_time(scope, &Vec::from_iter(exchanges.iter().zip(0..).map(timed)))
}

/// The request and the response.
fn frames((api, version, request, response): &Exchange) -> (Vec<u8>, Vec<u8>) {
    let protocol = definitions::bundled();
    let (version, spec) = (ApiVersion(*version), |kind| protocol.api(api, kind).unwrap());
    let body = records::packed(spec(MessageKind::Request), request.clone()).unwrap();
    let request = Request::new(protocol, api, version, 9, &body).unwrap().frame;
    let spec = spec(MessageKind::Response);
    let header = encode_json(protocol, "ResponseHeader", header_version(spec, version), &json!({ "CorrelationId": 9 }));
    let body = encode_json(protocol, &spec.name, version, &records::packed(spec, response.clone()).unwrap());
    (request, sized(&[&header.unwrap(), &body.unwrap()]))
}

fn broken_over_time(scope: Scope, exchanges: &[Timed]) -> Vec<&'static str> {
    let (mut checker, mut names) = (Checker::new(definitions::bundled(), scope, Early::ALL), Vec::new());
    for (exchange, times, way) in exchanges {
        let ((request, response), [sent, received]) = (frames(exchange), times.map(|time| 1000 * time));
        checker.send(&request, sent, None);
        let found = checker.receive((&request, sent), (&response, received), *way);
        names.extend(found.violations.iter().map(|one| one.rule.name.as_str()));
    }
    // The other rules have their own examples, of which some harm clients too.
    if names.iter().any(|name| *name != HARMS_CLIENTS) {
        names.retain(|name| *name != HARMS_CLIENTS);
    }
    names
}

fn to_node(port: u16) -> Way {
    Way { node: Some(([127, 0, 0, 1], port).into()), ..Way::default() }
}

fn heartbeat(error: i16, throttle: i32) -> Exchange {
    ("Heartbeat", 3, json!({}), json!({ "ErrorCode": error, "ThrottleTimeMs": throttle }))
}

/// A topic's config has this value, and its first synonym is a default or was set in the broker's file.
fn inherited(value: &str, source: i64) -> Exchange {
    let resource = json!({ "ResourceType": 2, "ResourceName": "t" });
    let synonym = json!({ "Name": "log.flush.interval.ms", "Value": "7", "Source": source });
    let config = json!({ "Name": "flush.ms", "Value": value, "ConfigSource": source, "Synonyms": [synonym] });
    let response = json!({ "Results": [with(resource.clone(), json!({ "Configs": [config] }))] });
    ("DescribeConfigs", 2, json!({ "Resources": [resource] }), response)
}

fn broken(exchanges: &[Exchange]) -> Vec<&'static str> {
    broken_in(Scope::Whole, 1, &[&[create()], exchanges].concat())
}

fn create() -> Exchange {
    let configs = json!([{ "Name": "retention.ms", "Value": "-1" }, { "Name": "segment.ms", "Value": "5" }]);
    let request = json!({ "Topics": [{ "Name": "t", "NumPartitions": 1, "Configs": configs }] });
    ("CreateTopics", 7, request, json!({ "Topics": [{ "Name": "t", "TopicId": id(1), "NumPartitions": 1 }] }))
}

fn delete_up_to_2(start: i64) -> Exchange {
    let request = json!({ "Topics": [{ "Name": "t", "Partitions": [{ "Offset": 2 }] }] });
    ("DeleteRecords", 2, request, json!({ "Topics": [{ "Name": "t", "Partitions": [{ "LowWatermark": start }] }] }))
}

fn told_to_skip(instance: Json) -> Exchange {
    let joined =
        json!({ "MemberId": "m", "Leader": "n", "GenerationId": 1, "ProtocolName": "p", "SkipAssignment": true });
    ("JoinGroup", 9, json!({ "GroupId": "g", "GroupInstanceId": instance }), joined)
}

fn id(number: u8) -> String {
    format!("00000000-0000-0000-0000-0000000000{number:02}")
}

fn with(mut json: Json, more: Json) -> Json {
    json.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    json
}

/// One record for each letter.
fn batch(offset: i64, letters: &str) -> Json {
    let records = Vec::from_iter(letters.chars().map(|letter| json!({ "Value": letter.to_string(), "Timestamp": 50 })));
    json!({ "BaseOffset": offset, "Records": records })
}

fn by_producer(batch: Json, sequence: i64) -> Json {
    with(batch, json!({ "ProducerId": 5, "ProducerEpoch": 0, "BaseSequence": sequence }))
}

fn in_transaction(batch: Json) -> Json {
    with(by_producer(batch, 0), json!({ "IsTransactional": true }))
}

fn produce(batch: Json, offset: i64) -> Exchange {
    let request = json!({ "Acks": -1, "TopicData": [{ "Name": "t", "PartitionData": [{ "Records": [batch] }] }] });
    ("Produce", 8, request, json!({ "Responses": [{ "Name": "t", "PartitionResponses": [{ "BaseOffset": offset }] }] }))
}

fn fetch(options: Json, end: i64, result: Json) -> Exchange {
    let request = with(json!({ "Topics": [{ "Topic": "t", "Partitions": [{}] }] }), options);
    let result = with(json!({ "HighWatermark": end, "Records": [] }), result);
    ("Fetch", 11, request, json!({ "Responses": [{ "Topic": "t", "Partitions": [result] }] }))
}

fn read(end: i64, batches: &[Json]) -> Exchange {
    fetch(json!({}), end, json!({ "Records": batches }))
}

/// A consumer of committed records gets offset 0.
fn stable_up_to(end: i64) -> Exchange {
    fetch(json!({ "IsolationLevel": 1 }), 2, json!({ "LastStableOffset": end, "Records": [batch(0, "a")] }))
}

fn search(time: i64, result: Json) -> Exchange {
    let request = json!({ "Topics": [{ "Name": "t", "Partitions": [{ "Timestamp": time }] }] });
    ("ListOffsets", 5, request, json!({ "Topics": [{ "Name": "t", "Partitions": [result] }] }))
}

fn end_transaction(commits: bool) -> Exchange {
    ("EndTxn", 3, json!({ "ProducerId": 5, "Committed": commits }), json!({}))
}

fn commit(offset: i64) -> Exchange {
    let request = json!({ "GroupId": "g", "Topics": [{ "Name": "t", "Partitions": [{ "CommittedOffset": offset }] }] });
    ("OffsetCommit", 8, request, json!({ "Topics": [{ "Name": "t", "Partitions": [{}] }] }))
}

fn committed(result: Json) -> Exchange {
    let request = json!({ "GroupId": "g", "Topics": [{ "Name": "t", "PartitionIndexes": [0] }] });
    ("OffsetFetch", 7, request, json!({ "Topics": [{ "Name": "t", "Partitions": [result] }] }))
}

fn join(sent: &str, generation: i64, told: &str) -> Exchange {
    let request = json!({ "GroupId": "g", "Protocols": [{ "Name": "range", "Metadata": { "hex": sent } }] });
    let members = json!([{ "MemberId": "m", "Metadata": { "hex": told } }]);
    let response = json!({ "GenerationId": generation, "ProtocolName": "range", "Leader": "m", "MemberId": "m", "Members": members });
    ("JoinGroup", 3, request, response)
}

/// A second member joins, and hears of this leader.
fn follow(generation: i64, leader: &str) -> Exchange {
    let (api, version, request, response) = join("01", generation, "01");
    (api, version, request, with(response, json!({ "Leader": leader, "MemberId": "n", "Members": [] })))
}

/// The leader of generation 1 joins, and is told of both members.
fn lead_both() -> Exchange {
    let (api, version, request, response) = join("01", 1, "01");
    let members = ["m", "n"].map(|id| json!({ "MemberId": id, "Metadata": { "hex": "01" } }));
    (api, version, request, with(response, json!({ "Members": members })))
}

fn sync(returned: &str) -> Exchange {
    let assignments = json!([{ "MemberId": "m", "Assignment": { "hex": "0a" } }]);
    let request = json!({ "GroupId": "g", "GenerationId": 1, "MemberId": "m", "Assignments": assignments });
    ("SyncGroup", 3, request, json!({ "Assignment": { "hex": returned } }))
}

fn metadata(topic: Json) -> Exchange {
    let listed = with(json!({ "Name": "t", "TopicId": id(1), "Partitions": [{ "LeaderId": 1 }] }), topic);
    let response = json!({ "Brokers": [{ "NodeId": 1, "Host": "h", "Port": 9 }], "Topics": [listed] });
    ("Metadata", 12, json!({ "Topics": null }), response)
}

fn configs(values: &[&str]) -> Exchange {
    let resource = json!({ "ResourceType": 2, "ResourceName": "t" });
    let configs =
        Vec::from_iter(values.iter().map(|value| json!({ "Name": "segment.ms", "Value": value, "ConfigSource": 1 })));
    let response = json!({ "Results": [with(resource.clone(), json!({ "Configs": configs }))] });
    ("DescribeConfigs", 2, json!({ "Resources": [resource] }), response)
}

fn share_fetch(acknowledged: Json, first_acquired: i64) -> Exchange {
    let request = json!({ "GroupId": "g", "Topics": [{ "TopicId": id(1), "Partitions": [{ "AcknowledgementBatches": acknowledged }] }] });
    let acquired = json!([{ "FirstOffset": first_acquired, "LastOffset": first_acquired, "DeliveryCount": 1 }]);
    (
        "ShareFetch",
        1,
        request,
        json!({ "Responses": [{ "TopicId": id(1), "Partitions": [{ "AcquiredRecords": acquired }] }] }),
    )
}

/// For each rule: what comes first, a right exchange, and one that breaks only that rule.
fn examples() -> Vec<(&'static str, Vec<Exchange>, Exchange, Exchange)> {
    let two = || vec![produce(batch(0, "a"), 0), produce(batch(0, "b"), 1)];
    let both = || read(2, &[batch(0, "a"), batch(1, "b")]);
    let retry = |offset| produce(by_producer(batch(0, "b"), 1), offset);
    let idempotent = || vec![produce(by_producer(batch(0, "a"), 0), 0), retry(1)];
    let ended = |commits| vec![produce(in_transaction(batch(0, "a")), 0), end_transaction(commits)];
    let filtered = |aborted: Json| {
        fetch(
            json!({ "IsolationLevel": 1 }),
            2,
            json!({ "Records": [in_transaction(batch(0, "a"))], "AbortedTransactions": aborted }),
        )
    };
    let listed = || filtered(json!([{ "ProducerId": 5 }]));
    let in_epochs = |first: i32| {
        let of_epoch = |batch, epoch| with(batch, json!({ "PartitionLeaderEpoch": epoch }));
        read(2, &[of_epoch(batch(0, "a"), first), of_epoch(batch(1, "b"), 3)])
    };
    let out_of_range = |records: Json| fetch(json!({}), -1, json!({ "ErrorCode": 1, "Records": records }));
    let answer = |api, version, response: Json| (api, version, json!({}), response);
    let init = |id: i64| answer("InitProducerId", 4, json!({ "ProducerId": id }));
    let acls = |acls: Json| answer("DescribeAcls", 1, json!({ "Resources": [{ "Acls": acls }] }));
    let groups = |groups: Json| answer("ListGroups", 4, json!({ "Groups": groups }));
    let group = |state: &str| json!({ "GroupId": "g", "GroupState": state });
    let coordinator = |port: i32| answer("FindCoordinator", 3, json!({ "Host": "h", "Port": port }));
    let partitions = |partitions: Json| metadata(json!({ "Partitions": partitions }));
    let (right_listing, leader) = (|| metadata(json!({})), || json!({ "LeaderId": 1 }));
    let accept = json!([{ "AcknowledgeTypes": [1] }]);
    let mut other_protocol = join("01", 1, "01");
    other_protocol.3["ProtocolName"] = "sticky".into();
    let mut no_result = search(-1, json!({}));
    no_result.3["Topics"] = json!([]);
    vec![
        (HARMS_CLIENTS, vec![], out_of_range(json!([])), out_of_range(Json::Null)),
        ("results-match", vec![], search(-1, json!({ "Offset": 0 })), no_result),
        ("known-code", vec![], heartbeat(25, 0), heartbeat(9999, 0)),
        ("one-value", vec![], configs(&["5", "5"]), configs(&["5", "five"])),
        ("one-value", vec![], inherited("7", 4), inherited("8", 4)),
        ("stale-synonym", vec![], inherited("7", 5), inherited("8", 5)),
        ("usable-address", vec![], coordinator(9), coordinator(-1)),
        ("one-of-each", vec![], right_listing(), partitions(json!([leader(), leader()]))),
        ("value-is-present", vec![], init(1), init(-1)),
        ("partitions-from-zero", vec![], right_listing(), partitions(json!([{ "LeaderId": 1, "PartitionIndex": 1 }]))),
        ("partitions-from-zero", vec![], right_listing(), partitions(json!([{ "LeaderId": 2 }]))),
        ("offered-protocol", vec![], join("01", 1, "01"), other_protocol),
        ("needless-skip", vec![], told_to_skip(json!("i")), told_to_skip(Json::Null)),
        ("non-monotonic-poll", two(), both(), read(2, &[batch(0, "a"), batch(1, "b"), batch(1, "b")])),
        ("value-is-present", vec![], read(0, &[]), fetch(json!({}), 0, json!({ "Records": null }))),
        ("falling-epoch", two(), in_epochs(3), in_epochs(4)),
        ("beyond-the-end", [two(), vec![stable_up_to(0)]].concat(), stable_up_to(1), stable_up_to(0)),
        (
            "fits-its-request",
            two(),
            search(50, json!({ "Offset": 0, "Timestamp": 50 })),
            search(50, json!({ "Offset": 0, "Timestamp": 49 })),
        ),
        ("start-moves", two(), delete_up_to_2(2), delete_up_to_2(1)),
        ("offsets-in-order", vec![], read(0, &[]), fetch(json!({}), 0, json!({ "LogStartOffset": 1 }))),
        (
            "replicas-agree",
            vec![],
            right_listing(),
            partitions(json!([{ "LeaderId": 1, "ReplicaNodes": [1], "IsrNodes": [2] }])),
        ),
        ("no-empty-entry", vec![], acls(json!([{ "Principal": "User:a" }])), acls(json!([]))),
        ("no-entry-twice", vec![], groups(json!([group("Stable")])), groups(json!([group("Stable"), group("Empty")]))),
        ("known-state", vec![], groups(json!([group("Stable")])), groups(json!([group("STABLE_1")]))),
        (
            "numbers-in-range",
            vec![],
            answer("EndTxn", 5, json!({})),
            answer("EndTxn", 5, json!({ "ProducerEpoch": -2 })),
        ),
        ("needless-throttle", vec![], heartbeat(14, 100), heartbeat(14, -1)),
        ("needless-throttle", vec![heartbeat(14, 100)], heartbeat(0, 100), heartbeat(0, 0)),
        ("lost-write", two(), read(2, &[batch(0, "a")]), read(2, &[batch(1, "b")])),
        ("lost-write", two(), search(-2, json!({ "Offset": 0 })), search(-2, json!({ "Offset": 1 }))),
        ("lost-write", two(), both(), fetch(json!({}), -1, json!({ "ErrorCode": 1 }))),
        ("lost-write", ended(true), filtered(json!([])), listed()),
        ("end-behind", two(), search(-1, json!({ "Offset": 3 })), search(-1, json!({ "Offset": 1 }))),
        ("end-behind", vec![read(5, &[])], produce(batch(0, "a"), 5), produce(batch(0, "a"), 4)),
        ("inconsistent-offset", two(), produce(batch(0, "c"), 7), produce(batch(0, "c"), 1)),
        ("inconsistent-offset", two(), both(), read(2, &[batch(0, "b")])),
        ("inconsistent-offset", idempotent(), retry(1), retry(0)),
        ("non-monotonic-send", vec![produce(batch(0, "a"), 5)], produce(batch(0, "b"), 6), produce(batch(0, "b"), 2)),
        ("duplicate", idempotent(), retry(1), retry(2)),
        ("duplicate", two(), both(), read(3, &[batch(0, "abb")])),
        ("phantom", two(), both(), read(3, &[batch(0, "abc")])),
        ("corruption", two(), both(), read(2, &[batch(0, "aB")])),
        ("changed-timestamp", two(), both(), read(2, &[json!({ "Records": [{ "Value": "a", "Timestamp": 51 }] })])),
        ("aborted-read", ended(false), listed(), filtered(json!([]))),
        ("search-skips", two(), search(50, json!({ "Offset": 0 })), search(50, json!({ "Offset": 1 }))),
        (
            "epoch-of-the-record",
            [two(), vec![in_epochs(2)]].concat(),
            search(50, json!({ "Offset": 0, "LeaderEpoch": 2 })),
            search(50, json!({ "Offset": 0, "LeaderEpoch": 3 })),
        ),
        ("accepted-twice", vec![share_fetch(accept, 1)], share_fetch(json!([]), 1), share_fetch(json!([]), 0)),
        (
            "changed-offset",
            vec![commit(3), commit(2)],
            committed(json!({ "CommittedOffset": 2 })),
            committed(json!({ "CommittedOffset": 3 })),
        ),
        (
            "changed-offset",
            vec![],
            committed(json!({ "CommittedOffset": -1 })),
            committed(json!({ "CommittedOffset": 0 })),
        ),
        (
            "changed-offset",
            vec![commit(2)],
            committed(json!({ "CommittedOffset": 2, "Metadata": null })),
            committed(json!({ "CommittedOffset": 2, "CommittedLeaderEpoch": 0 })),
        ),
        ("shared-producer-id", vec![init(1)], init(2), init(1)),
        ("stale-subscription", vec![join("01", 1, "01")], join("02", 2, "02"), join("02", 2, "01")),
        ("stale-subscription", vec![follow(1, "m")], lead_both(), join("01", 1, "01")),
        ("one-generation", vec![lead_both()], follow(1, "m"), follow(1, "n")),
        ("one-generation", vec![join("01", 2, "01")], join("01", 2, "01"), join("01", 1, "01")),
        ("changed-assignment", vec![join("01", 1, "01")], sync("0a"), sync("")),
        ("same-topic", vec![], right_listing(), metadata(json!({ "TopicId": id(2) }))),
        ("changed-config", vec![], configs(&["5"]), configs(&["6"])),
    ]
}

#[test]
fn a_write_leaves_room_for_the_unanswered_ones_ahead_of_it() {
    let protocol = definitions::bundled();
    let broken_at = |offset: i64, queue: Queue| {
        let mut checker = Checker::new(protocol, Scope::Whole, Early::ALL);
        let mut unanswered = produce(batch(0, "ab"), 0);
        unanswered.2["Acks"] = 0.into();
        let exchanges = [(create(), true), (unanswered, false), (produce(batch(0, "c"), offset), true)];
        let mut names = Vec::new();
        for ((exchange, is_answered), sent) in exchanges.into_iter().zip((0..).step_by(2)) {
            let (request, response) = frames(&exchange);
            checker.send(&request, sent, queue);
            if is_answered {
                let found = checker.receive((&request, sent), (&response, sent + 1), Way::default());
                names.extend(found.violations.iter().map(|one| one.rule.name.as_str()));
            }
        }
        names
    };
    assert_eq!(broken_at(1, Some(0)), ["overtaken-write"]);
    assert_eq!(broken_at(2, Some(0)), [""; 0]);
    // A broker may skip offsets, and may have refused a write of a case.
    assert_eq!([broken_at(9, Some(0)), broken_at(0, None)], [[""; 0]; 2]);
}

#[test]
fn each_rule_tells_a_wrong_response_from_a_right_one() {
    let mut shown = BTreeSet::from(["beyond-max-bytes", "late-answer", "late-fetch", "overtaken-write"]);
    for (rule, before, right, wrong) in examples() {
        assert_eq!(broken(&[&before[..], &[right]].concat()), [""; 0], "{rule}");
        assert_eq!(broken(&[&before[..], &[wrong]].concat()), [rule]);
        shown.insert(rule);
    }
    assert_eq!(shown, BTreeSet::from_iter(RULES.iter().map(|rule| rule.name.as_str())));
    assert!(RULES.iter().all(|rule| rule.sentence().ends_with('.')));
}

#[test]
fn only_one_partition_may_exceed_the_limit_of_a_fetch() {
    let with_limit = |limit: i64, count: i32| {
        let records = |index| json!({ "PartitionIndex": index, "HighWatermark": 1, "Records": [batch(0, "a")] });
        let asked = json!({ "MaxBytes": limit, "Topics": [{ "Partitions": Vec::from_iter((0..count).map(|index| json!({ "Partition": index }))) }] });
        let response = json!({ "Responses": [{ "Partitions": Vec::from_iter((0..count).map(records)) }] });
        broken_in(Scope::Part, 1, &[("Fetch", 11, asked, response)])
    };
    assert_eq!([with_limit(1, 1), with_limit(100, 2), with_limit(1000, 3)], [[""; 0]; 3]);
    assert_eq!([with_limit(1, 2), with_limit(100, 3)], [["beyond-max-bytes"]; 2]);
}

#[test]
fn an_answer_is_late_unless_its_request_or_a_quota_explains_that() {
    let after = |milliseconds, exchanges: &[Exchange]| broken_in(Scope::Whole, milliseconds, exchanges);
    assert_eq!(after(2500, &[heartbeat(0, 0)]), ["late-answer"]);
    assert!(after(1500, &[heartbeat(0, 0)]).is_empty() && after(2500, &[heartbeat(0, 2500)]).is_empty());
    let waiting = fetch(json!({ "MaxWaitMs": 1000 }), 0, json!({}));
    assert!(after(2500, &[waiting, join("01", 1, "01")]).is_empty());
}

#[test]
fn a_second_sync_of_the_leader_need_not_replace_the_first() {
    let without_assignments =
        ("SyncGroup", 3, json!({ "GroupId": "g", "GenerationId": 1, "MemberId": "m" }), json!({}));
    let after_both = |returned| broken(&[join("01", 1, "01"), without_assignments.clone(), sync(returned)]);
    assert!(after_both("").is_empty() && after_both("0a").is_empty());
    assert_eq!(after_both("0b"), ["changed-assignment"]);
}

#[test]
fn a_fetch_is_late_only_if_it_often_returns_at_the_end_of_its_wait() {
    let waiting = || fetch(json!({ "MaxWaitMs": 500, "MinBytes": 1 }), 1, json!({ "Records": [batch(0, "a")] }));
    let after = |milliseconds, fetches| {
        broken_in(Scope::Part, milliseconds, &[vec![produce(batch(0, "a"), 0)], vec![waiting(); fetches]].concat())
    };
    assert_eq!(after(505, 3), ["late-fetch"]);
    // A busy machine, and a broker that is only slow.
    assert!(after(505, 2).is_empty() && after(400, 9).is_empty() && after(900, 9).is_empty());
}

#[test]
fn the_wait_of_a_fetch_begins_when_its_connection_is_free() {
    let waiting = || fetch(json!({ "MaxWaitMs": 500, "MinBytes": 1 }), 1, json!({ "Records": [batch(0, "a")] }));
    // Each fetch is sent behind one that waits for 500 ms.
    let after = |milliseconds: u64, way: Way| {
        let behind = |round: u64| {
            let (sent, free) = (2000 * round, 2000 * round + 500);
            (waiting(), [sent, free + milliseconds], Way { previous_response: 1000 * free, ..way })
        };
        let write = (produce(batch(0, "a"), 0), [0, 1], to_node(1));
        broken_over_time(Scope::Part, &[write, behind(1), behind(2), behind(3)])
    };
    assert_eq!(after(501, to_node(1)), ["late-fetch"]);
    assert!(after(1, to_node(1)).is_empty());
    // A follower learns of the write later, and a quota holds a connection up.
    assert!(after(501, to_node(2)).is_empty() && after(501, Way { may_be_muted: true, ..to_node(1) }).is_empty());
}

#[test]
fn a_quota_may_hit_only_the_errors() {
    let on = |connection| Way { connection: Some(connection), ..Way::default() };
    let with_next = |times, connection| {
        let (first, refused) = ((heartbeat(0, 0), [0, 1], on(1)), (heartbeat(14, 100), [2, 3], on(1)));
        broken_over_time(Scope::Part, &[first, refused, (heartbeat(0, 0), times, on(connection))])
    };
    assert_eq!(with_next([4, 5], 1), ["needless-throttle"]);
    // The broker has muted the connection, or the success is another client's.
    assert!(with_next([4, 104], 1).is_empty() && with_next([4, 5], 2).is_empty());
}

#[test]
fn two_fields_may_disagree_in_one_response_of_a_cluster_that_others_change() {
    let partition = |partition: Json| metadata(json!({ "Partitions": [partition] }));
    for (rule, right, wrong) in [
        ("partitions-from-zero", metadata(json!({})), partition(json!({ "LeaderId": 2 }))),
        (
            "replicas-agree",
            metadata(json!({})),
            partition(json!({ "LeaderId": 1, "ReplicaNodes": [1], "IsrNodes": [2] })),
        ),
        ("offsets-in-order", read(0, &[]), fetch(json!({}), 0, json!({ "LogStartOffset": 1 }))),
        ("one-value", inherited("7", 4), inherited("8", 4)),
    ] {
        assert!(broken_in(Scope::Part, 1, &[wrong.clone(), right, wrong.clone()]).is_empty(), "{rule}");
        assert_eq!(broken_in(Scope::Part, 1, &[wrong.clone(), wrong.clone()]), [rule]);
        // One change can meet two requests that are in flight together, or two nodes.
        for (times, node) in [([1, 6], 1), ([6, 7], 2)] {
            let both = [(wrong.clone(), [0, 5], to_node(1)), (wrong.clone(), times, to_node(node))];
            assert!(broken_over_time(Scope::Part, &both).is_empty(), "{rule}");
        }
    }
}

#[test]
fn a_refused_write_counts_against_the_quota_of_bytes() {
    let (api, version, request, _) = produce(batch(0, "a"), 0);
    let results = json!([{ "Name": "t", "PartitionResponses": [{ "ErrorCode": 87, "BaseOffset": -1 }] }]);
    assert!(broken(&[(api, version, request, json!({ "Responses": results, "ThrottleTimeMs": 1021 }))]).is_empty());
}

#[test]
fn a_write_may_overtake_the_high_watermark_of_one_response() {
    let overtaken = || read(46, &[batch(46, "a")]);
    assert!(broken_in(Scope::Part, 1, &[overtaken(), read(47, &[])]).is_empty());
    assert_eq!(broken_in(Scope::Part, 1, &[overtaken(), read(46, &[])]), ["beyond-the-end"]);
    let on_a_new_leader = [(overtaken(), [0, 1], to_node(1)), (read(46, &[]), [2, 3], to_node(2))];
    assert!(broken_over_time(Scope::Part, &on_a_new_leader).is_empty());
}

#[test]
fn a_part_of_the_traffic_proves_nothing_about_a_log() {
    let foreign = [create(), read(1, &[batch(0, "a")])];
    assert_eq!(broken_in(Scope::Whole, 1, &foreign), ["phantom"]);
    assert!(broken_in(Scope::Part, 1, &foreign).is_empty() && broken_in(Scope::Whole, 1, &foreign[1..]).is_empty());
}

#[test]
fn records_may_go_once_a_request_allows_that() {
    let deletes = json!({ "Topics": [{ "Name": "t", "Partitions": [{ "Offset": 1 }] }] });
    let deleted = json!({ "Topics": [{ "Name": "t", "Partitions": [{ "LowWatermark": 1 }] }] });
    let resource = json!({ "ResourceType": 2, "ResourceName": "t" });
    let compacts = with(resource.clone(), json!({ "Configs": [{ "Name": "cleanup.policy", "Value": "compact" }] }));
    for allows in [
        ("DeleteRecords", 1, deletes, deleted),
        ("IncrementalAlterConfigs", 1, json!({ "Resources": [compacts] }), json!({ "Responses": [resource] })),
    ] {
        assert!(broken(&[produce(batch(0, "ab"), 0), allows, read(2, &[batch(1, "b")])]).is_empty());
    }
}

#[test]
fn a_forbidden_value_counts_also_in_traffic_without_a_case() {
    let (request, response) = frames(&fetch(json!({}), 0, json!({ "ErrorCode": 1, "Records": null })));
    let found = Watcher::default().judge(&request, std::time::Instant::now(), &response, Way::default());
    assert_eq!(Vec::from_iter(found.violations.iter().map(|one| one.rule.name.as_str())), [HARMS_CLIENTS]);
}
