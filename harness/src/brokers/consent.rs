//! Determines the consents that a request needs, from its effects as listed in `apis.toml`. The lint checks each step
//! of a case. A run checks the actual bytes again just before it sends them.

use std::collections::BTreeSet;
use std::sync::Arc;

use codec::{
    AbsentFields, ApiVersion, FRAME_SIZE_LIMIT, MessageKind, MessageSpec, Protocol, Value, decode_frame, split_frame,
};

use super::{Case, Consent, Send, Step, Token, Wrongly};
use crate::api::{self, Access, ApiFacts};
use crate::wire::header::start_of_header;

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
fn of_request(facts: Option<&ApiFacts>, body: Option<&Value>) -> Consent {
    let body = body.map(Value::to_json);
    facts.map_or(Access::Write, |facts| facts.access(body.as_ref())).into()
}

/// The consents that a step needs across all versions of the case.
pub(super) fn of_step(protocol: &Protocol, case: &Case, step: &Step) -> BTreeSet<Consent> {
    let Some(request) = protocol.api(&step.api, MessageKind::Request) else { return BTreeSet::new() };
    let facts = api::named(&step.api);
    let mut needed: BTreeSet<Consent> = match &step.send {
        Send::Value(json) => {
            let body = |version: ApiVersion| {
                let layout = protocol.layout(&request.name, version).ok()?;
                Value::from_json(&layout, json, AbsentFields::Keep).ok()
            };
            let defined = case.versions_of(step, request).filter(|version| request.valid_versions.contains(*version));
            defined.map(|version| of_request(facts, body(version).as_ref())).collect()
        }
        Send::Malformed => BTreeSet::from([of_request(facts, None), Consent::Hostile]),
        Send::Body(_) => BTreeSet::from([of_request(facts, None)]),
        // Repeated wrong passwords may lock a user out.
        Send::Token(Token { wrong: Some(Wrongly::Password), .. }) => BTreeSet::from([Consent::Hostile]),
        Send::Token(_) => BTreeSet::from([of_request(facts, None)]),
        // A frame may be split across several steps.
        Send::Frame(_) => {
            let piece = |step: &Step| if let Send::Frame(piece) = &step.send { piece.clone() } else { Vec::new() };
            of_bytes(protocol, &case.steps.iter().flat_map(piece).collect::<Vec<u8>>())
        }
    };
    // Inconsistent record batches are malformed input, which a broker should reject.
    if let Send::Value(json) = &step.send
        && records::are_in(request)
        && records::packed(request, case.example(json)).and_then(|body| records::unpacked(request, body)).is_err()
    {
        needed.insert(Consent::Hostile);
    }
    let mutated = step.header_version.is_some() || step.cut > 0 || !step.append.is_empty();
    let raw = case.unadvertised || !matches!(step.send, Send::Value(_) | Send::Token(_));
    if mutated || raw && !facts.is_some_and(|facts| facts.any_version) {
        needed.insert(Consent::Hostile);
    }
    needed
}

/// The consents needed to send these bytes on one connection.
pub(crate) fn of_bytes(protocol: &Protocol, mut bytes: &[u8]) -> BTreeSet<Consent> {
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
        (decoded.end == frame.len()).then(|| decoded.body().value())
    });
    match (&body, facts) {
        (Some(body), _) => {
            let unsound =
                |spec: &&Arc<MessageSpec>| records::are_in(spec) && records::unpacked(spec, body.to_json()).is_err();
            let hostile = protocol.api_by_key(key, MessageKind::Request).filter(unsound).map(|_| Consent::Hostile);
            hostile.into_iter().chain([of_request(facts, Some(body))]).collect()
        }
        (None, Some(_)) => BTreeSet::from([of_request(facts, None), Consent::Hostile]),
        // Kafka has no such API.
        (None, None) => BTreeSet::from([Consent::Hostile]),
    }
}
