//! What people share names nothing of theirs. Each private thing in these tests has a mark.

use std::io::{Cursor, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

const MARK: &str = "zorblax";
const ADDRESS: &str = "127.0.0.77";
const PASSWORD: &str = "a-password";

/// A user whose folder has the mark.
struct User {
    home: tempfile::TempDir,
}

impl User {
    fn new() -> User {
        let user = User { home: tempfile::tempdir().unwrap() };
        std::fs::create_dir_all(user.folder().join("out")).unwrap();
        user
    }

    fn folder(&self) -> PathBuf {
        self.home.path().join(format!("{MARK}-project"))
    }

    /// Runs a line of shell in which `kafka-conform` is the suite. Returns the screen.
    fn run(&self, line: &str, code: i32) -> String {
        let script = format!("kafka-conform() {{ \"$SUITE\" \"$@\"; }}\n{line} 2>&1");
        let mut bash = Command::new("bash");
        bash.args(["-c", &script]).current_dir(self.folder()).env("SUITE", crate::binary());
        let output = bash.env("XDG_STATE_HOME", self.home.path().join("state")).output().unwrap();
        let screen = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}\n{screen}");
        assert!(!screen.contains(PASSWORD), "{line}\n{screen}");
        screen
    }

    /// Fails if a file below `out` has a mark outside `local`, or if any file has the password.
    fn shares_nothing(&self) {
        let files = [files_in(&self.folder().join("out")), files_in(&self.home.path().join("state"))].concat();
        assert!(files.len() > 5);
        for (name, bytes) in files {
            let marks = if name.contains("/local/") { &[PASSWORD][..] } else { &[MARK, ADDRESS, PASSWORD] };
            for form in marks.iter().flat_map(|mark| forms(mark)) {
                let found = bytes.windows(form.len()).position(|part| part.eq_ignore_ascii_case(form.as_bytes()));
                let around = found.map(|at| String::from_utf8_lossy(&bytes[at.saturating_sub(200)..at + form.len()]));
                assert_eq!(around, None, "{name} has {form}");
            }
        }
    }

    /// The first command in a file that repeats a check.
    fn repeat_in(&self, file: &str) -> String {
        let page = std::fs::read_to_string(self.folder().join(file)).unwrap();
        let start = page.find("`kafka-conform certify").unwrap_or_else(|| panic!("{page}")) + 1;
        page[start..].split('`').next().unwrap().to_owned()
    }
}

/// A mark as text, as hex, and as base64 at each alignment.
fn forms(mark: &str) -> Vec<String> {
    let in_base64 = |shift: usize| STANDARD.encode(&mark.as_bytes()[shift..][..(mark.len() - shift) / 3 * 3]);
    let in_base64 = (0..3).map(in_base64).filter(|form| form.len() >= 8);
    [mark.to_owned(), codec::hex(mark.as_bytes())].into_iter().chain(in_base64).collect()
}

/// Each file with its name and its bytes, each file of an archive, and each packed part of a page.
fn files_in(folder: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(folder).into_iter().flatten().map(|entry| entry.unwrap().path()) {
        match path.is_dir() {
            true => found.extend(files_in(&path)),
            false => {
                let name = path.file_name().unwrap().as_encoded_bytes();
                unpack(path.display().to_string(), [&std::fs::read(&path).unwrap(), name].concat(), &mut found);
            }
        }
    }
    found
}

fn unpack(name: String, bytes: Vec<u8>, found: &mut Vec<(String, Vec<u8>)>) {
    if name.ends_with(".zip") {
        let mut archive = zip::ZipArchive::new(Cursor::new(&bytes)).unwrap();
        for index in 0..archive.len() {
            let (mut file, mut bytes) = (archive.by_index(index).unwrap(), Vec::new());
            file.read_to_end(&mut bytes).unwrap();
            unpack(format!("{name}: file {index}"), bytes, found);
        }
        return;
    }
    for packed in String::from_utf8_lossy(&bytes).split(" data-packed=\"").skip(1) {
        let (zipped, mut part) = (STANDARD.decode(packed.split('"').next().unwrap()).unwrap(), Vec::new());
        flate2::read::GzDecoder::new(&*zipped).read_to_end(&mut part).unwrap();
        found.push((name.clone(), part));
    }
    found.push((name, bytes));
}

/// A broker with marked things of its owner. Each response that lists them has a negative throttle time, which is a fault.
fn owned_broker() -> String {
    let marked = |what: &str| format!("{MARK}-{what}");
    let said = format!("User:{MARK} is busy with '{MARK}ledger' on {ADDRESS}, see /srv/{MARK}/log");
    let config = |name: &str, value: String| json!({ "Name": name, "Value": value, "ConfigSource": 4 });
    let configs = [config("log.dirs", format!("/srv/{MARK}")), config("listeners", format!("SSL://{MARK}.test:9"))];
    let acl = json!({ "Principal": format!("User:{MARK}"), "Host": ADDRESS, "Operation": 3, "PermissionType": 3 });
    let lists = [
        ("Metadata", json!({ "ClusterId": marked("cluster") })),
        ("ListGroups", json!({ "Groups": [{ "GroupId": marked("group"), "ProtocolType": marked("protocol") }] })),
        ("ListTransactions", json!({ "TransactionStates": [{ "TransactionalId": marked("transaction") }] })),
        ("DescribeLogDirs", json!({ "Results": [{ "LogDir": format!("/srv/{MARK}/data") }] })),
        ("DescribeClientQuotas", json!({ "Entries": [{ "Entity": [{ "EntityType": "user", "EntityName": MARK }] }] })),
        ("DescribeAcls", json!({ "Resources": [{ "ResourceType": 2, "ResourceName": marked("acl"), "Acls": [acl] }] })),
        ("DescribeUserScramCredentials", json!({ "Results": [{ "User": marked("user") }], "ErrorMessage": said })),
        ("DescribeConfigs", json!({ "Results": [{ "ResourceType": 4, "ResourceName": "1", "Configs": configs }] })),
    ];
    let reply = |(api, mut value): (&str, Json)| {
        value["ThrottleTimeMs"] = json!(-5);
        json!({ "api": api, "value": value, "unasked": true })
    };
    let script = json!({ "topics": [marked("payroll"), "topic", "topic-2", "1"], "replies": lists.map(reply) });
    format!("{},{ADDRESS}:9", fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0)
}

#[test]
fn the_report_of_a_broker_names_nothing_of_its_owner_and_still_verifies() {
    let (user, broker) = (User::new(), owned_broker());
    let config = format!("security.protocol=PLAINTEXT\nssl.key.password={PASSWORD}");
    std::fs::write(user.folder().join(format!("{MARK}.properties")), config).unwrap();
    let cases = "--case 'broker/metadata/v12/null-asks*' --case 'broker/describe-configs/v4/broker-*' \
                 --case 'broker/{list-{groups,transactions},describe-{log-dirs,client-quotas,acls,user*}}/*/harmless-request'";
    let certify = format!("kafka-conform certify broker {broker} --allow-writes --config {MARK}.properties {cases}");
    let files = "--out $PWD/out/report --record out/record --bundle out/b.zip --write-known out/known.toml";
    let screen = user.run(&format!("{certify} --level observed --details {files}"), 1);
    assert!(screen.contains(&broker) && screen.contains(&format!("--config {MARK}.properties")), "{screen}");
    let verified = user.run("kafka-conform verify out/b.zip", 0);
    assert!(!verified.contains("not checked") && !verified.contains("in part"), "{verified}");
    for command in ["rejudge out/record --out out/again", "rejudge out/b.zip --out out/of-bundle"] {
        user.run(&format!("kafka-conform {command}"), 1);
    }
    for command in ["render out/report --out out/rendered", "history out/report --out out/history.html"] {
        user.run(&format!("kafka-conform report {command}"), 0);
    }
    user.shares_nothing();

    // Neither a baseline nor a known deviation notices the stand-ins.
    user.run(&format!("{certify} --level observed --baseline out/b.zip --known out/known.toml"), 0);
    let repeat = user.repeat_in("out/report/matrix.md");
    assert!(user.run(&repeat, 1).contains(&broker), "{repeat}");
    assert!(User::new().run(&repeat, 2).contains("give your own"), "{repeat}");
}

/// A codec whose errors have its folder and its arguments.
const ADAPTER: &str = r#"#!/bin/sh
while read -r line; do
    id=${line#*\"id\":}; id=${id%%[,\}]*}
    case $line in
        *\"start\"*) echo '{"protocol":1,"peer":"mine","version":"1","language":"sh","supports":{"MetadataRequest":{"decode":"13"}}}' ;;
        *\"stop\"*) exit ;;
        *MetadataRequest*) printf '{"id":%s,"error":"%s/main.c:7 failed with %s"}\n' "$id" "$PWD" "$*" ;;
        *) printf '{"id":%s,"unsupported":"no"}\n' "$id" ;;
    esac
done"#;

#[test]
fn a_command_leaves_no_path_and_no_password_and_still_repeats() {
    let user = User::new();
    let adapter = user.folder().join(format!("{MARK}.sh"));
    std::fs::write(&adapter, ADAPTER).unwrap();
    std::fs::set_permissions(&adapter, std::fs::Permissions::from_mode(0o755)).unwrap();
    let certify = "kafka-conform certify codec --case codec/metadata-request/v13/smallest-v13";
    let files = "--out out/codec --record out/record --bundle out/b.zip";
    let screen = user.run(&format!("{certify} {files} -- ./{MARK}.sh --password {PASSWORD}"), 1);
    assert!(screen.contains(&format!("-- ./{MARK}.sh --password")), "{screen}");
    assert!(!user.run("kafka-conform verify out/b.zip", 0).contains("not checked"));
    assert!(user.run(&user.repeat_in("out/codec/matrix.md"), 1).contains("main.c:7"));

    let login = format!("--token-command 'echo {PASSWORD}' --user {MARK} --case '*/v0/answered' --out out/login");
    user.run(&format!("kafka-conform certify broker {} {login}", crate::logins::guarded_broker()), 0);
    user.shares_nothing();
}

#[test]
fn a_load_a_comparison_and_real_clients_name_nothing_of_the_owner() {
    let (user, script) = (User::new(), json!({ "topics": [format!("{MARK}-payroll")] }));
    let fault = fake_broker::FAULTS.iter().find(|fault| fault.name == "last-record-lost");
    let address = fake_broker::play(0, fault, serde_json::from_value(script).unwrap()).unwrap().0;
    let broker = format!("{address},{ADDRESS}:9 --allow-writes");
    let load = "--seconds 1 --rate 50 --patience 1 --work produce --out out/load";
    assert!(user.run(&format!("kafka-conform stress {broker} {load}"), 1).contains(ADDRESS));
    let other = fake_broker::start(0, None).unwrap().0;
    user.run(&format!("kafka-conform diff-brokers {other} {broker} --sequences 5 --out out/cases || true"), 0);

    let run = json!([crate::binary(), "fake", "client", "--fault", "hides-errors"]);
    let manifest = format!("name = 'mine'\nrole = ['client']\nlanguage = 'sh'\nversions = ['1']\nrun = {run}\n");
    std::fs::write(user.folder().join("adapter.toml"), manifest).unwrap();
    let pair = format!("--adapters . --client mine --broker {} --allow-writes", owned_broker());
    user.run(&format!("kafka-conform interop {pair} --scenario delete-missing-topic --out out/interop"), 1);
    assert!(files_in(&user.folder().join("out/interop")).iter().any(|(name, _)| name.ends_with(".pcap")));
    user.shares_nothing();
}
