//! A broker that answers a client according to a script.
//!
//! By default it answers ApiVersions and Metadata like a correct node. On any other request it closes the connection,
//! as Apache Kafka does for an unsupported API. A [`Reply`] overrides these defaults. Every request is recorded, even a
//! malformed one.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use codec::{
    AbsentFields, ApiKey, ApiVersion, EncodeError, FrameLayout, Layout, MessageKind, MessageSpec, Protocol,
    UNSUPPORTED_VERSION, Value, VersionRange, decode_frame, encode_frame, header_version, parse_hex,
};
use rustix::net;
use rustls::{ServerConnection, StreamOwned};
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::{Map, Value as Json, json};

use super::changes;
use super::tls::Certificate;
use crate::api;
use crate::model::login::{Heard, Sasl, Stage};
use crate::model::{self, Model};
use crate::parallel::locked;
use crate::wire::header::start_of_header;

/// Key of Metadata.
const METADATA: ApiKey = ApiKey(3);
/// Key of ApiVersions.
const API_VERSIONS: ApiKey = ApiKey(18);
/// Error code for a topic that does not exist.
const CREATE_TOPICS: ApiKey = ApiKey(19);
const UNKNOWN_TOPIC_OR_PARTITION: i16 = 3;
/// Bit masks of all operations on a cluster and on a topic.
const CLUSTER_OPERATIONS: i32 = 0b1_1111_1010_0000;
const TOPIC_OPERATIONS: i32 = 0b1101_1111_1000;
/// No broker lists a longer name, whatever a scripted response says.
const LONGEST_TOPIC_NAME: usize = 249;
/// Cluster id of the broker.
const CLUSTER: &str = "kafka-conform";

/// The maximum request size, in bytes. Config requests from real clients have a few hundred bytes. Decoding and judging
/// a request needs several hundred times its size in memory.
const FRAME_LIMIT: usize = 128 << 10;
/// The maximum number of values in a recorded request. Each needs a few hundred bytes. Real requests have a few dozen.
const VALUES_LIMIT: usize = 20_000;
/// The maximum number of recorded requests. A client that sends more is disconnected.
const REQUEST_LIMIT: usize = 1_000;
/// The maximum number of recorded bytes, requests and responses together.
const RECORD_LIMIT: usize = 1 << 20;
/// The maximum number of concurrent connections.
const CONNECTION_LIMIT: usize = 64;
/// Timeout for a client to send a complete request or read a complete response.
const IO_DEADLINE: Duration = Duration::from_secs(10);
/// How long a response is held back so that a later one can overtake it.
const HOLD: Duration = Duration::from_millis(300);
/// The pause between the pieces of a split response, so that they arrive separately.
const PIECE_PAUSE: Duration = Duration::from_micros(200);
/// The offset that `wrong_correlation` and `stray` add to the correlation id. No client has this many requests in
/// flight.
const WRONG_CORRELATION: i32 = 1_000_000;

/// The broker's configuration and scripted responses.
#[derive(Clone, Debug, Default)]
pub struct Script {
    /// The advertised versions, by API key.
    pub caps: BTreeMap<i16, VersionRange>,
    /// The topics, each with one partition.
    pub topics: Vec<String>,
    /// The node ids. If empty, there is only node 1. Each node has its own port.
    pub nodes: BTreeSet<i32>,
    /// The nodes that are down. Connections to them are refused.
    pub down: BTreeSet<i32>,
    /// The batches in each partition of the first topic. If set, the broker keeps records, groups and transactions.
    pub records: Option<BTreeMap<i64, Vec<Json>>>,
    /// The SASL settings, if clients must log in.
    pub sasl: Option<Sasl>,
    /// The TLS certificate, or `None` for plaintext.
    pub tls: Option<Certificate>,
    /// Overrides for the default responses. The first one that matches a request is used.
    pub replies: Vec<Reply>,
}

impl Script {
    /// Returns a script that advertises every API and version that has a definition.
    pub fn of_all(protocol: &Protocol) -> Script {
        let requests = protocol.messages().filter(|spec| spec.kind == MessageKind::Request);
        let caps = requests.filter_map(|spec| Some((spec.api_key?.0, spec.valid_versions))).collect();
        Script { caps, topics: vec!["t".to_owned()], ..Script::default() }
    }
}

/// Returns the default response to a request for topic `t`. Only ApiVersions and Metadata have one.
pub fn honest(protocol: &'static Protocol, script: Script, spec: &MessageSpec, version: ApiVersion) -> Option<Json> {
    let shared = Shared::new(protocol, script, stand_in());
    let request = Request { header: json!({}), body: json!({ "Topics": [{ "Name": "t" }] }), anomalies: Vec::new() };
    Answering { shared: &shared, spec, version, correlation_id: 0, request: Some(&request), body: None }.honest()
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
    let shared = Shared::new(protocol, Script::default(), stand_in());
    let request = Request { header: json!({}), body: asked, anomalies: Vec::new() };
    let answering =
        Answering { shared: &shared, spec, version, correlation_id, request: Some(&request), body: Some(body) };
    let Frames { stray, answer } = answering.frames(Some(reply))?;
    Some([stray.unwrap_or_default(), answer].concat())
}

/// A placeholder address for a broker that has no socket.
fn stand_in() -> BTreeMap<i32, SocketAddr> {
    BTreeMap::from([(1, SocketAddr::from((Ipv4Addr::LOCALHOST, 9092)))])
}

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
}

fn range<'de, D: Deserializer<'de>>(from: D) -> Result<Option<VersionRange>, D::Error> {
    String::deserialize(from)?.parse().map(Some).map_err(de::Error::custom)
}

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
    #[serde(with = "crate::as_hex")]
    pub request: Vec<u8>,
    /// The arrival time, in milliseconds since the broker started.
    pub at_ms: u64,
    /// The decoded request, or a one-sentence error.
    pub decoded: Result<Request, String>,
    /// The response frame, before `cut` or `split` is applied.
    #[serde(with = "crate::as_hex::optional")]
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
    pub(super) fn has_long_string(&self) -> bool {
        self.change.as_deref().is_some_and(changes::is_long)
    }

    /// The approximate size of its longest response, or 0 if it is of ordinary size.
    fn longest(&self) -> usize {
        if self.has_long_string() { changes::LONG } else { self.sizes.iter().copied().max().unwrap_or(0) }
    }

    /// Whether a response of `length` bytes is sent in full and with the request's correlation id.
    fn delivers(&self, length: usize) -> bool {
        !(self.close || self.silent || self.wrong_correlation || self.cut.is_some_and(|cut| cut < length))
    }

    /// Whether a client may drop the connection before it reads the response.
    fn is_odd(&self) -> bool {
        !self.delivers(usize::MAX) || self.stray.is_some() || self.hold || self.delay_ms > 0
    }
}

/// A running scripted broker. Dropping it stops the broker and closes all connections.
#[derive(Debug)]
pub struct ScriptedBroker {
    shared: Arc<Shared>,
    acceptors: Vec<(SocketAddr, JoinHandle<()>)>,
    /// Holds the ports of nodes that are down, so that nothing else can listen on them.
    _reserved: Vec<OwnedFd>,
}

impl ScriptedBroker {
    /// Starts a broker on free ports of 127.0.0.1.
    pub fn start(protocol: &'static Protocol, script: Script) -> io::Result<ScriptedBroker> {
        let (mut addresses, mut listeners, mut reserved) = (BTreeMap::new(), Vec::new(), Vec::new());
        let only = BTreeSet::from([1]);
        for &node in if script.nodes.is_empty() { &only } else { &script.nodes } {
            let any = (Ipv4Addr::LOCALHOST, 0);
            let address = if script.down.contains(&node) {
                // Bound without a listener: connections are refused.
                let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
                net::bind(&socket, &SocketAddr::from(any))?;
                let address = SocketAddr::try_from(net::getsockname(&socket)?)?;
                reserved.push(socket);
                address
            } else {
                let listener = TcpListener::bind(any)?;
                let address = listener.local_addr()?;
                listeners.push((node, address, listener));
                address
            };
            addresses.insert(node, address);
        }
        let shared = Arc::new(Shared::new(protocol, script, addresses));
        let accepting = |(node, address, listener): (i32, SocketAddr, TcpListener)| {
            let shared = shared.clone();
            (address, thread::spawn(move || accept(node, &listener, &shared)))
        };
        let acceptors = listeners.into_iter().map(accepting).collect();
        Ok(ScriptedBroker { shared, acceptors, _reserved: reserved })
    }

    /// The address of the first node that is up.
    pub fn address(&self) -> SocketAddr {
        self.acceptors.first().map_or_else(|| SocketAddr::from((Ipv4Addr::LOCALHOST, 0)), |(address, _)| *address)
    }

    /// The address of every node, including those that are down.
    pub fn addresses(&self) -> &BTreeMap<i32, SocketAddr> {
        &self.shared.addresses
    }

    /// The exchanges so far, in order of arrival.
    pub fn exchanges(&self) -> Vec<ServedRequest> {
        self.shared.state().exchanges.clone()
    }

    /// Whether a client was disconnected for exceeding a recording limit: 1,000 requests, 1 MiB including responses, or
    /// 20,000 values in one request.
    pub fn is_flooded(&self) -> bool {
        self.shared.state().full
    }
}

impl Drop for ScriptedBroker {
    fn drop(&mut self) {
        {
            let mut state = self.shared.state();
            state.stop = true;
            for socket in state.sockets.values() {
                let _ = socket.shutdown(Shutdown::Both);
            }
            self.shared.stopped.notify_all();
        }
        for (address, acceptor) in self.acceptors.drain(..) {
            // The acceptor is blocked in accept(), so connect to wake it. If that fails, detach the thread.
            if TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok() {
                let _ = acceptor.join();
            }
        }
    }
}

#[derive(Debug)]
struct Shared {
    protocol: &'static Protocol,
    script: Script,
    started: Instant,
    /// The address of each node.
    addresses: BTreeMap<i32, SocketAddr>,
    /// The in-memory broker that answers unscripted requests, if the script has `records`.
    model: Option<Mutex<Model>>,
    state: Mutex<State>,
    stopped: Condvar,
    /// Limits memory use: decoding and answering a request needs several hundred times its size, so do one at a time.
    at_work: Mutex<()>,
}

#[derive(Debug, Default)]
struct State {
    stop: bool,
    /// How many connections were accepted.
    connections: usize,
    /// The open connections, kept so that they can be closed on shutdown.
    sockets: BTreeMap<usize, TcpStream>,
    exchanges: Vec<ServedRequest>,
    recorded: usize,
    /// Whether a recording limit was exceeded. If so, the broker stops answering.
    full: bool,
    /// How often each reply was used.
    used: Vec<u32>,
}

impl Shared {
    fn new(protocol: &'static Protocol, script: Script, addresses: BTreeMap<i32, SocketAddr>) -> Shared {
        let used = script.replies.iter().map(|_| 0).collect();
        let state = Mutex::new(State { used, ..State::default() });
        let port = addresses.values().next().map_or(0, SocketAddr::port);
        let model = script.records.as_ref().map(|records| {
            let mut model = Model::new(port);
            let partitions = records.keys().last().map_or(1, |last| usize::try_from(last + 1).unwrap_or(1));
            script.topics.iter().for_each(|topic| model.add_topic(topic, partitions));
            if let Some(topic) = script.topics.first() {
                model.fill(topic, records);
            }
            Mutex::new(model)
        });
        Shared {
            protocol,
            script,
            started: Instant::now(),
            addresses,
            model,
            state,
            stopped: Condvar::new(),
            at_work: Mutex::new(()),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        locked(&self.state)
    }

    /// The script's topics, and those that a client created. Some clients wait until Metadata lists a new topic.
    fn topics(&self) -> Vec<String> {
        let created = |exchange: &ServedRequest| {
            let (_, version) = exchange.api.filter(|(key, _)| *key == CREATE_TOPICS && exchange.delivered)?;
            exchange.decoded.as_ref().ok().filter(|request| request.body["validateOnly"] != true)?;
            let spec = self.protocol.api_by_key(CREATE_TOPICS, MessageKind::Response)?;
            let layout = self.protocol.frame_layout(spec, version).ok()?;
            let mut body = codec::decode_frame(&layout, exchange.answer.as_ref()?).ok()?.body().value().to_json();
            body["Topics"].as_array_mut().map(std::mem::take)
        };
        let results: Vec<Json> = self.state().exchanges.iter().filter_map(created).flatten().collect();
        let mut topics = self.script.topics.clone();
        for name in results.iter().filter(|topic| topic["ErrorCode"] == 0).filter_map(|topic| topic["Name"].as_str()) {
            if name.len() <= LONGEST_TOPIC_NAME && !topics.iter().any(|topic| topic == name) {
                topics.push(name.to_owned());
            }
        }
        topics
    }

    fn since_start(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Sleeps for `time`. Returns `false` if the broker stops first.
    fn pause(&self, time: Duration) -> bool {
        let until = Instant::now() + time;
        let mut state = self.state();
        while !state.stop {
            let Some(left) = until.checked_duration_since(Instant::now()) else { return true };
            (state, _) = self.stopped.wait_timeout(state, left).unwrap_or_else(PoisonError::into_inner);
        }
        false
    }

    /// Records an exchange and returns its index, or `None` if the record is full.
    fn record(&self, exchange: ServedRequest) -> Option<usize> {
        let mut state = self.state();
        let size = exchange.request.len() + exchange.answer.as_ref().map_or(0, Vec::len);
        // Leave room for a client to request a long response again.
        let longest = self.script.replies.iter().map(Reply::longest).max().unwrap_or(0);
        state.full |= state.exchanges.len() >= REQUEST_LIMIT || state.recorded + size > RECORD_LIMIT + 4 * longest;
        if state.full {
            return None;
        }
        state.recorded += size;
        state.exchanges.push(exchange);
        Some(state.exchanges.len() - 1)
    }

    /// Returns the model's response to an unscripted request. Waits when a real broker would.
    fn modelled(
        &self,
        spec: &MessageSpec,
        version: ApiVersion,
        asked: &Result<Request, String>,
    ) -> io::Result<Option<Json>> {
        let (Some(model), Ok(asked)) = (&self.model, asked) else { return Ok(None) };
        if spec.api_key == Some(API_VERSIONS) {
            return Ok(None);
        }
        let (started, request) = (Instant::now(), model::next_request());
        loop {
            let mut model = locked(model);
            model.request = request;
            let answer = model.answer(spec.api_name(), version, &asked.body);
            if started.elapsed() >= Duration::from_millis(model.waits_ms) {
                return Ok(records::packed(spec, answer).ok());
            }
            drop(model);
            if !self.pause(Duration::from_millis(2)) {
                return Err(hang_up("the broker is stopping"));
            }
        }
    }

    /// Whether the broker answers this version of an API. It answers every version of ApiVersions (KIP-511).
    fn advertises(&self, key: ApiKey, version: ApiVersion) -> bool {
        key == API_VERSIONS || self.script.caps.get(&key.0).is_some_and(|range| range.contains(version))
    }

    /// Returns the first matching reply that is not used up. Its `sizes` starts with the size for this response.
    fn reply(&self, api: &str, version: ApiVersion, node: i32) -> Option<Reply> {
        let mut state = self.state();
        let was_asked = |api: &str| {
            let key = self.protocol.api(api, MessageKind::Request).and_then(|spec| spec.api_key);
            state.exchanges.iter().any(|exchange| exchange.api.is_some_and(|(asked, _)| Some(asked) == key))
        };
        let used = |index: usize| state.used.get(index).copied().unwrap_or_default();
        let fits = |(index, reply): &(usize, &Reply)| reply.fits(api, version, node, used(*index), &was_asked);
        let (index, reply) = self.script.replies.iter().enumerate().find(fits)?;
        let mut reply = reply.clone();
        if let Some(used) = state.used.get_mut(index) {
            let over = reply.sizes.len().saturating_sub(1).min(*used as usize);
            reply.sizes.drain(..over);
            *used += 1;
        }
        Some(reply)
    }
}

fn accept(node: i32, listener: &TcpListener, shared: &Arc<Shared>) {
    let mut threads: Vec<JoinHandle<()>> = Vec::new();
    for socket in listener.incoming() {
        threads.retain(|thread| !thread.is_finished());
        let Ok(socket) = socket else {
            // The process is probably out of file descriptors, so retry after a pause.
            if !shared.pause(Duration::from_millis(20)) {
                break;
            }
            continue;
        };
        let number = {
            let mut state = shared.state();
            if state.stop {
                break;
            }
            let Ok(clone) = socket.try_clone() else { continue };
            if state.sockets.len() >= CONNECTION_LIMIT {
                continue;
            }
            let number = state.connections;
            state.connections += 1;
            state.sockets.insert(number, clone);
            number
        };
        let shared = shared.clone();
        threads.push(thread::spawn(move || {
            // Always shut the socket down afterwards, so that the client sees the connection close.
            let ready = socket.set_nodelay(true).and_then(|()| socket.set_write_timeout(Some(IO_DEADLINE)));
            let _ = ready.and_then(|()| match shared.script.tls {
                None => Connection::new(&shared, &socket, node, number).serve(),
                Some(certificate) => {
                    let listener = certificate.listener(None).map_err(io::Error::other)?;
                    let session = ServerConnection::new(listener).map_err(io::Error::other)?;
                    Connection::new(&shared, StreamOwned::new(session, &socket), node, number).serve()
                }
            });
            let _ = socket.shutdown(Shutdown::Both);
            shared.state().sockets.remove(&number);
        }));
    }
    for thread in threads {
        let _ = thread.join();
    }
}

/// An error that ends the conversation.
fn hang_up(why: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, why)
}

/// The transport of a connection.
trait Channel: Read + Write {
    /// Sets the read timeout. `None` waits forever.
    fn set_read_timeout(&self, time: Option<Duration>) -> io::Result<()>;

    /// Signals the end of the stream.
    fn end(&mut self) {}
}

impl Channel for StreamOwned<ServerConnection, &TcpStream> {
    fn set_read_timeout(&self, time: Option<Duration>) -> io::Result<()> {
        self.sock.set_read_timeout(time)
    }

    fn end(&mut self) {
        self.conn.send_close_notify();
        let _ = self.conn.write_tls(&mut self.sock);
    }
}

impl Channel for &TcpStream {
    fn set_read_timeout(&self, time: Option<Duration>) -> io::Result<()> {
        TcpStream::set_read_timeout(self, time)
    }
}

/// A channel that replays a fixed sequence of client bytes.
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

impl Channel for &mut Recording<'_> {
    fn set_read_timeout(&self, _: Option<Duration>) -> io::Result<()> {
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
    let shared = Shared::new(protocol, script, stand_in());
    let mut client = Recording { sent, piece, answers: Vec::new() };
    // The record shows why the connection ended.
    let _ = Connection::new(&shared, &mut client, 1, 0).serve();
    let mut exchanges = std::mem::take(&mut shared.state().exchanges);
    // Clear the timestamps to make the result deterministic.
    exchanges.iter_mut().for_each(|exchange| exchange.at_ms = 0);
    (exchanges, client.answers)
}

struct Connection<'s, C> {
    shared: &'s Shared,
    channel: C,
    node: i32,
    number: usize,
    /// A response that is held back until the next one overtakes it.
    held: Option<(Vec<u8>, Reply)>,
    /// The index of the last exchange, if its response was sent normally.
    sent: Option<usize>,
    /// The state of the login.
    stage: Stage,
}

impl<'s, C: Channel> Connection<'s, C> {
    fn new(shared: &'s Shared, channel: C, node: i32, number: usize) -> Connection<'s, C> {
        let stage = if shared.script.sasl.is_some() { Stage::Stranger } else { Stage::Open };
        Connection { shared, channel, node, number, held: None, sent: None, stage }
    }

    fn serve(mut self) -> io::Result<()> {
        let ended = self.converse();
        self.channel.end();
        ended
    }

    fn converse(&mut self) -> io::Result<()> {
        while let Some(request) = self.read()? {
            self.take(request)?;
        }
        Ok(())
    }

    /// Reads the next frame, including its size prefix. Returns `None` at the end of the stream. A client may stay idle
    /// between frames indefinitely, but a timeout applies within a frame.
    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut frame = vec![0; 4];
        self.channel.set_read_timeout(self.held.is_some().then_some(HOLD))?;
        let first = loop {
            match self.channel.read(&mut frame) {
                Ok(read) => break read,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                    // No further request arrived, so send the held response.
                    self.release()?;
                    self.channel.set_read_timeout(None)?;
                }
                Err(error) => return Err(error),
            }
        };
        if first == 0 {
            return Ok(None);
        }
        let deadline = Instant::now() + IO_DEADLINE;
        let mut filled = first;
        let mut wanted = 4;
        loop {
            if filled == 4 && wanted == 4 {
                let size = frame.first_chunk().map_or(-1, |size| i32::from_be_bytes(*size));
                match usize::try_from(size) {
                    Ok(size) if size <= FRAME_LIMIT => wanted = 4 + size,
                    _ => {
                        let what = format!("frame size {size} is not between 0 and {FRAME_LIMIT}");
                        self.note_broken(frame, what);
                        return Err(hang_up("frame size"));
                    }
                }
            }
            if filled == wanted {
                frame.truncate(wanted);
                return Ok(Some(frame));
            }
            // Grow the buffer as bytes arrive instead of trusting the size prefix.
            frame.resize(wanted.min(filled + 8192), 0);
            // The timeout covers the whole frame, however small the pieces are.
            let left = deadline.saturating_duration_since(Instant::now());
            let read = match left.is_zero() {
                true => Err(ErrorKind::TimedOut.into()),
                false => {
                    self.channel.set_read_timeout(Some(left))?;
                    self.channel.read(frame.get_mut(filled..).unwrap_or_default())
                }
            };
            match read {
                Ok(0) => {
                    frame.truncate(filled);
                    self.note_broken(frame, format!("the connection ended after {filled} of {wanted} bytes"));
                    return Ok(None);
                }
                Ok(read) => filled += read,
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => {
                    frame.truncate(filled);
                    // A request interrupted by the broker's shutdown is not the client's fault.
                    if !self.shared.state().stop {
                        self.note_broken(frame, format!("only {filled} of {wanted} bytes arrived"));
                    }
                    return Err(error);
                }
            }
        }
    }

    fn note_broken(&self, request: Vec<u8>, what: String) {
        self.shared.record(ServedRequest {
            node: self.node,
            connection: self.number,
            at_ms: self.shared.since_start(),
            api: None,
            request,
            decoded: Err(what),
            answer: None,
            delivered: false,
            read: false,
        });
    }

    /// Records a request and answers it.
    fn take(&mut self, request: Vec<u8>) -> io::Result<()> {
        if self.stage.takes_bare_token()
            && let Some(sasl) = &self.shared.script.sasl
        {
            let answer = self.stage.hear_token(sasl, request.get(4..).unwrap_or_default());
            return self.write(&answer.ok_or_else(|| hang_up("the login failed"))?, None);
        }
        let Some((key, version, correlation_id)) = start_of_header(&request) else {
            let what = format!("{} bytes are too few for a request header", request.len().saturating_sub(4));
            self.note_broken(request, what);
            return Err(hang_up("request header"));
        };
        let at_work = || locked(&self.shared.at_work);
        let working = at_work();
        {
            let mut state = self.shared.state();
            if state.full {
                return Err(hang_up("the record is full"));
            }
            if let Some(read) = self.sent.take().and_then(|number| state.exchanges.get_mut(number)) {
                read.read = true;
            }
        }
        let Some(decoded) = decode_request(self.shared.protocol, key, version, &request) else {
            self.shared.state().full = true;
            return Err(hang_up("too many values"));
        };
        let spec = self.shared.protocol.api_by_key(key, MessageKind::Response);
        let spec = spec.filter(|_| self.shared.advertises(key, version));
        let reply = spec.and_then(|spec| self.shared.reply(spec.api_name(), version, self.node));
        drop(working);
        let scripted = reply.as_ref().is_some_and(Reply::has_body);
        let heard = match (&self.shared.script.sasl, spec, &decoded) {
            (Some(sasl), Some(spec), Ok(request)) => self.stage.hear(sasl, spec.api_name(), version, &request.body),
            _ => Heard::Served,
        };
        let is_closed = matches!(heard, Heard::Closed);
        let body = match spec.filter(|_| !scripted && !is_closed) {
            Some(_) if let Heard::Answered(body) = heard => Some(body),
            Some(spec) => self.shared.modelled(spec, version, &decoded)?,
            None => None,
        };
        let working = at_work();
        let answer = spec.filter(|_| !is_closed).and_then(|spec| {
            let (request, body) = (decoded.as_ref().ok(), body.as_ref());
            Answering { shared: self.shared, spec, version, correlation_id, request, body }.frames(reply.as_ref())
        });
        let exchange = ServedRequest {
            node: self.node,
            connection: self.number,
            at_ms: self.shared.since_start(),
            api: Some((key, version)),
            request,
            decoded,
            answer: answer.as_ref().map(|frames| frames.answer.clone()),
            delivered: answer
                .as_ref()
                .is_some_and(|frames| reply.as_ref().is_none_or(|reply| reply.delivers(frames.answer.len()))),
            read: false,
        };
        let Some(number) = self.shared.record(exchange) else { return Err(hang_up("the record is full")) };
        drop(working);
        let reply = reply.unwrap_or_default();
        self.sent = (!reply.is_odd() && self.held.is_none()).then_some(number);
        if !self.shared.pause(Duration::from_millis(reply.delay_ms)) || reply.close {
            return Err(hang_up("closed by the script"));
        }
        if reply.silent || body == Some(Json::Null) {
            return Ok(());
        }
        let Some(Frames { stray, answer }) = answer else { return Err(hang_up("no such API")) };
        if let Some(stray) = stray {
            self.write(&stray, None)?;
        }
        if reply.hold && self.held.is_none() {
            self.held = Some((answer, reply));
            return Ok(());
        }
        self.send(&answer, &reply)?;
        self.release()
    }

    /// Sends the held response, if any.
    fn release(&mut self) -> io::Result<()> {
        match self.held.take() {
            Some((answer, reply)) => self.send(&answer, &reply),
            None => Ok(()),
        }
    }

    fn send(&mut self, answer: &[u8], reply: &Reply) -> io::Result<()> {
        let sent = answer.get(..reply.cut.unwrap_or(answer.len())).unwrap_or(answer);
        self.write(sent, reply.split)?;
        if reply.cut.is_some() { Err(hang_up("cut by the script")) } else { Ok(()) }
    }

    fn write(&mut self, bytes: &[u8], split: Option<usize>) -> io::Result<()> {
        // Allow one second per MB, which is enough even on a busy machine.
        let deadline = Instant::now() + IO_DEADLINE.max(Duration::from_micros(bytes.len() as u64));
        let mut rest = bytes;
        while !rest.is_empty() {
            let piece = rest.get(..split.unwrap_or(rest.len()).max(1)).unwrap_or(rest);
            let written = match self.channel.write(piece) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                written => written?,
            };
            // The timeout covers the whole frame, however little the client reads at a time.
            if written == 0 || Instant::now() > deadline {
                return Err(ErrorKind::TimedOut.into());
            }
            rest = rest.get(written..).unwrap_or_default();
            if split.is_some() && !self.shared.pause(PIECE_PAUSE) {
                break;
            }
        }
        Ok(())
    }
}

/// Decodes a request. Returns `None` if it has too many values to record.
fn decode_request(
    protocol: &Protocol,
    key: ApiKey,
    version: ApiVersion,
    frame: &[u8],
) -> Option<Result<Request, String>> {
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
    if decoded.header.nodes().len() + decoded.body.nodes().len() > VALUES_LIMIT {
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

/// The frames sent for one request.
struct Frames {
    /// An unsolicited frame, sent before the response.
    stray: Option<Vec<u8>>,
    answer: Vec<u8>,
}

/// The context for answering one request.
struct Answering<'a> {
    shared: &'a Shared,
    spec: &'a MessageSpec,
    version: ApiVersion,
    correlation_id: i32,
    /// The request, if it could be decoded.
    request: Option<&'a Request>,
    /// The default response, if the caller has already built it.
    body: Option<&'a Json>,
}

impl Answering<'_> {
    /// Returns the frames to send, or `None` if the broker should close the connection.
    fn frames(&self, reply: Option<&Reply>) -> Option<Frames> {
        let Some(reply) = reply else {
            let answer = self.encode(&self.honest()?, &Map::new(), self.correlation_id)?;
            return Some(Frames { stray: None, answer });
        };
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
                let body = match (value, self.honest()) {
                    (Some(Json::Object(value)), Some(Json::Object(mut honest))) => {
                        honest.extend(value);
                        let body = honest.into();
                        self.with_operations(if reply.unasked { body } else { self.asked_only(body) })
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
            answer.truncate(answer.len().saturating_sub(reply.truncate).max(4));
            set_size(&mut answer);
        }
        Some(Frames { stray, answer })
    }

    /// Encodes a body with the named change applied.
    fn changed(&self, body: &Json, change: &str) -> Option<Vec<u8>> {
        let layout = self.layout(body)?.body;
        let value = fitting_value(&layout, body).ok()?;
        changes::changed(self.shared.protocol, self.spec, layout.version(), &value, change)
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
        let v0 = self.spec.api_key == Some(API_VERSIONS) && refused;
        self.shared.protocol.frame_layout(self.spec, if v0 { ApiVersion(0) } else { self.version }).ok()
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
    fn with_header(&self, body: &[u8], header: &Map<String, Json>, correlation_id: i32) -> Option<Vec<u8>> {
        let version = header_version(self.spec, self.version);
        let layout = self.shared.protocol.layout("ResponseHeader", version).ok()?;
        let layout = FrameLayout { header: layout.clone(), body: layout };
        let header = self.header(&layout, header, correlation_id)?;
        let mut frame = vec![0; 4];
        codec::encode_into(&layout.header, &header, &mut frame).ok()?;
        frame.extend_from_slice(body);
        set_size(&mut frame);
        Some(frame)
    }

    /// Removes the results for resources that the request does not name.
    fn asked_only(&self, mut body: Json) -> Json {
        let facts = api::named(self.spec.api_name());
        let Some((facts, kind)) = facts.and_then(|facts| Some((facts, facts.operation.as_ref()?))) else { return body };
        if kind.records {
            return body;
        }
        let Some(asked) = self.request.and_then(|request| facts.asked(&request.body)) else { return body };
        // Metadata version 0 has no null: an empty list means all topics.
        if asked.is_empty() && self.version == ApiVersion(0) && self.spec.api_key == Some(METADATA) {
            return body;
        }
        let asked: Vec<Vec<Json>> = asked.iter().map(|resource| kind.identity(resource)).collect();
        if let Some(results) = body.get_mut(facts.results_in()).and_then(Json::as_array_mut) {
            kind.retain(results, |identity| asked.contains(&identity) || identity.contains(&Json::Null));
        }
        body
    }

    fn honest(&self) -> Option<Json> {
        if let Some(body) = self.body {
            return Some(body.clone());
        }
        match self.spec.api_key? {
            API_VERSIONS => Some(self.api_versions()),
            METADATA => self.metadata().map(|body| self.with_operations(body)),
            _ => None,
        }
    }

    fn api_versions(&self) -> Json {
        let caps = &self.shared.script.caps;
        let entry = |(key, range): (&i16, &VersionRange)| {
            let (lowest, highest) = (range.lowest()?, range.highest()?);
            Some(json!({ "ApiKey": key, "MinVersion": lowest.0, "MaxVersion": highest.0 }))
        };
        let own = caps.get(&API_VERSIONS.0).copied().unwrap_or(VersionRange::NONE);
        if !own.contains(self.version) {
            let own = caps.get_key_value(&API_VERSIONS.0).and_then(entry);
            return json!({ "ErrorCode": UNSUPPORTED_VERSION, "ApiKeys": own.into_iter().collect::<Vec<_>>() });
        }
        json!({ "ErrorCode": 0, "ApiKeys": caps.iter().filter_map(entry).collect::<Vec<_>>() })
    }

    /// Adds authorized operations to Metadata if requested. Everything is allowed, as on a broker without an
    /// authorizer.
    fn with_operations(&self, mut body: Json) -> Json {
        let asks = |field| self.request.is_some_and(|request| request.body.get(field) == Some(&Json::Bool(true)));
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

    fn metadata(&self) -> Option<Json> {
        let topics = &self.shared.topics();
        let named = self.request?.body.get("Topics")?.as_array();
        // Null means all topics; in version 0 an empty list does.
        let names: Vec<&str> = match named {
            Some(named) if !(named.is_empty() && self.version == ApiVersion(0)) => {
                named.iter().filter_map(|topic| topic.get("Name")?.as_str()).collect()
            }
            _ => topics.iter().map(String::as_str).collect(),
        };
        let addresses = &self.shared.addresses;
        let first = addresses.keys().find(|node| !self.shared.script.down.contains(*node))?;
        let partition = json!({
            "ErrorCode": 0, "PartitionIndex": 0, "LeaderId": first, "LeaderEpoch": 0, "ReplicaNodes": [first],
            "IsrNodes": [first], "OfflineReplicas": [],
        });
        let topic = |name: &&str| {
            let there = topics.iter().any(|topic| topic == name);
            json!({
                "ErrorCode": if there { 0 } else { UNKNOWN_TOPIC_OR_PARTITION },
                "Name": name,
                "IsInternal": false,
                "Partitions": if there { vec![partition.clone()] } else { Vec::new() },
            })
        };
        let broker = |(node, address): (&i32, &SocketAddr)| json!({ "NodeId": node, "Host": address.ip().to_string(), "Port": address.port(), "Rack": null });
        Some(json!({
            "Brokers": addresses.iter().map(broker).collect::<Vec<_>>(),
            "ClusterId": CLUSTER,
            "ControllerId": first,
            "Topics": names.iter().map(topic).collect::<Vec<_>>(),
        }))
    }
}

/// The maximum length of the string that replaces one `$fill`.
const FILL: usize = 30_000;

/// Returns the offset just past the last host and port in a body.
pub(super) fn behind_addresses(layout: &Layout, body: &[u8]) -> usize {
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
pub(crate) fn fitting_value(layout: &Layout, body: &Json) -> Result<Value, EncodeError> {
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

/// Updates the size prefix of a frame.
fn set_size(frame: &mut [u8]) {
    let size = i32::try_from(frame.len().saturating_sub(4)).unwrap_or(i32::MAX);
    if let Some(prefix) = frame.first_chunk_mut() {
        *prefix = size.to_be_bytes();
    }
}
