//! Opens a connection that is ready for requests: with TLS and a login, if the listener needs them.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use messages::owned::{ApiVersionsRequest, Request as _};

use super::connection::{Connection, Received};
use super::no_greeting::NoGreeting;
use super::pace::Pace;
use super::quota::Quota;
use super::sasl::{self, Login, LoginError};
use super::stream::Stream;
use super::tls::Tls;
use super::watch::Watch;
use crate::interrupt::{Urgency, interrupted};
use crate::output::verbose;
use crate::secrets::Secrets;
use crate::socket::unless_closed;
use crate::timeouts::ANSWER;

/// The timeout of one connection attempt, which cannot be interrupted.
const ATTEMPT: Duration = Duration::from_secs(2);

/// What a listener demands of each connection.
#[derive(Clone, Default)]
pub struct Security {
    pub tls: Option<Tls>,
    pub login: Option<Login>,
    /// What the connections with these settings have seen.
    pub watch: Watch,
    pub pace: Pace,
    pub quota: Quota,
}

impl std::fmt::Debug for Security {
    /// Omits the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mechanism = self.login.as_ref().map(|login| &login.mechanism);
        f.debug_struct("Security").field("tls", &self.tls.is_some()).field("sasl", &mechanism).finish()
    }
}

impl Security {
    /// The same settings for another node of the cluster.
    pub fn of_host(&self, host: &str) -> anyhow::Result<Security> {
        Ok(Security { tls: self.tls.as_ref().map(|tls| tls.of_host(host)).transpose()?, ..self.clone() })
    }

    /// Connects. A failed handshake or login has the kind `PermissionDenied`, and says what to do. The connection
    /// logs in again before its login expires (KIP-368).
    pub fn connect(&self, address: SocketAddr, urgency: Urgency) -> io::Result<Connection> {
        let (mut connection, lifetime) = self.session(address, urgency)?;
        if let (Some(lifetime), Some(login)) = (lifetime, self.login.clone()) {
            let watch = self.watch.clone();
            connection.renew_login(
                lifetime,
                Box::new(move |connection| {
                    let renewed = sasl::authenticate(&login, connection, true).map_err(|error| denied(&login, &error));
                    watch.note_connection(renewed.as_ref().err());
                    renewed
                }),
            );
        }
        Ok(connection)
    }

    /// Like [`Security::connect`], but logs in only once. Also returns how long the login lasts if the broker limits it.
    pub fn session(&self, address: SocketAddr, urgency: Urgency) -> io::Result<Session> {
        let session = self.open(address, urgency).map_err(|error| self.with_blame(address, error));
        if session.is_ok() {
            self.watch.note_opened(address);
        }
        if !interrupted() {
            self.watch.note_connection(session.as_ref().err());
        }
        let tls = if self.tls.is_some() { " with TLS" } else { "" };
        match (&session, &self.login) {
            (Ok(_), Some(login)) => {
                verbose(format_args!("{address}: connected{tls}, logged in by {}", login.mechanism))
            }
            (Ok(_), None) => verbose(format_args!("{address}: connected{tls}")),
            (Err(error), _) => verbose(format_args!("{address}: no connection: {error}")),
        }
        session
    }

    /// Behind a proxy, a load balancer or a container's port, a dead broker still accepts connections. So if a listener that
    /// has worked no longer answers the first bytes, neither TLS nor the login is to blame.
    fn with_blame(&self, address: SocketAddr, error: io::Error) -> io::Error {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<NoGreeting>()) {
            Some(cause) if self.watch.has_opened(address) => cause.kind.into(),
            _ => error,
        }
    }

    fn open(&self, address: SocketAddr, urgency: Urgency) -> io::Result<Session> {
        self.pace.admit(address);
        // An error may show the address to which the user's host resolves.
        crate::private::note(&address.ip().to_string());
        let deadline = Instant::now() + ANSWER;
        let socket = loop {
            let left = urgency.left(deadline).max(Duration::from_millis(1));
            match TcpStream::connect_timeout(&address, left.min(ATTEMPT)) {
                Err(error) if error.kind() == ErrorKind::TimedOut && !urgency.left(deadline).is_zero() => {}
                connected => break connected?,
            }
        };
        unless_closed(socket.set_nodelay(true))?;
        let stream = match &self.tls {
            Some(tls) => tls.start(socket, urgency)?,
            None => Stream::Plain(socket),
        };
        let mut connection = Connection::over(stream, urgency);
        let Some(login) = &self.login else { return Ok((connection, None)) };
        let lifetime = sasl::log_in(login, &mut connection).map_err(|error| match &error {
            LoginError::Closed(ApiVersionsRequest::API) => NoGreeting::closed(denied(login, &error)),
            LoginError::Unanswered(ApiVersionsRequest::API, Received::Silent) => {
                NoGreeting::silent(denied(login, &error))
            }
            _ => denied(login, &error),
        })?;
        Ok((connection, lifetime))
    }
}

fn denied(login: &Login, error: &LoginError) -> io::Error {
    let who = if login.user.is_empty() { String::new() } else { format!(" as {}", login.user) };
    // The broker may quote the password.
    let mut secrets = Secrets::of_environment().clone();
    secrets.add(login.secret.as_bytes());
    let what = secrets.blanked_text(&error.to_string());
    io::Error::new(ErrorKind::PermissionDenied, format!("{} login{who} failed: {what}", login.mechanism))
}

/// A connection, and how long its login lasts.
pub type Session = (Connection, Option<Duration>);
