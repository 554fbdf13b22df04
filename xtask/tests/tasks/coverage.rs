//! Tests of `coverage`.

use kafka_conform::catalogue::Catalogue;

#[test]
fn every_layout_that_is_wrong_in_one_thing_is_caught_by_a_case() {
    let covered = xtask::coverage::mutants::measure(definitions::bundled(), &Catalogue::shared().vectors).unwrap();
    assert!(covered.len() > 2000, "{}", covered.len());
    let untested: Vec<_> = covered.iter().filter(|mutant| mutant.caught_by.is_none()).collect();
    assert!(untested.is_empty(), "{untested:?}");
}

#[test]
fn a_message_without_cases_selects_nothing() {
    let (code, _, said) = crate::task(&std::env::temp_dir(), &["coverage", "EnvelopeRequest"]);
    assert!(code == Some(4) && said.contains("EnvelopeRequest has no codec cases yet"), "{said}");
}
