//! Clients at the versions that they speak.

use crate::binary;
use base::rows::{Class, Outcome, Results, Verdict};
use clients::calls::{Client, ClientCase};
use codec::MessageKind;
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_client::FakeClient;
use std::collections::BTreeSet;
use std::process::Command;

/// The result of `certify client` on the fake client.
struct Run {
    exit: Option<i32>,
    outcomes: Vec<Outcome>,
    markdown: String,
    page: String,
}

fn certify(fault: &str, cases: &[&str]) -> Run {
    let out = tempfile::tempdir().unwrap();
    let mut command = Command::new(binary());
    command.args(["certify", "client", "--out"]).arg(out.path());
    command.args(cases.iter().flat_map(|case| ["--case", case])).args(["--", &binary(), "fake", "client"]);
    let exit = command.args(["--fault", fault].iter().filter(|_| !fault.is_empty())).output().unwrap().status.code();
    let read = |name: &str| std::fs::read_to_string(out.path().join(name)).unwrap();
    let outcomes = Results::from_jsonl(read("results.jsonl").as_bytes()).unwrap().outcomes;
    Run { exit, outcomes, markdown: read("matrix.md"), page: read("index.html") }
}

impl Run {
    /// The versions of an API that have a passing check.
    fn passed(&self, api: &str) -> Vec<i16> {
        let passed = self.outcomes.iter().filter(|outcome| outcome.api == api && outcome.verdict == Verdict::Pass);
        Vec::from_iter(passed.map(|outcome| outcome.version).collect::<BTreeSet<_>>())
    }

    /// The cells of the fake client in the table of KIP-569.
    fn table(&self) -> Vec<&str> {
        let table = self.markdown.split("<!-- kip-569 -->").nth(1).unwrap();
        let line = table.lines().find(|line| line.starts_with("| fake-client")).unwrap();
        line.split('|').map(str::trim).filter(|cell| !cell.is_empty()).skip(1).collect()
    }
}

fn cases(pattern: &str) -> Vec<ClientCase> {
    Catalogue::select(&Selection::like([pattern])).unwrap().clients
}

#[test]
fn a_client_meets_derived_cases_at_its_highest_plain_and_flexible_version() {
    let selected = ["client/{api-versions,metadata,describe-configs,create-topics}/v*/answer-cut-at-4-of-8"];
    let passed = |run: Run| ["ApiVersions", "Metadata", "DescribeConfigs", "CreateTopics"].map(|api| run.passed(api));
    // The flexible versions begin at 3, 9, 4 and 5. The fake client knows ApiVersions up to 3.
    assert_eq!(passed(certify("", &selected)), [vec![2, 3], vec![8, 13], vec![3, 4], vec![4, 7]]);
    assert_eq!(passed(certify("old-versions", &selected)), [vec![2, 3], vec![1], vec![1], vec![1]]);
}

#[test]
#[ignore = "it runs whole profiles"]
fn a_correct_client_meets_the_profiles_that_have_derived_cases_unless_it_skips_a_version() {
    let exit = |options: &str| {
        let out = tempfile::tempdir().unwrap();
        let mut command = Command::new(binary());
        command.args(["certify", "client", "--out"]).arg(out.path()).args(options.split(' '));
        command.args(["--", &binary(), "fake", "client"]).output().unwrap().status.code()
    };
    assert_eq!(exit("--profile admin --profile robustness"), Some(0));
    assert_eq!(exit("--profile admin --skip client/describe-configs/v4/answer-*"), Some(3));
}

#[test]
fn derived_cases_run_at_the_versions_that_the_user_names() {
    let run = certify("", &["client/describe-configs/v{0,2}/answer-cut-at-4-of-8"]);
    assert_eq!((run.passed("DescribeConfigs"), run.exit), (vec![0, 2], Some(0)));
}

#[test]
fn a_fault_in_the_unchanged_response_fails_once() {
    // This client invents documentation, whatever the response.
    let run = certify("invents-fields", &["client/describe-configs/v1/answer-{unchanged,results-configs-*-max}"]);
    let (unchanged, changed): (Vec<_>, Vec<_>) = run.outcomes.iter().partition(|it| it.case.ends_with("-unchanged"));
    assert_eq!((unchanged[0].class, run.exit), (Some(Class::InventedValue), Some(1)));
    assert!(!changed.is_empty());
    for outcome in changed {
        assert_eq!(outcome.verdict, Verdict::NotRun, "{outcome:?}");
        assert!(outcome.detail.as_ref().unwrap().contains("client/describe-configs/v1/answer-unchanged"));
    }
}

#[test]
fn unchanged_responses_have_a_config_source_that_brokers_send() {
    let cases = cases("client/create-topics/**");
    let unchanged = cases.iter().find(|case| case.head.slug == "answer-unchanged").unwrap();
    let topic = &unchanged.replies[0].value.as_ref().unwrap()["Topics"][0];
    // KIP-226 numbers the sources from 1. The Java client rejects 0.
    assert!((1..=5).contains(&topic["Configs"][0]["ConfigSource"].as_i64().unwrap()), "{topic}");
}

#[test]
fn a_client_without_configs_meets_the_derived_metadata_too() {
    let protocol = definitions::bundled();
    let mut fake = FakeClient::new("dies-of-null");
    let operations = serde_json::from_str(r#"{"delete_topics": {}}"#).unwrap();
    let client = Client::meet(protocol, "fake@1", &operations, &mut |message, _| fake.drive(&message)).unwrap();
    let cases = cases("client/metadata/**");
    // This client asks for no topic, and still gets the changed one.
    let case = cases.iter().find(|case| case.head.slug == "answer-topics-partitions-null").unwrap();
    let version = case.head.versions.highest().unwrap();
    let record = clients::calls::run(protocol, case, version, &client, &mut |message, _| fake.drive(&message));
    assert_eq!(clients::calls::judge(protocol, case, version, &record).class, Some(Class::Crash));
}

#[test]
fn every_option_has_a_case_at_each_version_that_lacks_it() {
    let (cases, mut lacking) = (cases("client/**"), 0);
    let options =
        [("synonyms", "IncludeSynonyms"), ("documentation", "IncludeDocumentation"), ("validate_only", "ValidateOnly")];
    for (_, api) in clients::calls::operations() {
        let spec = definitions::bundled().api(api, MessageKind::Request).unwrap();
        for (option, field) in options {
            let Some(field) = spec.fields.iter().find(|of| of.name.eq_ignore_ascii_case(field)) else { continue };
            for version in spec.valid_versions.iter().filter(|version| !field.versions.contains(*version)) {
                let sets = |case: &ClientCase| {
                    let is_it = case.head.api == api && case.head.slug.ends_with("-older-broker");
                    is_it && case.head.versions.contains(version) && case.operation.message.contains_key(option)
                };
                assert!(cases.iter().any(sets), "{option} at {api} v{version}");
                lacking += 1;
            }
        }
    }
    assert!(lacking >= 5);
}

#[test]
fn the_table_of_kip_569_says_what_the_client_did() {
    let of = |fault| certify(fault, &["client/describe-configs/*/kip-569-*"]);
    let (both, correct) = ("type and documentation", of(""));
    assert_eq!(correct.table(), [both, both, "asks at v4", "refuses the call", "shows its number"]);
    assert!(correct.page.contains("<td>refuses the call</td>"));
    let old = ["neither", "neither", "asks at v1, gets neither", "refuses the call", "never gets a type"];
    assert_eq!(of("old-versions").table(), old);
    assert_eq!(of("drops-new-options").table()[3], "asks without the option");
    let malformed = of("sends-new-options");
    assert!(
        malformed.exit == Some(1) && malformed.table()[3].contains("bytes after the end"),
        "{}",
        malformed.markdown
    );
    assert!(of("known-types-only").table()[4].contains("an unknown config type"));
    assert!(!certify("", &["client/describe-configs/v1/topic"]).markdown.contains("kip-569"));
}
