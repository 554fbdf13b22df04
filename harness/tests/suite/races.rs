//! A broker that fails only while requests overlap has a fault, whatever the options of the run.

use std::path::Path;

use kafka_conform::tester::fake_broker;
use serde_json::Value as Json;

use crate::profiles::run;

/// Quick checks, most of which create a topic, and with `MANY` more than a sample of checks.
const SOME: &str =
    "--case broker/{list-offsets,produce}/*/{end,by,empty,offsets,headers,null,timestamps,gzip,snappy,lz4,zstd}-*";
const MANY: &str = "--case broker/{api-versions,describe-configs,find-coordinator,metadata}/*/{answered,brokers,created,empty,harmless,leader,missing,null,one,topic,unknown}*";

fn certify(folder: &Path, fault: &str, more: &str) -> (i32, String) {
    let broker = fake_broker::start(0, fake_broker::RACES.iter().find(|one| one.name == fault)).unwrap().0;
    run(folder, &format!("certify broker {broker} --allow-writes --name acme --broker-version 1.0 {more}"))
}

fn read_json(path: impl AsRef<Path>) -> Json {
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// The findings of a report, of which there must be one: the race.
fn the_race(report: &Path) -> Json {
    let findings = read_json(report.join("matrix.json"))["peers"][0]["findings"].clone();
    let [race] = &findings.as_array().unwrap()[..] else { panic!("{findings}") };
    assert!(race["title"].as_str().unwrap().ends_with("fails only while other requests run"), "{race}");
    assert!(race["rule"] == "B72" && race["is_fault"] == true, "{race}");
    race.clone()
}

#[test]
fn one_job_buys_no_certificate_and_the_transcripts_prove_the_race() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let options =
        "--profile core --case broker/produce/*/{offsets,headers,null,timestamps}-* --jobs 1 --out out --bundle b.zip";
    let (code, said) = certify(folder, "overlapping-creations-fail", options);
    assert!(code == 1 && said.contains("CreateTopics") && said.contains("is not conformant to core"), "{said}");
    let race = the_race(&folder.join("out"));
    let certificate = read_json(folder.join("out/certificate.json"));
    assert_eq!(certificate["profiles"][0]["faults"][0]["title"], race["title"]);
    assert_eq!(certificate["options"][0], "--jobs 1");

    let (code, verified) = run(folder, "verify b.zip");
    assert!(code == 1 && verified.contains("b.zip is unchanged") && verified.contains("--jobs 1"), "{verified}");
    assert_eq!(run(folder, "rejudge b.zip --out again").0, 1);
    assert_eq!(the_race(&folder.join("again")), race);

    // Each failed check passes alone, so the commands that repeat them need the others too.
    let repeat = said.lines().find_map(|line| line.trim().strip_prefix("Repeat: ")).unwrap();
    assert!(repeat.contains("broker/produce/*/{offsets,headers,null,timestamps}-*"), "{repeat}");
    let (code, said) = certify(folder, "overlapping-creations-fail", "--only-failed out --out fixed");
    assert!(code == 1 && said.contains("runs all checks of the broker again"), "{said}");
}

#[test]
fn a_large_run_with_one_job_finds_a_race_too() {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) =
        certify(folder.path(), "overlapping-creations-fail", &format!("{SOME} {MANY} --jobs 1 --out out"));
    assert_eq!(code, 1, "{said}");
    the_race(&folder.path().join("out"));
}

#[test]
#[ignore = "it runs hundreds of checks"]
fn a_broker_with_room_for_few_topics_has_no_race() {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) = certify(folder.path(), "room-for-few-topics", &format!("{SOME} --out out --record kept"));
    assert!(code == 0 && said.contains("returned error 37"), "{said}");
    assert_eq!(run(folder.path(), "rejudge kept --out again").0, 0);
}
