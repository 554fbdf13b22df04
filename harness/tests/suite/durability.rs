//! The check that acknowledged records outlast a restart.

use brokers::run::{Target, durability};
use kafka_conform::tester::fake_broker;
use serde_json::json;

#[test]
fn an_empty_fetch_below_the_high_watermark_is_no_loss() {
    let empty = json!({ "Responses": [{ "Partitions": [{ "HighWatermark": 1_000_000 }] }] });
    let script = json!({ "replies": [{ "api": "Fetch", "times": 2, "value": empty, "unasked": true }] });
    let (address, _) = fake_broker::play(0, None, serde_json::from_value(script).unwrap()).unwrap();
    let kept = durability(&Target::new(vec![address], "fake"), "kept", 1, 1, &mut || Ok(())).unwrap();
    assert!(kept.faults.is_empty() && kept.acknowledged > 0, "{kept:?}");
}

#[test]
fn a_broker_that_changes_records_is_found_out() {
    let with_a_fake = |fault: Option<&str>| {
        let fault = fault.map(|name| fake_broker::FAULTS.iter().find(|fault| fault.name == name).unwrap());
        let (address, _) = fake_broker::start(0, fault).unwrap();
        durability(&Target::new(vec![address], "fake"), "kept", 2, 1, &mut || Ok(())).unwrap()
    };
    let kept = with_a_fake(None);
    assert!(kept.faults.is_empty() && kept.acknowledged > 0, "{kept:?}");
    let changed = with_a_fake(Some("headers-dropped"));
    assert!(changed.faults.iter().any(|fault| fault.starts_with("corruption: ")), "{changed:?}");
}
