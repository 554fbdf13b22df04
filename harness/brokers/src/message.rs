//! Encoded requests and decoded responses.

use std::sync::Arc;

use codec::{
    AbsentFields, ApiVersion, FrameLayout, MessageKind, MessageSpec, NodeRef, Protocol, Tree, Value, VersionRange,
    View, decode_frame, encode, header_version, hex, response_version,
};
use serde_json::{Map, Value as Json, json};

use crate::{Step, Token};
use base::case::expect::Datum;
use base::wire::frame::{set_size, sized};
use base::wire::header::CLIENT_ID;

/// Why a request has no bytes, or a response has no values.
#[derive(Debug, thiserror::Error)]
pub enum MessageError {
    /// The API has no definition.
    #[error("no definition of {0}")]
    Undefined(String),
    /// The definition lacks the version.
    #[error(transparent)]
    Version(#[from] codec::SpecError),
    /// The request does not fit its definition.
    #[error(transparent)]
    Encode(#[from] codec::EncodeError),
    /// The broker's bytes are invalid.
    #[error("cannot decode the response: {0}")]
    Decode(codec::DecodeError),
}

/// Transcripts and outcomes store an error as its text.
impl From<MessageError> for String {
    fn from(error: MessageError) -> String {
        error.to_string()
    }
}

/// The body of a request.
pub enum Body<'b> {
    /// As JSON.
    Value(&'b Json),
    /// As bytes.
    Bytes(&'b [u8]),
}

/// An encoded request, with the information needed to decode its response.
#[derive(Clone, Debug)]
pub struct Request {
    /// The API.
    pub api: String,
    /// The API version.
    pub version: ApiVersion,
    /// The correlation id that the response must have.
    pub correlation_id: i32,
    /// The whole frame, including the size.
    pub frame: Vec<u8>,
    /// The combined length of the size prefix and the header, if they are valid.
    header: Option<usize>,
    /// The definition of the response.
    pub response: Arc<MessageSpec>,
    /// The JSON body of a well-formed request, for comparison with the response.
    pub body: Option<Json>,
    /// Whether the request and its response are SASL tokens with only a size prefix.
    pub is_bare: bool,
}

impl Request {
    /// Encodes a well-formed request.
    pub fn new(
        protocol: &Protocol,
        api: &str,
        version: ApiVersion,
        correlation: i32,
        body: &Json,
    ) -> Result<Request, MessageError> {
        let (header, frame) = frame(protocol, api, version, correlation, &Map::new(), None, &Body::Value(body))?;
        Ok(Request { header: Some(header), ..Request::raw(protocol, api, version, correlation, frame)? })
    }

    /// A request with a step's own header fields and header version.
    pub fn with(
        protocol: &Protocol,
        api: &str,
        version: ApiVersion,
        correlation: i32,
        step: &Step,
        body: Body,
    ) -> Result<Request, MessageError> {
        let (header, frame) = frame(protocol, api, version, correlation, &step.header, step.header_version, &body)?;
        let well_formed = step.header_version.is_none() && step.cut == 0;
        let chosen = step.header.get("CorrelationId").and_then(Json::as_i64);
        let correlation = chosen.and_then(|id| i32::try_from(id).ok()).unwrap_or(correlation);
        let mut request = Request::raw(protocol, api, version, correlation, frame)?;
        request.header = step.header_version.is_none().then_some(header);
        if let Body::Value(json) = body
            && well_formed
        {
            request.body = Some(json.clone());
        }
        Ok(request)
    }

    /// Wraps a raw frame. The correlation id is read from the frame if the frame is long enough.
    pub fn raw(
        protocol: &Protocol,
        api: &str,
        version: ApiVersion,
        correlation: i32,
        frame: Vec<u8>,
    ) -> Result<Request, MessageError> {
        let response =
            protocol.api(api, MessageKind::Response).ok_or_else(|| MessageError::Undefined(api.to_owned()))?;
        let held = frame.get(8..12).and_then(|bytes| bytes.try_into().ok()).map(i32::from_be_bytes);
        Ok(Request {
            api: api.to_owned(),
            version,
            correlation_id: held.unwrap_or(correlation),
            frame,
            header: None,
            response: response.clone(),
            body: None,
            is_bare: false,
        })
    }

    /// The API, the version and the correlation id in the header of a frame. The result does not keep the frame.
    pub(crate) fn named_by(protocol: &Protocol, frame: &[u8]) -> Option<Request> {
        let (key, version, correlation_id) = base::wire::header::start_of_header(frame)?;
        let api = protocol.api_by_key(key, MessageKind::Request)?.api_name();
        Request::raw(protocol, api, version, correlation_id, Vec::new()).ok()
    }

    /// Encodes a request that carries a login token.
    pub fn with_token(
        protocol: &Protocol,
        api: &str,
        version: ApiVersion,
        correlation: i32,
        step: &Step,
        (token, bytes): (&Token, &[u8]),
    ) -> Result<Request, MessageError> {
        if token.bare {
            let frame = sized(&[bytes]);
            return Ok(Request { is_bare: true, ..Request::raw(protocol, api, version, correlation, frame)? });
        }
        let body = json!({ "AuthBytes": { "hex": hex(bytes) } });
        Request::with(protocol, api, version, correlation, step, Body::Value(&body))
    }

    /// Whether the header is valid. If so, the response must match the request even if the body is malformed.
    pub fn has_header(&self) -> bool {
        self.header.is_some_and(|header| header <= self.frame.len())
    }

    /// The header bytes and body bytes of a well-formed request.
    pub fn parts(&self) -> (&[u8], &[u8]) {
        self.frame[4..].split_at(self.header.unwrap_or(4) - 4)
    }

    /// Whether the response's definition covers this version.
    pub fn is_defined(&self) -> bool {
        self.response.valid_versions.contains(self.version)
    }

    /// Removes `cut` bytes from the end, appends `append`, and updates the size prefix.
    pub fn mutate(&mut self, cut: usize, append: &[u8]) {
        if cut == 0 && append.is_empty() {
            return;
        }
        self.frame.truncate(self.frame.len().saturating_sub(cut).max(4));
        self.frame.extend_from_slice(append);
        set_size(&mut self.frame);
    }
}

/// Encodes a request. Returns the offset of the body, and the frame.
fn frame(
    protocol: &Protocol,
    api: &str,
    version: ApiVersion,
    correlation: i32,
    header_fields: &Map<String, Json>,
    version_of_header: Option<i16>,
    body: &Body,
) -> Result<(usize, Vec<u8>), MessageError> {
    let request = protocol.api(api, MessageKind::Request).ok_or_else(|| MessageError::Undefined(api.to_owned()))?;
    // A version without a definition uses the header of the highest defined version.
    let header_version =
        version_of_header.map_or_else(|| header_version(request, nearest(request.valid_versions, version)), ApiVersion);
    let mut header = Map::from_iter([
        ("RequestApiKey".to_owned(), json!(request.api_key.map_or(0, |key| key.0))),
        ("RequestApiVersion".to_owned(), json!(version.0)),
        ("CorrelationId".to_owned(), json!(correlation)),
        ("ClientId".to_owned(), json!(CLIENT_ID)),
    ]);
    header.extend(header_fields.clone());
    let mut frame = vec![0; 4];
    frame.extend(encode_json(protocol, "RequestHeader", header_version, &Json::Object(header))?);
    let header = frame.len();
    match body {
        Body::Value(json) => frame.extend(encode_json(protocol, &request.name, version, json)?),
        Body::Bytes(bytes) => frame.extend_from_slice(bytes),
    }
    set_size(&mut frame);
    Ok((header, frame))
}

pub(super) fn encode_json(
    protocol: &Protocol,
    message: &str,
    version: ApiVersion,
    json: &Json,
) -> Result<Vec<u8>, MessageError> {
    let layout = protocol.layout(message, version)?;
    let value = Value::from_json(&layout, json, AbsentFields::Keep)?;
    Ok(encode(&layout, &value)?)
}

/// Returns `version` if it is in the range, or else the range's highest version.
fn nearest(range: VersionRange, version: ApiVersion) -> ApiVersion {
    if range.contains(version) { version } else { range.highest().unwrap_or(version) }
}

/// A decoded response. Values are read in place from the frame.
pub struct Answer<'f> {
    /// The correlation id in the header.
    pub correlation_id: i32,
    /// The version that the response was decoded at.
    pub version: ApiVersion,
    /// The number of trailing bytes after the body, if any.
    pub left: Option<usize>,
    /// A description of the anomalies in the encoding, if any.
    pub liberty: Option<String>,
    layout: FrameLayout,
    frame: &'f [u8],
    tree: Tree,
}

impl<'f> Answer<'f> {
    /// Decodes the response to `request`.
    pub fn read(protocol: &Protocol, request: &Request, bytes: &'f [u8]) -> Result<Answer<'f>, MessageError> {
        Answer::decode(response_layout(protocol, request, bytes)?, bytes)
    }

    /// Decodes the frame of any message.
    pub(super) fn decode(layout: FrameLayout, bytes: &'f [u8]) -> Result<Answer<'f>, MessageError> {
        let frame = decode_frame(&layout, bytes).map_err(MessageError::Decode)?;
        let id = frame.header().get("CorrelationId").and_then(|node| node.integer()).unwrap_or_default();
        let anomalies = frame.header.anomalies().iter().chain(frame.body.anomalies());
        let left = bytes.len().checked_sub(frame.end).filter(|left| *left > 0);
        // List each kind once, because there may be as many anomalies as bytes.
        let mut liberties: Vec<String> = Vec::new();
        for anomaly in anomalies {
            let kind = anomaly.kind.to_string();
            if !liberties.contains(&kind) {
                liberties.push(kind);
            }
        }
        let tree = frame.body;
        Ok(Answer {
            correlation_id: i32::try_from(id).unwrap_or_default(),
            version: layout.body.version(),
            left,
            liberty: (!liberties.is_empty()).then(|| format!("in the response's bytes: {}", liberties.join(", "))),
            layout,
            frame: bytes,
            tree,
        })
    }

    /// The whole frame, including the size.
    pub fn frame(&self) -> &'f [u8] {
        self.frame
    }

    /// The layout of the body.
    pub fn layout(&self) -> &codec::Layout {
        &self.layout.body
    }

    /// The root node of the body.
    pub fn root(&self) -> NodeRef<'_> {
        View::new(&self.layout.body, self.frame, &self.tree).root()
    }

    /// The value at a path such as `Results[0].Configs[Name=retention.ms].Value`.
    pub fn at(&self, path: &str) -> Option<NodeRef<'_>> {
        View::new(&self.layout.body, self.frame, &self.tree).get(path)
    }

    /// The body's values.
    pub fn body(&self) -> Datum<'_> {
        Datum::Node(self.root())
    }

    /// Reads the body's values from a copy of the frame that has the same lengths and counts.
    pub fn body_in<'a>(&'a self, copy: &'a [u8]) -> Datum<'a> {
        Datum::Node(View::new(&self.layout.body, copy, &self.tree).root())
    }

    /// Whether any struct in the response has a field with this name.
    pub fn has_field(&self, name: &str) -> bool {
        self.layout.body.fields().iter().any(|field| &*field.name == name)
    }

    /// The approximate number of values.
    pub fn values(&self) -> usize {
        self.tree.nodes().len()
    }
}

/// Returns the layout of a response. A broker always rejects an ApiVersions version in version 0 (KIP-511).
fn response_layout(protocol: &Protocol, request: &Request, bytes: &[u8]) -> Result<FrameLayout, MessageError> {
    // Skip the size and correlation id: an ApiVersions response has header version 0.
    let body = bytes.get(8..).unwrap_or_default();
    let version = response_version(&request.response, request.version, body);
    let version = nearest(request.response.valid_versions, version);
    Ok(protocol.frame_layout(&request.response, version)?)
}
