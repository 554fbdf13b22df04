//! Gives a client without TLS and without a login a way to a broker that needs them.

use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, ToSocketAddrs as _};
use std::time::{Duration, Instant};

use codec::{ApiKey, ApiVersion, MessageKind, Protocol};
use rustix::io::Errno;
use rustix::net::RecvFlags;
use show::{Message, Parts};

use super::Access;
use crate::transcript::Received;
use base::api;
use base::case::expect::Datum;
use base::interrupt::{Urgency, interrupted};
use base::socket::unless_closed;
use base::wire::connection::Connection;
use base::wire::frame::{self, LARGEST_FORWARDED};

/// How long the tunnel waits for a response before it looks whether its client is still there.
const PATIENCE: Duration = Duration::from_secs(600);

impl Access {
    /// Connects and logs in. Returns a plain socket that leads to this connection, and the broker's address.
    pub fn tunnel(&self, protocol: &'static Protocol, host: &str, port: u16) -> io::Result<(TcpStream, SocketAddr)> {
        let access = self.of_node(host).map_err(io::Error::other)?;
        let mut session = Err(io::ErrorKind::AddrNotAvailable.into());
        for address in (host, port).to_socket_addrs()? {
            session = session.or_else(|_| Session::open(&access, address));
        }
        let (session, listener) = (session?, TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?);
        let (near, address) = (TcpStream::connect(listener.local_addr()?)?, session.address);
        let (far, from) = listener.accept()?;
        if from != near.local_addr()? {
            return Err(io::Error::other("another program connected to the tunnel"));
        }
        unless_closed(far.set_nodelay(true))?;
        std::thread::Builder::new().spawn(move || relay(far, session, &access, protocol))?;
        Ok((near, address))
    }
}

/// A connection that is logged in.
struct Session {
    connection: Connection,
    address: SocketAddr,
    /// When half of its lifetime is over.
    stale_at: Option<Instant>,
}

impl Session {
    fn open(access: &Access, address: SocketAddr) -> io::Result<Session> {
        let began = Instant::now();
        let (connection, lifetime) = access.security.session(address, Urgency::Case)?;
        Ok(Session { connection, address, stale_at: lifetime.and_then(|lifetime| began.checked_add(lifetime / 2)) })
    }
}

/// Passes on one request at a time, as a broker reads them. It ends, and so closes both sides, when either side closes.
fn relay(mut client: TcpStream, mut session: Session, access: &Access, protocol: &Protocol) -> io::Result<()> {
    loop {
        let Ok(frame) = frame::read(&mut client, LARGEST_FORWARDED as usize) else { return Ok(()) };
        // The broker would close a connection whose session has ended, and the client would get the blame.
        if session.stale_at.is_some_and(|stale_at| Instant::now() >= stale_at) {
            session = Session::open(access, session.address)?;
        }
        session.connection.send_as(&frame, &[]);
        if is_answered(protocol, &frame).unwrap_or(true) {
            let Some(answer) = response(&mut session.connection, &client) else { return Ok(()) };
            client.write_all(&answer)?;
        }
    }
}

/// Waits for as long as the client does. A rebalance can hold a response back for any time that its members allow.
fn response(broker: &mut Connection, client: &TcpStream) -> Option<Vec<u8>> {
    loop {
        match broker.receive_up_to(LARGEST_FORWARDED as usize, PATIENCE) {
            Received::Frame(answer) => return Some(answer),
            Received::Silent if !interrupted() && !has_left(client) => {}
            _ => return None,
        }
    }
}

fn has_left(client: &TcpStream) -> bool {
    let peeked = rustix::net::recv(client, &mut [0], RecvFlags::PEEK | RecvFlags::DONTWAIT);
    !matches!(peeked, Ok((_, 1..)) | Err(Errno::AGAIN))
}

fn is_answered(protocol: &Protocol, frame: &[u8]) -> Option<bool> {
    let number = |at: usize| Some(i16::from_be_bytes(*frame.get(at..)?.first_chunk()?));
    let spec = protocol.api_by_key(ApiKey(number(4)?), MessageKind::Request).filter(|spec| records::are_in(spec))?;
    let (version, parts) = (ApiVersion(number(6)?), Parts { size: true, header: true });
    let fits = show::count_values(protocol, spec, version, parts, frame) <= show::MAX_VALUES;
    let message = fits.then(|| Message::read(protocol, spec, version, parts, frame).ok())??;
    let body = message.body().filter(|_| message.errors().is_empty())?;
    Some(api::with_key(number(4)?)?.is_answered(Datum::Node(body.root())))
}
