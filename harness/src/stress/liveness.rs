//! Finds out whether a broker has died or hangs.

use std::io::ErrorKind;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use codec::ApiVersion;
use messages::owned::{ApiVersionsRequest, Request as _};

use super::Entry;
use base::driver::{CallError, Node, NotSent, Unknown};
use base::interrupt::{Urgency, interrupted, pause};
use base::timeouts::ANSWER;
use base::wire::connection::Received;
use base::wire::header::Header;
use base::wire::security::Security;
use brokers::Consent;
use brokers::stress::event::Loss;

/// So many probes in a row must agree. One could meet a pause of the broker or of the suite.
const PROBES: usize = 3;

impl Entry {
    /// Returns the first node that is lost, with its id in a cluster. A node on another machine never counts, because a
    /// broken network looks the same.
    pub(super) fn lost_node(&self) -> Option<(Option<i32>, Loss)> {
        // ApiVersions needs no login, and a failed one would hide the answer.
        let watch = self.security.watch.for_probes();
        let security = Security { tls: self.security.tls.clone(), watch, ..Security::default() };
        let first = || Node::new(self.first.clone(), security.clone(), [Consent::Describe].into());
        if self.nodes.len() <= 1 {
            return Some((None, loss_of(&self.first, first())?));
        }
        self.nodes.iter().find_map(|node| {
            let addresses = Vec::from_iter((&*node.host, u16::try_from(node.port).ok()?).to_socket_addrs().ok()?);
            Some((Some(node.id), loss_of(&addresses, first().sibling(&node.host, node.port).ok()?)?))
        })
    }
}

fn loss_of(addresses: &[SocketAddr], mut node: Node) -> Option<Loss> {
    if !addresses.iter().all(|address| address.ip().is_loopback()) {
        return None;
    }
    let mut pauses = std::iter::once(Duration::ZERO).chain(std::iter::repeat(Duration::from_secs(1)));
    let probes = std::iter::from_fn(|| {
        pause(pauses.next()?);
        probe(&mut node)
    });
    lasting(probes).filter(|_| !interrupted())
}

/// The loss that enough probes in a row show. A broker may hang at first, and die while the suite probes it.
fn lasting(probes: impl Iterator<Item = Loss>) -> Option<Loss> {
    let mut seen = Vec::new();
    probes.take(2 * PROBES).find(|loss| {
        seen.push(*loss);
        seen.ends_with(&[*loss; PROBES])
    })
}

/// Sends one request on a new connection. Before a login, Apache Kafka closes a connection at the second.
fn probe(node: &mut Node) -> Option<Loss> {
    let version = ApiVersion(0);
    let request = Header { key: ApiVersionsRequest::KEY, version, correlation_id: 1 }.request(&[]);
    match node.exchange((ApiVersionsRequest::API, version), &request, ANSWER, Urgency::Case).err()? {
        CallError::Unknown(.., Unknown::NoFrame(Received::Silent)) => Some(Loss::Hang),
        // A proxy or a container's port accepts a connection for a dead broker, and then closes it.
        CallError::Unknown(.., Unknown::NoFrame(Received::Closed)) => Some(Loss::Crash),
        CallError::NotSent(NotSent::NoConnection(why)) => match why.kind() {
            // A process that accepts no connection has a full backlog.
            ErrorKind::TimedOut => Some(Loss::Hang),
            ErrorKind::ConnectionRefused | ErrorKind::ConnectionAborted | ErrorKind::ConnectionReset => {
                Some(Loss::Crash)
            }
            _ => None,
        },
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::net::TcpListener;

    use super::Loss::{Crash, Hang};
    use super::*;

    /// The loss of a broker that closes each connection after so many responses.
    fn loss_with_responses(count: usize) -> Option<Loss> {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let addresses = vec![listener.local_addr().unwrap()];
        std::thread::spawn(move || {
            for mut connection in listener.incoming().flatten() {
                let mut request = [0; 100];
                for _ in 0..count {
                    _ = connection.read(&mut request);
                    // The size, the correlation id, no error, and ApiVersions 0 as the only API.
                    let versions = [0, 0, 0, 0, 0, 1, 0, 18, 0, 0, 0, 0];
                    _ = connection.write_all(&[&[0, 0, 0, 16], &request[8..12], &versions[..]].concat());
                }
            }
        });
        loss_of(&addresses, Node::new(addresses.clone(), Security::default(), [Consent::Describe].into()))
    }

    #[test]
    fn a_broker_that_answers_only_one_request_before_a_login_is_alive() {
        assert_eq!(loss_with_responses(1), None);
        assert_eq!(loss_with_responses(0), Some(Crash));
    }

    #[test]
    fn a_loss_counts_once_it_stays_the_same() {
        let of = |probes: &[Loss]| lasting(probes.iter().copied());
        assert_eq!(of(&[Hang; 3]), Some(Hang));
        assert_eq!(of(&[Hang, Hang, Crash, Crash, Crash]), Some(Crash));
        // The next probe got an answer.
        assert_eq!(of(&[Crash, Crash]), None);
        assert_eq!(lasting([Crash, Hang].into_iter().cycle()), None);
    }
}
