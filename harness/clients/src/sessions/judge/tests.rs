//! Each promise of a call, kept and broken, in written records.

use serde_json::{Value as Json, json};

use super::judge;
use crate::sessions::checks;

/// Returns the detail of a check whose events are `gap_ms` apart. Partition 0 ends with the records `a` and `b` at 3 and 4.
fn detail_at_pace(id: &str, standing: &str, events: &[Json], gap_ms: u64) -> Option<String> {
    let (case, version) = checks().find(|(case, version)| case.head.id(*version) == format!("client/{id}")).unwrap();
    let log = [(3, "a"), (4, "b")].map(
        |(offset, value)| json!({ "offset": offset, "value": value, "is_idempotent": true, "standing": standing }),
    );
    let times = Vec::from_iter((0..events.len() as u64).map(|index| index * gap_ms));
    let record = json!({ "ran": { "events": events, "logs": [[log]], "versions": {}, "times": times } });
    judge(case, version, &serde_json::from_value(record).unwrap()).detail
}

fn detail(id: &str, events: &[Json]) -> Option<String> {
    detail_at_pace(id, "committed", events, 100)
}

fn call(op: &str) -> Json {
    json!({ "call": { "who": "producer", "op": op } })
}

fn send() -> Json {
    json!({ "sent": [{ "partition": 0, "value": "a" }] })
}

fn ends(written: i64, stable: i64) -> Json {
    json!({ "ends": [{ "written": written, "stable": stable }] })
}

fn poll() -> Json {
    json!({ "polled": ["consumer", { "Records": [{ "Partition": 0, "Offset": 3, "Value": "a" }] }] })
}

#[test]
fn a_flush_returns_only_when_the_broker_has_its_records() {
    let flush = |receipt: Json, end| {
        detail("produce/v13/session-producer", &[send(), json!({ "flushed": [receipt] }), ends(end, end)])
    };
    assert_eq!(flush(json!({}), 4), None);
    assert!(flush(json!({}), 3).unwrap().contains("before the broker has it"));
    assert!(flush(json!({ "pending": true }), 4).unwrap().contains("before a record has its result"));
}

#[test]
fn the_end_of_a_transaction_returns_only_when_it_has_ended() {
    for (op, standing, finding) in
        [("commit_transaction", "committed", "a commit returns"), ("abort_transaction", "aborted", "an abort returns")]
    {
        let end = |stable| {
            let events = [call("begin"), send(), json!({ "flushed": [{}] }), ends(4, 3), call(op), ends(4, stable)];
            detail_at_pace("end-txn/v4/session-commit", standing, &events, 100)
        };
        assert_eq!(end(4), None);
        assert!(end(3).unwrap().starts_with(finding));
    }
}

#[test]
fn a_dropped_member_commits_no_offset() {
    let id = "txn-offset-commit/v5/session-copy-evicted";
    let commits =
        [call("begin"), json!({ "offset": [0, 2] }), call("commit_transaction"), json!({ "committed": { "0": 2 } })];
    let evict = [json!({ "changed": "evict" })];
    assert_eq!(detail(id, &[&commits[..], &evict].concat()), None);
    assert!(detail(id, &[&evict[..], &commits].concat()).unwrap().contains("its group has dropped"));
}

#[test]
fn a_position_is_the_offset_after_the_last_record() {
    let is_right = |offset| {
        let found = json!({ "found": { "lookup": "position", "offset": offset } });
        detail("offset-fetch/v10/session-group-in-position", &[poll(), found]).is_none()
    };
    assert_eq!([3, 4, 5].map(is_right), [false, true, false]);
}

#[test]
fn a_close_leaves_the_group_and_commits_exactly_what_was_returned() {
    let close = |is_member, offset| {
        let left = json!({ "left": { "is_member": is_member, "offsets": { "0": offset } } });
        detail("offset-commit/v10/session-group-in-close", &[poll(), left])
    };
    assert_eq!(close(false, 4), None);
    assert!(close(true, 4).unwrap().contains("stays in its group"));
    assert!(close(false, 3).unwrap().contains("without a commit"));
    assert!(close(false, 5).unwrap().contains("beyond the records"));
}

#[test]
fn an_automatic_commit_passes_no_record_that_is_still_in_the_client() {
    let (id, commit) = ("metadata/v13/session-group-leaders-move-with-auto-commit", json!({ "committed": { "0": 4 } }));
    assert_eq!(detail(id, &[poll(), commit.clone()]), None);
    assert!(detail(id, &[commit, poll()]).unwrap().contains("beyond the records"));
}

#[test]
fn retries_need_a_pause_and_a_lasting_error_a_report() {
    let id = "fetch/v18/session-consumer-unknown-server-error-lasting";
    let mut events = vec![json!({ "struck": { "node": 1, "what": "" } }); 80];
    assert_eq!(detail_at_pace(id, "committed", &events, 20), None);
    assert!(detail_at_pace(id, "committed", &events, 2).unwrap().contains("without a pause"));
    events.push(json!({ "stalled": "" }));
    assert!(detail(id, &events).unwrap().contains("does not tell its application"));
}

#[test]
fn a_busy_machine_neither_hides_nor_invents_retries_without_a_pause() {
    let spins = |id: &str, gaps: &[u64]| {
        let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
        let times = Vec::from_iter((0..60).map(|count| gaps.iter().cycle().take(count).sum::<u64>()));
        let events = vec![json!({ "struck": { "node": 1, "what": "" } }); times.len()];
        let ran = json!({ "events": events, "logs": [], "versions": { &case.head.api: version.0 }, "times": times });
        super::manners::check(&case.plan, &serde_json::from_value(ran).unwrap()).is_err()
    };
    let fetch = "client/fetch/v18/session-consumer-unknown-server-error-lasting";
    assert!(spins(fetch, &[45, 54, 19, 34, 60, 6, 1, 75]));
    assert!(!spins(fetch, &[20, 0]), "two threads pause");
    assert!(!spins("client/produce/v13/session-idempotent-kafka-storage-error-lasting", &[100, 0, 0, 0, 0]));
}

fn group(generation: Option<i32>, dropped: usize, refused_commits: usize, end: i64) -> Json {
    let state = json!({ "generation": generation, "dropped": dropped, "refused_commits": refused_commits });
    json!({ "group": { "state": state, "ends": [end] } })
}

/// A poll that returns the record at this offset, if any, and tells of these changes of partition 0.
fn poll_of(who: &str, offset: Option<i64>, changes: &[&str]) -> Json {
    let record = |offset| json!({ "Partition": 0, "Offset": offset, "Value": if offset == 3 { "a" } else { "b" } });
    let rebalances = Vec::from_iter(changes.iter().map(|change| json!({ *change: [{ "Partition": 0 }] })));
    json!({ "polled": [who, { "Records": Vec::from_iter(offset.map(record)), "Rebalances": rebalances }] })
}

const MEMBERS: &str = "join-group/v9/session-group-members-come-and-go-with";

#[test]
fn a_partition_has_one_reader_of_new_records_in_a_stable_group() {
    let both_read = |before: Json, between: Option<Json>| {
        let events = [before, poll_of("consumer", Some(3), &[])].into_iter().chain(between);
        detail(&format!("{MEMBERS}-range"), &Vec::from_iter(events.chain([poll_of("second", Some(4), &[])])))
    };
    assert!(both_read(group(Some(1), 0, 0, 3), None).unwrap().starts_with("two members"));
    assert_eq!(both_read(group(Some(1), 0, 0, 4), None), None, "the first record is older than the generation");
    assert_eq!(both_read(group(Some(1), 0, 0, 3), Some(group(Some(2), 0, 0, 4))), None);
    assert_eq!(both_read(group(Some(1), 1, 0, 3), None), None);
    assert_eq!(both_read(group(None, 0, 0, 3), None), None);
}

#[test]
fn only_a_library_that_promises_it_must_not_repeat_records_in_a_rebalance() {
    let repeats = |suffix: &str, refused_commits| {
        let events =
            [poll_of("consumer", Some(3), &[]), group(None, 0, refused_commits, 5), poll_of("second", Some(3), &[])];
        detail(&format!("{MEMBERS}-range{suffix}"), &events)
    };
    assert!(repeats("-with-auto-commit", 0).unwrap().starts_with("an orderly rebalance repeats"));
    assert_eq!(repeats("-with-auto-commit", 1), None);
    assert_eq!(repeats("", 0), None);
}

#[test]
fn a_member_reads_only_what_it_has_not_given_up() {
    let reads = |earlier, now| {
        detail(&format!("{MEMBERS}-range"), &[poll_of("consumer", None, earlier), poll_of("consumer", Some(3), now)])
    };
    assert!(reads(&["revoked"], &[]).unwrap().ends_with("that it has given up"));
    assert_eq!(reads(&["revoked"], &["assigned"]), None);
    assert_eq!(reads(&["assigned"], &["revoked"]), None);
}

#[test]
fn partitions_are_lost_only_with_a_cause() {
    let loses = |id: &str, dropped| detail(id, &[group(None, dropped, 0, 3), poll_of("consumer", None, &["lost"])]);
    assert!(loses(&format!("{MEMBERS}-range"), 0).unwrap().contains("as lost"));
    assert_eq!(loses(&format!("{MEMBERS}-range"), 1), None);
    assert_eq!(loses("fetch/v18/session-group-under-load-connections-close", 0), None);
}

#[test]
fn a_new_member_may_begin_at_the_offset_that_it_was_given() {
    let begins_at_3 = |given: i64| {
        let events = [
            json!({ "call": { "who": "second", "op": "open" } }),
            json!({ "asked": { "0": given } }),
            poll_of("consumer", Some(3), &[]),
            json!({ "call": { "who": "consumer", "op": "commit" } }),
            json!({ "committed": { "0": 4 } }),
            poll_of("second", Some(3), &[]),
        ];
        detail(&format!("{MEMBERS}-range"), &events)
    };
    assert_eq!(begins_at_3(3), None);
    assert!(begins_at_3(4).unwrap().contains("before its group's committed offset"));
}

#[test]
fn records_from_before_a_rebalance_may_come_again_if_the_member_tells_of_it_later_or_never() {
    let goes_back = |changes: &[&str], later: &[&str]| {
        let events = [
            json!({ "call": { "who": "consumer", "op": "open" } }),
            json!({ "asked": { "0": 3 } }),
            json!({ "asked": { "0": 3 } }),
            poll_of("consumer", Some(3), changes),
            json!({ "call": { "who": "consumer", "op": "commit" } }),
            json!({ "committed": { "0": 4 } }),
            poll_of("consumer", Some(3), later),
        ];
        detail(&format!("{MEMBERS}-range"), &events).filter(|said| said.contains("before its group's committed offset"))
    };
    assert_eq!(goes_back(&[], &[]), None);
    assert_eq!(goes_back(&["assigned"], &["revoked", "assigned"]), None);
    assert!(goes_back(&["assigned"], &[]).is_some());
}

#[test]
fn another_member_may_commit_less_if_the_group_rebalanced_after_the_first_fetch() {
    let (asked, fetch) =
        (json!({ "asked": { "0": 3 } }), json!({ "request": { "api": "Fetch", "version": 10, "node": 1 } }));
    let commits_less = |before: [&Json; 2]| {
        let later = [
            poll_of("consumer", Some(3), &[]),
            json!({ "call": { "who": "second", "op": "commit" } }),
            json!({ "committed": { "0": 3 } }),
        ];
        detail(&format!("{MEMBERS}-range"), &Vec::from_iter(before.into_iter().cloned().chain(later)))
    };
    assert_eq!(commits_less([&fetch, &asked]), None);
    assert!(commits_less([&asked, &fetch]).unwrap().contains("a commit that the coordinator does not have"));
}

#[test]
fn a_batch_that_a_response_has_acknowledged_is_not_written_again() {
    let id = "client/produce/v13/session-producer-one-partition-gets-19";
    let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
    let detail = |accepted: Json| {
        let log = [3, 4]
            .map(|offset| json!({ "offset": offset, "value": "a", "is_idempotent": false, "standing": "committed" }));
        let events = [
            send(),
            json!({ "accepted": accepted }),
            json!({ "struck": { "node": 1, "what": "" } }),
            json!({ "flushed": [{}] }),
        ];
        let record = json!({ "ran": { "events": events, "logs": [[log]], "versions": {} } });
        judge(case, version, &serde_json::from_value(record).unwrap()).detail
    };
    assert!(detail(json!([{ "start": 3, "end": 4 }])).unwrap().contains("writes a batch again"));
    // Its own partition got the error, perhaps after the write.
    assert_eq!(detail(json!([{ "start": 3, "end": 3 }, { "start": 3, "end": 4 }])), None);
}

/// The detail of a session on a table of versions, in which the client has sent only these APIs.
fn detail_on_table(slug: &str, events: &Json, versions: &Json) -> String {
    let id = format!("client/api-versions/v4/session-{slug}");
    let (case, version) = checks().find(|(case, version)| case.head.id(*version) == id).unwrap();
    let record = json!({ "ran": { "events": events, "logs": [], "versions": versions } });
    judge(case, version, &serde_json::from_value(record).unwrap()).detail.unwrap()
}

#[test]
fn a_client_may_refuse_old_versions_but_not_in_silence_or_at_another_api() {
    let versions = json!({ "Metadata": 1, "InitProducerId": 0 });
    let detail = |id: &str, last: Json| detail_on_table(&format!("idempotent-with-{id}"), &json!([last]), &versions);
    let refusal = json!({ "flushed": [{ "error": "too old" }] });
    assert!(detail("produce-up-to-3", refusal.clone()).contains("needs a newer version of Produce"));
    assert!(detail("metadata-up-to-1", refusal).contains("gives up in send"));
    assert!(!detail("produce-up-to-3", json!({ "stalled": "flush does not return" })).contains("needs a newer"));
}

#[test]
fn a_member_may_refuse_old_versions_before_it_has_asked_for_metadata() {
    let events =
        json!([{ "polled": ["consumer", { "Errors": [{ "error": "too old" }] }] }, { "stalled": "no records" }]);
    let detail = |id: &str| detail_on_table(&format!("group-with-{id}"), &events, &json!({ "FindCoordinator": 0 }));
    assert!(detail("join-group-up-to-0").contains("needs a newer version of JoinGroup"));
    assert!(!detail("fetch-up-to-4").contains("needs a newer"));
}

#[test]
fn a_freedom_counts_only_for_a_client_that_meets_it() {
    for events in [vec![], vec![json!({ "stalled": "flush does not return" })]] {
        let detail = detail("produce/v13/session-freedom-throttle-time-ms-is-minus-1", &events);
        assert!(detail.unwrap().contains("gets no response that"));
    }
}
