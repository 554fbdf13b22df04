//! What worked with an earlier release still works.

use std::path::Path;
use std::process::Command;

use base::case::ledger::{self, Content};
use base::peer::manifests;
use kafka_conform::tester::fake_broker;

/// Returns the exit code, standard output and standard error.
pub(crate) fn suite(folder: &Path, arguments: &[&str]) -> (Option<i32>, String, String) {
    let output = Command::new(crate::binary()).args(arguments).current_dir(folder).output().unwrap();
    (output.status.code(), String::from_utf8(output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn each_successor_of_a_retired_id_exists() {
    let is_live = |key: &str| ledger::entry(key).is_some_and(|entry| !matches!(entry.content, Content::Retired(_)));
    let successors = Vec::from_iter(ledger::retired().filter_map(|(key, entry)| match entry.content {
        Content::Retired(Some(name)) => Some(format!("{}/{name}", key.rsplit_once('/')?.0)),
        _ => None,
    }));
    assert!(successors.len() > 50);
    assert_eq!(successors.iter().find(|key| !is_live(key)), None);
}

#[test]
fn a_retired_id_stands_for_its_successor() {
    let folder = tempfile::tempdir().unwrap();
    let (old, new) = ("broker/api-versions/v6/above-maximum", "broker/api-versions/v6/newer-version");
    let known = format!(
        "[[known]]\ncases = [\"{old}\"]\ncount = 1\nversion = \"other\"\nclass = \"closed\"\nwhy = \"w\"\nreported = \"never\"\n"
    );
    std::fs::write(folder.path().join("known.toml"), known).unwrap();
    let address = fake_broker::start(0, None).unwrap().0.to_string();
    let certify = ["certify", "broker", &address, "--broker-version", "other", "--case"];
    for arguments in [
        &["explain", old][..],
        &["list", "broker/api-versions/*/above-maximum"],
        &["list", "broker/**/above-maximum"],
        &[&certify[..], &[old]].concat(),
        &[&certify[..], &["broker/api-versions/v6/*", "--skip", old]].concat(),
        &[&certify[..], &[new, "--known", "known.toml"]].concat(),
    ] {
        let (code, _, warned) = suite(folder.path(), arguments);
        assert!(
            code == Some(0) && warned.contains("is retired") && warned.contains("/newer-version"),
            "{arguments:?}: {warned}"
        );
    }
}

#[test]
fn a_case_that_was_retired_without_a_successor_breaks_no_run() {
    let folder = tempfile::tempdir().unwrap();
    let gone = "broker/create-topics/v7/oracle-a7298a56";
    let known = format!(
        "[[known]]\ncases = [\"{gone}\"]\ncount = 1\nversion = \"1\"\nclass = \"closed\"\nwhy = \"w\"\nreported = \"never\"\n"
    );
    std::fs::write(folder.path().join("known.toml"), known).unwrap();
    let address = fake_broker::start(0, None).unwrap().0.to_string();
    let options = ["--case", "broker/api-versions/v0/answered", "--skip", gone, "--known", "known.toml"];
    let (code, _, said) = suite(folder.path(), &[&["certify", "broker", &address][..], &options].concat());
    assert_eq!(code, Some(0), "{said}");
    let (code, _, said) = suite(folder.path(), &["explain", gone]);
    assert!(code == Some(2) && said.contains("is retired, and has no successor"), "{said}");
}

#[test]
fn a_manifest_may_have_the_keys_of_the_first_release() {
    for (keys, default) in [("bundled = false\ndefault = true", 2), ("bundled = true", 2), ("default = false", 0)] {
        let folder = tempfile::tempdir().unwrap();
        let text =
            "name = \"mine\"\nrole = [\"codec\"]\nlanguage = \"c\"\nversions = [\"1\", \"2\"]\nrun = [\"true\"]\n";
        std::fs::write(folder.path().join("adapter.toml"), format!("{text}{keys}\n")).unwrap();
        let all = manifests(&[folder.path().to_owned()]).unwrap();
        assert_eq!(all.iter().find(|manifest| manifest.name == "mine").unwrap().default.len(), default, "{keys}");
    }
}

#[test]
fn the_laws_of_the_codec_take_a_protocol() {
    use codec::properties::{any_value_round_trips, decode_any_is_total, frames_come_apart_alike, named_message};
    let protocol = ::definitions::bundled();
    // A request, API key 17, the second version, and an empty string.
    let input = [0, 0, 17, 1, 0, 0];
    let (layout, rest) = named_message(protocol, &input).unwrap();
    assert_eq!((&*layout.spec().name, layout.version().0, rest), ("SaslHandshakeRequest", 1, &[0, 0][..]));
    decode_any_is_total(protocol, &input);
    any_value_round_trips(protocol, &input);
    frames_come_apart_alike(protocol, &input);
}
