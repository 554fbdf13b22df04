//! A broker gets no blame for what the protocol allows, and no retry forgives what it forbids. Each test scripts the model.

use base::rows::{Class, Level, Outcome, Verdict};
use brokers::Consent;
use brokers::run::{LiveBroker, Settings, Target};
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

fn outcome(replies: Json, id: &str) -> Outcome {
    outcome_among(Catalogue::shared(), replies, id)
}

fn outcome_among(cases: &Catalogue, replies: Json, id: &str) -> Outcome {
    outcome_with(cases, json!({ "replies": replies }), id)
}

fn outcome_with(cases: &Catalogue, script: Json, id: &str) -> Outcome {
    let script = serde_json::from_value(script).unwrap();
    let (address, _) = fake_broker::play(0, None, script).unwrap();
    outcome_at(cases, address, id)
}

fn outcome_at(cases: &Catalogue, address: std::net::SocketAddr, id: &str) -> Outcome {
    let settings = Settings { seed: 1, consents: [Consent::Describe, Consent::Writes].into(), level: Level::Should };
    let broker = LiveBroker::connect(Target::new(vec![address], "model@1"), definitions::bundled(), settings).unwrap();
    let mut checks =
        cases.brokers.iter().flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let (case, version) = checks.find(|(case, version)| case.head.id(*version) == format!("broker/{id}")).unwrap();
    broker.run_case(case, version)
}

fn produce_error(code: i16, times: Json) -> Json {
    let value = json!({ "Responses": [{ "PartitionResponses": [{ "ErrorCode": code }] }] });
    json!([{ "api": "Produce", "times": times, "value": value, "unasked": true }])
}

#[test]
fn a_write_is_not_resent_after_a_lost_connection() {
    let lost = json!({ "api": "Produce", "times": 1, "close": true });
    let outcome = outcome(json!([lost, { "api": "Produce", "times": 2 }, lost]), "list-offsets/v5/end-and-start");
    // Only the two lost connections are on record, and no duplicate.
    assert_eq!((outcome.class, &json!(outcome.about)["rate"]["faults"]), (Some(Class::Closed), &json!(2)));
}

#[test]
fn a_retriable_error_of_the_first_write_is_retried() {
    for id in ["produce/v9/offsets-follow-one-another", "list-offsets/v5/end-and-start"] {
        for code in [3, 19] {
            assert_eq!(outcome(produce_error(code, json!(1)), id).verdict, Verdict::Pass, "{id} {code}");
        }
    }
    assert_eq!(outcome(produce_error(3, json!(null)), "produce/v9/offsets-follow-one-another").verdict, Verdict::Fail);
}

#[test]
fn a_broker_without_create_topics_is_judged_on_topics_that_it_creates_on_demand() {
    let verdict = |replies: Json, id: &str| {
        outcome_with(Catalogue::shared(), json!({ "caps": { "CreateTopics": "none" }, "replies": replies }), id).verdict
    };
    for id in
        ["fetch/v13/records-in-order", "produce/v9/log-append-time", "offset-commit/v8/offset-and-metadata-are-kept"]
    {
        assert_eq!(verdict(json!([]), id), Verdict::Pass, "{id}");
    }
    assert_eq!(verdict(produce_error(2, json!(null)), "produce/v9/offsets-follow-one-another"), Verdict::Fail);
    // With eight partitions, the one that the case takes for unknown exists.
    let partitions = Vec::from_iter((0..8).map(|index| json!({ "PartitionIndex": index, "LeaderId": 1 })));
    let many = json!([{ "api": "Metadata", "value": { "Topics": [{ "Partitions": partitions }] }, "unasked": true }]);
    assert_eq!(verdict(many, "delete-records/v2/unknown-partition"), Verdict::Unsupported);
}

#[test]
fn a_helping_step_goes_at_a_version_that_an_older_broker_has() {
    let older = json!({ "caps": { "OffsetFetch": "1-3", "Produce": "3-7" } });
    for id in ["offset-commit/v8/offset-and-metadata-are-kept", "end-txn/v3/committed-records-are-read"] {
        assert_eq!(outcome_with(Catalogue::shared(), older.clone(), id).verdict, Verdict::Pass, "{id}");
    }
    // This step has no version of its own, and needs a field of version 8.
    let unfit = outcome_with(Catalogue::shared(), older.clone(), "alter-client-quotas/v1/request-quota-of-offsets");
    assert_eq!(unfit.detail.as_deref(), Some("the case needs OffsetFetch (advertised versions: 1-3)"));
    // OffsetFetch has no leader epoch before version 5.
    assert_eq!(
        outcome_with(Catalogue::shared(), older, "txn-offset-commit/v3/leader-epoch-is-kept").verdict,
        Verdict::Unsupported
    );
}

#[test]
fn a_rule_runs_at_a_version_that_an_older_broker_has_and_names_it() {
    let older = |replies: Json, id: &str| {
        outcome_with(Catalogue::shared(), json!({ "caps": { "Produce": "3-7" }, "replies": replies }), id)
    };
    for (replies, verdict) in [(json!([]), Verdict::Pass), (produce_error(45, json!(null)), Verdict::Fail)] {
        let outcome = older(replies, "produce/v8/sequences-are-per-producer");
        assert_eq!((outcome.verdict, outcome.about.map(|about| about.version)), (verdict, Some(7)));
    }
    assert_eq!(older(json!([]), "produce/v9/sequences-are-per-producer").verdict, Verdict::Unsupported);
    // Before version 4, INVALID_PRODUCER_EPOCH stands for PRODUCER_FENCED.
    let id = "init-producer-id/v4/states-replaced-transaction-of-version-1";
    assert_eq!(
        outcome_with(Catalogue::shared(), json!({ "caps": { "InitProducerId": "0-3" } }), id).verdict,
        Verdict::Pass
    );
}

#[test]
fn a_case_goes_on_after_a_legal_choice() {
    let join = json!({ "api": "JoinGroup", "value": { "ErrorCode": 0, "MemberId": "forgotten" } });
    let outcome = outcome(json!([join]), "join-group/v5/member-id-is-required");
    assert_eq!((outcome.verdict, outcome.level), (Verdict::Fail, Level::Must));
    assert!(outcome.detail.unwrap().starts_with("step 2"));
}

#[test]
fn a_throttled_fetch_is_not_judged() {
    let throttled = json!([{ "api": "Fetch", "value": { "ThrottleTimeMs": 3000 } }]);
    let outcome = outcome(throttled, "fetch/v11/batch-larger-than-every-limit");
    assert!(outcome.verdict == Verdict::NotRun && outcome.detail.as_ref().unwrap().contains("quota"), "{outcome:?}");
}

#[test]
fn a_case_fits_itself_to_a_limit_or_names_the_setting() {
    let with = |name: &str, value: &str, id: &str| {
        let result = json!({ "ResourceType": 4, "ResourceName": "1", "Configs": [{ "Name": name, "Value": value }] });
        outcome(json!([{ "api": "DescribeConfigs", "times": 1, "value": { "Results": [result] } }]), id)
    };
    let skipped = with("group.min.session.timeout.ms", "10000", "heartbeat/v4/silent-member-is-removed");
    let why = "the broker has group.min.session.timeout.ms=10000: set it to 6000 or less to run this case";
    assert_eq!((skipped.verdict, skipped.detail.as_deref()), (Verdict::NotRun, Some(why)));
    // The model accepts up to 4,096 bytes, so it now breaks the limit that it describes.
    assert_eq!(with("offset.metadata.max.bytes", "100", "offset-commit/v8/too-much-metadata").verdict, Verdict::Fail);
}

#[test]
fn a_topic_that_shows_late_is_no_missing_feature() {
    let unknown = json!([{ "api": "Metadata", "after": "CreateTopics", "value": { "Topics": [] } }]);
    let outcome = outcome(unknown, "delete-topics/v4/only-named-topics-are-deleted");
    assert_eq!(outcome.verdict, Verdict::NotRun, "{outcome:?}");
}

#[test]
fn a_node_may_lag_behind_its_cluster_but_may_not_lose_a_change() {
    // These two responses use up the case's time.
    let late = json!({ "api": "Metadata", "after": "CreatePartitions", "times": 2, "delay_ms": 2600, "value": { "Topics": [] } });
    let marker = json!({ "api": "Metadata", "after": "CreatePartitions", "times": 1 });
    let verdict = |replies| {
        let script = json!({ "nodes": [1, 2], "replies": replies });
        outcome_with(Catalogue::shared(), script, "create-partitions/v3/more-partitions").verdict
    };
    assert_eq!(verdict(json!([late])), Verdict::Pass);
    // The node shows a later topic, but not the change. Only the retry of the case passes.
    assert_eq!(verdict(json!([late, marker, late])), Verdict::Flaky);
}

#[test]
fn one_wrong_correlation_id_fails() {
    for api in ["Fetch", "ListOffsets"] {
        let outcome =
            outcome(json!([{ "api": api, "times": 1, "wrong_correlation": true }]), "fetch/v11/records-in-order");
        assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(Class::WrongAnswer)), "{api}");
    }
}

#[test]
fn other_cases_go_on_below_a_version_with_malformed_responses() {
    let malformed = json!([{ "api": "Metadata", "versions": "9-13", "truncate": 1 }]);
    assert_eq!(outcome(malformed.clone(), "metadata/v12/harmless-request-v4").verdict, Verdict::Fail);
    let first = outcome(malformed.clone(), "metadata/v12/brokers-are-listed");
    let later = first.detail.as_ref().map(|detail| format!("step 2 (Metadata version 12): {detail}"));
    assert_eq!(Outcome { detail: later, ..first.clone() }.clue(), first.clue(), "both belong to one finding");
    for id in ["create-topics/v5/default-counts", "describe-configs/v4/broker-all-keys"] {
        assert_eq!(outcome(malformed.clone(), id).verdict, Verdict::Pass, "{id}");
    }
}

#[test]
fn two_nodes_of_one_cluster_are_not_compared() {
    use clients::server::{Script, Server};
    let protocol = definitions::bundled();
    let cluster = Server::start(protocol, Script { nodes: [1, 2].into(), ..Script::of_all(protocol) }).unwrap();
    let [one, other] = [1, 2].map(|node| cluster.addresses()[&node].to_string());
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["diff-brokers", &one, &other, "--inputs", "0", "--case", "broker/api-versions/v0/answered"];
    let (code, _, said) = crate::promises::suite(folder.path(), &arguments);
    assert!(code == Some(3) && said.contains("nodes of one cluster"), "{said}");
}

/// Runs a case that writes a record and finds its result by position. Then it takes the steps of `more`.
fn after_a_write(replies: Json, more: &[Json]) -> Outcome {
    let partition = json!({ "Index": 0, "Records": [{ "Records": [{ "Value": "a" }] }] });
    let send = json!({ "Acks": -1, "TopicData": [{ "Name": "$topic", "PartitionData": [partition] }] });
    let write = json!({ "send": send, "expect": { "Responses[0].PartitionResponses[0].ErrorCode": 0 } });
    let steps = [&[write], more].concat();
    let case = json!({ "id": "mine", "versions": "9", "level": "should", "consent": "writes", "cite": ["KIP-98"],
        "requires": "The broker takes a record.", "given": { "topic": {} }, "steps": steps });
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("broker")).unwrap();
    let file = json!({ "api": "Produce", "cases": [case] });
    std::fs::write(folder.path().join("broker/mine.json"), file.to_string()).unwrap();
    let cases = Catalogue::select(&Selection {
        outside: vec![folder.path().into()],
        ..Selection::like(["broker/produce/v9/mine"])
    });
    outcome_among(&cases.unwrap(), replies, "produce/v9/mine")
}

#[test]
fn a_result_for_another_topic_fails_a_case_that_reads_by_position() {
    assert_eq!(after_a_write(json!([]), &[]).verdict, Verdict::Pass);
    let value = json!({ "Responses": [{ "Name": "other", "PartitionResponses": [{ "Index": 0, "ErrorCode": 0 }] }] });
    let outcome = after_a_write(json!([{ "api": "Produce", "value": value, "unasked": true }]), &[]);
    assert_eq!((outcome.verdict, outcome.class), (Verdict::Fail, Some(Class::WrongAnswer)));
}

#[test]
fn a_topic_overrides_the_compression_of_the_broker() {
    let value = json!({ "Results": [{ "Configs": [{ "Name": "compression.type", "Value": "zstd" }] }] });
    // The suite asks at the highest version. The case asks at a lower one, and gets the model's own response.
    let zstd = json!([{ "api": "DescribeConfigs", "versions": "4", "value": value, "unasked": true }]);
    let resource = json!({ "ResourceType": 2, "ResourceName": "$topic", "ConfigurationKeys": ["compression.type"] });
    // Source 1 is the topic, and source 5 the default (KIP-226).
    for (replies, source) in [(zstd, 1), (json!([]), 5)] {
        let expect = json!({ "Results[0].Configs[0].Value": "producer", "Results[0].Configs[0].ConfigSource": source });
        let describe =
            json!({ "api": "DescribeConfigs", "version": 3, "send": { "Resources": [resource] }, "expect": expect });
        let outcome = after_a_write(replies, &[describe]);
        assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
    }
}

#[test]
fn a_second_transaction_needs_this_node_as_its_coordinator_too() {
    let id = "end-txn/v3/open-transaction-beside-a-committed-one";
    let here = json!({ "api": "FindCoordinator", "times": 1 });
    let elsewhere = |times: Json| {
        let value = json!({ "NodeId": 2, "Coordinators": [{ "NodeId": 2 }] });
        json!({ "api": "FindCoordinator", "times": times, "value": value, "unasked": true })
    };
    assert_eq!(outcome(json!([here, elsewhere(json!(2))]), id).verdict, Verdict::Pass);
    assert_eq!(outcome(json!([here, elsewhere(json!(null))]), id).verdict, Verdict::NotRun);
}

#[test]
fn a_step_with_its_own_level_breaks_no_must() {
    let refusal = json!([{ "api": "DeleteGroups", "value": { "Results": [{ "ErrorCode": 68 }] }, "unasked": true }]);
    let levels =
        [json!([]), refusal].map(|replies| outcome(replies, "delete-groups/v1/states-group-with-only-offsets").level);
    assert_eq!(levels, [Level::Must, Level::Should]);
}

/// What a case reports that it got from a broker with this fault.
fn values_with_fault(name: &str, id: &str) -> Json {
    let fault = fake_broker::FAULTS.iter().find(|fault| fault.name == name);
    let (address, _) = fake_broker::start(0, fault).unwrap();
    outcome_at(Catalogue::shared(), address, id).got.unwrap()["values"].take()
}

#[test]
fn evidence_has_only_what_the_broker_sent() {
    let got = values_with_fault("last-lz4-record-lost", "produce/v9/lz4-is-read-back");
    assert_eq!(got["Responses[0].Partitions[0].Records[].Records[].Offset"], json!([0, 1]));
    let got = values_with_fault("id-of-the-name", "create-topics/v7/topic-id-is-that-of-metadata");
    assert!(got.to_string().contains("01010101-0101"), "{got}");
}

#[test]
fn a_closed_connection_only_differs_if_the_case_calls_its_request_invalid() {
    let verdict = |id| outcome(json!([{ "api": "AlterConfigs", "close": true }]), id).verdict;
    assert_eq!(verdict("alter-configs/v1/null-value"), Verdict::Differs);
    assert_eq!(verdict("alter-configs/v1/negative-retention"), Verdict::Fail);
}
