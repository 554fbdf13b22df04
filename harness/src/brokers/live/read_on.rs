//! Completes a partial Fetch response. A broker may return only some of the batches or partitions, and a consumer then
//! fetches the rest.

use codec::ErrorCode;
use messages::owned::fetch_request::FetchPartition;
use messages::owned::fetch_response::PartitionData;
use messages::owned::{FetchRequest, FetchResponse, Message as _, Request as _};

use super::conversation::CaseRun;
use super::own_request::FETCH;
use crate::brokers::message::{Answer, Request};
use crate::brokers::traffic::Purpose;
use crate::brokers::transcript::Received;
use crate::timeouts::ANSWER;
use crate::wire::frame::sized;
use crate::wire::header::Header;

/// A request with a lower byte limit is meant to get a partial response.
const ALL: i32 = 1 << 20;
/// The maximum number of follow-up requests.
const TIMES: usize = 32;

/// Each requested partition with its result. `None` if one has none.
fn results<'a>(
    asked: &'a mut FetchRequest,
    response: &'a mut FetchResponse,
) -> Option<Vec<(&'a mut FetchPartition, &'a mut PartitionData)>> {
    let mut found = Vec::new();
    for topic in &mut response.responses {
        let (name, id) = (&topic.topic, topic.topic_id);
        found.extend(topic.partitions.iter_mut().map(|result| ((name, id, result.partition_index), result)));
    }
    let mut pairs = Vec::new();
    for topic in &mut asked.topics {
        for position in &mut topic.partitions {
            let at = found.iter().position(|(key, _)| *key == (&topic.topic, topic.topic_id, position.partition))?;
            pairs.push((position, found.swap_remove(at).1));
        }
    }
    Some(pairs)
}

/// Moves each position behind its records. Returns whether one has moved, and a log has more.
fn moves_on(asked: &mut FetchRequest, whole: &mut FetchResponse) -> Option<bool> {
    let reads_committed = asked.isolation_level != 0;
    let (mut has_moved, mut has_more) = (false, false);
    for (position, result) in results(asked, whole)? {
        if let Some(next) = result.records.as_deref().and_then(behind).filter(|next| *next > position.fetch_offset) {
            (position.fetch_offset, has_moved) = (next, true);
        }
        let end = if reads_committed { result.last_stable_offset } else { result.high_watermark };
        has_more |= result.error_code == ErrorCode::NONE && position.fetch_offset < end;
    }
    Some(has_moved && has_more)
}

/// Adds the records of a follow-up request. `None` if it gets no further.
fn append(asked: &mut FetchRequest, whole: &mut FetchResponse, mut more: FetchResponse) -> Option<()> {
    let mut positions = asked.clone();
    let mut has_grown = false;
    for ((position, all), (_, more)) in results(asked, whole)?.into_iter().zip(results(&mut positions, &mut more)?) {
        // Records that get no further would show as duplicates, which the broker does not have.
        if more.records.as_deref().and_then(behind) <= Some(position.fetch_offset) {
            continue;
        }
        has_grown = true;
        all.records.as_mut()?.append(more.records.as_mut()?);
        for aborted in more.aborted_transactions.take().into_iter().flatten() {
            let listed = all.aborted_transactions.get_or_insert_default();
            if !listed.contains(&aborted) {
                listed.push(aborted);
            }
        }
    }
    has_grown.then_some(())
}

/// The offset after the last of these batches.
fn behind(mut records: &[u8]) -> Option<i64> {
    let mut next = None;
    while let Some(header) = records.first_chunk::<27>() {
        let number = |at: usize| header[at..at + 4].iter().fold(0, |number, byte| number << 8 | i64::from(*byte));
        next = Some((number(0) << 32 | number(4)) + number(23) + 1);
        records = records.get(12 + usize::try_from(number(8)).ok()?..)?;
    }
    next
}

impl CaseRun<'_, '_> {
    /// If a Fetch returned only some of the records, fetches the rest and returns a combined response.
    pub(super) fn read_on(&self, index: usize, request: &Request, frame: &[u8]) -> Option<Vec<u8>> {
        let version = request.body.as_ref().filter(|_| request.api == FETCH).map(|_| request.version)?;
        let mut asked = FetchRequest::decode(version, request.parts().1).ok()?;
        let limits = asked.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.partition_max_bytes);
        if limits.min()?.min(asked.max_bytes) < ALL || asked.session_id != 0 {
            return None;
        }
        // Re-encoding would hide anomalies in the first response.
        let first = Answer::read(self.broker.protocol, request, frame).ok()?;
        if first.liberty.is_some() || first.left.is_some() {
            return None;
        }
        let header = Header { key: FetchRequest::KEY, version, correlation_id: request.correlation_id };
        let read = |frame: &[u8]| FetchResponse::decode(version, header.response_body(frame).ok()?.1).ok();
        let mut whole = read(frame)?;
        if !moves_on(&mut asked, &mut whole)? {
            return None;
        }
        // Use a new connection, so that a late response is not mistaken for the next step's.
        let mut connection = self.open_for(&self.case.steps[index]).ok()?;
        (asked.session_id, asked.session_epoch) = (0, -1);
        for _ in 0..TIMES {
            let mut follow_up = request.clone();
            follow_up.frame = sized(&[request.parts().0, &asked.encode(version).ok()?]);
            let posted = self.post(Purpose::After(index), None, &follow_up);
            connection.send(&Vec::from_iter(posted.bytes()));
            let Received::Frame(frame) = self.collect(&mut connection, (&follow_up, posted), ANSWER, true) else {
                return None;
            };
            let more = read(&frame)?;
            if more.throttle_time_ms > 0 {
                self.broker.quirks.throttles.note();
            }
            append(&mut asked, &mut whole, more)?;
            if !moves_on(&mut asked, &mut whole)? {
                break;
            }
        }
        let body_start = frame.len() - header.response_body(frame).ok()?.1.len();
        Some(sized(&[&frame[4..body_start], &whole.encode(version).ok()?]))
    }
}
