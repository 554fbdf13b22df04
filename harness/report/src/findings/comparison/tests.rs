use serde_json::{Value as Json, json};

use crate::diff::{diff, mark_baseline};
use base::rows::{Results, Run};

fn with(mut row: Json, more: Json) -> Json {
    row.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    row
}

fn run(rows: &[&Json]) -> Results {
    let outcome = |(number, row): (usize, &&Json)| {
        let plain = json!({ "peer": "p@1", "role": "client", "message": "M", "api": "Fetch", "version": 4, "op": "drive",
            "case": format!("client/fetch/v4/session-{number}"), "level": "must", "verdict": "pass", "elapsed_ms": 0 });
        let mut row = with(plain, (*row).clone());
        if row["role"] == "client" {
            row["origin"] = json!({ "session": { "work": "consumer", "trouble": "closed" } });
        }
        serde_json::from_value(row).unwrap()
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
    let (pass, steady) = (&json!({}), &fault(json!({ "kind": "needless-rebalance" })));
    let race = &as_race(steady);
    assert!(new_checks(&[steady, pass], &[pass, steady]).is_empty());
    assert!(new_checks(&[steady, pass], &[steady, race]).is_empty());
    assert!(new_checks(&[race, pass], &[steady, steady]).is_empty());
    assert_eq!(new_checks(&[steady, pass], &[steady, steady]), [1]);
    assert_eq!(new_checks(&[pass, pass], &[pass, race]), [1]);
    assert_eq!(new_checks(&[race, pass, pass], &[steady, steady, steady]), [1, 2]);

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

#[test]
fn lost_data_in_a_further_check_is_new_if_it_recurs() {
    let of_client = with(fault(json!({ "kind": "lost-record" })), json!({ "class": "error-hidden" }));
    let mut of_broker = fault(json!({ "kind": "wrong-value", "fields": ["Responses[0].Partitions[0].Records"] }));
    of_broker = with(of_broker, json!({ "role": "broker", "class": "wrong-answer" }));
    of_broker["about"]["case_kind"] = Json::Null;
    for loss in [&of_client, &of_broker] {
        let (pass, twice, mut once) =
            (&json!({ "role": loss.get("role").unwrap_or(&json!("client")) }), &as_race(loss), as_race(loss));
        once["about"]["rate"]["faults"] = json!(1);
        assert_eq!(new_checks(&[twice, twice, pass, pass], &[twice, twice, loss, twice]), [2, 3]);
        assert_eq!(new_checks(&[loss, pass], &[pass, loss]), [1]);
        assert!(new_checks(&[twice, pass], &[loss, &once]).is_empty());
        // The baseline lacks the second check.
        assert!(new_checks(&[twice], &[twice, loss]).is_empty());
    }
}

#[test]
fn a_client_that_lost_records_may_reorder_them_in_the_same_check() {
    let loses = &with(fault(json!({ "kind": "lost-record" })), json!({ "class": "error-hidden" }));
    let reorders = &with(fault(json!({ "kind": "reordered-records" })), json!({ "class": "wrong-value" }));
    assert_eq!(new_checks(&[&as_race(loses), &json!({})], &[reorders, reorders]), [1]);
    assert!(new_checks(&[loses], &[reorders]).is_empty());
    assert_eq!(new_checks(&[&as_race(reorders)], &[loses]), [0]);
}

#[test]
fn what_a_stalled_client_repeats_is_no_part_of_its_cause() {
    let stall = |stuck: bool, repeats: &[&str], after: Option<&str>| {
        fault(json!({ "kind": "records-stall", "stall": { "stuck": stuck, "repeats": repeats, "after": after } }))
    };
    let (pass, fetches) = (&json!({}), &stall(true, &["Fetch"], None));
    let (commits, beats) = (&stall(true, &["Fetch", "OffsetCommit"], None), &stall(true, &["Heartbeat"], None));
    let flaky = json!({ "verdict": "flaky", "class": null, "first": { "verdict": "fail", "class": "no-answer" } });
    for now in [commits, beats, &stall_after("Fetch")] {
        assert!(new_checks(&[&with(fetches.clone(), flaky.clone())], &[now]).is_empty(), "{now}");
        assert!(new_checks(&[fetches, pass], &[fetches, &as_race(now)]).is_empty(), "{now}");
    }
    assert!(new_checks(&[&stall(false, &[], Some("Fetch"))], &[&stall(false, &[], Some("ListOffsets"))]).is_empty());
    // A race does not excuse a steady stall in a further check that has nothing in common with it.
    assert!(new_checks(&[&as_race(fetches), pass], &[pass, commits]).is_empty());
    assert_eq!(new_checks(&[&as_race(fetches), pass], &[pass, beats]), [1]);
}

#[test]
fn no_count_or_time_in_a_message_is_part_of_its_cause() {
    let gives_up = |message| fault(json!({ "kind": "gives-up", "call": "send", "message": message }));
    for (then, now) in [
        ("timed out after 2s", "timed out after 1.5s"),
        ("timed out after 900 ms", "timed out after 2 seconds"),
        ("1 record expired", "12 records expired"),
        ("no leader for 0", "no leader for 0, 1, 2"),
        ("failed: node 1 is down", "failed: node 1 is down; node 2 is down"),
    ] {
        let (pass, then, now) = (&json!({}), &gives_up(then), &gives_up(now));
        assert!(new_checks(&[then], &[now]).is_empty(), "{now}");
        assert!(new_checks(&[then, pass], &[then, now]).is_empty(), "{now}");
    }
}
