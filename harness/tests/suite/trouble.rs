//! Crosses every command that takes the address of a broker with each kind of trouble. A relay in front of the in-memory
//! broker causes it.

mod relay;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use clap::CommandFactory as _;
use kafka_conform::brokers::Consent;
use kafka_conform::brokers::live::{LiveBroker, Settings, Target};
use kafka_conform::cmd::Cli;
use kafka_conform::rows::Level;
use kafka_conform::tester::fake_broker;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use self::relay::{Often, Relay, Trouble};
use crate::binary;

/// A command line, and the API whose requests meet the trouble. `HEALTHY` is a second broker.
type Row = (&'static str, &'static str);

const CERTIFY: Row = ("certify broker BROKER --allow-writes --case broker/list-offsets/v[5-8]/*", "ListOffsets");
const DIFF: Row =
    ("diff-brokers HEALTHY BROKER --allow-writes --inputs 200 --case broker/list-offsets/v5/*", "ListOffsets");
const SEQUENCES: Row = ("diff-brokers HEALTHY BROKER --allow-writes --sequences 4", "Produce");
const FUZZ: Row = ("fuzz broker BROKER --allow-hostile --inputs 200", "DescribeConfigs");
const STRESS: Row = ("stress BROKER --allow-writes --seconds 3 --rate 300 --work produce --patience 6", "Produce");
const INTEROP: Row = (
    "interop --broker BROKER --allow-writes --adapters mine --client mine --scenario describe-topic*",
    "DescribeConfigs",
);
const PROXY: Row = ("proxy --upstream BROKER --listen 0", "Metadata");
const ALL: [Row; 7] = [CERTIFY, DIFF, SEQUENCES, FUZZ, STRESS, INTEROP, PROXY];

/// How a command ended.
#[derive(Debug)]
struct Ended {
    code: i32,
    output: String,
    /// The topics and groups that it left.
    left: usize,
    has_journal: bool,
}

fn start(folder: &Path, line: &str, log: &str) -> Child {
    let log = File::create(folder.join(log)).unwrap();
    let mut command = Command::new(binary());
    command.args(line.split(' ')).current_dir(folder).stdout(log.try_clone().unwrap()).stderr(log);
    command.env("XDG_STATE_HOME", folder).env("KAFKA_CONFORM_PASSWORD", relay::PASSWORD).spawn().unwrap()
}

fn wait_for<T>(what: &str, look: impl Fn() -> Option<T>) -> T {
    let started = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(started.elapsed() < Duration::from_secs(120), "timed out: {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn count_resources(address: SocketAddr) -> usize {
    let settings = Settings { seed: 1, consents: [Consent::Describe].into(), level: Level::Must };
    let broker = LiveBroker::connect(Target::new(vec![address], "broker"), definitions::bundled(), settings).unwrap();
    let count = |api, body, field| broker.answer_to(api, &body).unwrap()[field].as_array().unwrap().len();
    count("Metadata", json!({ "Topics": null }), "Topics") + count("ListGroups", json!({}), "Groups")
}

fn run(row: Row, trouble: Trouble, often: Often) -> Ended {
    let (line, api) = row;
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let manifest = "name = 'mine'\nrole = ['client']\nlanguage = 'rust'\nversions = ['1']";
    fs::create_dir(folder.join("mine")).unwrap();
    fs::write(folder.join("mine/adapter.toml"), format!("{manifest}\nrun = ['{}', 'fake', 'client']", binary()))
        .unwrap();
    let (plain, listeners) = fake_broker::start(0, None).unwrap();
    let relay = Relay::start(listeners.sasl.unwrap().0, plain, api, trouble, often);
    let healthy = fake_broker::start(0, None).unwrap().1.sasl.unwrap().0;
    let line = line.replace("BROKER", &relay.address.to_string()).replace("HEALTHY", &healthy.to_string());
    let mut child = start(folder, &format!("{line} --sasl plain --user conform"), "log");
    let output = || fs::read_to_string(folder.join("log")).unwrap();
    if row == PROXY {
        let address: SocketAddr = wait_for(&line, || output().lines().find_map(|line| line.parse().ok()));
        let client = format!("certify broker {address} --case broker/metadata/v[1-4]/brokers-are-listed");
        start(folder, &client, "client").wait().unwrap();
    }
    if row == PROXY || trouble == Trouble::CtrlC {
        wait_for(&line, || relay.has_struck().then_some(()));
        kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    }
    let code = child.wait().unwrap().code().unwrap();
    assert!(relay.has_struck(), "{line} sent no {api}: {}", output());
    let has_journal = fs::read_dir(folder.join("kafka-conform")).is_ok_and(|mut files| files.next().is_some());
    Ended { code, output: output(), left: count_resources(plain), has_journal }
}

/// Runs the commands side by side, and requires `is_right` of each.
fn cross(rows: &[Row], trouble: Trouble, often: Often, is_right: impl Fn(Row, &Ended) -> bool) {
    let mut wrong = String::new();
    std::thread::scope(|scope| {
        let runs: Vec<_> = rows.iter().map(|&row| (row, scope.spawn(move || run(row, trouble, often)))).collect();
        for (row, run) in runs {
            let ended = run.join().unwrap();
            if !is_right(row, &ended) {
                wrong += &format!("== {}: exit {}, {} left\n{:.2500}\n", row.0, ended.code, ended.left, ended.output);
            }
        }
    });
    assert!(wrong.is_empty(), "{trouble:?} {often:?}\n{wrong}");
}

#[test]
fn the_table_has_every_command_that_logs_in_to_a_broker() {
    fn logs_in(command: &clap::Command) -> bool {
        command.get_arguments().any(|one| one.get_long() == Some("sasl")) || command.get_subcommands().any(logs_in)
    }
    let cli = Cli::command();
    let commands: BTreeSet<&str> = cli.get_subcommands().filter(|one| logs_in(one)).map(|one| one.get_name()).collect();
    assert_eq!(commands, ALL.iter().filter_map(|(line, _)| line.split(' ').next()).collect());
}

#[test]
fn without_trouble_every_command_succeeds_and_leaves_nothing() {
    cross(&ALL, Trouble::None, Often::Once, |_, ended| (ended.code, ended.left, ended.has_journal) == (0, 0, false));
}

#[test]
fn no_command_forgives_a_malformed_response() {
    for often in Often::ALL {
        cross(&ALL, Trouble::Malformed, often, |_, ended| {
            (ended.code, ended.left) == (1, 0) && ended.output.contains("decode")
        });
    }
}

#[test]
fn no_command_forgives_a_wrong_correlation_id() {
    for often in Often::ALL {
        cross(&ALL, Trouble::WrongId, often, |_, ended| {
            (ended.code, ended.left) == (1, 0) && ended.output.contains("correlation id")
        });
    }
}

#[test]
fn one_closed_connection_fails_nobody_and_certify_shows_it() {
    cross(&[CERTIFY, DIFF, SEQUENCES, FUZZ, STRESS, INTEROP], Trouble::Closed, Often::Once, |row, ended| {
        (ended.code, ended.left) == (0, 0) && (row != CERTIFY || ended.output.contains("1 flaky"))
    });
}

/// Apache Kafka rejects some generated requests that way, so `fuzz` only lists them.
#[test]
fn an_api_that_always_closes_gives_no_success() {
    cross(&[CERTIFY, DIFF, SEQUENCES, STRESS, INTEROP], Trouble::Closed, Often::Always, |_, ended| {
        [1, 3].contains(&ended.code) && ended.left == 0
    });
}

/// A refusal is a legal response, and `fuzz` and `proxy` judge only the form of responses.
#[test]
fn a_lasting_refusal_gives_no_success_where_the_work_counts() {
    cross(&ALL, Trouble::Refusal, Often::Always, |row, ended| {
        (ended.code == 0) == [FUZZ, PROXY].contains(&row) && ended.left == 0
    });
}

#[test]
fn throttling_is_no_fault_of_the_broker() {
    for often in Often::ALL {
        cross(&ALL, Trouble::Throttling, often, |_, ended| [0, 3].contains(&ended.code) && ended.left == 0);
    }
}

#[test]
fn an_expired_login_is_no_fault_of_the_broker() {
    cross(&[CERTIFY, DIFF, SEQUENCES, FUZZ, STRESS, INTEROP], Trouble::ExpiredLogin, Often::Once, |_, ended| {
        let names_cause = ended.output.contains("login as conform failed") && !ended.output.contains("restart");
        ended.code == 3 && names_cause && (ended.left == 0 || ended.has_journal)
    });
}

/// On loopback, `certify` and `fuzz` cannot tell this from a broker that their request has ended.
#[test]
fn a_lost_network_is_no_lost_record_and_no_difference() {
    cross(&[DIFF, SEQUENCES, STRESS, INTEROP], Trouble::LostNetwork, Often::Once, |_, ended| {
        ended.code == 3 && ended.has_journal
    });
}

#[test]
fn ctrl_c_leaves_nothing_on_a_distant_broker() {
    cross(&ALL, Trouble::CtrlC, Often::Once, |row, ended| {
        (ended.code, ended.left, ended.has_journal) == (if row == PROXY { 0 } else { 3 }, 0, false)
    });
}
