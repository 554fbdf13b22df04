//! The judge, the fuzzer and the search for clients, against the suite's own clients.

use std::collections::BTreeSet;
use std::time::Duration;

use base::judge::outcome_of;
use base::mutation::Fuzzer as _;
use base::peer::Answer;
use base::peer::session::Feature;
use base::rows::{Class, Level, Op, Outcome, Verdict};
use clients::calls::{Client, ClientCase, Drive, Due, judge};
use clients::sessions::search::{Finding, Search};
use clients::sessions::{self, Abilities};
use codec::{ApiVersion, Protocol};
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_client::FakeClient;
use serde_json::{Value as Json, json};

/// Runs a case and judges its record after a round trip through JSON.
fn run(
    protocol: &'static Protocol,
    case: &ClientCase,
    version: ApiVersion,
    client: &Client,
    fails: Level,
    drive: Drive<'_>,
) -> Outcome {
    let record = serde_json::to_string(&clients::calls::run(protocol, case, version, client, drive)).unwrap();
    let record = serde_json::from_str(&record).unwrap();
    let subject = case.head.subject(protocol, version, Op::Drive);
    outcome_of(subject, &client.name, judge(protocol, case, version, &record), fails, Duration::ZERO)
}

fn timed_out() -> Answer {
    Answer::Line(json!({ "error": "timed out" }))
}

#[test]
fn a_call_that_times_out_before_the_changed_response_does_not_pass() {
    let protocol = definitions::bundled();
    let cases = Catalogue::select(&Selection::like(["client/alter-configs/**"])).unwrap();
    let case = cases.clients.iter().find(|case| case.head.slug == "answer-responses-error-message-10-mb").unwrap();
    let mut faulty = FakeClient::new("strings-on-the-stack");
    let operations = serde_json::from_value(faulty.handshake()["operations"].take()).unwrap();
    let client = Client::meet(protocol, "starved@1", &operations, &mut |message, _| faulty.drive(&message)).unwrap();
    // As on a busy machine, the request arrives late, and the call ends without having read the response.
    let mut starved = |message: Json, _| {
        if message["timeout_ms"] != case.operation.timeout_ms {
            return faulty.drive(&message);
        }
        std::thread::sleep(Duration::from_millis(case.operation.timeout_ms));
        FakeClient::default().drive(&message);
        timed_out()
    };
    let outcome = run(protocol, case, ApiVersion(2), &client, Level::Must, &mut starved);
    assert_eq!(outcome.class, Some(Class::Crash), "{outcome:?}");
}

#[test]
fn a_client_that_times_out_before_its_request_is_blamed_only_if_more_time_does_not_help() {
    let protocol = definitions::bundled();
    let cases = &Catalogue::shared().clients;
    let mut case = cases.iter().find(|case| case.head.slug == "no-results").unwrap().clone();
    case.operation.timeout_ms = 200;
    case.operation.message.insert("timeout_ms".to_owned(), 200.into());
    let mut correct = FakeClient::default();
    let operations = serde_json::from_value(correct.handshake()["operations"].take()).unwrap();
    let client = Client::meet(protocol, "cold@1", &operations, &mut |message, _| correct.drive(&message)).unwrap();
    let version = case.head.versions.iter().next().unwrap();
    for (due, start_ms, verdict, longest_ms) in [
        (Due::Failed, 1_000, Verdict::Pass, 3_200),
        (Due::Failed, 4_000, Verdict::Fail, 3_200),
        // More time would only make a client late that rightly sends nothing.
        (Due::Refused, 4_000, Verdict::Pass, 200),
        (Due::Anything, 4_000, Verdict::Pass, 200),
    ] {
        case.expect.outcome = vec![due];
        let mut timeout_ms = 0;
        let mut cold = |message: Json, _| {
            timeout_ms = message["timeout_ms"].as_u64().unwrap();
            if timeout_ms > start_ms {
                return correct.drive(&message);
            }
            std::thread::sleep(Duration::from_millis(timeout_ms));
            timed_out()
        };
        let outcome = run(protocol, &case, version, &client, Level::Must, &mut cold);
        assert_eq!((outcome.verdict, timeout_ms), (verdict, longest_ms), "{outcome:?}");
    }
}

#[test]
fn a_call_that_times_out_before_a_split_response_is_whole_does_not_fail() {
    let protocol = definitions::bundled();
    let cases = &Catalogue::shared().clients;
    let mut correct = FakeClient::default();
    let operations = serde_json::from_value(correct.handshake()["operations"].take()).unwrap();
    let client = Client::meet(protocol, "starved@1", &operations, &mut |message, _| correct.drive(&message)).unwrap();
    let case = cases.iter().find(|case| case.head.slug == "split" && case.head.api == "DescribeConfigs").unwrap();
    let mut starved = |message: Json, _| {
        if message["timeout_ms"] != case.operation.timeout_ms {
            return correct.drive(&message);
        }
        std::thread::sleep(Duration::from_millis(case.operation.timeout_ms));
        correct.drive(&message);
        timed_out()
    };
    let outcome = run(protocol, case, ApiVersion(3), &client, Level::Must, &mut starved);
    assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
}

#[test]
fn only_a_case_about_the_results_or_their_keys_may_lack_a_result() {
    let may_lack = |slug: &str| {
        let is_it = |case: &&ClientCase| case.head.api == "AlterConfigs" && case.head.slug == slug;
        Catalogue::shared().clients.iter().find(is_it).expect(slug).may_lack_a_result()
    };
    assert_eq!(["no-results", "answer-responses-null", "answer-responses-resource-name-null"].map(may_lack), [true; 3]);
    assert_eq!(["answer-several-unchanged", "answer-responses-error-code-min"].map(may_lack), [false; 2]);
}

/// Returns the classes of the deviations that these inputs find in a faulty client.
fn found(fault: &'static str, inputs: std::ops::Range<u64>) -> BTreeSet<Option<Class>> {
    let mut client = FakeClient::new(fault);
    let handshake = base::peer::Handshake::read(client.handshake()).unwrap();
    let mut drive = |request: Json, _: Duration| client.drive(&request);
    let protocol = definitions::bundled();
    let met = Client::meet(protocol, "fake", &handshake.operations, &mut drive).unwrap();
    let fuzzer = clients::calls::fuzz::Fuzzer::new(protocol, met, &|name, _| name == "DescribeConfigsResponse");
    let inputs = inputs.filter_map(|number| fuzzer.input(number));
    inputs.filter_map(|input| fuzzer.fault(&input, &mut drive)).map(|fault| fault.cause.0).collect()
}

#[test]
fn a_right_client_has_no_fault_and_a_wrong_one_is_found_out() {
    assert_eq!(found("", 0..60), BTreeSet::new());
    assert!(found("dies-of-null", 0..400).contains(&Some(Class::Crash)));
}

#[test]
fn a_failure_shrinks_to_the_fault_that_causes_it() {
    let abilities = Abilities { features: [Feature::Producer, Feature::Idempotent].into(), ..Abilities::default() };
    let case = json!({ "id": "session-suspect", "versions": "13", "work": "idempotent", "expect": "retry", "traffic": {},
        "steps": ["arm", { "open": "producer" }, "send", "flush"],
        "faults": [
            { "api": "Metadata", "delay_ms": 10 },
            { "api": "Produce", "applied": true, "close": true, "after_fault": 0, "optional": true },
            { "api": "Produce", "delay_ms": 10, "after_fault": 1, "optional": true, "change": "move-coordinators" },
        ] });
    let plan = sessions::written::read("", "Metadata", &case).unwrap().plan;
    let examined = |fault| {
        let search = Search::new(abilities.clone(), "fake", 1, 1, &|| false).unwrap();
        let mut client = FakeClient::new(fault);
        let mut ask = |message: Json, _: Duration| client.drive(&message);
        search.try_plan(plan.clone(), &mut ask);
        search.examine(&mut ask)
    };
    assert!(examined("has-sessions").is_none());
    let Finding { case, outcome, rate } = examined("new-id-for-a-retry").unwrap();
    assert_eq!(case.to_json()["faults"], json!([{ "api": "Produce", "applied": true, "close": true }]));
    assert_eq!(outcome.detail.unwrap(), "an idempotent producer writes a record twice");
    assert_eq!((rate.faults, rate.attempts), (6, 6));
}

#[test]
fn only_a_session_has_the_id_of_one() {
    assert!(Catalogue::shared().clients.iter().all(|case| !case.head.slug.starts_with("session-")));
}

#[test]
fn a_failure_in_a_request_shows_that_request_and_no_reply() {
    let protocol = definitions::bundled();
    let mut correct = FakeClient::default();
    let operations = serde_json::from_value(correct.handshake()["operations"].take()).unwrap();
    let client = Client::meet(protocol, "wrong@1", &operations, &mut |message, _| correct.drive(&message)).unwrap();
    let is_it = |case: &&ClientCase| case.head.slug == "split" && case.head.api == "DescribeConfigs";
    let case = Catalogue::shared().clients.iter().find(is_it).unwrap();
    let mut names_another_topic = |mut message: Json, _| {
        message["resources"][0]["ResourceName"] = "another".into();
        correct.drive(&message)
    };
    let outcome = run(protocol, case, ApiVersion(3), &client, Level::Must, &mut names_another_topic);
    let text = report::render::failure::text(&outcome, None, "");
    assert!(text.contains("the client's request:") && text.contains("ResourceName"), "{text}");
    assert!(!text.contains("reply "), "{text}");
}
