//! Tests that `vectors/derived.txt` decides which derived cases a run includes.

use cases::derive;
use cases::ledger::{Ledger, content, record, split};
use definitions::bundled;
use kafka_conform::catalogue::{Catalogue, Selection, Texts};
use kafka_conform::codecs::{Files, LeftOut, Vector, Vectors, Why};
use std::collections::BTreeSet;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const MESSAGE: &str = "HeartbeatRequest";

fn ledger_file() -> String {
    std::fs::read_to_string(format!("{ROOT}/vectors/derived.txt")).unwrap()
}

/// Loads the derived cases of [`MESSAGE`] after changing its lines in the ledger.
fn loaded(change: impl Fn(&str) -> Option<String>) -> Vectors {
    let file = ledger_file();
    let parts: Vec<&str> = split(&file).collect();
    let section = parts.iter().find(|part| part.starts_with(&format!("{MESSAGE}]"))).expect("it has a section");
    let section: Vec<String> = section.lines().filter_map(change).collect();
    let ledger = Ledger::parse(&[parts[0], &section.join("\n")]).unwrap();
    let text = |name: &str| std::fs::read_to_string(format!("{ROOT}/vectors/{name}")).unwrap();
    let specs = [bundled().message(MESSAGE).unwrap()];
    let files = Files::read(&[]).with_derived(ledger).with_unrecorded(&specs);
    Vectors::load(bundled(), &text("rules.json"), &text("sources.json"), &files)
        .unwrap_or_else(|lints| panic!("{lints:?}"))
}

fn slugs(vectors: &Vectors) -> BTreeSet<(i16, &str)> {
    vectors.cases.iter().map(|case| (case.version.0, case.slug())).collect()
}

fn left_out<'v>(vectors: &'v Vectors, slug: &str) -> Vec<&'v Why> {
    vectors.left_out.iter().filter(|left: &&LeftOut| left.slug == slug).map(|left| &left.why).collect()
}

#[test]
fn a_run_has_what_two_families_confirmed() {
    let whole = loaded(|line| Some(line.to_owned()));
    assert_eq!(whole.left_out, []);
    let text = "group-id-multi-byte";
    let of = |vectors: &Vectors| slugs(vectors).iter().filter(|(_, slug)| *slug == text).count();
    assert_eq!(of(&whole), 2, "at the last plain and the last flexible version");

    // Change one digit of each hash.
    let changed = loaded(|line| {
        let mut words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        if words[0] == text {
            let digit = if words[2].starts_with('0') { "1" } else { "0" };
            words[2].replace_range(..1, digit);
        }
        Some(words.join(" "))
    });
    assert_eq!(of(&changed), 0);
    assert_eq!(left_out(&changed, text), [&Why::Unrecorded, &Why::Orphan, &Why::Unrecorded, &Why::Orphan]);

    // Only Java's codec confirms it: its two versions are one family.
    let alone = loaded(|line| {
        let words: Vec<&str> = line.split(' ').collect();
        Some(if words[0] == text { format!("{} ab", words[..3].join(" ")) } else { line.to_owned() })
    });
    assert_eq!(of(&alone), 0);
    let java = Why::Unconfirmed(vec!["kafka-clients@3.9.2".to_owned(), "kafka-clients@4.4.0".to_owned()]);
    assert_eq!(left_out(&alone, text), [&java, &java]);
    assert_eq!(slugs(&whole).len() - slugs(&alone).len(), 2);
}

#[test]
fn a_message_that_nobody_confirms_takes_what_was_changed_of_it_with_it() {
    let without = loaded(|line| Some(line.to_owned()).filter(|line| !line.starts_with("smallest ")));
    assert!(without.cases.iter().all(|case| case.parent.is_none()), "their parent is left out");
    assert_eq!(left_out(&without, "group-id-claims-past-end"), [&Why::Parent, &Why::Parent]);
}

#[test]
fn ids_stay_whatever_is_derived_anew() {
    let spec = bundled().message(MESSAGE).unwrap();
    let version = spec.valid_versions.iter().last().unwrap();
    let mut cases = derive(bundled(), spec, version, base::api::codec_cases(&spec.name)).unwrap();
    let mut section = Default::default();
    record(&mut section, version.0, &cases, |_| false);
    let first = section.clone();
    // The same cases under other names, one of them changed.
    cases.iter_mut().for_each(|case| case.slug = "smallest".to_owned());
    let gone = content(&cases[0]);
    cases[0].bytes.as_mut().unwrap().push(0);
    record(&mut section, version.0, &cases, |_| false);
    for (id, entry) in &first {
        let kept = (entry.content.as_ref() != Some(&gone)).then(|| entry.clone());
        assert_eq!(section[id].content, kept.and_then(|entry| entry.content), "{id:?}");
    }
    let new: Vec<_> = section.keys().filter(|id| !first.contains_key(*id)).collect();
    assert_eq!(new, [&(format!("smallest-v{version}"), version.0)]);
}

#[test]
#[ignore = "loads every case, which takes a debug build long"]
fn the_ledger_is_fresh_and_every_case_in_it_lints() {
    let file = ledger_file();
    let ledger = Ledger::parse(&split(&file).collect::<Vec<_>>()).unwrap();
    assert_eq!(ledger.to_text(), file, "it is written as the command writes it");
    let cases = Texts::bundled().lint().unwrap_or_else(|lints| panic!("{}", lints.join("\n")));
    let stale: Vec<&LeftOut> =
        cases.vectors.left_out.iter().filter(|left| matches!(left.why, Why::Unrecorded | Why::Orphan)).collect();
    assert!(stale.is_empty(), "{stale:?}");
    // No case is in two ledgers.
    let derived = |case: &&Vector| case.derived;
    let twice = cases.vectors.cases.iter().filter(derived).filter(|case| {
        let (message, slug) = case.place();
        base::case::ledger::entry(&format!("codec/{message}/{slug}")).is_some()
            && cases.vectors.cases.iter().any(|other| !other.derived && other.id == case.id)
    });
    assert_eq!(twice.map(|case| &case.id).collect::<Vec<_>>(), [""; 0]);
    let apis: BTreeSet<&str> = cases.vectors.cases.iter().map(|case| case.spec.api_name()).collect();
    assert!(bundled().messages().all(|spec| apis.contains(spec.api_name())), "every API has cases");
}

#[test]
fn a_run_has_the_other_apis_when_it_is_asked_for_them() {
    let of = |cases: &Catalogue| cases.vectors.cases.iter().filter(|case| &*case.spec.name == MESSAGE).count();
    assert_eq!(of(Catalogue::shared()), 0);
    assert!(of(&Catalogue::select(&Selection::like(["codec/heartbeat-request/v4/smallest"])).unwrap()) > 0);
}
