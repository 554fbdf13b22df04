use serde_json::{Value as Json, json};

use super::*;
use crate::rows::attempts::settle;

fn attempt(case: &str, ran: Ran, more: Json) -> Attempt {
    let mut row = json!({ "peer": "p@1", "role": "broker", "message": "", "api": "Fetch", "op": "exchange", "level": "must",
        "case": format!("broker/fetch/{case}"), "version": case[1..2].parse::<i16>().unwrap(), "verdict": "pass", "elapsed_ms": 5 });
    row.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    Attempt::new(serde_json::from_value(row).unwrap(), ran)
}

fn about(symptom: Json) -> Json {
    json!({ "api": "CreateTopics", "version": 7, "symptom": symptom })
}

fn refused(code: i16) -> Json {
    json!({ "verdict": "not-run", "got": {}, "detail": format!("no topic: CreateTopics returned error {code}"),
        "about": about(json!({ "kind": "refuses-setup", "api": "CreateTopics" })) })
}

fn wrong(field: &str, value: i16) -> Json {
    let code = (field == "ErrorCode").then(|| value.to_string());
    json!({ "verdict": "fail", "class": "wrong-answer", "severity": 3, "detail": "step 1",
        "about": about(json!({ "kind": "wrong-value", "api": "CreateTopics", "fields": [field], "value": code })) })
}

fn with(mut row: Json, key: &str, value: impl Into<Json>) -> Json {
    row[key] = value.into();
    row
}

/// Each check fails its first attempt and passes the second.
fn settled(firsts: impl IntoIterator<Item = Attempt>, pass_ms: u64) -> Vec<(Verdict, Option<Race>)> {
    let (mut races, mut outcomes) = (Races::default(), Vec::new());
    for first in firsts {
        let pass = attempt(&first.outcome.case["broker/fetch/".len()..], Ran::Alone, json!({ "elapsed_ms": pass_ms }));
        let all = [first, pass];
        outcomes.push(settle(&all));
        races.note(&all, outcomes.last().unwrap());
    }
    races.settle(outcomes.iter_mut());
    outcomes.iter().map(|outcome| (outcome.verdict, outcome.race())).collect()
}

fn in_parallel(rows: [Json; 3]) -> [Attempt; 3] {
    let mut cases = ["v4/a", "v5/a", "v6/a"].into_iter();
    rows.map(|row| attempt(cases.next().unwrap(), Ran::InParallel, row))
}

fn thrice(row: Json) -> [Attempt; 3] {
    in_parallel([row.clone(), row.clone(), row])
}

const FAULT: (Verdict, Option<Race>) = (Verdict::Fail, Some(Race::InParallel));
const FLAKY: (Verdict, Option<Race>) = (Verdict::Flaky, None);

#[test]
fn the_same_wrong_answer_in_three_checks_is_a_fault() {
    let in_a_should = with(refused(37), "level", "should");
    assert_eq!(settled(in_parallel([refused(37), wrong("ErrorCode", 37), in_a_should]), 5), [FAULT; 3]);
    let mut in_a_precondition = with(wrong("ErrorCode", 37), "verdict", "differs");
    in_a_precondition["about"]["symptom"]["kind"] = json!("unmet-precondition");
    assert_eq!(settled(thrice(in_a_precondition), 5), [FAULT; 3]);
    let unjudged = with(with(wrong("ErrorCode", -1), "verdict", "not-run"), "got", json!({}));
    assert_eq!(settled(thrice(unjudged), 5), [FAULT; 3]);
    assert_eq!(settled(thrice(wrong("NumPartitions", 2)), 5), [FAULT; 3]);
    assert_eq!(settled(in_parallel([refused(37), refused(37), refused(38)]), 5), [FLAKY; 3]);
}

#[test]
fn a_race_needs_other_requests_only_if_it_never_came_alone() {
    let mut firsts = thrice(wrong("ErrorCode", -1));
    firsts[2].ran = Ran::Alone;
    assert_eq!(settled(firsts, 5), [(Verdict::Fail, Some(Race::AtTimes)); 3]);
}

#[test]
fn a_healthy_broker_under_load_has_no_race() {
    let cut_off = |class| with(wrong("ErrorCode", -1), "class", class);
    for (what, row) in [
        ("a topic has not propagated", wrong("ErrorCode", ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0)),
        ("a group rebalances", wrong("ErrorCode", ErrorCode::REBALANCE_IN_PROGRESS.0)),
        ("a timeout", cut_off("no-answer")),
        ("a limit on connections", cut_off("closed")),
        ("no rule binds it", with(wrong("ErrorCode", -1), "verdict", "differs")),
    ] {
        assert_eq!(settled(thrice(row), 5), [FLAKY; 3], "{what}");
    }
    let mut explained = [thrice(wrong("ErrorCode", 25)), thrice(refused(37)), thrice(wrong("Partitions", 0))];
    explained[2][0].outcome.symptom_mut().unwrap().lacks_change = true;
    explained[0][0].circumstances.starved_ms = 1000;
    explained[1][0].circumstances.at_a_limit = true;
    assert_eq!(explained.map(|firsts| settled(firsts, 5)), [[FLAKY; 3]; 3]);
}

#[test]
fn slow_checks_count_only_if_no_delay_explains_them() {
    let slow = with(wrong("ErrorCode", 25), "elapsed_ms", 6000);
    let of_three_cases = || ["v4/a", "v4/b", "v4/c"].map(|case| attempt(case, Ran::InParallel, slow.clone()));
    assert_eq!(settled(of_three_cases(), 6000), [FAULT; 3]);
    assert_eq!(settled(of_three_cases(), 5), [FLAKY; 3], "each has met a stall");
    assert_eq!(settled(thrice(slow.clone()), 6000), [FLAKY; 3], "one pause hits all versions of a case");
}

#[test]
fn a_proven_race_explains_the_checks_that_are_no_proof() {
    let late = attempt("v7/a", Ran::InParallel, with(refused(37), "elapsed_ms", 6000));
    assert_eq!(settled(thrice(refused(37)).into_iter().chain([late]), 5), [FAULT; 4]);
}
