//! `stress` as a user runs it, on the in-memory broker.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use base::rows::{Level, Results, Verdict};
use brokers::run::{LiveBroker, Settings, Target};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use crate::binary;

/// A broker in a process of its own.
struct Broker {
    process: Child,
    address: String,
}

impl Broker {
    fn start(arguments: &[&str]) -> Broker {
        let mut process = Command::new(binary()).args(arguments).stdout(Stdio::piped()).spawn().unwrap();
        let address = BufReader::new(process.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        Broker { process, address }
    }

    fn scripted(folder: &Path, script: serde_json::Value) -> Broker {
        let file = folder.join("script.json");
        std::fs::write(&file, script.to_string()).unwrap();
        Broker::start(&["broker", "--script", file.to_str().unwrap()])
    }

    fn topics(&self) -> usize {
        let settings = Settings { seed: 1, consents: [brokers::Consent::Describe].into(), level: Level::Must };
        let target = Target::new(vec![self.address.parse().unwrap()], "broker");
        let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
        broker.answer_to("Metadata", &json!({ "Topics": null })).unwrap()["Topics"].as_array().unwrap().len()
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        self.process.kill().and_then(|()| self.process.wait()).unwrap();
    }
}

fn command(folder: &Path, line: &str) -> Command {
    let mut command = Command::new(binary());
    command.args(shell_words::split(line).unwrap()).current_dir(folder).env("XDG_STATE_HOME", folder);
    command
}

/// Returns the exit code, and all that it printed.
fn run(folder: &Path, line: &str) -> (Option<i32>, String) {
    let output = command(folder, line).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn results(report: &Path) -> Results {
    Results::from_jsonl(&*std::fs::read(report.join("results.jsonl")).unwrap()).unwrap()
}

fn verdict(results: &Results, slug: &str) -> Verdict {
    results.outcomes.iter().find(|outcome| outcome.case == format!("broker/stress/v0/{slug}")).unwrap().verdict
}

#[test]
fn a_correct_cluster_passes_under_faults_of_the_network_and_keeps_no_topic() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::scripted(folder.path(), json!({ "nodes": [1, 2, 3] }));
    // Nothing listens on port 1.
    let line = format!(
        "stress 127.0.0.1:1,{} --allow-writes --seconds 6 --rate 2000 --faults delay,drop,cut --out out",
        broker.address
    );
    let (code, said) = run(folder.path(), &line);
    assert!(code == Some(0) && said.contains("skipped 127.0.0.1:1"), "{said}");
    let first = results(&folder.path().join("out"));
    assert_eq!(verdict(&first, "lost-write"), Verdict::Pass);
    assert!(!first.peers[0].timeline.as_ref().unwrap().faults.is_empty());
    assert_eq!(broker.topics(), 0);
    assert_eq!(run(folder.path(), "rejudge out --out again").0, Some(0));
    assert_eq!(results(&folder.path().join("again")), first);
}

#[test]
fn a_finding_has_its_operations_and_joins_the_report_of_the_cases() {
    let (folder, broker) =
        (tempfile::tempdir().unwrap(), Broker::start(&["fake", "broker", "--fault", "headers-dropped"]));
    let options = format!("{} --allow-writes --seconds 2 --work produce --rate 2000", broker.address);
    let (code, said) = run(folder.path(), &format!("stress {options} --out load"));
    assert!(code == Some(1) && said.contains(&format!("stress {options}\n")), "{said}");
    let load = results(&folder.path().join("load"));
    assert_eq!([verdict(&load, "corruption"), verdict(&load, "wrong-copy")], [Verdict::Fail, Verdict::Unsupported]);
    let story = load.outcomes.iter().find_map(|outcome| outcome.story.as_ref()).unwrap();
    assert!(story.operations[0].node == Some(1) && !story.operations[0].bytes.is_empty(), "{story:?}");
    let certify =
        format!("certify broker {} --case 'broker/metadata/*/brokers-are-listed' --out cases", broker.address);
    assert_eq!(run(folder.path(), &certify).0, Some(0));
    assert_eq!(run(folder.path(), "report merge cases load --out both").0, Some(0));
    let both = results(&folder.path().join("both"));
    assert!(both.peers.len() == 1 && both.peers[0].timeline.is_some() && both.outcomes.len() > load.outcomes.len());
    assert_eq!(run(folder.path(), "report merge load both --out twice").0, Some(2));
}

#[test]
fn a_broker_that_dies_is_a_finding_beside_its_other_faults() {
    let (folder, broker) =
        (tempfile::tempdir().unwrap(), Broker::start(&["fake", "broker", "--fault", "headers-dropped"]));
    let results = lose(folder.path(), &broker, &[("\"defect\"", Signal::STOP), ("silent", Signal::KILL)]);
    assert_eq!(
        ["crash", "corruption", "hang"].map(|slug| verdict(&results, slug)),
        [Verdict::Fail, Verdict::Fail, Verdict::NotRun]
    );
    let crash = results.outcomes.iter().find(|outcome| outcome.case.ends_with("/crash")).unwrap();
    assert!(
        crash.detail.as_ref().unwrap().contains("Produce") && crash.story.as_ref().unwrap().operations.len() > 1,
        "{crash:?}"
    );
}

#[test]
#[ignore = "it waits for timeouts, for more than a minute"]
fn a_broker_that_hangs_is_a_finding() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), Broker::start(&["broker"]));
    let results = lose(folder.path(), &broker, &[("\"read\"", Signal::STOP)]);
    assert_eq!(["hang", "crash"].map(|slug| verdict(&results, slug)), [Verdict::Fail, Verdict::NotRun]);
}

/// Stresses a broker, and sends it each signal once the history has its event. The run must fail.
fn lose(folder: &Path, broker: &Broker, signals: &[(&str, Signal)]) -> Results {
    let line = format!(
        "stress {} --allow-writes --seconds 20 --rate 2000 --work produce --patience 6 --out out",
        broker.address
    );
    let mut suite = command(folder, &line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let mut port = None;
    for (event, signal) in signals {
        while !std::fs::read_to_string(folder.join("out/history.jsonl")).is_ok_and(|history| history.contains(event)) {
            assert_eq!(suite.try_wait().unwrap(), None, "the history has no {event}");
            std::thread::sleep(Duration::from_millis(50));
        }
        kill_process(Pid::from_child(&broker.process), *signal).unwrap();
        port = (*signal == Signal::KILL).then(|| keep_closed(&broker.address));
    }
    assert_eq!(suite.wait().unwrap().code(), Some(1));
    drop(port);
    results(&folder.join("out"))
}

/// Holds the port of a dead broker without listening, so that the server of another test cannot answer in its place.
fn keep_closed(address: &str) -> std::os::fd::OwnedFd {
    use rustix::net::{AddressFamily, SocketType, bind, socket, sockopt};
    let (address, deadline) =
        (address.parse::<std::net::SocketAddr>().unwrap(), Instant::now() + Duration::from_secs(20));
    let held = socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    sockopt::set_socket_reuseaddr(&held, true).unwrap();
    while bind(&held, &address).is_err() {
        assert!(Instant::now() < deadline, "the dead broker's port is still in use");
        std::thread::sleep(Duration::from_millis(1));
    }
    held
}

/// Listens in front of a broker, and passes its responses on at 1 KB a second.
fn slow_link(broker: String) -> std::net::SocketAddr {
    use std::io::{Read as _, Write as _};
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for mut near in listener.incoming().flatten() {
            let Ok(mut far) = std::net::TcpStream::connect(&broker) else { return };
            let (mut from, mut to) = (near.try_clone().unwrap(), far.try_clone().unwrap());
            std::thread::spawn(move || std::io::copy(&mut from, &mut to));
            std::thread::spawn(move || {
                let mut piece = [0; 100];
                while let Ok(count @ 1..) = far.read(&mut piece)
                    && near.write_all(&piece[..count]).is_ok()
                {
                    std::thread::sleep(Duration::from_millis(count as u64));
                }
            });
        }
    });
    address
}

#[test]
#[ignore = "it waits for timeouts, for about two minutes"]
fn a_slow_link_ends_the_run_and_is_no_fault_of_the_broker() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), Broker::start(&["broker"]));
    let address = slow_link(broker.address.clone());
    // With few records each response arrives, but the final read takes too long. With many, none arrives in time.
    for (options, says) in [("--rate 2000 --patience 20", "the final read"), ("--rate 100000", "middle of a response")]
    {
        let (code, said) = run(folder.path(), &format!("stress {address} --allow-writes --seconds 10 {options}"));
        assert!(code == Some(3) && said.contains(says), "{options}: {said}");
    }
}

#[test]
fn what_the_broker_lacks_is_left_out() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::scripted(folder.path(), json!({ "caps": { "EndTxn": "none", "InitProducerId": "none" } }));
    let (code, said) =
        run(folder.path(), &format!("stress {} --allow-writes --seconds 2 --rate 2000 --out out", broker.address));
    assert!(
        code == Some(0) && said.contains("left out transactions: the broker does not advertise InitProducerId"),
        "{said}"
    );
    let results = results(&folder.path().join("out"));
    assert_eq!(
        [verdict(&results, "duplicate"), verdict(&results, "aborted-read")],
        [Verdict::Pass, Verdict::Unsupported]
    );
}

#[test]
fn nothing_happens_without_its_consent() {
    let (folder, broker) = (tempfile::tempdir().unwrap(), Broker::start(&["broker"]));
    for (options, what) in [
        ("", "add --allow-writes"),
        ("--allow-writes --faults all", "add --allow-node-faults"),
        ("--allow-writes --faults move", "add --allow-node-faults"),
        ("--allow-writes --faults kill --control true", "--allow-node-faults"),
        ("--allow-writes --faults kill --allow-node-faults", "add --control"),
        ("--allow-writes --faults flood", "the faults are delay"),
    ] {
        let (code, said) = run(folder.path(), &format!("stress {} {options}", broker.address));
        assert!(code == Some(2) && said.contains(what), "{options}: {said}");
    }
    assert_eq!(broker.topics(), 0);
}

/// The command for a run whose `--control` appends its action and node to the file `acts`, and then runs `then`.
fn controlled(folder: &Path, broker: &Broker, then: &str) -> String {
    std::fs::write(folder.join("control"), format!("echo $1 $2 >> acts\n{then}\n")).unwrap();
    format!(
        "stress {} --allow-writes --rate 200 --faults pause --allow-node-faults --control 'sh control' --out out",
        broker.address
    )
}

#[test]
fn a_node_is_healed_after_ctrl_c_however_long_that_takes() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::scripted(folder.path(), json!({ "nodes": [1, 2, 3] }));
    // An idle suite otherwise exits three seconds after Ctrl-C.
    let line = controlled(folder.path(), &broker, "[ $1 = pause ] || { sleep 5; echo healed >> acts; }");
    let mut suite = command(folder.path(), &line).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let (acts, deadline) = (folder.path().join("acts"), Instant::now() + Duration::from_secs(120));
    while !acts.exists() && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(
        std::fs::read_to_string(folder.path().join("out/local/unhealed.txt"))
            .unwrap()
            .starts_with("sh control resume ")
    );
    kill_process(Pid::from_child(&suite), Signal::INT).unwrap();
    assert_eq!(suite.wait().unwrap().code(), Some(3));
    let acts = std::fs::read_to_string(acts).unwrap();
    let node = &acts[6..7];
    assert_eq!(acts, format!("pause {node}\nresume {node}\nhealed\n"));
    assert!(!folder.path().join("out/local/unhealed.txt").exists() && results(&folder.path().join("out")).run.partial);
    assert_eq!(broker.topics(), 0);
}

#[test]
fn a_command_that_fails_stops_the_run_and_says_how_to_heal() {
    let folder = tempfile::tempdir().unwrap();
    let broker = Broker::scripted(folder.path(), json!({ "nodes": [1, 2, 3] }));
    let line = controlled(folder.path(), &broker, "echo no such container; exit 1");
    let (code, said) = run(folder.path(), &line);
    assert!(
        code == Some(3) && said.contains("no such container") && said.contains("To heal it, run: sh control resume"),
        "{said}"
    );
    assert_eq!(std::fs::read_to_string(folder.path().join("acts")).unwrap().lines().count(), 2);
    let (code, said) = run(folder.path(), &line);
    assert!(code == Some(3) && said.contains("unhealed.txt"), "{said}");
}

/// This is the start of a run on Apache Kafka 4.4.0. A commit was sent again, and ended the next transaction.
#[test]
fn a_stored_history_is_judged_again() {
    let (folder, sample) =
        (tempfile::tempdir().unwrap(), concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/0.2.0/history.jsonl"));
    assert_eq!(run(folder.path(), &format!("rejudge '{sample}' --out out")).0, Some(3));
    let results = results(&folder.path().join("out"));
    assert_eq!(
        [verdict(&results, "late-end-txn"), verdict(&results, "aborted-read")],
        [Verdict::Differs, Verdict::NotRun]
    );
}

#[test]
#[ignore = "needs Java and Maven"]
fn slow_share_fetches_under_a_quota_are_no_undelivered_records() {
    use brokers::Consent;
    let (folder, kafka) = (tempfile::tempdir().unwrap(), crate::apache_kafka::start("4.4.0", ""));
    let settings = Settings { seed: 1, consents: Consent::ALL.into(), level: Level::Must };
    let admin =
        LiveBroker::connect(Target::new(vec![kafka.address()], "kafka"), definitions::bundled(), settings).unwrap();
    let quota = json!({ "Entries": [{ "Entity": [{ "EntityType": "client-id", "EntityName": null }],
        "Ops": [{ "Key": "consumer_byte_rate", "Value": 60000.0 }] }] });
    assert_eq!(admin.answer_to("AlterClientQuotas", &quota).unwrap()["Entries"][0]["ErrorCode"], 0);
    let line =
        format!("stress {} --allow-writes --seconds 30 --rate 1000 --work share-groups --out out", kafka.address());
    let (code, said) = run(folder.path(), &line);
    let history = std::fs::read_to_string(folder.path().join("out/history.jsonl")).unwrap();
    assert!(code != Some(1) && history.contains("\"offsets\":null"), "{said}");
}
