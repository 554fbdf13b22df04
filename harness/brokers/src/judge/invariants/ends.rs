//! The rule that a consumer gets no record from beyond the end of a log.
//!
//! Apache Kafka notes the end before it reads the records, so a write in between shows beyond that end. Only a later response
//! of the same node can tell whether the end had really moved. That of a new leader may be behind.

use std::collections::BTreeMap;

use messages::owned::{FetchRequest, Request as _};
use records::{Batches, Budget};

use super::{Answered, Found, Item, Micros, Node, Sent, bytes_of, error_of, items};

/// The most partitions that wait for a later response.
const PARTITIONS: usize = 10_000;

#[derive(Default)]
pub(super) struct Ends {
    /// An offset that a response has returned from beyond an end, and when. The key is its node, topic, partition and field.
    passed: BTreeMap<(Node, String, i64, &'static str), (i64, Micros)>,
}

impl Ends {
    pub fn receive(&mut self, answered: Answered, found: &mut Found) {
        let fields = ends_for(answered.request);
        if fields.is_empty() {
            return;
        }
        for result in items(answered.body).iter().filter(|result| error_of(result.body) == 0) {
            let last = last_offset(result);
            for field in fields {
                let Some(end @ 0..) = result.body.number_of(field) else { continue };
                let key = (answered.way.node, result.topic_key(), result.index, *field);
                let is_settled = self.passed.get(&key).is_some_and(|(_, at)| *at < answered.request.at);
                if is_settled && let Some((offset, _)) = self.passed.remove(&key).filter(|(offset, _)| *offset >= end) {
                    found.add(
                        "beyond-the-end",
                        field,
                        format!("{field} is {end}, but a fetch has returned offset {offset}"),
                    );
                }
                if let Some(offset) = last.filter(|offset| *offset >= end && self.passed.len() < PARTITIONS) {
                    self.passed.insert(key, (offset, answered.at));
                }
            }
        }
    }
}

/// The fields that bound the records which a request may get. A replica may get all, and a follower may be behind its leader.
fn ends_for(Sent { api, body, .. }: Sent) -> &'static [&'static str] {
    let replica = body.number_of("ReplicaId").or_else(|| body.field("ReplicaState")?.number_of("ReplicaId"));
    let may_ask_follower = body.text_of("RackId").is_some_and(|rack| !rack.is_empty());
    match body.number_of("IsolationLevel") {
        _ if api != FetchRequest::API || replica.is_some_and(|id| id != -1) || may_ask_follower => &[],
        Some(1) => &["HighWatermark", "LastStableOffset"],
        _ => &["HighWatermark"],
    }
}

fn last_offset(result: &Item) -> Option<i64> {
    let mut budget = Budget::default();
    let batches = Batches::new(bytes_of(result.body, "Records"), &mut budget).map_while(Result::ok);
    batches
        .filter(|batch| !batch.is_control())
        .filter_map(|batch| batch.records().map(|record| record.offset).max())
        .max()
}
