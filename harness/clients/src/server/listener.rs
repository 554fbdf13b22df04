//! Listens on 127.0.0.1, and gives each connection a thread.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use codec::Protocol;
use rustix::net;
use rustls::{ServerConnection, StreamOwned};

use super::connection::{self, Close, Origin};
use super::hook::Hook;
use super::model::{Model, login::Stage};
use super::record::{Changed, ServedRequest};
use super::script::{Script, ScriptFile};
use super::shared::{Purpose, Shared};
use super::tls::{CLIENT, Certificate};
use base::output;
use base::parallel::locked;
use base::socket::unless_closed;
use base::wire::port::{Port, Reserved, close, listen_anew, refusing};

/// The maximum number of concurrent connections in a client case.
const CONNECTION_LIMIT: usize = 64;
/// Apache Kafka's default. Without it, the system grows the buffer, and a client never notices that a node stops reading.
const RECEIVE_BUFFER: usize = 100 << 10;
/// The first byte of a TLS handshake (RFC 8446, 5.1).
const HANDSHAKE: u8 = 22;

/// A running broker or cluster. Dropping it stops it and closes all connections.
#[derive(Debug)]
pub struct Server {
    shared: Arc<Shared>,
    acceptors: Vec<(SocketAddr, JoinHandle<()>)>,
    /// Holds the ports of nodes that are down, so that nothing else can listen on them.
    reserved: Vec<Reserved>,
    /// Each port that it has leased.
    ports: Vec<Port>,
}

impl Server {
    /// Starts a broker on free ports of 127.0.0.1. It records every request, and answers only what the script provides for.
    pub fn start(protocol: &'static Protocol, script: Script) -> io::Result<Server> {
        Server::bind(protocol, script, 0, Purpose::Case)
    }

    /// Starts a cluster that answers with the whole model, and records nothing. The first node that is up listens on
    /// `port`, unless that is 0.
    pub fn model(script: &ScriptFile, port: u16, fault: Option<&'static dyn Hook>) -> io::Result<Server> {
        Server::bind(definitions::bundled(), script.resolve().map_err(io::Error::other)?, port, Purpose::Broker(fault))
    }

    /// Like [`Server::model`], with a hook that lives as long as the server.
    pub fn hooked(script: Script, hook: Arc<dyn Hook + Send>) -> io::Result<Server> {
        Server::bind(definitions::bundled(), script, 0, Purpose::Session(hook))
    }

    /// Reads or changes the model between two requests. Those that wait see the change.
    pub fn with_model<T>(&self, act: impl FnOnce(&mut Model) -> T) -> T {
        let mut state = self.shared.state();
        let result = act(&mut state.model);
        state.disconnect_if_due();
        self.shared.changed.notify_all();
        result
    }

    /// Makes the nodes that have left the model refuse connections.
    pub(crate) fn close_stopped(&mut self) {
        let shared = self.shared.clone();
        for (_, address) in shared.addresses.iter().filter(|(node, _)| !shared.state().model.has_node(**node)) {
            self.refuse_at(*address);
        }
    }

    /// Whether the whole cluster is down.
    pub(crate) fn is_down(&self) -> bool {
        self.shared.state().model.downtime().is_some()
    }

    /// Waits until the listeners have followed the model into an outage, or out of it. The error says why one never will.
    pub(crate) fn await_listeners(&self) -> Result<(), String> {
        let mut state = self.shared.state();
        while state.lost_listener.is_none()
            && state.closed_listeners != state.model.downtime().map_or(0, |_| state.model.node_addresses().count())
        {
            state = self.shared.wait(state, Duration::from_millis(20));
        }
        state.lost_listener.clone().map_or(Ok(()), Err)
    }

    /// Moves a node from its first address to a new port, and closes its connections.
    pub(crate) fn readdress(&mut self, node: i32) -> io::Result<()> {
        let old = self.shared.addresses[&node];
        let new = self.listen_anew(node, self.shared.script.stage())?;
        let mut state = self.shared.state();
        state.model.set_address(node, new);
        state.given_up.push(old);
        state.disconnect_at(old);
        drop(state);
        self.refuse_at(old);
        Ok(())
    }

    /// Waits for the end of a listener that the state no longer wants, and keeps its port.
    fn refuse_at(&mut self, address: SocketAddr) {
        // A connection wakes the acceptor, which then ends.
        while TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok() {
            thread::yield_now();
        }
        self.reserved.extend(refusing(address.port()).ok());
    }

    fn bind(protocol: &'static Protocol, script: Script, mut port: u16, purpose: Purpose) -> io::Result<Server> {
        let (mut addresses, mut listeners) = (BTreeMap::new(), Vec::new());
        let (mut reserved, mut ports) = (Vec::new(), Vec::new());
        for node in script.all_nodes() {
            let is_down = script.down.contains(&node);
            let listener = if is_down || port == 0 {
                let (listener, leased) = listen_anew()?;
                ports.push(leased);
                listener
            } else {
                TcpListener::bind((Ipv4Addr::LOCALHOST, std::mem::take(&mut port)))?
            };
            let address = listener.local_addr()?;
            addresses.insert(node, address);
            if is_down {
                close(listener);
                reserved.push(refusing(address.port())?);
            } else {
                listeners.push((node, listener));
            }
        }
        let shared = Arc::new(Shared::new(protocol, script, addresses, purpose));
        let mut server = Server { shared, acceptors: Vec::new(), reserved, ports };
        for (node, listener) in listeners {
            server.listen(node, listener, server.shared.script.stage())?;
        }
        Ok(server)
    }

    /// Gives the first node another listener, which requires a login (`Stranger`) or a client certificate (`Tls`).
    pub fn add_listener(&mut self, stage: Stage) -> io::Result<SocketAddr> {
        self.listen_anew(self.shared.script.up()[0], stage)
    }

    fn listen_anew(&mut self, node: i32, stage: Stage) -> io::Result<SocketAddr> {
        let (listener, port) = listen_anew()?;
        self.ports.push(port);
        self.listen(node, listener, stage)
    }

    fn listen(&mut self, node: i32, listener: TcpListener, stage: Stage) -> io::Result<SocketAddr> {
        let (address, shared) = (listener.local_addr()?, self.shared.clone());
        self.acceptors.push((address, thread::spawn(move || accept(node, listener, &stage, &shared))));
        Ok(address)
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
        self.shared.record.iter().flat_map(|record| locked(record).exchanges.clone()).collect()
    }

    /// Whether a client requested the response that the script changes or splits, and the server had not sent all of it by `time`.
    pub(crate) fn sent_change_after(&self, time: Instant) -> bool {
        self.shared.record.as_ref().is_some_and(|record| match locked(record).changed {
            Changed::NotRequested => false,
            Changed::Sending => true,
            Changed::Sent(sent) => sent > time,
        })
    }

    /// Whether a client was disconnected for exceeding a recording limit: 1,000 requests, 1 MiB including responses, or
    /// 20,000 values in one request.
    pub fn is_flooded(&self) -> bool {
        self.shared.record.as_ref().is_some_and(|record| locked(record).is_full)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        {
            let mut state = self.shared.state();
            state.stop = true;
            for socket in state.sockets.values() {
                let _ = socket.shutdown(Shutdown::Both);
            }
            self.shared.changed.notify_all();
        }
        for (address, acceptor) in self.acceptors.drain(..) {
            // The acceptor is blocked in accept(), so connect to wake it. If that fails, detach the thread.
            if TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_ok() {
                let _ = acceptor.join();
            }
        }
    }
}

/// Refuses connections until an outage is over, and then listens at the same address. `None` if the server stops first.
fn sit_out(listener: TcpListener, shared: &Shared) -> io::Result<Option<TcpListener>> {
    let address = listener.local_addr()?;
    close(listener);
    let _reserved = refusing(address.port())?;
    let mut state = shared.state();
    state.disconnect_at(address);
    state.closed_listeners += 1;
    while let Some(left) = state.model.downtime().filter(|_| !state.stop) {
        state = shared.wait(state, left);
    }
    state.closed_listeners -= 1;
    (!state.stop).then(|| TcpListener::bind(address)).transpose()
}

fn accept(node: i32, mut listener: TcpListener, stage: &Stage, shared: &Shared) {
    thread::scope(|scope| {
        loop {
            let Ok(socket) = listener.accept().map(|(socket, _)| Arc::new(socket)) else {
                // The process is probably out of file descriptors, so retry after a pause.
                if shared.pause(Duration::from_millis(20)) { continue } else { break }
            };
            let mut state = shared.state();
            let has_moved = listener.local_addr().is_ok_and(|own| state.given_up.contains(&own));
            if state.stop || has_moved || state.model.has_ended || !state.model.has_node(node) {
                break;
            } else if state.model.downtime().is_some() {
                drop((state, socket));
                match sit_out(listener, shared) {
                    Ok(Some(again)) => listener = again,
                    Ok(None) => return,
                    Err(error) => {
                        return shared.state().lost_listener = Some(format!("node {node} lost its port: {error}"));
                    }
                }
                continue;
            } else if shared.record.is_some() && state.sockets.len() >= CONNECTION_LIMIT {
                continue;
            }
            let number = state.connections;
            state.connections += 1;
            state.sockets.insert(number, socket.clone());
            drop(state);
            scope.spawn(move || {
                let port = socket.local_addr().map_or(0, |address| address.port());
                output::verbose(format_args!("node {node} on port {port} accepted connection {number}"));
                let why = serve(shared, &socket, Origin { node, number }, stage).unwrap_or_else(Close::Io);
                output::verbose(format_args!("node {node} on port {port} closed connection {number}: {why}"));
                // As when a process exits, the listener must be gone before this connection closes.
                while shared.state().model.has_ended && TcpStream::connect(shared.addresses[&node]).is_ok() {}
                let _ = socket.shutdown(Shutdown::Both);
                shared.state().sockets.remove(&number);
            });
        }
        close(listener);
    });
}

/// Serves a connection, over TLS if the listener has it.
fn serve(shared: &Shared, mut socket: &TcpStream, origin: Origin, stage: &Stage) -> io::Result<Close> {
    unless_closed(socket.set_nodelay(true))?;
    if shared.is_of_session() {
        unless_closed(net::sockopt::set_socket_recv_buffer_size(socket, RECEIVE_BUFFER).map_err(io::Error::from))?;
    }
    let (mut first, mut clients, timed) = ([0], None, Some(socket));
    let (certificate, stage) = match stage {
        Stage::Tls if socket.peek(&mut first)? > 0 && first == [HANDSHAKE] => {
            clients = Some(CLIENT);
            shared.hooks().for_each(|hook| hook.trust(&mut clients));
            (Some(Certificate::Right), Stage::Open)
        }
        Stage::Tls => (None, Stage::Tls),
        stage => (shared.script.tls, stage.clone()),
    };
    let Some(certificate) = certificate else {
        return Ok(connection::serve(shared, &mut socket, timed, origin, stage));
    };
    let config = certificate.listener(clients).map_err(io::Error::other)?;
    let mut stream = StreamOwned::new(ServerConnection::new(config).map_err(io::Error::other)?, socket);
    let ended = connection::serve(shared, &mut stream, timed, origin, stage);
    stream.conn.send_close_notify();
    let _ = stream.conn.write_tls(&mut stream.sock);
    Ok(ended)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn in_an_outage_each_node_refuses_and_then_returns_at_its_address() {
        use crate::server::model::Change;
        use std::io::Read as _;
        let server = Server::model(&ScriptFile::of_nodes(3), 0, None).unwrap();
        let errors =
            || Vec::from_iter(server.addresses().values().map(|own| Some(TcpStream::connect(own).err()?.kind())));
        let undergo = |change| {
            server.with_model(|model| model.undergo("t", change));
            server.await_listeners().unwrap();
        };
        let mut open = TcpStream::connect(server.address()).unwrap();
        undergo(Change::StopAll);
        assert!(!matches!(open.read(&mut [0]), Ok(1..)));
        assert_eq!(errors(), [Some(io::ErrorKind::ConnectionRefused); 3]);
        undergo(Change::StartAll);
        assert_eq!(errors(), [None; 3]);

        undergo(Change::Outage(1_000));
        assert_eq!(errors(), [Some(io::ErrorKind::ConnectionRefused); 3]);
        thread::sleep(Duration::from_secs(1));
        server.await_listeners().unwrap();
        assert_eq!(errors(), [None; 3]);
    }

    #[test]
    fn a_copy_of_the_listener_does_not_keep_the_port_open() {
        let mut server = Server::start(definitions::bundled(), Script::default()).unwrap();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        // A child process holds such a copy between `fork` and `exec`.
        let copy = listener.try_clone().unwrap();
        server.listen(1, listener, Stage::Open).unwrap();
        assert!(net::sockopt::socket_acceptconn(&copy).unwrap());
        drop(server);
        assert!(!net::sockopt::socket_acceptconn(&copy).unwrap());
    }
}
