//! Completes a partial Fetch response. A broker may return only some of the batches or partitions, and a consumer then
//! fetches the rest.

use codec::ErrorCode;
use messages::owned::fetch_request::FetchPartition;
use messages::owned::fetch_response::PartitionData;
use messages::owned::{FetchRequest, FetchResponse, Message as _, Request as _};

use super::conversation::CaseRun;
use super::own_request::FETCH;
use crate::message::{Answer, Request};
use crate::traffic::Purpose;
use crate::transcript::Received;
use base::timeouts::ANSWER;
use base::wire::frame::sized;
use base::wire::header::Header;

/// A request with a lower byte limit is meant to get a partial response.
const ALL: i32 = 1 << 20;
/// The maximum number of follow-up requests.
const TIMES: usize = 32;
/// The positions of fields in a batch.
const LENGTH_AT: usize = 8;
const MAGIC_AT: usize = 16;
const LAST_OFFSET_DELTA_AT: usize = 23;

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
        let records = all.records.as_mut()?;
        records.truncate(whole_batches(records).map(<[u8]>::len).sum());
        records.append(more.records.as_mut()?);
        for aborted in more.aborted_transactions.take().into_iter().flatten() {
            let listed = all.aborted_transactions.get_or_insert_default();
            if !listed.contains(&aborted) {
                listed.push(aborted);
            }
        }
    }
    has_grown.then_some(())
}

/// The batches before a truncated one. A broker may cut its response at a byte limit of its own, and a consumer then
/// fetches that batch again.
fn whole_batches(mut records: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let length = i32::from_be_bytes(*records.get(LENGTH_AT..)?.first_chunk()?);
        let (batch, rest) = records.split_at_checked(LENGTH_AT + 4 + usize::try_from(length).ok()?)?;
        records = rest;
        Some(batch)
    })
}

/// The offset after the last whole one of these batches.
fn behind(records: &[u8]) -> Option<i64> {
    let last = whole_batches(records).last()?;
    let base_offset = i64::from_be_bytes(*last.first_chunk()?);
    if *last.get(MAGIC_AT)? < 2 {
        // In the old formats, a compressed message has the offset of its last record.
        return base_offset.checked_add(1);
    }
    let last_offset_delta = u32::from_be_bytes(*last.get(LAST_OFFSET_DELTA_AT..)?.first_chunk()?);
    base_offset.checked_add(i64::from(last_offset_delta) + 1)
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

#[cfg(test)]
mod tests {
    use messages::owned::fetch_request::FetchTopic;
    use messages::owned::fetch_response::FetchableTopicResponse;

    use super::*;

    /// A batch of 100 bytes with two offsets.
    fn batch(offset: i64) -> Vec<u8> {
        let mut bytes = [&offset.to_be_bytes()[..], &88_i32.to_be_bytes(), &[0; 11], &1_i32.to_be_bytes()].concat();
        bytes[MAGIC_AT] = 2;
        bytes.resize(100, 0);
        bytes
    }

    fn response(records: &[u8]) -> FetchResponse {
        let mut partition = PartitionData::default();
        (partition.high_watermark, partition.records) = (6, Some(records.to_vec()));
        let mut topic = FetchableTopicResponse::default();
        topic.partitions.push(partition);
        let mut response = FetchResponse::default();
        response.responses.push(topic);
        response
    }

    fn request() -> FetchRequest {
        let mut topic = FetchTopic::default();
        topic.partitions.push(FetchPartition::default());
        let mut request = FetchRequest::default();
        request.topics.push(topic);
        request
    }

    #[test]
    fn a_batch_that_is_cut_at_any_byte_is_fetched_again() {
        let log = [0, 2, 4].map(batch).concat();
        for cut in 0..100 {
            let (mut asked, mut whole) = (request(), response(&log[..100 + cut]));
            for (offset, start) in [(2, 100), (4, 200)] {
                assert_eq!(moves_on(&mut asked, &mut whole), Some(true), "{cut}");
                assert_eq!(asked.topics[0].partitions[0].fetch_offset, offset);
                append(&mut asked, &mut whole, response(&log[start..log.len().min(start + 100 + cut)])).unwrap();
            }
            assert_eq!(moves_on(&mut asked, &mut whole), Some(false));
            assert_eq!(whole.responses[0].partitions[0].records.as_ref(), Some(&log), "{cut}");
        }
    }

    #[test]
    fn a_message_of_an_old_format_has_one_offset() {
        for magic in [0, 1] {
            let mut message = batch(4);
            message[MAGIC_AT] = magic;
            assert_eq!(behind(&message), Some(5));
        }
    }

    #[test]
    fn a_batch_that_never_comes_whole_ends_the_reading() {
        let log = [0, 2].map(batch).concat();
        let (mut asked, mut whole) = (request(), response(&log[..199]));
        assert_eq!(moves_on(&mut asked, &mut whole), Some(true));
        assert_eq!(append(&mut asked, &mut whole, response(&log[100..199])), None);
    }
}
