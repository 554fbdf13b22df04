//! Opens a connection that is ready for requests: with TLS and a login, if the listener needs them.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use super::ANSWER;
use super::connection::Connection;
use super::sasl::{self, Login};
use super::stream::Stream;
use super::tls::Tls;
use crate::interrupt::Urgency;
use crate::output::verbose;
use crate::secrets::Secrets;

/// The timeout of one connection attempt, which cannot be interrupted.
const ATTEMPT: Duration = Duration::from_secs(2);

/// What a listener demands of each connection.
#[derive(Clone, Default)]
pub struct Security {
    pub tls: Option<Tls>,
    pub login: Option<Login>,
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
        Ok(Security { tls: self.tls.as_ref().map(|tls| tls.of_host(host)).transpose()?, login: self.login.clone() })
    }

    /// Connects. A failed handshake or login has the kind `PermissionDenied`, and says what to do.
    pub fn connect(&self, address: SocketAddr, urgency: Urgency) -> io::Result<Connection> {
        self.session(address, urgency, false).map(|(connection, _)| connection)
    }

    /// Like [`Security::connect`]. With `asks_lifetime`, it also returns how long the login lasts if the broker limits it.
    pub fn session(&self, address: SocketAddr, urgency: Urgency, asks_lifetime: bool) -> io::Result<Session> {
        let session = self.open(address, urgency, asks_lifetime);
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

    fn open(&self, address: SocketAddr, urgency: Urgency, asks_lifetime: bool) -> io::Result<Session> {
        let deadline = Instant::now() + ANSWER;
        let socket = loop {
            let left = urgency.left(deadline).max(Duration::from_millis(1));
            match TcpStream::connect_timeout(&address, left.min(ATTEMPT)) {
                Err(error) if error.kind() == ErrorKind::TimedOut && !urgency.left(deadline).is_zero() => {}
                connected => break connected?,
            }
        };
        socket.set_nodelay(true)?;
        let stream = match &self.tls {
            Some(tls) => tls.start(socket, urgency)?,
            None => Stream::Plain(socket),
        };
        let mut connection = Connection::over(stream, urgency);
        let Some(login) = &self.login else { return Ok((connection, None)) };
        let lifetime = sasl::log_in(login, &mut connection, asks_lifetime).map_err(|error| {
            let who = if login.user.is_empty() { String::new() } else { format!(" as {}", login.user) };
            // The broker may quote the password.
            let what = Secrets::with(std::iter::once(&*login.secret)).blanked_text(&error.to_string());
            io::Error::new(ErrorKind::PermissionDenied, format!("{} login{who} failed: {what}", login.mechanism))
        })?;
        Ok((connection, lifetime))
    }
}

/// A connection, and how long its login lasts.
pub type Session = (Connection, Option<Duration>);
