//! Runs that end at an event of their history, so that the speed of the machine does not matter.

use serde_json::{Value as Json, json};

use super::*;
use base::peer::control::Control;
use base::rows::{Results, Role, Verdict};
use brokers::stress::event::Part;

/// Runs one part of the work until the history has `event`.
fn run_until(event: &str, reply: Json, part: Part, patience: u64, faults: &BTreeSet<Fault>) -> Results {
    let script = json!({ "replies": [reply] });
    let server = Server::model(&serde_json::from_value(script).unwrap(), 0, None).unwrap();
    let entry = Entry::at(vec![server.address()], Security::default()).unwrap();
    let settings = Settings { parts: [part].into(), ..Settings::new("conform-test", 1, 300, Duration::from_secs(60)) };
    let mut workload = Workload::prepare(settings, &mut entry.driver()).unwrap();
    workload.settings.patience = Duration::from_secs(patience);
    let folder = tempfile::tempdir().unwrap();
    let (path, peer) = (folder.path().join(FILE), Peer::that_ran("some@1".to_owned(), Role::Broker));
    let log = Log::create(&path, &workload.head(Run::default(), peer, Vec::new())).unwrap();
    let target = Target { control: Some(std::sync::Arc::new(Harmless)), ..Target::new(vec![server.address()], "some") };
    let nodes = Nodes::new(&target, &entry, folder.path()).unwrap();
    let deadline = Instant::now() + Duration::from_secs(600);
    workload.run(&log, &|| entry.driver(), &|| entry.driver(), |stage| {
        let has_happened =
            || !stage.acknowledged().contains(&0) && std::fs::read_to_string(&path).unwrap().contains(event);
        std::thread::scope(|scope| {
            scope.spawn(|| nodes.strike(stage, faults));
            while !has_happened() && Instant::now() < deadline {
                pause(Duration::from_millis(50));
            }
            stage.end();
        });
    });
    log.close().unwrap();
    brokers::stress::judge(&path).unwrap().results
}

/// Returns why a run is incomplete in which each response of an API has this value.
fn why_incomplete(api: &str, value: Json, part: Part, patience: u64, event: &str) -> String {
    let reply = json!({ "api": api, "value": value, "unasked": true });
    let results = run_until(event, reply, part, patience, &BTreeSet::new());
    assert_eq!(results.outcomes.iter().find(|outcome| outcome.verdict == Verdict::Fail), None);
    results.peers[0].why.clone().unwrap_or_default()
}

#[test]
fn a_quota_that_holds_back_each_fetch_makes_the_run_incomplete() {
    let why = why_incomplete("Fetch", json!({ "ThrottleTimeMs": 1 }), Part::Produce, 2, "\"throttled\"");
    assert!(why.contains("a quota throttled the suite"), "{why}");
}

#[test]
fn work_that_never_succeeds_is_named_with_its_error() {
    let why = why_incomplete("EndTxn", json!({ "ErrorCode": -1 }), Part::Transactions, 60, "EndTxn: error -1");
    assert!(why.contains("no transaction committed") && why.contains("EndTxn: error -1"), "{why}");
}

/// It leaves the broker alone.
#[derive(Debug)]
struct Harmless;

impl Control for Harmless {
    fn can(&self, _: Outage) -> bool {
        true
    }

    fn cause(&self, _: Outage, _: &NodeAddress) -> anyhow::Result<()> {
        Ok(())
    }

    fn heal(&self, _: Outage, _: &NodeAddress) -> anyhow::Result<()> {
        Ok(())
    }
}

#[test]
fn a_kill_and_an_empty_fetch_below_the_high_watermark_are_no_loss() {
    let empty = json!({ "Responses": [{ "Partitions": [{ "HighWatermark": 1_000_000 }] }] });
    let reply = json!({ "api": "Fetch", "times": 2, "value": empty, "unasked": true });
    let outcomes = run_until("\"healed\"", reply, Part::Produce, 60, &[Fault::Kill].into()).outcomes;
    assert_eq!(outcomes.iter().find(|outcome| outcome.verdict == Verdict::Fail), None);
    for slug in ["/lost-write", "/unseen-write", "/forgotten-producer"] {
        let outcome = outcomes.iter().find(|outcome| outcome.case.ends_with(slug)).unwrap();
        assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
    }
}
