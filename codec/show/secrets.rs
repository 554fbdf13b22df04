//! Finds the passwords, tokens and secret configs in a message, so that they can be redacted.

use std::ops::Range;

use codec::{ApiKey, ApiVersion, FieldSpec, MessageKind, MessageSpec, NodeKind, NodeRef, Protocol};

use super::{Message, Parts};

/// The byte that replaces each byte of a secret.
const REDACTED: u8 = b'*';
/// The endings of names that suggest a secret.
const ENDS: [&str; 8] = ["password", "passwd", "passphrase", "secret", "credentials", "token", ".key", "jaas.config"];
/// Fields that are always secret: SASL tokens, delegation token keys, SCRAM credentials and embedded messages.
const FIELDS: [&str; 6] = ["AuthBytes", "Hmac", "Salt", "SaltedPassword", "RequestData", "ResponseData"];
/// The `ConfigType` of a password (KIP-569).
const PASSWORD: i64 = 9;

/// Whether the name of a config suggests a secret, in any broker.
pub fn names_secret(config: &str) -> bool {
    let config = config.as_bytes();
    let has_end = |end: &&str| {
        config.len().checked_sub(end.len()).is_some_and(|at| config[at..].eq_ignore_ascii_case(end.as_bytes()))
    };
    ENDS.iter().any(has_end)
}

/// The secrets that a message can hold, according to its definition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Secrecy {
    None,
    /// Some config values are secret.
    Configs,
    /// It has credentials, or a raw token may follow it. All bytes that do not decode count as secret.
    Login,
}

impl Secrecy {
    pub(super) fn of(spec: &MessageSpec) -> Secrecy {
        let structs = || std::iter::once(&spec.fields).chain(spec.structs.values().map(|structure| &structure.fields));
        let has = |fields: &[FieldSpec], name: &str| fields.iter().any(|field| &*field.name == name);
        if spec.name.starts_with("Sasl") || structs().flatten().any(|field| FIELDS.contains(&&*field.name)) {
            Secrecy::Login
        } else if structs().any(|fields| has(fields, "Name") && has(fields, "Value")) {
            Secrecy::Configs
        } else {
            Secrecy::None
        }
    }
}

impl<'a> Message<'a> {
    /// Returns the byte ranges that hold secrets. Undecoded bytes are included if they may hold one.
    pub fn secrets(&self) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        if self.secrecy == Secrecy::None {
            return found;
        }
        let mut is_in_secret = self.secrecy == Secrecy::Login;
        if let Some(body) = self.body() {
            self.find_secrets(body.root(), false, &mut found, &mut is_in_secret);
        }
        let decoded = self.body.as_ref().or(self.header.as_ref()).map_or(4, |part| part.end);
        let rest = self.bytes.get(decoded..).unwrap_or_default();
        let start = if is_in_secret { Some(0) } else { after_secret_name(rest) };
        found.extend(start.map(|start| decoded + start..self.bytes.len()));
        found.retain(|span| !span.is_empty());
        found
    }

    /// Sets `stops_in_secret` if decoding stopped inside a secret config.
    fn find_secrets(&self, node: NodeRef, is_secret: bool, found: &mut Vec<Range<usize>>, stops_in_secret: &mut bool) {
        let is_secret = is_secret || node.node().kind == NodeKind::Struct && is_secret_config(node);
        *stops_in_secret |= is_secret && node.node().is_open();
        let name = node.layout_field().map_or("", |field| &field.name);
        let secret = match node.node().kind {
            NodeKind::UnknownTag if self.secrecy == Secrecy::Login => node.unknown_tag().map(|(_, payload)| payload),
            NodeKind::Leaf if FIELDS.contains(&name) || is_secret && name == "Value" => node.octets(),
            _ => None,
        };
        let end = node.node().end as usize;
        found.extend(secret.map(|secret| end - secret.len()..end));
        node.children().for_each(|child| self.find_secrets(child, is_secret, found, stops_in_secret));
    }

    /// Returns the message with asterisks for its secrets. Its offsets, anomalies and errors stay the same. If the
    /// message has a secret, `buffer` receives the redacted bytes.
    pub fn redacted(self, buffer: &'a mut Vec<u8>) -> Message<'a> {
        let secrets = self.secrets();
        if secrets.is_empty() {
            return self;
        }
        self.bytes.clone_into(buffer);
        secrets.into_iter().for_each(|span| buffer[span].fill(REDACTED));
        Message { bytes: buffer, lines: None, ..self }
    }
}

/// Whether a struct is a config whose flag, type or name marks it as secret.
fn is_secret_config(node: NodeRef) -> bool {
    node.children().any(|child| match child.layout_field().map_or("", |field| &field.name) {
        "Name" => child.text().is_some_and(names_secret),
        "IsSensitive" => child.integer().is_some_and(|flag| flag != 0),
        "ConfigType" => child.integer() == Some(PASSWORD),
        _ => false,
    })
}

/// Returns the offset after the first word that suggests a secret config.
fn after_secret_name(bytes: &[u8]) -> Option<usize> {
    (0..bytes.len()).filter(|at| bytes[*at] > b' ').find_map(|at| {
        let starts_with =
            |end: &&&str| bytes[at..].get(..end.len()).is_some_and(|word| word.eq_ignore_ascii_case(end.as_bytes()));
        ENDS.iter().find(starts_with).map(|end| at + end.len())
    })
}

/// Whether the bytes look like a SASL token without a header, as they follow SaslHandshake version 0.
pub fn is_raw_token(bytes: &[u8]) -> bool {
    /// The starts of the messages of SCRAM (RFC 5802) and OAUTHBEARER (RFC 7628).
    const STARTS: [&[u8]; 6] = [b"n,", b"y,", b"p=", b"c=", b"r=", b"v="];
    /// The object identifier of Kerberos, near the start of a GSSAPI token (RFC 4121).
    const KERBEROS: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
    let is_text = || bytes.iter().all(|byte| !(2..b' ').contains(byte));
    // PLAIN has two NULs, between the identity, the user and the password (RFC 4616).
    let is_plain = || bytes.iter().filter(|byte| **byte == 0).count() == 2 && !bytes.starts_with(&[0, 0]);
    let is_kerberos = || (2..=5).any(|at| bytes.get(at..).is_some_and(|rest| rest.starts_with(KERBEROS)));
    is_text() && (STARTS.iter().any(|start| bytes.starts_with(start)) || is_plain())
        || bytes.starts_with(b"\x60") && is_kerberos()
}

/// Redacts the logins that [`Message::secrets`] cannot find, because the bytes will not decode as that login: a raw
/// token, a request without its size, or a request after the first frame. Call it before
/// decoding. Returns whether it redacted anything.
pub fn redact_undecodable(protocol: &Protocol, parts: Parts, bytes: &mut [u8]) -> bool {
    /// The size of the API key, the version and the correlation id.
    const HEADER: usize = 8;
    let request_at = |at: usize| {
        let number = |at: usize| Some(i16::from_be_bytes(*bytes.get(at..)?.first_chunk()?));
        let (spec, version) = (protocol.api_by_key(ApiKey(number(at)?), MessageKind::Request)?, number(at + 2)?);
        Some((Secrecy::of(spec), spec.valid_versions.contains(ApiVersion(version))))
    };
    let frame_end = |at: usize| {
        let size = usize::try_from(i32::from_be_bytes(*bytes.get(at..)?.first_chunk()?)).ok()?;
        Some(at + 4 + size).filter(|end| size >= 4 && *end <= bytes.len())
    };
    let in_later_frame = || {
        let later = std::iter::successors(frame_end(0), |at| frame_end(*at)).map(|at| at + 4);
        later.take_while(|at| *at < bytes.len()).find_map(|at| match request_at(at) {
            Some((Secrecy::Login, true)) => Some(at + HEADER),
            Some((Secrecy::Configs, true)) => {
                Some(at + after_secret_name(&bytes[at..frame_end(at - 4).unwrap_or(bytes.len())])?)
            }
            _ => None,
        })
    };
    let start = if parts.size { 4 } else { 0 };
    let secret = if !parts.header {
        None
    } else if bytes.get(start..).is_some_and(is_raw_token) {
        Some(start)
    } else if parts.size && frame_end(0).is_none() && request_at(0) == Some((Secrecy::Login, true)) {
        Some(HEADER)
    } else if parts.size {
        in_later_frame()
    } else {
        None
    };
    let secret = secret.and_then(|start| bytes.get_mut(start..)).unwrap_or_default();
    secret.fill(REDACTED);
    !secret.is_empty()
}
