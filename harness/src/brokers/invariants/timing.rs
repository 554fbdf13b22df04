//! The rules about when a response comes, and how long it tells its client to wait.

use std::collections::{BTreeMap, VecDeque};

use messages::owned::{Request as _, *};
use records::{Batches, Budget};

use super::{Answered, Found, Item, Micros, bytes_of, error_of, items, topic_id};
use crate::api;

/// A fetch is late if it could have returned so much earlier.
const LATE: Micros = 200_000;
/// No pause of a busy machine explains a fetch that is so late.
const VERY_LATE: Micros = 3_000_000;
/// Otherwise it takes so many late fetches that return exactly at the end of their wait.
const ENOUGH: u32 = 3;
/// How many acknowledgements of a partition are remembered, and of how many partitions.
const ACKNOWLEDGEMENTS: usize = 64;
const PARTITIONS: usize = 10_000;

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
    /// The first offset and the time of the last acknowledged writes, by topic and partition.
    acknowledged: BTreeMap<(String, i64), VecDeque<(i64, Micros)>>,
    /// The name of each topic id. A client may write by name and read by id.
    names: BTreeMap<String, String>,
    late_at_the_end: u32,
    /// A slow broker or a busy machine is late at any time.
    late_at_other_times: u32,
    has_unthrottled_success: bool,
    has_quota: bool,
}

impl Timing {
    pub fn receive(&mut self, answered: Answered, found: &mut Found) {
        self.check_throttle(answered, found);
        match answered.request.api {
            ProduceRequest::API if answered.request.body.number_of("Acks") == Some(-1) => self.note_writes(answered),
            FetchRequest::API => self.check_wait(answered, found),
            MetadataRequest::API | CreateTopicsRequest::API if self.names.len() < PARTITIONS => {
                let topics = answered.body.elements_of("Topics");
                self.names
                    .extend(topics.filter_map(|topic| Some((topic_id(topic)?, topic.text_of("Name")?.to_owned()))));
            }
            DeleteTopicsRequest::API => self.acknowledged.clear(),
            _ => {}
        }
    }

    /// A client cannot see all quotas. But one that hits only the responses with errors is none.
    fn check_throttle(&mut self, Answered { request, body, .. }: Answered, found: &mut Found) {
        const RULE: &str = "needless-throttle";
        const FIELD: &str = "ThrottleTimeMs";
        let Some(time) = body.number_of(FIELD) else { return };
        match api::codes(request.api, body).find(|code| *code != 0) {
            _ if time < 0 => found.add(RULE, FIELD, format!("{FIELD} is {time}")),
            _ if time > 0 && WITH_OWN_QUOTA.contains(&request.api) => self.has_quota = true,
            None if time > 0 => self.has_quota = true,
            None => self.has_unthrottled_success = true,
            Some(code) if time > 0 && self.has_unthrottled_success && !self.has_quota => {
                found.add(RULE, FIELD, format!("{FIELD} is {time} beside error {code}, and 0 beside each success"));
            }
            Some(_) => {}
        }
    }

    fn key(&self, item: &Item) -> (String, i64) {
        let topic = item.topic_key();
        (self.names.get(&topic).cloned().unwrap_or(topic), item.index)
    }

    fn note_writes(&mut self, answered: Answered) {
        if self.acknowledged.len() > PARTITIONS {
            self.acknowledged.clear();
        }
        for result in items(answered.body).into_iter().filter(|result| error_of(result.body) == 0) {
            let writes = self.acknowledged.entry(self.key(&result)).or_default();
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
        if may_lag || number("MinBytes") > 1 || wait < LATE || self.has_quota {
            return;
        }
        let Some(ready) = items(answered.body).iter().filter_map(|item| self.first_acknowledgement(item)).min() else {
            return;
        };
        let delay = answered.at.saturating_sub(ready.max(request.at));
        if delay < LATE {
            return;
        }
        let end = request.at + wait;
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
    fn first_acknowledgement(&self, item: &Item) -> Option<Micros> {
        let writes = self.acknowledged.get(&self.key(item))?;
        let first = Batches::new(bytes_of(item.body, "Records"), &mut Budget::default()).next()?.ok()?.base_offset;
        writes.iter().rfind(|(offset, _)| *offset == first).map(|(_, at)| *at)
    }
}
