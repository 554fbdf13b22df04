//! Tests of `vectors attest`. They use real codecs if Java, Maven and Go are installed.

use definitions::bundled;
use indicatif::{MultiProgress, ProgressDrawTarget};
use kafka_conform::catalogue::{Catalogue, Sample, Selection};
use kafka_conform::codecs::{Expected, Vector};
use std::collections::{BTreeMap, BTreeSet};
use std::process::{Command, Output, Stdio};
use std::sync::{LazyLock, Mutex, PoisonError};
use xtask::vectors::attest::{Attestation, Change, Counts, Standing, attest, rewrite};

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
        vectors: vec![xtask::vectors::attest::Attested { case, authors }],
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
