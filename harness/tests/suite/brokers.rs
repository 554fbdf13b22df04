//! Brokers that the suite starts from a manifest.

use crate::binary;
use base::peer::{Broker, PeerVersion, manifests};
use base::rows::{Class, Results, Verdict};
use kafka_conform::tester::fake_broker;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Command, Stdio};

#[test]
fn two_brokers_are_compared_and_one_that_is_wrong_stands_out() {
    let start = |fault: Option<&str>| {
        let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
        fake_broker::start(0, fault).unwrap().0.to_string()
    };
    let compare = |fault: Option<&str>| {
        let brokers = [start(None), start(fault)];
        // Few generated requests are about a topic's configs.
        let case = "broker/describe-configs/*/topic-without-overrides";
        let options = ["--allow-writes", "--inputs", "200", "--case", case];
        let output = Command::new(binary()).arg("diff-brokers").args(brokers).args(options).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        (output.status.code(), text, String::from_utf8(output.stderr).unwrap())
    };
    let (code, text, errors) = compare(None);
    assert!(code == Some(0) && text.starts_with("0 differences in the responses to 2"), "{text}{errors}");
    let (code, text, errors) = compare(Some("defaults-as-own"));
    assert!(code == Some(1) && text.contains("].ConfigSource\n"), "{text}{errors}");
}

#[test]
fn a_record_is_compared_with_a_record_or_a_live_broker() {
    let folder = tempfile::tempdir().unwrap();
    let record = |name: &str, fault: Option<&str>| {
        let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
        let address = fake_broker::start(0, fault).unwrap().0.to_string();
        let mut certify = Command::new(binary());
        certify.current_dir(folder.path()).args(["certify", "broker", &address, "--record", name]);
        let output = certify.args(["--allow-writes", "--case", "broker/metadata/*/missing-topic"]).output().unwrap();
        assert!(output.status.code().is_some_and(|code| code < 2), "{output:?}");
    };
    record("before", None);
    record("after", None);
    record("wrong", Some("missing-topic-without-error"));
    let compare = |other: &str| {
        let output = Command::new(binary()).current_dir(folder.path()).args(["diff-brokers", "before", other]).output();
        let output = output.unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
    };
    let (code, text, errors) = compare("after");
    assert!(code == Some(0) && text.starts_with("0 differences in the responses to 1"), "{text}{errors}");
    let (code, text, errors) = compare("wrong");
    assert!(code == Some(1) && text.contains("].ErrorCode\n") && text.contains("\n  before: 3"), "{text}{errors}");
    let address = fake_broker::start(0, None).unwrap().0.to_string();
    let live = |args: &[&str]| {
        let output = Command::new(binary()).current_dir(folder.path()).arg("diff-brokers").args(args).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    assert_eq!(live(&["before", &address, "--allow-writes"]).0, Some(0));
    for [one, other] in [["wrong", &address], [&address, "wrong"]] {
        let (code, text) = live(&[one, other, "--allow-writes"]);
        assert!(code == Some(1) && text.contains("  wrong: 0") && text.contains(&format!("{address}: 3")), "{text}");
    }
    let (_, text) = live(&["wrong", &address]);
    assert!(text.contains("need --allow-writes"), "{text}");
}

#[test]
fn a_failing_case_leaves_a_capture_and_a_transcript() {
    let out = tempfile::tempdir().unwrap();
    let certify = |fault: &str, case: &str| {
        let address = fake_broker::start(0, fake_broker::FAULTS.iter().find(|one| one.name == fault)).unwrap().0;
        let options =
            ["certify", "broker", &address.to_string(), "--allow-writes", "--level=observed", "--case", case, "--out"];
        assert_eq!(Command::new(binary()).args(options).arg(out.path()).output().unwrap().status.code(), Some(1));
        let rows = Results::from_jsonl(&*std::fs::read(out.path().join("results.jsonl")).unwrap()).unwrap();
        let files = ["pcap", "txt"]
            .map(|end| out.path().join(format!("evidence/broker@unknown_{}.{end}", case.replace('/', "_"))));
        (files, rows.outcomes[0].always_must)
    };
    let ([pcap, text], always_must) = certify("missing-topic-without-error", "broker/metadata/v9/missing-topic");
    let decoded = Command::new(binary()).arg("decode").arg(format!("@{}", pcap.display())).output().unwrap();
    let text = std::fs::read_to_string(text).unwrap();
    assert!(text.contains("This affects clients that use a topic before it exists.") && !always_must, "{text}");
    for text in [text, String::from_utf8(decoded.stdout).unwrap()] {
        assert!(text.contains("AllowAutoTopicCreation") && text.contains("ControllerId"), "{text}");
    }
    assert!(
        certify("byte-left-over", "broker/metadata/v9/brokers-are-listed").1,
        "a malformed response is always a must"
    );
    let (files, _) = certify("secrets-shown", "broker/describe-configs/v4/sensitive-values-are-null");
    assert!(!pcap.exists());
    // This broker returns "shown" as the value of each sensitive config.
    for bytes in files.map(|file| std::fs::read(file).unwrap()) {
        let text = String::from_utf8_lossy(&bytes);
        assert!(text.contains(".password") && !text.contains("shown"), "{text}");
    }
}

/// Runs `fuzz broker` against a fake broker. Returns the exit code and output.
fn fuzz(fault: Option<&str>, requests: &str) -> (Option<i32>, String) {
    let mut command = Command::new(binary());
    command.args(["fake", "broker"]).args(fault.iter().flat_map(|fault| ["--fault", fault]));
    let mut broker = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut address = String::new();
    BufReader::new(broker.stdout.take().unwrap()).read_line(&mut address).unwrap();
    let options = ["--allow-hostile", "--allow-any-writes", "--inputs", requests];
    let output = Command::new(binary()).args(["fuzz", "broker", address.trim()]).args(options).output().unwrap();
    broker.kill().unwrap();
    broker.wait().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap())
}

#[test]
fn generated_requests_find_an_answer_that_is_out_of_form() {
    let (code, text) = fuzz(None, "400");
    assert!(
        code == Some(0) && text.ends_with("\n0 faults in 400 requests\n") || text.starts_with("0 faults"),
        "{text}"
    );
    let (code, text) = fuzz(Some("byte-left-over"), "1500");
    assert!(code == Some(1) && text.contains("the response has trailing bytes\n  well-formed\n"), "{text}");
}

#[test]
#[ignore = "takes minutes in a debug build"]
fn slow_mutated_requests_find_what_ends_a_broker() {
    let (code, text) = fuzz(Some("ended-by-a-tag-count"), "100000");
    assert!(code == Some(1) && text.contains("no longer accepts connections"), "{text}");
    assert!(text.contains("\n  mutated: ") && text.contains("the broker is gone: 1 fault "), "{text}");
}

/// Answers each request with its correlation id, error 0 and the content of a file, or forwards it to the upstream
/// broker.
const SCRIPT: &str = r#"
import socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
while True:
    client, _ = server.accept()
    request = client.recv(1000)
    if len(sys.argv) == 3:
        host, port = sys.argv[2].split(":")
        behind = socket.create_connection((host, int(port)))
        behind.sendall(request)
        answer = b"".join(iter(lambda: behind.recv(1000), b""))
    else:
        answer = bytes(4) + request[8:12] + bytes(2) + open("text").read().encode()
    client.sendall(answer)
    client.close()
"#;

#[test]
#[ignore = "needs Python"]
fn a_proxy_is_started_with_the_broker_behind_it() {
    let folder = tempfile::tempdir().unwrap();
    let peer = |name: &str, more: &str| {
        let home = folder.path().join(name);
        std::fs::create_dir(&home).unwrap();
        std::fs::write(home.join("broker.py"), SCRIPT).unwrap();
        std::fs::write(home.join("text"), "port {port}").unwrap();
        let head = format!("name = \"{name}\"\nrole = [\"broker\"]\nlanguage = \"python\"\nversions = [\"1\"]\n");
        std::fs::write(home.join("adapter.toml"), head + more).unwrap();
    };
    peer(
        "simple",
        "files = [\"text\"]\nprepare = [[\"sh\", \"-c\", \"echo ', version {version}' >> {data}/text\"]]\n\
         run = [\"python3\", \"{dir}/broker.py\", \"{port}\"]\n",
    );
    peer("proxy", "behind = \"simple@1\"\nrun = [\"python3\", \"{dir}/broker.py\", \"{port}\", \"{behind}\"]\n");
    peer("broken", "run = [\"sh\", \"-c\", \"exit 3\"]\n");
    let all = manifests(&[folder.path().to_owned()]).unwrap();
    let start = |name: &str| {
        let manifest = all.iter().find(|manifest| manifest.name == name).unwrap().clone();
        Broker::start(&PeerVersion { manifest, version: "1".to_owned() })
    };

    let proxy = start("proxy").unwrap();
    let mut stream = TcpStream::connect(proxy.address()).unwrap();
    stream.write_all(&[0; 12]).unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).unwrap();
    let (port, version) = answer.split_once("port ").unwrap().1.split_once(", ").unwrap();
    assert_eq!(version, "version 1\n");
    let behind = port.parse::<u16>().unwrap();
    assert_ne!(behind, proxy.address().port());
    assert!(TcpStream::connect(("127.0.0.1", behind)).is_ok());
    assert!(proxy.stop(), "SIGTERM was not enough");
    assert!(TcpStream::connect(("127.0.0.1", behind)).is_err(), "the broker behind the proxy still runs");

    let error = start("broken").unwrap_err().to_string();
    assert_eq!(error, "broken@1 did not start: the process exited");
}

/// Serves only ApiVersions version 0. It exits on a request for another API, and leaks memory on an HTTP request.
const MORTAL: &str = r#"
import os, socket, sys
server = socket.create_server(("127.0.0.1", int(sys.argv[1])))
open(os.path.join(sys.argv[2], "starts"), "a").write("1")
taken = []
while True:
    client, _ = server.accept()
    request = client.recv(1000)
    if request[:1] == b"G":
        taken.append(b"x" * (200 << 20))
    elif request[:1] == b"\0" and request[4:6] != bytes([0, 18]):
        sys.exit("unknown")
    elif request[4:8] == bytes([0, 18, 0, 0]):
        client.sendall(bytes([0, 0, 0, 16]) + request[8:12] + bytes([0, 0, 0, 0, 0, 1, 0, 18, 0, 0, 0, 0]))
    client.close()
"#;

/// Runs ApiVersions cases against that broker. Returns the outcomes and the number of starts.
fn judge_mortal(more: &str, cases: &[&str]) -> (Vec<(Verdict, Option<Class>)>, usize) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("broker.py"), MORTAL).unwrap();
    let manifest = "name = \"mortal\"\nrole = [\"broker\"]\nlanguage = \"python\"\nversions = [\"1\"]\n\
                    run = [\"python3\", \"{dir}/broker.py\", \"{port}\", \"{dir}\"]\n";
    std::fs::write(folder.path().join("adapter.toml"), manifest.to_owned() + more).unwrap();
    let out = folder.path().join("report");
    let mut command = Command::new(crate::binary());
    command.args(["matrix", "--peer", "mortal", "--adapters"]).arg(folder.path()).arg("--out").arg(&out);
    for case in cases {
        command.args(["--case", &format!("broker/api-versions/v0/{case}")]);
    }
    let output = command.output().unwrap();
    let results = std::fs::read(out.join("results.jsonl")).unwrap_or_else(|_| panic!("{output:?}"));
    let results = Results::from_jsonl(results.as_slice()).unwrap();
    let starts = std::fs::read(folder.path().join("starts")).unwrap().len();
    (results.outcomes.iter().map(|outcome| (outcome.verdict, outcome.class)).collect(), starts)
}

#[test]
#[ignore = "needs Python"]
fn a_broker_that_a_case_ends_or_exhausts_is_started_again_for_the_next() {
    let (found, starts) = judge_mortal("", &["answered", "http-request", "tls-client-hello", "unknown-api-key"]);
    let fail = |class| (Verdict::Fail, Some(class));
    let pass = (Verdict::Pass, None);
    assert_eq!((found, starts), (vec![pass, fail(Class::Memory), pass, fail(Class::Crash)], 3));
}

#[test]
#[ignore = "needs Python"]
fn a_broker_that_does_not_last_is_started_again_in_time() {
    let (found, starts) = judge_mortal("cases_per_start = 1\n", &["answered", "null-client-id"]);
    assert_eq!((found, starts), (vec![(Verdict::Pass, None); 2], 2));
}
