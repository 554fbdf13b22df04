//! Generated cases fail a broker that does harm, only harm fails a variation, and no missing precondition goes unmentioned.

use base::profile::Rule;
use base::rows::{Level, Origin, Outcome, Reason, Verdict};
use brokers::run::{Access, LiveBroker, Settings, Target};
use brokers::{Consent, Send};
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_broker::{self, FAULTS, RACES};
use serde_json::{Value as Json, json};

const NO_ROOM: &str = "fetch/v11/edge-max-bytes-0-from-records-in-order";
const NEGATIVE_ROOM: &str = "fetch/v11/edge-max-bytes-lowest-from-records-in-order";

fn outcome(fault: Option<&str>, replies: Json, id: &str) -> Outcome {
    let fault = fault.map(|name| FAULTS.iter().chain(RACES).find(|fault| fault.name == name).unwrap());
    let script = serde_json::from_value(json!({ "replies": replies })).unwrap();
    let (address, listeners) = fake_broker::play(0, fault, script).unwrap();
    let target = Target { access: Access::from(listeners), ..Target::new(vec![address], "model@1") };
    let settings = Settings { seed: 1, consents: Consent::ALL.into(), level: Level::Must };
    let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
    let id = format!("broker/{id}");
    let cases = Catalogue::select(&Selection::like([&id])).unwrap().brokers;
    let mut checks = cases.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let (case, version) = checks.find(|(case, version)| case.head.id(*version) == id).expect(&id);
    broker.run_case(case, version)
}

fn symptom(outcome: &Outcome, key: &str) -> Json {
    json!(outcome.about)["symptom"][key].clone()
}

#[test]
fn each_generator_fails_a_broker_that_does_harm() {
    for (fault, id, invariant) in [
        ("silent-without-room", NO_ROOM, None),
        ("negative-limit-empties-the-log", NEGATIVE_ROOM, Some("lost-write")),
        (
            "old-producers-are-dropped",
            "produce/v8/again-110-in-a-row-from-gap-in-the-sequence",
            Some("inconsistent-offset"),
        ),
        ("four-assignments-at-most", "join-group/v3/overlap-different-members", Some("changed-assignment")),
        ("control-batches-are-stored", "produce/v8/refuses-a-control-batch", Some("lost-write")),
        ("a-batch-of-each-partition", "fetch/v11/turns-of-2-partitions-in-a-session", Some("beyond-max-bytes")),
        ("byte-limit-up-to-200-mb", "fetch/v11/ladder-fetch-max-bytes", None),
        ("no-colon-in-a-group-id", "join-group/v3/ladder-group-id-with-punctuation", None),
        ("first-sequence-is-0", "produce/v8/ladder-first-sequence", None),
        ("overlapping-creations-fail", "create-topics/v5/overlap-different-topics", None),
    ] {
        let found = outcome(Some(fault), json!([]), id);
        assert_eq!(found.verdict, Verdict::Fail, "{fault}: {:?}", found.detail);
        assert!(invariant.is_none_or(|name| symptom(&found, "call") == name), "{fault}: {:?}", found.detail);
    }
}

#[test]
fn a_soak_names_the_round_that_fails() {
    let found = outcome(Some("counter-of-requests-overflows"), json!([]), "heartbeat/v3/soak-heartbeats");
    let detail = found.detail.unwrap_or_default();
    assert!(found.verdict == Verdict::Fail && detail.contains(", round 499"), "{detail}");
}

#[test]
fn a_soak_stops_at_the_first_throttle() {
    let throttled = json!({ "ErrorCode": 0, "ThrottleTimeMs": 20 });
    let found = outcome(
        None,
        json!([{ "api": "Heartbeat", "times": null, "value": throttled }]),
        "heartbeat/v3/soak-heartbeats",
    );
    assert!(found.verdict == Verdict::NotRun && found.detail.unwrap().contains("a quota throttled"));
}

#[test]
fn another_code_than_apache_kafkas_is_only_listed() {
    let script = json!([{ "api": "JoinGroup", "times": null, "value": { "ErrorCode": 42 } }]);
    let found = outcome(None, script, "join-group/v8/edge-reason-empty-from-static-member-is-listed");
    assert!(
        found.unlike_kafka.iter().any(|one| (&*one.got, &one.kafka[..]) == ("42", &["0".to_owned()][..])),
        "{found:?}"
    );
    assert_ne!(found.verdict, Verdict::Fail, "{:?}", found.detail);
}

#[test]
fn a_broker_may_hang_up_only_on_a_value_that_no_client_sends() {
    let hangs_up_once = || json!([{ "api": "Fetch", "times": 1, "close": true }]);
    assert_eq!(outcome(None, hangs_up_once(), NEGATIVE_ROOM).verdict, Verdict::Variant);
    let found = outcome(None, hangs_up_once(), NO_ROOM);
    assert_eq!((found.verdict, found.level), (Verdict::Flaky, Level::Must));
}

#[test]
fn a_fault_that_needs_no_variation_is_left_to_the_written_case() {
    let found = outcome(None, json!([{ "api": "Fetch", "times": null, "close": true }]), NO_ROOM);
    assert_eq!((found.verdict, found.reason), (Verdict::Unsupported, Some(Reason::BaseFailed)));
}

#[test]
fn an_answer_that_removes_a_precondition_differs_unless_it_names_a_missing_feature() {
    let refuses = json!([{ "api": "OffsetCommit", "times": null, "value": { "Topics": [] } }]);
    let found = outcome(None, refuses, "offset-fetch/v7/memory-committed-offset-after-recreation");
    assert_eq!((found.verdict, symptom(&found, "kind")), (Verdict::Differs, json!("unmet-precondition")));
    let is_off = json!([{ "api": "ConsumerGroupHeartbeat", "times": null, "value": { "ErrorCode": 35 } }]);
    let found = outcome(None, is_off, "consumer-group-heartbeat/v1/member-gets-its-partitions");
    assert_eq!(found.verdict, Verdict::Unsupported);
}

#[test]
fn a_late_answer_differs_only_if_no_attempt_is_in_time() {
    let late = |times: Json| {
        outcome(None, json!([{ "api": "Heartbeat", "times": times, "delay_ms": 2300 }]), "heartbeat/v3/unknown-group")
    };
    assert_eq!(late(json!(1)).verdict, Verdict::Pass);
    let found = late(json!(null));
    assert_eq!((found.verdict, symptom(&found, "call")), (Verdict::Differs, json!("late-answer")));
}

#[test]
fn a_token_beside_an_error_is_listed_and_stays_secret() {
    let found = outcome(Some("password-comes-back"), json!([]), "sasl-authenticate/v2/plain-with-wrong-password");
    assert!(found.unlike_kafka.iter().any(|one| one.field == "SaslAuthenticate.AuthBytes"), "{found:?}");
    assert!(!json!(found).to_string().contains(&codec::hex(b"-wrong")));
}

#[test]
fn without_the_consent_an_edge_has_only_a_value_of_real_traffic() {
    let cases = Catalogue::select(&Selection::like(["broker/*/*/edge-*"])).unwrap().brokers;
    let edges = Vec::from_iter(cases.iter().filter(|case| case.head.slug.starts_with("edge-")));
    assert!(edges.iter().any(|case| case.consent == Consent::Writes));
    for case in edges {
        let Send::Value(body) = &case.steps.last().unwrap().send else { panic!("{}", case.head.slug) };
        let is_extreme = ["-lowest-from-", "-highest-from-"].iter().any(|word| case.head.slug.contains(word));
        assert!(case.consent == Consent::Hostile || !is_extreme && body.to_string().len() < 9000, "{}", case.head.slug);
        assert!(!case.may_harm_others() && !case.needs().contains(&Consent::BrokerWrites), "{}", case.head.slug);
    }
}

/// A user's case that a correct broker fails.
fn own_failing_case(name: &str) -> Outcome {
    let step = json!({ "send": { "Topics": [] }, "expect": { "ControllerId": 4242 } });
    let case = json!({ "id": name, "versions": "9", "level": "must", "cite": ["MetadataResponse"], "stated": true,
        "requires": "The controller is the node 4242.", "steps": [step] });
    let file = json!({ "api": "Metadata", "cases": [case] }).to_string();
    let case = brokers::load(&[("mine.json", &file)], definitions::bundled()).unwrap().remove(0);
    let target = Target::new(vec![fake_broker::start(0, None).unwrap().0], "model@1");
    let settings = Settings { seed: 1, consents: Consent::ALL.into(), level: Level::Must };
    let broker = LiveBroker::connect(target, definitions::bundled(), settings).unwrap();
    broker.run_case(&case, codec::ApiVersion(9))
}

#[test]
fn the_name_of_a_users_case_decides_nothing() {
    let seen = |name| {
        let found = own_failing_case(name);
        (found.verdict, found.origin.clone(), found.input.clone(), Rule::of_outcome(&found).map(|rule| &rule.id))
    };
    let like_bundled = [
        "next-offset-from-a-retry",
        "edge-id-0-from-mine",
        "setting-1-harmless-request",
        "harmless-request-of-mine",
        "request-cut-short-of-mine",
        "frame-of-mine",
    ];
    for name in std::iter::once("mine").chain(like_bundled) {
        assert_eq!(seen(name), (Verdict::Fail, Origin::Own, None, None), "{name}");
    }
}
