//! Profiles and certificates: what makes a peer conformant, and what cannot.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read as _, Write as _};
use std::path::Path;
use std::sync::LazyLock;

use ::report;
use base::profile::Edition;
use base::rows::{Results, Role};
use brokers::Consent;
use kafka_conform::catalogue::Catalogue;
use kafka_conform::cmd::{Exit, verify};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};

use crate::binary;
use crate::judge::ROOT;
use crate::promises::suite;

/// The files of a bundle, by name.
pub(crate) type Files = BTreeMap<String, String>;

pub(crate) const TRANSCRIPTS: &str = "transcripts/broker-acme@1.0.jsonl";

fn broker(fault: Option<&str>, script: Json) -> String {
    let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
    fake_broker::play(0, fault, serde_json::from_value(script).unwrap()).unwrap().0.to_string()
}

pub(crate) fn run(folder: &Path, words: &str) -> (i32, String) {
    let (code, printed, said) = suite(folder, &Vec::from_iter(words.split(' ')));
    (code.unwrap(), printed + &said)
}

fn certify(folder: &Path, broker: &str, more: &str) -> (i32, String) {
    run(folder, &format!("certify broker {broker} --allow-writes --name acme --broker-version 1.0 --out out {more}"))
}

fn read_json(path: impl AsRef<Path>) -> Json {
    serde_json::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

/// The bundle of a whole run of `groups`, which is one of the smallest profiles.
fn bundle_of(fault: Option<&str>) -> Files {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) = certify(folder.path(), &broker(fault, json!({})), "--profile groups --bundle b.zip");
    assert_eq!(code, i32::from(fault.is_some()), "{said}");
    unpack(&folder.path().join("b.zip"))
}

/// The text files of a bundle.
pub(crate) fn unpack(bundle: &Path) -> Files {
    let mut archive = zip::ZipArchive::new(std::fs::File::open(bundle).unwrap()).unwrap();
    let mut files = Files::new();
    for index in 0..archive.len() {
        let (mut file, mut text) = (archive.by_index(index).unwrap(), String::new());
        if file.read_to_string(&mut text).is_ok() {
            files.insert(file.name().unwrap().into_owned(), text);
        }
    }
    files
}

pub(crate) static SOUND: LazyLock<Files> = LazyLock::new(|| bundle_of(None));
pub(crate) static FAULTY: LazyLock<Files> = LazyLock::new(|| bundle_of(Some("static-member-is-new")));

/// Packs files as a forger would, with a correct hash.
pub(crate) fn pack(path: &Path, files: &Files) {
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (name, text) in files {
        archive.start_file(name, zip::write::SimpleFileOptions::default()).unwrap();
        archive.write_all(text.as_bytes()).unwrap();
    }
    archive.set_raw_comment(Box::new([b'0'; 64])).unwrap();
    std::fs::write(path, rehash(archive.finish().unwrap().into_inner())).unwrap();
}

pub(crate) fn rehash(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.splice(bytes.len() - 64.., [b'0'; 64]);
    let hash = codec::hex(&Sha256::digest(&bytes));
    bytes.splice(bytes.len() - 64.., hash.bytes());
    bytes
}

/// Changes the JSON lines of one file. `false` drops a line.
pub(crate) fn edit(files: &mut Files, name: &str, change: impl Fn(&mut Json) -> bool) {
    let mut lines = Vec::from_iter(files[name].lines().map(|line| serde_json::from_str::<Json>(line).unwrap()));
    lines.retain_mut(|line| change(line));
    files.insert(name.to_owned(), lines.iter().map(|line| format!("{line}\n")).collect());
}

/// Lets the suite itself make the certificate for edited results.
pub(crate) fn render_again(files: &mut Files) {
    let folder = tempfile::tempdir().unwrap();
    let results = Results::from_jsonl(files["results.jsonl"].as_bytes()).unwrap();
    report::write(folder.path(), &results, &BTreeMap::new()).unwrap();
    for name in ["certificate.json", "results.jsonl"] {
        files.insert(name.to_owned(), std::fs::read_to_string(folder.path().join(name)).unwrap());
    }
}

/// The exit code and the text of `verify`, from a call in this process. `profiles` has commas.
pub(crate) fn verify_file(bundle: impl AsRef<Path>, profiles: &str) -> (i32, String) {
    let profiles = Vec::from_iter(profiles.split_terminator(',').map(str::to_owned));
    let (exit, text) = match verify::check(bundle.as_ref(), &profiles) {
        Ok(verified) => (verified.exit, verified.text),
        Err(failure) => (failure.exit, format!("{:#}", failure.error)),
    };
    let codes = [Exit::Expected, Exit::Failed, Exit::Usage, Exit::Environment];
    (codes.iter().position(|known| *known == exit).unwrap() as i32, text)
}

pub(crate) fn verify(files: &Files) -> (i32, String) {
    let folder = tempfile::tempdir().unwrap();
    pack(&folder.path().join("b.zip"), files);
    verify_file(folder.path().join("b.zip"), "")
}

#[test]
fn a_bundle_has_only_data_and_verify_renders_its_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.path().join("out").join(name)).unwrap();
    for (files, exit, result, [page, badge]) in [
        (&*SOUND, 0, "conformant", ["is conformant to <strong>groups", "brightgreen"]),
        (&*FAULTY, 1, "not-conformant", ["no profile is met", "\"red\""]),
    ] {
        assert_eq!(Vec::from_iter(files.keys()), ["certificate.json", "results.jsonl", TRANSCRIPTS]);
        let certificate: Json = serde_json::from_str(&files["certificate.json"]).unwrap();
        assert_eq!(certificate["product"], json!({ "name": "acme", "version": "1.0" }));
        assert_eq!(json!([certificate["edition"], certificate["profiles"][0]["result"]]), json!(["2027.3", result]));

        pack(&folder.path().join("b.zip"), files);
        let (code, said) = run(folder.path(), "verify b.zip --out out");
        let (digest, words) = (certificate["verdicts_sha256"].as_str().unwrap(), result.replace('-', " "));
        let verdict = format!(" is {words} to groups");
        let parts = ["b.zip is unchanged", "give the same verdict", &verdict, "is self-certified", digest];
        assert!(code == exit && parts.iter().all(|part| said.contains(part)), "{said}");
        assert!(said.contains("report: out/index.html\ncertificate: out/certificate.html\n"), "{said}");
        assert!(said.lines().any(|line| line.starts_with("judged by:") && line.contains("groups@2027.3")), "{said}");

        assert_eq!(read("certificate.json"), files["certificate.json"]);
        assert!([page, digest].iter().all(|part| read("certificate.html").contains(part)));
        let message = format!("{words} to groups (self-certified)");
        assert!([&message, "2027.3", badge].iter().all(|part| read("badge.json").contains(part)));
    }
}

#[test]
fn a_certificate_says_who_ran_what_and_what_stays_open() {
    let (folder, address) = (tempfile::tempdir().unwrap(), broker(None, json!({})));
    let cases = "broker/{metadata/*/nodes-list-each-other,share-fetch/*/records-are-acquired}";
    let statement = "--product Acme<Stream> --author=qa@acme.example --setup one-node";
    let (code, said) = certify(
        folder.path(),
        &address,
        &format!("--profile clusters,share-groups --case {cases} --bundle b.zip {statement}"),
    );
    assert!(code == 1 && said.contains("not tested in clusters"), "{said}");
    let files = unpack(&folder.path().join("b.zip"));
    let certificate: Json = serde_json::from_str(&files["certificate.json"]).unwrap();
    let [offered, tested] = [0, 1].map(|at| &certificate["profiles"][at]);
    assert_eq!(json!([offered["result"], offered["not_tested"]]), json!(["not-offered", null]));
    assert_eq!(json!([tested["result"], tested["not_tested"]]), json!(["not-offered", true]));
    let results = json!({ "share-groups@2027.3": "not-offered", "clusters@2027.3": "not-tested" });
    assert_eq!(read_json(folder.path().join("out/matrix.json"))["peers"][0]["profiles"], results);
    let page = std::fs::read_to_string(folder.path().join("out/certificate.html")).unwrap();
    for words in [
        "<h1>Acme&#60;Stream&#62;</h1>",
        "acme 1.0",
        "qa@acme.example",
        "one-node",
        "needs a cluster",
        "ask for core, topics",
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }
    assert!(verify(&files).1.contains("b.zip is unchanged"));
    for words in ["qa@acme.example", "one-node", "Stream", "compaction"] {
        let mut edited = files.clone();
        edit(&mut edited, "results.jsonl", |line| {
            line.get_mut("cases_sha256").into_iter().for_each(|hash| *hash = json!("0"));
            true
        });
        edited.insert("certificate.json".to_owned(), files["certificate.json"].replace(words, "other"));
        let (code, said) = verify(&edited);
        assert!(code == 1 && said.contains("says other things about the run"), "{words}: {said}");
    }
    assert_eq!(certify(folder.path(), &address, "--author nobody").0, 2);
    let (_, said) = certify(
        folder.path(),
        &address,
        "--profile groups --case broker/delete-groups/v1/offsets-are-gone --setup one-node",
    );
    assert!(said.lines().any(|line| line.starts_with("next: ") && line.contains("--setup one-node")), "{said}");
}

#[test]
fn core_refuses_a_broker_that_loses_most_records() {
    let folder = tempfile::tempdir().unwrap();
    for fault in crate::sample(["only-partition-0-stores", "large-batches-dropped", "one-topic-for-a-large-write"]) {
        let address = broker(Some(fault), json!({}));
        let (code, said) = certify(folder.path(), &address, "--profile core --case broker/produce/*/*offsets-follow*");
        assert!(code == 1 && said.contains("is not conformant to core 2027.3"), "{fault}: {said}");
    }
}

#[test]
fn a_certificate_of_core_rests_on_its_load_too_and_lists_only_what_concerns_it() {
    let folder = tempfile::tempdir().unwrap();
    let (code, said) = certify(folder.path(), &broker(None, json!({})), "--profile core --bundle b.zip");
    assert!(code == 0 && said.contains("is conformant to core 2027.3"), "{said}");
    let certificate = read_json(folder.path().join("out/certificate.json"));
    let read = |name: &str| std::fs::read_to_string(folder.path().join("out").join(name)).unwrap();
    // The definition has these versions, and the cases also send 6 and 127.
    assert_eq!(certificate["profiles"][0]["versions"]["ApiVersions"], "0-5");
    assert!(read("certificate.html").contains("ApiVersions 0-5;") && !read("matrix.md").contains(",127"));
    assert!(
        ["Java client; librdkafka; franz-go; ", ">works<"].iter().all(|part| read("certificate.html").contains(part))
    );
    assert!(certificate["errata"].to_string().contains("requests overlap"), "{certificate}");
    let (code, said) = verify_file(folder.path().join("b.zip"), "core");
    assert!(code == 0 && said.contains("b.zip is unchanged") && said.contains("--profile core: met"), "{said}");
    let mut files = unpack(&folder.path().join("b.zip"));
    files.remove("history.jsonl").unwrap();
    let (code, said) = verify(&files);
    assert!(code != 0 && !said.contains(" is conformant to"), "{said}");
}

#[cfg(feature = "schemas")]
#[test]
fn certificates_obey_their_published_schema() {
    let schema = jsonschema::validator_for(&read_json(format!("{ROOT}/docs/certificate.schema.json"))).unwrap();
    for files in [&*SOUND, &*FAULTY] {
        let mut written: Json = serde_json::from_str(&files["certificate.json"]).unwrap();
        assert!(schema.is_valid(&written), "{:?}", schema.iter_errors(&written).next());
        written["profiles"][0]["result"] = json!("pass");
        assert!(!schema.is_valid(&written));
    }
}

#[test]
fn no_option_makes_a_faulty_broker_conformant() {
    let (folder, address) = (tempfile::tempdir().unwrap(), broker(Some("static-member-is-new"), json!({})));
    let (folder, faulty) = (folder.path(), "broker/join-group/*/static-member-*");
    let (code, said) = certify(folder, &address, &format!("--profile groups --case {faulty} --write-known known.toml"));
    let parts = ["is not conformant to groups 2027.3", "static-member-comes-back"];
    assert!(code == 1 && parts.iter().all(|part| said.contains(part)), "{said}");
    std::fs::rename(folder.join("out"), folder.join("before")).unwrap();
    for (options, exit, result) in [
        (format!("--known known.toml --baseline before --level observed --case {faulty}"), 1, "not-conformant"),
        (format!("--known known.toml --case {faulty}"), 1, "not-conformant"),
        (format!("--skip {faulty}"), 3, "incomplete"),
        ("--case broker/delete-groups/*/offsets-are-gone".to_owned(), 3, "incomplete"),
    ] {
        let (code, said) = certify(folder, &address, &format!("--profile groups {options}"));
        let found = read_json(folder.join("out/certificate.json"))["profiles"][0]["result"].clone();
        assert_eq!((code, found), (exit, json!(result)), "{options}: {said}");
        assert_eq!(read_json(folder.join("out/badge.json"))["color"], "red");
        let junit = std::fs::read_to_string(folder.join("out/junit.xml")).unwrap();
        assert!(junit.contains("<failure") || junit.contains("<error"), "{options}");
    }
    // Without a profile the same options pass, and leave nothing that looks like a certificate.
    let (code, said) = certify(folder, &address, &format!("--known known.toml --case {faulty}"));
    assert!(code == 0 && said.contains("no certificate") && !said.contains("conformant"), "{said}");
    assert!(!folder.join("out/certificate.json").exists() && !folder.join("out/certificate.html").exists());
    assert_eq!(read_json(folder.join("out/badge.json"))["color"], "lightgrey");
    assert!(!std::fs::read_to_string(folder.join("out/index.html")).unwrap().contains(" conformant"));
}

#[test]
fn a_broker_is_not_conformant_to_rules_that_the_run_could_not_try() {
    let (folder, address) = (tempfile::tempdir().unwrap(), broker(None, json!({})));
    let folder = folder.path();
    for (options, says) in [
        (
            "memory --allow-hostile --case broker/metadata/*/malformed-requests*",
            &["add --pid", "--pid PID  # also"][..],
        ),
        ("acls --case broker/create-acls/*/{acl-is-described,allowed-user-is-served}", &["--guest"]),
        ("clusters --case broker/metadata/*/nodes-list-each-other", &["node"]),
    ] {
        let (code, said) = certify(folder, &address, &format!("--profile {options}"));
        let found = read_json(folder.join("out/certificate.json"))["profiles"][0]["result"].clone();
        assert!(code != 0 && found != "conformant", "{options}: {said}");
        assert!(says.iter().all(|words| said.contains(words)), "{options}: {said}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn memory_refuses_the_process_id_of_a_bystander() {
    let (folder, address) = (tempfile::tempdir().unwrap(), broker(None, json!({})));
    let mut bystander = std::process::Command::new("sleep").arg("600").spawn().unwrap();
    let options = format!("--profile memory --allow-hostile --pid {}", bystander.id());
    let (code, said) = certify(folder.path(), &address, &options);
    bystander.kill().and_then(|()| bystander.wait()).unwrap();
    assert!(code == 2 && said.contains("listens on no port"), "{said}");
}

#[test]
fn a_missing_api_or_version_is_not_conformant_and_a_missing_extension_is_not_offered() {
    let folder = tempfile::tempdir().unwrap();
    for (caps, profile, says) in [
        (
            json!({ "Produce": "none", "Fetch": "none" }),
            "core --case broker/fetch/v11/at-the-end",
            "The broker lacks Fetch",
        ),
        (
            json!({ "ListGroups": "5" }),
            "groups --case broker/list-groups/**",
            "The broker lacks the versions 0-4 of ListGroups",
        ),
        (json!({ "EndTxn": "none" }), "transactions --case broker/end-txn/**", "does not offer transactions 2027.3"),
        (
            json!({}),
            "share-groups --case broker/share-fetch/*/records-are-acquired",
            "does not offer share-groups 2027.3",
        ),
    ] {
        let (code, said) =
            certify(folder.path(), &broker(None, json!({ "caps": caps })), &format!("--profile {profile}"));
        assert!(code == 1 && said.contains(says), "{caps}: {said}");
    }
}

#[test]
fn a_run_without_consent_is_incomplete_and_one_without_a_name_has_no_certificate() {
    let (folder, address) = (tempfile::tempdir().unwrap(), broker(None, json!({})));
    let (code, said) = run(folder.path(), &format!("certify broker {address} --profile groups --out out"));
    assert!(
        code == 3 && said.contains("has no verdict in groups 2027.3") && said.contains("requires --allow-writes"),
        "{said}"
    );
    assert!(said.contains("add --name and --broker-version") && !folder.path().join("out/certificate.json").exists());
    let (code, said) = run(folder.path(), &format!("certify broker {address} --profile kore"));
    assert!(code == 2 && said.contains("choose from core, topics"), "{said}");
}

#[test]
fn codecs_and_clients_have_profiles_too() {
    let folder = tempfile::tempdir().unwrap();
    let binary = binary();
    for (words, exit, says) in [
        (
            format!("codec --profile records --bundle b.zip -- {binary} fake codec"),
            0,
            "is conformant to records 2027.3",
        ),
        (
            format!(
                "codec --profile core --case codec/metadata-response/v1/* -- {binary} fake codec --fault null-text-empty"
            ),
            1,
            "is not conformant to core 2027.3",
        ),
        (format!("client --profile core -- {binary} fake client"), 1, "is not tested in core 2027.3"),
    ] {
        let (code, said) = run(folder.path(), &format!("certify {words}"));
        assert!(code == exit && said.contains(says), "{words}: {said}");
    }
    let (code, said) = verify_file(folder.path().join("b.zip"), "");
    assert!(code == 0 && said.contains(" is conformant to records"), "{said}");
    // The only erratum is about brokers.
    assert!(unpack(&folder.path().join("b.zip"))["certificate.json"].contains("\"errata\": []"));
}

#[test]
fn verify_refuses_each_edit_although_the_hash_is_mended() {
    let is_the_fault = |line: &Json| {
        let case = line["case"].as_str().unwrap_or_default();
        case.starts_with("broker/join-group/") && case.contains("/static-member-")
    };
    let passes = |line: &mut Json| {
        if is_the_fault(line) {
            (line["verdict"], line["class"], line["severity"]) = (json!("pass"), Json::Null, Json::Null);
        }
        true
    };
    let stopped = |verdict: &'static str| {
        move |line: &mut Json| {
            if is_the_fault(line) {
                line["record"]["stopped"] = json!({ "Unasked": [verdict, "no"] });
                line["record"]["reason"] = json!("lacks-version");
                line["record"].as_object_mut().map(|record| record.remove("traffic"));
            }
            true
        }
    };
    let refused = |what: &str, change: &dyn Fn(&mut Files)| {
        let mut files = FAULTY.clone();
        change(&mut files);
        let (code, said) = verify(&files);
        assert!(code == 1 && !said.contains(" is conformant to") && said.contains("b.zip: "), "{what}: {said}");
    };
    let forged = |files: &mut Files| {
        edit(files, "results.jsonl", passes);
        render_again(files);
    };
    refused("the results", &|files| edit(files, "results.jsonl", passes));
    refused("the results and the certificate", &forged);
    refused("fewer results", &|files| edit(files, "results.jsonl", |line| !is_the_fault(line)));
    let name = "certificate.json";
    refused(name, &|files| drop(files.insert(name.to_owned(), SOUND[name].clone())));
    refused("no transcripts", &|files| {
        forged(files);
        files.remove(TRANSCRIPTS);
    });
    refused("fewer transcripts", &|files| {
        forged(files);
        edit(files, TRANSCRIPTS, |line| !is_the_fault(line));
    });
    refused("a verdict in place of a transcript", &|files| {
        forged(files);
        edit(files, TRANSCRIPTS, stopped("pass"));
    });
    refused("a version that the broker has", &|files| {
        edit(files, "results.jsonl", |line| {
            if is_the_fault(line) && line["version"] != 9 {
                (line["verdict"], line["reason"]) = (json!("unsupported"), json!("lacks-version"));
                return true;
            }
            passes(line)
        });
        render_again(files);
        edit(files, TRANSCRIPTS, stopped("unsupported"));
    });
    let of_another_release = |files: &mut Files| {
        edit(files, "results.jsonl", |line| {
            line.get_mut("cases_sha256").into_iter().for_each(|hash| *hash = json!("0"));
            true
        });
        forged(files);
    };
    refused("another release", &of_another_release);
    refused("a skipped check in place of a transcript", &|files| {
        forged(files);
        edit(files, TRANSCRIPTS, stopped("not-run"));
    });
    refused("another release with fewer transcripts", &|files| {
        of_another_release(files);
        edit(files, TRANSCRIPTS, |line| !is_the_fault(line));
    });
    // An honest bundle of another release may have a transcript that gives no verdict today.
    let mut undecided = FAULTY.clone();
    of_another_release(&mut undecided);
    edit(&mut undecided, TRANSCRIPTS, stopped("not-run"));
    let (code, said) = verify(&undecided);
    assert!(code == 3 && !said.contains(" is conformant") && !said.contains("result: passed"), "{said}");
}

#[test]
fn merge_takes_bundles_as_submitted_and_refuses_a_forged_one() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let other = Files::from_iter(
        FAULTY.iter().map(|(name, text)| (name.replace("acme", "other"), text.replace("acme", "other"))),
    );
    let mut forged = other.clone();
    edit(&mut forged, "results.jsonl", |line| line["verdict"] != "fail");
    for (name, files) in [("sound.zip", &*SOUND), ("faulty.zip", &other), ("forged.zip", &forged)] {
        pack(&folder.join(name), files);
    }
    let (code, said) = run(folder, "report merge --out both sound.zip faulty.zip");
    assert_eq!(code, 0, "{said}");
    let matrix = read_json(folder.join("both/matrix.json"));
    let peers = matrix["peers"].as_array().unwrap().iter();
    let found =
        Vec::from_iter(peers.map(|peer| json!([peer["peer"], peer["submitted"], peer["profiles"]["groups@2027.3"]])));
    assert_eq!(found, [json!(["acme@1.0", true, "conformant"]), json!(["other@1.0", true, "not-conformant"])]);
    let page = std::fs::read_to_string(folder.join("both/index.html")).unwrap();
    assert!(page.contains("<b>submitted</b>") && !folder.join("both/certificate.json").exists());
    let (code, said) = run(folder, "report merge --out refused sound.zip forged.zip");
    assert!(
        code == 1 && said.contains("forged.zip: its results were edited") && !folder.join("refused").exists(),
        "{said}"
    );
}

#[test]
fn a_finding_leads_to_its_rule_and_a_kip_to_its_rules() {
    let folder = tempfile::tempdir().unwrap();
    let (_, said) = certify(
        folder.path(),
        &broker(Some("headers-dropped"), json!({})),
        "--case broker/produce/v9/headers-are-kept",
    );
    let rule = said.split("(rule ").nth(1).and_then(|rest| rest.split(')').next()).unwrap_or_else(|| panic!("{said}"));
    let (code, explained) = run(folder.path(), &format!("explain {}", rule.to_lowercase()));
    assert!(code == 0 && explained.contains("headers keep their order"), "{explained}");
    assert!(explained.contains("broker/produce/*/headers-are-kept"), "{explained}");
    let page = std::fs::read_to_string(folder.path().join("out/index.html")).unwrap();
    assert!(page.contains(&format!("Rule {rule}.")) && explained.contains("spec/03-log.md#batches"), "{explained}");
    let whole = crate::publishing::published(&folder.path().join("out"));
    assert!(whole.contains(&format!("href=\"#rules/{rule}\"")) && whole.contains(&format!("id=\"rules/{rule}\"")));
    let (code, said) = run(folder.path(), "explain KIP-227");
    assert!(
        code == 0
            && said.contains("rule B43: A fetch with SessionEpoch 0 opens a session")
            && said.contains("broker/fetch"),
        "{said}"
    );
    for unknown in ["B9999", "C0", "KIP-99999"] {
        assert_eq!(run(folder.path(), &format!("explain {unknown}")).0, 2);
    }
}

#[test]
fn explain_says_which_profiles_have_a_case_or_why_none_has() {
    let folder = tempfile::tempdir().unwrap();
    let explained = |word: &str| run(folder.path(), &format!("explain {word}")).1;
    assert!(explained("broker/produce/v9/wrong-crc").contains("profile   robustness 2027.3\n"));
    assert!(explained("broker/produce/v9/nodes-too-few-replicas").contains("profile   none in 2027.3. "));
    assert!(explained("client/produce/v13/session-idempotent").contains("rule      C4: An idempotent producer"));
    let rule = explained("C4");
    assert!(rule.contains("idempotence 2027.3") && rule.contains("writes a record twice"), "{rule}");
}

fn ids_of(profile: &str) -> BTreeMap<String, Json> {
    let (code, printed, said) = suite(Path::new(ROOT), &["list", "--format", "json", "--profile", profile, "**"]);
    assert_eq!(code, Some(0), "{said}");
    let lines = printed.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    lines.map(|line| (line["id"].as_str().unwrap().to_owned(), line)).collect()
}

#[test]
fn each_edition_is_frozen_and_has_only_existing_musts() {
    assert_eq!(digest_of_musts("2027.3"), "1a9e4c278bbc66b3", "certificates rely on edition 2027.3: start a new one");
}

fn digest_of_musts(name: &str) -> String {
    let mut files = Vec::from_iter(
        std::fs::read_dir(format!("{ROOT}/vectors/profiles/{name}")).unwrap().map(|file| file.unwrap().path()),
    );
    files.retain(|file| file.extension().is_some_and(|extension| extension == "txt"));
    files.sort();
    let listed = ids_of(&format!("all@{name}"));
    let mut digest = Sha256::new();
    let edition = std::fs::read_to_string(format!("{ROOT}/vectors/profiles/{name}.toml")).unwrap();
    let edition: toml::Table = edition.parse().unwrap();
    digest.update(edition["profile"].to_string());
    let errata = edition.get("erratum").and_then(|errata| errata.as_array()).into_iter().flatten();
    let withdrawn = Vec::from_iter(errata.flat_map(|erratum| erratum["cases"].as_array().unwrap()));
    for file in files {
        let (text, name) = (std::fs::read_to_string(&file).unwrap(), file.file_name().unwrap().to_str().unwrap());
        digest.update(&text);
        let role = name.split('-').next().unwrap();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let [case, versions, ..] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
            for version in versions.split(',').flat_map(|range| range.parse::<codec::VersionRange>().unwrap().iter()) {
                let id = format!("{role}/{}", case.replacen('/', &format!("/v{version}/"), 1));
                let is_withdrawn = withdrawn.iter().any(|glob| base::pattern::matches(glob.as_str().unwrap(), &id));
                let is_must = listed.get(&id).is_some_and(|case| case["level"] == "must");
                assert!(is_must || is_withdrawn, "{id} is gone or no longer a must: add an erratum");
            }
        }
    }
    codec::hex(&digest.finalize())[..16].to_owned()
}

#[test]
fn the_core_of_brokers_needs_only_writes() {
    let core = BTreeSet::from_iter(Edition::latest().core(Role::Broker).checks().iter().map(|check| &check.id));
    let cases = Catalogue::shared().brokers.iter();
    let cases =
        Vec::from_iter(cases.filter(|case| case.head.versions.iter().any(|at| core.contains(&case.head.id(at)))));
    assert!(cases.len() > 50);
    for case in cases {
        let is_plain = case.guest.is_none() && case.listener.is_none() && case.cluster.is_none();
        assert!(is_plain && case.lacking(&[Consent::Writes].into()).is_empty(), "{}", case.head.slug);
    }
}

#[test]
fn a_profile_of_brokers_demands_only_the_apis_that_it_or_core_names() {
    let edition = std::fs::read_to_string(format!("{ROOT}/vectors/profiles/2027.3.toml")).unwrap();
    let edition: Json = toml::from_str(&edition).unwrap();
    let profiles = edition["profile"].as_array().unwrap();
    let apis = |profile: &Json| {
        Vec::from_iter(profile["versions"].as_object().into_iter().flatten().map(|(api, _)| cases::kebab(api)))
    };
    for profile in profiles.iter().filter(|profile| profile["role"] == "broker") {
        let named = [apis(&profiles[0]), apis(profile), vec!["api-versions".into(), "stress".into()]].concat();
        let list = format!("{ROOT}/vectors/profiles/2027.3/broker-{}.txt", profile["name"].as_str().unwrap());
        let list = std::fs::read_to_string(list).unwrap();
        for line in list.lines().filter(|line| !line.starts_with('#') && !line.ends_with(" optional")) {
            assert!(named.iter().any(|api| line.starts_with(&format!("{api}/"))), "{}: {line}", profile["name"]);
        }
    }
}
