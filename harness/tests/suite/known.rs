//! A known deviation excuses only its own fault.

use super::binary;
use base::peer::{Known, manifests};
use base::rows::Class;
use kafka_conform::tester::fake_broker;
use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Output};

/// Runs one AlterConfigs case against the model broker with a fault.
fn certify(folder: &Path, fault: &str, case: &str, options: &[&str]) -> Output {
    let fault = fake_broker::FAULTS.iter().find(|one| one.name == fault).unwrap();
    let address = fake_broker::start(0, Some(fault)).unwrap().0.to_string();
    let mut command = Command::new(binary());
    command.current_dir(folder).args(["certify", "broker", &address, "--allow-writes", "--case"]);
    command.arg(format!("broker/alter-configs/v2/{case}")).args(options).output().unwrap()
}

#[test]
fn a_new_fault_in_the_api_of_a_listed_one_fails_the_run() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, file) = (folder.path(), folder.path().join("known.toml"));
    let listed = |options| certify(folder, "alter-keeps-the-rest", "leaves-only-listed-settings", options);
    let planted = |options| certify(folder, "alter-despite-validate-only", "validate-only-changes-nothing", options);
    let exits = |output: Output, code| assert_eq!(output.status.code(), Some(code), "{output:?}");
    exits(listed(&["--write-known", "known.toml"]), 1);

    // The entries cover the whole API and both classes, and have room for more failures. Only the cause tells them apart.
    let written: toml::Table = toml::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
    let written: Known = written["known"][0].clone().try_into().unwrap();
    let entry = Known { cases: vec!["broker/alter-configs/*".to_owned()], count: 100, ..written };
    let save = |entry: Known| {
        let entries = [Class::WrongAnswer, Class::WrongValue].map(|class| Known { class, ..entry.clone() });
        std::fs::write(&file, toml::to_string(&BTreeMap::from([("known", entries)])).unwrap()).unwrap();
    };
    save(entry.clone());
    exits(listed(&["--known", "known.toml"]), 0);
    exits(planted(&["--known", "known.toml"]), 1);

    // An entry without a cause excuses any failure of its class and cases.
    save(Known { cause: Vec::new(), ..entry });
    exits(planted(&["--known", "known.toml"]), 0);

    exits(planted(&["--out", "report"]), 1);
    let causes = Command::new(binary()).current_dir(folder).args(["report", "causes", "report"]).output().unwrap();
    let text = String::from_utf8_lossy(&causes.stdout);
    assert!(
        text.contains(": not listed\n     1 wrong-value [") && text.contains("validate-only-changes"),
        "{causes:?}"
    );
}

#[test]
fn every_bundled_entry_has_a_cause() {
    let is_specific = |pattern: &String| pattern.trim_start_matches("also ").contains(char::is_alphanumeric);
    let mut vague = Vec::new();
    for manifest in manifests(&[]).unwrap() {
        let lacks = |entry: &&Known| entry.cause.is_empty() || !entry.cause.iter().all(is_specific);
        vague.extend(manifest.known.iter().filter(lacks).map(|entry| format!("{}: {}", manifest.name, entry.why)));
    }
    assert!(vague.is_empty(), "these entries need a `cause` that is more than `*`: {vague:#?}");
}

#[test]
fn write_known_keeps_earlier_entries_and_their_comments() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("known.toml");
    let certify = |version: u8, options: &str| {
        let words =
            format!("certify codec --case codec/describe-configs-response/v{version}/null-documentation {options} --");
        let binary = crate::binary();
        let words: Vec<&str> =
            words.split(' ').chain([&binary, "fake", "codec", "--fault", "null-text-empty"]).collect();
        let (code, ..) = crate::promises::suite(folder.path(), &words);
        (code.unwrap(), std::fs::read_to_string(&file).unwrap())
    };
    std::fs::write(&file, "# Reviewed in March.\nknown = []").unwrap();
    let (_, first) = certify(4, "--write-known known.toml");
    assert!(first.starts_with("# Reviewed in March.") && first.contains("/v4/"), "{first}");
    assert_eq!(certify(4, "--known known.toml --write-known known.toml"), (0, first.clone()));
    assert_eq!(certify(4, "--write-known known.toml"), (1, first.clone()));
    let (_, second) = certify(3, "--known known.toml --write-known known.toml");
    assert!(second.starts_with(&first) && second.contains("/v3/"), "{second}");
    assert_eq!(certify(3, "--known known.toml").0, 0);
    std::fs::write(&file, "my notes").unwrap();
    assert_eq!(certify(4, "--write-known known.toml"), (2, "my notes".to_owned()));
}

#[test]
fn one_command_lists_the_checks_of_an_explained_fault() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, list) = (folder.path(), folder.path().join("acme/known.txt"));
    std::fs::create_dir(folder.join("acme")).unwrap();
    let write_manifest = |fault: &[&str]| {
        let run = serde_json::json!([&[&*binary(), "fake", "codec"], fault].concat());
        let entry = "id = 'empty'\nwhy = 'Null is empty.'\ncause = ['*ErrorMessage*']\n\
            symptoms = [{ class = 'wrong-value' }, { class = 'wrong-bytes' }]\nversion = '*'\nreported = 'never'";
        let manifest = format!(
            "name = 'acme'\nrole = ['codec']\nlanguage = 'rust'\nversions = ['1']\nrun = {run}\n[[known]]\n{entry}"
        );
        std::fs::write(folder.join("acme/adapter.toml"), manifest).unwrap();
    };
    let run = |words: &str| crate::profiles::run(folder, &format!("{words} --adapters acme"));
    let matrix = |versions: &str| {
        run(&format!(
            "matrix --peer acme --out out --case codec/describe-configs-response/v{versions}/null-documentation"
        ))
        .0
    };
    let refresh = || run("report causes out --write-known");
    let listed = || std::fs::read_to_string(&list).unwrap().lines().skip(3).collect::<Vec<_>>().join("\n");

    write_manifest(&["--fault", "null-text-empty"]);
    assert_eq!((matrix("3"), refresh().0, matrix("3")), (1, 0, 0));
    assert_eq!(matrix("4"), 1, "the cause alone excuses nothing");
    assert_eq!((refresh().0, matrix("*")), (0, 0));
    assert_eq!(listed(), "empty  codec/describe-configs-response/v{3,4}/null-documentation");

    write_manifest(&[]);
    assert_eq!((matrix("4"), refresh().0), (0, 0));
    assert_eq!(listed(), "empty  codec/describe-configs-response/v3/null-documentation");

    std::fs::write(&list, "# A note.\nempty").unwrap();
    let (code, said) = refresh();
    assert!(code != 0 && said.contains("known.txt:2: a line has"), "{said}");
}
