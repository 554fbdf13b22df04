//! The requests that a server received during a client case, with its responses.

use std::time::Instant;

use codec::{ApiKey, ApiVersion, ErrorCode, MessageKind, Protocol, decode_frame};
use messages::owned::{CreateTopicsRequest, CreateTopicsResponse, Message as _, Request as _};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use base::wire::header::{Header, start_of_header};

/// No broker lists a longer name, whatever a scripted response says.
const LONGEST_TOPIC_NAME: usize = 249;
/// The maximum number of values in a recorded request. Each needs a few hundred bytes. Real requests have a few dozen.
pub(super) const VALUES_LIMIT: usize = 20_000;
/// The maximum number of recorded requests. A client that sends more is disconnected.
const REQUEST_LIMIT: usize = 1_000;
/// The maximum number of recorded bytes, requests and responses together.
const RECORD_LIMIT: usize = 1 << 20;

/// A request and its response.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct ServedRequest {
    /// The node that received the request.
    pub node: i32,
    /// The connection number. Connections are numbered from 0 as they are accepted.
    pub connection: usize,
    /// The API and version from the header, or `None` if the frame is too short or malformed.
    pub api: Option<(ApiKey, ApiVersion)>,
    /// The whole request, size included.
    #[serde(with = "base::as_hex")]
    pub request: Vec<u8>,
    /// The arrival time, in milliseconds since the broker started.
    pub at_ms: u64,
    /// The decoded request, or a one-sentence error.
    pub decoded: Result<Request, String>,
    /// The response frame, before `cut` or `split` is applied.
    #[serde(with = "base::as_optional_hex")]
    pub answer: Option<Vec<u8>>,
    /// Whether the script sends the complete frame with the request's correlation id.
    pub delivered: bool,
    /// Whether the client appears to have read the response. This requires that it was sent on time, in order and
    /// without a stray frame, and that the client then sent another request on the same connection.
    pub read: bool,
}

impl ServedRequest {
    /// Whether the request belongs to `api`.
    pub fn is_of(&self, protocol: &Protocol, api: &str) -> bool {
        let key = protocol.api(api, MessageKind::Request).and_then(|spec| spec.api_key);
        self.api.is_some_and(|(exchanged, _)| Some(exchanged) == key)
    }
}

/// A decoded request.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub struct Request {
    /// The request header.
    pub header: Json,
    /// The request body.
    pub body: Json,
    /// The anomalies that a broker may reject, each with its offset in the frame.
    pub anomalies: Vec<String>,
}

/// The progress of the response that a script changes or splits.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Changed {
    #[default]
    NotRequested,
    Sending,
    /// The server wrote its last byte then, or found that the client had left.
    Sent(Instant),
}

#[derive(Debug, Default)]
pub(super) struct Record {
    pub changed: Changed,
    pub exchanges: Vec<ServedRequest>,
    /// The topics whose creation a response confirmed.
    pub created: Vec<String>,
    /// Whether a limit was exceeded. If so, the broker stops answering.
    pub is_full: bool,
    bytes: usize,
}

impl Record {
    /// Records an exchange and returns its index, or `None` if the record is full. There is room for a client to request
    /// the `longest` response again.
    pub fn push(&mut self, exchange: ServedRequest, longest: usize) -> Option<usize> {
        self.bytes += exchange.request.len() + exchange.answer.as_ref().map_or(0, Vec::len);
        self.is_full |= self.exchanges.len() >= REQUEST_LIMIT || self.bytes > RECORD_LIMIT + 4 * longest;
        if self.is_full {
            return None;
        }
        for topic in creations(&exchange).unwrap_or_default().topics {
            let is_listed = topic.error_code == ErrorCode::NONE && topic.name.len() <= LONGEST_TOPIC_NAME;
            if is_listed && !self.created.contains(&topic.name) {
                self.created.push(topic.name);
            }
        }
        self.exchanges.push(exchange);
        Some(self.exchanges.len() - 1)
    }
}

/// Returns the response if the exchange creates topics.
fn creations(exchange: &ServedRequest) -> Option<CreateTopicsResponse> {
    let (key, version) = exchange.api.filter(|(key, _)| *key == CreateTopicsRequest::KEY && exchange.delivered)?;
    exchange.decoded.as_ref().ok().filter(|request| request.body["validateOnly"] != true)?;
    let (_, body) = Header { key, version, correlation_id: 0 }.response_body(exchange.answer.as_ref()?).ok()?;
    CreateTopicsResponse::decode(version, body).ok()
}

/// Decodes a request. Returns `None` if it has more than `most` values.
pub(super) fn decode_request(protocol: &Protocol, frame: &[u8], most: usize) -> Option<Result<Request, String>> {
    let (key, version, _) = start_of_header(frame)?;
    let Some(spec) = protocol.api_by_key(key, MessageKind::Request) else {
        return Some(Err(format!("unknown API key {key}")));
    };
    let Ok(layout) = protocol.frame_layout(spec, version) else {
        return Some(Err(format!("{} has no version {version}", spec.name)));
    };
    let decoded = match decode_frame(&layout, frame) {
        Ok(decoded) => decoded,
        Err(error) => return Some(Err(error.to_string())),
    };
    if decoded.header.nodes().len() + decoded.body.nodes().len() > most {
        return None;
    }
    let anomalies = decoded.header.anomalies().iter().chain(decoded.body.anomalies());
    let anomalies = anomalies.filter(|anomaly| anomaly.kind.is_acceptable());
    Some(Ok(Request {
        header: decoded.header().value().to_json(),
        body: decoded.body().value().to_json(),
        anomalies: anomalies.map(|anomaly| format!("{} at {:#x}", anomaly.kind, anomaly.start)).collect(),
    }))
}
