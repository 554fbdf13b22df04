//! What a node remembers between the fetches of one client.

use codec::ErrorCode;
use serde_json::{Value as Json, json};

use super::event::{Event::*, Subject::Topic};
use super::logs::write;
use super::offsets::of_share_group;
use super::state::*;
use crate::case::configs::Need;
use crate::generate::tables::requests::groups::*;
use crate::generate::tables::requests::logs::*;
use crate::generate::tables::step::Step;

pub fn states() -> Vec<State> {
    vec![fetch_session(), share_session()]
}

/// The next request of a session, which lists only these positions.
fn in_session(session: &str, epoch: i32, positions: &[Json]) -> Step {
    let topics = Vec::from_iter(positions.iter().map(|one| json!({ "Topic": "$topic", "Partitions": [one] })));
    fetch(0).with("SessionId", session).with("SessionEpoch", epoch).with("Topics", topics).with("MaxWaitMs", 3000)
}

/// The session is at the end of a log with one record.
fn fetch_session() -> State {
    let opens = |fetch: Step, session: &str| {
        fetch.with("SessionEpoch", 0).shows("SessionId", json!({ "not": 0 })).keeps(session, "SessionId")
    };
    let gets = |epoch, positions: &[Json], values: &[&str]| {
        or_evicted(in_session("$session", epoch, positions).shows(DATA, json!({ "in_order": values })))
    };
    let with_limit = |bytes: i32| [json!({ "Partition": 0, "FetchOffset": 1, "PartitionMaxBytes": bytes })];
    let two_batches = || [write(&["b"]).needed(), write(&["c"]).needed()];
    let limits = [gets(1, &with_limit(1), &["b"]), gets(2, &[], &["b"]), gets(3, &with_limit(1 << 20), &["b", "c"])];
    let resets = || fetch(0).with("SessionId", "$session").with("SessionEpoch", 0).shows(DATA, ["a"]);
    let goes_on_anew = [
        resets(),
        opens(resets(), "$second").needed(),
        write(&["b"]).needed(),
        or_evicted(in_session("$second", 1, &[position(0, 1)]).shows(DATA, json!({ "includes": ["b"] }))),
        in_session("$second", -1, &[]).with("MaxWaitMs", 0).whatever().should(),
    ];
    let fails = in_session("$session", 1, &[]).gets_not(ErrorCode::NONE);
    State::new("fetch session", &[Topic], [write(&["a"]), opens(fetch(1).with("MaxWaitMs", 0), "$session")])
        .harm("A consumer in a fetch session misses records, or gets them from another offset than it asked for.")
        .cite(&["KIP-227"])
        .prepare(|cell| cell.needs("max.incremental.fetch.session.cache.slots", Need::AtLeast(1000)))
        .survives(
            &[Growth, Reconfiguration, RecordDeletion],
            [
                write(&["b"]).needed(),
                gets(1, &[], &["b"]).or(
                    json!({
                        "Responses[0].Partitions[0].ErrorCode": 0,
                        "Responses[0].Partitions[0].Records[0].Records[].Value": { "in_order": ["a", "b"] },
                    }),
                    "the broker has joined the two batches",
                ),
            ],
        )
        .after(TopicDeletion, "A fetch session reports an error for a deleted topic.", [or_evicted(fails).should()])
        .returns(
            "with an earlier offset",
            "A fetch session goes back to an earlier offset that a request names.",
            [gets(1, &[position(0, 0)], &["a"])],
        )
        .returns(
            "with other limits",
            "A fetch session keeps the last byte limit that a request named for a partition.",
            [&two_batches()[..], &limits.map(Step::should)].concat(),
        )
        .returns(
            "with epoch 0",
            "A fetch with the id of a session and epoch 0 gets a full response, and starts a session anew.",
            goes_on_anew,
        )
        .judged_by(Recreation, "fetch/old-id-in-a-session")
        .judged_by(Removal, "fetch/no-wait-for-a-closed-session")
        .left_out(&[NewLeader, Failover, Expiry], MAY_BE_DROPPED)
        .finally([in_session("$session", -1, &[]).with("MaxWaitMs", 0)])
}

/// The member holds the only record of the log.
fn share_session() -> State {
    const ACQUIRED: &str = "Responses[].Partitions[].AcquiredRecords[]";
    let acquires = |epoch, offset: i64| {
        let fetch = share_fetch(FIRST, epoch).with("Topics", json!([])).with("MaxWaitMs", 3000);
        fetch.shows(&format!("{ACQUIRED}.FirstOffset"), [offset]).shows(&format!("{ACQUIRED}.LastOffset"), [offset])
    };
    let narrow = |epoch, offset| acquires(epoch, offset).with("MaxBytes", 1);
    of_share_group("share session", &[])
        .survives(&[Growth, Reconfiguration, RecordDeletion, Rebalance], [write(&["b"]).needed(), acquires(1, 1)])
        .returns(
            "with a limit of one byte",
            "A share fetch whose byte limit is below the size of a batch acquires exactly one batch.",
            [write(&["b"]).needed(), write(&["c"]).needed(), narrow(1, 1), narrow(2, 2)],
        )
        .judged_by(GroupDeletion, "delete-groups/states-stable-share-group")
        .judged_by(Removal, "share-fetch/closed-session-releases-its-records")
        .judged_by(Expiry, "share-fetch/queues-lock-expires-for-a-whole-batch")
        .left_out(&[NewLeader, Failover], MAY_BE_DROPPED)
}
