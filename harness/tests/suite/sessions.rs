//! Sessions of clients, through the commands.

use crate::binary;
use base::rows::{Outcome, Results, Role, Verdict};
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

fn write_cases(folder: &Path, text: &str) {
    std::fs::create_dir_all(folder.join("mine/client")).unwrap();
    std::fs::write(folder.join("mine/client/cases.json"), text).unwrap();
}

#[test]
fn the_case_in_the_manual_injects_both_faults() {
    let folder = tempfile::tempdir().unwrap();
    let manual =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/maintainers/session-cases.md")).unwrap();
    write_cases(folder.path(), manual.split("```").nth(1).unwrap().strip_prefix("json").unwrap());
    let certify = "certify client --vectors mine --case */session-commit-lost-then-moved --record record --out out";
    let (exit, said) = run(folder.path(), &Vec::from_iter(certify.split(' ')), Some("has-sessions"));
    assert!(exit == Some(0) && said.contains("has no fault in 1 check"), "{said}");
    let record = std::fs::read_to_string(folder.path().join("record/client-fake-client@1.jsonl")).unwrap();
    let (_, after_first) = record.split_once("EndTxn is applied, and meets a closed connection").unwrap();
    assert!(after_first.contains("EndTxn gets NOT_COORDINATOR") && after_first.contains("move-coordinators"));
    assert_eq!(run(folder.path(), &["rejudge", "record", "--vectors", "mine"], None).0, Some(0));
}

#[test]
fn what_explain_prints_runs_under_a_new_id_and_a_fault_that_never_comes_is_no_pass() {
    let folder = tempfile::tempdir().unwrap();
    let (_, text) = run(folder.path(), &["explain", "client/produce/v13/session-idempotent-closed-applied"], None);
    let copy = text[text.find('{').unwrap()..].replace("session-idempotent-closed-applied", "session-my-copy");
    let unmet = r#"{ "id": "session-my-unmet", "versions": "13", "work": "idempotent", "expect": "retry",
        "faults": [{ "api": "Produce", "delay_ms": 1 }, { "api": "EndTxn", "close": true }] }"#;
    write_cases(folder.path(), &format!(r#"{{ "api": "Produce", "cases": [{copy}, {unmet}] }}"#));
    let certify = ["certify", "client", "--vectors", "mine", "--case", "client/produce/*/session-my-*", "--out", "out"];
    let (_, said) = run(folder.path(), &certify, Some("new-id-for-a-retry"));
    let details = Vec::from_iter(outcomes(&folder.path().join("out")).into_iter().filter_map(|one| one.detail));
    let expected = [
        "an idempotent producer writes a record twice",
        "the client sends no EndTxn request that this fault applies to",
    ];
    assert_eq!(details, expected, "{said}");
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

/// Judges a client that cannot open an idempotent producer. `other` is the key of its reply to any other `open`, and it
/// runs `again` if a process is asked for a second one. Returns the verdict and the number of attempts in each process.
fn attempts(other: &str, again: &str) -> (Verdict, Vec<usize>) {
    let client = r#"read line; echo '{"protocol":1,"peer":"p","version":"1","sessions":["producer","idempotent"]}'
        while read -r line; do
            id=${line##*'"id":'}; id='"id":'${id%%[,\}]*}
            case $line in
                *'"stop"'*) exit ;;
                *'"idempotent":true'*) echo $$ >>opened; $next; next=$1; key=error ;;
                *'"open"'*) key=$0 ;;
                *) key=unsupported ;;
            esac
            echo "{$id,\"$key\":\"no\"}"
        done"#;
    let folder = tempfile::tempdir().unwrap();
    let certify = ["certify", "client", "--case", "client/produce/v13/session-idempotent", "--out", "out"];
    let (_, said) = run(folder.path(), &[&certify[..], &["--", "sh", "-c", client, other, again]].concat(), None);
    let opened = std::fs::read_to_string(folder.path().join("opened")).expect(&said);
    let opens = Vec::from_iter(opened.lines());
    let counts = opens.chunk_by(|one, next| one == next).map(<[_]>::len).collect();
    (outcomes(&folder.path().join("out"))[0].verdict, counts)
}

#[test]
fn a_session_is_retried_in_its_process_only_if_that_still_works() {
    assert_eq!(attempts("unsupported", "true"), (Verdict::Fail, vec![4]));
    assert_eq!(attempts("error", "true"), (Verdict::Fail, vec![1; 4]));
}

#[test]
fn a_crash_that_an_earlier_attempt_causes_does_not_count() {
    assert_eq!(attempts("unsupported", "exit 1"), (Verdict::Fail, vec![2, 2, 2, 1]));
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

#[test]
fn stress_notices_a_consumer_that_stops_or_commits_too_far() {
    std::thread::scope(|scope| {
        for (fault, due) in [("stops-reading", "stopped-consumer"), ("commits-ahead", "wrong-commit")] {
            scope.spawn(move || {
                let folder = tempfile::tempdir().unwrap();
                let stress = ["stress", "--seconds", "8", "--patience", "10", "--faults", "move", "--work", "groups"];
                let (_, said) = run(folder.path(), &[&stress[..], &["--out", "out"]].concat(), Some(fault));
                assert!(failed(&folder.path().join("out")).contains(&format!("client/stress/v0/{due}")), "{said}");
            });
        }
    });
}

#[test]
fn a_finding_names_its_record_and_comes_with_a_capture_and_steps() {
    let folder = tempfile::tempdir().unwrap();
    let cases = "client/produce/v13/session-idempotent-closed-{applied,applied-with-gzip}";
    let (_, said) =
        run(folder.path(), &["certify", "client", "--case", cases, "--out", "out"], Some("new-id-for-a-retry"));
    let (_, draft) = run(folder.path(), &["report", "findings", "out"], None);
    // The first six records meet no trouble, and three of them are in partition 0.
    for part in
        ["epoch 0, sequences 3-5) -> no response", "value7 was acknowledged at 0@6", "at 0@3 (committed) and at 0@6"]
    {
        assert!(said.contains(part) && draft.contains(part), "{part}: {said}{draft}");
    }
    assert!(draft.contains("idempotent=true"), "{draft}");
    assert!(said.contains("declares these in `sessions`: compression (1)"), "{said}");
    let capture = draft.split('`').find(|part| part.ends_with(".pcap")).unwrap();
    let (exit, decoded) = run(folder.path(), &["decode", &format!("@out/{capture}")], None);
    assert!(exit == Some(0) && decoded.contains("ProduceRequest") && decoded.contains("ProduceResponse"), "{decoded}");
}
