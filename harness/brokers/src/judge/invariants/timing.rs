//! The rules about when a response comes, and how long it tells its client to wait.

use std::collections::{BTreeMap, VecDeque};

use messages::owned::{Request as _, *};
use records::{Batches, Budget};

use super::{Answered, Found, Item, Micros, Node, Violation, bytes_of, error_of, items, topic_id};
use base::api;

const NEEDLESS_THROTTLE: &str = "needless-throttle";
const THROTTLE_TIME: &str = "ThrottleTimeMs";

/// A fetch is late if it could have returned so much earlier.
const LATE: Micros = 200_000;
/// No pause of a busy machine explains a fetch that is so late.
const VERY_LATE: Micros = 3_000_000;
/// Otherwise it takes so many late fetches that return exactly at the end of their wait.
const ENOUGH: u32 = 3;
/// How many acknowledgements of a partition are remembered, and of how many partitions.
const ACKNOWLEDGEMENTS: usize = 64;
const PARTITIONS: usize = 10_000;
/// A connection may end after a throttled response, and nothing else removes that.
const THROTTLED_CONNECTIONS: usize = 10_000;

/// Quotas of bytes or partitions hit only these APIs, so the success of another says nothing about them.
const WITH_OWN_QUOTA: [&str; 6] = [
    ProduceRequest::API,
    FetchRequest::API,
    ShareFetchRequest::API,
    CreateTopicsRequest::API,
    CreatePartitionsRequest::API,
    DeleteTopicsRequest::API,
];

#[derive(Default)]
pub(super) struct Timing {
    /// The first offset and the time of the last acknowledged writes, by node, topic and partition. Another node
    /// may be a follower, which learns of a write later.
    acknowledged: BTreeMap<(Node, String, i64), VecDeque<(i64, Micros)>>,
    /// The name of each topic id. A client may write by name and read by id.
    names: BTreeMap<String, String>,
    late_at_the_end: u32,
    /// A slow broker or a busy machine is late at any time.
    late_at_other_times: u32,
    /// The connections whose last response had a throttle time.
    throttled: BTreeMap<usize, Throttled>,
}

/// A response with a throttle time.
struct Throttled {
    api: String,
    error: Option<i64>,
    milliseconds: u64,
    /// When its request was sent.
    sent: Micros,
}

impl Timing {
    pub fn receive(&mut self, answered: Answered, found: &mut Found) {
        let previous = answered.way.connection.and_then(|connection| self.throttled.remove(&connection));
        let is_throttled = self.note_throttle(answered, found);
        if let Some(previous) = previous.as_ref().filter(|_| !is_throttled) {
            previous.check(answered, found);
        }
        let is_held_up = is_throttled || previous.is_some() || answered.way.may_be_muted;
        match answered.request.api {
            ProduceRequest::API if answered.request.body.number_of("Acks") == Some(-1) => {
                self.note_writes(answered, found)
            }
            FetchRequest::API if !is_held_up => self.check_wait(answered, found),
            MetadataRequest::API | CreateTopicsRequest::API if self.names.len() < PARTITIONS => {
                let topics = answered.body.elements_of("Topics");
                self.names
                    .extend(topics.filter_map(|topic| Some((topic_id(topic)?, topic.text_of("Name")?.to_owned()))));
            }
            DeleteTopicsRequest::API => self.acknowledged.clear(),
            _ => {}
        }
    }

    /// Returns whether the response has a throttle time.
    fn note_throttle(&mut self, Answered { request, way, body, .. }: Answered, found: &mut Found) -> bool {
        let time = body.number_of(THROTTLE_TIME).unwrap_or(0);
        if time < 0 {
            found.add(NEEDLESS_THROTTLE, THROTTLE_TIME, format!("{THROTTLE_TIME} is {time}"));
        }
        if let (Some(connection), Ok(milliseconds @ 1..)) = (way.connection, u64::try_from(time)) {
            if self.throttled.len() >= THROTTLED_CONNECTIONS {
                self.throttled.pop_first();
            }
            let error = api::codes(request.api, body).find(|code| *code != 0);
            let throttled = Throttled { api: request.api.to_owned(), error, milliseconds, sent: request.at };
            self.throttled.insert(connection, throttled);
        }
        time > 0
    }

    fn key(&self, node: Node, item: &Item) -> (Node, String, i64) {
        let topic = item.topic_key();
        (node, self.names.get(&topic).cloned().unwrap_or(topic), item.index)
    }

    fn note_writes(&mut self, answered: Answered, found: &mut Found) {
        if self.acknowledged.len() > PARTITIONS {
            found.limit = Some("there are too many partitions to time all fetches");
            self.acknowledged.clear();
        }
        for result in items(answered.body).into_iter().filter(|result| error_of(result.body) == 0) {
            let writes = self.acknowledged.entry(self.key(answered.way.node, &result)).or_default();
            writes.extend(result.body.number_of("BaseOffset").map(|offset| (offset, answered.at)));
            writes.drain(..writes.len().saturating_sub(ACKNOWLEDGEMENTS));
        }
    }

    fn check_wait(&mut self, answered: Answered, found: &mut Found) {
        let request = answered.request;
        let number = |field| request.body.number_of(field).unwrap_or(0);
        // A follower learns of a write later, and an open transaction holds records back.
        let may_lag =
            request.body.text_of("RackId").is_some_and(|rack| !rack.is_empty()) || number("IsolationLevel") != 0;
        let wait = u64::try_from(number("MaxWaitMs")).unwrap_or(0) * 1000;
        if may_lag || number("MinBytes") > 1 || wait < LATE {
            return;
        }
        let acknowledged = |item: &Item| self.first_acknowledgement(answered.way.node, item);
        let Some(ready) = items(answered.body).iter().filter_map(acknowledged).min() else { return };
        let begun = request.at.max(answered.way.previous_response);
        let delay = answered.at.saturating_sub(ready.max(begun));
        if delay < LATE {
            return;
        }
        let end = begun + wait;
        if !(end - wait / 50..end + wait / 10).contains(&answered.at) {
            self.late_at_other_times += 1;
            return;
        }
        self.late_at_the_end += 1;
        if delay >= VERY_LATE || self.late_at_the_end >= ENOUGH.max(self.late_at_other_times + 1) {
            let (wait, delay) = (wait / 1000, delay / 1000);
            let what =
                format!("a fetch waits for all of its {wait} ms, although its records were there for {delay} ms");
            found.add("late-fetch", "", what);
        }
    }

    /// When the first batch of a fetched partition was acknowledged.
    fn first_acknowledgement(&self, node: Node, item: &Item) -> Option<Micros> {
        let writes = self.acknowledged.get(&self.key(node, item))?;
        let first = Batches::new(bytes_of(item.body, "Records"), &mut Budget::default()).next()?.ok()?.base_offset;
        writes.iter().rfind(|(offset, _)| *offset == first).map(|(_, at)| *at)
    }
}

impl Throttled {
    /// Judges it by the next response on its connection, which has no throttle time. A quota may hit any response first, and
    /// only errors if those cost more. But it then holds the connection up, with a delay or by muting it (KIP-219).
    fn check(&self, next: Answered, found: &mut Found) {
        let Some(error) = self.error.filter(|_| !WITH_OWN_QUOTA.contains(&&*self.api)) else { return };
        let is_success = api::codes(next.request.api, next.body).all(|code| code == 0);
        // Half of the time, because the clocks of the broker and the suite need not agree.
        let is_at_once = next.at < self.sent + self.milliseconds * 1000 / 2;
        if is_success && is_at_once && next.body.number_of(THROTTLE_TIME).is_some() {
            let (api, time) = (&self.api, self.milliseconds);
            let what = format!(
                "{THROTTLE_TIME} is {time} beside error {error} of {api}, but the broker serves the next request at once"
            );
            let violation = Violation::new(NEEDLESS_THROTTLE, THROTTLE_TIME, what);
            found.keep(Violation { of_earlier_request: Some(self.sent), ..violation });
        }
    }
}
