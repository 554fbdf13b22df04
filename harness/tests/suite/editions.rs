//! An edition and a case id keep their meaning, and an old recording keeps its verdicts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use base::case::ledger::Ledger;
use base::rows::{Results, Verdict};
use kafka_conform::tester::fake_broker;
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};

use crate::judge::ROOT;
use crate::profiles::{edit, run, unpack, verify, verify_file};

/// The digest of each edition's `frozen.toml`.
const FROZEN: [(&str, &str); 1] = [("2027.3", "51f5ff3bb7527d92")];
const RELEASES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/releases");

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(path).unwrap()
}

fn vectors_file(path: &str) -> String {
    read(format!("{ROOT}/vectors/{path}"))
}

fn table(path: &str) -> Json {
    toml::from_str(&vectors_file(path)).unwrap()
}

fn list(json: &Json) -> impl Iterator<Item = &Json> {
    json.as_array().into_iter().flatten()
}

fn texts(json: &Json) -> impl Iterator<Item = &str> {
    list(json).map(|text| text.as_str().unwrap())
}

fn digest(text: &str) -> String {
    codec::hex(&Sha256::digest(text))[..16].to_owned()
}

/// All values of one key in the errata of an edition.
fn in_errata(edition: &str, key: &str) -> BTreeSet<String> {
    list(&table(&format!("profiles/{edition}.toml"))["erratum"])
        .flat_map(|one| texts(&one[key]))
        .map(str::to_owned)
        .collect()
}

/// Each case of a file with each of its versions, and the rest of its line.
fn checks(text: &str) -> impl Iterator<Item = (&str, i16)> {
    text.lines().filter(|line| !line.starts_with('#')).flat_map(|line| {
        let mut words = line.split(' ');
        let (case, ranges) = (words.next().unwrap(), words.next().unwrap());
        let versions = ranges.split(',').flat_map(|range| range.parse::<codec::VersionRange>().unwrap().iter());
        versions.map(move |version| (case, version.0))
    })
}

fn certify(folder: &Path, fault: Option<&str>, more: &str) -> (i32, String) {
    let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
    let broker = fake_broker::start(0, fault).unwrap().0;
    run(folder, &format!("certify broker {broker} --allow-writes --name acme --broker-version 1.0 --out out {more}"))
}

fn verdicts(report: &Path) -> BTreeMap<String, Verdict> {
    let results = Results::from_jsonl(read(report.join("results.jsonl")).as_bytes()).unwrap();
    results.outcomes.into_iter().map(|one| (format!("{} {:?}", one.case, one.op), one.verdict)).collect()
}

#[test]
fn each_edition_sends_the_requests_that_it_has_frozen() {
    let ledger = Ledger::parse(&vectors_file("ids.txt")).unwrap();
    for (edition, due) in FROZEN {
        let file = format!("profiles/{edition}/frozen.toml");
        assert_eq!(digest(&vectors_file(&file)), due, "certificates rely on {file}: add an erratum instead");
        let frozen = table(&file);
        let lists = frozen["requests"].as_object().unwrap();
        assert_eq!(lists.len(), list(&table(&format!("profiles/{edition}.toml"))["profile"]).count());
        for (name, due) in lists {
            let (role, listed) = (name.split('-').next().unwrap(), vectors_file(&format!("profiles/{edition}/{name}")));
            let hash = |(case, version)| {
                let sent = ledger.0.get(&format!("{role}/{case}")).and_then(|entry| entry.sent.get(&version));
                sent.map_or("-", |sent| &sent.hash)
            };
            let found = digest(&String::from_iter(checks(&listed).map(hash)));
            assert_eq!(found, *due, "ids.txt has changed for {edition}/{name}: restore it, and give the case a new id");
        }
    }
}

#[test]
fn the_invariants_of_each_edition_change_only_by_an_erratum() {
    let (rules, client_rules) = (table("invariants.toml"), table("profiles/rules/client.toml"));
    let musts = BTreeMap::from_iter(
        list(&rules["rule"]).filter(|rule| rule["level"] == "must").map(|rule| (rule["name"].as_str().unwrap(), rule)),
    );
    for (edition, _) in FROZEN {
        let frozen = table(&format!("profiles/{edition}/frozen.toml"));
        let (added, relaxed) = (in_errata(edition, "adds"), in_errata(edition, "relaxes"));
        for (name, _) in frozen["invariants"].as_object().unwrap().iter().filter(|(_, level)| *level == "must") {
            let Some(rule) = musts.get(&**name) else {
                assert!(
                    relaxed.contains(name),
                    "{name} is no longer a must: name it in `relaxes` of an erratum of {edition}"
                );
                continue;
            };
            for (place, matchers) in rule["expect"].as_object().into_iter().flatten() {
                for (path, matcher) in matchers.as_object().unwrap() {
                    let line = format!("{name} {place} {path} {matcher}");
                    assert!(
                        texts(&frozen["expect"]).any(|known| known == line) || relaxed.contains(place),
                        "{edition} lacks `{line}`: move it to a new rule. If it demands less, name {place} in `relaxes` of an erratum"
                    );
                }
            }
        }
        // The judge of sessions stops at its first finding, so a new symptom cannot wait for the next edition.
        for symptom in list(&client_rules["rule"]).flat_map(|rule| texts(&rule["symptoms"])) {
            let is_named = texts(&frozen["symptoms"]).any(|known| known == symptom) || added.contains(symptom);
            assert!(is_named, "{edition} lacks the symptom {symptom}: name it in `adds` of an erratum");
        }
    }
}

/// The ledger has the requests of the steps. This has those that the settings add, which only a run shows.
#[test]
fn the_settings_add_the_requests_that_they_always_have() {
    let folder = tempfile::tempdir().unwrap();
    let cases = "broker/{produce/*/setting-*-timestamps-are-kept,offset-commit/*/setting-*-offset-goes-back}";
    let (code, said) = certify(folder.path(), None, &format!("--case {cases} --jobs 1 --record kept"));
    assert_eq!(code, 0, "{said}");
    let mut found = BTreeSet::new();
    for line in read(folder.path().join("kept/broker-acme@1.0.jsonl")).lines() {
        let line: Json = serde_json::from_str(line).unwrap();
        let requests = list(&line["record"]["traffic"]["exchanges"]).map(|exchange| outline(&line["record"], exchange));
        found.extend(line["case"].as_str().map(|case| format!("{case}: {}\n", Vec::from_iter(requests).join(" "))));
    }
    let due = read(format!("{RELEASES}/settings.txt"));
    assert_eq!(String::from_iter(found), due, "a setting has changed: give its cases a new row in in_settings.rs");
}

/// The purpose and the API of a request, and its size if that is a kilobyte or more.
fn outline(record: &Json, exchange: &Json) -> String {
    let of_step = || vec![record["steps"][exchange["purpose"]["step"].as_u64().unwrap() as usize]["sent"].clone()];
    let pieces = exchange["request"].as_array().cloned().unwrap_or_else(of_step);
    let bytes = |piece: &Json| match piece.as_str() {
        Some(hex) => codec::parse_hex(hex).unwrap(),
        None => vec![piece[0].as_u64().unwrap() as u8; piece[1].as_u64().unwrap() as usize],
    };
    let frame = Vec::from_iter(pieces.iter().flat_map(bytes));
    let api = &base::api::with_key(i16::from_be_bytes([frame[4], frame[5]])).unwrap().name;
    let purpose = exchange["purpose"].as_object().map_or("setup", |purpose| purpose.keys().next().unwrap());
    match frame.len() / 1000 {
        0 => format!("{purpose}:{api}"),
        size => format!("{purpose}:{api}:{size}kB"),
    }
}

#[test]
fn a_bundle_of_a_withdrawn_edition_has_its_rows_and_its_claim_but_meets_no_profile() {
    for (bundle, exit, state, claim) in [
        ("certificate-5.zip", 3, "passed", "2027.1: conformant to core"),
        ("certificate-10.zip", 1, "failed", "2027.1: conformant to groups; not tested in clusters"),
        ("4101b4d0/failed-certificate.zip", 1, "failed", "2027.2: not conformant to core"),
        ("format-12/certificate.zip", 3, "passed", "2027.2: conformant to groups"),
    ] {
        let path = Path::new(RELEASES).join(bundle);
        let rows = unpack(&path)["results.jsonl"].matches(r#""type":"outcome""#).count();
        let (code, said) = verify_file(&path, "");
        let parts = [claim, &format!("result: {state}"), "is withdrawn", "Ask for a new run with edition 2027.3"];
        assert!(code == exit && parts.iter().all(|part| said.contains(part)), "{bundle}: {said}");
        assert!(said.lines().next().unwrap().contains(&format!(" {rows} ")), "{bundle}: {said}");
    }
    let bundle = format!("{RELEASES}/format-12/certificate.zip");
    for (profile, exit, says) in [("groups", 1, "groups: not met"), ("groups@2027.2", 2, "--profile core@2027.3")] {
        let (code, said) = verify_file(&bundle, profile);
        assert!(code == exit && said.contains(says) && said.contains("edition 2027.2 is withdrawn"), "{said}");
    }
    let mut shortened = unpack(bundle.as_ref());
    for name in ["results.jsonl", "transcripts/broker-sample@1.0.jsonl"] {
        edit(&mut shortened, name, |line| line["case"] != "broker/list-groups/v0/harmless-request");
    }
    assert!(verify(&shortened).1.contains("its certificate is for other results"));
}

#[test]
fn the_report_of_a_withdrawn_edition_keeps_its_certificate_and_gets_no_new_one() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, bundle) = (folder.path(), format!("{RELEASES}/certificate-10.zip"));
    zip::ZipArchive::new(std::fs::File::open(&bundle).unwrap()).unwrap().extract(folder.join("out")).unwrap();
    let (rows, page) = (verdicts(&folder.join("out")), read(folder.join("out/certificate.html")));
    let (code, said) = run(folder, "report render out --out out");
    assert!(code == 0 && said.contains("result: failed"), "{said}");
    assert_eq!((verdicts(&folder.join("out")), read(folder.join("out/certificate.html"))), (rows.clone(), page));
    assert_eq!(run(folder, &format!("verify {bundle} --out new")).0, 1);
    assert!(verdicts(&folder.join("new")) == rows && !folder.join("new/certificate.html").exists());
    assert!(read(folder.join("new/index.html")).contains("withdrawn edition 2027.1: conformant to groups"));
    let (code, said) = run(folder, "certify codec --profile core@2027.2 -- true");
    assert!(code == 2 && said.contains("is withdrawn") && said.contains("--profile core@2027.3"), "{said}");
}

#[test]
fn an_invariant_of_the_edition_decides_a_profile() {
    let (folder, fault) = (tempfile::tempdir().unwrap(), Some("null-records-at-the-end"));
    let (code, said) = certify(folder.path(), fault, "--profile core --case broker/fetch/*/at-the-end");
    assert!(code == 1 && said.contains("is not conformant to core 2027.3"), "{said}");
}

#[test]
fn a_wrong_answer_under_load_names_its_invariant_for_the_editions() {
    let folder = tempfile::tempdir().unwrap();
    let fault = fake_broker::FAULTS.iter().find(|fault| fault.name == "null-records-at-the-end");
    let broker = fake_broker::start(0, fault).unwrap().0;
    let (code, said) = run(folder.path(), &format!("stress {broker} --allow-writes --seconds 2 --rate 100 --out out"));
    let results = read(folder.path().join("out/results.jsonl"));
    let row: Json =
        serde_json::from_str(results.lines().find(|row| row.contains("/v0/wrong-answer")).unwrap()).unwrap();
    assert_eq!((code, &row["about"]["symptom"]["underlying"]["invariant"]), (1, &json!("value-is-present")), "{said}");
}

#[test]
fn a_recording_of_a_case_that_has_changed_keeps_its_verdicts() {
    let folder = tempfile::tempdir().unwrap();
    for (sample, exit) in [("changed-0.3.0", 1), ("changed-0.1.0", 0)] {
        let sample = Path::new(RELEASES).join(sample);
        let (code, said) = run(folder.path(), &format!("rejudge {}/recording --out out", sample.display()));
        assert!(code == exit && said.contains("changed since the recording"), "{said}");
        assert_eq!(verdicts(&folder.path().join("out")), verdicts(&sample));
    }
    let (code, said) = verify_file(format!("{RELEASES}/changed-0.3.0/bundle.zip"), "");
    assert!(code == 0 && said.contains("Its transcripts give the same verdict"), "{said}");
}

#[test]
fn a_recording_keeps_the_verdict_of_a_case_that_is_gone() {
    let (folder, binary) = (tempfile::tempdir().unwrap(), crate::binary());
    let folder = folder.path();
    let broker = |fault| certify(folder, fault, "--case broker/produce/v9/headers-are-kept --record kept").0;
    let adapter = |role: &str, case: &str, more: &str| {
        run(
            folder,
            &format!("certify {role} --case {role}/{case} --out out --record kept -- {binary} fake {role}{more}"),
        )
        .0
    };
    let runs: [(&dyn Fn() -> i32, &str, i32); 4] = [
        (&|| broker(None), "headers-are-kept", 0),
        (&|| broker(Some("headers-dropped")), "headers-are-kept", 1),
        (&|| adapter("client", "produce/v9/session-idempotent", " --fault has-sessions"), "session-idempotent", 0),
        (&|| adapter("codec", "describe-configs-response/v4/null-documentation", ""), "null-documentation", 0),
    ];
    for (record, slug, exit) in runs {
        assert_eq!(record(), exit, "{slug}");
        let file = std::fs::read_dir(folder.join("kept")).unwrap().next().unwrap().unwrap().path();
        std::fs::write(&file, read(&file).replace(slug, "retired")).unwrap();
        let (code, said) = run(folder, "rejudge kept --out again");
        let note = said.lines().find(|line| line.contains("the recorded verdict stands"));
        assert!(code == exit && note.is_some_and(|note| note.ends_with("/retired")), "{said}");
        assert!(verdicts(&folder.join("again")).into_values().eq(verdicts(&folder.join("out")).into_values()));
        std::fs::remove_dir_all(folder.join("kept")).unwrap();
    }
}

#[test]
fn files_of_format_11_have_recorded_outcomes_and_the_result_under_an_invariant() {
    let folder = tempfile::tempdir().unwrap();
    // The sample has a case of its own, which this command does not get.
    let (code, said) = run(folder.path(), &format!("rejudge {RELEASES}/format-11/recording"));
    assert!(code == 1 && said.contains("the recorded verdict stands: broker/api-versions/v0/sample"), "{said}");
    let (code, said) = run(folder.path(), &format!("report render --out out {RELEASES}/format-11/results.jsonl"));
    assert!(
        code == 0 && read(folder.path().join("out/results.jsonl")).contains(r#""underlying":{"invariant""#),
        "{said}"
    );
}
