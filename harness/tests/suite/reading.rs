//! What a reader of a report gets: the aspect of each check, true cells, and findings that name their cause.

use std::fs;
use std::process::Command;

use base::rows::{Aspect, Kind, Outcome, Results, Role, Symptom};
use kafka_conform::tester::fake_broker;
use report::findings;
use serde_json::{Value as Json, json};

use crate::binary;

struct Report {
    code: i32,
    screen: String,
    page: String,
    json: Json,
    outcomes: Vec<Outcome>,
}

impl Report {
    /// The result in the first cell of a line of a table, with its versions.
    fn cell(&self, name: &str) -> String {
        let line = self.page.split(&format!("scope=\"row\">{name}</th><td class=\"cell")).nth(1).unwrap();
        line.split("<span>").nth(1).unwrap().split("</small>").next().unwrap().replace("</span><small>", " ")
    }
}

fn run(line: &str) -> Report {
    let folder = tempfile::tempdir().unwrap();
    let words = line.split(' ').map(|word| word.replace("SUITE", &binary()));
    let output = Command::new(binary()).args(words).current_dir(&folder).env("XDG_STATE_HOME", folder.path()).output();
    let output = output.unwrap();
    let read = |name| fs::read_to_string(folder.path().join("conform-report/latest").join(name)).unwrap();
    Report {
        code: output.status.code().unwrap(),
        screen: String::from_utf8(output.stdout).unwrap(),
        page: read("index.html").replace("<wbr>", ""),
        json: serde_json::from_str(&read("matrix.json")).unwrap(),
        outcomes: Results::from_jsonl(read("results.jsonl").as_bytes()).unwrap().outcomes,
    }
}

fn certify(script: Json, options: &str) -> Report {
    let (address, _) = fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap();
    run(format!("certify broker {address} {options}").trim_end())
}

fn failure(api: &str, class: &str, detail: &str) -> Outcome {
    let row = json!({ "peer": "b@1", "role": "broker", "message": "", "api": api, "version": 0, "case": "c", "op": "exchange",
        "level": "must", "verdict": "fail", "class": class, "severity": null, "elapsed_ms": 0, "detail": detail });
    serde_json::from_value(row).unwrap()
}

fn in_step(outcome: Outcome, symptom: Symptom) -> Outcome {
    let symptom = Symptom { step: Some(1), ..symptom.in_request(&outcome.api) };
    let about = json!({ "api": outcome.api, "version": outcome.version, "symptom": symptom });
    Outcome { about: serde_json::from_value(about).unwrap(), ..outcome }
}

fn wrong_field(case: &str, path: &str, got: Json, want: Json) -> Outcome {
    let text = format!("{path} does not have the expected value");
    let outcome = Outcome {
        case: format!("broker/produce/v9/{case}"),
        got: Some(json!({ "values": { path: got } })),
        want: Some(json!({ path: want })),
        ..failure("Produce", "wrong-value", &format!("step 1 (Produce version 9): {text}"))
    };
    in_step(outcome, Kind::WrongValue.saying(text).at(path, Some(&got)))
}

#[test]
fn each_case_has_the_aspect_of_its_input() {
    let aspect = |id: &str| {
        let output = Command::new(binary()).args(["list", id, "--format", "json"]).output().unwrap();
        serde_json::from_slice::<Json>(&output.stdout).unwrap()["aspect"].take()
    };
    for id in [
        "codec/record-batch/v2/cut-first-at-61",
        "broker/alter-configs/v2/bad-number",
        "broker/sasl-authenticate/v2/plain-with-wrong-password",
        "client/alter-configs/v2/resource-error",
        "client/alter-configs/v1/cut-off",
        "client/describe-configs/v4/answer-results-configs-value-null",
    ] {
        assert_eq!(aspect(id), "compatibility", "{id}");
    }
    for id in [
        "codec/describe-configs-response/v4/frame-size-2-31-minus-1-v4",
        "broker/alter-configs/v2/body-missing",
        "client/alter-configs/v1/result-missing",
        "client/describe-configs/v4/answer-results-configs-name-null",
    ] {
        assert_eq!(aspect(id), "robustness", "{id}");
    }
}

#[test]
fn a_fault_on_invalid_input_fails_the_run_but_not_its_api() {
    let line = |options: &str| {
        format!(
            "certify client --case client/describe-configs/v1/{{topic,wrong-correlation-id}} {options}-- SUITE fake client --fault any-correlation-id"
        )
    };
    let both = run(&line(""));
    assert_eq!((both.code, &*both.cell("DescribeConfigs")), (1, "passes v1"));
    assert_eq!(both.cell("Broken frames and headers"), "fails 1 of 1");
    for (option, aspect, code) in [("compatibility", Aspect::Compatibility, 0), ("robustness", Aspect::Robustness, 1)] {
        let one = run(&line(&format!("--aspect {option} ")));
        assert_eq!((one.code, Vec::from_iter(one.outcomes.iter().map(|one| one.aspect))), (code, vec![Some(aspect)]));
    }
}

#[test]
fn a_client_is_shown_the_fields_of_the_response_that_it_got() {
    // The response of Produce version 8 for one partition. It also decodes as a request of version 0.
    let sent = "00000037 00000000 00000001 000174 00000001 00000000 0000 0000000000000000 ffffffffffffffff 0000000000000000 00000000 ffff 00000000";
    let sent = Some(sent.replace(' ', ""));
    let outcome = Outcome {
        role: Role::Client,
        version: 8,
        message: "ProduceRequest".into(),
        sent,
        ..failure("Produce", "lossy", "")
    };
    let text = report::render::failure::text(&outcome, None, "");
    assert!(text.contains("CorrelationId Responses") && !text.contains("RequestApiKey"), "{text}");
}

#[test]
fn a_cell_names_the_versions_that_fail() {
    let script = json!({ "replies": [{ "api": "DescribeConfigs", "versions": "3-4", "truncate": 1 }] });
    let report = certify(script, "--case broker/describe-configs/*/harmless-request*");
    assert_eq!(report.cell("DescribeConfigs"), "fails v3-4 of 0-4");
}

#[test]
fn a_failed_helping_step_counts_against_its_own_api() {
    // The first case writes in its setup, and the second in a step.
    let cases = "broker/{fetch/v11/records-in-order,end-txn/v3/committed-records-are-read}";
    let report = certify(
        json!({ "replies": [{ "api": "Produce", "close": true }] }),
        &format!("--allow-writes --details --case {cases}"),
    );
    assert!(report.outcomes.iter().all(|outcome| outcome.about.as_ref().unwrap().api == "Produce"));
    for text in [
        "Write records: is broken",
        "Read records: was not judged",
        "Write in transactions: was not judged",
        "has 1 fault",
    ] {
        assert!(report.screen.contains(text), "{text}: {}", report.screen);
    }
    assert!(!report.screen.contains("This affects"), "{}", report.screen);
}

#[test]
fn a_fault_of_framing_is_one_finding() {
    let apis = ["ListGroups", "DescribeConfigs", "DescribeAcls", "ListOffsets", "OffsetFetch", "Fetch"];
    let script = json!({ "replies": apis.map(|api| json!({ "api": api, "wrong_correlation": true })) });
    let report = certify(script, "--allow-writes --case broker/*/harmless-request*");
    assert!(
        report.screen.contains("has 1 fault")
            && report.screen.contains("(and 5 other APIs) with a wrong correlation id (rule B1)"),
        "{}",
        report.screen
    );
}

#[test]
fn a_field_that_a_codec_lacks_is_one_finding() {
    for (fault, field) in [("config-type-missing", "ConfigType"), ("synonyms-missing", "Synonyms")] {
        let line = format!(
            "certify codec --case codec/describe-configs-response/v{{3,4}}/* -- SUITE fake codec --fault {fault}"
        );
        let screen = run(&line).screen;
        let verdict = screen.lines().find(|line| line.starts_with("verdict: ")).unwrap();
        assert!(verdict.contains("has 1 fault") && screen.contains(field), "{screen}");
    }
}

#[test]
fn a_read_only_run_names_the_clients_that_cannot_join_a_group() {
    let report = certify(json!({ "caps": { "FindCoordinator": "3" } }), "");
    let line = report.screen.lines().find(|line| line.contains("librdkafka 2.16.0")).unwrap();
    assert!(line.contains("FindCoordinator") && line.contains("read in a group"), "{line}");
    let clients = report.json["peers"][0]["clients_shut_out"].as_array().unwrap();
    assert!(!clients.iter().any(|one| one["client"] == "kafka-admin-client@4.4.0"), "{clients:?}");
}

#[test]
fn the_versions_of_each_bundled_client_are_on_record() {
    let recorded: toml::Table = base::case::bundled::text("client-versions.toml").parse().unwrap();
    let mut clients = kafka_conform::session::candidates(&[]).unwrap();
    clients.retain(|one| one.role().name() == "client" && one.is_in_all());
    let mut names = Vec::from_iter(recorded.keys().cloned());
    names.sort();
    assert_eq!(names, Vec::from_iter(clients.iter().map(|one| one.name())), "run tools/client-versions");
}

#[test]
fn names_checksums_steps_and_versions_do_not_split_a_finding() {
    let details = [
        "step 2 (Fetch version 4): the batch of conform-19b6a2c3d4e-0a1b2c3d4e5f-topic has the checksum 0x1f3a9c00",
        "step 3 (Fetch version 12): the batch of conform-19b6a2c3d4e-ffe0aa77bc01-other has the checksum deadbeef",
        "the batch of \"orders\" has the checksum 7",
    ];
    let outcomes = details.map(|detail| {
        let text = detail.split_once("): ").map_or(detail, |(_, text)| text);
        in_step(failure("Fetch", "wrong-value", detail), Kind::WrongValue.saying(text))
    });
    assert_eq!(findings::among(outcomes.iter()).len(), 1);
    let refused = [3, 56].map(|code| wrong_field("x", "Responses[].ErrorCode", json!([code]), json!(0)));
    assert_eq!(findings::among(refused.iter()).len(), 2);
    let mut accepted =
        ["unknown-topic", "creates-no-topic"].map(|case| wrong_field(case, "ErrorCode", json!(0), json!(3)));
    accepted[1].input = Some("values".into());
    assert_eq!(findings::among(accepted.iter()).len(), 1);
}

#[test]
fn title_and_advice_come_from_the_field_that_failed() {
    let page = |path: &str| {
        let outcomes = vec![wrong_field("log-append-time", path, json!(-1), json!({ "at_least": 0 }))];
        let results = Results { run: Default::default(), peers: Vec::new(), outcomes };
        report::render::html::render(&report::summary::Summary::of(&results), &Default::default())
    };
    let of_offset = page("Responses[0].PartitionResponses[0].BaseOffset");
    assert!(of_offset.contains("The broker returns a wrong BaseOffset in Produce"));
    assert!(!of_offset.contains("ignores message") && !of_offset.contains("This affects"));
    let of_time = page("Responses[0].PartitionResponses[0].LogAppendTimeMs");
    assert!(of_time.contains("ignores message.timestamp.type=LogAppendTime") && of_time.contains("This affects"));
}

#[test]
fn new_findings_come_first_and_then_the_rest_by_harm() {
    let old = [
        failure("Metadata", "wrong-answer", "no broker"),
        failure("Fetch", "no-answer", "no response"),
        failure("JoinGroup", "crash", "it is gone"),
        wrong_field("x", "BaseOffset", json!(0), json!(3)),
    ];
    let mut outcomes = Vec::from(old.map(|outcome| Outcome { in_baseline: true, ..outcome }));
    outcomes.push(failure("ListGroups", "wrong-answer", &"a long story ".repeat(30)));
    let apis = Vec::from_iter(findings::among(outcomes.iter()).iter().map(|finding| finding.one().api.clone()));
    assert_eq!(apis, ["ListGroups", "Produce", "JoinGroup", "Fetch", "Metadata"]);
    let results = Results { run: Default::default(), peers: Vec::new(), outcomes };
    let screen = report::render::terminal::summary(&results, &Default::default(), None);
    assert!(screen.contains("1. ListGroups: ") && screen.contains("has 1 fault and 4 baseline faults"), "{screen}");
}
