//! `verify` accounts for each byte of a bundle, and each reader of results takes one.

use serde_json::{Value as Json, json};

use crate::profiles::{FAULTY, Files, SOUND, TRANSCRIPTS, edit, pack, rehash, render_again, run, unpack, verify};
use crate::sample;

const RELEASE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases/1b67da34");
const PAGES: [&str; 8] = [
    "README.txt",
    "index.html",
    "matrix.json",
    "matrix.md",
    "junit.xml",
    "badge.json",
    "certificate.json",
    "certificate.html",
];

fn with(files: &Files, name: &str, text: &str) -> Files {
    let mut files = files.clone();
    files.insert(name.to_owned(), text.to_owned());
    files
}

#[track_caller]
fn assert_refused((code, said): (i32, String), why: &str) {
    assert!(code == 1 && said.contains(why) && !said.contains("unchanged"), "{why}: {code} {said}");
}

/// The same bundle as another release would have made it.
fn of_release(files: &Files, suite: &str) -> Files {
    let mut files = files.clone();
    for name in PAGES.into_iter().chain(["results.jsonl"]) {
        files.insert(name.to_owned(), files[name].replace(env!("CARGO_PKG_VERSION"), suite));
    }
    files
}

#[test]
fn one_more_byte_in_any_page_is_refused() {
    assert!(verify(&SOUND).1.contains("b.zip is unchanged"));
    let evidence = FAULTY.keys().find(|name| name.starts_with("evidence/")).unwrap();
    for name in sample(PAGES).chain([&**evidence]) {
        assert_refused(verify(&with(&FAULTY, name, &format!("{} ", FAULTY[name]))), name);
    }
}

#[test]
fn a_green_page_is_refused_whichever_release_the_bundle_claims() {
    for suite in sample(["9.0.0", "0.1.0", "0.3.1"]) {
        let (faulty, sound) = (of_release(&FAULTY, suite), of_release(&SOUND, suite));
        assert!(verify(&faulty).1.contains("core@2027.1: not met"), "{suite}");
        for name in sample(PAGES) {
            assert_refused(verify(&with(&faulty, name, &sound[name])), "b.zip: its ");
        }
        assert_refused(verify(&with(&faulty, "index.html", "<h1>All is well</h1>")), "index.html");
        let wider = sound["certificate.json"].replace("\"ApiVersions\": \"0-5\"", "\"ApiVersions\": \"0-9\"");
        assert_refused(verify(&with(&sound, "certificate.json", &wider)), "certificate.json");
    }
}

#[test]
fn what_cannot_be_checked_is_named_and_never_called_unchanged() {
    let other = of_release(&SOUND, "0.3.1");
    let mut lacking = SOUND.clone();
    lacking.remove("junit.xml");
    let mut praised = SOUND.clone();
    edit(&mut praised, "results.jsonl", |line| {
        if line["verdict"] == "pass" {
            line["detail"] = json!("the fastest broker");
        }
        true
    });
    render_again(&mut praised);
    praised.retain(|name, _| !["index.html", "matrix.md"].contains(&&**name));
    for (files, name) in
        [(with(&other, "matrix.md", "other words"), "matrix.md"), (lacking, "junit.xml"), (praised, "results.jsonl")]
    {
        let (code, said) = verify(&files);
        assert!(code == 0 && said.contains(&format!("not checked: {name}")) && !said.contains("unchanged"), "{said}");
    }
}

#[test]
fn a_failing_bundle_of_the_last_release_verifies_until_its_failure_is_hidden() {
    let mut files = unpack(format!("{RELEASE}/failed-certificate.zip").as_ref());
    let (code, said) = verify(&files);
    assert!(code == 1 && said.contains("Its transcripts ") && said.contains(" is not conformant to core"), "{said}");
    files.retain(|name, _| name.ends_with(".jsonl"));
    edit(&mut files, "results.jsonl", |line| {
        line.as_object_mut().unwrap().remove("profiles");
        line["verdict"] != "fail"
    });
    assert_refused(verify(&files), "it reports no failure");
}

#[test]
fn only_the_names_of_a_bundle_are_allowed() {
    let names =
        ["./certificate.html", "Certificate.html", "evidence/../index.html", "evidence/a.html", "evidence/a.txt"];
    for name in sample(names) {
        assert_refused(verify(&with(&FAULTY, name, &SOUND["certificate.html"])), name);
    }
}

#[test]
fn the_directory_of_the_archive_must_list_exactly_its_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("b.zip");
    let [faulty, sound] = [&*FAULTY, &*SOUND].map(|files| {
        pack(&path, files);
        std::fs::read(&path).unwrap()
    });
    let in_directory = faulty.windows(10).rposition(|bytes| bytes == b"index.html").unwrap();
    let changed = |at: usize, bits: u8| {
        let mut bytes = faulty.clone();
        bytes[at] ^= bits;
        bytes
    };
    for (bytes, why) in [
        ([&faulty[..], &sound].concat(), "after the end of the archive"),
        ([b"<h1>conformant</h1>", &faulty[..]].concat(), "directory does not match"),
        (changed(in_directory, 1), "directory does not match"),
        // The offset of a file comes before its name, and its type before that.
        (changed(in_directory - 4, 1), "directory does not match"),
        (changed(in_directory - 5, 0x20), "not a regular file"),
    ] {
        std::fs::write(&path, rehash(bytes)).unwrap();
        assert_refused(run(folder.path(), "verify b.zip"), why);
    }
}

#[test]
fn transcripts_cannot_repeat_a_check_without_end_or_carry_other_text() {
    let text = &SOUND[TRANSCRIPTS];
    let check = text.split_inclusive('\n').find(|line| line.starts_with(r#"{"type":"case""#)).unwrap();
    for (edited, why) in [
        (text.replace(check, &check.repeat(1000)), "more than 64 attempts"),
        (format!("{text}{check}"), "is recorded twice"),
        (format!("{text}certified by all"), "expected value"),
    ] {
        assert_refused(verify(&with(&SOUND, TRANSCRIPTS, &edited)), why);
    }
}

#[test]
fn verify_can_demand_a_profile() {
    let folder = tempfile::tempdir().unwrap();
    pack(&folder.path().join("sound.zip"), &SOUND);
    pack(&folder.path().join("faulty.zip"), &FAULTY);
    std::fs::copy(format!("{RELEASE}/bundle.zip"), folder.path().join("plain.zip")).unwrap();
    for (words, exit, says) in [
        ("sound.zip --profile core@2027.1", 0, "--profile core@2027.1: met"),
        ("sound.zip --profile core,transactions@2027.1", 1, "not for transactions"),
        ("sound.zip --profile kore", 2, "choose from core"),
        ("faulty.zip --profile core@2027.1", 1, "not met (not conformant to core)"),
        ("sound.zip", 0, "own profiles, core@2027.1: met"),
        ("faulty.zip", 1, "own profiles, core@2027.1: not met"),
        ("plain.zip", 0, "claims no profile"),
        ("plain.zip --profile core", 1, "has no certificate"),
    ] {
        let (code, said) = run(folder.path(), &format!("verify {words}"));
        assert!(code == exit && said.contains(says), "{words}: {said}");
    }
}

fn fake_broker() -> String {
    kafka_conform::tester::fake_broker::start(0, None).unwrap().0.to_string()
}

#[test]
fn a_certificate_keeps_name_and_version_apart() {
    let folder = tempfile::tempdir().unwrap();
    let certify = format!("certify broker {} --profile core@2027.1 --out out --broker-version 1@sha", fake_broker());
    run(folder.path(), &format!("{certify} --name @acme/broker"));
    let certificate: Json =
        serde_json::from_slice(&std::fs::read(folder.path().join("out/certificate.json")).unwrap()).unwrap();
    assert_eq!(certificate["product"], json!({ "name": "@acme/broker", "version": "1@sha" }));
    for name in ["", "acme@2"] {
        let (code, said) = run(folder.path(), &format!("{certify} --name={name}"));
        assert!(code == 2 && said.contains("cannot have the name"), "{said}");
    }
}

#[test]
fn each_reader_takes_a_folder_its_rows_or_a_bundle() {
    let folder = tempfile::tempdir().unwrap();
    let certify = "certify codec --case codec/describe-configs-response/v4/null-documentation";
    let adapter = format!("-- {} fake codec --fault null-text-empty", crate::binary());
    assert_eq!(run(folder.path(), &format!("{certify} --out out --bundle b.zip {adapter}")).0, 1);
    let baseline = format!("{certify} --baseline RUN {adapter}");
    for (command, says) in [
        ("report findings RUN", "null-documentation"),
        ("report render RUN", "result: failed"),
        ("report merge RUN", "result: failed"),
        ("report diff out RUN", "no change"),
        ("report history RUN --format json", "{\"history\""),
        ("known causes RUN", "null-documentation"),
        (&baseline, "0 new failures"),
    ] {
        for form in ["out", "out/results.jsonl", "b.zip"] {
            let (code, said) = run(folder.path(), &command.replace("RUN", form));
            assert!(code == 0 && said.contains(says), "{command}, {form}: {said}");
        }
    }
    for (command, exit, says) in [
        ("verify b.zip", 0, "is unchanged"),
        ("rejudge b.zip", 1, "null-documentation"),
        ("rejudge out", 2, "no transcripts"),
        ("verify out", 2, "not a bundle"),
        ("verify out/results.jsonl", 2, "not a bundle"),
    ] {
        let (code, said) = run(folder.path(), command);
        assert!(code == exit && said.contains(says), "{command}: {said}");
    }
}
