//! The client's side of TLS: the user's settings, and the handshake.

mod certificate;

use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use anyhow::anyhow;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig, ClientConnection, StreamOwned};

use super::no_greeting::NoGreeting;
use super::sasl::Login;
use super::stream::{Stream, Timed, is_pause};
use crate::files;
use crate::interrupt::{HEARD, Urgency};
use crate::timeouts::ANSWER;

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
    /// Whether the system's authorities are trusted beside those.
    pub with_system_ca: bool,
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
    /// The text before the name of each scratch resource, for a user who has rights only on such names.
    pub prefix: String,
}

/// The TLS settings for one host.
#[derive(Clone)]
pub struct Tls {
    config: Arc<ClientConfig>,
    name: ServerName<'static>,
}

impl Tls {
    /// Parses certificates and keys. The broker's certificate must be valid for `host`.
    pub fn new(options: &Options, host: &str) -> anyhow::Result<Tls> {
        Ok(Tls { config: Arc::new(certificate::tls_config(options)?), name: server_name(host)? })
    }

    /// The same settings for another host.
    pub fn of_host(&self, host: &str) -> anyhow::Result<Tls> {
        Ok(Tls { config: self.config.clone(), name: server_name(host)? })
    }

    /// Whether the client has a certificate.
    pub fn has_identity(&self) -> bool {
        self.config.client_auth_cert_resolver.has_certs()
    }

    /// The state of a new connection, before its handshake.
    pub fn connection(&self) -> io::Result<ClientConnection> {
        ClientConnection::new(self.config.clone(), self.name.clone()).map_err(io::Error::other)
    }

    /// Performs the handshake. Its failures have the kind `PermissionDenied`.
    pub(super) fn start(&self, stream: TcpStream, urgency: Urgency) -> io::Result<Stream> {
        let failed = |what: &str| Err(io::Error::new(ErrorKind::PermissionDenied, what));
        let mut stream = StreamOwned::new(self.connection()?, Timed::new(stream));
        let deadline = Instant::now() + ANSWER;
        while stream.conn.is_handshaking() {
            let left = urgency.left(deadline);
            if left.is_zero() {
                return Err(NoGreeting::silent(SILENT));
            }
            stream.sock.limit(left.min(HEARD))?;
            match stream.conn.complete_io(&mut stream.sock) {
                Ok(_) => {}
                Err(error) if is_pause(&error) => {}
                Err(error) if matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => {
                    let what = "the broker closed the connection in the TLS handshake: does this listener use TLS? \
                                Try without --tls";
                    // After its hello, a broker may close to refuse the client's certificate.
                    return if stream.conn.protocol_version().is_none() {
                        Err(NoGreeting::closed(what))
                    } else {
                        failed(what)
                    };
                }
                Err(error) => return failed(&format!("the TLS handshake failed: {}", tls_error(&error, "the broker"))),
            }
        }
        Ok(Stream::Tls(Box::new(stream)))
    }
}

/// The error for a handshake that timed out.
pub(crate) const SILENT: &str = "the broker does not answer the TLS handshake";

fn server_name(host: &str) -> anyhow::Result<ServerName<'static>> {
    let host = host.trim_matches(['[', ']']);
    ServerName::try_from(host.to_owned()).map_err(|_| anyhow!("{host:?} is not a valid TLS server name"))
}

/// Describes an error of a TLS connection to `server`, with a remedy if one is known.
pub fn tls_error(error: &io::Error, server: &str) -> String {
    use rustls::{AlertDescription, Error};
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            format!("{server}'s certificate has an untrusted issuer: pass the CA certificate with --ca FILE")
        }
        Some(Error::InvalidCertificate(CertificateError::NotValidForNameContext { expected, presented })) => {
            // rustls has the names only in forms such as `DnsName("a")`.
            let names = presented
                .iter()
                .map(|name| name.split_once('(').map_or(&**name, |(_, rest)| rest.trim_matches(['"', ')'])));
            let names = Some(names.collect::<Vec<_>>().join(", ")).filter(|names| !names.is_empty());
            let (host, names) = (expected.to_str(), names.map_or(String::new(), |names| format!(", only for {names}")));
            format!("{server}'s certificate is not valid for name {host}{names}: use a host name that is in it")
        }
        Some(Error::AlertReceived(AlertDescription::CertificateRequired)) => {
            "the broker requires a client certificate: add --cert FILE and --key FILE".to_owned()
        }
        Some(Error::InvalidCertificate(other)) => format!("{server}'s certificate {}", certificate::fault(other)),
        _ => error.to_string(),
    }
}
