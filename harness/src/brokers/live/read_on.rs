//! Completes a partial Fetch response. A broker may return only some of the batches, and a consumer then fetches the
//! rest.

use messages::owned::fetch_response::PartitionData;
use messages::owned::{FetchRequest, FetchResponse, Message as _, Request as _};

use super::conversation::CaseRun;
use super::own_request::FETCH;
use crate::brokers::message::{Answer, Request};
use crate::brokers::traffic::Purpose;
use crate::brokers::transcript::Received;
use crate::interrupt::Urgency;
use crate::timeouts::ANSWER;
use crate::wire::frame::sized;
use crate::wire::header::Header;

/// A request with a lower byte limit is meant to get a partial response.
const ALL: i32 = 1 << 20;
/// The maximum number of follow-up requests.
const TIMES: usize = 32;

fn only_partition(response: &mut FetchResponse) -> Option<&mut PartitionData> {
    response.responses.first_mut()?.partitions.first_mut()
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
    /// If a single-partition Fetch returned only some of the records, fetches the rest and returns a combined response.
    pub(super) fn read_on(&self, index: usize, request: &Request, frame: &[u8]) -> Option<Vec<u8>> {
        let version = request.body.as_ref().filter(|_| request.api == FETCH).map(|_| request.version)?;
        let mut asked = FetchRequest::decode(version, request.parts().1).ok()?;
        let [topic] = &asked.topics[..] else { return None };
        let [partition] = &topic.partitions[..] else { return None };
        if asked.max_bytes.min(partition.partition_max_bytes) < ALL || asked.session_id != 0 {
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
        let all = only_partition(&mut whole)?;
        let end = if asked.isolation_level == 0 { all.high_watermark } else { all.last_stable_offset };
        let next = |all: &PartitionData| behind(all.records.as_deref()?);
        next(all).filter(|next| *next < end)?;
        // Use a new connection, so that a late response is not mistaken for the next step's.
        let mut connection = self.broker.open(Urgency::Case).ok()?;
        (asked.session_id, asked.session_epoch) = (0, -1);
        for _ in 0..TIMES {
            asked.topics[0].partitions[0].fetch_offset = next(all)?;
            let mut follow_up = request.clone();
            follow_up.frame = sized(&[request.parts().0, &asked.encode(version).ok()?]);
            let posted = self.post(Purpose::After(index), None, &follow_up);
            connection.send(&Vec::from_iter(posted.bytes()));
            let Received::Frame(frame) = self.collect(&mut connection, (&follow_up, posted), ANSWER, true) else {
                return None;
            };
            let mut more = read(&frame)?;
            if more.throttle_time_ms > 0 {
                self.broker.quirks.throttles.note();
            }
            // A response that gets no further would show as duplicates, which the broker does not have.
            let more = only_partition(&mut more).filter(|more| next(more) > next(all))?;
            all.records.as_mut()?.append(more.records.as_mut()?);
            for aborted in more.aborted_transactions.take().into_iter().flatten() {
                let listed = all.aborted_transactions.get_or_insert_default();
                if !listed.contains(&aborted) {
                    listed.push(aborted);
                }
            }
            if next(all) >= Some(end) {
                break;
            }
        }
        let body_start = frame.len() - header.response_body(frame).ok()?.1.len();
        Some(sized(&[&frame[4..body_start], &whole.encode(version).ok()?]))
    }
}
