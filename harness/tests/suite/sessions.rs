//! Sessions of clients, through the commands.

use crate::binary;
use kafka_conform::rows::{Outcome, Results, Role, Verdict};
use std::path::Path;
use std::process::Command;

/// Runs a command on the fake client with a fault, if one is given. Returns the exit code and what it printed.
fn run(folder: &Path, arguments: &[&str], fault: Option<&str>) -> (Option<i32>, String) {
    let mut command = Command::new(binary());
    command.current_dir(folder).args(arguments);
    if let Some(fault) = fault {
        command.args(["--", &binary(), "fake", "client", "--fault", fault]);
    }
    let output = command.output().unwrap();
    (output.status.code(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn outcomes(report: &Path) -> Vec<Outcome> {
    Results::from_jsonl(&std::fs::read(report.join("results.jsonl")).unwrap()[..]).unwrap().outcomes
}

fn failed(report: &Path) -> Vec<String> {
    outcomes(report)
        .into_iter()
        .filter(|outcome| outcome.verdict == Verdict::Fail)
        .map(|outcome| outcome.case)
        .collect()
}

#[test]
fn a_finding_tells_its_events_and_is_judged_again_from_its_record() {
    let folder = tempfile::tempdir().unwrap();
    let cases = "client/produce/v13/session-{idempotent-closed-applied,idempotent-closed,partitioner}";
    let certify = ["certify", "client", "--case", cases, "--record", "record", "--out", "first"];
    let (exit, said) = run(folder.path(), &certify, Some("new-id-for-a-retry"));
    assert_eq!(exit, Some(1), "{said}");
    assert_eq!(run(folder.path(), &["rejudge", "record", "--out", "again"], None).0, Some(1));
    for report in ["first", "again"].map(|report| folder.path().join(report)) {
        assert_eq!(failed(&report), ["client/produce/v13/session-idempotent-closed-applied"]);
        let events = outcomes(&report).into_iter().find(|one| one.verdict == Verdict::Fail).unwrap().got.unwrap();
        assert!(events.to_string().contains("Produce is applied, and meets a closed connection"), "{events}");
        // The fake client sends every key to partition 0.
        let table = std::fs::read_to_string(report.join("matrix.md")).unwrap();
        assert!(table.contains("| another hash | no |"), "{table}");
    }
}

#[test]
fn an_adapter_without_sessions_is_unsupported_and_cannot_be_stressed() {
    let folder = tempfile::tempdir().unwrap();
    run(folder.path(), &["certify", "client", "--case", "client/end-txn/**", "--out", "out"], Some("ignores-codecs"));
    let all = outcomes(&folder.path().join("out"));
    assert!(!all.is_empty() && all.iter().all(|outcome| outcome.verdict == Verdict::Unsupported), "{all:?}");
    let (exit, said) = run(folder.path(), &["stress", "--out", "stress"], Some("ignores-codecs"));
    assert!(exit == Some(2) && said.contains("has no sessions"), "{said}");
}

#[test]
fn a_misspelled_feature_is_an_error() {
    let handshake = r#"read line; echo '{"protocol":1,"peer":"p","version":"1","sessions":["produce"]}'; read line"#;
    let folder = tempfile::tempdir().unwrap();
    let (exit, said) = run(folder.path(), &["certify", "client", "--out", "out", "--", "sh", "-c", handshake], None);
    assert!(exit != Some(0) && said.contains("sessions: unknown variant `produce`"), "{said}");
}

#[test]
fn each_attempt_at_a_session_has_a_process_of_its_own() {
    // A client that cannot open anything. Each of its processes has a line for each `open`.
    let client = r#"read line; echo '{"protocol":1,"peer":"p","version":"1","sessions":["producer"]}'
        while read -r line; do
            case $line in *'"stop"'*) exit ;; *'"open"'*) echo $$ >>opened ;; esac
            id=${line##*'"id":'}; id='"id":'${id%%[,\}]*}
            case $line in *'"decode"'*) echo "{$id,\"unsupported\":\"no\"}" ;; *) echo "{$id,\"error\":\"no\"}" ;; esac
        done"#;
    let folder = tempfile::tempdir().unwrap();
    let case = "client/produce/v13/session-producer";
    let (_, said) =
        run(folder.path(), &["certify", "client", "--case", case, "--out", "out", "--", "sh", "-c", client], None);
    assert_eq!(outcomes(&folder.path().join("out"))[0].verdict, Verdict::Differs, "{said}");
    let opened = std::fs::read_to_string(folder.path().join("opened")).unwrap();
    let opens = Vec::from_iter(opened.lines());
    // Four attempts, each after the session that warms its process up.
    assert_eq!(Vec::from_iter(opens.chunk_by(|one, next| one == next).map(<[_]>::len)), [2; 4]);
}

#[test]
fn stress_blames_a_client_for_its_own_fault_only() {
    for (fault, due) in [("has-sessions", None), ("polls-aborted", Some("client/stress/v0/aborted-read"))] {
        let folder = tempfile::tempdir().unwrap();
        let stress = ["stress", "--seconds", "8", "--faults", "move", "--work", "transactions", "--out", "first"];
        let (exit, said) = run(folder.path(), &stress, Some(fault));
        assert_eq!(exit, Some(due.is_some().into()), "{said}");
        run(folder.path(), &["rejudge", "first", "--out", "again"], None);
        for report in ["first", "again"].map(|report| folder.path().join(report)) {
            let (all, failed) = (outcomes(&report), failed(&report));
            assert!(all.iter().all(|outcome| outcome.role == Role::Client), "{said}");
            assert!(all.iter().any(|one| one.case.ends_with("/duplicate") && one.verdict == Verdict::Pass), "{said}");
            assert!(due.map_or(failed.is_empty(), |due| failed.iter().any(|case| case == due)), "{said}");
        }
    }
}
