//! Tests of `vectors promote`.

#[test]
fn promote_makes_a_case_that_no_codec_has_confirmed_yet() {
    let folder = tempfile::tempdir().unwrap();
    // SaslHandshake v1: the mechanism claims 0x1234 bytes and has three.
    std::fs::write(folder.path().join("found"), [0, 0, 17, 1, 0x12, 0x34, b'a', b'b', b'c']).unwrap();
    // No codec is built in an empty cache. A program within the checkout would use the builds of that instead.
    let program = folder.path().join("xtask");
    // A file that this process has open for writing could not be started while another test forks.
    assert!(std::process::Command::new("cp").arg(crate::binary()).arg(&program).status().unwrap().success());
    let mut command = std::process::Command::new(program);
    command.env_remove("CARGO_MANIFEST_DIR");
    command.current_dir(folder.path()).env("KAFKA_CONFORM_CACHE", folder.path().join("cache"));
    let output = command.args(["vectors", "promote", "found", "--id", "mine"]).output().unwrap();
    let case: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!([&case["id"], &case["rule"], &case["bytes"]["1"]], ["mine", "truncated", "1234"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(String::from_utf8_lossy(&output.stderr).contains("0 of 1 families"));
}
