//! Success needs evidence that the work was done, and the suite's own limits are no fault of a broker.

use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};

use base::rows::Level;
use brokers::run::{LiveBroker, Settings, Target};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};
use tempfile::TempDir;

use crate::promises::suite;

fn scripted(script: Json) -> String {
    fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0.to_string()
}

/// Requires an exit code and a text. Returns the whole output, on one line.
fn expect(folder: &TempDir, line: &str, code: i32, text: &str) -> String {
    let (found, printed, said) = suite(folder.path(), &line.split(' ').collect::<Vec<_>>());
    let output = format!("{printed} {said}").split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(found == Some(code) && output.contains(text), "{line}: exit {found:?}\n{printed:.3000}{said:.1000}");
    output
}

#[test]
fn faults_of_the_parallel_phase_are_shown_and_recorded() {
    let folder = &tempfile::tempdir().unwrap();
    let broker = scripted(json!({ "replies": [{ "api": "ListOffsets", "times": 10, "close": true }] }));
    let certify = format!("certify broker {broker} --allow-writes --case broker/list-offsets/v5/* --record kept");
    for line in [&certify, "rejudge kept"] {
        expect(folder, line, 0, "flaky");
    }
}

#[test]
fn a_lost_api_fails_against_the_baseline() {
    let folder = &tempfile::tempdir().unwrap();
    let certify = |script| {
        format!(
            "certify broker {} --allow-writes --case broker/{{produce/v5/offsets,list-offsets/v5/end}}-*",
            scripted(script)
        )
    };
    expect(folder, &format!("{} --out before", certify(json!({}))), 0, "has no fault");
    for versions in ["none", "7-9"] {
        let line = format!("{} --baseline before", certify(json!({ "caps": { "Produce": versions } })));
        expect(folder, &line, 1, "passed in the baseline");
    }
}

#[test]
fn a_baseline_excuses_its_differences_at_a_stricter_level() {
    let folder = &tempfile::tempdir().unwrap();
    let certify = |broker| format!("certify broker {broker} --case broker/list-groups/v0/*");
    let odd = certify(scripted(json!({ "replies": [{ "api": "ListGroups", "value": { "ErrorCode": 999 } }] })));
    expect(folder, &format!("{} --out right", certify(scripted(json!({})))), 0, "has no fault");
    expect(folder, &format!("{odd} --out odd --baseline right"), 0, "no longer passes");
    expect(folder, &format!("{odd} --level should --baseline odd"), 0, "0 new failures");
    expect(folder, &format!("{odd} --level should --baseline right"), 1, "has 1 fault");
    expect(folder, &format!("{odd} --baseline nowhere"), 2, "--baseline nowhere: ");
    expect(folder, &format!("{odd} --baseline odd/results.jsonl --out ./odd"), 2, "this run would take its place");
}

#[test]
fn an_area_with_skipped_checks_is_judged_in_part() {
    let folder = &tempfile::tempdir().unwrap();
    let select = "--case broker/{api-versions,metadata}/** --skip broker/metadata/v[45]/brokers-are-listed";
    let part = "Connect: --skip left out 2 checks";
    expect(folder, &format!("certify broker {} --bundle b.zip {select}", scripted(json!({}))), 0, part);
    assert!(expect(folder, "verify b.zip", 0, part).contains("--skip 'broker/metadata/"));
}

/// These causes hold however little work fits into the time. The tests of the module `stress` wait for the errors behind them.
#[test]
fn stress_is_incomplete_if_chosen_work_never_succeeds() {
    let folder = &tempfile::tempdir().unwrap();
    for (api, value, cause) in [
        ("EndTxn", json!({ "ErrorCode": -1 }), "no transaction committed"),
        ("JoinGroup", json!({ "ErrorCode": 42 }), "no committed offset was read back"),
    ] {
        let broker = scripted(json!({ "replies": [{ "api": api, "value": value, "unasked": true }] }));
        expect(folder, &format!("stress {broker} --allow-writes --seconds 3 --rate 300"), 3, cause);
    }
}

#[test]
fn stress_fails_a_broker_that_keeps_cutting_responses() {
    let broker = scripted(json!({ "replies": [{ "api": "Produce", "times": 10, "cut": 9 }] }));
    let line = format!("stress {broker} --allow-writes --seconds 2 --rate 300 --work produce");
    expect(&tempfile::tempdir().unwrap(), &line, 1, "in the middle of a response");
}

#[test]
fn a_response_above_the_suites_limit_is_not_judged() {
    let groups = vec![json!({ "GroupId": "g".repeat(30_000) }); 700];
    let broker =
        scripted(json!({ "replies": [{ "api": "ListGroups", "value": { "Groups": groups }, "unasked": true }] }));
    let line = format!("certify broker {broker} --case broker/list-groups/v0/harmless-request");
    expect(&tempfile::tempdir().unwrap(), &line, 3, "more than the suite reads");
}

/// Gives each connection to the next node of a cluster.
fn load_balancer(bootstrap: SocketAddr) -> SocketAddr {
    let settings = Settings { seed: 1, consents: [].into(), level: Level::Must };
    let broker = LiveBroker::connect(Target::new(vec![bootstrap], "broker"), definitions::bundled(), settings).unwrap();
    let listed = broker.answer_to("Metadata", &json!({ "Topics": [] })).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let carry = |mut from: TcpStream, mut to: TcpStream| {
        std::thread::spawn(move || std::io::copy(&mut from, &mut to).and(to.shutdown(Shutdown::Both)));
    };
    std::thread::spawn(move || {
        for (client, node) in listener.incoming().flatten().zip(listed["Brokers"].as_array().unwrap().iter().cycle()) {
            let node = TcpStream::connect(format!("127.0.0.1:{}", node["Port"])).unwrap();
            carry(client.try_clone().unwrap(), node.try_clone().unwrap());
            carry(node, client);
        }
    });
    address
}

#[test]
fn behind_a_load_balancer_one_advertised_node_is_judged() {
    let address = load_balancer(scripted(json!({ "nodes": [1, 2, 3] })).parse().unwrap());
    let line = format!("certify broker {address} --allow-writes --case broker/offset-commit/v[57]/*");
    let output = expect(&tempfile::tempdir().unwrap(), &line, 0, "so the suite tests the node at");
    assert!(!output.contains("flaky"), "{output}");
}
