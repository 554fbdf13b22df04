//! The server's TLS certificates.

use std::sync::Arc;

use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde::Deserialize;

/// The CA certificate that clients trust.
pub const AUTHORITY: &str = include_str!("../../bundled/certificates/ca.pem");

/// The certificate, key and CA of a client that a listener with client certificates lets in.
pub const CLIENT: &str = include_str!("../../bundled/client.pem");

#[cfg(test)]
const SELF_SIGNED: &str = include_str!("../../bundled/certificates/self-signed.pem");

/// The certificate that the broker presents. A client should accept only `Right`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Certificate {
    /// Valid for `localhost` and 127.0.0.1.
    Right,
    /// Issued for a different host name.
    OtherName,
    /// Expired in 2025.
    Expired,
    /// Signed by an untrusted CA.
    UnknownAuthority,
    /// Self-signed, as created by `openssl req -x509`.
    #[cfg(test)]
    SelfSigned,
}

impl Certificate {
    /// The settings of a listener with this certificate. If `clients` holds PEM certificates, a client must present a
    /// certificate that one of them signed.
    #[allow(deprecated, reason = "ring builds without CMake, and nothing here has to stay secret")]
    pub(crate) fn listener(self, clients: Option<&str>) -> anyhow::Result<Arc<ServerConfig>> {
        let pem = match self {
            Certificate::Right => include_str!("../../bundled/certificates/right.pem"),
            Certificate::OtherName => include_str!("../../bundled/certificates/other-name.pem"),
            Certificate::Expired => include_str!("../../bundled/certificates/expired.pem"),
            Certificate::UnknownAuthority => include_str!("../../bundled/certificates/unknown-authority.pem"),
            #[cfg(test)]
            Certificate::SelfSigned => SELF_SIGNED,
        };
        let chain = vec![CertificateDer::from_pem_slice(pem.as_bytes())?];
        let key = PrivateKeyDer::from_pem_slice(include_bytes!("../../bundled/certificates/key.pem"))?;
        let provider = Arc::new(ring::default_provider());
        let verifier = match clients {
            None => WebPkiClientVerifier::no_client_auth(),
            Some(pem) => {
                let mut roots = RootCertStore::empty();
                roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
                verifier.build()?
            }
        };
        let config = ServerConfig::builder_with_provider(provider);
        let config = config.with_safe_default_protocol_versions()?;
        let config = config.with_client_cert_verifier(verifier).with_single_cert(chain, key);
        Ok(Arc::new(config?))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::io::Write as _;

    use super::*;
    use crate::server::model::login::{MECHANISMS, PASSWORD, Sasl, USER, Wrong};
    use crate::server::{Script, Server};
    use base::peer::Login;
    use base::rows::Level;
    use brokers::run::{Access, LiveBroker, Options, Pem, Settings, Target};

    /// Connects the suite's own client to `host`, trusting our CA. Returns the result and the number of requests.
    fn meet(certificate: Certificate, sasl: Sasl, host: &str, password: &str) -> (Result<(), String>, usize) {
        meet_trusting(AUTHORITY, certificate, sasl, host, password)
    }

    fn meet_trusting(
        authority: &str,
        certificate: Certificate,
        sasl: Sasl,
        host: &str,
        password: &str,
    ) -> (Result<(), String>, usize) {
        let mechanism = sasl.mechanisms[0].clone();
        let script = Script { sasl: Some(sasl), tls: Some(certificate), ..Script::of_all(definitions::bundled()) };
        let broker = Server::start(definitions::bundled(), script).unwrap();
        let mut ca = tempfile::NamedTempFile::new().unwrap();
        ca.write_all(authority.as_bytes()).unwrap();
        let login = Some(Login { mechanism, user: USER.to_owned(), secret: password.to_owned(), ..Login::default() });
        let options = Options { tls: true, ca: Some(Pem::read(ca.path()).unwrap()), login, ..Options::default() };
        let target =
            Target { access: Access::new(options, host).unwrap(), ..Target::new(vec![broker.address()], "scripted") };
        let settings = Settings { seed: 1, consents: BTreeSet::new(), level: Level::Must };
        let met = LiveBroker::connect(target, definitions::bundled(), settings).map(drop);
        (met.map_err(|error| format!("{error:#}")), broker.exchanges().len())
    }

    fn sasl(mechanism: &str, wrong: Option<Wrong>) -> Sasl {
        Sasl { mechanisms: vec![mechanism.to_owned()], wrong, binary_salt: false, session: None }
    }

    #[test]
    fn a_client_that_checks_all_is_let_in_by_the_right_broker_and_by_no_other() {
        for mechanism in MECHANISMS {
            let (met, _) = meet(Certificate::Right, sasl(mechanism, None), "127.0.0.1", PASSWORD);
            assert_eq!(met, Ok(()), "{mechanism}");
            let (met, _) = meet(Certificate::Right, sasl(mechanism, None), "127.0.0.1", "another");
            assert!(met.unwrap_err().contains(&format!("{mechanism} login")), "{mechanism}");
        }
        for wrong in [Wrong::Proof, Wrong::Nonce] {
            let (met, _) = meet(Certificate::Right, sasl("SCRAM-SHA-256", Some(wrong)), "127.0.0.1", PASSWORD);
            assert!(met.is_err(), "{wrong:?}");
        }
        for certificate in [Certificate::OtherName, Certificate::Expired, Certificate::UnknownAuthority] {
            let (met, heard) = meet(certificate, sasl("PLAIN", None), "localhost", PASSWORD);
            assert!(met.is_err() && heard == 0, "{certificate:?}: {met:?}");
        }
        // This certificate is valid apart from its host name.
        let (met, _) = meet(Certificate::OtherName, sasl("PLAIN", None), "broker.example.org", PASSWORD);
        assert_eq!(met, Ok(()));
    }

    #[test]
    fn who_signs_himself_is_trusted_if_the_user_gave_that_certificate() {
        let meet =
            |authority, host| meet_trusting(authority, Certificate::SelfSigned, sasl("PLAIN", None), host, PASSWORD).0;
        assert_eq!(meet(SELF_SIGNED, "localhost"), Ok(()));
        assert!(meet(AUTHORITY, "localhost").is_err());
        assert!(meet(SELF_SIGNED, "broker.example.org").unwrap_err().contains("use a host name that is in"));
    }
}
