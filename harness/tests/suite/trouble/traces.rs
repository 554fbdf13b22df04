//! What a case leaves on a broker, and what the log says before it changes one.

use std::fs;
use std::net::SocketAddr;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use super::{editor, start, wait_for};

/// Runs a case of a user. Returns the exit code and the output.
fn certify(broker: SocketAddr, api: &str, versions: &str, given: Json, steps: Json) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().unwrap();
    let case = json!({
        "id": "mine", "versions": versions, "level": "should", "consent": "writes", "cite": [format!("{api}Response")],
        "requires": "The broker answers each of these requests.", "given": given, "steps": steps,
    });
    let file = folder.path().join(format!("mine/broker/{}.json", cases::kebab(api)));
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(file, json!({ "api": api, "cases": [case] }).to_string()).unwrap();
    let line = format!("certify broker {broker} --allow-writes --level should --vectors mine --case broker/*/*/mine");
    let code = start(folder.path(), &line, "log").wait().unwrap().code();
    (code, fs::read_to_string(folder.path().join("log")).unwrap())
}

/// One member joins, a second one only asks for its id, and a third starts a rebalance. That waits for the second.
fn leave_a_pending_member(broker: SocketAddr) -> (Option<i32>, String) {
    let join = |id: &str| {
        json!({
            "GroupId": "$group", "SessionTimeoutMs": 45_000, "RebalanceTimeoutMs": 45_000, "MemberId": id,
            "ProtocolType": "consumer", "Protocols": [{ "Name": "range", "Metadata": { "hex": "00000000000000000000" } }],
        })
    };
    let steps = json!([
        { "send": join(""), "expect": 79, "keep": { "first": "MemberId" } },
        { "send": join("$first"), "expect": 0 },
        { "send": join(""), "expect": 79 },
        { "version": 3, "send": join(""), "expect": "silent" },
    ]);
    certify(broker, "JoinGroup", "5", json!({ "group": true }), steps)
}

#[test]
fn a_member_that_has_only_its_id_leaves() {
    let (sender, apis) = channel();
    let broker = editor::start(fake_broker::start(0, None).unwrap().0, move |response| _ = sender.send(response.api));
    let (code, output) = leave_a_pending_member(broker);
    assert_eq!(code, Some(0), "{output}");
    // The other members leave only after a refused deletion.
    let first = apis.try_iter().find(|api| ["LeaveGroup", "DeleteGroups"].contains(api));
    assert_eq!(first, Some("LeaveGroup"));
}

#[test]
#[ignore = "needs Java and Maven"]
fn apache_kafka_deletes_the_group_of_a_pending_member_before_its_rebalance_times_out() {
    let kafka = crate::apache_kafka::start("4.4.0", "");
    let began = Instant::now();
    let (code, output) = leave_a_pending_member(kafka.address());
    let (time, left) = (began.elapsed(), super::count_resources(kafka.address()));
    kafka.stop();
    // The topic of offsets stays.
    assert!(code == Some(0) && left == 1 && time < Duration::from_secs(45), "{left} left after {time:?}: {output}");
}

#[test]
fn a_write_without_a_producer_is_not_repeated() {
    let topic = json!({ "Name": "$prefix-more", "NumPartitions": 1, "ReplicationFactor": 1 });
    let data = json!({ "Name": "$prefix-more", "PartitionData": [{ "Records": [{ "Records": [{ "Value": "a" }] }] }] });
    let end = json!({ "Name": "$prefix-more", "Partitions": [{ "Timestamp": -1 }] });
    let steps = json!([
        { "api": "CreateTopics", "version": 4, "send": { "Topics": [topic], "timeoutMs": 5000 }, "expect": 0 },
        { "send": { "Acks": -1, "TimeoutMs": 5000, "TopicData": [data] }, "expect": 0 },
        {
            "api": "ListOffsets", "version": 5, "send": { "ReplicaId": -1, "Topics": [end] },
            "expect": { "Topics[0].Partitions[0].Offset": 1 },
        },
    ]);
    let given = json!({ "topic": {}, "settings": ["repeated", "idempotent"] });
    let (code, output) = certify(fake_broker::start(0, None).unwrap().0, "Produce", "8", given, steps);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn the_log_says_how_to_undo_a_config_before_it_changes() {
    let folder = tempfile::tempdir().unwrap();
    let (log, (sender, logs)) = (folder.path().join("log"), channel());
    let broker = editor::start(fake_broker::start(0, None).unwrap().0, move |response| {
        if response.api == "IncrementalAlterConfigs" {
            let _ = sender.send(fs::read_to_string(&log).unwrap());
        }
    });
    let case = "broker/incremental-alter-configs/v1/broker-set-and-delete";
    let line = format!("certify broker {broker} --allow-writes --allow-broker-writes --allow-any-writes --case {case}");
    let mut run = start(folder.path(), &line, "log");
    let log = wait_for("a change", || logs.try_recv().ok());
    assert!(run.wait().unwrap().success());
    assert!(log.contains(&format!("kafka-configs.sh --bootstrap-server {broker} --alter")), "{log}");
    assert!(log.contains("--delete-config log.flush.interval.messages"), "{log}");
}
