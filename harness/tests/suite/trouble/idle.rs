//! A codec, a client and a broker that do nothing get no success from any command.

use std::fs;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;

use codec::{AbsentFields, ApiKey, ApiVersion, MessageKind, Value, encode, header_version};
use kafka_conform::tester::fake_broker;
use serde_json::json;

use super::relay::{read_frame, write_frame};
use super::{ALL, PROXY, some, start, write_manifest};

/// Declares work of each role, and answers every request with the key that its argument names.
const ADAPTER: &str = r#"
import json, sys
reply = {sys.argv[1]: {} if sys.argv[1] == "value" else "no"}
handshake = {
    "protocol": 1, "peer": "idle", "version": "1",
    "supports": {"HeartbeatResponse": {"decode": "0-4", "encode": "0-4"}},
    "operations": {"describe_configs": {}},
    "sessions": ["producer", "idempotent", "consumer"],
}
for line in sys.stdin:
    ask = json.loads(line)
    if ask["op"] == "stop":
        break
    is_declared = ask.get("message") == "HeartbeatResponse" or "client" in ask or ask["op"] == "describe_configs"
    answer = handshake if ask["op"] == "start" else reply if is_declared else {"unsupported": "no"}
    print(json.dumps({"id": ask.get("id"), **answer}), flush=True)
"#;

/// Runs the commands side by side, and returns the output of those that neither fail nor are incomplete.
fn successes(lines: impl IntoIterator<Item = String>, prepare: impl Fn(&Path)) -> String {
    let begin = |line: String| {
        let folder = tempfile::tempdir().unwrap();
        prepare(folder.path());
        (start(folder.path(), &line, "log"), line, folder)
    };
    let mut wrong = String::new();
    for (mut child, line, folder) in Vec::from_iter(lines.into_iter().map(begin)) {
        let code = child.wait().unwrap().code().unwrap();
        if ![1, 3].contains(&code) {
            let output = fs::read_to_string(folder.path().join("log")).unwrap();
            wrong += &format!("== {line}: exit {code}\n{output:.1500}\n");
        }
    }
    wrong
}

fn check_adapter(role: &str, lines: &[&str]) {
    let healthy = fake_broker::start(0, None).unwrap().0.to_string();
    let mut wrong = String::new();
    for (turn, reply) in ["error", "unsupported", "gap", "value"].into_iter().enumerate() {
        let lines = some(lines.to_vec(), turn).into_iter().map(|line| {
            line.replace("ADAPTER", &format!("-- python3 idle/adapter.py {reply}")).replace("HEALTHY", &healthy)
        });
        let found = successes(lines, |folder| {
            write_manifest(folder, "idle", role, &format!("python3 {{dir}}/adapter.py {reply}"));
            fs::write(folder.join("idle/adapter.py"), ADAPTER).unwrap();
        });
        wrong += &found.replace("== ", &format!("== {reply}: "));
    }
    assert!(wrong.is_empty(), "{wrong}");
}

#[test]
fn a_codec_that_does_nothing_gets_no_success() {
    let lines = [
        "certify codec --case codec/heartbeat-response/** ADAPTER",
        "fuzz codec --inputs 50 ADAPTER",
        "matrix --adapters idle --peer idle --case codec/heartbeat-response/**",
        "certify codec idle --adapters idle --case codec/heartbeat-response/v0/smallest",
        "compare --api HeartbeatResponse --version 0 --peer reference --adapters idle --peer idle 0007",
    ];
    check_adapter("codec", &lines);
}

#[test]
fn a_client_that_does_nothing_gets_no_success() {
    let lines = [
        "certify client --case client/describe-configs/v4/* ADAPTER",
        "certify client --case client/produce/v9/session-producer ADAPTER",
        "fuzz client --inputs 20 ADAPTER",
        "matrix --adapters idle --peer idle --case client/describe-configs/v4/*",
        "certify client idle --adapters idle --case client/describe-configs/v4/resource-error",
        "interop --broker HEALTHY --allow-writes --adapters idle --client idle --scenario describe-topic*",
        "stress HEALTHY --allow-writes --seconds 2 --rate 300 --work produce --patience 3 --adapters idle --client idle",
    ];
    check_adapter("client", &lines);
}

/// Advertises the APIs with these keys, and gives each field of each other response its default value.
fn serve(client: &TcpStream, keys: &[i16]) -> Option<()> {
    let protocol = definitions::bundled();
    let spec_of = |key| protocol.api_by_key(ApiKey(key), MessageKind::Response);
    let listed = |&key: &i16| {
        let versions = spec_of(key)?.valid_versions;
        Some(json!({ "ApiKey": key, "MinVersion": versions.iter().next()?.0, "MaxVersion": versions.highest()?.0 }))
    };
    let encoded = |name: &str, version, json| {
        let layout = protocol.layout(name, version).ok()?;
        encode(&layout, &Value::from_json(&layout, &json, AbsentFields::Drop).ok()?).ok()
    };
    loop {
        let request = read_frame(client)?;
        let number = |at: usize| Some(i16::from_be_bytes(*request.get(at..)?.first_chunk()?));
        let spec = spec_of(number(4)?)?;
        let version = ApiVersion(number(6)?);
        let id = i32::from_be_bytes(*request.get(8..)?.first_chunk()?);
        let body = match spec.api_name() {
            "ApiVersions" => json!({ "ApiKeys": Vec::from_iter(keys.iter().filter_map(listed)) }),
            _ => json!({}),
        };
        let header = encoded("ResponseHeader", header_version(spec, version), json!({ "CorrelationId": id }))?;
        write_frame(client, [vec![0; 4], header, encoded(&spec.name, version, body)?].concat())?;
    }
}

fn start_broker(keys: &'static [i16]) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            std::thread::spawn(move || serve(&client, keys));
        }
    });
    address
}

/// `proxy` judges the form of whatever passes it, and claims no more.
#[test]
fn a_broker_that_does_nothing_gets_no_success() {
    let healthy = fake_broker::start(0, None).unwrap().0.to_string();
    let further = ["certify broker BROKER", "diff-brokers BROKER BROKER --inputs 50"];
    let mut wrong = String::new();
    for (turn, keys) in [&[18][..], &[0, 1, 2, 3, 10, 18, 19, 20, 22, 32]].into_iter().enumerate() {
        let broker = start_broker(keys).to_string();
        let lines = ALL.into_iter().filter(|&row| row != PROXY).map(|(line, _)| line).chain(further);
        let lines = some(lines.collect(), turn)
            .into_iter()
            .map(|line| line.replace("BROKER", &broker).replace("HEALTHY", &healthy));
        wrong += &successes(lines, |folder| {
            write_manifest(folder, "mine", "client", "SUITE fake client");
            write_manifest(folder, "ours", "broker", &format!("SUITE proxy --upstream {broker} --listen {{port}}"));
        });
    }
    assert!(wrong.is_empty(), "{wrong}");
}
