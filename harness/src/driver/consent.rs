//! Determines the consents that a request needs, from its effects as listed in `apis.toml`.

use std::collections::BTreeSet;

use codec::{FRAME_SIZE_LIMIT, MessageKind, NodeRef, Protocol, Value, WireType, decode_frame, split_frame};
use records::Budget;
use serde::Deserialize;

use super::call::NotSent;
use crate::api::{self, Access, ApiFacts};
use crate::wire::header::start_of_header;

/// A permission that the broker's owner must give before a case runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consent {
    /// Well-formed read-only requests, such as ApiVersions, Metadata and DescribeConfigs.
    Describe,
    /// Scratch topics are created, altered and deleted.
    Writes,
    /// The broker's own configs are altered and restored.
    BrokerWrites,
    /// Malformed requests, unknown API keys, versions that were not advertised.
    Hostile,
}

impl Consent {
    /// The consents for a broker that the suite starts.
    pub const ALL: [Consent; 4] = [Consent::Describe, Consent::Writes, Consent::BrokerWrites, Consent::Hostile];

    /// The `certify broker` option that gives this consent. `Describe` needs no option.
    pub fn option(self) -> Option<&'static str> {
        match self {
            Consent::Describe => None,
            Consent::Writes => Some("--allow-writes"),
            Consent::BrokerWrites => Some("--allow-broker-writes"),
            Consent::Hostile => Some("--allow-hostile"),
        }
    }
}

impl From<Access> for Consent {
    fn from(access: Access) -> Consent {
        match access {
            Access::Read => Consent::Describe,
            Access::Write => Consent::Writes,
            Access::BrokerWrite => Consent::BrokerWrites,
        }
    }
}

/// An API without facts counts as writing.
pub fn of_request(facts: Option<&ApiFacts>, body: Option<&Value>) -> Consent {
    let body = body.map(Value::to_json);
    facts.map_or(Access::Write, |facts| facts.access(body.as_ref())).into()
}

/// Checks that the owner's consents cover these bytes.
pub fn permit(protocol: &Protocol, given: &BTreeSet<Consent>, bytes: &[u8]) -> Result<(), NotSent> {
    let lacking = of_bytes(protocol, bytes).difference(given).find_map(|consent| consent.option());
    lacking.map_or(Ok(()), |option| Err(NotSent::NoConsent(option)))
}

/// The consents needed to send these bytes on one connection.
pub fn of_bytes(protocol: &Protocol, mut bytes: &[u8]) -> BTreeSet<Consent> {
    let mut needed = BTreeSet::new();
    while !bytes.is_empty() {
        let Ok(Some((frame, rest))) = split_frame(bytes, FRAME_SIZE_LIMIT) else {
            needed.insert(Consent::Hostile);
            break;
        };
        needed.append(&mut of_frame(protocol, frame));
        bytes = rest;
    }
    needed
}

fn of_frame(protocol: &Protocol, frame: &[u8]) -> BTreeSet<Consent> {
    let Some((key, version, _)) = start_of_header(frame) else { return BTreeSet::from([Consent::Hostile]) };
    let facts = api::with_key(key.0);
    // Any client may send a request for this API, in any encoding.
    if facts.is_some_and(|facts| facts.any_version) {
        return BTreeSet::from([Consent::Describe]);
    }
    let layout = || protocol.frame_layout(protocol.api_by_key(key, MessageKind::Request)?, version).ok();
    let body = layout().and_then(|layout| {
        let decoded = decode_frame(&layout, frame).ok()?;
        let body = (decoded.end == frame.len()).then(|| decoded.body())?;
        let value = facts.is_some_and(ApiFacts::access_varies).then(|| body.value());
        Some((has_sound_records(body.root(), &mut Budget::default()), of_request(facts, value.as_ref())))
    });
    match (body, facts) {
        (Some((is_sound, needed)), _) => (!is_sound).then_some(Consent::Hostile).into_iter().chain([needed]).collect(),
        (None, Some(_)) => BTreeSet::from([of_request(facts, None), Consent::Hostile]),
        // Kafka has no such API.
        (None, None) => BTreeSet::from([Consent::Hostile]),
    }
}

/// Whether all record batches below a node are well-formed.
fn has_sound_records(node: NodeRef, left: &mut Budget) -> bool {
    match node.octets().filter(|_| matches!(node.wire(), Some(WireType::Bytes { records: true, .. }))) {
        Some(bytes) => records::verify(bytes, left).is_ok(),
        None => node.children().all(|child| has_sound_records(child, left)),
    }
}
