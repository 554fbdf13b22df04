//! A proxy that forwards traffic between clients and brokers and reports protocol deviations.

mod addresses;
mod conversation;
mod faults;
mod limits;
mod probe;
pub(crate) mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream, ToSocketAddrs as _};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, RwLock};
use std::thread;
use std::time::Duration;

use codec::{ApiKey, ApiVersion, Protocol, WireType, split_frame};

use base::capture;
use base::interrupt::interrupted;
use base::parallel::locked;
use base::secrets::Secrets;
use base::wire::frame::LARGEST_FORWARDED;
use brokers::each_leaf;
use brokers::judge::invariants::Watcher;
use brokers::run::{Access, Target};
use conversation::{Advertised, Conversation, Heard};
use limits::{BROKERS, HELD, LAST_WORDS, READ};
use probe::Unreachable;

pub use conversation::Remark;
pub(crate) use faults::Fate;
pub(crate) use limits::raise_file_limit;

/// Size of the read buffer, in bytes.
const PIECE: usize = 64 << 10;
/// Timeout of one attempt to connect to a broker.
const CONNECT: Duration = Duration::from_secs(5);
/// Polling interval.
const POLL: Duration = Duration::from_millis(20);

/// Number of bytes left unredacted at a decode error. It covers the longest length prefix, which may be the cause.
const LENGTH: usize = 5;

/// An event on a connection.
#[derive(Debug)]
pub struct Event {
    /// Number of the connection, from 1.
    pub connection: usize,
    /// The client's address.
    pub client: SocketAddr,
    /// The address of the broker that the connection leads to.
    pub broker: SocketAddr,
    /// The kind of event.
    pub what: What,
    /// The remarks about the event.
    pub remarks: Vec<Remark>,
}

/// The kinds of [`Event`].
#[derive(Debug)]
pub enum What {
    /// The connection was opened.
    Opened,
    /// A frame arrived.
    Frame {
        /// Whether the client sent it.
        by_client: bool,
        /// The API and version of the request, if known.
        api: Option<(ApiKey, ApiVersion)>,
        /// The bytes as sent, with secrets redacted. Empty unless the proxy keeps frames.
        bytes: Vec<u8>,
    },
    /// Bytes were forwarded without being decoded.
    Unread {
        /// Whether the client sent them.
        by_client: bool,
        /// The number of bytes.
        count: usize,
    },
    /// The connection was closed or could not be opened.
    Closed,
}

impl Event {
    /// Writes the event to a capture.
    pub fn write<W: io::Write>(&self, file: &mut capture::Writer<W>) -> io::Result<()> {
        let ends = |by_client| if by_client { (self.client, self.broker) } else { (self.broker, self.client) };
        match &self.what {
            What::Opened => file.open(self.client, self.broker),
            What::Closed => file.close(self.client, self.broker),
            What::Frame { by_client, bytes, .. } => {
                let (from, to) = ends(*by_client);
                file.data(from, to, bytes)
            }
            What::Unread { by_client, count } => {
                let (from, to) = ends(*by_client);
                file.skip(from, to, *count);
                Ok(())
            }
        }
    }
}

/// A callback for every event. It is called from several threads.
pub type Listener = Box<dyn Fn(Event) + Send + Sync>;

/// Decides what may pass between a client and its broker.
pub(crate) trait Gate: Send + Sync {
    /// Returns the frame to forward. `None` ends the connection.
    fn pass(&self, connection: usize, by_client: bool, frame: &[u8]) -> Option<Vec<u8>>;
}

/// A running proxy. Dropping it stops the proxy and closes all its connections.
pub struct Proxy {
    shared: Arc<Shared>,
    address: SocketAddr,
}

struct Shared {
    protocol: &'static Protocol,
    access: Access,
    /// The IP address that the proxy listens on.
    ip: IpAddr,
    /// Whether events have the bytes of frames.
    keeps_frames: bool,
    listener: Listener,
    /// Maps each broker's host and port to the proxy port that forwards to it.
    brokers: Mutex<BTreeMap<(String, u16), u16>>,
    /// All open connections.
    sockets: Mutex<BTreeMap<usize, [Arc<TcpStream>; 2]>>,
    connections: AtomicUsize,
    /// The number of connections that the proxy serves now, and that of those it has refused.
    served: AtomicUsize,
    refused: AtomicUsize,
    /// The brokers that were down when a client needed them.
    missed: Mutex<BTreeSet<(String, u16)>>,
    /// Held for reading while the proxy checks whether a broker is shutting down.
    probing: RwLock<()>,
    /// Total buffered bytes of incomplete frames.
    held: AtomicUsize,
    secrets: Mutex<Secrets>,
    /// Serializes decoding, which needs many times the frame's size in memory.
    at_work: Mutex<()>,
    stop: AtomicBool,
    tamper: OnceLock<faults::Tamper>,
    gate: OnceLock<Arc<dyn Gate>>,
    watcher: Arc<Watcher>,
}

impl Proxy {
    /// Listens at an address for clients of the broker at `host` and `port`.
    ///
    /// The proxy adds the TLS and the login of `access`, so its clients need neither.
    pub fn start(
        access: Access,
        protocol: &'static Protocol,
        (host, port): (&str, u16),
        listen: SocketAddr,
        keeps_frames: bool,
        listener: Listener,
    ) -> io::Result<Proxy> {
        let host = host.trim_matches(['[', ']']);
        let shared = Arc::new(Shared {
            protocol,
            access,
            ip: listen.ip(),
            keeps_frames,
            listener,
            brokers: Mutex::default(),
            sockets: Mutex::default(),
            connections: AtomicUsize::new(0),
            served: AtomicUsize::new(0),
            refused: AtomicUsize::new(0),
            missed: Mutex::default(),
            probing: RwLock::default(),
            held: AtomicUsize::new(0),
            secrets: Mutex::new(Secrets::of_environment().clone()),
            at_work: Mutex::default(),
            stop: AtomicBool::new(false),
            tamper: OnceLock::new(),
            gate: OnceLock::new(),
            watcher: Arc::default(),
        });
        let address = shared.listen(listen, (host.to_owned(), port))?;
        // A broker that we know by host name may advertise its IP address.
        let others = (host, port).to_socket_addrs().into_iter().flatten().map(|address| address.ip().to_string());
        let names = std::iter::once(host.to_owned()).chain(others).map(|host| ((host, port), address.port()));
        locked(&shared.brokers).extend(names);
        Ok(Proxy { shared, address })
    }

    /// Listens on a free port of 127.0.0.1 for clients of a broker under test.
    pub(crate) fn before(target: &Target, keeps_frames: bool, listener: Listener) -> anyhow::Result<Proxy> {
        let Some(address) = target.addresses.first() else { anyhow::bail!("the broker has no address") };
        let host = target.host.clone().unwrap_or_else(|| address.ip().to_string());
        let (broker, listen) = ((&*host, address.port()), (Ipv4Addr::LOCALHOST, 0).into());
        Ok(Proxy::start(target.access.clone(), definitions::bundled(), broker, listen, keeps_frames, listener)?)
    }

    /// From now on, only whole frames pass, and only through `gate`.
    pub(crate) fn guard(&self, gate: Arc<dyn Gate>) {
        let _ = self.shared.gate.set(gate);
    }

    /// Returns the address that the proxy listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address that the proxy has for each further node, with the host and port of that node.
    pub(crate) fn further_nodes(&self) -> Vec<(SocketAddr, (String, u16))> {
        let brokers = locked(&self.shared.brokers);
        let further = brokers.iter().filter(|(_, port)| **port != self.address.port());
        further.map(|(node, port)| (SocketAddr::new(self.address.ip(), *port), node.clone())).collect()
    }

    /// Lets `tamper` decide the fate of each request from now on.
    pub(crate) fn tamper(&self, tamper: faults::Tamper) {
        let _ = self.shared.tamper.set(tamper);
    }

    /// The number of connections that it closed at once, because of its own limits.
    pub(crate) fn refused(&self) -> usize {
        self.shared.refused.load(Ordering::Relaxed)
    }

    /// Returns a broker that was down when a client needed it, and still is.
    pub(crate) fn stopped_broker(&self) -> Option<(String, u16)> {
        let missed = locked(&self.shared.missed).clone();
        missed.into_iter().find(|broker| self.shared.why_unreachable(broker) == Some(Unreachable::Stopped))
    }

    /// Waits for the events of the connections that a broker has just closed.
    pub fn settle(&self) {
        drop(self.shared.probing.write());
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        for socket in locked(&self.shared.sockets).values().flatten() {
            let _ = socket.shutdown(Shutdown::Both);
        }
        // The listeners sit in accept(): a connection wakes them up.
        let ports: Vec<u16> = locked(&self.shared.brokers).values().copied().collect();
        for port in ports {
            let _ = TcpStream::connect_timeout(&SocketAddr::new(self.address.ip(), port), POLL);
        }
    }
}

impl Shared {
    /// Listens for clients of one broker.
    fn listen(self: &Arc<Shared>, at: SocketAddr, broker: (String, u16)) -> io::Result<SocketAddr> {
        let listener = TcpListener::bind(at)?;
        let address = listener.local_addr()?;
        let (shared, advertised) = (self.clone(), Advertised::default());
        thread::Builder::new().spawn(move || {
            for client in listener.incoming() {
                if shared.stop.load(Ordering::Relaxed) {
                    return;
                }
                let Ok(client) = client else {
                    // Probably out of file descriptors. A retry may succeed.
                    thread::sleep(POLL);
                    continue;
                };
                shared.admit(client, address, &broker, &advertised);
            }
        })?;
        Ok(address)
    }

    /// Serves a client in a thread of its own, or refuses it and says so.
    fn admit(self: &Arc<Shared>, client: TcpStream, own: SocketAddr, broker: &(String, u16), advertised: &Advertised) {
        let Ok(client_address) = client.peer_addr() else { return };
        let (number, most) = (self.connections.fetch_add(1, Ordering::Relaxed) + 1, limits::connections());
        let (shared, broker, advertised) = (self.clone(), broker.clone(), advertised.clone());
        let serve = move || {
            shared.serve(number, client, &broker, advertised);
            shared.served.fetch_sub(1, Ordering::Relaxed);
        };
        let why = if self.served.fetch_add(1, Ordering::Relaxed) >= most {
            format!("it serves at most {most} at a time")
        } else if let Err(error) = thread::Builder::new().spawn(serve) {
            format!("it cannot start a thread: {error}")
        } else {
            return;
        };
        self.served.fetch_sub(1, Ordering::Relaxed);
        let remarks = vec![self.refusal(why)];
        (self.listener)(Event { connection: number, client: client_address, broker: own, what: What::Closed, remarks });
    }

    /// Counts a connection that the proxy cannot serve.
    fn refusal(&self, why: String) -> Remark {
        self.refused.fetch_add(1, Ordering::Relaxed);
        Remark { detail: why, ..Remark::unchecked("the proxy refused it") }
    }

    /// Returns the proxy port for a broker, and opens a listener if needed. The error says why there is none.
    fn port_of(self: &Arc<Shared>, host: &str, port: u16) -> Result<u16, String> {
        let broker = (host.to_owned(), port);
        let mut brokers = locked(&self.brokers);
        // A broker may be configured to advertise the proxy's address. Opening a listener for that address would build
        // a growing chain of listeners.
        let is_here = host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip == self.ip || ip.is_loopback());
        if is_here && brokers.values().any(|own| *own == port) {
            return Ok(port);
        }
        if let Some(port) = brokers.get(&broker) {
            return Ok(*port);
        }
        if brokers.len() >= BROKERS {
            return Err(format!("it serves at most {BROKERS} nodes"));
        }
        let address = self.listen(SocketAddr::new(self.ip, 0), broker.clone());
        let address = address.map_err(|error| format!("it cannot listen: {error}"))?;
        brokers.insert(broker, address.port());
        Ok(address.port())
    }

    /// Serves one client until the connection closes.
    fn serve(self: &Arc<Shared>, number: usize, client: TcpStream, upstream: &(String, u16), advertised: Advertised) {
        let (Ok(client_address), Ok(own)) = (client.peer_addr(), client.local_addr()) else { return };
        let event = |broker, what, remarks| {
            // After an interrupt, redaction may have missed secrets.
            if !interrupted() && !self.stop.load(Ordering::Relaxed) {
                (self.listener)(Event { connection: number, client: client_address, broker, what, remarks });
            }
        };
        let (host, port) = upstream;
        let broker =
            if self.access.is_open() { connected(host, *port) } else { self.access.tunnel(self.protocol, host, *port) };
        let (broker, broker_address) = match broker {
            Ok(broker) => broker,
            Err(error) => {
                locked(&self.missed).insert(upstream.clone());
                let remark = Remark::unchecked(&format!("cannot connect to {host}:{port}: {error}"));
                return event(own, What::Closed, vec![remark]);
            }
        };
        let _ = client.set_nodelay(true).and_then(|()| broker.set_nodelay(true));
        let event = &|what, remarks| event(broker_address, what, remarks);
        let (client, broker) = (Arc::new(client), Arc::new(broker));
        locked(&self.sockets).insert(number, [client.clone(), broker.clone()]);
        event(What::Opened, Vec::new());
        let connection = Connection {
            shared: self,
            number,
            own: own.ip(),
            upstream,
            conversation: Mutex::new(Conversation::new(advertised, self.watcher.clone(), number, broker_address)),
            is_lost: AtomicBool::new(false),
            client_ended_first: OnceLock::new(),
            event,
        };
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            let passing = thread::Builder::new().spawn_scoped(scope, || {
                if let Some(count) = connection.pass(&client, &broker, true) {
                    // If the broker ended first, the proxy itself has cut the client off.
                    if count > 0 && connection.client_ended_first.get() == Some(&true) {
                        event(What::Unread { by_client: true, count }, vec![Remark::cut(count)]);
                    }
                    let _ = broker.shutdown(Shutdown::Write);
                    let mut waited = Duration::ZERO;
                    while !is_over.load(Ordering::Relaxed) && waited < LAST_WORDS {
                        thread::sleep(POLL);
                        waited += POLL;
                    }
                    if !is_over.load(Ordering::Relaxed) {
                        let what = "the client has left, and the proxy no longer waits for the broker";
                        event(What::Unread { by_client: false, count: 0 }, vec![Remark::unchecked(what)]);
                    }
                }
                let _ = broker.shutdown(Shutdown::Both);
            });
            if let Err(error) = passing {
                event(
                    What::Unread { by_client: true, count: 0 },
                    vec![self.refusal(format!("it cannot start a thread: {error}"))],
                );
                let _ = connection.client_ended_first.set(true);
                let _ = broker.shutdown(Shutdown::Both);
            }
            let cut = connection.pass(&broker, &client, false).unwrap_or_default();
            is_over.store(true, Ordering::Relaxed);
            let _probing = self.probing.read();
            let _ = client.shutdown(Shutdown::Both);
            let _ = broker.shutdown(Shutdown::Both);
            locked(&self.sockets).remove(&number);
            // With faults, the proxy itself closes connections.
            if connection.client_ended_first.get() == Some(&true) || self.tamper.get().is_some() {
                return event(What::Closed, Vec::new());
            }
            let conversation = locked(&connection.conversation);
            let (unanswered, mut excuse) = (conversation.unanswered(), conversation.reason_to_close());
            drop(conversation);
            if (cut > 0 || unanswered.is_some()) && excuse.is_none() {
                excuse = self.why_unreachable(upstream).map(Unreachable::text);
                locked(&self.missed).extend(excuse.map(|_| upstream.clone()));
            }
            let judged = |remark: Remark| excuse.into_iter().fold(remark, Remark::excused);
            if cut > 0 {
                event(What::Unread { by_client: false, count: cut }, vec![judged(Remark::cut(cut))]);
            }
            let remark = |((key, version), count): ((ApiKey, ApiVersion), usize)| {
                let name = self.protocol.api_by_key(key, codec::MessageKind::Request);
                let name = match name {
                    Some(spec) => format!("{} v{version}", spec.api_name()),
                    None => conversation::numbers(key, version),
                };
                let more = if count > 1 { format!(", and {} later requests", count - 1) } else { String::new() };
                Remark::closed(&name, &more)
            };
            event(What::Closed, unanswered.map(remark).map(judged).into_iter().collect());
        });
    }

    /// Returns the bytes of a frame with secrets redacted.
    fn without_secrets(&self, heard: &Heard, frame: &[u8]) -> Vec<u8> {
        let mut secrets = locked(&self.secrets);
        let (mut shown, mut records) = (frame.to_vec(), Vec::new());
        let mut blank = |from: usize, to: usize| {
            if let Some(bytes) = shown.get_mut(from..to) {
                bytes.fill(b'*');
            }
        };
        match &heard.message {
            Some(message) => {
                records
                    .extend(message.records().iter().map(|node| node.node().start as usize..node.node().end as usize));
                for span in message.secret_fields().into_iter().filter(|_| message.is_whole()) {
                    // A PLAIN token ends with the password (RFC 4616).
                    secrets.add(frame[span].rsplit(|byte| *byte == 0).next().unwrap_or_default());
                }
                message.secrets().into_iter().for_each(|span| blank(span.start, span.end));
                if let Some(body) = message.body().filter(|_| secrets.is_full()) {
                    each_leaf(body.root(), false, &mut |node, _| {
                        let is_records = matches!(node.wire(), Some(WireType::Bytes { records: true, .. }));
                        if node.octets().is_some() && !is_records {
                            blank(node.node().start as usize + node.prefix_size(), node.node().end as usize);
                        }
                    });
                }
                // The bytes after a decode error, or after the last field, could contain secrets.
                blank(message.rest().start, frame.len());
                if let Some(error) = message.errors().first() {
                    blank(error.offset + LENGTH, frame.len());
                }
            }
            None => {
                // A client may send its token before the response to its handshake has arrived.
                let is_token = heard.is_token || frame.get(4..).is_some_and(show::is_raw_token);
                if is_token {
                    secrets.add(frame.rsplit(|byte| *byte == 0).next().unwrap_or_default());
                }
                // Keep only the size of a token, or the start of an unknown message's header.
                let is_text = frame.get(4..frame.len().min(12)).is_some_and(conversation::may_be_secret);
                blank(if is_token || is_text { 4 } else { 12 }, frame.len());
            }
        }
        // Records are most of the traffic and are not redacted.
        let (mut blanked, mut done) = (Vec::with_capacity(shown.len()), 0);
        for records in records {
            blanked.extend(secrets.blanked(shown[done..records.start].to_vec()));
            blanked.extend_from_slice(&shown[records.clone()]);
            done = records.end;
        }
        blanked.extend(secrets.blanked(shown.split_off(done)));
        blanked
    }
}

/// Connects to a broker.
fn connected(host: &str, port: u16) -> io::Result<(TcpStream, SocketAddr)> {
    let mut last = io::Error::from(ErrorKind::AddrNotAvailable);
    for address in (host, port).to_socket_addrs()? {
        match TcpStream::connect_timeout(&address, CONNECT) {
            Ok(stream) => return Ok((stream, address)),
            Err(error) => last = error,
        }
    }
    Err(last)
}

struct Connection<'c> {
    shared: &'c Arc<Shared>,
    number: usize,
    /// The local address that the client connected to. Rewritten broker addresses use it too.
    own: IpAddr,
    /// The host and port of the broker.
    upstream: &'c (String, u16),
    conversation: Mutex<Conversation>,
    /// Whether the proxy has stopped tracking frames. It then forwards all bytes as they arrive.
    is_lost: AtomicBool,
    /// Which side ended the connection. Only that side can be at fault for what is incomplete.
    client_ended_first: OnceLock<bool>,
    event: &'c (dyn Fn(What, Vec<Remark>) + Sync),
}

impl Connection<'_> {
    /// Forwards one direction until either side closes. If the sender closed, returns the size of its incomplete frame.
    fn pass(&self, mut from: &TcpStream, mut to: &TcpStream, by_client: bool) -> Option<usize> {
        let (mut piece, mut buffer) = (vec![0; PIECE], Vec::new());
        // Bytes of a large frame that are still to come.
        let mut unread = 0;
        let held = &self.shared.held;
        let ended = loop {
            let count = match from.read(&mut piece) {
                Ok(0) => break true,
                Ok(count) => count,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => break true,
            };
            buffer.extend_from_slice(&piece[..count]);
            held.fetch_add(count, Ordering::Relaxed);
            let passed = self.pass_frames(&mut buffer, &mut unread, from, to, by_client);
            if !passed.is_ok_and(|passed| {
                held.fetch_sub(passed, Ordering::Relaxed);
                true
            }) {
                break false;
            }
        };
        held.fetch_sub(buffer.len(), Ordering::Relaxed);
        // A failed write means that the receiver has closed.
        let _ = self.client_ended_first.set(by_client == ended);
        ended.then(|| {
            if self.shared.gate.get().is_none() {
                let _ = to.write_all(&buffer);
            }
            buffer.len()
        })
    }

    /// Forwards the complete frames in `buffer`. Returns the number of bytes consumed.
    fn pass_frames(
        &self,
        buffer: &mut Vec<u8>,
        unread: &mut usize,
        from: &TcpStream,
        mut to: &TcpStream,
        by_client: bool,
    ) -> io::Result<usize> {
        let (gate, mut done) = (self.shared.gate.get(), 0);
        loop {
            let rest = &buffer[done..];
            if self.is_lost.load(Ordering::Relaxed) {
                *unread = usize::MAX;
            }
            if *unread > 0 && gate.is_some() {
                return Err(ErrorKind::ConnectionAborted.into());
            } else if *unread > 0 && !rest.is_empty() {
                let count = rest.len().min(*unread);
                to.write_all(&rest[..count])?;
                (self.event)(What::Unread { by_client, count }, Vec::new());
                *unread -= count;
                done += count;
                continue;
            }
            match split_frame(rest, LARGEST_FORWARDED) {
                Ok(Some((frame, _))) => {
                    let Some(mut other) = self.hear(frame, by_client) else { continue };
                    if let Some(gate) = gate {
                        let passed = gate.pass(self.number, by_client, other.as_deref().unwrap_or(frame));
                        other = Some(passed.ok_or(ErrorKind::ConnectionAborted)?);
                    }
                    let tamper = self.shared.tamper.get().filter(|_| by_client);
                    let fate = tamper.map_or(Fate::Pass, |tamper| tamper(frame, self.upstream));
                    fate.forward(other.as_deref().unwrap_or(frame), from, to)?;
                    done += frame.len();
                }
                Ok(None) => {
                    let size = rest.first_chunk().map_or(0, |size| u32::from_be_bytes(*size) as usize);
                    let is_large = size > READ || self.shared.held.load(Ordering::Relaxed) > HELD;
                    if !is_large || rest.len() < 12 {
                        break;
                    }
                    let mut conversation = locked(&self.conversation);
                    let api = match by_client {
                        true => conversation.large_request(rest),
                        false => conversation.large_answer(rest),
                    };
                    drop(conversation);
                    let remark = match size > READ {
                        true => Remark::unchecked("too large to decode"),
                        false => Remark::unchecked("the proxy holds too many incomplete frames to decode this one"),
                    };
                    (self.event)(What::Frame { by_client, api, bytes: Vec::new() }, vec![remark]);
                    *unread = 4 + size;
                }
                Err(_) => {
                    self.is_lost.store(true, Ordering::Relaxed);
                    let is_tls = matches!(rest, [0x14..=0x17, 3, 0..=4, ..]);
                    let remark = if is_tls {
                        Remark::unchecked("TLS traffic cannot be decoded")
                    } else {
                        Remark::no_frame(rest)
                    };
                    (self.event)(What::Unread { by_client, count: 0 }, vec![remark]);
                }
            }
        }
        buffer.drain(..done);
        Ok(done)
    }

    /// Inspects a frame and returns its rewritten bytes, if any. The outer `None` means that frame tracking has
    /// stopped.
    fn hear(&self, frame: &[u8], by_client: bool) -> Option<Option<Vec<u8>>> {
        let at_work = locked(&self.shared.at_work);
        let protocol = self.shared.protocol;
        let mut conversation = locked(&self.conversation);
        let heard =
            if by_client { conversation.request(protocol, frame) } else { Some(conversation.answer(protocol, frame)) };
        drop(conversation);
        let Some(mut heard) = heard else {
            self.is_lost.store(true, Ordering::Relaxed);
            drop(at_work);
            let remark = Remark::unchecked("too many requests in flight; later frames are not checked");
            (self.event)(What::Unread { by_client, count: 0 }, vec![remark]);
            return None;
        };
        let mut unserved = None;
        let mut replace = |host: &str, port| {
            let own =
                self.shared.port_of(host, port).map_err(|why| unserved = Some(format!("{host}:{port}, because {why}")));
            Some(SocketAddr::new(self.own, own.ok()?))
        };
        let answer = heard.message.as_ref().filter(|_| !by_client);
        let other = answer.and_then(|message| addresses::replaced(message, &mut replace));
        let bypass = |detail| Remark { detail, ..Remark::unchecked("clients reach a node without the proxy") };
        // That address would lead past the gate.
        if unserved.is_some() && self.shared.gate.get().is_some() {
            self.is_lost.store(true, Ordering::Relaxed);
            return None;
        }
        heard.remarks.extend(unserved.map(bypass));
        let bytes = if self.shared.keeps_frames { self.shared.without_secrets(&heard, frame) } else { Vec::new() };
        drop(at_work);
        (self.event)(What::Frame { by_client, api: heard.api, bytes }, std::mem::take(&mut heard.remarks));
        Some(other)
    }
}
