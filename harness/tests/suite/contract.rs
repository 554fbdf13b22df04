//! A value that Apache Kafka never gives fails a run if real clients suffer from it, and is only listed otherwise.

use std::path::Path;

use kafka_conform::tester::fake_broker::{self, FAULTS};
use serde_json::{Value as Json, json};

use crate::profiles::run;

const PAST_THE_END: &str = "--case broker/fetch/v12/past-the-end";

fn certify(folder: &Path, fault: Option<&str>, replies: Json, more: &str) -> (i32, String) {
    let fault = fault.map(|name| FAULTS.iter().find(|fault| fault.name == name).unwrap());
    let script = serde_json::from_value(json!({ "replies": replies })).unwrap();
    let broker = fake_broker::play(0, fault, script).unwrap().0;
    run(folder, &format!("certify broker {broker} --allow-writes --name acme --broker-version 1.0 --out out {more}"))
}

fn read(folder: &Path, file: &str) -> String {
    std::fs::read_to_string(folder.join("out").join(file)).unwrap()
}

#[test]
fn a_harmful_value_fails_a_run_and_names_the_client_that_suffers() {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) = certify(folder.path(), Some("null-records-beside-error"), json!([]), PAST_THE_END);
    let parts = ["Records in Fetch is null beside OFFSET_OUT_OF_RANGE, so ", "librdkafka stalls", "B243"];
    assert!(code == 1 && parts.iter().all(|part| said.contains(part)), "{said}");
}

#[test]
fn edition_2027_4_refuses_a_harmful_value() {
    let folder = tempfile::tempdir().unwrap();
    let options = format!("--profile core@2027.4-draft {PAST_THE_END}");
    let (code, said) = certify(folder.path(), Some("null-records-beside-error"), json!([]), &options);
    assert!(code == 1 && said.contains("is not conformant to core 2027.4"), "{said}");
}

#[test]
fn edition_2027_3_only_notes_a_harmful_value() {
    let folder = tempfile::tempdir().unwrap();
    let options = format!("--profile core@2027.3 {PAST_THE_END}");
    let (_, said) = certify(folder.path(), Some("null-records-beside-error"), json!([]), &options);
    let certificate: Json = read(folder.path(), "certificate.json").parse().unwrap();
    let entry = &certificate["profiles"][0];
    assert_eq!(json!([entry["result"], entry["failed"], entry["tolerated"]]), json!(["incomplete", 0, 1]), "{said}");
    assert!(certificate["notes"].to_string().contains("breaks the invariant harms-clients"), "{certificate}");
    let misses = "Edition 2027.3 misses answers that stop real clients";
    assert!(said.contains(misses) && read(folder.path(), "certificate.html").contains(misses), "{said}");
    assert!(!read(folder.path(), "junit.xml").contains("<failure"));
}

#[test]
fn a_harmless_value_takes_a_line_and_a_row_of_the_table() {
    let (folder, case) = (tempfile::tempdir().unwrap(), "--case broker/heartbeat/v3/unknown-group");
    let replies = json!([{ "api": "Heartbeat", "value": { "ErrorCode": 25, "ThrottleTimeMs": -1 } }]);
    let (code, said) = certify(folder.path(), None, replies, case);
    assert!(
        code == 0 && said.contains("otherwise than Apache Kafka in 1 field. No client is known to suffer"),
        "{said}"
    );
    let line = &read(folder.path(), "matrix.json").parse::<Json>().unwrap()["peers"][0]["unlike_kafka"][0];
    let told = json!([line["field"], line["errors"], line["got"], line["ruling"]]);
    assert_eq!(told, json!(["Heartbeat.ThrottleTimeMs", [25], "-1", "may"]));
    assert!(read(folder.path(), "index.html").contains("<td>-1 beside error 25</td><td>0"));
}

#[test]
fn a_response_that_no_client_gets_harms_nobody() {
    let value = json!({ "ErrorCode": 0, "GenerationId": 1, "ProtocolName": "", "Leader": "m", "MemberId": "m" });
    let (folder, replies) = (tempfile::tempdir().unwrap(), json!([{ "api": "JoinGroup", "value": value }]));
    let (code, said) = certify(folder.path(), None, replies, "--case broker/join-group/v1/harmless-request");
    assert!(code == 0 && !read(folder.path(), "results.jsonl").contains("JoinGroup.ProtocolName"), "{said}");
}
