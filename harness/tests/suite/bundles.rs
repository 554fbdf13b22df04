//! `verify` accounts for each byte of a bundle, and each reader of results takes one.

use serde_json::{Value as Json, json};

use crate::profiles::{
    FAULTY, Files, SOUND, TRANSCRIPTS, edit, pack, rehash, render_again, run, unpack, verify, verify_file,
};
use crate::sample;

const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases");
const CERTIFICATE: &str = "certificate.json";
const GREEN: &str = "<h1>All is well, and conformant</h1>";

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
    for name in [CERTIFICATE, "results.jsonl"] {
        files.insert(name.to_owned(), files[name].replace(env!("CARGO_PKG_VERSION"), suite));
    }
    files
}

#[test]
fn a_certificate_that_says_more_than_its_results_is_refused() {
    let edited = |files: &Files, pointer: &str, key: &str, value: Json| {
        let mut certificate: Json = files[CERTIFICATE].parse().unwrap();
        certificate.pointer_mut(pointer).unwrap()[key] = value;
        verify(&with(files, CERTIFICATE, &certificate.to_string()))
    };
    assert_refused(edited(&FAULTY, "/profiles/0/faults/0", "title", json!("It is harmless")), CERTIFICATE);
    assert_refused(
        edited(&FAULTY, "/profiles/0", "result", json!("conformant")),
        "its transcripts give not conformant",
    );
    for suite in sample(["9.0.0", "0.1.0", "0.3.1"]) {
        let (faulty, sound) = (of_release(&FAULTY, suite), of_release(&SOUND, suite));
        assert!(verify(&faulty).1.contains("groups@2027.3: not met"), "{suite}");
        assert_refused(verify(&with(&faulty, CERTIFICATE, &sound[CERTIFICATE])), "b.zip: its ");
        assert_refused(edited(&sound, "/profiles/0/versions", "ListGroups", json!("0-9")), CERTIFICATE);
        assert_refused(edited(&sound, "", "witnessed_by", json!("a notary")), CERTIFICATE);
    }
}

#[test]
fn what_cannot_be_checked_is_named_and_never_called_unchanged() {
    let other = of_release(&FAULTY, "0.3.1");
    let reworded = with(&other, CERTIFICATE, &other[CERTIFICATE].replace("static member", "member"));
    let mut praised = SOUND.clone();
    edit(&mut praised, "results.jsonl", |line| {
        if line["verdict"] == "pass" {
            line["detail"] = json!("the fastest broker");
        }
        true
    });
    render_again(&mut praised);
    for (files, exit, name) in [(&reworded, 1, CERTIFICATE), (&praised, 0, "results.jsonl")] {
        let (code, said) = verify(files);
        assert!(
            code == exit && said.contains(&format!("not checked: {name}")) && !said.contains("unchanged"),
            "{said}"
        );
    }
    // The pages then follow from the transcripts.
    let folder = tempfile::tempdir().unwrap();
    pack(&folder.path().join("b.zip"), &praised);
    assert_eq!(run(folder.path(), "verify b.zip --out out").0, 0);
    assert!(!std::fs::read_to_string(folder.path().join("out/results.jsonl")).unwrap().contains("fastest"));
}

#[test]
fn no_verdict_depends_on_the_pages_of_an_earlier_release() {
    let files = unpack(format!("{RELEASES}/54c00ef3/failed-certificate.zip").as_ref());
    let mut green = files.clone();
    for page in ["index.html", "certificate.html", "badge.json", "matrix.json", "junit.xml"] {
        *green.get_mut(page).unwrap() = GREEN.to_owned();
    }
    for (code, said) in [verify(&files), verify(&green)] {
        let ignored = said.lines().find(|line| line.starts_with("  ignored: ")).unwrap_or_else(|| panic!("{said}"));
        assert!(ignored.contains("certificate.html, index.html") && ignored.contains("in evidence/"), "{said}");
        assert!(code == 1 && said.contains("core@2027.3: not met") && said.contains("--out DIR"), "{said}");
    }
}

#[test]
fn a_failing_bundle_of_an_earlier_release_verifies_until_its_failure_is_hidden() {
    let mut files = unpack(format!("{RELEASES}/1b67da34/failed-certificate.zip").as_ref());
    let (code, said) = verify(&files);
    assert!(code == 1 && said.contains("Its transcripts ") && said.contains("not conformant to core"), "{said}");
    files.retain(|name, _| name.ends_with(".jsonl"));
    edit(&mut files, "results.jsonl", |line| {
        line.as_object_mut().unwrap().remove("profiles");
        line["verdict"] != "fail"
    });
    assert_refused(verify(&files), "it reports no failure");
}

#[test]
fn only_the_names_of_a_bundle_are_allowed() {
    for name in ["certificate.html", "index.html", "README.txt", "evidence/a.txt"] {
        assert_refused(verify(&with(&FAULTY, name, GREEN)), name);
    }
    let earlier = unpack(format!("{RELEASES}/1b67da34/bundle.zip").as_ref());
    for name in ["./certificate.html", "Certificate.html", "evidence/../index.html", "evidence/a.html"] {
        assert_refused(verify(&with(&earlier, name, GREEN)), name);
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
    let in_directory = faulty.windows(13).rposition(|bytes| bytes == b"results.jsonl").unwrap();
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
        assert_refused(verify_file(&path, ""), why);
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
    std::fs::copy(format!("{RELEASES}/1b67da34/bundle.zip"), folder.path().join("plain.zip")).unwrap();
    for (bundle, profiles, exit, says) in [
        ("sound.zip", "groups@2027.3", 0, "--profile groups@2027.3: met"),
        ("sound.zip", "groups,transactions@2027.3", 1, "not for transactions"),
        ("sound.zip", "kore", 2, "choose from core"),
        ("faulty.zip", "groups", 1, "not met (not conformant to groups)"),
        ("sound.zip", "", 0, "own profiles, groups@2027.3: met"),
        ("faulty.zip", "", 1, "own profiles, groups@2027.3: not met"),
        ("plain.zip", "", 0, "claims no profile"),
        ("plain.zip", "core", 1, "has no certificate"),
    ] {
        let (code, said) = verify_file(folder.path().join(bundle), profiles);
        assert!(code == exit && said.contains(says), "{bundle} {profiles}: {said}");
    }
}

fn fake_broker() -> String {
    kafka_conform::tester::fake_broker::start(0, None).unwrap().0.to_string()
}

#[test]
fn a_certificate_keeps_name_and_version_apart() {
    let folder = tempfile::tempdir().unwrap();
    let options = "--profile groups --case broker/list-groups/v0/harmless-request --out out --broker-version 1@sha";
    let certify = format!("certify broker {} {options}", fake_broker());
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
    let mut forms = ["b.zip", "out", "out/results.jsonl"];
    for (command, says) in [
        ("report findings RUN", "null-documentation"),
        ("report render RUN", "result: failed"),
        ("report merge RUN", "result: failed"),
        ("report diff out RUN", "no change"),
        ("report history RUN --format json", "{\"history\""),
        ("report causes RUN", "null-documentation"),
        (&baseline, "0 new failures"),
    ] {
        forms.rotate_left(1);
        for form in sample(forms) {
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
