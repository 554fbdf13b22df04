//! The proxy accuses no healthy broker.

use super::running::Running;
use super::*;

fn create_topic(socket: &mut TcpStream) {
    let configs = json!([{ "Name": "retention.ms", "Value": "-1" }]);
    let topics = json!([{ "Name": "t", "NumPartitions": 2, "ReplicationFactor": 1, "Configs": configs }]);
    ask(socket, &request("CreateTopics", 4, 1, json!({ "Topics": topics, "timeoutMs": 30_000 })));
}

/// Writes a record, and fetches it behind a fetch of an idle partition. Returns the number of responses.
fn fetch_behind_a_waiting_fetch(proxy: SocketAddr) -> usize {
    let (mut socket, mut responses) = (connect(proxy), 0);
    let records = json!({ "hex": codec::hex(&records::write(&json!([{ "Records": [{ "Value": "a" }] }])).unwrap()) });
    let topics = json!([{ "Name": "t", "PartitionData": [{ "Index": 0, "Records": records }] }]);
    let write = request("Produce", 7, 2, json!({ "Acks": -1, "TimeoutMs": 30_000, "TopicData": topics }));
    // A new partition needs a moment to get its leader.
    while body("Produce", 7, &ask(&mut socket, &write))["Responses"][0]["PartitionResponses"][0]["ErrorCode"] != 0 {
        responses += 1;
        assert!(responses < 300, "the broker takes no record");
        std::thread::sleep(Duration::from_millis(100));
    }
    let fetch = |partition: i32| {
        let topics = json!([{ "Topic": "t", "Partitions": [{ "Partition": partition, "PartitionMaxBytes": 1000 }] }]);
        request("Fetch", 10, partition, json!({ "MaxWaitMs": 500, "MinBytes": 1, "Topics": topics }))
    };
    for _ in 0..5 {
        socket.write_all(&[fetch(1), fetch(0)].concat()).unwrap();
        read(&mut socket);
        assert_eq!(body("Fetch", 10, &read(&mut socket))["Responses"][0]["Partitions"][0]["HighWatermark"], 1);
    }
    responses + 11
}

#[test]
fn a_fetch_behind_a_waiting_one_is_not_late() {
    let broker = fake_broker::start(0, None).unwrap().0;
    create_topic(&mut connect(broker));
    let proxy = Running::start(broker);
    let responses = fetch_behind_a_waiting_fetch(proxy.address);
    let (code, output) = proxy.stop(responses);
    assert_eq!(code, Some(0), "{output}");
}

/// Plays each exchange on a connection of its own.
fn through_the_proxy(api: &str, version: i16, exchanges: &[(&Json, &Json)]) -> (Option<i32>, String) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (proxy, mut open) = (Running::start(listener.local_addr().unwrap()), Vec::new());
    for (asked, answer) in exchanges {
        let mut client = connect(proxy.address);
        let mut broker = listener.accept().unwrap().0;
        client.write_all(&request(api, version, 1, Json::clone(asked))).unwrap();
        read(&mut broker);
        broker.write_all(&response(api, version, 1, Json::clone(answer))).unwrap();
        read(&mut client);
        open.push((client, broker));
    }
    proxy.stop(exchanges.len())
}

#[test]
fn a_quota_of_one_client_may_first_hit_an_error() {
    let (asked, missing) = (json!({ "Topics": null }), json!([{ "Name": "t", "ErrorCode": 3 }]));
    let throttled = json!({ "ThrottleTimeMs": 1000, "Topics": missing });
    let (code, output) = through_the_proxy("Metadata", 4, &[(&asked, &json!({})), (&asked, &throttled)]);
    assert_eq!(code, Some(0), "{output}");
}

#[test]
fn a_leader_may_be_missing_among_the_nodes_once() {
    let asked = json!({ "Topics": null });
    let fenced = json!({ "Topics": [{ "Name": "t", "Partitions": [{ "LeaderId": 2 }] }] });
    for (second, due) in [(&json!({}), 0), (&fenced, 1)] {
        let (code, output) = through_the_proxy("Metadata", 4, &[(&asked, &fenced), (&asked, second)]);
        assert_eq!(code, Some(due), "{output}");
    }
}

#[test]
fn a_stale_default_among_the_synonyms_breaks_no_must() {
    let resource = json!({ "ResourceType": 2, "ResourceName": "t" });
    let synonym = json!({ "Name": "log.message.timestamp.after.max.ms", "Value": i64::MAX.to_string(), "Source": 5 });
    let mut result = resource.clone();
    result["Configs"] = json!([
        { "Name": "message.timestamp.after.max.ms", "Value": "86400000", "ConfigSource": 5, "Synonyms": [synonym] },
    ]);
    let exchange = (&json!({ "Resources": [resource], "IncludeSynonyms": true }), &json!({ "Results": [result] }));
    let (_, output) = through_the_proxy("DescribeConfigs", 1, &[exchange; 2]);
    assert!(output.contains("stale-synonym, a should") && !output.contains("a must"), "{output}");
}

#[test]
#[ignore = "needs Java and Maven"]
fn apache_kafka_breaks_no_must_with_pipelines_quotas_and_deprecated_configs() {
    let kafka = crate::apache_kafka::start("3.9.2", "log.message.timestamp.difference.max.ms=9000000000000");
    let mut direct = connect(kafka.address());
    create_topic(&mut direct);
    let proxy = Running::start(kafka.address());
    let mut responses = fetch_behind_a_waiting_fetch(proxy.address);

    let resources = json!([{ "ResourceType": 2, "ResourceName": "t", "ConfigurationKeys": null }]);
    let describe = request("DescribeConfigs", 1, 3, json!({ "Resources": resources, "IncludeSynonyms": true }));
    let mut socket = connect(proxy.address);
    for _ in 0..2 {
        ask(&mut socket, &describe);
        responses += 1;
    }

    let entity = json!([{ "EntityType": "client-id", "EntityName": "test" }]);
    let entries = json!([{ "Entity": entity, "Ops": [{ "Key": "request_percentage", "Value": 0.01 }] }]);
    ask(&mut direct, &request("AlterClientQuotas", 0, 4, json!({ "Entries": entries })));
    let missing =
        request("Metadata", 4, 5, json!({ "Topics": [{ "Name": "missing" }], "AllowAutoTopicCreation": false }));
    let mut is_throttled = false;
    while !is_throttled {
        is_throttled = body("Metadata", 4, &ask(&mut socket, &missing))["ThrottleTimeMs"] != 0;
        responses += 1;
        assert!(responses < 5000, "the quota has no effect");
    }
    ask(&mut socket, &request("Metadata", 4, 6, json!({ "Topics": [] })));
    let (_, output) = proxy.stop(responses + 1);
    kafka.stop();
    assert!(output.contains("\n1 deviations") && output.contains("stale-synonym, a should"), "{output}");
}
