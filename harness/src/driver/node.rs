//! One node of a cluster. Every request of the driver leaves through it, after the check of the owner's consent.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

use codec::ApiVersion;

use super::call::{CallError, NotSent, Unknown};
use super::consent::{self, Consent};
use crate::api;
use crate::interrupt::Urgency;
use crate::output::verbose;
use crate::wire::ANSWER;
use crate::wire::connection::{Connection, Received};
use crate::wire::security::Security;

/// How long a broker may take to answer a request of this API.
pub fn timeout_for(api: &str) -> Duration {
    api::named(api).and_then(|facts| facts.answer_ms).map_or(ANSWER, Duration::from_millis)
}

/// A node, and the connection to it if one is open.
#[derive(Debug)]
pub struct Node {
    /// The first one that accepts a connection is used.
    addresses: Vec<SocketAddr>,
    security: Security,
    consents: BTreeSet<Consent>,
    connection: Option<Connection>,
}

impl Node {
    pub fn new(addresses: Vec<SocketAddr>, security: Security, consents: BTreeSet<Consent>) -> Node {
        Node { addresses, security, consents, connection: None }
    }

    /// Another node of the same cluster.
    pub fn sibling(&self, host: &str, port: i32) -> anyhow::Result<Node> {
        let addresses = (host.trim_matches(['[', ']']), u16::try_from(port)?).to_socket_addrs()?;
        Ok(Node::new(addresses.collect(), self.security.of_host(host)?, self.consents.clone()))
    }

    /// Whether a connection is open, and stays silent for this time. Any other is closed.
    pub fn is_connected(&mut self, watched: Duration) -> bool {
        self.connection.take_if(|connection| !connection.is_quiet() || connection.receive(watched) != Received::Silent);
        self.connection.is_some()
    }

    pub fn hang_up(&mut self) {
        self.connection = None;
    }

    /// Sends the frame of a request once, and returns the next frame that arrives. Without one, it hangs up.
    pub fn exchange(
        &mut self,
        (api, version): (&str, ApiVersion),
        frame: &[u8],
        timeout: Duration,
        urgency: Urgency,
    ) -> Result<Vec<u8>, CallError> {
        consent::permit(definitions::bundled(), &self.consents, frame)?;
        let mut connection = self.connection.take().map_or_else(|| self.connect(urgency), Ok)?;
        connection.send_as(frame, &[]);
        match connection.receive(timeout) {
            Received::Frame(frame) => {
                self.connection = Some(connection);
                Ok(frame)
            }
            other => {
                let error = CallError::Unknown(api.to_owned(), version, Unknown::NoFrame(other));
                verbose(format_args!("outcome unknown: {error}"));
                Err(error)
            }
        }
    }

    fn connect(&self, urgency: Urgency) -> Result<Connection, NotSent> {
        let none = Err(ErrorKind::AddrNotAvailable.into());
        Ok(self
            .addresses
            .iter()
            .fold(none, |last, address| last.or_else(|_| self.security.connect(*address, urgency)))?)
    }
}
