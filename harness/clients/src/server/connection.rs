//! Reads the requests of one connection, and answers them in order.

use std::convert::Infallible;
use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use codec::wire::Reader;
use codec::{ApiVersion, MessageKind, Protocol, header_version};
use messages::owned::{ApiVersionsRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest};
use messages::owned::{Message as _, Request as _, RequestHeader};
use serde_json::{Map, Value as Json};

use super::bootstrap::{Bootstrap, stand_in};
use super::model::{self, Call, Rejected, Stale, login::Stage};
use super::record::{Changed, Record, Request, ServedRequest, VALUES_LIMIT, decode_request};
use super::reply::{Answering, Frames, Reply};
use super::script::Script;
use super::shared::{Purpose, Shared};
use base::parallel::locked;
use base::socket::unless_closed;
use base::wire::frame::{self, NoFrame};
use base::wire::header::start_of_header;

/// The maximum request size, which is Apache Kafka's default.
const FRAME_LIMIT: usize = 100 << 20;
/// The maximum size of a recorded request. Config requests from real clients have a few hundred bytes. Decoding and
/// judging a request needs several hundred times its size in memory.
const RECORDED_LIMIT: usize = 128 << 10;
/// How long the client of a case has to send a whole request, or to read a whole response.
const IO_DEADLINE: Duration = Duration::from_secs(10);
/// How long a response is held back so that a later one can overtake it.
const HOLD: Duration = Duration::from_millis(300);
/// The pause between the pieces of a split response, so that they arrive separately.
const PIECE_PAUSE: Duration = Duration::from_micros(200);
/// A TLS listener's response to plaintext: a fatal `internal_error` alert (RFC 8446, 6).
const ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];

/// Why a connection ends.
#[derive(Debug, thiserror::Error)]
pub(super) enum Close {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Frame(#[from] NoFrame),
    #[error(transparent)]
    Rejected(#[from] Rejected),
    #[error("the client is not logged in")]
    Login,
    #[error("the record is full")]
    Full,
    #[error("the response cannot be encoded")]
    Response,
    #[error("a script or a fault says so")]
    Hook,
    #[error("the server stops")]
    Stop,
}

pub(super) trait Stream: Read + Write {}
impl<S: Read + Write> Stream for S {}

/// The node that accepted a connection, and the connection's number.
pub(super) struct Origin {
    pub node: i32,
    pub number: usize,
}

/// Answers requests until the connection ends.
pub(super) fn serve(shared: &Shared, stream: &mut dyn Stream, socket: Socket, origin: Origin, stage: Stage) -> Close {
    let Err(why) = Connection { shared, stream, socket, origin, held: None, sent: None, stage, partial: None }.serve();
    why
}

/// The socket below a stream, if there is one.
type Socket<'s> = Option<&'s TcpStream>;

struct Connection<'s> {
    shared: &'s Shared,
    stream: &'s mut dyn Stream,
    socket: Socket<'s>,
    origin: Origin,
    /// A response that is held back until the next one overtakes it.
    held: Option<(Vec<u8>, Reply)>,
    /// The index of the last exchange, if its response was sent normally.
    sent: Option<usize>,
    /// The state of the login.
    stage: Stage,
    /// When the first byte of the current request arrived, and the bytes so far. Only a record needs them.
    partial: Option<(Instant, Vec<u8>)>,
}

/// A client may stay idle between frames indefinitely. In a case, a timeout covers the whole frame, however small the
/// pieces are.
impl Read for Connection<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let timeout = match &self.partial {
            Some((began, _)) => Some(IO_DEADLINE.checked_sub(began.elapsed()).ok_or(ErrorKind::TimedOut)?),
            None => self.held.is_some().then_some(HOLD),
        };
        unless_closed(self.socket.map_or(Ok(()), |socket| socket.set_read_timeout(timeout)))?;
        let count = self.stream.read(buffer)?;
        if self.shared.record.is_some() && count > 0 {
            self.partial.get_or_insert_with(|| (Instant::now(), Vec::new())).1.extend(&buffer[..count]);
        }
        Ok(count)
    }
}

impl<'s> Connection<'s> {
    fn serve(mut self) -> Result<Infallible, Close> {
        let limit = if self.shared.record.is_some() { RECORDED_LIMIT } else { FRAME_LIMIT };
        loop {
            let read = frame::read(&mut self, limit);
            match (read, self.partial.take()) {
                (Ok(request), _) => self.handle(request)?,
                // No further request arrived, so send the held response.
                (Err(NoFrame::Silent), _) if self.held.is_some() => self.release()?,
                // A request interrupted by the broker's shutdown is not the client's fault.
                (Err(why), Some((_, bytes))) if !self.shared.state().stop => {
                    let (filled, wanted) =
                        (bytes.len(), 4 + bytes.first_chunk().map_or(0, |size| u64::from(u32::from_be_bytes(*size))));
                    let what = match why {
                        NoFrame::Size(size) => format!("frame size {size} is not between 0 and {limit}"),
                        NoFrame::Cut => format!("the connection ended after {filled} of {wanted} bytes"),
                        _ => format!("only {filled} of {wanted} bytes arrived"),
                    };
                    self.note(self.exchange(bytes, Err(what)))?;
                    return Err(why.into());
                }
                (Err(why), _) => return Err(why.into()),
            }
        }
    }

    fn record(&self) -> Option<MutexGuard<'s, Record>> {
        self.shared.record.as_ref().map(locked)
    }

    fn exchange(&self, request: Vec<u8>, decoded: Result<Request, String>) -> ServedRequest {
        ServedRequest {
            node: self.origin.node,
            connection: self.origin.number,
            at_ms: self.shared.started.elapsed().as_millis() as u64,
            api: None,
            request,
            decoded,
            answer: None,
            delivered: false,
            read: false,
        }
    }

    /// Records an exchange and returns its index, if the server has a record.
    fn note(&self, exchange: ServedRequest) -> Result<Option<usize>, Close> {
        let longest = self.shared.script.replies.iter().map(Reply::longest).max().unwrap_or(0);
        self.record().map(|mut record| record.push(exchange, longest).ok_or(Close::Full)).transpose()
    }

    fn note_progress(&self, reply: &Reply, progress: Changed) {
        if (reply.change.is_some() || reply.split.is_some())
            && let Some(mut record) = self.record()
        {
            record.changed = progress;
        }
    }

    /// Records a request and answers it.
    fn handle(&mut self, request: Vec<u8>) -> Result<(), Close> {
        let shared = self.shared;
        if shared.state().staleness(self.origin.number) == Some(Stale::Silent) {
            return Ok(());
        } else if self.stage.takes_bare_token() {
            let mut answer = self.stage.hear_token(&shared.sasl, &request[4..]).ok_or(Close::Login)?;
            shared.hooks().for_each(|hook| hook.token(&mut answer));
            return self.write(&answer, None);
        }
        let Some((key, version, correlation_id)) = start_of_header(&request) else {
            let what = format!("{} bytes are too few for a request header", request.len() - 4);
            self.note(self.exchange(request, Err(what)))?;
            return Err(Rejected::Malformed.into());
        };
        let spec = shared.protocol.api_by_key(key, MessageKind::Request);
        let mut call = Call::new(spec.map_or("", |spec| spec.api_name()), key, version, self.origin.node);
        let (reply, is_advertised) = self.arrive(&mut call);
        if let Some(reply) = &reply {
            self.note_progress(reply, Changed::Sending);
        }
        // Decoding needs several hundred times the request's size in memory. The record's lock allows one at a time.
        let decoded = match self.record() {
            Some(mut record) => {
                if let Some(index) = self.sent.take().filter(|_| !record.is_full) {
                    record.exchanges[index].read = true;
                }
                let decoded = (!record.is_full).then(|| decode_request(shared.protocol, &request, VALUES_LIMIT));
                record.is_full = !matches!(decoded, Some(Some(_)));
                Some(decoded.flatten().ok_or(Close::Full)?)
            }
            None => reply.as_ref().and_then(|_| decode_request(shared.protocol, &request, usize::MAX)),
        };
        let asked = decoded.iter().flatten().next().map(|request| &request.body);
        let mut frames = match shared.protocol.api_by_key(key, MessageKind::Response) {
            // Every version of ApiVersions gets a response (KIP-511).
            Some(spec) if is_advertised || key == ApiVersionsRequest::KEY => {
                let version = if is_advertised || shared.record.is_some() { version } else { ApiVersion(0) };
                let answering =
                    Answering { protocol: shared.protocol, spec, version, correlation_id, asked, normal: None };
                self.respond(&mut call, &request, &answering, reply.as_ref())
            }
            _ => Err(Rejected::Lacks.into()),
        };
        if let Ok(Some(frames)) = &mut frames {
            shared.script.showing.iter().for_each(|showing| showing.change(&request, &mut frames.answer));
            shared.hooks().for_each(|hook| hook.damage(&call, &request, &mut frames.answer));
        }
        let reply = shared.hooks().find_map(|hook| hook.delivery(&call)).or(reply).unwrap_or_default();
        let response = frames.iter().flatten().next().filter(|_| !reply.close).map(|frames| &*frames.answer);
        shared.hooks().for_each(|hook| hook.exchanged(&call, self.origin.number, &request, response));
        if let Some(decoded) = decoded {
            let answer = frames.iter().flatten().next().map(|frames| frames.answer.clone());
            let delivered = answer.as_ref().is_some_and(|answer| reply.delivers(answer.len()));
            let exchange =
                ServedRequest { api: Some((key, version)), answer, delivered, ..self.exchange(request, decoded) };
            self.sent = self.note(exchange)?.filter(|_| !reply.is_odd() && self.held.is_none());
        }
        if reply.delay_ms > 0 && !shared.pause(Duration::from_millis(reply.delay_ms)) {
            return Err(Close::Stop);
        } else if reply.close || reply.silent {
            shared.delivered(&call);
            return if reply.close { Err(Close::Hook) } else { Ok(()) };
        }
        if frames.is_err() {
            self.note_progress(&reply, Changed::Sent(Instant::now()));
        }
        let Some(Frames { stray, answer }) = frames? else { return Ok(()) };
        self.write(&stray.unwrap_or_default(), None)?;
        if reply.hold && self.held.is_none() {
            self.held = Some((answer, reply));
            return Ok(());
        }
        let sent = self.send(&answer, &reply);
        shared.delivered(&call);
        sent.and_then(|()| self.release())
    }

    /// Numbers a request and shows it to the hooks. Returns their reply, and whether the version is advertised.
    fn arrive(&self, call: &mut Call) -> (Option<Reply>, bool) {
        let mut state = self.shared.state();
        state.requests += 1;
        (call.number, call.stage, call.is_guest) = (state.requests, self.stage.clone(), self.stage.is_guest());
        call.is_retired = state.staleness(self.origin.number) == Some(Stale::Retired);
        let reply = self.shared.hooks().find_map(|hook| hook.reply(&mut state.model, call));
        call.arrived = Some(state.model.clock.now());
        if reply.is_some() {
            self.shared.changed.notify_all();
        }
        let is_advertised = state.model.advertises(call);
        (reply.filter(|_| is_advertised || call.key == ApiVersionsRequest::KEY), is_advertised)
    }

    /// Returns the frames for a request, or `None` if the client expects no response.
    fn respond(
        &mut self,
        call: &mut Call,
        request: &[u8],
        answering: &Answering,
        reply: Option<&Reply>,
    ) -> Result<Option<Frames>, Close> {
        let (shared, key, version) = (self.shared, call.key, answering.version);
        if !self.stage.admits(key, shared.state().model.clock.now()) && !shared.hooks().any(|hook| hook.admits(key)) {
            let alert = (self.stage == Stage::Tls).then(|| Frames { stray: None, answer: ALERT.to_vec() });
            return alert.map(Some).ok_or(Close::Login);
        }
        // A request with a scripted body has no effect. For a login and a bootstrap, the script only overrides some fields.
        let (is_case, is_scripted) = (shared.record.is_some(), reply.is_some_and(Reply::has_body));
        let is_modelled = match key {
            SaslHandshakeRequest::KEY | SaslAuthenticateRequest::KEY if !is_case || shared.script.sasl.is_some() => {
                true
            }
            ApiVersionsRequest::KEY => !is_case,
            MetadataRequest::KEY if !is_case => true,
            _ => !is_scripted && shared.script.records.is_some(),
        };
        let body = match is_modelled.then(|| self.modelled(call, request, version)) {
            // A case answers a malformed request as scripted, and its judge reports the request.
            Some(_) if is_case && is_scripted => None,
            body => body.transpose()?,
        };
        if call.is_silent {
            return Ok(None);
        }
        let normal = match (body, reply) {
            (Some(body), None) => {
                let mut answer =
                    answering.with_header(&body, &Map::new(), answering.correlation_id).ok_or(Close::Response)?;
                shared.hooks().for_each(|hook| hook.frame(key, request, &mut answer));
                return if answer.is_empty() { Err(Close::Hook) } else { Ok(Some(Frames { stray: None, answer })) };
            }
            (Some(body), _) => Some(as_json(answering, &body).ok_or(Close::Response)?),
            (None, _) => self.record().and_then(|record| {
                let (script, addresses, created) = (&shared.script, &shared.addresses, &*record.created);
                Bootstrap { script, addresses, created, version }.answer(key, answering.asked)
            }),
        };
        let _one_at_a_time = self.record();
        let frames = Answering { normal: normal.as_ref(), ..*answering }.frames(reply.unwrap_or(&Reply::default()));
        frames.map(Some).ok_or(if reply.is_some() { Close::Response } else { Rejected::Lacks.into() })
    }

    /// Returns the body of the model's response. `version` is the request's, or 0 for an unsupported ApiVersions.
    fn modelled(&mut self, call: &mut Call, frame: &[u8], version: ApiVersion) -> Result<Vec<u8>, Close> {
        let spec = self.shared.protocol.api_by_key(call.key, MessageKind::Request).ok_or(Rejected::Lacks)?;
        let mut reader = Reader::at(frame, 4);
        let header =
            RequestHeader::decode_from(header_version(spec, version), &mut reader).or(Err(Rejected::Malformed));
        let request = header.and_then(|header| {
            call.client = header.client_id.unwrap_or_default();
            let request = model::decode(call.key, version, &frame[reader.position()..])?;
            let is_lenient = || self.shared.hooks().any(|hook| hook.takes_unknown_codes(call.key));
            if model::has_unknown_code(&*request) && !is_lenient() { Err(Rejected::Malformed) } else { Ok(request) }
        });
        if matches!(request, Err(Rejected::Malformed)) {
            self.shared.hooks().for_each(|hook| hook.malformed(&mut self.shared.state().model, call.key, frame));
        }
        let response = self.shared.answer(call, &*request?).ok_or(Close::Stop)?;
        self.stage = call.stage.clone();
        response.bytes(version).or(Err(Close::Response))
    }

    /// Sends the held response, if any.
    fn release(&mut self) -> Result<(), Close> {
        self.held.take().map_or(Ok(()), |(answer, reply)| self.send(&answer, &reply))
    }

    fn send(&mut self, answer: &[u8], reply: &Reply) -> Result<(), Close> {
        let sent = answer.get(..reply.cut.unwrap_or(answer.len())).unwrap_or(answer);
        let written = self.write(sent, reply.split);
        self.note_progress(reply, Changed::Sent(Instant::now()));
        written?;
        if reply.cut.is_some() { Err(Close::Hook) } else { Ok(()) }
    }

    fn write(&mut self, bytes: &[u8], split: Option<usize>) -> Result<(), Close> {
        // Allow one second per MB, which is enough even on a busy machine.
        let deadline = Instant::now() + IO_DEADLINE.max(Duration::from_micros(bytes.len() as u64));
        let (mut rest, timeout) = (bytes, self.shared.record.as_ref().map(|_| IO_DEADLINE));
        unless_closed(self.socket.map_or(Ok(()), |socket| socket.set_write_timeout(timeout)))?;
        while !rest.is_empty() {
            let piece = rest.get(..split.unwrap_or(rest.len()).max(1)).unwrap_or(rest);
            let written = match self.stream.write(piece) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                written => written?,
            };
            // The timeout covers the whole frame, however little the client reads at a time.
            if written == 0 || timeout.is_some() && Instant::now() > deadline {
                return Err(Close::Io(ErrorKind::TimedOut.into()));
            }
            rest = rest.get(written..).unwrap_or_default();
            if split.is_some() && !self.shared.pause(PIECE_PAUSE) {
                break;
            }
        }
        Ok(())
    }
}

/// Converts the body of a response to the form that a reply changes.
fn as_json(answering: &Answering, body: &[u8]) -> Option<Json> {
    let layout = answering.protocol.layout(&answering.spec.name, answering.version).ok()?;
    Some(codec::decode(&layout, body).ok()?.view().value().to_json())
}

/// A stream that replays a fixed sequence of client bytes.
struct Recording<'b> {
    /// The bytes that the broker has not read yet.
    sent: &'b [u8],
    /// The maximum number of bytes per read.
    piece: usize,
    answers: Vec<u8>,
}

impl Read for Recording<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let piece = buffer.len().min(self.piece.max(1));
        self.sent.read(buffer.get_mut(..piece).unwrap_or_default())
    }
}

impl Write for Recording<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.answers.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Simulates a client that writes `sent`, `piece` bytes at a time, and then disconnects. Returns the recorded exchanges
/// and the bytes that the client receives. No socket is used, but the script's delays take real time.
pub fn converse(
    protocol: &'static Protocol,
    script: Script,
    sent: &[u8],
    piece: usize,
) -> (Vec<ServedRequest>, Vec<u8>) {
    let (addresses, origin) = (stand_in(&script), Origin { node: 1, number: 0 });
    let shared = Shared::new(protocol, script, addresses, Purpose::Case);
    let mut client = Recording { sent, piece, answers: Vec::new() };
    // The record shows why the connection ended.
    serve(&shared, &mut client, None, origin, shared.script.stage());
    let mut exchanges = shared.record.map(Mutex::into_inner).and_then(Result::ok).unwrap_or_default().exchanges;
    // Clear the timestamps to make the result deterministic.
    exchanges.iter_mut().for_each(|exchange| exchange.at_ms = 0);
    (exchanges, client.answers)
}
