//! The ways into a broker: its main listener, and the listeners and users that TLS, SASL and ACL cases need.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use codec::Protocol;

use super::connection_rate::ConnectionRate;
use super::deletion::Deletions;
use super::policy::Policy;
use crate::Listener;
use base::interrupt::Urgency;
use base::peer::{Listeners, Login};
use base::wire::connection::Connection;
use base::wire::security::Security;
use base::wire::tls::{Options, Pem, Tls};
use base::wire::watch::Watch;

/// The loaded TLS and login settings, which apply to each connection.
#[derive(Clone, Debug, Default)]
pub struct Access {
    pub security: Security,
    guest: Option<Login>,
    /// The additional listeners of a broker that the suite started.
    listeners: Listeners,
    /// See [`Options::prefix`].
    pub(super) prefix: String,
    /// Which topics the user may create, once a connection has found that out.
    pub(super) policy: Arc<OnceLock<Policy>>,
    /// The configs that topics for records need, once a connection has found them out.
    pub(super) plain_log: Arc<OnceLock<BTreeMap<String, String>>>,
    pub(super) deletions: Arc<Deletions>,
    pub(super) connection_rate: Arc<ConnectionRate>,
}

impl From<Listeners> for Access {
    /// Uses plaintext and no login on the main listener.
    fn from(listeners: Listeners) -> Access {
        Access { listeners, ..Access::default() }
    }
}

impl Access {
    /// Parses certificates and keys. The broker's certificate must be valid for `host`.
    pub fn new(options: Options, host: &str) -> Result<Access, String> {
        for login in options.login.iter().chain(&options.guest) {
            base::private::note(&login.user);
            base::secrets::Secrets::note_login(&login.secret);
        }
        let tls = options.tls.then(|| Tls::new(&options, host)).transpose().map_err(|error| error.to_string())?;
        Ok(Access {
            security: Security { tls, login: options.login, ..Security::default() },
            guest: options.guest,
            prefix: options.prefix,
            ..Access::default()
        })
    }

    /// The same settings for another node of the cluster.
    pub fn of_node(&self, host: &str) -> Result<Access, String> {
        Ok(Access { security: self.security.of_host(host).map_err(|error| error.to_string())?, ..self.clone() })
    }

    /// Whether a connection needs neither TLS nor a login.
    pub fn is_open(&self) -> bool {
        self.security.tls.is_none() && self.security.login.is_none()
    }

    /// The credentials of the guest, an unprivileged user.
    pub(super) fn guest(&self) -> Option<&Login> {
        self.listeners.guest.as_ref().or(self.guest.as_ref())
    }

    /// Returns the address and access settings for the guest. `own` is the broker's main address.
    pub(super) fn of_guest(&self, own: SocketAddr) -> Option<(SocketAddr, Access)> {
        let guest = self.guest()?;
        let (address, access) = self.to(Listener::Sasl, Some(&guest.mechanism), own)?;
        Some((address, access.with_login(Some(guest.clone()))))
    }

    /// The same settings with another login, or with none.
    pub(super) fn with_login(&self, login: Option<Login>) -> Access {
        Access { security: Security { login, watch: Watch::default(), ..self.security.clone() }, ..self.clone() }
    }

    /// All known credentials except the guest's.
    pub(super) fn logins(&self) -> impl Iterator<Item = &Login> {
        self.listeners.sasl.iter().flat_map(|(_, logins)| logins).chain(&self.security.login)
    }

    /// Returns the address and access settings for a case that tests `listener`. They never include a login, and for
    /// `Listener::Tls` they omit TLS. `mechanism` is that of the case's first login. `own` is the broker's main address.
    pub(super) fn to(
        &self,
        listener: Listener,
        mechanism: Option<&str>,
        own: SocketAddr,
    ) -> Option<(SocketAddr, Access)> {
        let secure = || Access { security: self.with_login(None).security, ..Access::default() };
        let is_scram = mechanism.is_some_and(|mechanism| mechanism.starts_with("SCRAM-"));
        match (listener, &self.listeners) {
            (Listener::Sasl, Listeners { scram: Some(address), .. }) if is_scram => Some((*address, Access::default())),
            (Listener::Sasl, Listeners { sasl: Some((address, _)), .. }) => Some((*address, Access::default())),
            (Listener::Sasl, _) => self.security.login.as_ref().map(|_| (own, secure())),
            (Listener::Tls, Listeners { tls: Some(address), .. }) => Some((*address, Access::default())),
            (Listener::Tls, _) => self.security.tls.as_ref().map(|_| (own, Access::default())),
            (Listener::Certificate, Listeners { tls: Some(address), identity: Some(file), .. }) => {
                Some((*address, Access::of_file(file, true)))
            }
            (Listener::Certificate, _) => {
                self.security.tls.as_ref().filter(|_| !self.hides_who_we_are()).map(|_| (own, secure()))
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
        self.security.tls.as_ref().is_some_and(|tls| !tls.has_identity())
    }

    /// Connects, with TLS and a login if they are configured.
    pub fn connect(&self, _: &Protocol, address: SocketAddr, urgency: Urgency) -> io::Result<Connection> {
        self.security.connect(address, urgency)
    }
}
