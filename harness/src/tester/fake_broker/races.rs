//! Faults that show only while requests overlap. Each case passes alone, and only a whole run catches them.

use std::time::Duration;

use codec::ErrorCode;
use messages::owned::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use messages::owned::{create_topics_response::CreatableTopicResult, *};

use super::fault::{Fault, Wrong};
use clients::server::model::{Api, Call, Model};

/// How long a request holds its lock.
const WORK: Duration = Duration::from_millis(1);
/// No resource has this type, so the model's configs can keep the lock.
const LOCK: i8 = -1;
/// The topics that a small broker has room for.
const ROOM: usize = 60;

/// Serves one request of an API at a time. Returns `None` for one that arrives meanwhile.
fn unless_busy<R: Api>(model: &mut Model, call: &mut Call, asked: &R) -> Option<R::Response>
where
    R::Response: Default,
{
    let lock = model.settings.entry((LOCK, call.api.to_owned())).or_default();
    if *lock.entry("holder".to_owned()).or_insert_with(|| call.number.to_string()) != call.number.to_string() {
        return None;
    }
    if call.arrived.is_some_and(|arrived| model.clock.now() < arrived + WORK) {
        // The server drops this response, and asks again.
        call.waits = WORK;
        return Some(Default::default());
    }
    lock.clear();
    call.waits = Duration::ZERO;
    Some(asked.answer(model, call))
}

fn no_topic(asked: &CreateTopicsRequest) -> CreateTopicsResponse {
    let refused = CreatableTopicResult { error_code: ErrorCode::INVALID_PARTITIONS, ..Default::default() };
    let topics = asked.topics.iter().map(|topic| CreatableTopicResult { name: topic.name.clone(), ..refused.clone() });
    CreateTopicsResponse { topics: topics.collect(), ..Default::default() }
}

fn no_commit(asked: &OffsetCommitRequest) -> OffsetCommitResponse {
    let refused = |partition_index| OffsetCommitResponsePartition {
        partition_index,
        error_code: ErrorCode::UNKNOWN_SERVER_ERROR,
    };
    let topics = asked.topics.iter().map(|topic| OffsetCommitResponseTopic {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partitions: topic.partitions.iter().map(|partition| refused(partition.partition_index)).collect(),
    });
    OffsetCommitResponse { topics: topics.collect(), ..Default::default() }
}

/// The last one is a healthy broker that looks alike.
pub const RACES: &[Fault] = faults! {
    OffsetCommitRequest {
        "overlapping-commits-fail": "a commit fails while another is under way", []
            => "", Instead(|model, call, asked| unless_busy(model, call, asked).unwrap_or_else(|| no_commit(asked)));
    }
    CreateTopicsRequest {
        "overlapping-creations-fail": "a new topic gets INVALID_PARTITIONS while another is being created", []
            => "", Instead(|model, call, asked| unless_busy(model, call, asked).unwrap_or_else(|| no_topic(asked)));
        "room-for-few-topics": "legal: with 60 topics, a further one gets INVALID_PARTITIONS", []
            => "", Instead(|model, call, asked| if model.topics.len() < ROOM { asked.answer(model, call) } else { no_topic(asked) });
    }
};
