//! The model cluster, driven over sockets and steered by scripts.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use codec::{AbsentFields, ApiVersion, ErrorCode, MessageKind, Value};
use kafka_conform::tester::fake_broker::{Script, play};
use serde_json::{Value as Json, json};

/// Returns the response body, or `None` if the broker closes the connection.
fn ask(address: SocketAddr, api: &str, version: i16, body: &Json) -> Option<Json> {
    let protocol = definitions::bundled();
    let layout = |kind| protocol.frame_layout(protocol.api(api, kind).unwrap(), ApiVersion(version)).unwrap();
    let (request, response) = (layout(MessageKind::Request), layout(MessageKind::Response));
    let key = protocol.api(api, MessageKind::Request).unwrap().api_key.unwrap();
    let header = json!({ "RequestApiKey": key.0, "RequestApiVersion": version });
    let header = Value::from_json(&request.header, &header, AbsentFields::Drop).unwrap();
    let body = Value::from_json(&request.body, body, AbsentFields::Drop).unwrap();
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    stream.write_all(&codec::encode_frame(&request, &header, &body).unwrap()).unwrap();
    let mut frame = vec![0; 4];
    stream.read_exact(&mut frame).ok()?;
    frame.resize(4 + u32::from_be_bytes(*frame.first_chunk()?) as usize, 0);
    stream.read_exact(&mut frame[4..]).ok()?;
    let decoded = codec::decode_frame(&response, &frame).unwrap();
    Some(decoded.body().value().to_json())
}

/// Starts a cluster and returns the addresses that its Metadata lists.
fn cluster<const NODES: usize>(script: Json) -> [SocketAddr; NODES] {
    let (first, _) = play(0, None, serde_json::from_value(script).unwrap()).unwrap();
    let metadata = ask(first, "Metadata", 1, &json!({ "Topics": [] })).unwrap();
    let address = |broker: &Json| SocketAddr::new(first.ip(), broker["Port"].as_u64().unwrap().try_into().unwrap());
    metadata["Brokers"].as_array().unwrap().iter().map(address).collect::<Vec<_>>().try_into().unwrap()
}

fn code(result: &Json) -> ErrorCode {
    ErrorCode(result["ErrorCode"].as_i64().unwrap().try_into().unwrap())
}

fn batch() -> Json {
    json!({ "hex": codec::hex(&records::write(&json!([{ "Records": [{ "Value": "a" }] }])).unwrap()) })
}

fn produce(node: SocketAddr, partition: i32) -> ErrorCode {
    let topic = json!({ "Name": "t", "PartitionData": [{ "Index": partition, "Records": batch() }] });
    let answer = ask(node, "Produce", 9, &json!({ "Acks": -1, "TopicData": [topic] })).unwrap();
    code(&answer["Responses"][0]["PartitionResponses"][0])
}

/// Fetches from partition 0, and waits far longer than [`ask`] does if it is empty.
fn fetch(node: SocketAddr, epoch: i32) -> Json {
    let topic = json!({ "Topic": "t", "Partitions": [{ "CurrentLeaderEpoch": epoch, "PartitionMaxBytes": 1000 }] });
    let asked = json!({ "MinBytes": 1, "MaxWaitMs": 3_600_000, "Topics": [topic] });
    ask(node, "Fetch", 12, &asked).unwrap()["Responses"][0]["Partitions"][0].take()
}

/// A reply that fails the first Heartbeat after a request of `api`, and does `what`. See [`trigger`].
fn once_after(api: &str, mut what: Json) -> Json {
    let reply = json!({ "api": "Heartbeat", "after": api, "times": 1, "value": { "ErrorCode": -1 } });
    what.as_object_mut().unwrap().extend(reply.as_object().unwrap().clone());
    what
}

/// Returns when the reply of [`once_after`] was used, so the other request has arrived.
fn trigger(node: SocketAddr) {
    let is_used = |_| code(&ask(node, "Heartbeat", 0, &json!({})).unwrap()) == ErrorCode::UNKNOWN_SERVER_ERROR;
    assert!((0..10_000).any(is_used));
}

#[test]
fn only_the_leader_serves_a_partition_and_a_move_fences_the_old_epoch() {
    let moves = json!([{ "topic": "t", "partition": 0, "to": 3 }]);
    let replies = [once_after("Produce", json!({ "moves": moves }))];
    let nodes =
        cluster::<3>(json!({ "nodes": [1, 2, 3], "topics": ["t"], "records": { "2": [] }, "replies": replies }));
    let leaders = || {
        let answer = ask(nodes[1], "Metadata", 9, &json!({ "Topics": null })).unwrap();
        let partitions = answer["Topics"][0]["Partitions"].as_array().unwrap();
        partitions.iter().map(|one| json!([one["LeaderId"], one["LeaderEpoch"]])).collect::<Json>()
    };
    let (served, refused) = (ErrorCode::NONE, ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(leaders(), json!([[1, 0], [2, 0], [3, 0]]));
    assert_eq!(nodes.map(|node| produce(node, 0)), [served, refused, refused]);
    trigger(nodes[0]);
    assert_eq!(leaders(), json!([[3, 1], [2, 0], [3, 0]]));
    assert_eq!(nodes.map(|node| produce(node, 0)), [refused, refused, served]);
    assert_eq!(nodes.map(|node| code(&fetch(node, 1))), [refused, refused, served]);
    assert_eq!(code(&fetch(nodes[2], 0)), ErrorCode::FENCED_LEADER_EPOCH);
    assert_eq!(code(&fetch(nodes[2], 2)), ErrorCode::UNKNOWN_LEADER_EPOCH);
    let bytes = codec::parse_hex(fetch(nodes[2], 1)["Records"]["hex"].as_str().unwrap()).unwrap();
    let batches = records::OwnedBatch::read_all(&bytes, &mut records::Budget::default()).unwrap();
    assert_eq!(batches.iter().map(|batch| batch.partition_leader_epoch).collect::<Vec<_>>(), [0, 1]);
    let partitions = [0, 1, 2].map(|epoch| json!({ "LeaderEpoch": epoch }));
    let asked = json!({ "Topics": [{ "Topic": "t", "Partitions": partitions }] });
    let ends = ask(nodes[2], "OffsetForLeaderEpoch", 4, &asked).unwrap();
    assert_eq!([0, 1, 2].map(|epoch| ends["Topics"][0]["Partitions"][epoch]["EndOffset"].clone()), [1, 2, -1]);
}

#[test]
fn only_the_coordinator_serves_a_group_or_a_transaction_and_its_state_moves_along() {
    let moves = json!([{ "group": "c", "to": 2 }, { "transaction": "c", "to": 3 }]);
    let replies = [once_after("Metadata", json!({ "moves": moves }))];
    let nodes = cluster::<3>(json!({ "nodes": [1, 2, 3], "topics": ["t"], "replies": replies }));
    let find = |kind: i8| ask(nodes[2], "FindCoordinator", 3, &json!({ "Key": "c", "KeyType": kind })).unwrap();
    let init = json!({ "TransactionalId": "c", "TransactionTimeoutMs": 60_000 });
    let init = |node| ask(node, "InitProducerId", 4, &init).unwrap();
    let commit = json!({ "GroupId": "c", "Topics": [{ "Name": "t", "Partitions": [{ "CommittedOffset": 5 }] }] });
    let commit = |node| code(&ask(node, "OffsetCommit", 8, &commit).unwrap()["Topics"][0]["Partitions"][0]);
    let offsets = |node| ask(node, "OffsetFetch", 7, &json!({ "GroupId": "c", "Topics": null })).unwrap();
    let (served, refused) = (ErrorCode::NONE, ErrorCode::NOT_COORDINATOR);
    // "c" is byte 99, which three nodes divide.
    assert_eq!([0, 1].map(|kind| find(kind)["NodeId"].clone()), [1, 1]);
    assert_eq!(nodes.map(commit), [served, refused, refused]);
    assert_eq!(nodes.map(|node| code(&init(node))), [served, refused, refused]);
    trigger(nodes[0]);
    assert_eq!([0, 1].map(|kind| find(kind)["Port"].clone()), [nodes[1].port(), nodes[2].port()]);
    assert_eq!(nodes.map(|node| code(&offsets(node))), [refused, served, refused]);
    assert_eq!(offsets(nodes[1])["Topics"][0]["Partitions"][0]["CommittedOffset"], 5);
    assert_eq!(init(nodes[2])["ProducerEpoch"], 1);
    let group = json!({ "GroupId": "c" });
    let join = json!({ "GroupId": "c", "SessionTimeoutMs": 10_000 });
    let transaction = json!({ "TransactionalId": "c" });
    for (api, asked) in [
        ("JoinGroup", &join),
        ("SyncGroup", &group),
        ("Heartbeat", &group),
        ("LeaveGroup", &group),
        ("ConsumerGroupHeartbeat", &group),
        ("AddOffsetsToTxn", &transaction),
        ("EndTxn", &transaction),
    ] {
        assert_eq!(code(&ask(nodes[0], api, 1, asked).unwrap()), refused, "{api}");
    }
}

#[test]
fn a_waiting_fetch_ends_with_a_record_with_a_move_or_with_the_clock() {
    let moves = json!({ "moves": [{ "topic": "t", "partition": 0, "to": 2 }] });
    for (what, writes, error, end) in [
        (json!({}), true, ErrorCode::NONE, 1),
        (moves, false, ErrorCode::NOT_LEADER_OR_FOLLOWER, -1),
        (json!({ "advance_ms": 3_600_000 }), false, ErrorCode::NONE, 0),
    ] {
        let [node, _] = cluster(json!({ "nodes": [1, 2], "topics": ["t"], "replies": [once_after("Fetch", what)] }));
        let waiting = std::thread::spawn(move || fetch(node, -1));
        trigger(node);
        assert!(!writes || produce(node, 0) == ErrorCode::NONE);
        let fetched = waiting.join().unwrap();
        assert_eq!((code(&fetched), &fetched["HighWatermark"]), (error, &json!(end)));
    }
}

#[test]
fn sessions_and_transactions_time_out_by_the_clock_of_the_script() {
    let [node] = cluster(json!({ "replies": [{ "api": "ApiVersions", "advance_ms": 400_000 }] }));
    let join = json!({ "GroupId": "g", "SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 3_600_000, "ProtocolType": "consumer", "Protocols": [{ "Name": "range" }] });
    let member = ask(node, "JoinGroup", 3, &join).unwrap()["MemberId"].take();
    let beat = json!({ "GroupId": "g", "MemberId": member, "GenerationId": 1 });
    ask(node, "InitProducerId", 4, &json!({ "TransactionalId": "x", "TransactionTimeoutMs": 600_000 })).unwrap();
    let send = |api, asked: &Json| code(&ask(node, api, 2, asked).unwrap());
    let both = || [send("Heartbeat", &beat), send("AddOffsetsToTxn", &json!({ "TransactionalId": "x" }))];
    let advance = || ask(node, "ApiVersions", 0, &json!({})).unwrap();
    assert_eq!(both(), [ErrorCode::NONE; 2]);
    advance();
    assert_eq!(both(), [ErrorCode::NONE; 2]);
    advance();
    assert_eq!(both(), [ErrorCode::NONE, ErrorCode::PRODUCER_FENCED], "only a session is renewed");
    advance();
    advance();
    assert_eq!(both()[0], ErrorCode::UNKNOWN_MEMBER_ID);
}

#[test]
fn an_api_that_the_model_lacks_closes_the_connection_unless_the_script_answers_it() {
    let replies = json!([{ "api": "ShareGroupDescribe", "times": 1, "value": { "Groups": [{ "GroupId": "g" }] } }]);
    let [node] = cluster(json!({ "caps": { "ShareGroupDescribe": "1" }, "replies": replies }));
    assert_eq!(ask(node, "ShareGroupDescribe", 1, &json!({})).unwrap()["Groups"][0]["GroupId"], "g");
    assert_eq!(ask(node, "ShareGroupDescribe", 1, &json!({})), None);
    assert_eq!(ask(node, "DescribeQuorum", 0, &json!({})), None);
}

#[test]
fn a_broker_does_as_its_script_says_and_else_as_it_would() {
    let script: Script = serde_json::from_value(json!({
        "caps": { "DescribeConfigs": "0-1", "Fetch": "none" },
        "topics": ["orders"],
        "replies": [
            { "api": "Metadata", "times": 1, "value": { "ControllerId": 9 } },
            { "api": "Metadata", "after": "FindCoordinator", "close": true },
            { "api": "CreateTopics", "value": { "Topics": [{ "Name": "new", "ErrorCode": 41 }] } },
        ],
    }))
    .unwrap();
    script.check().unwrap();
    let (address, _) = play(0, None, script).unwrap();
    let versions = ask(address, "ApiVersions", 0, &json!({})).unwrap();
    let listed = versions["ApiKeys"].as_array().unwrap();
    let of = |key: i64| listed.iter().find(|api| api["ApiKey"] == key).map(|api| api["MaxVersion"].clone());
    assert_eq!((of(32), of(1), of(3)), (Some(json!(1)), None, Some(json!(13))));
    assert_eq!(ask(address, "DescribeConfigs", 2, &json!({ "Resources": [] })), None);

    let metadata = || ask(address, "Metadata", 1, &json!({ "Topics": null }));
    let (first, second) = (metadata().unwrap(), metadata().unwrap());
    assert_eq!((&first["ControllerId"], &first["Topics"][0]["Name"]), (&json!(9), &json!("orders")));
    assert_eq!(second["ControllerId"], 1);
    let created = ask(
        address,
        "CreateTopics",
        2,
        &json!({ "Topics": [{ "Name": "new", "NumPartitions": 1, "ReplicationFactor": 1 }] }),
    );
    assert_eq!(created.unwrap()["Topics"][0]["ErrorCode"], 41);
    let names = metadata().unwrap()["Topics"].as_array().unwrap().len();
    assert_eq!(names, 1, "a request with a scripted response has no effect");
    ask(address, "FindCoordinator", 0, &json!({ "Key": "g" })).unwrap();
    assert_eq!(metadata(), None);
}

#[test]
fn what_a_script_cannot_have_is_told() {
    let wrong = |json: Json| serde_json::from_value::<Script>(json).unwrap().check().unwrap_err();
    assert!(wrong(json!({ "caps": { "Fetsch": "1" } })).contains("no API"));
    assert!(wrong(json!({ "caps": { "Fetch": "x" } })).contains("versions of Fetch"));
    let moves = json!([{ "group": "g", "to": 2 }]);
    assert!(wrong(json!({ "replies": [{ "api": "Fetch", "moves": moves }] })).contains("unknown node"));
    assert!(wrong(json!({ "nodes": [1], "down": [1] })).contains("`down`"));
    assert!(wrong(json!({ "records": { "0": [{ "Magik": 2 }] } })).contains("records.0"));
}
