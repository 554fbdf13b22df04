//! A case about its fault catches a faulty peer, and a correct peer passes. `.ci/run` covers every codec and broker.

use crate::binary;
use base::rows::Class;
use kafka_conform::catalogue::{Catalogue, Selection};
use kafka_conform::tester::fake_client;
use kafka_conform::tester::fake_codec::{Due, FAULTS, Fault, Switch};
use xtask::faults::client;
use xtask::faults::codec::{Found, check};

fn fault(switch: Switch) -> Fault {
    *FAULTS.iter().find(|fault| fault.switch == Some(switch)).expect("every switch has a fault")
}

fn found(fault: Fault, cases: &Catalogue) -> Found {
    let mut found = check(&[fault], cases, &binary()).unwrap_or_else(|error| panic!("{error:#}"));
    found.remove(0)
}

/// Only the cases that expose the faults below, because each fault runs against every given case.
fn few() -> Catalogue {
    let patterns = ["codec/describe-configs-request/*", "codec/request-header/*"].map(str::to_owned);
    Catalogue::select(&Selection::like(&patterns)).unwrap_or_else(|lints| panic!("{}", lints.join("\n")))
}

#[test]
fn a_fault_that_is_not_there_is_not_caught() {
    let few = few();
    // One that is judged in this process, one that needs its own, and one that the probe finds.
    for switch in [Switch::NullTextEmpty, Switch::NullArrayCrashes, Switch::Echo] {
        let mut neutral = fault(switch);
        assert!(found(neutral, &few).is_caught(), "{switch:?}");
        neutral.switch = None;
        assert_eq!(found(neutral, &few), Found::Nothing(None), "{switch:?}");
    }
}

#[test]
fn it_is_not_enough_that_some_case_fails() {
    let few = few();
    for (rule, glob, class) in [
        ("well-formed", "*", Class::TooLenient),
        ("truncated", "*", Class::WrongValue),
        ("well-formed", "codec/request-header/*", Class::WrongValue),
        ("no-such-rule", "*", Class::WrongValue),
    ] {
        let mut fault = fault(Switch::SeveralKeysLost);
        fault.due = Due::Case { rule, cases: glob, class };
        let found = found(fault, &few);
        assert!(matches!(&found, Found::Nothing(Some(other)) if other.contains("describe-configs-request")), "{found}");
    }
}

#[test]
fn each_faulty_client_is_caught_and_a_right_one_passes_all() {
    let cases = Catalogue::select(&Selection::like(["client/**"])).unwrap();
    let checked = client::check(&cases).unwrap();
    let missed = fake_client::FAULTS.iter().zip(&checked.found).filter(|(_, found)| found.is_err());
    assert_eq!(missed.map(|(fault, found)| (fault.name, found.clone())).collect::<Vec<_>>(), []);
    assert_eq!(checked.control, Vec::<String>::new());
    assert!(fake_client::FAULTS.len() >= 30);
}
