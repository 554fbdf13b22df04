//! One node of a cluster. Every request of the driver leaves through it, after the check of the owner's consent.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::{Duration, Instant};

use codec::ApiVersion;
use messages::owned::{MetadataRequest, Request as _};

use super::call::{CallError, NotSent, Unknown};
use super::consent::{self, Consent};
use crate::api;
use crate::interrupt::Urgency;
use crate::output::verbose;
use crate::timeouts::ANSWER;
use crate::wire::connection::{ANSWER_LIMIT, Connection, Received};
use crate::wire::response::count_values;
use crate::wire::security::Security;

/// The largest response that the driver reads. A value may need a hundred bytes as a struct.
struct Limits {
    bytes: usize,
    values: usize,
}

const USUAL: Limits = Limits { bytes: ANSWER_LIMIT, values: 300_000 };
/// Cleanup has to list all topics. This is enough for 750,000 partitions.
const OF_METADATA: Limits = Limits { bytes: 64 << 20, values: 8_000_000 };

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
    last_sent: Instant,
}

impl Node {
    pub fn new(addresses: Vec<SocketAddr>, security: Security, consents: BTreeSet<Consent>) -> Node {
        Node { addresses, security, consents, connection: None, last_sent: Instant::now() }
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

    pub(super) fn security(&self) -> &Security {
        &self.security
    }

    pub fn hang_up(&mut self) {
        self.connection = None;
    }

    /// Sends the frame of a request once, and returns the frame of its response. Without a well-formed one, it hangs up.
    pub fn exchange(
        &mut self,
        (api, version): (&str, ApiVersion),
        frame: &[u8],
        timeout: Duration,
        urgency: Urgency,
    ) -> Result<Vec<u8>, CallError> {
        self.post(frame, urgency)?;
        self.response((api, version), frame, timeout)
    }

    /// Sends the frame of a request, and does not wait.
    pub fn post(&mut self, frame: &[u8], urgency: Urgency) -> Result<(), NotSent> {
        consent::permit(definitions::bundled(), &self.consents, frame)?;
        let connection = self.connection.take().map_or_else(|| self.connect(urgency), Ok)?;
        self.last_sent = Instant::now();
        self.connection.insert(connection).send_as(frame, &[]);
        Ok(())
    }

    /// Returns the response to `frame`, which is the oldest request that has none.
    pub fn response(
        &mut self,
        (api, version): (&str, ApiVersion),
        frame: &[u8],
        timeout: Duration,
    ) -> Result<Vec<u8>, CallError> {
        let hung_up = || CallError::Unknown(api.to_owned(), version, Unknown::NoFrame(Received::Closed));
        let mut connection = self.connection.take().ok_or_else(hung_up)?;
        let limits = if api == MetadataRequest::API { OF_METADATA } else { USUAL };
        let received = connection.receive_up_to(limits.bytes, timeout);
        match self.checked(frame, received, limits.values) {
            Ok(response) => {
                self.connection = Some(connection);
                self.security.watch.observe(self.addresses.first().copied(), frame, self.last_sent, &response);
                Ok(response)
            }
            Err(unknown) => {
                let error = CallError::Unknown(api.to_owned(), version, unknown);
                verbose(format_args!("outcome unknown: {error}"));
                Err(error)
            }
        }
    }

    fn checked(&self, request: &[u8], received: Received, most_values: usize) -> Result<Vec<u8>, Unknown> {
        if let Received::Frame(frame) = &received
            && let Some(values) = count_values(request, frame).filter(|values| *values > most_values)
        {
            return Err(Unknown::TooLarge(values, most_values));
        }
        let breach = self.security.watch.check(request, &received).filter(|breach| !breach.is_usable());
        match (breach, received) {
            (None, Received::Frame(frame)) => Ok(frame),
            (None, other) => Err(Unknown::NoFrame(other)),
            (Some(breach), Received::Frame(frame)) => Err(Unknown::Breach(breach, frame)),
            (Some(breach), _) => Err(Unknown::Breach(breach, Vec::new())),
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
