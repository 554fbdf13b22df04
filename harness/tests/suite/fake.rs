//! The lists of faulty peers. The tests of xtask check that the cases catch them.

use crate::binary;
use base::case::cite;
use definitions::bundled;
use kafka_conform::catalogue::Catalogue;
use kafka_conform::tester::fake_broker;
use kafka_conform::tester::fake_codec::{FAULTS, Fault};
use std::collections::BTreeSet;
use std::process::Command;

#[test]
fn there_are_many_faults_and_half_of_them_were_seen_in_public() {
    let reported: Vec<&Fault> = FAULTS.iter().filter(|fault| !fault.reports.is_empty()).collect();
    assert!(FAULTS.len() >= 45 && reported.len() >= 22, "{} faults, {} reported", FAULTS.len(), reported.len());
    for report in reported.iter().flat_map(|fault| fault.reports) {
        assert_eq!(cite::check(bundled(), report, &|_| cite::About::Nothing), Ok(cite::Authority::Report), "{report}");
    }
    let names: BTreeSet<String> = FAULTS.iter().map(Fault::name).collect();
    assert_eq!(names.len(), FAULTS.len());
    assert!(!names.contains(&Fault::CONTROL.name()));
}

#[test]
fn faulty_brokers_cite_reports() {
    assert!(fake_broker::FAULTS.len() >= 40);
    for report in fake_broker::FAULTS.iter().flat_map(|fault| fault.reports) {
        assert!(cite::check(bundled(), report, &|_| cite::About::Nothing).is_ok(), "{report}");
    }
}

#[test]
fn the_report_of_each_fault_is_cited_by_a_case() {
    let cited: BTreeSet<&str> =
        Catalogue::shared().vectors.cases.iter().flat_map(|case| &case.info.cite).map(String::as_str).collect();
    let reports: BTreeSet<&str> = FAULTS.iter().flat_map(|fault| fault.reports).copied().collect();
    assert_eq!(reports.difference(&cited).collect::<Vec<_>>(), Vec::<&&str>::new());
}

#[test]
fn an_unknown_fault_is_a_mistake_and_the_nearest_are_named() {
    let output = Command::new(binary()).args(["fake", "codec", "--fault", "lier"]).output().expect("the binary runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && said.contains("liar"), "{output:?}");
}

#[test]
fn the_list_has_a_line_for_each_fault() {
    let output = Command::new(binary()).args(["fake", "codec", "--list"]).output().expect("the binary runs");
    let said = String::from_utf8_lossy(&output.stdout);
    assert_eq!(said.lines().count(), FAULTS.len());
    let line = said.lines().find(|line| line.starts_with("varint-unbounded ")).unwrap_or_default();
    assert!(line.ends_with("(tulios/kafkajs#1793)"), "{line}");
}
