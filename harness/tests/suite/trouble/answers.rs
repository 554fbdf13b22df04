//! No wrong answer is forgotten because a later one is right.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use base::case::expect::Expect;
use base::parallel::in_parts;
use base::rows::{Level, Outcome, Verdict};
use brokers::run::{LiveBroker, Settings, Target, new_run_id};
use brokers::{Case, Consent};
use codec::{ApiVersion, VersionRange};
use kafka_conform::catalogue::Catalogue;
use kafka_conform::tester::fake_broker;
use messages::owned::{FetchResponse, Message as _};
use records::{Budget, OwnedBatch};

use super::editor::{self, Response};

const FATAL: [u8; 2] = (-1_i16).to_be_bytes();

fn connect(address: SocketAddr) -> LiveBroker<'static> {
    let settings = Settings { seed: 1, consents: [Consent::Describe, Consent::Writes].into(), level: Level::Must };
    let target = Target { run_id: Some(new_run_id()), ..Target::new(vec![address], "broker@1") };
    LiveBroker::connect(target, definitions::bundled(), settings).unwrap()
}

/// Finds a case by its API and its last part, as in `fetch/unknown-topic`.
fn case(name: &str) -> &'static Case {
    let (api, slug) = name.split_once('/').unwrap();
    Catalogue::shared()
        .brokers
        .iter()
        .find(|case| case.head.slug == slug && cases::kebab(&case.head.api) == api)
        .expect(name)
}

/// Runs a check while `edit` changes responses of an API, until it has done that so many times.
fn judge(
    (name, version): (&str, i16),
    api: &'static str,
    mut times: usize,
    edit: impl Fn(&mut Response) -> bool + Send + 'static,
) -> Outcome {
    let address = editor::start(fake_broker::start(0, None).unwrap().0, move |response| {
        if response.api == api && times > 0 && edit(response) {
            times -= 1;
        }
    });
    connect(address).run_case(case(name), ApiVersion(version))
}

/// The step that is to get a fatal error.
#[derive(Default)]
struct Aim {
    /// Its place among the steps that get a response.
    step: Option<usize>,
    /// The correlation ids of those steps so far. A repeated step keeps its id.
    ids: Vec<i32>,
}

/// One attempt is enough here: the tests below show that no later attempt turns a fault into a plain pass.
#[test]
fn a_fatal_error_in_any_step_of_core_is_never_a_plain_pass() {
    const EXCEPTIONS: [(&str, &str); 5] = [
        (
            "metadata/auto-creation-is-declined 1",
            "The step judges the topic's error, and that of the response is only listed.",
        ),
        (
            "fetch/turns-of-{2-*-in-a-session 13,3-*-in-a-session 21}",
            "The step ends the session, and its code is only listed.",
        ),
        ("produce/partitions-have-their-own-logs 6", "The step judges only offsets, and a later one reads the record."),
        ("*/harmless-request* 1", "The request names nothing that exists, and the case judges only the format."),
        ("list-offsets/end-in-version-0 1", "The in-memory broker lacks this version."),
    ];
    let profile = base::case::bundled::text("profiles/2027.3/broker-core.txt");
    let mut steps = Vec::new();
    // The load has no steps, and the other derived cases repeat those of the written ones.
    let derived = ["stress/", "/setting-", "/ordinary-", "/items-", "/memory-", "/history-", "/again-"];
    for line in profile.lines().filter(|line| !line.starts_with('#') && !derived.iter().any(|part| line.contains(part)))
    {
        let words = Vec::from_iter(line.split(' '));
        let answered =
            case(words[0]).steps.iter().filter(|step| !matches!(step.expect, Some(Expect::Nothing | Expect::Silent)));
        steps.extend((0..answered.count()).map(|step| (words[0], words[1].parse::<VersionRange>().unwrap(), step)));
    }
    assert!(steps.len() > 200, "{}", steps.len());
    let is_exception = |(name, _, step): &(&str, _, usize)| {
        EXCEPTIONS.iter().any(|(glob, _)| fast_glob::glob_match(glob, format!("{name} {}", step + 1)))
    };
    let (exceptions, others): (Vec<_>, Vec<_>) = steps.into_iter().partition(is_exception);
    let steps = Mutex::new(Vec::from_iter(crate::sample(others).chain(exceptions)));
    let unnoticed = in_parts(4, |_| {
        let aim = Arc::new(Mutex::new(Aim::default()));
        let shared = aim.clone();
        let address = editor::start(fake_broker::start(0, None).unwrap().0, move |response| {
            let mut aim = shared.lock().unwrap();
            if response.is_of_step() && !aim.ids.contains(&response.correlation_id) {
                if aim.step == Some(aim.ids.len()) && response.set("ErrorCode", &FATAL) {
                    aim.step = None;
                }
                aim.ids.push(response.correlation_id);
            }
        });
        let mut unnoticed = Vec::new();
        for (name, versions, step) in std::iter::from_fn(|| steps.lock().unwrap().pop()) {
            let broker = connect(address);
            let advertised = versions.intersect(broker.advertised(&case(name).head.api));
            let version = if case(name).unadvertised || advertised.is_none() { versions } else { advertised }.highest();
            *aim.lock().unwrap() = Aim { step: Some(step), ids: Vec::new() };
            if broker.judge(case(name), version.unwrap(), None).0.verdict.is_expected() {
                unnoticed.push(format!("{name} {}", step + 1));
            }
            aim.lock().unwrap().step = None;
        }
        unnoticed
    });
    let mut unnoticed = unnoticed.concat();
    for (glob, reason) in EXCEPTIONS {
        let excused = unnoticed.extract_if(.., |step| fast_glob::glob_match(glob, &**step)).count();
        assert!(excused > 0, "{glob} is no exception any more: {reason}");
    }
    assert_eq!(unnoticed, [""; 0]);
}

#[test]
fn a_step_waits_only_through_the_earlier_state_and_retriable_errors() {
    use Verdict::{Flaky, Pass};
    let [code, number, offset] = [2, 4, 8].map(|size| move |value: i64| value.to_be_bytes()[8 - size..].to_vec());
    for (check, api, field, value, expected) in [
        (("offset-fetch/unknown-group", 7), "OffsetFetch", "CommittedOffset", offset(1000), Flaky),
        (("offset-commit/own-retention-time", 4), "OffsetFetch", "CommittedOffset", offset(0), Flaky),
        (("offset-commit/own-retention-time", 4), "OffsetFetch", "CommittedOffset", offset(-1), Pass),
        (("list-offsets/empty-topic", 5), "ListOffsets", ".Offset", offset(1), Flaky),
        (("list-offsets/empty-topic", 5), "ListOffsets", "ErrorCode", code(78), Pass),
        (("metadata/leader-is-a-replica", 9), "Metadata", "LeaderId", number(77), Flaky),
        (("metadata/leader-is-a-replica", 9), "Metadata", "LeaderId", number(-1), Pass),
        (("find-coordinator/coordinator-of-a-group", 2), "FindCoordinator", "NodeId", number(-1), Flaky),
        (("heartbeat/unknown-group", 4), "Heartbeat", "ErrorCode", code(0), Pass),
        (("heartbeat/unknown-group", 4), "Heartbeat", "ErrorCode", code(14), Pass),
        (("sync-group/unknown-group", 4), "SyncGroup", "ErrorCode", code(0), Flaky),
        (("leave-group/others-are-told", 2), "Heartbeat", "ErrorCode", code(0), Pass),
    ] {
        let outcome = judge(check, api, 1, move |response| response.is_of_step() && response.set(field, &value));
        assert_eq!(outcome.verdict, expected, "{field}: {outcome:?}");
    }
}

#[test]
fn a_step_waits_for_each_legal_answer() {
    // This broker leaves aborted records out, and its first response comes before the marker of the last transaction.
    let is_first = Mutex::new(true);
    let filtered = move |response: &mut Response| {
        if !response.is_of_step() {
            return true;
        }
        let mut body = FetchResponse::decode(response.version, &response.frame[8..]).unwrap();
        let result = &mut body.responses[0].partitions[0];
        if result.aborted_transactions.take().is_some() {
            if std::mem::take(&mut *is_first.lock().unwrap()) {
                result.last_stable_offset = 4;
            }
            let mut batches = OwnedBatch::read_all(result.records.as_ref().unwrap(), &mut Budget::default()).unwrap();
            batches.retain(|batch| batch.base_offset < result.last_stable_offset);
            batches.iter_mut().filter(|batch| [0, 4].contains(&batch.base_offset)).for_each(|one| one.records.clear());
            result.records = Some(batches.iter().flat_map(|batch| batch.encode().unwrap()).collect());
            response.frame.splice(8.., body.encode(response.version).unwrap());
        }
        true
    };
    let outcome = judge(("fetch/commit-between-two-aborted-transactions", 11), "Fetch", usize::MAX, filtered);
    assert_eq!(outcome.verdict, Verdict::Variant, "{outcome:?}");
}

#[test]
fn a_wrong_heartbeat_counts_while_the_suite_waits_for_a_join() {
    let outcome = judge(("heartbeat/second-member-joins", 4), "Heartbeat", 1, |one| one.set("ErrorCode", &FATAL));
    assert_eq!(outcome.verdict, Verdict::Flaky);
}

#[test]
fn one_empty_fetch_does_not_fail_a_soak() {
    let emptied = |response: &mut Response| {
        let mut body = FetchResponse::decode(response.version, &response.frame[8..]).unwrap();
        body.responses[0].partitions[0].records = Some(Vec::new());
        response.frame.splice(8.., body.encode(response.version).unwrap());
        true
    };
    let outcome = judge(("fetch/soak-reads", 11), "Fetch", 1, emptied);
    assert_eq!(outcome.verdict, Verdict::Pass, "{outcome:?}");
}

#[test]
fn a_record_that_compaction_must_keep_is_no_precondition() {
    let without_first_batch = |response: &mut Response| {
        let mut body = FetchResponse::decode(response.version, &response.frame[8..]).unwrap();
        let records = body.responses[0].partitions[0].records.as_mut().unwrap();
        if records.starts_with(&[0; 8]) {
            records.drain(..12 + u32::from_be_bytes(*records[8..].first_chunk().unwrap()) as usize);
        }
        response.frame.splice(8.., body.encode(response.version).unwrap());
        true
    };
    let outcome = judge(("fetch/gap-in-a-compacted-topic", 11), "Fetch", usize::MAX, without_first_batch);
    assert_eq!(outcome.verdict, Verdict::Fail, "{outcome:?}");
}
