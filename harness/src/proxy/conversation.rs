//! Tracks a connection between a client and a broker: matches responses to requests and finds deviations in both.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use codec::{ApiKey, ApiVersion, MessageKind, MessageSpec, Protocol};

use super::limits::{KEPT, WAITING};
use base::api;
use base::capture::Foreign;
use base::case::expect::Datum;
use base::parallel::locked;
use base::rows::word;
use base::wire::header::start_of_header;
use brokers::judge::invariants::{Violation, Watcher, Way};
use records::ReadError;
use show::{Message, Parts};

const BAD_REQUEST: &str = "the client sent a request that the broker may reject";
const LOGIN: &str = "the login may have failed or expired";
const TEXT: &str = "bytes that start with text";

/// After a wrong size, the letters of a password may stand where numbers should be.
pub(super) fn may_be_secret(numbers: &[u8]) -> bool {
    numbers.iter().filter(|byte| byte.is_ascii_graphic()).count() >= 3
}

/// Names an API and a version that have no definition.
pub(super) fn numbers(key: ApiKey, version: ApiVersion) -> String {
    let is_text = may_be_secret([key.0, version.0].map(i16::to_be_bytes).as_flattened());
    if is_text { TEXT.to_owned() } else { format!("API {key}, version {version}") }
}

/// The version range that a broker last advertised for each API key. All connections to the broker share this map.
pub type Advertised = Arc<Mutex<BTreeMap<i16, (i16, i16)>>>;

/// A deviation in a message, or the reason why the message was not checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Remark {
    /// The kind of problem. It contains nothing specific to one message.
    pub what: String,
    /// The location and details. May be empty.
    pub detail: String,
    /// Whether it deviates from the protocol. If not, the message could not be checked.
    pub deviates: bool,
}

impl Remark {
    pub(super) fn new(what: impl Into<String>, detail: impl Into<String>) -> Remark {
        Remark { what: what.into(), detail: detail.into(), deviates: true }
    }

    /// The connection ended within a frame.
    pub(super) fn cut(count: usize) -> Remark {
        Remark::new("the connection closed in the middle of a frame", format!("after {count} bytes"))
    }

    /// The bytes are not the start of a frame.
    pub(super) fn no_frame(bytes: &[u8]) -> Remark {
        let detail = match (Foreign::of(bytes), bytes.first_chunk::<4>()) {
            (Some(other), _) => other.to_string(),
            (_, Some(size)) if !may_be_secret(size) => format!("size {}", i32::from_be_bytes(*size)),
            _ => TEXT.to_owned(),
        };
        Remark::new("not a Kafka frame; the rest of the connection is not checked", detail)
    }

    /// The broker closed the connection without answering these requests.
    pub(super) fn closed(first: &str, more: &str) -> Remark {
        Remark::new("the broker closed the connection without a response", format!("to {first}{more}"))
    }

    /// Turns a deviation into a note that says why it is none.
    pub(super) fn excused(self, why: &str) -> Remark {
        Remark { detail: format!("{}; {why}", self.detail), deviates: false, ..self }
    }

    fn of_violation(Violation { rule, what, .. }: Violation) -> Remark {
        Remark::new(format!("breaks the invariant {}, a {}", rule.name, word(rule.level)), what)
    }

    fn of_records((offset, error): (usize, ReadError)) -> Remark {
        let detail = format!("records at {offset:#x}: {error}");
        match error {
            ReadError::Malformed(_) => Remark::new("malformed records", detail),
            ReadError::OverBudget(_) => Remark { detail, ..Remark::unchecked("too many records to check") },
        }
    }

    fn without_invariants(why: &str) -> Remark {
        Remark { detail: why.to_owned(), ..Remark::unchecked("some invariants were not applied") }
    }

    fn undefined(key: ApiKey, version: ApiVersion) -> Remark {
        Remark { detail: numbers(key, version), ..Remark::unchecked("no definition of this API or version") }
    }

    /// Creates a remark that says why a message was not checked.
    pub fn unchecked(what: &str) -> Remark {
        Remark { what: what.to_owned(), detail: String::new(), deviates: false }
    }
}

/// The result of inspecting a frame.
#[derive(Debug, Default)]
pub struct Heard<'f> {
    /// The API and version that it names, or that its request named.
    pub api: Option<(ApiKey, ApiVersion)>,
    /// The message, decoded as far as possible. `None` for SASL tokens and for messages without a definition.
    pub message: Option<Message<'f>>,
    /// The remarks about the frame.
    pub remarks: Vec<Remark>,
    /// Whether the frame is a raw SASL token, which has no header.
    pub is_token: bool,
}

/// A request in flight.
#[derive(Debug)]
struct Asked {
    /// `None` for a raw SASL token.
    request: Option<(ApiKey, ApiVersion, i32)>,
    /// Whether a response is known to be required. False for a request that was not read in full.
    is_due: bool,
    /// The frame of a request without a remark, and when it was sent.
    kept: Option<(Vec<u8>, Instant)>,
}

/// Whether frames are raw SASL tokens.
#[derive(Debug, PartialEq, Eq)]
enum Tokens {
    No,
    /// The next frame is a token.
    Next,
    /// The last frame was a token. The next may be a token or a request.
    More,
}

/// The state of a connection.
#[derive(Debug)]
pub struct Conversation {
    advertised: Advertised,
    watcher: Arc<Watcher>,
    way: Way,
    waiting: VecDeque<Asked>,
    /// The bytes that `waiting` keeps.
    kept: usize,
    tokens: Tokens,
    reason_to_close: Option<&'static str>,
}

impl Conversation {
    /// A connection to a broker that advertised these versions.
    pub fn new(advertised: Advertised, watcher: Arc<Watcher>, number: usize, broker: SocketAddr) -> Conversation {
        Conversation {
            advertised,
            watcher,
            way: Way { node: Some(broker), connection: Some(number), ..Way::default() },
            waiting: VecDeque::new(),
            kept: 0,
            tokens: Tokens::No,
            reason_to_close: None,
        }
    }

    /// Returns why the protocol lets the broker close this connection without a response, if it does.
    pub fn reason_to_close(&self) -> Option<&'static str> {
        self.reason_to_close
    }

    /// Inspects a request. Returns `None` if too many requests are already in flight.
    pub fn request<'f>(&mut self, protocol: &Protocol, frame: &'f [u8]) -> Option<Heard<'f>> {
        if self.waiting.len() >= WAITING {
            return None;
        }
        let start = start_of_header(frame);
        let spec = start.and_then(|(key, ..)| protocol.api_by_key(key, MessageKind::Request));
        let defined = start.zip(spec).filter(|((_, version, _), spec)| spec.valid_versions.contains(*version));
        if self.tokens == Tokens::Next || self.tokens == Tokens::More && defined.is_none() {
            self.tokens = Tokens::More;
            self.reason_to_close = Some(LOGIN);
            self.waiting.push_back(Asked { request: None, is_due: false, kept: None });
            return Some(Heard { is_token: true, ..Heard::default() });
        }
        self.tokens = Tokens::No;
        let Some((key, version, correlation)) = start else {
            let remark = Remark::new("too short for a request header", format!("{} bytes", frame.len()));
            self.reason_to_close = Some(BAD_REQUEST);
            return Some(Heard { remarks: vec![remark], ..Heard::default() });
        };
        let mut heard = Heard { api: Some((key, version)), ..Heard::default() };
        let facts = api::with_key(key.0);
        let advertised = locked(&self.advertised);
        if !advertised.is_empty() && facts.is_none_or(|facts| !facts.any_version) {
            match advertised.get(&key.0) {
                Some((low, high)) if (low..=high).contains(&&version.0) => {}
                Some((low, high)) => {
                    heard
                        .remarks
                        .push(Remark::new("version not advertised", format!("the broker supports {low}-{high}")));
                }
                None => heard.remarks.push(Remark::new("API not advertised", "")),
            }
        }
        drop(advertised);
        let mut is_due = true;
        match defined {
            Some((_, spec)) => {
                let message = read(protocol, spec, version, frame, &mut heard.remarks);
                let whole = message.as_ref().filter(|message| message.errors().is_empty());
                let body = whole.and_then(Message::body).zip(facts);
                is_due = body.is_none_or(|(body, facts)| facts.is_answered(Datum::Node(body.root())));
                heard.message = message;
            }
            None => heard.remarks.push(Remark::undefined(key, version)),
        }
        let is_sound = heard.remarks.is_empty();
        if is_due {
            let keeps = is_sound && self.kept + frame.len() <= KEPT;
            if is_sound && !keeps {
                heard.remarks.push(Remark::without_invariants("too many bytes are in flight"));
            }
            self.kept += if keeps { frame.len() } else { 0 };
            let kept = keeps.then(|| (frame.to_vec(), Instant::now()));
            self.waiting.push_back(Asked { request: Some((key, version, correlation)), is_due, kept });
        } else {
            self.way.may_be_muted = true;
            self.reason_to_close = Some("that is how a broker rejects an earlier request that has no response");
        }
        if !is_sound {
            self.reason_to_close = Some(BAD_REQUEST);
        }
        Some(heard)
    }

    /// Registers a request that is too large to decode, given its first bytes.
    pub fn large_request(&mut self, start: &[u8]) -> Option<(ApiKey, ApiVersion)> {
        let (key, version, correlation) = start_of_header(start)?;
        self.waiting.push_back(Asked { request: Some((key, version, correlation)), is_due: false, kept: None });
        self.reason_to_close = Some("a request may have exceeded its size limit");
        Some((key, version))
    }

    /// Removes and returns the request that a response belongs to, and whether older requests are still unanswered.
    fn asked(&mut self, start: &[u8]) -> Option<(Asked, bool)> {
        if self.waiting.front().is_some_and(|asked| asked.request.is_none()) {
            return Some((self.waiting.pop_front()?, false));
        }
        let id = i32::from_be_bytes(*start.get(4..)?.first_chunk()?);
        let is_it = |asked: &Asked| asked.request.is_some_and(|(.., correlation)| correlation == id);
        let place = self.waiting.iter().position(is_it)?;
        let overtakes = self.waiting.iter().take(place).any(|asked| asked.is_due);
        let asked = self.waiting.remove(place)?;
        self.kept -= asked.kept.as_ref().map_or(0, |(frame, _)| frame.len());
        Some((asked, overtakes))
    }

    /// Inspects a response.
    pub fn answer<'f>(&mut self, protocol: &Protocol, frame: &'f [u8]) -> Heard<'f> {
        let (mut heard, way) = (Heard::default(), self.note_response());
        let Some((asked, overtakes)) = self.asked(frame) else {
            let id = frame.get(4..).and_then(|rest| Some(i32::from_be_bytes(*rest.first_chunk()?)));
            let detail = id.map_or_else(|| "the frame is too short".to_owned(), |id| id.to_string());
            heard.remarks.push(Remark::new("no request has this correlation id", detail));
            return heard;
        };
        let Some((key, version, _)) = asked.request else { return Heard { is_token: true, ..heard } };
        heard.api = Some((key, version));
        if overtakes {
            heard.remarks.push(Remark::new("answered before an older request", ""));
        }
        let spec = protocol.api_by_key(key, MessageKind::Response);
        // A broker answers an unsupported ApiVersions version with version 0, which every client can read (KIP-511).
        let any = api::with_key(key.0).is_some_and(|facts| facts.any_version);
        match spec.filter(|spec| any || spec.valid_versions.contains(version)) {
            Some(spec) => {
                let version = if spec.valid_versions.contains(version) { version } else { ApiVersion(0) };
                heard.message = read(protocol, spec, version, frame, &mut heard.remarks);
                self.learn(key, version, &heard);
                if let Some((request, sent)) = &asked.kept {
                    let found = self.watcher.judge(request, *sent, frame, way);
                    heard.remarks.extend(found.violations.into_iter().map(Remark::of_violation));
                    heard.remarks.extend(found.limit.map(Remark::without_invariants));
                }
            }
            None => heard.remarks.push(Remark::undefined(key, version)),
        }
        heard
    }

    /// Registers a response that is too large to decode, given its first bytes.
    pub fn large_answer(&mut self, start: &[u8]) -> Option<(ApiKey, ApiVersion)> {
        self.note_response();
        let (key, version, _) = self.asked(start)?.0.request?;
        Some((key, version))
    }

    /// Notes that a response arrives now. Returns the way of its request.
    fn note_response(&mut self) -> Way {
        let way = self.way;
        self.way.previous_response = self.watcher.micros(Instant::now());
        way
    }

    /// Returns the oldest request that still requires a response, and the number of such requests.
    pub fn unanswered(&self) -> Option<((ApiKey, ApiVersion), usize)> {
        let mut due = self.waiting.iter().filter(|asked| asked.is_due);
        let (key, version, _) = due.next()?.request?;
        Some(((key, version), 1 + due.count()))
    }

    /// Records the state that affects later frames: advertised versions and the start of raw SASL tokens.
    fn learn(&mut self, key: ApiKey, version: ApiVersion, heard: &Heard) {
        let Some(body) = heard.message.as_ref().filter(|message| message.errors().is_empty()).and_then(Message::body)
        else {
            return;
        };
        let body = Datum::Node(body.root());
        let is_refused = body.number_of("ErrorCode") != Some(0);
        // A broker closes the connection after a failed login, and when a session expires (KIP-368).
        let expires = body.number_of("SessionLifetimeMs").is_some_and(|lifetime| lifetime > 0);
        if api::with_key(key.0).is_some_and(|facts| facts.login) && (is_refused || expires) {
            self.reason_to_close = Some(LOGIN);
        }
        if is_refused {
            return;
        }
        if api::with_key(key.0).and_then(|facts| facts.bare_tokens) == Some(version.0) {
            self.tokens = Tokens::Next;
        }
        let range = |api: Datum<'_>| {
            let number = |name| i16::try_from(api.number_of(name)?).ok();
            Some((number("ApiKey")?, (number("MinVersion")?, number("MaxVersion")?)))
        };
        let advertised: BTreeMap<_, _> = body.elements_of("ApiKeys").filter_map(range).collect();
        if !advertised.is_empty() {
            *locked(&self.advertised) = advertised;
        }
    }
}

/// Decodes a frame, and notes what is wrong with it.
fn read<'f>(
    protocol: &Protocol,
    spec: &MessageSpec,
    version: ApiVersion,
    frame: &'f [u8],
    remarks: &mut Vec<Remark>,
) -> Option<Message<'f>> {
    let message = Message::read(protocol, spec, version, Parts { size: true, header: true }, frame).ok()?;
    remarks.extend(message.errors().iter().map(|error| Remark::new("does not decode", error.to_string())));
    remarks.extend(message.check_records(false).err().map(Remark::of_records));
    if !message.is_valid() {
        let odd = message.remarks().into_iter().filter(|remark| remark.anomaly.kind.is_acceptable());
        remarks.extend(odd.map(|remark| {
            let place = format!("{} at {:#x}", remark.path, remark.anomaly.start);
            Remark::new(remark.anomaly.kind.to_string(), place.trim_start())
        }));
    }
    Some(message)
}
