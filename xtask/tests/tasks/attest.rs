//! Tests of `vectors export` and `vectors attest`. They use real codecs if Java, Maven and Go are installed.

use base::peer::{Adapter, PeerVersion, manifests};
use definitions::bundled;
use indicatif::{MultiProgress, ProgressDrawTarget};
use kafka_conform::catalogue::{Catalogue, Sample, Selection};
use kafka_conform::codecs::attest::{Attestation, Change, Counts, Standing, attest, rewrite};
use kafka_conform::codecs::{Expected, Vector};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Output, Stdio};
use std::sync::{LazyLock, Mutex, PoisonError};

/// A subset, because loading all cases takes ten seconds in a debug build.
const SOME: &str = "codec/describe-configs-re*/**";
static CASES: LazyLock<Catalogue> =
    LazyLock::new(|| Catalogue::select(&Selection::like([SOME])).expect("the bundled cases lint"));

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(crate::binary());
    command.args(arguments).stdin(Stdio::null());
    command
}

fn run(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the binary runs")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).expect("it prints text")
}

/// Only one test at a time may build and run codecs.
static BUILDING: Mutex<()> = Mutex::new(());

fn hidden() -> MultiProgress {
    MultiProgress::with_draw_target(ProgressDrawTarget::hidden())
}

#[test]
fn export_has_a_line_for_every_vector_in_the_order_of_their_ids() {
    let output = run(&["vectors", "export", "--case", SOME]);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let lines: Vec<Json> = text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let ids: Vec<&str> = lines.iter().map(|line| line["id"].as_str().unwrap()).collect();
    assert!(ids.is_sorted());
    assert_eq!(ids, CASES.vectors.cases.iter().map(|case| case.id.as_str()).collect::<Vec<_>>());
    let known: BTreeSet<&str> = ids.iter().copied().collect();
    for (line, case) in lines.iter().zip(&CASES.vectors.cases) {
        let keys: Vec<&String> = line.as_object().unwrap().keys().collect();
        let want = [
            "id", "message", "api_key", "version", "part", "rule", "result", "level", "outcomes", "requires", "cite",
            "bytes", "value", "values", "source", "parent", "mutation", "derived",
        ];
        assert_eq!(keys, want, "{line}");
        assert_eq!(line["bytes"], case.bytes.as_deref().map_or(Json::Null, |bytes| codec::hex(bytes).into()));
        assert_eq!(line["value"], case.value().unwrap_or_default());
        assert!(line["parent"].as_str().is_none_or(|parent| known.contains(parent)), "{line}");
    }
    let null = lines.iter().find(|line| line["id"] == "codec/describe-configs-response/v4/null-documentation");
    let null = null.expect("a published case");
    assert_eq!((&null["result"], &null["version"], &null["api_key"]), (&json!("valid"), &json!(4), &json!(32)));
}

#[test]
fn export_goes_to_a_file_or_says_that_it_cannot_and_does_not_mind_a_reader_that_stops() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("vectors.jsonl");
    let output = run(&["vectors", "export", "--case", SOME, "--out", file.to_str().unwrap()]);
    assert_eq!((output.status.code(), output.stdout.len()), (Some(0), 0));
    assert_eq!(std::fs::read_to_string(&file).unwrap().lines().count(), CASES.vectors.cases.len());
    let output = run(&[
        "vectors",
        "export",
        "--case",
        SOME,
        "--out",
        folder.path().join("none/vectors.jsonl").to_str().unwrap(),
    ]);
    assert_eq!(output.status.code(), Some(3));
    assert!(text(&output.stderr).contains("cannot be written"), "{output:?}");
    let mut child =
        command(&["vectors", "export", "--case", SOME]).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), text(&output.stderr)), (Some(0), ""));
}

#[test]
fn attest_without_tools_says_what_to_install() {
    let empty = tempfile::tempdir().unwrap();
    let arguments = ["vectors", "attest", "--check", "--case", "codec/describe-configs-response/v4/null-documentation"];
    let output = command(&arguments).env("PATH", empty.path()).output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{output:?}");
    let said = text(&output.stdout);
    assert!(said.contains("go is missing: install Go") && said.contains("java is missing: install Java"), "{said}");
    assert_eq!(said.lines().last(), Some("1 valid, 0 by >= 2 families, 0 disagree, 1 not re-run"));
}

#[test]
fn attest_selects_valid_cases_by_name_and_glob() {
    for (case, code) in [
        ("codec/nothing/v0/such", 2),
        ("codec/nothing-such/*", 4),
        ("codec/describe-configs-request/*truncated*", 4),
        ("broker/*", 4),
    ] {
        let output = run(&["vectors", "attest", "--check", "--case", case]);
        assert_eq!(output.status.code(), Some(code), "{case}: {output:?}");
    }
}

#[test]
#[ignore = "needs Java, Maven and Go"]
fn real_authors_confirm_bodies_frames_headers_and_tags() {
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    let cases = ["codec/request-header/*", "codec/describe-configs-re*/v4/*", "codec/create-topics-response/v5/*"];
    let output = run(&[&["vectors", "attest", "--check"][..], &cases.map(|case| ["--case", case]).concat()].concat());
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let last = text(&output.stdout).lines().last().unwrap();
    let valid: usize = last.split(' ').next().unwrap().parse().unwrap();
    assert!(valid > 20, "{last}");
    assert_eq!(last, format!("{valid} valid, {valid} by >= 2 families, 0 disagree, 0 not re-run"));
}

#[test]
#[ignore = "needs Go"]
fn a_shim_finds_every_message_that_its_library_has() {
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    let manifest = manifests(&[]).unwrap().into_iter().find(|manifest| manifest.name == "kmsg").unwrap();
    let kmsg = PeerVersion { version: manifest.versions[0].clone(), manifest };
    kmsg.build_if_changed().unwrap();
    let adapter = Adapter::start(kmsg.launch().unwrap()).unwrap();
    let supports = &adapter.handshake().supports;
    let lacks: Vec<&str> =
        bundled().messages().map(|spec| &*spec.name).filter(|name| !supports.contains_key(*name)).collect();
    // kmsg has every API, and writes headers of requests only.
    assert_eq!(lacks, ["ResponseHeader"]);
}

#[test]
#[ignore = "builds an adapter"]
fn no_shim_checks_the_size_of_a_frame_for_its_library() {
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    let case = "codec/describe-configs-request/v4/frame-size-past-end";
    let out = tempfile::tempdir().unwrap();
    let output = run(&["certify", "codec", "kafka-protocol", "--case", case, "--out", out.path().to_str().unwrap()]);
    let rows = std::fs::read_to_string(out.path().join("results.jsonl")).unwrap_or_else(|_| panic!("{output:?}"));
    let mut rows = rows.lines().map(|line| serde_json::from_str::<Json>(line).unwrap());
    let outcome = rows.find(|row| row["type"] == "outcome").unwrap();
    assert_eq!(outcome["verdict"], "unsupported", "{outcome}");
}

#[test]
#[ignore = "needs Java, Maven and Go"]
fn an_author_of_other_bytes_or_another_value_is_found_out() {
    let _building = BUILDING.lock().unwrap_or_else(PoisonError::into_inner);
    let mut vectors = Catalogue::select(&Selection::of(Sample::Small)).unwrap().vectors;
    let id = "codec/describe-configs-response/v4/null-documentation";
    let case = vectors.cases.iter_mut().find(|case| case.id == id).unwrap();
    // The throttle time comes first: bytes and value no longer agree.
    case.bytes.as_mut().unwrap()[3] ^= 1;
    let selected = BTreeSet::from([id.to_owned()]);
    let found = attest(bundled(), &vectors, &selected, false, &hidden()).unwrap();
    assert_eq!(found.counts(), Counts { valid: 1, two_families: 0, disagree: 1, not_rerun: 0 });
    let problems = found.problems();
    assert!(problems.iter().any(|line| line.contains("wrong value at ThrottleTimeMs")), "{problems:?}");
}

/// An attestation of one case, with the given standing for each author.
fn attested(id: &str, standings: &[(&str, Standing)]) -> Attestation<'static> {
    let case = CASES.vectors.cases.iter().find(|case| case.id == id).expect("a case");
    let authors: BTreeMap<String, Standing> =
        standings.iter().map(|(author, standing)| ((*author).to_owned(), standing.clone())).collect();
    Attestation {
        vectors: vec![kafka_conform::codecs::attest::Attested { case, authors }],
        not_run: BTreeMap::new(),
        sources: &CASES.vectors.sources,
    }
}

/// Returns a valid case with exactly these authors.
fn case_of(authors: &[&str]) -> &'static str {
    let mut found = CASES.vectors.cases.iter().filter(|case| case.rule.result == Expected::Valid);
    &found.find(|case| case.source == authors).expect("a case of these authors").id
}

#[test]
fn counts_are_honest_about_families_and_about_who_was_not_asked() {
    let (java, go) = ("kafka-clients@3.9.2", "kmsg@1.15.1");
    let id = case_of(&[java, go]);
    let not_run = || Standing::NotRun("go is not there".to_owned());
    let check = |java_stands: Standing, go_stands: Standing, two_families, disagree, not_rerun| {
        let found = attested(id, &[(java, java_stands), (go, go_stands)]);
        assert_eq!(found.counts(), Counts { valid: 1, two_families, disagree, not_rerun });
        assert_eq!(found.problems().is_empty(), two_families == 1 && disagree + not_rerun == 0);
    };
    let other = || Standing::Disagrees("encode: other bytes".to_owned());
    check(Standing::Confirmed(None), Standing::Confirmed(None), 1, 0, 0);
    check(Standing::Confirmed(None), Standing::Recorded, 1, 0, 0);
    check(Standing::Confirmed(None), not_run(), 0, 0, 1);
    check(not_run(), not_run(), 0, 0, 1);
    check(Standing::Recorded, Standing::Recorded, 1, 0, 1);
    check(Standing::Confirmed(None), other(), 0, 1, 0);
}

#[test]
fn changes_add_who_confirms_and_take_out_who_disagrees_where_two_families_are_left() {
    let (java, newer, go) = ("kafka-clients@3.9.2", "kafka-clients@4.4.0", "kmsg@1.15.1");
    let single = |case: &&Vector| {
        let slug = case.id.rsplit('/').next();
        let same = |other: &&Vector| other.spec.name == case.spec.name && other.id.rsplit('/').next() == slug;
        !case.derived && case.source == [java, newer, go] && CASES.vectors.cases.iter().filter(same).count() == 1
    };
    let case = CASES.vectors.cases.iter().find(single).expect("a case of one version");
    let other = || Standing::Disagrees("decode: another value".to_owned());
    let confirmed = || Standing::Confirmed(None);
    let found = attested(&case.id, &[(java, other()), (newer, confirmed()), (go, confirmed())]);
    let [change] = &found.changes(&CASES.vectors)[..] else { panic!("one change") };
    assert_eq!((change.source(), change.sound), (vec![newer.to_owned(), go.to_owned()], true));
    let found = attested(&case.id, &[(java, confirmed()), (newer, confirmed()), (go, other())]);
    assert!(!found.changes(&CASES.vectors)[0].sound);
    let extra = "kafka-clients@9.9.9";
    let found =
        attested(&case.id, &[(java, confirmed()), (newer, confirmed()), (go, confirmed()), (extra, confirmed())]);
    assert_eq!(found.changes(&CASES.vectors)[0].add, [extra]);
}

#[test]
fn rewriting_changes_the_source_and_not_a_character_more() {
    let text = r#"{
  "message": "M",
  "cases": [
    {
      "id": "one",
      "value": {"id": "two", "source": ["a@1"]},
      "source": ["a@1", "c@1"]
    },
    {
      "id": "two",
      "source": ["a@1", "c@1"],
      "mutation":   "spaces stay"
    }
  ]
}
"#;
    let change = |case: &str, was: &[&str]| Change {
        file: "m.json".to_owned(),
        case: case.to_owned(),
        was: was.iter().map(|&author| author.to_owned()).collect(),
        add: vec!["b@1".to_owned()],
        remove: vec!["c@1".to_owned()],
        sound: true,
    };
    let new = rewrite(text, &[change("two", &["a@1", "c@1"])]).unwrap();
    assert_eq!(new, text.replace(r#"["a@1", "c@1"],"#, r#"["a@1", "b@1"],"#));
    assert!(rewrite(text, &[change("two", &["a@1"])]).is_err(), "the file changed meanwhile");
    assert!(rewrite(text, &[change("three", &["a@1", "c@1"])]).is_err());
    let folded = text.replace(r#"["a@1", "c@1"],"#, "[\n        \"a@1\", \"c@1\"\n      ],");
    assert!(rewrite(&folded, &[change("two", &["a@1", "c@1"])]).is_err(), "written otherwise");
}
