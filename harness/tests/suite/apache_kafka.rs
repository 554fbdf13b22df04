//! Real Apache Kafka brokers from Maven: they start, are judged, are stopped, and leave nothing running.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use base::case::expect::{Expect, Matcher};
use base::peer::{Broker, Manifest, PeerVersion, manifests};
use base::rows::{Level, Outcome, Verdict};
use brokers::run::{self, LiveBroker, Settings, Target, Unreachable};
use brokers::{Case, Consent};
use kafka_conform::catalogue::Catalogue;
use rustix::process::{Pid, Signal, kill_process};

const NAME: &str = "apache-kafka";

pub(crate) fn build(peer: &PeerVersion) {
    // Two Maven processes that fill one local repository can disturb each other.
    static BUILDING: Mutex<()> = Mutex::new(());
    assert_eq!(peer.missing_tool(), None);
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    peer.build_if_changed().unwrap_or_else(|error| panic!("{error:#}"));
}

/// Starts a broker of that release with extra properties.
pub(crate) fn start(version: &str, properties: &str) -> Broker {
    let manifest = manifests(&[]).unwrap().into_iter().find(|manifest| manifest.name == NAME).unwrap();
    let mut manifest = Manifest::clone(&manifest);
    let properties = properties.lines().filter(|line| !line.is_empty());
    manifest.run.extend(properties.flat_map(|property| ["--override".to_owned(), property.to_owned()]));
    let peer = PeerVersion { manifest: manifest.into(), version: version.to_owned() };
    build(&peer);
    Broker::start(&peer).unwrap_or_else(|error| panic!("{error:#}"))
}

fn broker_cases() -> Vec<Case> {
    Catalogue::shared().brokers.clone()
}

fn judge(broker: &Broker, cases: &[Case]) -> Vec<Outcome> {
    try_judge(target(broker), cases, &Consent::ALL).unwrap_or_else(|error| panic!("{error}"))
}

fn try_judge(target: Target, cases: &[Case], consents: &[Consent]) -> Result<Vec<Outcome>, Unreachable> {
    run::run(target, definitions::bundled(), cases, settings(consents))
}

fn target(broker: &Broker) -> Target {
    let manifest = manifests(&[]).unwrap().into_iter().find(|manifest| manifest.name == NAME).unwrap();
    let peer = PeerVersion { manifest, version: broker.name().split_once('@').unwrap().1.to_owned() };
    Target { access: Default::default(), pid: None, ..Target::of_started(broker, &peer) }
}

fn settings(consents: &[Consent]) -> Settings {
    Settings { seed: 1, consents: consents.iter().copied().collect(), level: Level::Must }
}

/// Gives a run its own scratch names, as `certify` does, because a broker remembers transactional ids.
fn target_of_run(broker: &Broker, run: usize) -> Target {
    Target { run_id: Some(format!("{run:011x}")), ..target(broker) }
}

/// The listener under test requires PLAIN. The controller's listener is unchanged.
const SASL: &str = r#"
listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_PLAINTEXT,TLS:SSL
inter.broker.listener.name=PLAINTEXT
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.enabled.mechanisms=PLAIN
listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";
"#;

#[test]
#[ignore = "needs Java and Maven"]
fn a_listener_that_wants_sasl_is_not_judged_by_what_it_refuses() {
    let broker = start("4.4.0", SASL);
    let error = try_judge(target(&broker), &broker_cases(), &Consent::ALL)
        .expect_err("it hears nobody who has not authenticated");
    assert!(error.to_string().contains("this listener requires a login"), "{error}");
    stop(broker);
}

/// Two more TLS listeners: one requires a login, the other a certificate.
const SECURE: &str = r#"
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{port2},LOGIN://127.0.0.1:[login],CERTIFICATE://127.0.0.1:[certificate]
advertised.listeners=PLAINTEXT://127.0.0.1:{port},LOGIN://127.0.0.1:[login],CERTIFICATE://127.0.0.1:[certificate]
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,LOGIN:SASL_SSL,CERTIFICATE:SSL
inter.broker.listener.name=PLAINTEXT
allow.everyone.if.no.acl.found=true
listener.name.certificate.ssl.client.auth=required
ssl.truststore.type=PEM
ssl.truststore.location=[tls]/ca.pem
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";
listener.name.login.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;
listener.name.login.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="alice";
"#;

/// AlterUserScramCredentials version 0 for alice, by mechanism: PBKDF2 of `alice-secret` with the salt `pepper` and 4,096 rounds.
const SCRAM_USERS: [&str; 2] = [
    "00330000 00000001 ffff 00 01 02 06616c696365 01 00001000 07706570706572 \
     21 eba3d05d5f7f7f1984786684ef27950be6f1150930bdfaa5130dd798d7283272 00 00",
    "00330000 00000001 ffff 00 01 02 06616c696365 02 00001000 07706570706572 \
     41 fa53562cf7fbc3640aae5349b2a9bfbada02138e9fbc1b78fb63d2b85e10bf8d\
     1cbe7c81272b2c45c75881a6e81cf896caa101204c5783e13264107336e7c4ef 00 00",
];

/// An unsigned token for alice that expires in 2100.
const TOKEN: &str = "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhbGljZSIsImlhdCI6MTc2NzIyNTYwMCwiZXhwIjo0MTAyNDQ0ODAwfQ.";

#[test]
#[ignore = "needs Java and Maven"]
fn a_broker_behind_tls_is_judged_after_each_kind_of_login() {
    let [login, certificate] = [(); 2].map(|()| {
        let free = std::net::TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
        free.expect("a port is free").port()
    });
    let tls = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/tls");
    let file = |name: &str| tls.join(name).display().to_string();
    let properties = SECURE.replace("[login]", &login.to_string()).replace("[certificate]", &certificate.to_string());
    let properties = properties + "\nconnections.max.reauth.ms=600000\n";
    let broker = start("4.4.0", &properties.replace("[tls]", &tls.display().to_string()));
    for user in SCRAM_USERS {
        // Correlation id, no tags, throttle time; one result, for alice with error 0.
        assert_eq!(ask(&broker, user)[9..18], *b"\x02\x06alice\0\0");
    }

    let folder = tempfile::tempdir().expect("there is a temporary folder");
    let written = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).expect("it can be written");
        path.display().to_string()
    };
    let (good, bad, token) = (written("good", "alice-secret\n"), written("bad", "bob\n"), written("token", TOKEN));
    let properties = written(
        "client.properties",
        &format!(
            "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={}\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config=a.PlainLoginModule required username=\"alice\" password=\"alice-secret\";\n",
            file("ca.pem")
        ),
    );
    let ca = file("ca.pem");
    let check = |port: u16, options: &[&str], code: i32, says: &str| {
        let out = folder.path().join("report");
        let mut suite = std::process::Command::new(crate::binary());
        suite.args([
            "certify",
            "broker",
            &format!("localhost:{port}"),
            "--case",
            "broker/describe-configs/v4/unknown-topic",
        ]);
        let output = suite.args(options).arg("--out").arg(&out).output().expect("the binary runs");
        let said = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned()).concat();
        assert!(output.status.code() == Some(code) && said.contains(says), "{options:?}: {says}: {said}");
        for file in std::fs::read_dir(out).into_iter().flatten().flatten() {
            let text = std::fs::read_to_string(file.path()).unwrap_or_default();
            assert!(!text.contains("alice-secret") && !text.contains(TOKEN), "{file:?}");
        }
    };
    let secure = ["--tls", "--ca", &ca];
    let check_login = |options: &[&str], password: &str, code, says: &str| {
        check(login, &[&secure[..], options, &["--password-file", password]].concat(), code, says);
    };
    for mechanism in ["plain", "scram-sha-256", "scram-sha-512"] {
        check_login(&["--user", "alice", "--sasl", mechanism], &good, 0, "has no fault in 1 check");
        check_login(&["--user", "alice", "--sasl", mechanism], &bad, 3, "error 58");
    }
    check_login(&["--sasl", "oauthbearer"], &token, 0, "has no fault in 1 check");
    check_login(&["--sasl", "oauthbearer"], &bad, 3, "rejected the token");
    check(login, &["--config", &properties], 0, "has no fault in 1 check");
    check(
        login,
        &["--config", &properties, "--case", "broker/sasl-*/v*/harmless-request"],
        0,
        "has no fault in 6 checks",
    );
    check(login, &secure, 3, "this listener requires a login: add --sasl");
    check(login, &[], 3, "add --tls");
    check(login, &["--tls"], 3, "pass the CA certificate with --ca FILE");
    let own = file("client.pem");
    check(certificate, &["--tls", "--ca", &ca, "--cert", &own, "--key", &own], 0, "has no fault in 1 check");
    let stores = r#"keytool -importcert -noprompt -file "$0" -keystore trust.p12 -storepass trust-secret &&
        openssl pkcs12 -export -in "$1" -name me -passout pass:store-secret -out key.p12 &&
        keytool -importkeystore -srckeystore key.p12 -srcstorepass store-secret -srcalias me -destkeystore key.jks \
            -deststoretype JKS -deststorepass store-secret -destkeypass key-secret"#;
    let made = std::process::Command::new("sh").args(["-c", stores, &ca, &own]).current_dir(&folder).output().unwrap();
    assert!(made.status.success(), "{made:?}");
    for (store, key, code, says) in [
        ("key.p12", "", 0, "has no fault in 1 check"),
        ("key.jks", "key-secret", 0, "has no fault in 1 check"),
        ("key.jks", "wrong-secret", 2, "keytool failed"),
    ] {
        let text = format!(
            "security.protocol=SSL\nssl.truststore.location={0}/trust.p12\nssl.truststore.password=trust-secret\n\
             ssl.keystore.location={0}/{store}\nssl.keystore.password=store-secret\nssl.key.password={key}\n",
            folder.path().display()
        );
        check(certificate, &["--config", &written("stores.properties", &text)], code, says);
    }
    check(certificate, &secure, 3, "add --cert FILE and --key FILE");
    check(broker.address().port(), &secure, 3, "Try without --tls");
    check(broker.address().port(), &["--sasl", "plain", "--user", "a", "--password-file", &good], 3, "remove --sasl");
    stop(broker);
}

#[test]
#[ignore = "needs Java and Maven"]
fn cases_that_need_no_consent_create_no_topic() {
    let broker = start("4.4.0", "");
    let outcomes =
        try_judge(target(&broker), &broker_cases(), &[Consent::Describe]).unwrap_or_else(|error| panic!("{error}"));
    assert!(outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Pass).count() > 200);
    assert!(ask(&broker, ALL_TOPICS).ends_with(&[0; 4]), "the topic count is not 0");
    stop(broker);
}

#[test]
#[ignore = "needs Java and Maven"]
fn every_config_that_can_be_altered_has_a_row_or_a_reason() {
    use messages::owned::{DescribeConfigsResponse, Message as _};
    let table: toml::Table = base::case::bundled::text("configs.toml").parse().unwrap();
    let section = |name: &str| table[name].as_table().unwrap();
    let broker = start("4.4.0", "");
    // Creates the topic "1". The node has that name too.
    ask(&broker, "00130002 00000007 ffff 00000001 000131 00000001 0001 00000000 00000000 00001388 00");
    let deadline = Instant::now() + Duration::from_secs(20);
    for (kind, name) in [(2, "topic"), (4, "node"), (16, "metrics"), (32, "group")] {
        let mut configs = Vec::new();
        while configs.is_empty() {
            assert!(Instant::now() < deadline, "no config of a {name} is described");
            let response = ask(&broker, &format!("00200001 00000007 ffff 00000001 {kind:02x} 000131 ffffffff 00"));
            configs = DescribeConfigsResponse::decode(codec::ApiVersion(1), &response[4..])
                .unwrap()
                .results
                .remove(0)
                .configs;
        }
        let is_inherited = |key: &str| {
            section("topic").values().any(|row| row.get("inherits").and_then(|name| name.as_str()) == Some(key))
        };
        let has_reason = |key: &str| section("left_out").keys().any(|start| key.starts_with(start));
        let is_covered =
            |key: &str| section(name).contains_key(key) || name == "node" && (is_inherited(key) || has_reason(key));
        configs.retain(|config| !config.read_only && !is_covered(&config.name));
        assert_eq!(Vec::from_iter(configs.iter().map(|config| &config.name)), [""; 0], "{name}");
    }
    stop(broker);
}

/// Sends a request that is given in hex, without the suite's own client, and returns the response.
fn ask(broker: &Broker, request: &str) -> Vec<u8> {
    let request = codec::parse_hex(request).expect("it is hex");
    let mut size = u32::try_from(request.len()).expect("it is small").to_be_bytes();
    let mut stream = TcpStream::connect(broker.address()).expect("it listens");
    stream.write_all(&[&size[..], &request].concat()).expect("it reads");
    stream.read_exact(&mut size).expect("it answers");
    let mut response = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut response).expect("it answers");
    response
}

/// Metadata version 1 with a null list.
const ALL_TOPICS: &str = "00030001 00000007 ffff ffffffff";

/// Returns the kinds of resource that runs have left on the broker.
fn leftovers(broker: &Broker) -> Vec<&'static str> {
    let lists = [
        ("topic", ALL_TOPICS, "conform-"),
        ("group", "00100000 00000007 ffff", "conform-"),
        ("ACL", "001d0001 00000007 ffff 01 ffff 01 ffff ffff 01 01", "conform-"),
        ("quota", "00300000 00000007 ffff 00000000 00", "conform-"),
        ("user", "00320000 00000007 ffff 00 00 00", "conform-"),
        ("config", "00200001 00000007 ffff 00000001 04 0000 ffffffff 00", "message"),
    ];
    let has = |(_, request, name): &(&str, &str, &str)| String::from_utf8_lossy(&ask(broker, request)).contains(name);
    lists.into_iter().filter(has).map(|(kind, ..)| kind).collect()
}

#[test]
#[ignore = "needs Java and Maven"]
fn nothing_is_left_of_runs_killed_in_a_rebalance() {
    let broker = start("4.4.0", "");
    let name = run::scratch_prefix(Some("18000000000"), [7; 6]);
    let name = format!("{:04x}{}", name.len(), codec::hex(name.as_bytes()));
    // JoinGroup without a member id, with timeouts of 15 s. Returns the error code.
    let join = |version: u8| {
        let body = "00003a98 00003a98 0000 0001 70 00000001 0001 70 00000000";
        ask(&broker, &format!("000b00{version:02x} 00000007 ffff {name} {body}"))[9]
    };
    ask(&broker, &format!("00130002 00000007 ffff 00000001 {name} 00000001 0001 00000000 00000000 00001388 00"));
    let deadline = Instant::now() + Duration::from_secs(60);
    while join(3) != 0 {
        assert!(Instant::now() < deadline, "the coordinator did not load");
        ask(&broker, &format!("000a0000 00000007 ffff {name}"));
        sleep(Duration::from_millis(100));
    }
    // MEMBER_ID_REQUIRED: the group now waits for a member that no response lists (KIP-394).
    assert_eq!(join(4), 79);
    let folder = tempfile::tempdir().unwrap();
    let said = std::thread::scope(|scope| {
        scope.spawn(|| join(3));
        let describe = format!("000f0000 00000007 ffff 00000001 {name}");
        while !String::from_utf8_lossy(&ask(&broker, &describe)).contains("PreparingRebalance") {
            assert!(Instant::now() < deadline, "the second member started no rebalance");
        }
        let mut run = Command::new(crate::binary());
        run.args(["certify", "broker", &broker.address().to_string(), "--allow-writes"]);
        run.args(["--case", "broker/api-versions/v0/answered"]);
        run.arg("--out").arg(folder.path().join("report")).env("XDG_STATE_HOME", folder.path());
        String::from_utf8(run.output().unwrap().stderr).unwrap()
    });
    assert!(!leftovers(&broker).contains(&"group"), "{said}");
    assert!(said.contains("removed 1 group, 1 topic that earlier runs had left"), "{said}");
    stop(broker);
}

/// Returns when the run has ended, or is paused while the broker has a scratch resource of that kind.
fn pause_while_it_has(kind: &str, run: &mut Child, broker: &Broker) {
    while run.try_wait().unwrap().is_none() {
        if !leftovers(broker).contains(&kind) {
            continue;
        }
        // The run may have removed it since, so look again while it cannot.
        kill_process(Pid::from_child(run), Signal::STOP).unwrap();
        if leftovers(broker).contains(&kind) {
            return;
        }
        kill_process(Pid::from_child(run), Signal::CONT).unwrap();
    }
}

#[test]
#[ignore = "needs Java and Maven"]
fn nothing_is_left_of_runs_that_ended_or_were_killed() {
    let broker = start("4.4.0", "");
    let folder = tempfile::tempdir().unwrap();
    let run = |cases: &str| {
        let mut run = Command::new(crate::binary());
        run.args(["certify", "broker", &broker.address().to_string(), "--case", &format!("broker/{cases}")]);
        run.args(["--allow-writes", "--allow-broker-writes", "--allow-any-writes", "--jobs", "4"]);
        run.arg("--out").arg(folder.path().join("report")).env("XDG_STATE_HOME", folder.path());
        run.stdout(Stdio::null()).stderr(Stdio::piped());
        run
    };
    let ends_clean = |cases: &str| {
        let said = String::from_utf8(run(cases).output().unwrap().stderr).unwrap();
        // A deletion takes a moment to show.
        let deadline = Instant::now() + Duration::from_secs(20);
        while !leftovers(&broker).is_empty() {
            assert!(Instant::now() < deadline, "{:?} after {cases}: {said}", leftovers(&broker));
            sleep(Duration::from_millis(20));
        }
        said
    };
    ends_clean("{join-group,offset-commit,sync-group}/v5/*");
    let kinds = [
        ("topic", "{create-topics,produce}/**"),
        ("group", "{join-group,sync-group}/**"),
        ("group", "consumer-group-heartbeat/**"),
        ("group", "share-group-heartbeat/**"),
        ("group", "streams-group-describe/**"),
        ("user", "alter-user-scram-credentials/**"),
        ("ACL", "{create,delete}-acls/**"),
        ("quota", "{fetch,produce}/*/*quota*"),
        ("config", "*alter-configs/*/*cluster-wide*"),
    ];
    let mut removed = String::new();
    for (round, (kind, cases)) in (0..18).zip(kinds.into_iter().cycle()) {
        let mut killed = run(cases).spawn().unwrap();
        sleep(Duration::from_millis(2_311 * round % 300));
        pause_while_it_has(kind, &mut killed, &broker);
        killed.kill().unwrap();
        killed.wait().unwrap();
        // Let the broker finish the requests that were in flight.
        sleep(Duration::from_millis(300));
        removed += &ends_clean("api-versions/v0/answered");
    }
    println!("{removed}");
    // ACLs and configs exist for milliseconds only, so a kill may miss them.
    for kind in ["topic", "group", "quota"] {
        assert!(removed.contains(kind), "no run was killed while it had a {kind}");
    }
    stop(broker);
}

#[test]
#[ignore = "needs Java and Maven"]
fn no_recording_has_a_token_or_a_scratch_password() {
    let folder = tempfile::tempdir().unwrap();
    let cases = "broker/{*-delegation-token/*/token-*,alter-user-scram-credentials/*/set-then-delete}";
    let arguments = ["matrix", "--peer", "apache-kafka@4.4.0", "--case", cases, "--record", "record", "--out", "out"];
    let (code, printed, said) = crate::promises::suite(folder.path(), &arguments);
    assert_eq!(code, Some(0), "{printed}{said}");
    let files = std::fs::read_dir(folder.path().join("record")).unwrap().flatten();
    let lines: String = files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect();
    let mut seen = 0;
    for line in lines.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok()) {
        let kept = &line["record"]["variables"]["kept"];
        for hex in [&kept["hmac"]["hex"], &kept["secret"]["hex"]].into_iter().filter_map(|hex| hex.as_str()) {
            assert_eq!(hex.replace("2a", ""), "", "{}", line["case"]);
            seen += 1;
        }
    }
    assert_eq!(seen, 6, "three versions create a token, two expire one, and one sets a password");
}

pub(crate) fn stop(broker: Broker) {
    let process = Path::new("/proc").join(broker.pid().unwrap().to_string());
    assert!(broker.stop(), "SIGTERM was not enough");
    assert!(!process.exists(), "the broker's process is still there");
}

/// A few cases of each kind: reads, writes, rejected requests and hostile ones.
const SOME: &[&str] = &[
    "unknown-topic",
    "broker-all-keys",
    "topic-listed-keys",
    "alter-then-describe",
    "leaves-only-listed-settings",
    "validate-only-makes-no-change",
    "delete-removes-a-setting",
    "newer-version",
    "body-cut-by-one-byte",
    "frame-size-negative",
];

#[test]
#[ignore = "needs Java and Maven"]
fn broker_is_judged_and_stopped() {
    let broker = start("4.4.0", "");
    let mut cases = broker_cases();
    cases.retain(|case| SOME.contains(&case.head.slug.as_str()));
    let outcomes = judge(&broker, &cases);
    let not_passed: Vec<String> = outcomes
        .iter()
        .filter(|outcome| !matches!(outcome.verdict, Verdict::Pass | Verdict::Unsupported | Verdict::NotRun))
        .map(|outcome| format!("{}: {:?} {:?}", outcome.case, outcome.verdict, outcome.detail))
        .collect();
    assert!(not_passed.is_empty(), "{not_passed:#?}");
    assert!(outcomes.iter().filter(|outcome| outcome.verdict == Verdict::Pass).count() > 30);

    // A case that cannot fail proves nothing, so each must fail with a wrong expectation.
    let reversed: Vec<Case> = cases.iter().filter(|case| case.head.slug.contains("topic")).map(reversed).collect();
    let outcomes = judge(&broker, &reversed);
    let judged = outcomes.iter().filter(|outcome| outcome.verdict != Verdict::Unsupported);
    for outcome in judged {
        let found = matches!(outcome.verdict, Verdict::Fail | Verdict::Differs);
        assert!(found && outcome.sent.is_some() && outcome.got.is_some(), "{}: {outcome:?}", outcome.case);
    }
    stop(broker);
}

#[test]
#[ignore = "needs Java and Maven"]
fn a_static_member_can_wait_for_its_assignment() {
    // The first join then gets no tasks, so the step repeats it.
    let broker = start("4.4.0", "group.streams.initial.rebalance.delay.ms=1000");
    let mut cases = broker_cases();
    cases.retain(|case| case.head.slug == "fences-replaced-streams-member");
    let outcomes = judge(&broker, &cases);
    stop(broker);
    assert!(!outcomes.is_empty() && outcomes.iter().all(|outcome| outcome.verdict == Verdict::Pass), "{outcomes:#?}");
}

/// Returns the case with a different expected error code in its first step.
fn reversed(case: &Case) -> Case {
    let mut case = case.clone();
    case.steps[0].expect = Some(Expect::Error(77));
    case.steps[0].within_ms = 0;
    case.steps[0].needs = false;
    case.variants.clear();
    case
}

#[test]
#[ignore = "all cases, twice, on both releases: the matrix runs them too"]
fn slow_every_case_twice_on_each_release() {
    let cases = broker_cases();
    std::thread::scope(|scope| {
        for version in ["3.9.2", "4.4.0"] {
            let cases = &cases;
            scope.spawn(move || {
                let broker = start(version, "");
                let [first, second] =
                    [1, 2].map(|run| try_judge(target_of_run(&broker, run), cases, &Consent::ALL).unwrap());
                stop(broker);
                // The bytes of two runs differ, because their names do.
                let is_wrong = |(one, other): &(&Outcome, &Outcome)| {
                    (one.verdict, one.class) != (other.verdict, other.class)
                        || matches!(one.verdict, Verdict::Fail | Verdict::HarnessError)
                };
                let wrong: Vec<String> =
                    first.iter().zip(&second).filter(is_wrong).map(|pair| format!("{pair:?}")).collect();
                assert!(wrong.is_empty(), "{}", wrong.join("\n"));
            });
        }
    });
}

/// Returns one copy of the case per expectation, with that expectation changed so that the same response cannot meet
/// it.
fn broken(case: &Case) -> Vec<(String, Case)> {
    let mut broken = Vec::new();
    for (index, step) in case.steps.iter().enumerate() {
        let expect = step.expect.as_ref().expect("linted");
        let mut with = |what: String, expect: Expect| {
            let mut case = case.clone();
            case.steps[index].expect = Some(expect);
            case.steps[index].within_ms = 0;
            case.steps[index].needs = false;
            case.variants.clear();
            broken.push((format!("step {index} {what}"), case));
        };
        match expect {
            Expect::Values(values) if values.is_empty() => with("an answer".into(), Expect::Silent),
            Expect::Values(values) => {
                for (path, matcher) in values {
                    let mut values = values.clone();
                    values.insert(path.clone(), opposite(matcher));
                    with(path.clone(), Expect::Values(values));
                }
            }
            Expect::Closed => with("closed".into(), Expect::Silent),
            Expect::Silent => with("silent".into(), Expect::Closed),
            Expect::Nothing => with("nothing".into(), Expect::Error(77)),
            Expect::Error(code) => with(code.to_string(), Expect::Error(77)),
        }
    }
    broken
}

fn opposite(matcher: &Matcher) -> Matcher {
    let impossible = || serde_json::json!("impossible");
    match matcher {
        Matcher::Is(serde_json::Value::Array(_)) => Matcher::Is(serde_json::json!([impossible()])),
        Matcher::Is(_)
        | Matcher::OneOf(_)
        | Matcher::Not(_)
        | Matcher::Nonempty
        | Matcher::Among(_)
        | Matcher::AtLeast(_)
        | Matcher::Ascending(_) => Matcher::Is(impossible()),
        Matcher::All(_) => Matcher::All(Box::new(Matcher::Is(impossible()))),
        Matcher::Includes(_) => Matcher::Includes(vec![impossible()]),
        Matcher::SubsetOf(_) => Matcher::SubsetOf(Vec::new()),
        Matcher::InOrder(_) => Matcher::InOrder(vec![impossible()]),
        Matcher::Absent => Matcher::Nonempty,
        Matcher::Distinct => Matcher::Absent,
    }
}

/// Whether the broker passes at every version at which it is judged, or `None` if there is none. A path that one version
/// lacks is compared at another.
fn passes_at_every_version(target: Target, case: &Case) -> Option<bool> {
    let broker = LiveBroker::connect(target, definitions::bundled(), settings(&Consent::ALL)).unwrap();
    let mut versions: Vec<_> = case.head.versions.iter().collect();
    // The newest version has the most paths, so it usually settles the question.
    versions.reverse();
    let verdicts = versions.into_iter().map(|version| broker.judge(case, version, None).0.verdict);
    let judged = verdicts.filter(|verdict| !matches!(verdict, Verdict::Unsupported | Verdict::NotRun));
    all_true(judged.map(|verdict| matches!(verdict, Verdict::Pass | Verdict::Variant)))
}

/// Whether all answers are true, or `None` if there is none. It stops at the first false one.
fn all_true(mut answers: impl Iterator<Item = bool>) -> Option<bool> {
    Some(answers.next()? && answers.all(|answer| answer))
}

#[test]
#[ignore = "minutes: each expectation of each case, broken"]
fn slow_every_expectation_can_fail() {
    // The old release lacks new fields, and the new one lacks old versions.
    let brokers = ["3.9.2", "4.4.0"].map(|version| start(version, ""));
    let cases = broker_cases();
    // The cells of the tables repeat a few kinds of step thousands of times. tools/kafka-reach shows what they notice.
    let written = cases.iter().filter(|case| case.head.origin.is_bundled() || case.follows_definitions());
    let mut vacuous = Vec::new();
    for (run, (what, case)) in written.flat_map(broken).enumerate() {
        let answers = brokers.iter().filter_map(|broker| passes_at_every_version(target_of_run(broker, run), &case));
        if all_true(answers) == Some(true) {
            vacuous.push(format!("{} {}: {what}", case.head.api, case.head.slug));
        }
    }
    brokers.into_iter().for_each(stop);
    // The right answer here is an empty list, which meets any expectation about its elements.
    let empty = ["OffsetFetch all-topics-without-a-deleted-offset: step 2 Topics[].Partitions[].CommittedOffset"];
    assert_eq!(vacuous, empty);
}
