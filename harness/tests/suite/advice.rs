//! `vectors/advice.toml` and the cases fit each other.

use base::rows::CheckId;
use kafka_conform::catalogue::Catalogue;
use report::findings::advice;
use std::collections::BTreeSet;

#[test]
fn each_case_has_advice_and_each_glob_has_a_case() {
    let ids = Catalogue::shared()
        .brokers
        .iter()
        .filter_map(|case| Some(case.head.origin.listed(&case.head.id(case.head.versions.lowest()?))?.to_string()));
    let ids = ids.chain(brokers::stress::broker_ids());
    let find = |id: &str| advice::find(CheckId::parse(id)?);
    let (advised, others): (Vec<_>, Vec<_>) = ids.partition(|id| find(id).is_some());
    assert!(others.is_empty(), "add these cases to vectors/advice.toml: {others:#?}");
    let used: BTreeSet<&str> = advised.iter().filter_map(|id| Some(find(id)?.0)).collect();
    let unused: Vec<&str> = advice::globs().map(|(glob, _)| glob).filter(|glob| !used.contains(glob)).collect();
    assert!(unused.is_empty(), "no case reaches these globs of vectors/advice.toml: {unused:#?}");
}
