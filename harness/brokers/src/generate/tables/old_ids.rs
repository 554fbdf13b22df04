//! Each request with the id of a deleted topic, after a new topic has taken its name (KIP-516).

use codec::ErrorCode;
use serde_json::json;

use super::cell::{Cell, Table};
use super::requests::{PATIENT_MS, groups::*, logs::*};
use super::step::{Step, send};
use crate::case::configs::Need;

const OLD_IDS: Table = Table { name: "old-id", harm: None, cite: &["KIP-516"] };

pub(super) fn cells() -> Vec<Cell> {
    let reads = fetch(0).at(13).with("MaxWaitMs", 0).with("Topics/0/TopicId", "$old");
    let requests = [
        reads.clone(),
        produce(0, batch(&["a"])).at(13).with("TopicData/0/TopicId", "$old"),
        commit(7).at(10).with("Topics/0/TopicId", "$old"),
        metadata(NEW).at(12).with("Topics/0", json!({ "Name": null, "TopicId": "$old" })),
        send("DeleteTopics", json!({ "Topics": [{ "Name": null, "TopicId": "$old" }], "TimeoutMs": PATIENT_MS })).at(6),
    ];
    let mut cells =
        Vec::from(requests.map(|request| cell("in a request", None, request.gets(ErrorCode::UNKNOWN_TOPIC_ID))));
    // A session has resolved the id to a name before the topic is deleted.
    let opens =
        reads.clone().with("SessionEpoch", 0).shows("SessionId", json!({ "not": 0 })).keeps("$session", "SessionId");
    let in_session =
        |epoch: i32| reads.clone().with("SessionId", "$session").with("SessionEpoch", epoch).with("Topics", json!([]));
    cells.push(
        cell("in a session", Some(opens), in_session(1).gets(ErrorCode::INCONSISTENT_TOPIC_ID))
            .needs("max.incremental.fetch.session.cache.slots", Need::AtLeast(1000))
            .finally([in_session(-1)]),
    );
    cells
}

/// `earlier` is sent while the first topic, whose id is `$old`, exists.
fn cell(name: &str, earlier: Option<Step>, request: Step) -> Cell {
    let requires = format!("{} with the id of a deleted topic does not reach a new topic of that name.", request.api);
    let is_empty = || ends_at(0, 0).with("Topics/0/Name", NEW).soon();
    // In a cluster, `$topic` draws both topics to the node under test.
    OLD_IDS
        .cell(&request, name, requires)
        .in_topic(&[])
        .after([create_topic(NEW), is_empty(), metadata(NEW).at(12).keeps("$old", "Topics[0].TopicId")])
        .after(earlier)
        .after([delete_topics(&[NEW]), is_missing(NEW), create_topic(NEW).soon(), is_empty()])
        .then([request.or_another_error(), is_empty()])
        .finally([delete_topics(&[NEW])])
}
