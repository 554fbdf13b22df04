//! Checks that only read share their topics, and a profile may let the newest version of a case stand for the others.

use std::collections::BTreeSet;

use kafka_conform::tester::fake_broker::{self, FAULTS};
use serde_json::Value as Json;

use crate::profiles::run;

const THIN: &str = "--profile core@2027.4-draft";

/// Returns the recorded attempts of a run, and what it has printed.
fn attempts(fault: Option<&str>, options: &str) -> (Vec<Json>, String) {
    let folder = tempfile::tempdir().unwrap();
    let fault = fault.map(|name| FAULTS.iter().find(|fault| fault.name == name).unwrap());
    let broker = fake_broker::start(0, fault).unwrap().0;
    let named = "--allow-writes --name acme --broker-version 1.0";
    let (_, said) = run(folder.path(), &format!("certify broker {broker} {named} --record kept --out out {options}"));
    let recording = std::fs::read_to_string(folder.path().join("kept/broker-acme@1.0.jsonl")).unwrap();
    let lines = recording.lines().map(|line| line.parse::<Json>().unwrap());
    (lines.filter(|line| line["record"]["steps"][0].is_object()).collect(), said)
}

fn distinct<'a>(attempts: &'a [Json], pointer: &str) -> BTreeSet<&'a str> {
    attempts.iter().map(|attempt| attempt.pointer(pointer).and_then(Json::as_str).unwrap()).collect()
}

fn topics(attempts: &[Json]) -> usize {
    distinct(attempts, "/record/variables/prefix").len()
}

#[test]
fn checks_that_only_read_share_a_topic_in_parallel_and_alone() {
    let (parallel, said) = attempts(None, "--case broker/fetch/*/{records-in-order,at-the-end}");
    assert_eq!((parallel.len(), topics(&parallel)), (30, 1), "{said}");
    let (alone, said) = attempts(None, "--case broker/offset-commit/v{7,8}/group-without-members");
    assert_eq!((topics(&alone), distinct(&alone, "/record/variables/kept/group").len()), (1, 2), "{said}");
}

#[test]
fn a_check_that_writes_or_fails_hands_no_topic_on() {
    let (writes, said) = attempts(None, "--case broker/produce/v{8,9}/headers-are-kept");
    assert_eq!(topics(&writes), 2, "{said}");
    let (failures, said) = attempts(Some("null-records-beside-error"), "--case broker/fetch/v{11,12}/past-the-end");
    assert!(failures.len() > 1 && topics(&failures) == failures.len(), "{said}");
}

#[test]
fn the_invariants_know_the_records_of_a_shared_topic() {
    let (shared, said) = attempts(None, "--case broker/fetch/v{11,12}/records-in-order");
    let setup = |attempt: &Json| {
        let exchanges = attempt["record"]["traffic"]["exchanges"].as_array().unwrap();
        Vec::from_iter(exchanges.iter().filter(|exchange| exchange["purpose"] == "setup").cloned())
    };
    assert!(topics(&shared) == 1 && setup(&shared[0]).len() > 1 && setup(&shared[0]) == setup(&shared[1]), "{said}");
}

#[test]
fn older_versions_run_only_if_the_newest_leaves_a_doubt() {
    let versions = |fault, options: &str| {
        let (all, _) = attempts(fault, &format!("--case broker/produce/v{{11,12,13}}/lz4-is-read-back{options}"));
        Vec::from_iter(distinct(&all, "/case").into_iter().map(|id| id.split('/').nth(2).unwrap().to_owned()))
    };
    assert_eq!(versions(None, &format!(" {THIN}")), ["v13"]);
    assert_eq!(versions(Some("last-lz4-record-lost"), &format!(" {THIN}")), ["v11", "v12", "v13"]);
    assert_eq!(versions(None, " --profile core@2027.3"), ["v11", "v12", "v13"]);
    assert_eq!(versions(None, ""), ["v11", "v12", "v13"]);
}
