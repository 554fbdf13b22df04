//! Determines the consents that a step of a case needs, for the lint. A run checks the actual bytes again just before it
//! sends them.

use std::collections::BTreeSet;

use codec::{AbsentFields, ApiVersion, MessageKind, Protocol, Value};

use super::{Case, Consent, Send, Step, Token, Wrongly};
use crate::api;
use crate::driver::consent::{of_bytes, of_request};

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
