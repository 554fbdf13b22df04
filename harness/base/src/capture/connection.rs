//! Reassembles both directions of a TCP connection, and pairs its responses with its requests.

use codec::{ApiKey, ApiVersion, FRAME_SIZE_LIMIT, MessageKind, MessageSpec, Protocol, response_version, split_frame};
use show::{Message, Parts};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

use super::{Captured, Foreign, Stamp, Window};

/// The number of unanswered requests that a connection remembers. Some requests never get a response.
const WAITING: usize = 4096;

/// The definition and version to decode a message with.
type Definition = (Arc<MessageSpec>, ApiVersion);

/// Bytes of one direction, without a gap.
#[derive(Default)]
struct Run {
    bytes: Vec<u8>,
    /// The start offset and the packet of each segment.
    segments: Vec<(usize, Stamp)>,
    /// Whether a frame is known to start at the first byte.
    whole: bool,
}

/// A segment that is not yet in a run.
struct Loose {
    /// The offset in its direction.
    position: i64,
    packet: Stamp,
    bytes: Vec<u8>,
    /// Whether it has already waited one window for the bytes before it.
    has_waited: bool,
}

/// One direction of a connection.
#[derive(Default)]
pub(super) struct Half {
    /// Sequence number of the first byte, if its SYN was captured.
    pub start: Option<u32>,
    /// The size at which the capture tool cut its packets, if it did.
    pub cut_at: Option<usize>,
    /// The sequence number and position of the latest segment.
    latest: Option<(u32, i64)>,
    loose: Vec<Loose>,
    /// The position after the bytes that were put into runs.
    next: Option<i64>,
    /// The start of a frame whose end may still come.
    rest: Run,
}

/// A TCP connection.
pub(super) struct Connection {
    ends: [SocketAddr; 2],
    pub halves: [Half; 2],
    /// Which end opened it, if that is known.
    pub client: Option<usize>,
    /// Whether the rest of it is skipped, because it is not Kafka in plaintext.
    pub is_foreign: bool,
    /// The unanswered requests, by correlation id and number. Correlation ids may be reused.
    waiting: Waiting,
    requests: usize,
}

impl Run {
    /// Returns the offset of the first complete message. In mid-connection, this is the first segment that `can_start`
    /// accepts.
    fn start(&self, can_start: impl Fn(&[u8]) -> bool) -> Option<usize> {
        let starts = |at: &usize| {
            let rest = &self.bytes[*at..];
            can_start(rest) && split_frame(rest, FRAME_SIZE_LIMIT).is_ok()
        };
        if self.whole { Some(0) } else { self.segments.iter().map(|&(at, _)| at).find(starts) }
    }

    fn packet_at(&self, offset: usize) -> Stamp {
        let segment = self.segments.partition_point(|&(start, _)| start <= offset);
        self.segments.get(segment.wrapping_sub(1)).map(|&(_, packet)| packet).unwrap_or_default()
    }

    /// Removes the header with which a load balancer names the real client. Returns whether there was one.
    fn skip_proxy_header(&mut self) -> bool {
        let Some(length) = proxy_header(&self.bytes) else { return false };
        let first = (0, self.packet_at(length));
        let later = self.segments.iter().filter(|(at, _)| *at > length).map(|&(at, packet)| (at - length, packet));
        self.segments = (length < self.bytes.len()).then_some(first).into_iter().chain(later).collect();
        self.bytes.drain(..length);
        self.whole = true;
        true
    }
}

/// The length of the header of the PROXY protocol, version 1 or 2, if the bytes start with a whole one.
fn proxy_header(bytes: &[u8]) -> Option<usize> {
    const LONGEST_LINE: usize = 107;
    if bytes.starts_with(b"PROXY ") {
        return bytes.windows(2).take(LONGEST_LINE).position(|end| end == b"\r\n").map(|at| at + 2);
    }
    let [_command, _family, high, low] = *bytes.strip_prefix(b"\r\n\r\n\0\r\nQUIT\n")?.first_chunk()?;
    Some(16 + usize::from(u16::from_be_bytes([high, low]))).filter(|length| *length <= bytes.len())
}

impl Half {
    pub fn has_data(&self) -> bool {
        self.latest.is_some()
    }

    pub fn add(&mut self, sequence: u32, packet: Stamp, bytes: &[u8]) {
        // Sequence numbers wrap around, so position each segment relative to the previous one.
        let (before, position) = self.latest.unwrap_or((self.start.unwrap_or(sequence), 0));
        let position = position + i64::from(sequence.wrapping_sub(before).cast_signed());
        self.latest = Some((sequence, position));
        self.loose.push(Loose { position, packet, bytes: bytes.to_vec(), has_waited: false });
    }

    /// Sorts the segments into contiguous runs and drops retransmitted bytes. Segments behind a gap wait for one window.
    fn runs(&mut self, is_last: bool) -> Vec<Run> {
        let mut loose = std::mem::take(&mut self.loose);
        loose.sort_by_key(|segment| (segment.position, segment.packet));
        let mut runs = vec![std::mem::take(&mut self.rest)];
        if self.next.is_none() {
            runs[0].whole = self.start.is_some();
            self.next = self.start.map(|_| 0).or(loose.first().map(|segment| segment.position));
        }
        let overdue = loose.iter().rfind(|segment| is_last || segment.has_waited).map(|segment| segment.position);
        let Some(next) = &mut self.next else { return runs };
        for segment in loose {
            if segment.position > *next {
                if Some(segment.position) > overdue {
                    self.loose.push(Loose { has_waited: true, ..segment });
                    continue;
                }
                runs.push(Run::default());
                *next = segment.position;
            }
            let known = usize::try_from(*next - segment.position).unwrap_or(usize::MAX);
            let (Some(new @ [_, ..]), Some(run)) = (segment.bytes.get(known..), runs.last_mut()) else { continue };
            run.segments.push((run.bytes.len(), segment.packet));
            run.bytes.extend_from_slice(new);
            *next += new.len() as i64;
        }
        runs
    }
}

/// The API, version and correlation id from a request header.
struct Asked {
    key: ApiKey,
    version: ApiVersion,
    correlation: i32,
}

/// Parses the start of a request frame. Returns `None` unless it is plausible: the version must be small, and the client
/// id must fit in the frame. Only vendors have large keys, so those also need a plausible size.
fn asked(frame: &[u8]) -> Option<Asked> {
    let number = |at: usize| Some(i16::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let (key, version) = (number(4)?, number(6)?);
    let correlation = i32::from_be_bytes(*frame.get(8..)?.first_chunk()?);
    let length = i32::from_be_bytes(*frame.first_chunk()?);
    let client = number(12).unwrap_or(-1);
    let is_key = (0..1000).contains(&key) || key > 0 && split_frame(frame, FRAME_SIZE_LIMIT).is_ok();
    // A client tests the error for an unsupported version of ApiVersions with any number.
    let is_version = (0..100).contains(&version) || key == 18;
    let is_compact = || {
        let text = frame.get(13..).and_then(|rest| rest.get(..usize::from(frame[12]).checked_sub(1)?));
        text.is_some_and(|text| {
            text.len() < length as usize && !text.is_empty() && text.iter().all(u8::is_ascii_graphic)
        })
    };
    let plausible = is_key && is_version && ((-1..length - 9).contains(&client.into()) || length > 0 && is_compact());
    plausible.then_some(Asked { key: ApiKey(key), version: ApiVersion(version), correlation })
}

/// Swaps the key and the version back, if only that makes a valid request of the frame.
fn unswapped(protocol: &Protocol, key: ApiKey, version: ApiVersion, frame: &[u8]) -> (ApiKey, ApiVersion) {
    let spec = |(key, version)| {
        protocol.api_by_key(key, MessageKind::Request).filter(|spec| spec.valid_versions.contains(version))
    };
    let is_valid = |numbers: (ApiKey, ApiVersion)| {
        // A small message cannot have too many values.
        let spec = spec(numbers).filter(|_| frame.len() < 1 << 20);
        let read = spec
            .and_then(|spec| Message::read(protocol, spec, numbers.1, Parts { size: true, header: true }, frame).ok());
        read.is_some_and(|message| message.is_valid())
    };
    let swapped = (ApiKey(version.0), ApiVersion(key.0));
    if spec((key, version)).is_none() && is_valid(swapped) { swapped } else { (key, version) }
}

impl Connection {
    pub fn between(ends: [SocketAddr; 2]) -> Connection {
        Connection {
            ends,
            halves: Default::default(),
            client: None,
            is_foreign: false,
            waiting: BTreeMap::new(),
            requests: 0,
        }
    }

    /// Whether a segment waits for the bytes before it.
    pub fn has_gap(&self) -> bool {
        self.halves.iter().any(|half| !half.loose.is_empty())
    }

    /// Moves the complete messages to `window`. `is_last` says that no more segments follow.
    pub fn drain(&mut self, is_last: bool, window: &mut Window) {
        let mut runs = self.halves.each_mut().map(|half| half.runs(is_last));
        if self.requests == 0 {
            self.client = runs.iter_mut().position(|runs| runs[0].skip_proxy_header()).or(self.client);
        }
        let starts_request = |runs: &Vec<Run>| {
            let starts = |run: &Run| run.segments.iter().any(|&(at, _)| asked(&run.bytes[at..]).is_some());
            runs.iter().any(starts)
        };
        let client = self.client.unwrap_or_else(|| match runs.each_ref().map(starts_request) {
            [true, false] => 0,
            [false, true] => 1,
            // Clients use ephemeral ports, which are high.
            _ => usize::from(self.ends[1].port() > self.ends[0].port()),
        });
        let (from, to) = (self.ends[client], self.ends[1 - client]);
        let [requests, answers] = [client, 1 - client].map(|side| std::mem::take(&mut runs[side]));
        if let Some(why) = foreign(&requests, &answers, to).filter(|_| self.requests == 0) {
            (self.is_foreign, self.halves[0].loose, self.halves[1].loose) = (true, Vec::new(), Vec::new());
            return window.leave_out(why, "connections", 1);
        }
        let mut direction = Direction { half: &mut self.halves[client], from, to, is_last };
        direction.frames(
            requests,
            &mut self.waiting,
            window,
            &|_, frame| asked(frame).is_some(),
            &mut |waiting, window, frame| {
                let Some(Asked { key, version, correlation }) = asked(frame) else {
                    window.leave_out("no request header, maybe a SASL token", "messages", 1);
                    return None;
                };
                let (key, version) = unswapped(window.protocol, key, version, frame);
                self.requests += 1;
                waiting.insert((correlation, self.requests), (key, version));
                known(window, key, MessageKind::Request, &|_| version)
            },
        );
        self.client = self.client.or((self.requests > 0).then_some(client));
        let request = |waiting: &Waiting, frame: &[u8]| {
            let id = i32::from_be_bytes(*frame.get(4..)?.first_chunk()?);
            waiting.range((id, 0)..=(id, usize::MAX)).next().map(|(place, _)| *place)
        };
        let mut direction = Direction { half: &mut self.halves[1 - client], from: to, to: from, is_last };
        direction.frames(
            answers,
            &mut self.waiting,
            window,
            &|waiting, frame| request(waiting, frame).is_some(),
            &mut |waiting, window, frame| {
                let Some((key, version)) = request(waiting, frame).and_then(|place| waiting.remove(&place)) else {
                    window.leave_out("the request is not in the capture", "responses", 1);
                    return None;
                };
                // A broker reports an unsupported ApiVersions version in version 0, which every client can read (KIP-511).
                let body = frame.get(8..).unwrap_or_default();
                known(window, key, MessageKind::Response, &|spec| response_version(spec, version, body))
            },
        );
        if self.waiting.len() > 2 * WAITING {
            self.waiting.retain(|(_, number), _| number + WAITING > self.requests);
        }
    }
}

type Waiting = BTreeMap<(i32, usize), (ApiKey, ApiVersion)>;

/// Says why a connection is not Kafka in plaintext, judging by its first bytes.
fn foreign(requests: &[Run], answers: &[Run], to: SocketAddr) -> Option<String> {
    let named = |runs: &[Run]| runs.iter().find_map(|run| Foreign::of(&run.bytes));
    // A Kafka request is worth showing, even if the answer is in another protocol.
    let asks = requests.first().is_some_and(|run| asked(&run.bytes).is_some());
    match named(requests).or_else(|| named(answers).filter(|_| !asks)) {
        Some(Foreign::Tls(_)) => return Some(format!("TLS on {to}; capture a listener without TLS")),
        Some(http) => return Some(format!("not Kafka on {to}, but {http}")),
        None => {}
    }
    // A request header has at least 12 bytes with its size.
    let is_other = |run: &&Run| run.whole && run.bytes.len() >= 12 && asked(&run.bytes).is_none();
    requests.first().filter(is_other).map(|_| format!("not Kafka on {to}"))
}

/// Returns the definition and version if they are known. Otherwise counts the message as skipped.
fn known(
    window: &mut Window,
    key: ApiKey,
    kind: MessageKind,
    version: &dyn Fn(&MessageSpec) -> ApiVersion,
) -> Option<Definition> {
    match window.protocol.api_by_key(key, kind).map(|spec| (spec, version(spec))) {
        Some((spec, version)) if spec.valid_versions.contains(version) => return Some((spec.clone(), version)),
        Some((spec, version)) => {
            window.leave_out(format!("{} v{version} has no definition here", spec.name), "messages", 1)
        }
        None => window.leave_out(format!("API {key} has no definition here"), "messages", 1),
    }
    None
}

/// One direction, while it is split into frames.
struct Direction<'h> {
    half: &'h mut Half,
    from: SocketAddr,
    to: SocketAddr,
    is_last: bool,
}

/// Identifies a whole frame, or counts it as skipped.
type Identify<'i> = &'i mut dyn FnMut(&mut Waiting, &mut Window, &[u8]) -> Option<Definition>;

impl Direction<'_> {
    fn leave_out(&self, window: &mut Window, why: &str, bytes: usize) {
        let why = match self.half.cut_at {
            _ if bytes == 0 => return,
            Some(size) => format!("packets were cut at {size} bytes; capture whole packets, as with tcpdump -s 0"),
            None if !window.is_pasted => format!("{why}, {} to {}", self.from, self.to),
            None => why.to_owned(),
        };
        window.leave_out(why, "bytes", bytes);
    }

    fn frames(
        &mut self,
        runs: Vec<Run>,
        waiting: &mut Waiting,
        window: &mut Window,
        can_start: &dyn Fn(&Waiting, &[u8]) -> bool,
        identify: Identify,
    ) {
        let (count, from, to) = (runs.len(), self.from, self.to);
        for (index, mut run) in runs.into_iter().enumerate() {
            let start = run.start(|frame| can_start(waiting, frame));
            if let Some(other) = Foreign::of(&run.bytes).filter(|_| start.is_none_or(|start| start == 0)) {
                self.leave_out(window, &format!("{other} in place of a Kafka message"), run.bytes.len());
                continue;
            }
            self.leave_out(window, "earlier packets are missing from the capture", start.unwrap_or(run.bytes.len()));
            let Some(mut at) = start else { continue };
            let (stream, goes_on) = (window.capture.streams.len(), index + 1 == count && !self.is_last);
            loop {
                let rest = &run.bytes[at..];
                match split_frame(rest, FRAME_SIZE_LIMIT) {
                    Ok(Some((frame, _))) => {
                        let (Stamp { number: packet, time }, span) = (run.packet_at(at), at..at + frame.len());
                        at = span.end;
                        if let Some((spec, version)) = identify(waiting, window, frame) {
                            let message = Captured { packet, time, from, to, spec, version, stream, span };
                            window.capture.messages.push(message);
                        }
                        continue;
                    }
                    Ok(None) if goes_on => {
                        let segments = vec![(0, run.packet_at(at)); usize::from(!rest.is_empty())];
                        // A huge frame spans many windows, and must not be copied in each.
                        let bytes = if at == 0 { std::mem::take(&mut run.bytes) } else { run.bytes.split_off(at) };
                        self.half.rest = Run { bytes, segments, whole: true };
                    }
                    Ok(None) => self.leave_out(window, "the end of the message is not in the capture", rest.len()),
                    Err(_) => self.leave_out(window, "no frame starts here", rest.len()),
                }
                break;
            }
            window.capture.streams.push(run.bytes);
        }
    }
}
