//! Relays between the nodes of a cluster, so that the suite can cut a node off without root.

use std::collections::BTreeSet;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use crate::parallel::locked;
use crate::socket::unless_closed;
use crate::system;

const POLL: Duration = Duration::from_millis(20);

/// The relays of one cluster. Nodes are numbered from 0.
#[derive(Debug, Default)]
pub(super) struct Links {
    /// Each node that is cut off, with its process id.
    isolated: Mutex<BTreeSet<(usize, i32)>>,
    listening: Mutex<Vec<SocketAddr>>,
    is_closed: AtomicBool,
}

impl Links {
    /// Starts a relay to a port of a node, and returns the relay's port.
    pub fn relay(self: &Arc<Links>, node: usize, port: u16) -> io::Result<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let (address, links) = (listener.local_addr()?, self.clone());
        thread::Builder::new().spawn(move || {
            for near in listener.incoming().take_while(|_| !links.is_closed.load(Ordering::Relaxed)) {
                let links = links.clone();
                if near.and_then(|near| thread::Builder::new().spawn(move || links.serve(&near, node, port))).is_err() {
                    thread::sleep(POLL);
                }
            }
        })?;
        locked(&self.listening).push(address);
        Ok(address.port())
    }

    pub fn exist(&self) -> bool {
        !locked(&self.listening).is_empty()
    }

    /// Holds back all bytes to and from a node, as a broken network does. Without `/proc`, connections that the node
    /// opened keep working.
    pub fn cut(&self, node: usize, pid: i32) {
        locked(&self.isolated).insert((node, pid));
    }

    pub fn heal(&self, node: usize) {
        locked(&self.isolated).retain(|(isolated, _)| *isolated != node);
    }

    /// Ends the relays. Their connections end with the nodes.
    pub fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        locked(&self.isolated).clear();
        // Each listener sits in accept(), and a connection wakes it up.
        locked(&self.listening).drain(..).for_each(|address| _ = TcpStream::connect_timeout(&address, POLL));
    }

    fn serve(&self, near: &TcpStream, node: usize, port: u16) -> io::Result<()> {
        let (far, source) = (TcpStream::connect((Ipv4Addr::LOCALHOST, port))?, near.peer_addr()?.port());
        unless_closed(near.set_nodelay(true)).and(unless_closed(far.set_nodelay(true)))?;
        let pass = |mut from: &TcpStream, mut to: &TcpStream| {
            // The last process that was looked up, and whether it opened this connection.
            let (mut buffer, mut known) = (vec![0; 64 << 10], None);
            let mut is_cut = || {
                locked(&self.isolated).clone().into_iter().any(|(isolated, pid)| {
                    known.take_if(|(earlier, _)| *earlier != pid);
                    isolated == node
                        || known.get_or_insert_with(|| (pid, system::has_connection(pid, source) == Some(true))).1
                })
            };
            loop {
                let count = from.read(&mut buffer).unwrap_or(0);
                while is_cut() {
                    thread::sleep(POLL);
                }
                if count == 0 || to.write_all(&buffer[..count]).is_err() {
                    break;
                }
            }
            let _ = to.shutdown(Shutdown::Both);
        };
        thread::scope(|scope| {
            thread::Builder::new().spawn_scoped(scope, || pass(near, &far))?;
            pass(&far, near);
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_holds_bytes_back_in_both_directions_until_it_heals() {
        let (links, node) = (Arc::new(Links::default()), TcpListener::bind("127.0.0.1:0").unwrap());
        let port = links.relay(0, node.local_addr().unwrap().port()).unwrap();
        let mut near = TcpStream::connect(("127.0.0.1", port)).unwrap();
        let mut far = node.accept().unwrap().0;
        // Node 0 is the target. This process stands for node 1, the source.
        let source = cfg!(target_os = "linux").then(|| (1, std::process::id() as i32));
        for (isolated, pid) in [(0, 0)].into_iter().chain(source) {
            links.cut(isolated, pid);
            near.write_all(b"a").and(far.write_all(b"b")).unwrap();
            for end in [&mut near, &mut far] {
                end.set_read_timeout(Some(5 * POLL)).unwrap();
                assert!(end.read(&mut [0]).is_err());
            }
            links.heal(isolated);
            for (end, due) in [(&mut near, b"b"), (&mut far, b"a")] {
                let mut byte = [0];
                end.set_read_timeout(None).and_then(|()| end.read_exact(&mut byte)).unwrap();
                assert_eq!(&byte, due);
            }
        }
        links.close();
    }
}
