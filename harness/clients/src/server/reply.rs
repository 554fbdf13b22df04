//! A scripted reply, and the frames that it describes. Its body is JSON, as in a case.

use codec::{
    AbsentFields, ApiVersion, EncodeError, FrameLayout, Layout, MessageSpec, Protocol, UNSUPPORTED_VERSION, Value,
    VersionRange, encode_frame, header_version, parse_hex,
};
use messages::owned::{ApiVersionsRequest, MetadataRequest, Request as _};
use serde::{Deserialize, Deserializer, de};
use serde_json::{Map, Value as Json};

use super::changes;
use super::model::{Move, TOPIC_OPERATIONS};
use base::api;
use base::wire::frame::{set_size, sized};

/// The bit mask of all operations on a cluster.
const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;
/// The offset that `wrong_correlation` and `stray` add to the correlation id. No client has this many requests in
/// flight.
const WRONG_CORRELATION: i32 = 1_000_000;

/// Describes how the broker answers requests of one API. Unless `hex` or `frame` is set, the broker starts from the
/// default response, merges in `value` and applies the other fields.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reply {
    /// The API name. In a case file, the default is the API that the case's operation calls.
    #[serde(default)]
    pub api: String,
    /// Matches only requests to this node.
    pub node: Option<i32>,
    /// Matches at most this many requests.
    pub times: Option<u32>,
    /// Matches only after the broker has received a request of this API.
    pub after: Option<String>,
    /// Matches only requests of these versions. The default is all versions.
    #[serde(default, deserialize_with = "range")]
    pub versions: Option<VersionRange>,
    /// The response body, structured as in the definition. Fields that the version lacks are dropped. So are results
    /// for resources that the request does not name, unless `unasked` is set.
    pub value: Option<Json>,
    /// The lengths of successive frames in bytes, including the size prefix. `$fill` in `value` expands to reach each
    /// length. The last length applies to all later frames.
    #[serde(default)]
    pub sizes: Vec<usize>,
    /// Changes the body in the same way as the derived codec case of this name. Has no effect if this version has no
    /// such case.
    pub change: Option<String>,
    /// Hex bytes that replace everything after the last address in the body, or the whole body if it has no address.
    /// Addresses are kept so that the client is never sent to another machine.
    pub tail: Option<String>,
    /// Keeps results for resources that the request does not name.
    #[serde(default)]
    pub unasked: bool,
    /// Header fields to override, such as `_tags`.
    #[serde(default)]
    pub header: Map<String, Json>,
    /// The body in hex. The broker prepends a correct size and header.
    pub hex: Option<String>,
    /// The whole frame in hex: size, header and body.
    pub frame: Option<String>,
    /// Removes this many bytes from the end of the frame and adjusts the size prefix.
    #[serde(default)]
    pub truncate: usize,
    /// Sends only this many bytes of the frame, then closes the connection.
    pub cut: Option<usize>,
    /// Delays the response by this many milliseconds.
    #[serde(default)]
    pub delay_ms: u64,
    /// Writes the frame in pieces of this many bytes.
    pub split: Option<usize>,
    /// Closes the connection instead of answering.
    #[serde(default)]
    pub close: bool,
    /// Sends no response and keeps the connection open.
    #[serde(default)]
    pub silent: bool,
    /// Answers with a correlation id that matches no request.
    #[serde(default)]
    pub wrong_correlation: bool,
    /// A body to send before the response, with a correlation id that matches no request.
    pub stray: Option<Json>,
    /// Holds the response until the next request on the connection is answered, so that the two arrive out of order.
    #[serde(default)]
    pub hold: bool,
    /// Leaders and coordinators that move when the request arrives, before it is handled.
    #[serde(default)]
    pub moves: Vec<Move>,
    /// Sets the broker's clock ahead by this many milliseconds when the request arrives.
    #[serde(default)]
    pub advance_ms: u32,
}

fn range<'de, D: Deserializer<'de>>(from: D) -> Result<Option<VersionRange>, D::Error> {
    String::deserialize(from)?.parse().map(Some).map_err(de::Error::custom)
}

impl Reply {
    /// Whether this reply matches a request, given that it has been used `used` times.
    pub fn fits(&self, api: &str, version: ApiVersion, node: i32, used: u32, was_asked: &dyn Fn(&str) -> bool) -> bool {
        self.api == api
            && self.node.is_none_or(|of| of == node)
            && self.after.as_ref().is_none_or(|api| was_asked(api))
            && self.versions.is_none_or(|versions| versions.contains(version))
            && self.times.is_none_or(|times| used < times)
    }

    /// Whether this reply supplies its own response body.
    pub fn has_body(&self) -> bool {
        self.value.is_some() || self.hex.is_some() || self.frame.is_some()
    }

    /// Whether this reply has a string of many MB.
    pub(crate) fn has_long_string(&self) -> bool {
        self.change.as_deref().is_some_and(changes::is_long)
    }

    /// The approximate size of its longest response, or 0 if it is of ordinary size.
    pub fn longest(&self) -> usize {
        if self.has_long_string() { changes::LONG } else { self.sizes.iter().copied().max().unwrap_or(0) }
    }

    /// Whether a response of `length` bytes is sent in full and with the request's correlation id.
    pub(super) fn delivers(&self, length: usize) -> bool {
        !(self.close || self.silent || self.wrong_correlation || self.cut.is_some_and(|cut| cut < length))
    }

    /// Whether a client may drop the connection before it reads the response.
    pub(super) fn is_odd(&self) -> bool {
        !self.delivers(usize::MAX) || self.stray.is_some() || self.hold || self.delay_ms > 0
    }
}

/// Returns the bytes that `reply` sends for a request whose normal response is `body`.
pub fn replied(
    protocol: &'static Protocol,
    spec: &MessageSpec,
    (version, correlation_id): (ApiVersion, i32),
    asked: Json,
    body: &Json,
    reply: &Reply,
) -> Option<Vec<u8>> {
    let answering = Answering { protocol, spec, version, correlation_id, asked: Some(&asked), normal: Some(body) };
    let Frames { stray, answer } = answering.frames(reply)?;
    Some([stray.unwrap_or_default(), answer].concat())
}

/// The frames sent for one request.
pub(super) struct Frames {
    /// An unsolicited frame, sent before the response.
    pub stray: Option<Vec<u8>>,
    pub answer: Vec<u8>,
}

/// The context for answering one request.
pub(super) struct Answering<'a> {
    pub protocol: &'a Protocol,
    pub spec: &'a MessageSpec,
    pub version: ApiVersion,
    pub correlation_id: i32,
    /// The body of the request, if it could be decoded.
    pub asked: Option<&'a Json>,
    /// The response without a script, if there is one.
    pub normal: Option<&'a Json>,
}

impl Answering<'_> {
    /// Returns the frames to send, or `None` if the broker should close the connection.
    pub fn frames(&self, reply: &Reply) -> Option<Frames> {
        let none = Map::new();
        let wrong_id = self.correlation_id.wrapping_add(WRONG_CORRELATION);
        let stray = match &reply.stray {
            Some(body) => Some(self.encode(body, &none, wrong_id)?),
            None => None,
        };
        let id = if reply.wrong_correlation { wrong_id } else { self.correlation_id };
        let mut answer = match (&reply.frame, &reply.hex) {
            (Some(frame), _) => parse_hex(frame).ok()?,
            (None, Some(body)) => self.with_header(&parse_hex(body).ok()?, &reply.header, id)?,
            (None, None) => {
                let value = match &reply.value {
                    Some(value) => Some(records::packed(self.spec, value.clone()).ok()?),
                    None => None,
                };
                let body = match (value, self.normal.cloned()) {
                    (Some(Json::Object(value)), Some(Json::Object(mut honest))) => {
                        honest.extend(value);
                        let body = honest.into();
                        with_operations(self.asked, if reply.unasked { body } else { self.asked_only(body) })
                    }
                    (Some(value), _) if reply.unasked => value,
                    (Some(value), _) => self.asked_only(value),
                    (None, honest) => honest?,
                };
                let changed = match (&reply.tail, &reply.change) {
                    (Some(tail), _) => Some(self.with_tail(&body, &parse_hex(tail).ok()?)?),
                    (None, change) => change.as_ref().and_then(|change| self.changed(&body, change)),
                };
                match (changed, reply.sizes.first()) {
                    (Some(bytes), _) => self.with_header(&bytes, &reply.header, id)?,
                    (None, Some(size)) => self.filled(&body, *size, &reply.header, id)?,
                    (None, None) => self.encode(&body, &reply.header, id)?,
                }
            }
        };
        if reply.truncate > 0 {
            answer.resize(answer.len().saturating_sub(reply.truncate).max(4), 0);
            set_size(&mut answer);
        }
        Some(Frames { stray, answer })
    }

    /// Encodes a body with the named change applied.
    fn changed(&self, body: &Json, change: &str) -> Option<Vec<u8>> {
        let layout = self.layout(body)?.body;
        let value = fitting_value(&layout, body).ok()?;
        changes::changed(self.protocol, self.spec, layout.version(), &value, change)
    }

    /// Encodes a body and replaces everything after its last address with `tail`.
    fn with_tail(&self, body: &Json, tail: &[u8]) -> Option<Vec<u8>> {
        let layout = self.layout(body)?.body;
        let mut bytes = codec::encode(&layout, &fitting_value(&layout, body).ok()?).ok()?;
        bytes.truncate(behind_addresses(&layout, &bytes));
        bytes.extend_from_slice(tail);
        Some(bytes)
    }

    /// Encodes a frame of exactly `size` bytes. Each `$fill` in turn expands as far as needed, up to its maximum.
    fn filled(&self, body: &Json, size: usize, header: &Map<String, Json>, id: i32) -> Option<Vec<u8>> {
        let mut missing = 0;
        // A longer string may need a longer length prefix. The second attempt can overshoot, and the third corrects
        // that.
        for _ in 0..4 {
            let frame = self.encode(&fill(body, &mut missing.clone()), header, id)?;
            if frame.len() == size {
                return Some(frame);
            }
            missing = (missing + size).checked_sub(frame.len())?;
        }
        None
    }

    /// Returns the layout for this response. An ApiVersions response with error 35 uses version 0 (KIP-511).
    fn layout(&self, body: &Json) -> Option<FrameLayout> {
        let refused = body.get("ErrorCode").and_then(Json::as_i64) == Some(UNSUPPORTED_VERSION.into());
        let v0 = self.spec.api_key == Some(ApiVersionsRequest::KEY) && refused;
        self.protocol.frame_layout(self.spec, if v0 { ApiVersion(0) } else { self.version }).ok()
    }

    fn encode(&self, body: &Json, header: &Map<String, Json>, correlation_id: i32) -> Option<Vec<u8>> {
        let layout = self.layout(body)?;
        let header = self.header(&layout, header, correlation_id)?;
        let body = fitting_value(&layout.body, body).ok()?;
        encode_frame(&layout, &header, &body).ok()
    }

    fn header(&self, layout: &FrameLayout, header: &Map<String, Json>, correlation_id: i32) -> Option<Value> {
        let mut header = header.clone();
        header.insert("CorrelationId".to_owned(), correlation_id.into());
        fitting_value(&layout.header, &header.into()).ok()
    }

    /// Prepends a size and a header to a raw body.
    pub fn with_header(&self, body: &[u8], header: &Map<String, Json>, correlation_id: i32) -> Option<Vec<u8>> {
        let version = header_version(self.spec, self.version);
        let layout = self.protocol.layout("ResponseHeader", version).ok()?;
        let layout = FrameLayout { header: layout.clone(), body: layout };
        let header = self.header(&layout, header, correlation_id)?;
        Some(sized(&[&codec::encode(&layout.header, &header).ok()?, body]))
    }

    /// Removes the results for resources that the request does not name.
    fn asked_only(&self, mut body: Json) -> Json {
        let facts = api::named(self.spec.api_name());
        let Some((facts, kind)) = facts.and_then(|facts| Some((facts, facts.operation.as_ref()?))) else { return body };
        if kind.records {
            return body;
        }
        let Some(asked) = self.asked.and_then(|asked| facts.asked(asked)) else { return body };
        // Metadata version 0 has no null: an empty list means all topics.
        if asked.is_empty() && self.version == ApiVersion(0) && self.spec.api_key == Some(MetadataRequest::KEY) {
            return body;
        }
        let asked: Vec<Vec<Json>> = asked.iter().map(|resource| kind.identity(resource)).collect();
        if let Some(results) = body.get_mut(facts.results_in()).and_then(Json::as_array_mut) {
            kind.retain(results, |identity| asked.contains(&identity) || identity.contains(&Json::Null));
        }
        body
    }
}

/// Adds authorized operations to Metadata if requested. Everything is allowed, as on a broker without an
/// authorizer.
pub(super) fn with_operations(asked: Option<&Json>, mut body: Json) -> Json {
    let asks = |field| asked.is_some_and(|asked| asked.get(field) == Some(&Json::Bool(true)));
    let set = |fields: &mut Json, name: &str, operations: i32| {
        if let Some(fields) = fields.as_object_mut() {
            fields.entry(name).or_insert_with(|| operations.into());
        }
    };
    if asks("IncludeClusterAuthorizedOperations") {
        set(&mut body, "ClusterAuthorizedOperations", CLUSTER_OPERATIONS);
    }
    if asks("IncludeTopicAuthorizedOperations") {
        let topics = body.get_mut("Topics").and_then(Json::as_array_mut);
        topics.into_iter().flatten().for_each(|topic| set(topic, "TopicAuthorizedOperations", TOPIC_OPERATIONS));
    }
    body
}

/// The maximum length of the string that replaces one `$fill`.
const FILL: usize = 30_000;

/// Returns the offset just past the last host and port in a body.
pub fn behind_addresses(layout: &Layout, body: &[u8]) -> usize {
    let mut end = 0;
    if let Ok(read) = codec::decode(layout, body) {
        read.view().walk(&mut |_, _, node| {
            if node.layout_field().is_some_and(|field| ["Host", "Port"].contains(&&*field.name)) {
                end = end.max(node.node().end as usize);
            }
        });
    }
    end
}

/// Replaces each `$fill` with a string, using up to `left` bytes in total. Subtracts the bytes used from `left`.
fn fill(body: &Json, left: &mut usize) -> Json {
    match body {
        Json::String(text) if text == "$fill" => {
            let length = FILL.min(*left);
            *left -= length;
            "x".repeat(length).into()
        }
        Json::Object(fields) => fields.iter().map(|(name, value)| (name.clone(), fill(value, left))).collect(),
        Json::Array(elements) => elements.iter().map(|element| fill(element, left)).collect(),
        other => other.clone(),
    }
}

/// Converts a header or body to one version, dropping fields and unknown tags that the version cannot hold.
pub fn fitting_value(layout: &Layout, body: &Json) -> Result<Value, EncodeError> {
    fn without_tags(body: &Json) -> Json {
        match body {
            Json::Object(fields) => {
                let kept = fields.iter().filter(|(name, _)| *name != "_tags");
                kept.map(|(name, value)| (name.clone(), without_tags(value))).collect()
            }
            Json::Array(elements) => elements.iter().map(without_tags).collect(),
            other => other.clone(),
        }
    }
    if layout.flexible() {
        return Value::from_json(layout, body, AbsentFields::Drop);
    }
    Value::from_json(layout, &without_tags(body), AbsentFields::Drop)
}
