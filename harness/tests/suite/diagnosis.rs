//! One bug gives one finding, under its own rule and in words that its author can act on.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use base::rows::Outcome;
use kafka_conform::tester::fake_broker;
use report::findings::{self, Finding};
use serde_json::{Value as Json, json};

use crate::binary;

fn faulty(name: &str) -> SocketAddr {
    fake_broker::start(0, Some(fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap())).unwrap().0
}

fn scripted(script: Json) -> SocketAddr {
    fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap().0
}

fn run(folder: &Path, line: &str) -> (i32, String) {
    let output =
        Command::new(binary()).args(line.split(' ')).current_dir(folder).env("XDG_STATE_HOME", folder).output();
    let output = output.unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap() + &String::from_utf8(output.stderr).unwrap(),
    )
}

fn screen(address: SocketAddr, options: &str) -> String {
    run(tempfile::tempdir().unwrap().path(), &format!("certify broker {address} --allow-writes {options}")).1
}

fn headings(screen: &str) -> Vec<&str> {
    screen
        .lines()
        .filter(|line| line.split_once(". ").is_some_and(|(number, _)| number.parse::<u8>().is_ok()))
        .collect()
}

fn failure(role: &str, case: &str, class: &str, level: &str, symptom: Json) -> Outcome {
    let row = json!({ "peer": "c@1", "role": role, "message": "", "api": "Fetch", "version": 11, "case": format!("{role}/fetch/v11/{case}"),
        "op": "drive", "level": level, "verdict": "fail", "class": class, "severity": null, "elapsed_ms": 0, "detail": "it goes wrong",
        "about": { "api": "Fetch", "version": 11, "symptom": symptom, "case_kind": "session" } });
    serde_json::from_value(row).unwrap()
}

#[test]
#[ignore = "it runs a whole profile"]
fn a_broker_without_sequences_breaks_three_rules_and_a_fix_runs_only_the_failed_checks() {
    let folder = tempfile::tempdir().unwrap();
    let line =
        format!("certify broker {} --allow-writes --name acme --broker-version 1.0", faulty("duplicates-written"));
    let (code, said) = run(folder.path(), &format!("{line} --profile core --out first"));
    let found = headings(&said);
    assert_eq!((code, found.len()), (1, 3), "{said}");
    assert_eq!(found[0], "1. The broker stores a retried batch twice (rule B33).");
    assert!(found[1].contains("(rule B34)") && found[2].contains("(rule B35)") && !said.contains("B45"), "{said}");
    assert!(
        said.contains("the same again") && said.contains("BaseOffset 2, expected 0") && !said.contains("0000  "),
        "{said}"
    );
    let screen = said.lines().filter(|line| !line.contains(" s: judging "));
    assert!(screen.count() <= 40 && !said.contains("max.in.flight"), "{said}");

    // The checks that only meet the retry on their way say nothing about their rules.
    let certificate: Json =
        serde_json::from_slice(&fs::read(folder.path().join("first/certificate.json")).unwrap()).unwrap();
    let score = &certificate["profiles"][0]["score"];
    let [broken, kept, not_shown] = ["broken", "kept", "not_shown"].map(|key| score[key].as_u64().unwrap());
    assert!(broken == 3 && not_shown > 0 && broken + kept + not_shown == 83, "{score}");
    let page = fs::read_to_string(folder.path().join("first/certificate.html")).unwrap();
    assert!(
        page.contains("3 broken") && page.contains("No profile kills a node") && !page.contains("streams group"),
        "{page}"
    );
    let page = fs::read_to_string(folder.path().join("first/index.html")).unwrap();
    let place = |text| page.find(text).unwrap();
    assert!(
        place("is not conformant to core") < place("stores a retried batch")
            && place("stores a retried batch") < place("<table")
    );

    let failed = |report: &str| {
        let rows = fs::read_to_string(folder.path().join(report).join("results.jsonl")).unwrap();
        (rows.matches(r#""type":"outcome""#).count(), rows.matches(r#""verdict":"fail","class""#).count())
    };
    let mended = fake_broker::start(0, None).unwrap().0;
    let (code, said) =
        run(folder.path(), &format!("certify broker {mended} --allow-writes --only-failed first --out second"));
    assert_eq!((code, failed("second")), (0, (failed("first").1, 0)), "{said}");
    let (code, said) = run(folder.path(), &format!("certify broker {mended} --only-failed second"));
    assert!(code == 4 && said.contains("it has no failed check"), "{said}");
    let (code, said) = run(folder.path(), &format!("certify broker {mended} --only-failed nowhere"));
    assert!(code == 2 && said.contains("--only-failed nowhere"), "{said}");
}

#[test]
fn the_bytes_come_only_with_details() {
    let address = faulty("headers-dropped");
    let options = "--case broker/produce/v9/{headers-are-kept,gzip-is-read-back}";
    let [brief, details] = [options, &format!("{options} --details")].map(|options| screen(address, options));
    assert!(headings(&brief) == headings(&details) && headings(&brief)[0].contains("(rule B28)"), "{brief}");
    assert!(!brief.contains("sent    0000") && details.contains("sent    0000"), "{details}");
}

#[test]
fn a_wrong_response_to_the_setup_of_a_setting_is_the_finding() {
    let said = screen(faulty("nothing-is-deleted"), "--case broker/list-offsets/*/setting-*-end-and-start");
    assert_eq!(
        headings(&said),
        ["1. The broker accepts DeleteRecords, but does not move the start of the log (rule B83)."]
    );
    assert!(said.contains("Offset 1000") && !said.contains("-1000"), "{said}");
}

#[test]
fn a_finding_in_a_setting_has_the_offsets_that_were_on_the_wire() {
    let start_is_0 = json!({ "Topics": [{ "Partitions": [{ "Offset": 0 }] }] });
    let mut outcome = failure(
        "broker",
        "setting-3-end-and-start",
        "wrong-value",
        "must",
        json!({ "kind": "wrong-value",
        "step": 1, "api": "ListOffsets", "fields": ["Topics[0].Partitions[0].Offset"], "only_in": ["far"] }),
    );
    outcome.got = Some(json!({ "values": { "Topics[0].Partitions[0].Offset": -1000 } }));
    outcome.want = Some(json!({ "Topics[0].Partitions[0].Offset": 0 }));
    let encoded = |kind: &str, body: &Json| {
        let words = ["encode", kind, "--api", "ListOffsets", "--version", "1", &body.to_string()];
        String::from_utf8(Command::new(binary()).args(words).output().unwrap().stdout).unwrap().replace([' ', '\n'], "")
    };
    let frame = |sent, bytes| json!({ "connection": 0, "sent": sent, "bytes": bytes, "note": "step 1" });
    let frames = [frame(true, encoded("--request", &json!({}))), frame(false, encoded("--response", &start_is_0))];
    outcome.frames = serde_json::from_value(json!(frames)).unwrap();
    let results = base::rows::Results { run: Default::default(), peers: Vec::new(), outcomes: vec![outcome] };
    let said = report::render::terminal::summary(&results, &Default::default(), None);
    assert!(said.contains("Offset 0, expected 1000"), "{said}");
}

#[test]
fn what_locks_clients_out_leads_and_names_them() {
    let replies = json!([
        { "api": "ApiVersions", "versions": "5-127", "close": true },
        { "api": "OffsetFetch", "value": { "Topics": [], "Groups": [] } },
    ]);
    let address = scripted(json!({ "caps": { "ApiVersions": "0-4" }, "replies": replies }));
    let said = screen(
        address,
        "--case broker/api-versions/*/{newer-version,answered*} --case broker/offset-fetch/*/nothing-committed",
    );
    let first = said.split("\n2. ").next().unwrap();
    assert!(first.contains("(rule B7)") && first.contains("Java client 4.4.0") && first.contains("franz-go"), "{said}");
    assert!(!first.contains("librdkafka"), "{said}");

    let no_writes = scripted(json!({ "replies": [{ "api": "Produce", "versions": "9-13", "close": true }] }));
    let said = screen(no_writes, "--case broker/produce/*/{offsets-follow-one-another,headers-are-kept}");
    assert!(said.contains("Java client, librdkafka") && said.contains("cannot write."), "{said}");
    // No client needs a topic id that does not exist.
    let said = screen(no_writes, "--case broker/produce/v13/unknown-topic-id");
    assert!(headings(&said).len() == 1 && !said.contains("Java client"), "{said}");
}

#[test]
fn stalls_with_different_causes_stay_apart() {
    let stuck = |case, error: Option<&str>| {
        let symptom =
            json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": ["Fetch"], "error": error } });
        failure("client", case, "no-answer", "must", symptom)
    };
    let outcomes = [
        stuck("session-log-zstd", Some("libzstd is missing")),
        stuck("session-log-lz4", Some("the adapter has no such option")),
        stuck("session-log-empty", None),
        stuck("session-log-empty-marker", None),
    ];
    let found = findings::among(outcomes.iter());
    let mut sizes = Vec::from_iter(found.iter().map(|finding| finding.outcomes.len()));
    sizes.sort();
    assert_eq!(sizes, [1, 1, 2]);
    assert!(found.iter().any(|finding| finding.sentence().contains("reports \"libzstd is missing\"")));
    assert_eq!(std::collections::BTreeSet::from_iter(found.iter().map(|finding| &finding.cause)).len(), 3);
}

#[test]
fn a_stall_without_trouble_explains_those_in_the_troubles_of_its_work() {
    let stuck = |work: &str, trouble: &str, api: &str| {
        let symptom = json!({ "kind": "records-stall", "stall": { "stuck": true, "repeats": [], "error": null } });
        let mut row = json!(failure("client", &format!("session-{work}-{trouble}"), "no-answer", "must", symptom));
        row["origin"] = json!({ "session": { "work": work, "trouble": trouble } });
        (row["api"], row["about"]["api"]) = (json!(api), json!(api));
        serde_json::from_value::<Outcome>(row).unwrap()
    };
    let troubled = [
        stuck("group", "closed", "Fetch"),
        stuck("group", "not-coordinator", "Heartbeat"),
        stuck("consumer", "closed", "Metadata"),
    ];
    assert_eq!(findings::among(troubled.iter()).len(), 3);
    let plain = stuck("group", "", "JoinGroup");
    let found = findings::among(troubled.iter().chain([&plain]));
    let of_group = found.iter().find(|finding| finding.outcomes.len() == 3).unwrap();
    assert!(found.len() == 2 && of_group.outcomes[0].case == plain.case);
}

#[test]
fn only_lost_data_is_called_so_and_a_must_comes_first() {
    let outcomes = [
        failure("client", "session-consumer-closed", "wrong-answer", "should", json!({ "kind": "no-backoff" })),
        failure("client", "session-consumer-late", "crash", "must", json!({ "kind": "death" })),
        failure("client", "session-consumer", "wrong-value", "must", json!({ "kind": "skipped-records" })),
    ];
    let sentences = Vec::from_iter(findings::among(outcomes.iter()).iter().map(Finding::sentence));
    let harms =
        Vec::from_iter(sentences.iter().map(|one| one.rsplit_once("(fault, ").unwrap().1.split(';').next().unwrap()));
    assert_eq!(harms, ["lost data", "crash", "wrong answer"]);
}
