//! `interop --application` as a user runs it. The application is a script around the suite's fake client.

use std::net::SocketAddr;

use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::promises::suite;

/// SUITE HABIT BOOTSTRAP NAME. It notes each position after the write, so the kill can make it repeat records.
const COPIER: &str = r#"
import json, os, subprocess, sys
suite, habit, bootstrap, name = sys.argv[1:]
client = subprocess.Popen([suite, "fake", "client"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
def ask(op, timeout_ms=300, **resource):
    print(json.dumps({"id": 1, "op": op, "bootstrap": bootstrap, "resources": [resource], "count": 1, "timeout_ms": timeout_ms}), file=client.stdin, flush=True)
    return json.loads(client.stdout.readline())
def position(partition):
    return 0 if habit == "forgets" or not os.path.exists(f"{partition}") else int(open(f"{partition}").read())
positions = [position(0), position(1)]
while True:
    for partition in 0, 1:
        read = ask("consume", Topic=f"{name}-input", Partition=partition, Offset=positions[partition])
        records = [{"Value": one["Value"]} for result in read.get("value", {}).get("Responses", []) for one in result.get("Records", [])]
        if records:
            if "value" not in ask("produce", 60000, Topic=f"{name}-output", Partition=0, Records=records):
                sys.exit("the write failed")
            if habit == "lists" and "error" in ask("list_groups"):
                sys.exit("the groups are unknown")
            positions[partition] += len(records)
            with open("next", "w") as file:
                file.write(str(positions[partition]))
            os.replace("next", f"{partition}")
"#;

fn broker(script: Json) -> SocketAddr {
    fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0
}

/// Returns the exit code, the output, and the page.
fn run(broker: SocketAddr, habit: &str, keys: &str) -> (Option<i32>, String, String) {
    let folder = tempfile::tempdir().unwrap();
    let binary = std::path::absolute(crate::binary()).unwrap();
    let manifest = format!(
        "name = \"copier\"\nlanguage = \"python\"\nversions = [\"1\"]\nrun = [\"python3\", \"{{dir}}/copier.py\", {binary:?}, {habit:?}]\n\
         [application]\ntitle = \"Copier\"\n{keys}\n"
    );
    std::fs::write(folder.path().join("adapter.toml"), manifest).unwrap();
    std::fs::write(folder.path().join("copier.py"), COPIER).unwrap();
    let address = broker.to_string();
    let arguments = [
        "interop",
        "--application",
        "copier",
        "--broker",
        &address,
        "--allow-writes",
        "--adapters",
        ".",
        "--out",
        "out",
    ];
    let (code, printed, said) = suite(folder.path(), &arguments);
    (code, printed + &said, std::fs::read_to_string(folder.path().join("out/index.html")).unwrap_or_default())
}

#[test]
fn an_application_that_outlasts_its_kill_runs() {
    let (code, said, page) = run(broker(json!({})), "notes", "may_repeat = true");
    assert!(code == Some(0) && said.contains("Copier: runs") && page.contains("Copier: runs"), "{said}");
}

#[test]
fn one_that_starts_over_has_a_wrong_result() {
    let (code, said, _) = run(broker(json!({})), "forgets", "");
    assert!(
        code == Some(1) && said.contains("Copier: ends with a wrong result: the committed output has record"),
        "{said}"
    );
}

#[test]
fn the_report_names_the_request_at_which_one_stops_unless_an_acl_is_the_cause() {
    for (error, due, line) in [
        (42, 1, "(error 42 INVALID_REQUEST): the groups are unknown"),
        (30, 3, "Copier: was not judged: error 30 GROUP_AUTHORIZATION_FAILED"),
    ] {
        // The suite's own client sends no ListGroups before its cleanup.
        let replies = json!([{ "api": "ListGroups", "value": { "ErrorCode": error } }]);
        let (code, said, _) = run(broker(json!({ "replies": replies })), "lists", "");
        assert!(code == Some(due) && said.contains(line), "{said}");
        assert_eq!(said.contains("Copier: stops at ListGroups v"), due == 1, "{said}");
    }
}

#[test]
fn one_whose_api_is_missing_is_not_started() {
    let (code, said, _) = run(broker(json!({})), "notes", "needs = [\"ShareFetch\"]");
    assert!(code == Some(3) && said.contains("Copier: cannot run: the broker does not advertise ShareFetch"), "{said}");
}
