//! A public page opens no door, and a command on any page does only what it says.

use std::io::Read as _;
use std::path::Path;
use std::process::Command;

use base::pattern::matches;
use base64::Engine as _;
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::profiles::{edit, run};
use crate::promises::suite;

const NAME: &str = "a`; touch marker; `b  {c,d}\u{a0}e::f";

fn broker(fault: Option<&str>, script: Json) -> String {
    let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
    fake_broker::play(0, fault, serde_json::from_value(script).unwrap()).unwrap().0.to_string()
}

/// The text of each file of a report that the nightly site has, with the packed parts of its page.
pub(crate) fn published(report: &Path) -> String {
    let pages = ["index.html", "matrix.md", "matrix.json", "badge.json"].map(|name| report.join(name));
    let evidence = std::fs::read_dir(report.join("evidence")).into_iter().flatten().map(|file| file.unwrap().path());
    let read = |path: std::path::PathBuf| String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned();
    let mut text = String::from_iter(pages.into_iter().chain(evidence).map(read));
    for packed in text.clone().split(" data-packed=\"").skip(1) {
        let zipped = base64::engine::general_purpose::STANDARD.decode(packed.split('"').next().unwrap()).unwrap();
        flate2::read::GzDecoder::new(&*zipped).read_to_string(&mut text).unwrap();
    }
    text
}

#[test]
fn each_case_of_logins_and_rights_is_severe_unless_it_only_serves_a_rightful_user() {
    const RIGHTFUL: [&str; 5] = [
        "*/rights-suffice*",
        "sasl-*/{plain,oauthbearer,scram-sha-256,scram-sha-512}{,-with-bare-tokens}",
        "sasl-*/{*login-again,versions-before-login}",
        "api-versions/with-certificate",
        "{create-delegation-token/token-is-described,{create,renew}-delegation-token/overlap-*}",
    ];
    let file: toml::Table = include_str!("../../../vectors/severe.toml").parse().unwrap();
    let globs = |role: &str| {
        let lists = file.values().filter_map(|kind| kind.get(role)?.as_array());
        Vec::from_iter(lists.flatten().map(|glob| glob.as_str().unwrap()))
    };
    let name = |id: &str| [1, 3].map(|part| id.split('/').nth(part).unwrap_or_default()).join("/");
    let cases = Catalogue::select(&Selection::like(["broker/**", "client/**"])).unwrap();
    let guarded = cases.brokers.iter().filter(|case| case.guest.is_some() || case.listener.is_some());
    let mut unlisted =
        Vec::from_iter(guarded.filter_map(|case| Some(name(&case.head.id(case.head.versions.lowest()?)))));
    let decided = [globs("broker"), RIGHTFUL.into()].concat();
    unlisted.retain(|name| !decided.iter().any(|glob| matches(glob, name)));
    assert!(unlisted.is_empty(), "add these cases to vectors/severe.toml: {unlisted:#?}");
    let all = cases.list();
    for role in ["broker", "client"] {
        let names = Vec::from_iter(all.iter().filter(|case| case.role.name() == role).map(|case| name(&case.id)));
        for glob in globs(role) {
            assert!(names.iter().any(|name| matches(glob, name)), "no case has {glob}");
        }
    }
}

#[test]
fn no_public_output_tells_that_any_password_works() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let replies = json!([{ "api": "SaslAuthenticate", "value": { "ErrorCode": 0 } }]);
    let address = broker(None, json!({ "sasl": { "mechanisms": ["PLAIN"] }, "replies": replies }));
    std::fs::write(folder.join("password"), "a-password").unwrap();
    let login = "--sasl plain --user conform --password-file password --allow-hostile";
    let cases = "--case broker/sasl-authenticate/v2/plain*";
    let (code, said) = run(folder, &format!("certify broker {address} {login} {cases} --out own --bundle b.zip"));
    assert!(code == 1 && said.contains("no error, expected SASL_AUTHENTICATION_FAILED"), "its owner sees it: {said}");

    // The same results, as `matrix` of an earlier release has them.
    let mut old = [("rows".to_owned(), std::fs::read_to_string(folder.join("own/results.jsonl")).unwrap())].into();
    edit(&mut old, "rows", |row| {
        match row["type"].as_str().unwrap() {
            "run" => (row["suite"], row["command"]) = (json!("0.4.0"), Json::Null),
            "peer" => (row["certified"], row["options"]) = (json!(false), json!([])),
            _ => {}
        }
        true
    });
    std::fs::write(folder.join("old.jsonl"), &old["rows"]).unwrap();

    let mut outputs = vec![run(folder, "report findings own").1];
    for command in ["report merge b.zip", "report merge old.jsonl", "report render old.jsonl"] {
        assert_eq!(run(folder, &format!("{command} --out public")).0, 0, "{command}");
        assert!(!folder.join("public/evidence").exists(), "{command}");
        outputs.push(published(&folder.join("public")));
    }
    for output in outputs {
        // The advice for this case says what the broker does.
        assert!(!output.contains("This affects"), "{output}");
        assert!(output.contains("A severe fault"), "{output}");
        // The tables and rules of the specification name cases. Without a peer, they are the same in each report.
        let is_spec =
            |line: &str| line.starts_with("<tr><td>A token of SaslAuthenticate") || line.contains("<p>Cases: <code>");
        let lines = Vec::from_iter(output.lines().filter(|line| !is_spec(line) || line.contains("broker@unknown")));
        for told in
            ["wrong-password", "unknown-user", "expected 58", "error-hidden", "gains access", "broken by</span>"]
        {
            assert_eq!(lines.iter().find(|line| line.contains(told)), None, "{told}");
        }
    }
    assert!(run(folder, "report findings --private own").1.contains("expected 58"));
}

#[test]
fn a_name_stays_one_word_in_each_output_and_a_submitter_gets_no_word_into_a_command() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let address = broker(Some("last-record-lost"), json!({}));
    let certify = ["certify", "broker", &address, "--allow-writes", "--name", NAME, "--broker-version", "1"];
    let more = ["--profile", "core", "--case", "broker/produce/v9/*gzip*", "--out", "own", "--bundle", "b.zip"];
    let (code, screen, said) = suite(folder, &[&certify[..], &more].concat());
    assert_eq!(code, Some(1), "{screen}{said}");
    let command = screen.lines().find_map(|line| line.trim().strip_prefix("Repeat: ")).unwrap();
    let script = format!("kafka-conform() {{ printf '%s\\n' \"$@\"; }}\n{command}");
    let words = Command::new("bash").args(["-c", &script]).current_dir(folder).output().unwrap().stdout;
    assert!(String::from_utf8(words).unwrap().lines().any(|word| word == NAME), "{command}");
    assert!(!folder.join("marker").exists() && !command.contains("::f"), "{command}");

    let read = |name: &str| std::fs::read_to_string(folder.join("own").join(name)).unwrap();
    let markdown = [read("matrix.md"), run(folder, "report findings own").1];
    assert!(markdown.iter().all(|page| page.contains(&format!("`` {command} ``"))), "{command}\n{markdown:?}");
    assert!(read("junit.xml").replace("&apos;", "'").contains(command));
    assert!(published(&folder.join("own")).replace("&#39;", "'").contains(&format!("<code>{command}</code>")));

    assert_eq!(run(folder, "report merge --out public b.zip").0, 0);
    let public = published(&folder.join("public"));
    assert!(!public.contains(&address));
    let commands = Vec::from_iter(["kafka-conform certify ", "kafka-conform stress "].into_iter().flat_map(|start| {
        let rests = public.split(start).skip(1);
        rests.map(|rest| rest.split(['<', '\n']).next().unwrap())
    }));
    assert!(commands.iter().any(|rest| rest.starts_with("--allow-writes HOST:PORT")), "the load fails: {commands:?}");
    assert!(commands.iter().all(|rest| rest.contains("HOST:PORT") && !rest.contains("marker")), "{commands:?}");
}

#[test]
fn a_secret_with_a_quote_is_redacted_in_commands() {
    let folder = tempfile::tempdir().unwrap();
    let (binary, secret) = (crate::binary(), "it's-a-secret");
    let adapter = ["env", &format!("LOGIN={secret}"), &binary, "fake", "codec", "--fault", "null-text-empty"];
    let mut certify = Command::new(&binary);
    certify.args(["certify", "codec", "--case", "*/v4/null-documentation", "--out", "own", "--"]).args(adapter);
    let output = certify.env("MY_PASSWORD", secret).current_dir(folder.path()).output().unwrap();
    let shown = String::from_utf8(output.stdout).unwrap() + &published(&folder.path().join("own"));
    assert!(shown.contains("env 'LOGIN=***") && !shown.contains("s-a-secret"), "{shown:.3000}");
}
