//! The loop of somebody who builds a broker: `--start`, `--fail-fast` and the findings in JSON.

use std::net::TcpStream;
use std::process::Output;

use serde_json::Value as Json;

use crate::binary;
use crate::commands::{run, stderr};

/// Judges the broker of a command, in which `SUITE` is this program. Also returns the lines of JSON.
fn certified(start: &str, more: &[&str]) -> (Output, Vec<Json>) {
    let (out, start) = (tempfile::tempdir().unwrap(), start.replace("SUITE", &format!("'{}'", binary())));
    let usual = ["certify", "broker", "--start", &start, "--format", "json", "--out", out.path().to_str().unwrap()];
    let output = run(&[&usual[..], more].concat());
    let lines = serde_json::Deserializer::from_slice(&output.stdout).into_iter().map(Result::unwrap).collect();
    (output, lines)
}

#[test]
fn a_run_ends_at_its_first_finding_and_leaves_no_process() {
    let folder = tempfile::tempdir().unwrap();
    let port = folder.path().join("port");
    let start = format!(
        "echo {{port}} > '{}'; SUITE fake broker --listen {{port}} --fault old-epoch-taken & wait",
        port.display()
    );
    let (output, lines) = certified(&start, &["--allow-writes", "--fail-fast", "--profile", "core"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let [finding, summary] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!((&finding["type"], &finding["rule"]), (&"finding".into(), &"B35".into()));
    assert!(finding["rule_text"].as_str().unwrap().contains("INVALID_PRODUCER_EPOCH"));
    assert!(finding["repeat"].as_str().unwrap().contains("--start"));
    assert_eq!(finding["field"]["got"], 0);
    let sent = Vec::from_iter(finding["story"].as_array().unwrap().iter().map(|line| line["what"].as_str().unwrap()));
    assert!(sent[sent.len() - 2].contains("epoch 1") && sent[sent.len() - 1].contains("epoch 0"), "{sent:?}");
    assert_eq!(summary["peers"][0]["findings"][0]["title"], finding["title"]);
    assert!(stderr(&output).contains("✗ producers"), "{}", stderr(&output));
    let port: u16 = std::fs::read_to_string(port).unwrap().trim().parse().unwrap();
    assert!(TcpStream::connect(("127.0.0.1", port)).is_err());
}

#[test]
fn a_missing_api_is_a_finding_that_names_its_clients() {
    let start = "SUITE broker --listen {port} --cap InitProducerId=none";
    let (output, lines) = certified(start, &["--allow-writes", "--fail-fast", "--profile", "core"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    assert_eq!(lines[0]["title"], "The broker lacks InitProducerId (chapter 4 of the specification)");
    let harm = lines[0]["harm"].as_str().unwrap();
    assert!(harm.contains("Java client") && harm.contains("librdkafka"), "{harm}");
}

#[test]
fn a_broker_that_cannot_start_on_its_own_data_fails_with_its_log_and_the_run_goes_on() {
    let start = "mkdir {dir}/lock 2> /dev/null || { echo 'the lock is stale'; exit 3; }; exec SUITE fake broker --listen {port}";
    let (output, lines) = certified(start, &["--allow-writes", "--case", "broker/fetch/*/restart-log-*"]);
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));
    let finding = &lines.last().unwrap()["peers"][0]["findings"][0];
    assert_eq!(finding["checks"], 2, "{finding}");
    assert!(finding["log"].to_string().contains("the lock is stale"), "{finding}");
}

#[test]
fn a_started_broker_still_needs_consent_for_writes() {
    let (_, lines) = certified(
        "SUITE fake broker --listen {port} --fault old-epoch-taken",
        &["--case", "broker/produce/v13/old-producer-epoch"],
    );
    assert!(lines.iter().all(|line| line["type"] != "finding"), "{lines:?}");
    assert_ne!(lines.last().unwrap()["result"]["state"], "passed");
}
