//! Releases that a manifest does not pin. The peer is the fake codec, and its registry is a line of shell.

use std::path::Path;

use serde_json::Value as Json;

use crate::binary;
use crate::promises::suite;

const CASE: &str = "codec/describe-configs-response/v4/null-*";

/// The pinned releases 1 and 3 have different known faults. Release 4 is as 3, 5 is mended, and 6 does not build.
fn manifest(folder: &Path) {
    let known = |version: u8, why: &str| {
        let entry = |class| {
            format!(
                "[[known]]\ncases = ['{CASE}']\ncount = 3\nversion = '{version}'\nclass = '{class}'\nwhy = '{why}'\n\
                 reported = 'never'\n"
            )
        };
        ["wrong-value", "wrong-bytes"].map(entry).concat()
    };
    let text = format!(
        r#"name = "mine"
        role = ["codec"]
        language = "sh"
        versions = ["1", "3"]
        build = [["sh", "-c", "echo null-text-empty > {{build}}/fault"]]
        run = ["sh", "-c", "exec \"$0\" fake codec --fault $(cat {{build}}/fault)", "{}"]
        [releases]
        find = ["sh", "-c", "case $0 in latest) echo 4 ;; [1-6]) echo $0 ;; *) echo not published; exit 1 ;; esac", "{{version}}"]
        build = [["sh", "-c", "case $0 in 5) echo none ;; 6) exit 1 ;; *) echo null-text-empty ;; esac > {{build}}/fault", "{{version}}"]]
        {}{}"#,
        binary(),
        known(1, "Old."),
        known(3, "New."),
    );
    std::fs::write(folder.join("adapter.toml"), text).unwrap();
}

/// Returns the exit code, the messages, and the known deviation of each finding.
fn judge(folder: &Path, peers: &[&str]) -> (Option<i32>, String, Vec<String>) {
    let peers = Vec::from_iter(peers.iter().flat_map(|peer| ["--peer", peer]));
    let (code, _, said) =
        suite(folder, &[&["matrix", "--adapters", ".", "--case", CASE, "--out", "out"], &peers[..]].concat());
    let (_, printed, _) = suite(folder, &["report", "findings", "out", "--format", "json"]);
    let printed: Json = serde_json::from_str(&printed).unwrap_or_default();
    let findings = printed["findings"].as_array().into_iter().flatten();
    let mut known = Vec::from_iter(findings.map(|one| format!("{} {}", one["peer"], one["known"]).replace('"', "")));
    known.dedup();
    (code, said, known)
}

#[test]
fn another_release_is_built_and_has_the_known_deviations_of_the_nearest_pinned_one() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    manifest(folder);
    let (code, said, known) = judge(folder, &["mine@latest", "mine@2", "mine@3"]);
    assert!(code == Some(0) && said.contains("mine@latest is mine@4"), "{said}");
    assert_eq!(known, ["mine@2 Old.", "mine@3 New.", "mine@4 New."]);
    let (code, said, known) = judge(folder, &["mine@5"]);
    assert!(code == Some(0) && known.is_empty(), "{said}");
}

#[test]
fn a_release_that_is_not_there_or_does_not_build_has_its_exit_code() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    manifest(folder);
    for (peer, exit, says) in [
        ("mine@6", 3, "mine@6"),
        ("mine@7", 2, "not published"),
        ("mine@../1", 2, "is no version"),
        ("mine@--force", 2, "is no version"),
        ("kio@latest", 2, "only its pinned versions"),
    ] {
        let (code, said, _) = judge(folder, &[peer]);
        assert!(code == Some(exit) && said.contains(says), "{peer}: {said}");
    }
}

#[test]
fn a_release_is_not_judged_under_another_version_than_that_of_its_handshake() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let manifest = r#"name = "mine"
        role = ["codec"]
        language = "sh"
        versions = ["1"]
        run = ["sh", "{dir}/adapter"]
        releases = { find = ["echo", "{version}"] }"#;
    std::fs::write(folder.join("adapter.toml"), manifest).unwrap();
    // The first line of the fake codec gets another name and version.
    let adapter = format!(
        r#"read -r start
        echo "$start" | '{0}' fake codec | sed 's/"peer":"[^"]*"/"peer":"mine"/; s/"version":"[^"]*"/"version":"2.0-RC1"/'
        exec '{0}' fake codec"#,
        binary()
    );
    std::fs::write(folder.join("adapter"), adapter).unwrap();
    let (code, said, _) = judge(folder, &["mine@2.0rc1"]);
    assert_eq!(code, Some(0), "{said}");
    for _ in 0..2 {
        let (code, said, _) = judge(folder, &["mine@2.2"]);
        assert!(code == Some(3) && said.contains("the build of mine@2.2 has version 2.0-RC1"), "{said}");
    }
}
