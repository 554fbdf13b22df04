//! Tests of `known verify`.

use crate::binary;
use std::process::Command;

#[test]
fn verify_does_not_succeed_without_running_a_proof() {
    let folder = tempfile::tempdir().unwrap();
    let manifest = r#"
        name = "mine"
        role = ["codec"]
        language = "sh"
        versions = ["1"]
        run = ["true"]
        known = [{ cases = ["codec/*"], count = 1, version = "1", class = "hang", why = "w", reported = "never", severe = true }]
    "#;
    std::fs::write(folder.path().join("adapter.toml"), manifest).unwrap();
    let mut command = Command::new(binary());
    let output = command.args(["known", "--adapters"]).arg(folder.path()).args(["verify", "--peer", "mine"]).output();
    let output = output.unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("is withheld"), "{output:?}");
}

#[test]
fn verify_goes_on_after_a_proof_that_does_not_run_and_runs_a_shared_one_once() {
    let folder = tempfile::tempdir().unwrap();
    let entry = |why: &str, run: &str| {
        let fault = format!(r#"cases = ["codec/{why}/*"], count = 1, version = "1", class = "lossy", why = "{why}""#);
        format!(r#"{{ {fault}, reported = "never", proof = {{ run = {run}, shows = "seen" }} }}"#)
    };
    let counts = r#"["sh", "-c", "echo seen | tee -a runs"]"#;
    let known = [entry("a", r#"["./missing"]"#), entry("b", counts), entry("c", counts)].join(", ");
    let peer = "name = 'mine'\nrole = ['codec']\nlanguage = 'sh'\nversions = ['1']\nrun = ['true']";
    std::fs::write(folder.path().join("adapter.toml"), format!("{peer}\nknown = [{known}]")).unwrap();
    let (code, printed, said) = crate::task(folder.path(), &["known", "--adapters", ".", "verify", "--peer", "mine"]);
    assert!(code != Some(0) && printed.contains("3 entries, 2 reproduced"), "{code:?} {printed}{said}");
    assert_eq!(std::fs::read_to_string(folder.path().join("runs")).unwrap(), "seen\n");
}
