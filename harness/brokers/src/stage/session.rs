//! The setting `session`: each fetch is an incremental one, as a consumer's are (KIP-227).

use codec::{ApiVersion, ErrorCode};
use serde_json::{Value as Json, json};

/// A broker may evict a session. After so many openings, its error is the answer.
const OPENINGS: u32 = 8;
const LOST: [ErrorCode; 2] = [ErrorCode::FETCH_SESSION_ID_NOT_FOUND, ErrorCode::INVALID_FETCH_SESSION_EPOCH];

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    id: i64,
    /// That of the next request. 0 opens a session.
    epoch: i64,
    version: Option<ApiVersion>,
    openings: u32,
    is_declined: bool,
    partitions: Vec<Cached>,
}

/// What both sides remember of a partition.
#[derive(Clone, Debug)]
struct Cached {
    /// The name or the id of its topic.
    topic: Json,
    request: Json,
    result: Option<Json>,
}

/// The field that names a topic at this version.
fn topic_field(topic: &Json) -> &'static str {
    if topic.get("TopicId").is_some() { "TopicId" } else { "Topic" }
}

fn list<'j>(json: &'j Json, field: &str) -> &'j [Json] {
    json[field].as_array().map_or(&[], Vec::as_slice)
}

/// Each partition in a list of topics, with an entry that names its topic.
fn flatten(topics: &[Json]) -> Vec<(Json, Json)> {
    let named = |topic: &Json| json!({ topic_field(topic): topic[topic_field(topic)] });
    topics
        .iter()
        .flat_map(|topic| list(topic, "Partitions").iter().map(move |one| (named(topic), one.clone())))
        .collect()
}

/// The reverse of [`flatten`].
fn nest(partitions: impl IntoIterator<Item = (Json, Json)>) -> Json {
    let mut topics: Vec<(Json, Vec<Json>)> = Vec::new();
    for (topic, partition) in partitions {
        match topics.iter_mut().find(|(earlier, _)| *earlier == topic) {
            Some((_, partitions)) => partitions.push(partition),
            None => topics.push((topic, vec![partition])),
        }
    }
    let entry = |(mut topic, partitions): (Json, Vec<Json>)| {
        topic["Partitions"] = partitions.into();
        topic
    };
    topics.into_iter().map(entry).collect()
}

impl Session {
    pub fn request(&mut self, version: ApiVersion, body: &mut Json) {
        self.is_declined |= body.get("SessionId").is_none();
        if self.is_declined {
            return;
        }
        // A session names its topics in one way.
        if self.version.replace(version) != Some(version) {
            self.epoch = 0;
        }
        let mut earlier = std::mem::take(&mut self.partitions);
        let mut changed = Vec::new();
        for (topic, request) in flatten(list(body, "Topics")) {
            let is_it = |one: &Cached| one.topic == topic && one.request["Partition"] == request["Partition"];
            let cached = earlier.iter().position(is_it).map(|place| earlier.remove(place));
            if cached.as_ref().is_none_or(|cached| cached.request != request) {
                changed.push((topic.clone(), request.clone()));
            }
            self.partitions.push(Cached { topic, request, result: cached.and_then(|cached| cached.result) });
        }
        (body["SessionId"], body["SessionEpoch"]) = (self.id.into(), self.epoch.into());
        if self.epoch == 0 {
            self.openings += 1;
            body["MaxWaitMs"] = 0.into();
        } else {
            body["Topics"] = nest(changed);
            body["ForgottenTopicsData"] =
                nest(earlier.into_iter().map(|one| (one.topic, one.request["Partition"].clone())));
        }
    }

    /// Adds the partitions that have not changed. Returns false if the response only opens or loses the session.
    pub fn response(&mut self, body: &mut Json) -> bool {
        if self.is_declined {
            return true;
        }
        if body["ErrorCode"] != 0 {
            (self.id, self.epoch) = (0, 0);
            return self.openings >= OPENINGS || LOST.iter().all(|code| body["ErrorCode"] != code.0);
        }
        let mut results = flatten(list(body, "Responses"));
        for cached in &mut self.partitions {
            let is_it = |(topic, result): &&(Json, Json)| {
                *topic == cached.topic && result["PartitionIndex"] == cached.request["Partition"]
            };
            match results.iter().find(is_it) {
                Some((_, result)) => {
                    let remembered = cached.result.insert(result.clone());
                    (remembered["Records"], remembered["AbortedTransactions"]) = (json!({ "hex": "" }), json!([]));
                }
                None => results.extend(cached.result.clone().map(|result| (cached.topic.clone(), result))),
            }
        }
        let place = |(topic, result): &(Json, Json)| {
            self.partitions
                .iter()
                .position(|one| one.topic == *topic && one.request["Partition"] == result["PartitionIndex"])
        };
        results.sort_by_key(place);
        body["Responses"] = nest(results);
        let was_opening = self.epoch == 0;
        self.id = std::mem::replace(&mut body["SessionId"], 0.into()).as_i64().unwrap_or(0);
        self.epoch = if self.id == 0 { 0 } else { self.epoch + 1 };
        self.is_declined = was_opening && self.id == 0;
        !was_opening
    }

    pub fn last_request(&self) -> Option<(ApiVersion, Json)> {
        let body = json!({ "SessionId": self.id, "SessionEpoch": -1, "MaxWaitMs": 0, "Topics": [] });
        self.version.filter(|_| self.id != 0).map(|version| (version, body))
    }
}
