//! Compares what we open with what Apache Kafka reads from its own bytes. `Offsets.java` writes both.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use codec::{hex, parse_hex, uuid_text};
use serde_json::{Value as Json, json};
use show::offsets::Record;
use show::{Alone, Closed, Message};

struct Line {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    /// Kafka's JSON of the key and the value.
    read: [Json; 2],
}

fn lines(source: &str) -> Vec<Line> {
    let columns = include_str!("apache-kafka.txt").lines().map(|line| line.split('\t').collect::<Vec<_>>());
    let line = |columns: Vec<&str>| Line {
        key: (columns[1] != "-").then(|| parse_hex(columns[1]).unwrap()),
        value: (columns[2] != "-").then(|| parse_hex(columns[2]).unwrap()),
        read: [3, 4].map(|at| if columns[at] == "-" { Json::Null } else { columns[at].parse().unwrap() }),
    };
    columns.filter(|columns| columns[0] == source).map(line).collect()
}

fn opened(key: Option<&[u8]>, value: Option<&[u8]>) -> Json {
    let mut json = Vec::new();
    let is_valid = Record { offset: 5, timestamp: 6, key, value }.write(&mut json).unwrap();
    let json: Json = serde_json::from_slice(&json).unwrap();
    assert_eq!(is_valid, json.get("Error").is_none(), "{json}");
    json
}

/// Kafka's names start in lower case, and it has base64 for bytes and ids. It omits a tagged field with the default
/// value, so we may have more fields unless `is_filled`.
fn assert_same(ours: &Json, theirs: &Json, is_filled: bool) {
    match (ours, theirs) {
        (Json::Object(ours), Json::Object(theirs)) => {
            assert!(!is_filled || ours.len() == theirs.len(), "{ours:?} is not {theirs:?}");
            for (name, value) in theirs {
                assert_same(&ours[&(name[..1].to_uppercase() + &name[1..])], value, is_filled);
            }
        }
        (Json::Array(ours), Json::Array(theirs)) if ours.len() == theirs.len() => {
            ours.iter().zip(theirs).for_each(|(ours, theirs)| assert_same(ours, theirs, is_filled));
        }
        (Json::Object(ours), Json::String(theirs)) => assert_eq!(ours["hex"], hex(&STANDARD.decode(theirs).unwrap())),
        (Json::String(ours), Json::String(id)) if ours != id => {
            assert_eq!(*ours, uuid_text(&URL_SAFE_NO_PAD.decode(id).unwrap().try_into().unwrap()));
        }
        (_, Json::Number(theirs)) => assert_eq!(records::number(ours), theirs.as_i64()),
        _ => assert_eq!(ours, theirs),
    }
}

fn alone(what: Alone<'_>, bytes: &[u8]) -> Json {
    let message = Message::read_alone(what, bytes).unwrap();
    assert!(message.is_valid(), "{}", hex(bytes));
    message.body().unwrap().value().to_json()
}

#[test]
fn each_record_type_is_read_in_each_version_as_kafka_reads_it() {
    let mut seen = BTreeSet::new();
    for Line { key, value, read } in lines("classes") {
        let (key, value) = (key.unwrap(), value.unwrap());
        let record = opened(Some(&key), Some(&value));
        assert_same(&json!([record["Key"], record["Value"]]), &json!(read), true);
        assert_same(
            &json!([alone(Alone::OffsetsKey, &key), alone(Alone::OffsetsValue(&key), &value)]),
            &json!(read),
            true,
        );
        seen.insert((record["Type"].as_i64(), record["Version"].as_i64()));
    }
    // Offset commits and classic groups have five versions, and the other twenty types have one.
    assert_eq!(seen.len(), 30);
}

#[test]
fn what_a_broker_wrote_is_read_as_kafka_reads_it() {
    let mut all = Vec::new();
    for Line { key, value, read } in lines("broker") {
        let record = opened(key.as_deref(), value.as_deref());
        assert_same(&json!([record["Key"], record["Value"]]), &json!(read), false);
        all.push(record);
    }
    let of =
        |name: &'static str| all.iter().filter(move |record| record["Name"] == name).map(|record| &record["Value"]);
    assert!(of("OffsetCommit").any(|value| value["Offset"] == 42 && value["Metadata"] == "note"));
    assert!(of("OffsetCommit").any(Json::is_null) && of("ConsumerGroupMetadata").any(Json::is_null));
    assert!(of("ShareGroupMemberMetadata").any(|value| value["SubscribedTopicNames"] == json!(["orders"])));
    let member = of("GroupMetadata").find_map(|value| value["Members"].get(0)).unwrap();
    assert_eq!(member["Subscription"]["subscription"]["Topics"], json!(["orders"]));
    assert_eq!(
        member["Assignment"]["assignment"]["AssignedPartitions"],
        json!([{ "Topic": "orders", "Partitions": [0] }])
    );
}

#[test]
fn the_consumer_protocol_is_read_in_each_version_as_kafka_reads_it() {
    for (name, what) in [("subscription", Alone::Subscription), ("assignment", Alone::Assignment)] {
        let lines = lines(name);
        assert_eq!(lines.len(), 4);
        lines.iter().for_each(|line| assert_same(&alone(what, line.value.as_ref().unwrap()), &line.read[1], true));
        // A later version may only append fields (KIP-429).
        let later = [&[0, 9], &lines[3].value.as_ref().unwrap()[2..], b"new"].concat();
        let message = Message::read_alone(what, &later).unwrap();
        assert_same(&message.body().unwrap().value().to_json(), &lines[3].read[1], true);
        assert!(message.errors().is_empty() && message.anomaly_count() == 1);
        assert!(matches!(Message::read_alone(what, b"\xff\xff"), Err(Closed::Malformed(_))));
    }
}

#[test]
fn what_is_unknown_stays_bytes_and_what_is_invalid_says_why() {
    const GROUP: &[u8] = b"\0\x02\0\x01g";
    let unknown = opened(Some(b"\0\x63k"), Some(b"\0\0v"));
    let expected = json!({ "Offset": 5, "Timestamp": 6, "Type": 99, "Name": null, "Key": { "hex": "00636b" },
        "Version": null, "Value": { "hex": "000076" } });
    assert_eq!(unknown, expected);
    let later = opened(Some(GROUP), Some(b"\0\x63v"));
    assert_eq!(
        (&later["Key"]["Group"], &later["Value"]["hex"], later.get("Error")),
        (&json!("g"), &json!("006376"), None)
    );
    for (key, value, why) in [
        (None, None, "no type"),
        (Some(&GROUP[..4]), None, "key: Group"),
        (Some(GROUP), Some(&b"\0"[..]), "no version"),
        (Some(GROUP), Some(b"\0\0\0"), "value: ProtocolType"),
    ] {
        let record = opened(key, value);
        assert!(record["Error"].as_str().unwrap().contains(why), "{record}");
    }
}
