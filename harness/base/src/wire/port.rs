//! Opens, closes and reserves ports of 127.0.0.1.

use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::ops::Range;
use std::sync::Mutex;

use rustix::io::{FdFlags, fcntl_setfd};
use rustix::net;

use crate::parallel::locked;

/// The ports of the servers and the brokers that the suite starts.
/// They lie below those that Linux and macOS give to any program that asks for one.
const RANGE: Range<u16> = 20_000..32_700;
/// A process leases so many ports at a time, and keeps them until it ends. It holds the lease by listening on the first.
const BLOCK: u16 = 50;
/// How many other ports a process uses before it returns to one, unless it can lease no more.
const RESTING: usize = 1_500;

static POOL: Mutex<Pool> = Mutex::new(Pool { leases: Vec::new(), unused: Vec::new(), resting: VecDeque::new() });

struct Pool {
    leases: Vec<TcpListener>,
    unused: Vec<u16>,
    /// The port that has rested longest comes first.
    resting: VecDeque<u16>,
}

impl Pool {
    /// Leases one more block, if any is free. The search starts at random, so that the next run gets other ports.
    fn grow(&mut self) -> io::Result<()> {
        let mut firsts = Vec::from_iter(RANGE.step_by(BLOCK.into()));
        let start = getrandom::u32()? as usize % firsts.len();
        firsts.rotate_left(start);
        if let Some((first, lease)) = firsts.into_iter().find_map(|first| Some((first, listen(first).ok()?))) {
            self.leases.push(lease);
            // People's own clients look for a broker at ports such as 29092.
            self.unused.extend((first + 1..first + BLOCK).filter(|port| !(90..100).contains(&(port % 1_000))));
        }
        Ok(())
    }

    fn take(&mut self) -> io::Result<u16> {
        if self.unused.is_empty() && self.resting.len() < RESTING {
            self.grow()?;
        }
        self.unused.pop().or_else(|| self.resting.pop_front()).ok_or_else(|| {
            let what = format!("other processes use the ports from {} to {}", RANGE.start, RANGE.end - 1);
            io::Error::new(io::ErrorKind::AddrInUse, what)
        })
    }
}

/// A port that no other server of any run gets while this exists, even if nothing listens there.
#[derive(Debug)]
pub struct Port(u16);

impl Drop for Port {
    fn drop(&mut self) {
        locked(&POOL).resting.push_back(self.0);
    }
}

fn listen(port: u16) -> io::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
}

/// Listens on a port that neither another run nor a recent server of this one has had. A client of an earlier case may still
/// connect to its old address, and its requests would count for the client of this case.
pub fn listen_anew() -> io::Result<(TcpListener, Port)> {
    loop {
        let port = locked(&POOL).take()?;
        match listen(port) {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
            listener => return Ok((listener?, Port(port))),
        }
    }
}

/// Stops listening at once. A drop is not enough: a child that another thread is starting has a copy of every descriptor
/// until its `exec`, and the copy accepts connections. macOS cannot shut a listener down, so there this is a drop.
pub fn close(listener: TcpListener) {
    let _ = net::shutdown(&listener, net::Shutdown::Both);
    drop(listener);
}

/// A port that refuses connections, and that the system gives to nobody else.
#[derive(Debug)]
pub struct Reserved {
    pub address: SocketAddr,
    /// Both ends of the connection that holds the port.
    _ends: [TcpStream; 2],
}

/// Reserves `port`, or a free port if that is 0.
///
/// It is not enough to bind it without listening: macOS hands a new connection to such a socket, which drops it in silence.
/// A socket that is connected gets only the packets of its own connection, on every system.
pub fn refusing(port: u16) -> io::Result<Reserved> {
    let listener = listen(0)?;
    let socket = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC)?;
    // A port that had a listener still has its connections.
    net::sockopt::set_socket_reuseaddr(&socket, port != 0)?;
    net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, port)))?;
    net::connect(&socket, &listener.local_addr()?)?;
    let near = TcpStream::from(socket);
    let address = near.local_addr()?;
    loop {
        let (far, from) = listener.accept()?;
        if from == address {
            close(listener);
            return Ok(Reserved { address, _ends: [near, far] });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stopped() -> Port {
        let (listener, port) = listen_anew().unwrap();
        close(listener);
        port
    }

    #[test]
    fn a_new_listener_gets_no_port_of_an_earlier_one() {
        assert_eq!(std::collections::BTreeSet::from_iter((0..1000).map(|_| stopped().0)).len(), 1000);
    }

    #[test]
    fn two_runs_share_no_port_although_nothing_listens_there() {
        let mut pools = [(); 2].map(|()| Pool { leases: Vec::new(), unused: Vec::new(), resting: VecDeque::new() });
        let ports = (0..1500).map(|turn| pools[turn % 2].take().unwrap());
        assert_eq!(std::collections::BTreeSet::from_iter(ports).len(), 1500);
    }

    #[test]
    fn a_reserved_port_refuses_and_has_no_socket_without_a_peer() {
        let port = stopped();
        let reserved = refusing(port.0).unwrap();
        assert_eq!(reserved.address.port(), port.0);
        assert_eq!(TcpStream::connect(reserved.address).unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
        // Linux would refuse without this.
        assert_eq!(reserved._ends[1].peer_addr().unwrap(), reserved.address);
        let other = net::socket(net::AddressFamily::INET, net::SocketType::STREAM, None).unwrap();
        assert_eq!(net::bind(&other, &reserved.address), Err(rustix::io::Errno::ADDRINUSE));
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_child_does_not_keep_a_reserved_port() {
        let reserved = refusing(0).unwrap();
        let name = format!("socket:[{}]", rustix::fs::fstat(&reserved._ends[0]).unwrap().st_ino);
        let listed = std::process::Command::new("ls").args(["-l", "/proc/self/fd/"]).output().unwrap();
        let listed = String::from_utf8(listed.stdout).unwrap();
        assert!(listed.contains("pipe:[") && !listed.contains(&name), "{listed}");
    }
}
