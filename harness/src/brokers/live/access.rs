//! Connecting to a broker: TLS, a login on each connection, and the listeners that TLS and SASL cases use.

use std::io::{self, ErrorKind};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use codec::Protocol;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig, ClientConnection, StreamOwned};

use super::certificate::{self, tls_config};
use super::connection::Connection;
use super::stream::{Stream, Timed, is_pause};
use super::{ANSWER, login};
use crate::brokers::Listener;
use crate::files;
use crate::peer::time_limit::{HEARD, Urgency};
use crate::peer::{Listeners, Login};
use crate::secrets::Secrets;

/// The timeout of one connection attempt, which cannot be interrupted.
const ATTEMPT: Duration = Duration::from_secs(2);

/// Certificates or a key in PEM form.
#[derive(Clone)]
pub struct Pem {
    /// The file or setting that the text is from, for error messages.
    pub source: String,
    /// The text, which may contain a private key.
    pub text: Vec<u8>,
}

impl Pem {
    /// Reads a file. The error names it.
    pub fn read(path: &Path) -> Result<Pem, String> {
        let source = path.display().to_string();
        let text = files::read(path, files::TEXT_LIMIT).map_err(|error| format!("{source}: {error}"))?;
        let plain = show::text::decoded(&text).map(|text| text.as_bytes().to_vec());
        Ok(Pem { source, text: plain.unwrap_or(text) })
    }
}

/// The user's options for connecting to a broker.
#[derive(Clone, Default)]
pub struct Options {
    /// Whether the listener uses TLS.
    pub tls: bool,
    /// The trusted certificate authorities. Defaults to the system's.
    pub ca: Option<Pem>,
    /// The client's own certificate chain and key.
    pub identity: Option<(Pem, Pem)>,
    /// Whether a trusted certificate is accepted whatever name it has.
    pub any_name: bool,
    /// Whether any certificate is accepted.
    pub any_certificate: bool,
    /// The SASL credentials.
    pub login: Option<Login>,
    /// The credentials of a second user, who has only the permissions that ACLs grant.
    pub guest: Option<Login>,
}

/// The loaded TLS and login settings, which apply to each connection.
#[derive(Clone, Default)]
pub struct Access {
    tls: Option<(Arc<ClientConfig>, ServerName<'static>)>,
    login: Option<Login>,
    guest: Option<Login>,
    /// The additional listeners of a broker that the suite started.
    listeners: Listeners,
}

impl From<Listeners> for Access {
    /// Uses plaintext and no login on the main listener.
    fn from(listeners: Listeners) -> Access {
        Access { listeners, ..Access::default() }
    }
}

impl std::fmt::Debug for Access {
    /// Omits the password.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let mechanism = self.login.as_ref().map(|login| &login.mechanism);
        f.debug_struct("Access").field("tls", &self.tls.is_some()).field("sasl", &mechanism).finish()
    }
}

impl Access {
    /// Parses certificates and keys. The broker's certificate must be valid for `host`.
    pub fn new(options: Options, host: &str) -> Result<Access, String> {
        let (login, guest) = (options.login.clone(), options.guest.clone());
        if !options.tls {
            return Ok(Access { login, guest, ..Access::default() });
        }
        let tls = Some((Arc::new(tls_config(&options)?), server_name(host)?));
        Ok(Access { tls, login, guest, ..Access::default() })
    }

    /// The same settings for another node of the cluster.
    pub fn of_node(&self, host: &str) -> Result<Access, String> {
        let tls = self.tls.as_ref().map(|(config, _)| server_name(host).map(|name| (config.clone(), name)));
        Ok(Access { tls: tls.transpose()?, ..self.clone() })
    }

    /// Whether a connection needs neither TLS nor a login.
    pub fn is_open(&self) -> bool {
        self.tls.is_none() && self.login.is_none()
    }

    /// The credentials of the guest, an unprivileged user.
    pub(super) fn guest(&self) -> Option<&Login> {
        self.listeners.guest.as_ref().or(self.guest.as_ref())
    }

    /// Returns the address and access settings for the guest. `own` is the broker's main address.
    pub(super) fn of_guest(&self, own: SocketAddr) -> Option<(SocketAddr, Access)> {
        let guest = self.guest()?;
        let (address, access) = self.to(Listener::Sasl, Some(&guest.mechanism), own)?;
        Some((address, Access { login: Some(guest.clone()), ..access }))
    }

    /// The same settings without the automatic login.
    pub(super) fn before_login(&self) -> Access {
        Access { login: None, ..self.clone() }
    }

    /// All known credentials except the guest's.
    pub(super) fn logins(&self) -> impl Iterator<Item = &Login> {
        self.listeners.sasl.iter().flat_map(|(_, logins)| logins).chain(&self.login)
    }

    /// Returns the address and access settings for a case that tests `listener`. They never include a login, and for
    /// `Listener::Tls` they omit TLS. `mechanism` is that of the case's first login. `own` is the broker's main address.
    pub(super) fn to(
        &self,
        listener: Listener,
        mechanism: Option<&str>,
        own: SocketAddr,
    ) -> Option<(SocketAddr, Access)> {
        let secure = || Access { tls: self.tls.clone(), ..Access::default() };
        let is_scram = mechanism.is_some_and(|mechanism| mechanism.starts_with("SCRAM-"));
        match (listener, &self.listeners) {
            (Listener::Sasl, Listeners { scram: Some(address), .. }) if is_scram => Some((*address, Access::default())),
            (Listener::Sasl, Listeners { sasl: Some((address, _)), .. }) => Some((*address, Access::default())),
            (Listener::Sasl, _) => self.login.as_ref().map(|_| (own, secure())),
            (Listener::Tls, Listeners { tls: Some(address), .. }) => Some((*address, Access::default())),
            (Listener::Tls, _) => self.tls.as_ref().map(|_| (own, Access::default())),
            (Listener::Certificate, Listeners { tls: Some(address), identity: Some(file), .. }) => {
                Some((*address, Access::of_file(file, true)))
            }
            (Listener::Certificate, _) => {
                self.tls.as_ref().filter(|_| !self.hides_who_we_are()).map(|_| (own, secure()))
            }
            (Listener::NoCertificate, Listeners { tls: Some(address), identity: Some(file), .. }) => {
                Some((*address, Access::of_file(file, false)))
            }
            // It is not known whether this broker requires a certificate.
            (Listener::NoCertificate, _) => None,
        }
    }

    /// Configures TLS from an adapter's PEM file, which holds the CA and the client's certificate and key. The client
    /// presents its certificate if `shows` is true.
    fn of_file(file: &Path, shows: bool) -> Access {
        let access = Pem::read(file).and_then(|file| {
            let identity = shows.then(|| (file.clone(), file.clone()));
            let options = Options { tls: true, ca: Some(file), identity, ..Options::default() };
            Access::new(options, "localhost")
        });
        access.unwrap_or_else(|error| panic!("invalid TLS file in the manifest: {error}"))
    }

    /// Whether TLS is used without a client certificate. A broker that requires one reports that only after the
    /// handshake (RFC 8446, 4.4.2).
    pub(super) fn hides_who_we_are(&self) -> bool {
        self.tls.as_ref().is_some_and(|(config, _)| !config.client_auth_cert_resolver.has_certs())
    }

    /// Connects, with TLS and a login if they are configured.
    pub fn connect(&self, protocol: &Protocol, address: SocketAddr, urgency: Urgency) -> io::Result<Connection> {
        let deadline = Instant::now() + ANSWER;
        loop {
            let left = urgency.left(deadline).max(Duration::from_millis(1));
            match TcpStream::connect_timeout(&address, left.min(ATTEMPT)) {
                Err(error) if error.kind() == ErrorKind::TimedOut && !urgency.left(deadline).is_zero() => {}
                connected => {
                    let stream = connected?;
                    stream.set_nodelay(true)?;
                    let mut connection = Connection::over(self.secure(stream, urgency)?, urgency);
                    self.log_in(protocol, &mut connection, false)?;
                    return Ok(connection);
                }
            }
        }
    }

    /// Performs the TLS handshake, if TLS is configured.
    fn secure(&self, stream: TcpStream, urgency: Urgency) -> io::Result<Stream> {
        let Some((config, name)) = &self.tls else { return Ok(Stream::Plain(stream)) };
        let connection = ClientConnection::new(config.clone(), name.clone()).map_err(io::Error::other)?;
        let mut stream = StreamOwned::new(connection, Timed::new(stream));
        let deadline = Instant::now() + ANSWER;
        while stream.conn.is_handshaking() {
            let left = urgency.left(deadline);
            if left.is_zero() {
                return Err(failed("the broker does not answer the TLS handshake"));
            }
            stream.sock.limit(left.min(HEARD))?;
            match stream.conn.complete_io(&mut stream.sock) {
                Ok(_) => {}
                Err(error) if is_pause(&error) => {}
                Err(error) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => {
                    let what = "the broker closed the connection in the TLS handshake: does this listener use TLS? \
                                Try without --tls";
                    return Err(failed(what));
                }
                Err(error) => return Err(failed(&format!("the TLS handshake failed: {}", tls_error(&error)))),
            }
        }
        Ok(Stream::Tls(Box::new(stream)))
    }

    /// Logs in on a new connection. With `asks_lifetime`, returns how long the session lasts.
    pub(super) fn log_in(
        &self,
        protocol: &Protocol,
        connection: &mut Connection,
        asks_lifetime: bool,
    ) -> io::Result<Option<Duration>> {
        let Some(login) = &self.login else { return Ok(None) };
        let lifetime = login::run(login, protocol, connection, asks_lifetime).map_err(|what| {
            let who = if login.user.is_empty() { String::new() } else { format!(" as {}", login.user) };
            // The broker may quote the password.
            let what = Secrets::with(std::iter::once(&*login.secret)).blanked_text(&what);
            failed(&format!("{} login{who} failed: {what}", login.mechanism))
        })?;
        connection.forget_sent();
        Ok(lifetime)
    }
}

fn server_name(host: &str) -> Result<ServerName<'static>, String> {
    let host = host.trim_matches(['[', ']']);
    ServerName::try_from(host.to_owned()).map_err(|_| format!("{host:?} is not a valid TLS server name"))
}

fn failed(what: &str) -> io::Error {
    io::Error::new(ErrorKind::PermissionDenied, what)
}

/// Describes a TLS handshake error, with a remedy if one is known.
fn tls_error(error: &io::Error) -> String {
    use rustls::{AlertDescription, Error};
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            "the broker's certificate has an untrusted issuer: pass the CA certificate with --ca FILE".to_owned()
        }
        Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { expected, presented })) => {
            // rustls has the names only in forms such as `DnsName("a")`.
            let names = presented
                .iter()
                .map(|name| name.split_once('(').map_or(&**name, |(_, rest)| rest.trim_matches(['"', ')'])));
            let names = Some(names.collect::<Vec<_>>().join(", ")).filter(|names| !names.is_empty());
            let (host, names) = (expected.to_str(), names.map_or(String::new(), |names| format!(", only for {names}")));
            format!("the broker's certificate is not valid for name {host}{names}: use a host name that is in it")
        }
        Some(Error::AlertReceived(AlertDescription::CertificateRequired)) => {
            "the broker requires a client certificate: add --cert FILE and --key FILE".to_owned()
        }
        Some(Error::InvalidCertificate(other)) => format!("the broker's certificate {}", certificate::fault(other)),
        _ => error.to_string(),
    }
}
