//! `diff-brokers --sequences` as a user runs it, on in-memory brokers.

use kafka_conform::tester::fake_broker::{self, FAULTS};

use crate::promises::suite;

fn broker(fault: Option<&str>) -> String {
    let fault = fault.map(|name| FAULTS.iter().find(|fault| fault.name == name).unwrap());
    fake_broker::start(0, fault).unwrap().0.to_string()
}

#[test]
fn a_difference_becomes_a_case_that_tells_the_brokers_apart() {
    let (folder, correct, faulty) = (tempfile::tempdir().unwrap(), broker(None), broker(Some("headers-dropped")));
    let (code, printed, _) =
        suite(folder.path(), &["diff-brokers", &correct, &faulty, "--sequences", "30", "--allow-writes"]);
    assert_eq!(code, Some(1), "{printed}");
    let shrunk = |line: &str| {
        line.contains("in the sequence ")
            && line.matches("Produce v").count() == 1
            && line.matches("Fetch").count() == 1
    };
    assert!(printed.lines().any(shrunk), "{printed}");
    let command = printed.split_once("To run them: kafka-conform ").unwrap().1.lines().next().unwrap();
    for (address, due) in [(&correct, 0), (&faulty, 1)] {
        let arguments = shell_words::split(&command.replace("HOST:PORT", address)).unwrap();
        let (code, printed, said) = suite(folder.path(), &Vec::from_iter(arguments.iter().map(String::as_str)));
        assert_eq!(code, Some(due), "{printed}{said}");
    }
}

#[test]
fn equal_brokers_have_no_difference() {
    let folder = tempfile::tempdir().unwrap();
    let arguments = ["diff-brokers", &broker(None), &broker(None), "--sequences", "40", "--allow-writes"];
    let (code, printed, said) = suite(folder.path(), &arguments);
    assert!(
        code == Some(0) && printed.contains("\n0 differences in the responses to") && !said.contains("cannot"),
        "{printed}{said}"
    );
    assert!(!folder.path().join("conform-cases").exists());
}

#[test]
fn sequences_need_the_consent_to_write() {
    let folder = tempfile::tempdir().unwrap();
    let (code, _, said) = suite(folder.path(), &["diff-brokers", &broker(None), &broker(None), "--sequences", "1"]);
    assert!(code == Some(2) && said.contains("--allow-writes"), "{said}");
}

/// A view shows a name as the variable that holds it, so two variables with one name would look like a difference.
#[test]
fn the_other_group_and_the_other_transaction_have_different_names() {
    let folder = tempfile::tempdir().unwrap();
    let case = serde_json::json!({ "api": "FindCoordinator", "cases": [{
        "id": "own-names", "versions": "4", "level": "observed", "consent": "writes", "cite": ["FindCoordinatorResponse"],
        "requires": "The two variables hold different names.", "given": { "group": true, "transaction": true },
        "steps": [{
            "send": { "CoordinatorKeys": ["$other_group"] }, "expect": { "Coordinators[0].Key": { "not": "$other_transaction" } },
        }],
    }] });
    std::fs::create_dir(folder.path().join("broker")).unwrap();
    std::fs::write(folder.path().join("broker/own.json"), case.to_string()).unwrap();
    let options = ["--vectors", ".", "--case", "broker/*/*/own-names", "--level", "observed", "--allow-writes"];
    let (code, printed, said) = suite(folder.path(), &[&["certify", "broker", &broker(None)][..], &options].concat());
    assert_eq!(code, Some(0), "{printed}{said}");
}
