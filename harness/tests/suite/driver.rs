//! The suite's own client, as the commands use it.

use std::thread;
use std::time::Duration;

use base::peer::{Adapter, Answer, PeerVersion, manifests};
use brokers::run::{LiveBroker, Target};
use clients::server::model::login::{PASSWORD, USER};
use kafka_conform::interop::settings;
use kafka_conform::tester::{fake_broker, fake_client::FakeClient};
use serde_json::{Value as Json, json};

use crate::apache_kafka::{build, start, stop};

fn with_topic(address: std::net::SocketAddr, partitions: i32) -> LiveBroker<'static> {
    let broker = LiveBroker::connect(Target::new(vec![address], "broker"), definitions::bundled(), settings()).unwrap();
    let topic = json!({ "Name": "t", "NumPartitions": partitions, "ReplicationFactor": 1 });
    let created = broker.answer_to("CreateTopics", &json!({ "Topics": [topic], "timeoutMs": 10_000 })).unwrap();
    assert_eq!(created["Topics"][0]["ErrorCode"], 0);
    broker
}

/// The values of all records in the result of `consume`.
fn values(result: &Json) -> Vec<&str> {
    let parts = result["Responses"].as_array().unwrap_or_else(|| panic!("{result}"));
    parts
        .iter()
        .flat_map(|part| part["Records"].as_array().unwrap())
        .map(|one| one["Value"].as_str().unwrap())
        .collect()
}

#[test]
fn the_log_shows_connections_and_no_password() {
    let address = fake_broker::start(0, None).unwrap().1.sasl.unwrap().0.to_string();
    let folder = tempfile::tempdir().unwrap();
    let file = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username={USER}\nsasl.password={PASSWORD}\n"
    );
    std::fs::write(folder.path().join("client.properties"), file).unwrap();
    let log = |more: &[&str]| {
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_kafka-conform"));
        command.args([
            "certify",
            "broker",
            &address,
            "--config",
            "client.properties",
            "--case",
            "broker/metadata/v0/*",
        ]);
        String::from_utf8(command.args(more).current_dir(&folder).output().unwrap().stderr).unwrap()
    };
    let (verbose, line) = (log(&["--verbose"]), format!("{address}: connected, logged in by PLAIN"));
    assert!(verbose.contains(&line) && !verbose.contains(PASSWORD), "{verbose}");
    assert!(!log(&[]).contains(&line));
}

#[test]
#[ignore = "needs Java and Maven"]
fn our_consumer_shares_a_group_with_the_java_client() {
    // The first member to join is the leader. The group waits for the second.
    let kafka = start("4.4.0", "group.initial.rebalance.delay.ms=6000");
    with_topic(kafka.address(), 2);
    let bootstrap = kafka.address().to_string();
    let manifest = manifests(&[]).unwrap().into_iter().find(|manifest| manifest.name == "kafka-admin-client").unwrap();
    let java = PeerVersion { manifest, version: "4.4.0".to_owned() };
    build(&java);
    let mut java = Adapter::start(java.launch().unwrap()).unwrap();
    let value = |answer| match answer {
        Answer::Line(mut line) if line.get("value").is_some() => line["value"].take(),
        other => panic!("{other:?}"),
    };
    let one = |partition, value| json!({ "Topic": "t", "Partition": partition, "Records": [{ "Value": value }] });
    let produce = json!({ "op": "produce", "bootstrap": bootstrap, "resources": [one(0, "a"), one(1, "b")], "timeout_ms": 60_000 });
    value(java.ask(produce, Duration::from_secs(90)));
    for (group, delays) in [("led-by-java", [0, 3]), ("led-by-us", [3, 0])] {
        let consume = json!({ "op": "consume", "bootstrap": bootstrap, "resources": [{ "Topic": "t" }], "group": group, "count": 1, "timeout_ms": 60_000 });
        let [of_java, of_us] = delays.map(Duration::from_secs);
        let (theirs, ours) = thread::scope(|scope| {
            let ours = scope.spawn(|| {
                thread::sleep(of_us);
                FakeClient::new("").drive(&consume)
            });
            thread::sleep(of_java);
            (value(java.ask(consume.clone(), Duration::from_secs(90))), value(ours.join().unwrap()))
        });
        let mut both = [values(&theirs), values(&ours)];
        both.sort();
        assert_eq!(both, [["a"], ["b"]], "{group}");
        assert_eq!(ours["Responses"].as_array().unwrap().len(), 1, "{group}: {ours}");
    }
    java.stop();
    stop(kafka);
}
