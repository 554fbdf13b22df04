//! No page claims more than happened.

use std::collections::BTreeMap;
use std::path::Path;

use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};

use crate::binary;
use crate::profiles::{run, verify_file};
use crate::publishing::published;

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(path).unwrap()
}

fn rows(report: &Path) -> Vec<Json> {
    read(report.join("results.jsonl")).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Renders these rows, and returns the whole page.
fn page_of(folder: &Path, rows: &[Json]) -> String {
    std::fs::write(folder.join("rows.jsonl"), String::from_iter(rows.iter().map(|row| format!("{row}\n")))).unwrap();
    let (code, said) = run(folder, "report render rows.jsonl --out rendered");
    assert_eq!(code, 0, "{said}");
    published(&folder.join("rendered"))
}

#[test]
fn a_certificate_has_the_faults_and_counts_of_its_report_and_no_page_says_more_about_load() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, fault) = (folder.path(), fake_broker::FAULTS.iter().find(|one| one.name == "duplicates-written"));
    let broker = fake_broker::start(0, fault).unwrap().0;
    let cases = "broker/produce/v13/{same-batch-twice,gap-in-the-sequence,old-producer-epoch,headers-are-kept}";
    let options = format!("--profile core --case {cases} --name acme --broker-version 1 --out out --bundle b.zip");
    let (code, said) = run(folder, &format!("certify broker {broker} --allow-writes {options}"));
    assert_eq!(code, 1, "{said}");
    let [certificate, report] =
        ["certificate.json", "matrix.json"].map(|name| read(folder.join("out").join(name)).parse::<Json>().unwrap());
    let (entry, page) = (&certificate["profiles"][0], read(folder.join("out/certificate.html")));
    let findings = report["peers"][0]["findings"].as_array().unwrap();
    let faults = Vec::from_iter(findings.iter().map(|one| json!({ "title": one["title"], "rule": one["rule"] })));
    assert_eq!(entry["faults"], json!(faults));
    assert!(["B33", "B34", "B35"].iter().all(|rule| page.contains(&format!("(rule {rule})"))), "{page}");

    let mut rows = rows(&folder.join("out"));
    let mut counts = BTreeMap::<&str, u64>::new();
    rows.iter().filter_map(|row| row["verdict"].as_str()).for_each(|verdict| *counts.entry(verdict).or_default() += 1);
    for (verdict, key) in [("pass", "passed"), ("fail", "failed"), ("unsupported", "not_applicable")] {
        assert_eq!(entry[key], counts.get(verdict).copied().unwrap_or(0), "{key}");
    }
    assert!(verify_file(folder.join("b.zip"), "").1.contains("b.zip is unchanged"));

    assert!(!published(&folder.join("out")).contains("Keep records under load"));
    // The matrix shows each profile, also those that nobody asked for.
    (rows[0]["profiles"], rows[1]["certified"]) = (json!([]), json!(false));
    let page = page_of(folder, &rows);
    assert!(!page.contains("Keep records under load") && page.contains(" s, and needs "), "{page}");
    let report: Json = read(folder.join("rendered/matrix.json")).parse().unwrap();
    let profiles = report["peers"][0]["summary"]["profiles"].as_array().unwrap();
    assert_eq!(profiles.iter().find(|one| one["name"] == "load").unwrap()["result"], "not tested");
}

fn rows_of(role: &str, outcomes: &[Json]) -> Vec<Json> {
    let run = json!({ "type": "run", "suite": "0.6.0", "cases_sha256": "0", "seed": 1, "level": "must" });
    let peer = json!({ "type": "peer", "peer": "p@1", "role": role, "language": "c", "status": "ran", "why": null });
    let whole = |outcome: &Json| {
        let mut row = json!({ "type": "outcome", "peer": "p@1", "role": role, "level": "must", "verdict": "pass",
            "op": if role == "client" { "drive" } else { "exchange" }, "message": "", "elapsed_ms": 0 });
        row.as_object_mut().unwrap().extend(outcome.as_object().unwrap().clone());
        row
    };
    [run, peer].into_iter().chain(outcomes.iter().map(whole)).collect()
}

#[test]
fn a_version_that_a_client_never_sent_does_not_pass() {
    let folder = tempfile::tempdir().unwrap();
    let check = |version: i16, slug: &str, mut more: Json| {
        (more["api"], more["version"]) = (json!("DescribeConfigs"), json!(version));
        more["case"] = json!(format!("client/describe-configs/v{version}/{slug}"));
        more
    };
    let outcomes = [
        check(1, "a", json!({ "about": { "api": "DescribeConfigs", "version": 1 } })),
        check(3, "without-a-request", json!({})),
        check(4, "without-a-request", json!({})),
        check(4, "a", json!({ "verdict": "unsupported", "reason": "lacks-version" })),
    ];
    let page = page_of(folder.path(), &rows_of("client", &outcomes));
    let summary = |version| page.lines().find(|line| line.contains(&format!(">DescribeConfigs v{version} "))).unwrap();
    assert!(summary(1).contains("\"v pass\""), "{}", summary(1));
    for (version, says) in [(3, "did not send v3"), (4, "does not speak v4")] {
        assert!(summary(version).contains(says) && !summary(version).contains("\"v pass\""), "{}", summary(version));
    }
    assert!(read(folder.path().join("rendered/matrix.md")).contains("3/3 v1 "));
}

#[test]
fn a_frame_is_named_by_its_own_request() {
    let folder = tempfile::tempdir().unwrap();
    let client = format!("{} fake client --fault no-second-try", binary());
    run(
        folder.path(),
        &format!("certify client --case client/api-versions/v0/unsupported-empty-list --out out -- {client}"),
    );
    let judged = rows(&folder.path().join("out")).pop().unwrap();
    assert_eq!(judged["about"]["symptom"]["reply_to"][0], "ApiVersions", "{judged}");

    // These bytes are an empty response of both APIs.
    let symptom = json!({ "kind": "gives-up-unsent", "reply_to": ["ApiVersions", 1] });
    let gives_up = json!({ "api": "ListOffsets", "version": 5, "case": "client/list-offsets/v5/a", "verdict": "fail",
        "class": "too-strict", "severity": 4, "sent": "0000000e0000000000000000000000000000",
        "about": { "api": "ListOffsets", "version": 5, "assumed": true, "symptom": symptom } });
    let page = page_of(folder.path(), &rows_of("client", &[gives_up]));
    assert!(page.contains("the broker answers ApiVersions v1") && !page.contains("answers ListOffsets"), "{page}");
}

#[test]
fn an_unconfirmed_timeout_ranks_below_a_confirmed_fault() {
    let folder = tempfile::tempdir().unwrap();
    let check = |api: &str, case: &str, class: &str, about: Json| json!({ "api": api, "version": 5, "case": case, "verdict": "fail", "class": class, "severity": 3, "about": about });
    let timeout = json!({ "api": "Metadata", "version": 5, "rate": { "faults": 1, "attempts": 1, "unconfirmed": true },
        "symptom": { "kind": "no-response", "api": "Metadata", "step": 1 } });
    let wrong = json!({ "api": "ListOffsets", "version": 5,
        "symptom": { "kind": "wrong-value", "api": "ListOffsets", "step": 2, "fields": ["Offset"] } });
    let outcomes = [
        check("Metadata", "broker/metadata/v5/brokers-are-listed", "no-answer", timeout),
        check("ListOffsets", "broker/list-offsets/v5/by-time", "wrong-value", wrong),
    ];
    page_of(folder.path(), &rows_of("broker", &outcomes));
    let report: Json = read(folder.path().join("rendered/matrix.json")).parse().unwrap();
    let findings = &report["peers"][0]["findings"];
    assert!(findings[0]["case"] == "broker/list-offsets/v5/by-time" && findings[1].is_object(), "{findings}");
}
