//! Determines the consents that a request needs, from its effects as listed in `apis.toml`.

use std::collections::BTreeSet;

use codec::{Element, ErrorCode, Fixed};
use codec::{FRAME_SIZE_LIMIT, MessageKind, NodeRef, Protocol, Value, WireType, decode_frame, split_frame};
use messages::owned::{AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, EndTxnRequest, TxnOffsetCommitRequest};
use messages::owned::{Message as _, Request};
use records::Budget;
use serde::{Deserialize, Serialize};

use super::call::NotSent;
use crate::api::{self, Access, ApiFacts};
use crate::wire::header::{Header, start_of_header};

/// A permission that the broker's owner must give before a case runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Consent {
    /// Well-formed read-only requests, such as ApiVersions, Metadata and DescribeConfigs.
    Describe,
    /// Scratch topics are created, altered and deleted.
    Writes,
    /// The broker's own configs are altered and restored.
    BrokerWrites,
    /// Malformed requests, unknown API keys and enum values, versions that were not advertised.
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
    covers(given, &of_bytes(protocol, bytes))
}

fn covers(given: &BTreeSet<Consent>, needed: &BTreeSet<Consent>) -> Result<(), NotSent> {
    let lacking = needed.difference(given).find_map(|consent| consent.option());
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
        Some((is_sound(facts, body.root(), &mut Budget::default()), of_request(facts, value.as_ref())))
    });
    match (body, facts) {
        (Some((is_sound, needed)), _) => (!is_sound).then_some(Consent::Hostile).into_iter().chain([needed]).collect(),
        (None, Some(_)) => BTreeSet::from([of_request(facts, None), Consent::Hostile]),
        // Kafka has no such API.
        (None, None) => BTreeSet::from([Consent::Hostile]),
    }
}

/// Whether all record batches below a node are well-formed, and all enums have defined values.
fn is_sound(facts: Option<&ApiFacts>, node: NodeRef, left: &mut Budget) -> bool {
    let is_defined = |number: NodeRef| match (facts, node.layout_field(), number.integer()) {
        (Some(facts), Some(field), Some(value)) => !facts.is_undefined(&field.name, value),
        _ => true,
    };
    match node.wire() {
        Some(WireType::Bytes { records: true, .. }) => {
            node.octets().is_none_or(|bytes| records::verify(bytes, left).is_ok())
        }
        Some(WireType::Fixed(Fixed::Int8)) => is_defined(node),
        Some(WireType::Array { element: Element::Fixed(Fixed::Int8), .. }) => node.elements().all(is_defined),
        _ => node.children().all(|child| is_sound(facts, child, left)),
    }
}

/// The groups that a conversation has added to its open transactions, each with the producer's id and epoch.
///
/// A broker without the checks of KIP-890 accepts a TxnOffsetCommit for any other group too. No coordinator knows of
/// that write, so it hangs in `__consumer_offsets` for ever, and stops the compaction of other people's offsets.
#[derive(Debug, Default)]
pub struct AddedGroups(BTreeSet<(i64, i16, String)>);

impl AddedGroups {
    /// The first version of TxnOffsetCommit that adds its group itself.
    const ADDS_ITSELF: i16 = 5;

    /// Checks that the next request cannot leave a transaction hanging, or that the owner allows hostile requests.
    pub fn permit(&mut self, given: &BTreeSet<Consent>, frame: &[u8]) -> Result<(), NotSent> {
        if let Some((_, end)) = request_in::<EndTxnRequest>(frame) {
            self.0.retain(|(producer, ..)| *producer != end.producer_id);
        }
        let may_hang = request_in::<TxnOffsetCommitRequest>(frame).is_some_and(|(header, commit)| {
            header.version.0 < AddedGroups::ADDS_ITSELF
                && !self.0.contains(&(commit.producer_id, commit.producer_epoch, commit.group_id))
        });
        if may_hang { covers(given, &[Consent::Hostile].into()) } else { Ok(()) }
    }

    /// Learns from the frames of a request and its response.
    pub fn hear(&mut self, request: &[u8], response: &[u8]) {
        let Some((header, add)) = request_in::<AddOffsetsToTxnRequest>(request) else { return };
        let response =
            header.response_body(response).and_then(|(_, body)| AddOffsetsToTxnResponse::decode(header.version, body));
        if response.is_ok_and(|response| response.error_code == ErrorCode::NONE) {
            self.0.insert((add.producer_id, add.producer_epoch, add.group_id));
        }
    }
}

fn request_in<R: Request>(frame: &[u8]) -> Option<(Header, R)> {
    let (key, version, correlation_id) = start_of_header(frame).filter(|(key, ..)| *key == R::KEY)?;
    let header = Header { key, version, correlation_id };
    Some((header, R::decode(version, header.request_body(frame).ok()?).ok()?))
}

#[cfg(test)]
mod tests {
    use codec::ApiVersion;
    use serde_json::json;

    use super::*;
    use crate::wire::frame::sized;
    use crate::wire::header::Header;

    fn frame(api: &str, version: i16, body: serde_json::Value) -> Vec<u8> {
        let (protocol, version) = (definitions::bundled(), ApiVersion(version));
        let spec = protocol.api(api, codec::MessageKind::Request).unwrap();
        let layout = protocol.layout(&spec.name, version).unwrap();
        let value = codec::Value::from_json(&layout, &body, codec::AbsentFields::Drop).unwrap();
        Header { key: spec.api_key.unwrap(), version, correlation_id: 1 }
            .request(&codec::encode(&layout, &value).unwrap())
    }

    #[test]
    fn an_undefined_enum_value_is_hostile() {
        for (api, version, body, highest) in [
            (
                "IncrementalAlterConfigs",
                1,
                r#"{"Resources":[{"ResourceType":2,"Configs":[{},{"ConfigOperation":?}]}]}"#,
                3,
            ),
            ("ListOffsets", 2, r#"{"IsolationLevel":?}"#, 1),
            (
                "ShareAcknowledge",
                2,
                r#"{"Topics":[{"Partitions":[{"AcknowledgementBatches":[{"AcknowledgeTypes":[1,?]}]}]}]}"#,
                4,
            ),
        ] {
            let is_hostile = |value: i8| {
                let body = serde_json::from_str(&body.replace('?', &value.to_string())).unwrap();
                of_bytes(definitions::bundled(), &frame(api, version, body)).contains(&Consent::Hostile)
            };
            assert_eq!([-1, 0, highest, highest + 1].map(is_hostile), [true, false, false, true], "{api}");
        }
    }

    #[test]
    fn offsets_outside_an_open_transaction_are_hostile() {
        let writes = &BTreeSet::from([Consent::Writes]);
        let of =
            |id: i64, epoch: i16, group: &str| json!({ "ProducerId": id, "ProducerEpoch": epoch, "GroupId": group });
        let add = frame("AddOffsetsToTxn", 0, of(7, 1, "g"));
        let commit = frame("TxnOffsetCommit", 3, of(7, 1, "g"));
        let response = |code: ErrorCode| sized(&[&[0, 0, 0, 1, 0, 0, 0, 0], &code.0.to_be_bytes()]);
        let mut added = AddedGroups::default();
        added.hear(&add, &response(ErrorCode::CONCURRENT_TRANSACTIONS));
        assert!(added.permit(writes, &commit).is_err());
        added.hear(&add, &response(ErrorCode::NONE));
        assert!(added.permit(writes, &commit).is_ok());
        for other in [of(-1, 1, "g"), of(7, 2, "g"), of(7, 1, "h")] {
            assert!(added.permit(writes, &frame("TxnOffsetCommit", 3, other)).is_err());
        }
        added.permit(writes, &frame("EndTxn", 0, json!({ "ProducerId": 7 }))).unwrap();
        assert!(added.permit(writes, &commit).is_err());
        assert!(added.permit(&Consent::ALL.into(), &commit).is_ok());
    }
}
