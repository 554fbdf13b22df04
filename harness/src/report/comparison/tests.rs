use serde_json::{Value as Json, json};

use crate::report::diff::{diff, mark_baseline};
use crate::rows::{Results, Run};

fn with(mut row: Json, more: Json) -> Json {
    row.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    row
}

fn run(rows: &[&Json]) -> Results {
    let outcome = |(number, row): (usize, &&Json)| {
        let plain = json!({ "peer": "p@1", "role": "client", "message": "M", "api": "Fetch", "version": 4, "op": "drive",
            "case": format!("client/fetch/v4/session-{number}"), "level": "must", "verdict": "pass", "elapsed_ms": 0 });
        serde_json::from_value(with(plain, (*row).clone())).unwrap()
    };
    Results { run: Run::default(), peers: Vec::new(), outcomes: rows.iter().enumerate().map(outcome).collect() }
}

fn fault(symptom: Json) -> Json {
    json!({ "verdict": "fail", "class": "no-answer", "detail": "it stalls",
        "about": { "api": "Fetch", "version": 4, "case_kind": "session", "symptom": symptom } })
}

fn stall_after(api: &str) -> Json {
    fault(json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": [], "after": api } }))
}

fn as_race(row: &Json) -> Json {
    let mut row = row.clone();
    row["about"]["rate"] = json!({ "faults": 2, "attempts": 9 });
    row
}

/// The numbers of the checks that are new. `--baseline` and `report diff` have to agree on them.
fn new_checks(before: &[&Json], after: &[&Json]) -> Vec<usize> {
    let (before, mut after) = (run(before), run(after));
    let diff = diff(&before, &after);
    mark_baseline(&before, &mut after);
    assert!(after.outcomes.iter().all(|outcome| diff.is_new(outcome) == outcome.is_new_failure()));
    (0..after.outcomes.len()).filter(|number| after.outcomes[*number].is_new_failure()).collect()
}

#[test]
fn a_race_may_move_but_a_steady_fault_may_not_spread() {
    let (pass, loss) = (&json!({}), &fault(json!({ "kind": "lost-record" })));
    let race = &as_race(loss);
    assert!(new_checks(&[loss, pass], &[pass, loss]).is_empty());
    assert!(new_checks(&[loss, pass], &[loss, race]).is_empty());
    assert!(new_checks(&[race, pass], &[loss, loss]).is_empty());
    assert_eq!(new_checks(&[loss, pass], &[loss, loss]), [1]);
    assert_eq!(new_checks(&[pass, pass], &[pass, race]), [1]);
    assert_eq!(new_checks(&[race, pass, pass], &[loss, loss, loss]), [1, 2]);

    let stall = &stall_after("Produce");
    assert!(new_checks(&[stall, pass], &[stall, stall]).is_empty());
    assert_eq!(new_checks(&[stall, pass, pass], &[stall, stall, stall]), [1, 2]);
}

#[test]
fn a_new_check_may_have_a_cause_that_its_api_had() {
    let stall = &stall_after("SyncGroup");
    let of_other_api = &with(stall.clone(), json!({ "api": "Produce" }));
    assert_eq!(new_checks(&[stall], &[stall, stall, of_other_api, &stall_after("Fetch")]), [2, 3]);
}

#[test]
fn another_cause_in_a_failing_check_is_new_and_other_words_are_not() {
    let stall = &stall_after("SyncGroup");
    assert_eq!(new_checks(&[&as_race(stall)], &[&stall_after("Fetch")]), [0]);
    assert_eq!(new_checks(&[&with(stall.clone(), json!({ "level": "should" }))], &[stall]), [0]);
    assert!(new_checks(&[stall], &[&with(stall.clone(), json!({ "detail": "it is stuck" }))]).is_empty());

    let gives_up = |message| fault(json!({ "kind": "gives-up", "call": "send", "message": message }));
    assert!(new_checks(&[&gives_up("node 1 is down")], &[&gives_up("node 2 is down")]).is_empty());
    assert_eq!(new_checks(&[&gives_up("node 1 is down")], &[&gives_up("the queue is full")]), [0]);

    let wrong = |fields: &[&str], value| fault(json!({ "kind": "wrong-value", "fields": fields, "value": value }));
    let first = &wrong(&["Topics[0].ErrorCode"], "3");
    assert!(new_checks(&[first], &[&wrong(&["Topics[1].ErrorCode"], "3")]).is_empty());
    assert_eq!(new_checks(&[first], &[&wrong(&["Topics[0].ErrorCode"], "6")]), [0]);
    assert_eq!(new_checks(&[first], &[&wrong(&["Topics[0].ErrorCode", "Topics[0].Name"], "3")]), [0]);
}

#[test]
fn a_client_that_gives_up_at_the_errors_of_one_api_has_one_cause() {
    let passes_on = |code, message| fault(json!({ "kind": "gives-up", "value": code, "message": message }));
    let (pass, disk, leader) = (&json!({}), &passes_on("56", "Disk error"), &passes_on("6", "Not leader"));
    assert!(new_checks(&[disk], &[leader]).is_empty());
    assert!(new_checks(&[disk, pass], &[pass, leader]).is_empty());
    assert_eq!(new_checks(&[disk, pass], &[disk, leader]), [1]);
    assert!(new_checks(&[disk, pass], &[disk, disk]).is_empty());
    assert_eq!(new_checks(&[disk, pass, pass], &[disk, disk, disk]), [1, 2]);
    assert_eq!(new_checks(&[disk, pass], &[pass, &with(leader.clone(), json!({ "api": "Produce" }))]), [1]);
    assert_eq!(new_checks(&[disk], &[&fault(json!({ "kind": "gives-up", "message": "the queue is full" }))]), [0]);
}

#[test]
fn a_baseline_without_symptoms_is_compared_by_its_words() {
    let stall = &stall_after("SyncGroup");
    let untyped = |detail| with(stall.clone(), json!({ "about": null, "detail": detail }));
    assert!(new_checks(&[&untyped("it stalls")], &[stall]).is_empty());
    assert_eq!(new_checks(&[&untyped("it does not join")], &[stall]), [0]);
}

#[test]
fn a_check_that_the_peer_keeps_from_being_judged_is_new() {
    let refusal = fault(json!({ "kind": "refuses-setup" }))["about"].clone();
    for (now, is_new) in [
        (json!({ "role": "codec", "verdict": "adapter-gap" }), true),
        (json!({ "role": "client", "verdict": "unsupported", "detail": "any words" }), true),
        (json!({ "role": "client", "verdict": "unsupported", "reason": "lacks-fault" }), true),
        (json!({ "role": "broker", "verdict": "unsupported", "reason": "other-versions" }), true),
        (json!({ "role": "broker", "verdict": "not-run", "about": refusal }), true),
        (json!({ "role": "broker", "verdict": "not-run", "detail": "requires --allow-writes" }), false),
        (json!({ "role": "broker", "verdict": "unsupported", "detail": "no known listener uses TLS" }), false),
    ] {
        assert_eq!(new_checks(&[&json!({ "role": now["role"] })], &[&now]) == [0], is_new, "{now}");
    }
    let (pass, skipped) = (&json!({}), &json!({ "verdict": "unsupported", "reason": "lacks-fault" }));
    assert!(new_checks(&[pass, pass], &[pass, skipped]).is_empty());
}
