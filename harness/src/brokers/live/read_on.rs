//! Completes a partial Fetch response. A broker may return only some of the batches, and a consumer then fetches the
//! rest.

use messages::owned::{FetchRequest, FetchResponse, Message as _, Request as _};

use super::LiveBroker;
use super::own_request::FETCH;
use crate::brokers::message::{Answer, Request};
use crate::brokers::transcript::Received;
use crate::interrupt::Urgency;
use crate::timeouts::ANSWER;
use crate::wire::frame::sized;
use crate::wire::header::Header;

/// A request with a lower byte limit is meant to get a partial response.
const ALL: i32 = 1 << 20;
/// The maximum number of follow-up requests.
const TIMES: usize = 32;

/// The records of the first partition.
fn records(response: &mut FetchResponse) -> Option<&mut Vec<u8>> {
    response.responses.first_mut()?.partitions.first_mut()?.records.as_mut()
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

impl LiveBroker<'_> {
    /// If a single-partition Fetch returned only some of the records, fetches the rest and returns a combined response.
    pub(super) fn read_on(&self, request: &Request, frame: &[u8]) -> Option<Vec<u8>> {
        let version = request.body.as_ref().filter(|_| request.api == FETCH).map(|_| request.version)?;
        let mut asked = FetchRequest::decode(version, request.parts().1).ok()?;
        let [topic] = &asked.topics[..] else { return None };
        let [partition] = &topic.partitions[..] else { return None };
        if asked.max_bytes.min(partition.partition_max_bytes) < ALL
            || asked.isolation_level != 0
            || asked.session_id != 0
        {
            return None;
        }
        // Re-encoding would hide anomalies in the first response.
        let first = Answer::read(self.protocol, request, frame).ok()?;
        if first.liberty.is_some() || first.left.is_some() {
            return None;
        }
        let header = Header { key: FetchRequest::KEY, version, correlation_id: request.correlation_id };
        let read = |frame: &[u8]| FetchResponse::decode(version, header.response_body(frame).ok()?.1).ok();
        let mut whole = read(frame)?;
        let end = whole.responses.first()?.partitions.first()?.high_watermark;
        let all = records(&mut whole)?;
        // Use a new connection, so that a late response is not mistaken for the next step's.
        let mut connection = self.open(Urgency::Case).ok()?;
        for _ in 0..TIMES {
            asked.topics[0].partitions[0].fetch_offset = behind(all).filter(|next| *next < end)?;
            connection.send(&header.request(&asked.encode(version).ok()?));
            let Received::Frame(frame) = connection.receive(ANSWER) else { return None };
            let mut more = read(&frame)?;
            if more.throttle_time_ms > 0 {
                self.quirks.throttles.note();
            }
            // A response that gets no further would show as duplicates, which the broker does not have.
            let more = records(&mut more).filter(|more| behind(more) > behind(all))?;
            all.append(more);
            if behind(all) >= Some(end) {
                break;
            }
        }
        let body_start = frame.len() - header.response_body(frame).ok()?.1.len();
        Some(sized(&[&frame[4..body_start], &whole.encode(version).ok()?]))
    }
}
