//! `certify app` as a user runs it.

use std::path::Path;

use base::driver::consent::Consent;
use base::driver::{Driver, Node, admin};
use kafka_conform::tester::fake_broker;
use messages::owned::create_topics_request::CreatableTopic;
use serde_json::{Value as Json, json};

use crate::promises::suite;

const COPIER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/programs/copier.py");

/// Returns the exit code and all that it has printed.
fn certify(folder: &Path, options: &[&str], habit: &str) -> (Option<i32>, String) {
    let program = ["--", "python3", COPIER, habit, "{dir}/refused"];
    let (code, printed, said) = suite(folder, &[&["certify", "app"], options, &program].concat());
    (code, said + &printed)
}

fn run(options: &[&str], habit: &str) -> (Option<i32>, String) {
    certify(tempfile::tempdir().unwrap().path(), options, habit)
}

fn has_in_order(said: &str, parts: &[&str]) -> bool {
    parts.iter().try_fold(said, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

#[test]
fn a_careful_program_passes_each_situation_that_applies() {
    let (code, said) = run(&[], "careful");
    let parts = [
        "It reads orders as the group enricher, and writes invoices.",
        "verdict: The application has no fault in 7 situations",
    ];
    assert!(code == Some(0) && has_in_order(&said, &parts), "{said}");
}

#[test]
fn a_loss_has_its_proof_in_each_report_and_a_baseline_excuses_it() {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) = certify(folder.path(), &["--case", "killed-during-writes", "--out", "first"], "commits-first");
    let title = "The application loses records when it is killed while all nodes hold its writes";
    let story = [
        "Fetch",
        "orders/0, offsets ",
        "OffsetCommit",
        "Produce",
        "→ held",
        "… it is killed",
        "The usual cure: Commit",
    ];
    let rest = [
        "certify app --case killed-during-writes -- python3 ",
        "verdict: The application loses records in 1 of 1 situation",
    ];
    assert!(code == Some(1) && has_in_order(&said, &[&[title][..], &story, &rest].concat()), "{said}");
    for file in ["index.html", "junit.xml", "matrix.json", "matrix.md", "results.jsonl"] {
        let text = std::fs::read_to_string(folder.path().join("first").join(file)).unwrap();
        assert!(text.contains(title) && !text.contains("invoices") && !text.contains("copier.py"), "{file}: {text}");
    }
    let (code, said) =
        certify(folder.path(), &["--case", "killed-during-writes", "--baseline", "first"], "commits-first");
    assert!(code == Some(0) && said.contains("No fault is new"), "{said}");
}

#[test]
fn a_duplicate_fails_only_with_exactly_once() {
    for (more, due) in [(None, 0), (Some("--exactly-once"), 1)] {
        let (code, said) = run(&Vec::from_iter(["--case", "responses-lost"].into_iter().chain(more)), "careful");
        assert!(code == Some(due) && said.contains("repeats records in 1"), "{said}");
    }
}

#[test]
fn a_program_that_only_reads_is_judged_by_its_list() {
    let (code, said) = run(&["--outputs", "cat {log}", "--case", "killed-*"], "prints-and-commits-first");
    assert!(code == Some(1) && said.contains("loses records when it is killed right after a commit"), "{said}");
}

#[test]
fn a_program_that_only_writes_gets_lines() {
    let (code, said) = run(&["--case", "writes-refused"], "ships-and-ignores-errors");
    assert!(code == Some(1) && has_in_order(&said, &["from its standard input", "it went on after line "]), "{said}");
}

#[test]
fn instances_that_exclude_each_other_run_in_turn() {
    let (code, said) = run(&["--case", "calm"], "locks");
    assert!(code == Some(0) && has_in_order(&said, &["one runs at a time", "no fault in a calm run"]), "{said}");
}

#[test]
fn a_program_that_may_be_right_gets_no_verdict_but_advice() {
    for (options, habit, says) in [
        (&["--patience", "8"][..], "samples", "two calm runs disagree"),
        (&["--patience", "8"], "prints", "Give --outputs"),
        (&["--case", "writes-refused"], "keeps-refused", "the missing records are in {dir}/refused"),
    ] {
        let (code, said) = run(options, habit);
        assert!(code == Some(3) && said.contains(says) && said.contains("has no verdict"), "{said}");
    }
    let (code, printed, _) =
        suite(tempfile::tempdir().unwrap().path(), &["certify", "app", "--patience", "2", "--", "sleep", "60"]);
    assert!(code == Some(3) && printed.contains("It may be using another cluster"), "{printed}");
}

fn on_broker(script: Json, options: &[&str]) -> (Option<i32>, String, Vec<(String, i64)>) {
    let address = fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0;
    let mut driver = Driver::new(vec![Node::new(vec![address], Default::default(), Consent::ALL.into())]);
    let topic =
        CreatableTopic { name: "invoices".into(), num_partitions: 1, replication_factor: 1, ..Default::default() };
    admin::create_topic(&mut driver, &topic).unwrap();
    let (code, said) = run(&[&["--case", "runs-there", "--broker", &address.to_string()], options].concat(), "careful");
    let names =
        Vec::from_iter(admin::metadata(&mut driver, None).unwrap().topics.into_iter().filter_map(|one| one.name));
    let end = |name: String| {
        let partition = admin::partitions(&mut driver, &[&name]).unwrap().remove(0);
        (name, admin::end_offset(&mut driver, &partition).unwrap())
    };
    (code, said, names.into_iter().map(end).collect())
}

#[test]
fn on_a_real_broker_it_touches_no_topic_of_the_owner_and_leaves_none() {
    assert_eq!(on_broker(json!({}), &[]).0, Some(2));
    let (code, said, topics) = on_broker(json!({}), &["--allow-writes"]);
    assert!(
        code == Some(0) && has_in_order(&said, &["300 of 300 records come out there too", "and runs on that broker"]),
        "{said}"
    );
    assert_eq!(topics, [("invoices".to_owned(), 0)]);
}

#[test]
fn a_version_that_the_broker_lacks_is_named() {
    let (code, said, _) = on_broker(json!({ "caps": { "OffsetFetch": "1-4" } }), &["--allow-writes"]);
    assert!(code == Some(1) && said.contains("The application needs OffsetFetch v5"), "{said}");
}
