//! Crosses every command that talks to a broker with each kind of trouble. A relay in front of the in-memory
//! broker causes it.

mod answers;
mod deaths;
mod editor;
mod gateway;
mod idle;
mod relay;
mod relayed;
mod traces;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use base::rows::Level;
use brokers::Consent;
use brokers::run::{LiveBroker, Settings, Target};
use clap::CommandFactory as _;
use kafka_conform::cmd::Cli;
use kafka_conform::tester::fake_broker;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use self::relay::{Often, Relay, Trouble};
use crate::{binary, sample};

/// A command line, and the API whose requests meet the trouble. `HEALTHY` is a second broker.
type Row = (&'static str, &'static str);

/// No setup sends CreatePartitions. The other cases are enough for a parallel phase.
const CERTIFY: Row = (
    "certify broker BROKER --allow-writes --case broker/{create-partitions/*/more-*,list-offsets/v[5-8]/{by,empty,end,harmless,leader,start,unknown}-*}",
    "CreatePartitions",
);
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
const MATRIX: Row = (
    "matrix --adapters ours --peer ours --case broker/{create-partitions/*/more-*,list-offsets/v[5-8]/{by,empty,end,harmless,leader,start,unknown}-*}",
    "CreatePartitions",
);
const REPEAT: Row =
    ("certify broker ours --adapters ours --case broker/create-partitions/v3/more-partitions", "CreatePartitions");
const KILLS: Row =
    ("stress ours --adapters ours --faults kill --work produce --seconds 3 --rate 300 --patience 6", "Produce");
const ALL: [Row; 10] = [CERTIFY, DIFF, SEQUENCES, FUZZ, STRESS, INTEROP, PROXY, MATRIX, REPEAT, KILLS];

/// The commands that send no request to a broker. `fake` has only its own brokers.
const WITHOUT_BROKER: &str = "adapter broker compare completions decode encode explain fake layout list peers \
                              rejudge report vectors verify";

/// Whether the command starts its broker. It then has no login, and the data ends with the broker.
fn starts_broker(row: Row) -> bool {
    !row.0.contains("BROKER")
}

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

/// Writes the manifest of a peer into the folder of its name.
fn write_manifest(folder: &Path, name: &str, role: &str, command: &str) {
    let run = json!(Vec::from_iter(command.split(' ').map(|word| word.replace("SUITE", &binary()))));
    let manifest = format!("name = '{name}'\nrole = ['{role}']\nlanguage = 'rust'\nversions = ['1']\nrun = {run}");
    fs::create_dir(folder.join(name)).unwrap();
    fs::write(folder.join(name).join("adapter.toml"), manifest).unwrap();
}

fn run(row: Row, trouble: Trouble, often: Often) -> Ended {
    let (line, api) = row;
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (plain, listeners) = fake_broker::start(0, None).unwrap();
    let (listener, login) =
        if starts_broker(row) { (plain, "") } else { (listeners.sasl.unwrap().0, " --sasl plain --user conform") };
    let relay = Relay::start(listener, plain, api, trouble, often);
    write_manifest(folder, "mine", "client", "SUITE fake client");
    // The suite can start and kill a proxy, while the data stays behind the relay.
    write_manifest(folder, "ours", "broker", &format!("SUITE proxy --upstream {} --listen {{port}}", relay.address));
    let healthy = fake_broker::start(0, None).unwrap().1.sasl.unwrap().0;
    let line = line.replace("BROKER", &relay.address.to_string()).replace("HEALTHY", &healthy.to_string());
    let mut child = start(folder, &format!("{line}{login}"), "log");
    let output = || fs::read_to_string(folder.join("log")).unwrap();
    if row == PROXY {
        let address: SocketAddr = wait_for(&line, || output().lines().find_map(|line| line.parse().ok()));
        let client = format!("certify broker {address} --case broker/metadata/v[1-4]/brokers-are-listed");
        start(folder, &client, "client").wait().unwrap();
        if trouble == Trouble::Closed {
            wait_for(&line, || output().contains("closed").then_some(()));
        }
    }
    if row == PROXY || trouble == Trouble::CtrlC {
        wait_for(&line, || relay.has_struck().then_some(()));
        kill_process(Pid::from_child(&child), Signal::INT).unwrap();
    }
    let code = child.wait().unwrap().code().unwrap();
    assert!(relay.has_struck(), "{line} sent no {api}: {}", output());
    let has_journal =
        fs::read_dir(folder.join("kafka-conform")).is_ok_and(|files| files.flatten().any(|one| one.path().is_file()));
    let left = if starts_broker(row) { 0 } else { count_resources(plain) };
    Ended { code, output: output(), left, has_journal }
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

/// The rows that one trouble meets in a sample. They take turns, so each command meets some troubles.
fn some<T>(mut rows: Vec<T>, turn: usize) -> Vec<T> {
    rows.rotate_left(turn);
    sample(rows).collect()
}

/// The rows that end soon. Kills wait for a write that succeeds, so they have their own test for lasting trouble.
fn quick(often: Often) -> Vec<Row> {
    ALL.into_iter().filter(|&row| row != KILLS || !matches!(often, Often::Always)).collect()
}

/// The rows that reach their broker over a network, and log in.
fn external() -> Vec<Row> {
    ALL.into_iter().filter(|&row| !starts_broker(row)).collect()
}

#[test]
fn the_table_has_every_command_that_talks_to_a_broker() {
    let cli = Cli::command();
    let commands: BTreeSet<&str> =
        cli.get_subcommands().filter(|one| !one.is_hide_set()).map(|one| one.get_name()).collect();
    let crossed = ALL.iter().filter_map(|(line, _)| line.split(' ').next());
    assert_eq!(commands, crossed.chain(WITHOUT_BROKER.split(' ')).collect());
}

#[test]
fn without_trouble_every_command_succeeds_and_leaves_nothing() {
    cross(&ALL, Trouble::None, Often::Once, |_, ended| (ended.code, ended.left, ended.has_journal) == (0, 0, false));
}

#[test]
fn no_command_forgives_a_malformed_response() {
    for often in sample(Often::ALL) {
        cross(&some(quick(often), 0), Trouble::Malformed, often, |_, ended| {
            (ended.code, ended.left) == (1, 0) && ended.output.contains("decode")
        });
    }
}

#[test]
fn no_command_forgives_a_wrong_correlation_id() {
    for often in sample(Often::ALL) {
        cross(&some(quick(often), 1), Trouble::WrongId, often, |_, ended| {
            (ended.code, ended.left) == (1, 0) && ended.output.contains("correlation id")
        });
    }
}

#[test]
fn no_command_forgives_trailing_bytes() {
    cross(&some(ALL.into(), 2), Trouble::TrailingBytes, Often::Once, |_, ended| {
        (ended.code, ended.left) == (1, 0)
            && ["trailing", "after the end"].iter().any(|words| ended.output.contains(words))
    });
}

#[test]
fn a_breach_in_a_cleanup_fails_its_own_api() {
    let rows = [
        "certify broker BROKER --allow-writes --case broker/{create-partitions/v3/more-*,delete-topics/*/harmless-*}",
        "certify broker BROKER --allow-writes --case broker/create-partitions/v3/more-*",
        "matrix --adapters ours --peer ours --case broker/{create-partitions/v3/more-*,delete-topics/*/harmless-*}",
    ];
    for trouble in [Trouble::Malformed, Trouble::TrailingBytes, Trouble::WrongId] {
        cross(&rows.map(|line| (line, "DeleteTopics")), trouble, Often::Once, |_, ended| {
            (ended.code, ended.left) == (1, 0) && ended.output.contains("cleanup of another case: DeleteTopics")
        });
    }
}

/// `proxy` cannot repeat a request, and lists each one that got no response.
#[test]
fn one_closed_connection_fails_nobody_and_reports_show_it() {
    cross(&some(ALL.into(), 0), Trouble::Closed, Often::Once, |row, ended| {
        let is_shown = match row {
            CERTIFY | MATRIX => ended.output.contains("1 flaky"),
            REPEAT => ended.output.contains("flaky"),
            _ => true,
        };
        (ended.code, ended.left) == (i32::from(row == PROXY), 0) && is_shown
    });
}

#[test]
fn frequent_closed_connections_are_no_lost_record() {
    cross(&some(ALL.into(), 1), Trouble::Closed, Often::EverySecondTime, |row, ended| {
        let is_right = match row {
            FUZZ | STRESS | KILLS => ended.code == 0,
            CERTIFY | MATRIX | REPEAT => ended.code == 1 || ended.output.contains("flaky"),
            PROXY => ended.code == 1,
            // Whether a repetition meets the trouble again depends on the number of its requests.
            _ => ended.code == 0 || ended.output.contains("closed"),
        };
        is_right && ended.left == 0
    });
}

/// Apache Kafka rejects some generated requests that way, so `fuzz` only lists them.
#[test]
fn an_api_that_always_closes_gives_no_success() {
    cross(&some(quick(Often::Always), 2), Trouble::Closed, Often::Always, |row, ended| {
        let is_right = if row == FUZZ { ended.output.contains(FUZZ.1) } else { [1, 3].contains(&ended.code) };
        is_right && ended.left == 0
    });
}

#[test]
#[ignore = "it waits for timeouts"]
fn kills_give_no_success_under_lasting_trouble() {
    use Trouble::{Closed, Malformed, Refusal, WrongId};
    std::thread::scope(|scope| {
        for trouble in [Malformed, WrongId, Closed, Refusal] {
            scope.spawn(move || cross(&[KILLS], trouble, Often::Always, |_, ended| ended.code == 1));
        }
    });
}

/// A refusal is a legal response, and `fuzz` and `proxy` judge only the form of responses.
#[test]
fn a_lasting_refusal_gives_no_success_where_the_work_counts() {
    cross(&some(quick(Often::Always), 0), Trouble::Refusal, Often::Always, |row, ended| {
        (ended.code == 0) == [FUZZ, PROXY].contains(&row) && ended.left == 0
    });
}

#[test]
fn stress_names_a_lasting_refusal_of_compressed_batches() {
    cross(&[STRESS], Trouble::NoCompression, Often::Always, |_, ended| {
        ended.code == 3 && ended.output.contains("no write with compression")
    });
}

#[test]
fn throttling_is_no_fault_of_the_broker() {
    for often in sample(Often::ALL.into_iter().rev()) {
        cross(&some(ALL.into(), 1), Trouble::Throttling, often, |_, ended| {
            [0, 3].contains(&ended.code) && ended.left == 0
        });
    }
}

#[test]
fn a_join_that_another_connection_overtakes_is_no_fault_of_the_broker() {
    let rows = [
        "certify broker BROKER --allow-writes --case broker/heartbeat/v4/second-member-joins",
        "certify broker BROKER --allow-writes --case broker/heartbeat/v4/others-are-told-of-a-silent-member",
        "certify broker BROKER --allow-writes --case broker/join-group/v3/protocol-that-all-members-have",
        "certify broker BROKER --allow-writes --case broker/leave-group/v2/others-are-told",
        "certify broker BROKER --allow-writes --case broker/leave-group/v3/others-are-told-from-version-3",
        "certify broker BROKER --allow-writes --case broker/sync-group/v3/each-member-has-its-own",
    ];
    for trouble in [Trouble::LateRequest, Trouble::LateRequests] {
        cross(&rows.map(|line| (line, "JoinGroup")), trouble, Often::Always, |_, ended| {
            (ended.code, ended.left) == (0, 0) && !ended.output.contains("flaky")
        });
    }
}

#[test]
fn an_expired_login_is_no_fault_of_the_broker() {
    cross(&external(), Trouble::ExpiredLogin, Often::Once, |_, ended| {
        let names_cause = ended.output.contains("login as conform failed") && !ended.output.contains("restart");
        ended.code == 3 && names_cause && (ended.left == 0 || ended.has_journal)
    });
}

/// On loopback, that is a dead broker behind a relay. No command blames the login.
#[test]
fn a_lost_network_is_no_lost_record_and_no_difference() {
    cross(&external(), Trouble::LostNetwork, Often::Once, |row, ended| {
        let is_right = match row {
            CERTIFY | FUZZ => ended.code == 1 && (ended.left == 0 || ended.has_journal),
            STRESS => ended.code == 1 && ended.output.contains("died") && ended.has_journal,
            PROXY => (ended.code, ended.left) == (3, 0),
            _ => ended.code == 3 && ended.has_journal,
        };
        is_right && !ended.output.contains("SASL") && !ended.output.contains("log in")
    });
}

#[test]
fn ctrl_c_leaves_nothing_on_a_distant_broker() {
    cross(&ALL, Trouble::CtrlC, Often::Once, |row, ended| {
        (ended.code, ended.left, ended.has_journal) == (if row == PROXY { 0 } else { 3 }, 0, false)
    });
}
