//! Moves the timestamps of a case to the present, for a broker that does not let a topic keep old records, and for a restart.
//!
//! Cases state fixed timestamps of November 2023, so that each run sends the same bytes. One shift for the whole case keeps
//! their distances.

use std::ops::Range;

use serde_json::Value as Json;

use crate::{Case, Send};
use base::case::expect::Matcher;

/// The timestamp of a record that states none.
const DEFAULT: i64 = 1_700_000_000_000;
/// The numbers that count as timestamps of records. No offset, size or timeout of a case is so large.
const STATED: Range<i64> = 1_690_000_000_000..1_710_000_000_000;
/// How far the newest record lies in the past, in milliseconds, because the broker's clock may be behind ours.
const MARGIN_MS: i64 = 600_000;
/// Parts of the names of the configs whose cases rely on records being old.
const ABOUT_AGE: [&str; 4] = ["retention.ms", "timestamp.before", "timestamp.difference", "compaction.lag"];

impl Case {
    /// The shift that brings its newest record close to `now_ms`. `None` if its records have to be old.
    pub(crate) fn shift_to(&self, now_ms: i64) -> Option<i64> {
        let mut written = self.records.iter().chain(self.bodies().map(|body| &body["TopicData"]));
        if ABOUT_AGE.iter().any(|config| self.mentions(config)) || written.any(has_ancient_record) {
            return None;
        }
        let newest = self.records.iter().chain(self.bodies()).filter_map(newest).max().unwrap_or(DEFAULT);
        Some(now_ms - MARGIN_MS - newest.max(DEFAULT))
    }

    /// Whether the configs of its topic, or one of its requests, contain this text.
    pub(crate) fn mentions(&self, text: &str) -> bool {
        let mut configs = self.topic.iter().flatten();
        configs.any(|(name, value)| name.contains(text) || value.contains(text))
            || self.bodies().any(|body| body.to_string().contains(text))
    }

    fn bodies(&self) -> impl Iterator<Item = &Json> {
        self.steps.iter().filter_map(|step| if let Send::Value(body) = &step.send { Some(body) } else { None })
    }
}

/// Whether a record has a timestamp that is too small to be moved.
fn has_ancient_record(json: &Json) -> bool {
    let is_ancient = json["Timestamp"].as_i64().is_some_and(|time| (0..STATED.start).contains(&time));
    match json {
        Json::Array(elements) => elements.iter().any(has_ancient_record),
        Json::Object(fields) => is_ancient || fields.values().any(has_ancient_record),
        _ => false,
    }
}

fn newest(json: &Json) -> Option<i64> {
    match json {
        Json::Array(elements) => elements.iter().filter_map(newest).max(),
        Json::Object(fields) => fields.values().filter_map(newest).max(),
        _ => json.as_i64().filter(|number| STATED.contains(number)),
    }
}

/// Shifts the timestamps in a request body, also the default ones of its batches.
pub(crate) fn in_body(body: &Json, by: i64) -> Json {
    let mut body = body.clone();
    for partition in elements(&mut body, "TopicData").flat_map(|topic| elements(topic, "PartitionData")) {
        elements(partition, "Records").for_each(state_default);
    }
    shift(&mut body, by);
    body
}

/// Like [`in_body`], for one batch.
pub(crate) fn in_batch(batch: &Json, by: i64) -> Json {
    let mut batch = batch.clone();
    state_default(&mut batch);
    shift(&mut batch, by);
    batch
}

/// Shifts the timestamps that a matcher expects.
pub(crate) fn in_matcher(matcher: &Matcher, by: i64) -> Matcher {
    let mut json = matcher.to_json();
    shift(&mut json, by);
    Matcher::parse(&json).unwrap_or_else(|_| matcher.clone())
}

fn elements<'j>(json: &'j mut Json, field: &str) -> impl Iterator<Item = &'j mut Json> + use<'j> {
    json.get_mut(field).and_then(Json::as_array_mut).into_iter().flatten()
}

/// Writes the default timestamp into a batch that would get it.
fn state_default(batch: &mut Json) {
    let is_old_format = batch["Magic"] == 0 || batch["Magic"] == 1;
    let takes_first = !is_old_format && !batch["Records"][0]["Timestamp"].is_null();
    if let Some(fields) = batch.as_object_mut().filter(|_| !takes_first) {
        fields.entry("BaseTimestamp").or_insert(DEFAULT.into());
    }
}

fn shift(json: &mut Json, by: i64) {
    match json {
        Json::Array(elements) => elements.iter_mut().for_each(|element| shift(element, by)),
        Json::Object(fields) => fields.values_mut().for_each(|value| shift(value, by)),
        _ => {
            if let Some(time) = json.as_i64().filter(|number| STATED.contains(number)) {
                *json = time.saturating_add(by).into();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn timestamps(batch: &Json) -> Vec<i64> {
        records::OwnedBatch::from_json(batch).unwrap().records.iter().map(|record| record.timestamp).collect()
    }

    #[test]
    fn every_record_moves_by_the_same_time() {
        for batch in [
            json!({ "Records": [{ "Value": "a" }, { "Timestamp": 1_700_000_000_005_i64 }] }),
            json!({ "Records": [{ "Timestamp": 1_699_999_999_000_i64 }, { "Value": "b" }] }),
            json!({ "BaseTimestamp": 1_700_000_001_000_i64, "Records": [{ "Value": "a" }] }),
            json!({ "Magic": 1, "Records": [{ "Timestamp": 1_700_000_002_000_i64 }, { "Value": "b" }] }),
        ] {
            let moved = Vec::from_iter(timestamps(&batch).into_iter().map(|time| time + 77));
            assert_eq!(timestamps(&in_batch(&batch, 77)), moved, "{batch}");
            let body = json!({ "TimeoutMs": 5000, "TopicData": [{ "PartitionData": [{ "Records": [batch] }] }] });
            let body = in_body(&body, 77);
            assert_eq!(timestamps(&body["TopicData"][0]["PartitionData"][0]["Records"][0]), moved);
            assert_eq!(body["TimeoutMs"], 5000);
        }
    }

    #[test]
    fn only_a_small_timestamp_of_a_record_cannot_be_moved() {
        let batch = |time: i64| json!([{ "Records": [{ "Value": "a" }, { "Timestamp": time }] }]);
        assert!(has_ancient_record(&batch(0)) && has_ancient_record(&batch(2)));
        assert!(!has_ancient_record(&batch(-1)) && !has_ancient_record(&batch(DEFAULT)));
    }

    #[test]
    fn expectations_move_too_but_offsets_stay() {
        let moved = |json| in_matcher(&Matcher::parse(&json).unwrap(), 77).to_json();
        assert_eq!(
            moved(json!({ "in_order": [1_700_000_000_000_i64, -1, 3] })),
            json!({ "in_order": [1_700_000_000_077_i64, -1, 3] })
        );
        assert_eq!(moved(json!({ "at_least": 1_700_000_000_001_i64 })), json!({ "at_least": 1_700_000_000_078_i64 }));
    }
}
