//! What all connections to one broker have seen. Code that retries cannot hide anything from it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use codec::{ApiKey, ApiVersion, MessageKind};
use messages::owned::{ApiVersionsRequest, Request as _};

use super::connection::Received;
use super::header::start_of_header;
use super::private::hear_exchange;
use super::response::{Breach, CUTS, breach};
use crate::parallel::locked;

/// Clones share what they see.
#[derive(Clone, Debug, Default)]
pub struct Watch(Arc<Mutex<Seen>>);

#[derive(Debug, Default)]
struct Seen {
    /// The first breach of each API.
    breaches: BTreeMap<ApiKey, Witnessed>,
    cuts: usize,
    has_answered: bool,
    failed_login: Option<String>,
    /// The listeners at which the TLS handshake and the login have worked.
    opened: BTreeSet<SocketAddr>,
    observer: Option<Arc<dyn Observer>>,
}

/// Sees each well-formed response to the driver, with its request and the time at which that was sent.
pub trait Observer: std::fmt::Debug + Send + Sync {
    fn observe(&self, node: Option<SocketAddr>, request: &[u8], sent: Instant, response: &[u8]);
}

/// A response that breaks the protocol.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{api} version {version}: {what}")]
pub struct Witnessed {
    pub api: &'static str,
    pub version: ApiVersion,
    pub what: String,
    /// The frame of its request.
    pub sent: Vec<u8>,
    /// `None` for responses that ended halfway.
    pub kind: Option<Breach>,
}

impl Witnessed {
    /// Whether the response was still passed to its caller, which then saw no error.
    pub fn is_usable(&self) -> bool {
        self.kind.as_ref().is_some_and(Breach::is_usable)
    }
}

impl Watch {
    /// Checks what came for the frame of a well-formed request, and remembers a breach.
    pub fn check(&self, request: &[u8], received: &Received) -> Option<Breach> {
        let (key, version, _) = start_of_header(request)?;
        if let Received::Frame(response) = received {
            hear_exchange(request, response);
        }
        let found = breach(request, received);
        let mut seen = locked(&self.0);
        seen.cuts += usize::from(*received == Received::Cut);
        seen.has_answered |= matches!(received, Received::Frame(_)) && key != ApiVersionsRequest::KEY;
        let what = match &found {
            Some(breach) => breach.to_string(),
            None if *received == Received::Cut && seen.cuts >= CUTS => received.describe(),
            None => return None,
        };
        let api = definitions::bundled().api_by_key(key, MessageKind::Request)?.api_name();
        let kind = found.clone();
        seen.breaches.entry(key).or_insert_with(|| Witnessed { api, version, what, sent: request.to_vec(), kind });
        found
    }

    pub fn set_observer(&self, observer: Option<Arc<dyn Observer>>) {
        locked(&self.0).observer = observer;
    }

    pub(crate) fn observe(&self, node: Option<SocketAddr>, request: &[u8], sent: Instant, response: &[u8]) {
        let observer = locked(&self.0).observer.clone();
        observer.inspect(|observer| observer.observe(node, request, sent, response));
    }

    pub fn breaches(&self) -> Vec<Witnessed> {
        locked(&self.0).breaches.values().cloned().collect()
    }

    /// Whether the broker has answered anything but ApiVersions.
    pub fn has_answered(&self) -> bool {
        locked(&self.0).has_answered
    }

    /// Notes that a connection to a listener is ready for requests.
    pub(super) fn note_opened(&self, address: SocketAddr) {
        locked(&self.0).opened.insert(address);
    }

    pub(super) fn has_opened(&self, address: SocketAddr) -> bool {
        locked(&self.0).opened.contains(&address)
    }

    /// A watch that knows only which listeners have worked.
    pub fn for_probes(&self) -> Watch {
        Watch(Arc::new(Mutex::new(Seen { opened: locked(&self.0).opened.clone(), ..Seen::default() })))
    }

    /// Notes how an attempt to connect or log in ended.
    pub(super) fn note_connection(&self, error: Option<&io::Error>) {
        let is_denied = |error: &&io::Error| error.kind() == ErrorKind::PermissionDenied;
        locked(&self.0).failed_login = error.filter(is_denied).map(io::Error::to_string);
    }

    /// Why the last login or TLS handshake failed, if it did. An expired token is no fault of the broker.
    pub fn failed_login(&self) -> Option<String> {
        locked(&self.0).failed_login.clone()
    }
}
