//! Decides which certificates a TLS connection trusts and presents. It accepts what Java and librdkafka accept.

use std::collections::HashMap;
use std::io::Write as _;
use std::process::Command;
use std::sync::{Arc, Mutex};

use anyhow::{anyhow, bail};
use base64::Engine as _;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::{Options, Pem};
use crate::parallel::locked;

#[allow(deprecated, reason = "ring builds without CMake, and nothing here has to stay secret for decades")]
pub(super) fn tls_config(options: &Options) -> anyhow::Result<ClientConfig> {
    let (mut roots, mut given) = (RootCertStore::empty(), Vec::new());
    if let Some(ca) = &options.ca {
        given = certificates(ca)?;
        if roots.add_parsable_certificates(given.clone()).0 == 0 {
            bail!("{}: no certificate in it is well-formed", ca.source);
        }
    }
    if options.ca.is_none() || options.with_system_ca {
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let usual = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider.clone()).build();
    let verifier = Verifier {
        usual: usual.map_err(|_| anyhow!("this machine trusts no certificate authority: pass one with --ca FILE"))?,
        algorithms: provider.signature_verification_algorithms,
        given,
        any_name: options.any_name,
        any_certificate: options.any_certificate,
        of_openssl: Mutex::default(),
    };
    let builder = ClientConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions();
    let builder = builder?.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
    let Some((chain, key)) = &options.identity else { return Ok(builder.with_no_client_auth()) };
    let secret = PrivateKeyDer::from_pem_slice(&key.text)
        .map_err(|_| anyhow!("{} has no private key in PEM form", key.source))?;
    let secret = provider.key_provider.load_private_key(secret);
    let secret =
        secret.map_err(|_| anyhow!("{}: the key must be RSA of 2,048 bits or more, ECDSA or Ed25519", key.source))?;
    let identity = CertifiedKey::new(certificates(chain)?, secret);
    let public =
        public_key(&identity.cert[0]).map_err(|_| anyhow!("{}: the certificate is malformed", chain.source))?;
    if identity.key.public_key().is_some_and(|own| own != public) {
        bail!("{} is not the key of the certificate in {}", key.source, chain.source);
    }
    Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))))
}

/// What OpenSSL has against a certificate.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
struct Untrusted(String);

/// A chain and a name.
type Question = (Vec<u8>, String);

#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    algorithms: WebPkiSupportedAlgorithms,
    /// The certificates that the user trusts, if not those of the system.
    given: Vec<CertificateDer<'static>>,
    any_name: bool,
    any_certificate: bool,
    /// OpenSSL's answers so far.
    of_openssl: Mutex<HashMap<Question, Result<(), Untrusted>>>,
}

impl Verifier {
    /// Asks OpenSSL, which knows X.509 version 1, and takes the common name if a certificate has no other.
    fn ask_openssl(&self, chain: &[CertificateDer], name: &ServerName) -> Result<(), Untrusted> {
        let file = |certificates: &[CertificateDer]| {
            let mut file = tempfile::NamedTempFile::new()?;
            for certificate in certificates {
                let text = base64::engine::general_purpose::STANDARD.encode(certificate);
                let lines = text.as_bytes().chunks(64).collect::<Vec<_>>().join(&b'\n');
                file.write_all(
                    &[b"-----BEGIN CERTIFICATE-----\n", &lines[..], b"\n-----END CERTIFICATE-----\n"].concat(),
                )?;
            }
            std::io::Result::Ok(file)
        };
        let verify = || {
            let (all, trusted) = (file(chain)?, file(&self.given)?);
            let mut verify = Command::new("openssl");
            verify.args(["verify", "-purpose", "sslserver", "-auth_level", "1", "-untrusted"]).arg(all.path());
            if !self.given.is_empty() {
                verify.args(["-partial_chain", "-trusted"]).arg(trusted.path());
            }
            if !self.any_name {
                verify
                    .arg(if matches!(name, ServerName::IpAddress(_)) { "-verify_ip" } else { "-verify_hostname" })
                    .arg(&*name.to_str());
            }
            verify.arg(all.path()).output()
        };
        let ask = || {
            let output = verify()
                .map_err(|error| Untrusted(format!("only openssl can check it, which did not start: {error}")))?;
            let said = String::from_utf8_lossy(&output.stderr);
            let why =
                said.lines().find_map(|line| Some(line.split_once("depth lookup: ")?.1)).unwrap_or("it is not valid");
            if output.status.success() { Ok(()) } else { Err(Untrusted(why.to_owned())) }
        };
        let key = (chain.iter().flat_map(|one| one.iter().copied()).collect(), name.to_str().into_owned());
        locked(&self.of_openssl).entry(key).or_insert_with(ask).clone()
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer,
        chain: &[CertificateDer],
        name: &ServerName,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{NotValidForName, NotValidForNameContext, Other};
        let ask_openssl = || self.ask_openssl(&[std::slice::from_ref(certificate), chain].concat(), name);
        let verified = match self.usual.verify_server_cert(certificate, chain, name, ocsp, now).map(drop) {
            _ if self.any_certificate => Ok(()),
            // `openssl req -x509` marks a self-signed certificate as a CA. The validity period was checked before.
            Err(Error::InvalidCertificate(Other(other)))
                if other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity)
                    && self.given.contains(certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)
            }
            Err(Error::InvalidCertificate(Other(_))) => ask_openssl().map_err(|why| {
                Error::InvalidCertificate(Other(rustls::OtherError(Arc::new(std::io::Error::other(why)))))
            }),
            verified => verified,
        };
        match verified {
            // The name is checked last, so the chain is trusted.
            Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }))
                if self.any_name || ask_openssl().is_ok() =>
            {
                Ok(())
            }
            verified => verified,
        }
        .map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = public_key(certificate)?;
        let key = webpki::RawPublicKeyEntity::try_from(&key).map_err(|_| CertificateError::BadEncoding)?;
        let of_scheme = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signature.scheme);
        let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
        let is_valid =
            algorithms.any(|algorithm| key.verify_signature(*algorithm, message, signature.signature()).is_ok());
        is_valid.then(HandshakeSignatureValid::assertion).ok_or(CertificateError::BadSignature.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        rustls::crypto::verify_tls13_signature_with_raw_key(
            message,
            &public_key(certificate)?,
            signature,
            &self.algorithms,
        )
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

/// Extracts the key of a certificate. Only the parser for trust anchors reads X.509 version 1.
fn public_key(certificate: &CertificateDer) -> Result<SubjectPublicKeyInfoDer<'static>, Error> {
    const SEQUENCE: u8 = 0x30;
    let content = webpki::anchor_from_trusted_cert(certificate)
        .map_err(|_| CertificateError::BadEncoding)?
        .subject_public_key_info;
    let head = match u16::try_from(content.len()).map_err(|_| CertificateError::BadEncoding)?.to_be_bytes() {
        [0, length @ ..0x80] => vec![SEQUENCE, length],
        [0, length] => vec![SEQUENCE, 0x81, length],
        [high, low] => vec![SEQUENCE, 0x82, high, low],
    };
    Ok([&head, &content[..]].concat().into())
}

/// Completes the sentence "The certificate ...". rustls has only the names of variants for many faults.
pub(super) fn fault(error: &CertificateError) -> String {
    match error {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired".to_owned(),
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "is not valid yet: check the clocks".to_owned()
        }
        CertificateError::BadSignature => {
            "has a wrong signature: pass the right CA certificate with --ca FILE".to_owned()
        }
        CertificateError::BadEncoding => "is malformed".to_owned(),
        CertificateError::NotValidForName => "is for another host name".to_owned(),
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            "is not meant for a server".to_owned()
        }
        CertificateError::Other(other) => format!("is not accepted: {other}"),
        _ => "has an algorithm or an extension that the suite does not support: reissue it with SHA-256".to_owned(),
    }
}

/// Reads the certificates of a PEM file, which must contain at least one.
fn certificates(Pem { source, text }: &Pem) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let wrong = |what: String| anyhow!("{source}: {what}");
    let certificates: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text).collect();
    match certificates {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        Ok(_) => Err(wrong(
            "there is no certificate in PEM form; `keytool -list -rfc -keystore FILE` exports a Java truststore"
                .to_owned(),
        )),
        Err(error) => Err(wrong(error.to_string())),
    }
}
