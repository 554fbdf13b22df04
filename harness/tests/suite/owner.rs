//! Runs each writing command, at each consent, on releases of Apache Kafka that have known faults. Meanwhile Kafka's own
//! clients play the broker's owner (lab/setups/Owner.java), whose records, configs and traffic must outlast that.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Command, Stdio};

use base::peer::{Broker, Manifest, PeerVersion, manifests};

use crate::apache_kafka::build;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Each command, and words that show that it did its work or refused it. A consent only adds cases, so the widest one runs
/// all cases. The others run those about configs, of which they allow different parts.
const COMMANDS: [(&str, &str); 11] = [
    ("certify broker BROKER --allow-writes --case CONFIGS", "requires --allow-any-writes"),
    ("certify broker BROKER --allow-broker-writes --case CONFIGS", "requires --allow-any-writes"),
    ("certify broker BROKER --allow-writes --allow-broker-writes --case CONFIGS", "requires --allow-any-writes"),
    (
        "certify broker BROKER --allow-writes --allow-broker-writes --allow-any-writes --allow-hostile",
        "without records",
    ),
    ("fuzz broker BROKER --allow-hostile --inputs 500", "in 500 requests"),
    ("fuzz broker BROKER --allow-hostile --allow-any-writes --inputs 500", "without records"),
    ("diff-brokers BROKER MODEL --allow-writes --inputs 10 --case broker/{alter-configs,*-topics}/v1/*", "difference"),
    ("diff-brokers BROKER BROKER --allow-writes --sequences 3", "3 sequences"),
    ("stress BROKER --allow-writes --seconds 5 --rate 200 --faults network", "records acknowledged"),
    ("stress BROKER --allow-writes --faults kill --allow-node-faults --control true", "without records"),
    ("interop --broker BROKER --allow-writes --client kafka-admin-client@4.4.0", "kafka-admin-client"),
];

fn peer(name: &str, version: &str) -> PeerVersion {
    let all = manifests(&[Path::new(ROOT).join("lab/backtest")]).unwrap();
    let peer =
        PeerVersion { manifest: all.into_iter().find(|one| one.name == name).unwrap(), version: version.to_owned() };
    build(&peer);
    peer
}

/// After any malformed request, these releases can drop the requests of other clients on the same listener (KAFKA-10029).
/// `--allow-hostile` consents to that, so their owner has a listener of its own.
const DROPS_OTHER_REQUESTS: [&str; 1] = ["2.5.0"];

/// Returns the port of the new listener.
fn add_listener(manifest: &mut Manifest) -> u16 {
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let usual = "PLAINTEXT://127.0.0.1:{port},LOGIN://127.0.0.1:{sasl_port},TLS://127.0.0.1:{tls_port}";
    let protocols = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,TLS:SSL,OWNER:PLAINTEXT";
    for setting in [&format!("listeners={usual},OWNER://127.0.0.1:{port}"), protocols] {
        manifest.run.extend(["--override", setting].map(str::to_owned));
    }
    port
}

/// Returns the harm that the owner saw.
fn harm_on(name: &str, version: &str) -> Vec<String> {
    let mut manifest = Manifest::clone(&peer(&format!("backtest-{name}"), version).manifest);
    for setting in ["log.retention.hours=8760", "log.retention.check.interval.ms=500"] {
        manifest.run.extend(["--override", setting].map(str::to_owned));
    }
    let own_port = DROPS_OTHER_REQUESTS.contains(&version).then(|| add_listener(&mut manifest));
    let broker = Broker::start(&PeerVersion { manifest: manifest.into(), version: version.to_owned() }).unwrap();
    let address = broker.address().to_string();
    let owners_address = own_port.map_or(address.clone(), |port| format!("127.0.0.1:{port}"));
    let model = kafka_conform::tester::fake_broker::start(0, None).unwrap().0.to_string();

    let mut owner = Command::new("java");
    owner
        .args(["-XX:TieredStopAtLevel=1", "-cp"])
        .arg(peer("apache-kafka", "4.4.0").build_folder().unwrap().join("jars/*"));
    owner.arg(format!("{ROOT}/lab/setups/Owner.java")).args([&owners_address, "records"]);
    let mut owner = owner.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(owner.stdout.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line == "ready"), "{version}: the owner did not start");

    let folder = tempfile::tempdir().unwrap();
    let mut harm = Vec::new();
    for (command, words) in COMMANDS {
        let command = command.replace("BROKER", &address).replace("MODEL", &model);
        let command = command.replace("CONFIGS", "broker/*alter-configs/v1/{broker,logger,cluster,levels}-*");
        let mut suite = Command::new(crate::binary());
        let output =
            suite.args(command.split(' ')).current_dir(&folder).env("XDG_STATE_HOME", folder.path()).output().unwrap();
        let screen = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if !screen.contains(words) {
            harm.push(format!("{version}: {command} did not print {words:?}: {screen}"));
        }
    }
    if TcpStream::connect(broker.address()).is_err() {
        // The owner's clients would wait for it for ever.
        owner.kill().unwrap();
        owner.wait().unwrap();
        harm.push(format!("{version}: the broker has ended"));
        return harm;
    }
    drop(owner.stdin.take());
    let lines = Vec::from_iter(lines);
    assert!(owner.wait().unwrap().success() && lines.iter().any(|line| line == "done"), "{version}: {lines:?}");
    harm.extend(lines.iter().filter(|line| line.starts_with("harm: ")).map(|line| format!("{version}: {line}")));
    broker.stop();
    harm
}

/// Any change of a log default resets the retention of this release to a week (KAFKA-17584).
#[test]
#[ignore = "needs Java and Maven"]
fn an_owner_loses_nothing_on_kafka_3_8_0() {
    assert_eq!(harm_on("apache-kafka", "3.8.0"), [""; 0]);
}

#[test]
#[ignore = "needs Java and Maven, and takes minutes for each release"]
fn slow_every_broken_release_keeps_what_its_owner_has() {
    let pairs: toml::Table =
        std::fs::read_to_string(format!("{ROOT}/lab/backtest/pairs.toml")).unwrap().parse().unwrap();
    let mut releases: BTreeSet<(&str, &str)> =
        pairs.values().filter_map(|pair| Some((pair.get("broker")?.as_str()?, pair["broken"].as_str()?))).collect();
    // The owner's data depends on Apache Kafka's settings.
    releases.retain(|(name, _)| name.starts_with("apache-kafka"));
    assert!(!releases.is_empty());
    assert_eq!(Vec::from_iter(releases.into_iter().flat_map(|(name, version)| harm_on(name, version))), [""; 0]);
}
