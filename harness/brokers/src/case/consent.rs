//! Determines the consents that a step of a case needs, for the lint. A run checks the actual bytes again just before it
//! sends them.

use std::collections::BTreeSet;

use codec::{AbsentFields, ApiVersion, MessageKind, Protocol, Value};

use crate::{Case, Consent, Send, Step, Token, Wrongly};
use base::api;
use base::driver::consent::{of_bytes, of_request};

impl Case {
    /// Whether the case could cost other people's records or disturb their clients, also on a faulty broker.
    pub fn may_harm_others(&self) -> bool {
        let is_disruptive = |step: &Step| {
            let body = if let Send::Value(body) = &step.send { Some(body) } else { None };
            api::named(&step.api).is_none_or(|facts| facts.is_disruptive(body))
        };
        self.is_disruptive || self.steps.iter().chain(&self.finally).any(is_disruptive)
    }
}

/// The consents that a step needs across all versions of the case.
pub(crate) fn of_step(protocol: &Protocol, case: &Case, step: &Step) -> BTreeSet<Consent> {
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::fixture;
    use base::api;

    #[test]
    fn a_case_that_reaches_beyond_its_scratch_resources_may_harm_others() {
        for (api, slug, expected) in [
            ("IncrementalAlterConfigs", "broker-set-and-delete", true),
            ("IncrementalAlterConfigs", "levels-cleanup-policy-beside-other-changes", true),
            ("IncrementalAlterConfigs", "broker-validate-only-changes-nothing", true),
            ("DescribeConfigs", "cluster-wide-broker-default-source", true),
            ("AlterConfigs", "resource-type-99", true),
            ("AlterConfigs", "body-missing", true),
            ("CreateTopics", "topic-named-dot", true),
            ("DeleteTopics", "malformed-requests", true),
            ("StopReplica", "harmless-request", true),
            ("IncrementalAlterConfigs", "logger-level-set-and-described", false),
            ("AlterConfigs", "alter-then-describe", false),
            ("DeleteTopics", "topic-by-its-id", false),
            ("DescribeAcls", "lists-acls-by-match", false),
            ("Produce", "malformed-requests", false),
        ] {
            let case = fixture::cases().iter().find(|case| case.head.api == api && case.head.slug == slug);
            assert_eq!(case.expect(slug).may_harm_others(), expected, "{api} {slug}");
        }
    }

    #[test]
    fn a_null_that_means_everything_is_disruptive() {
        let by_match = json!({ "ResourceNameFilter": "$topic", "PatternTypeFilter": 2, "PrincipalFilter": null });
        for (name, body) in [
            ("ElectLeaders", json!({ "TopicPartitions": null })),
            ("AlterClientQuotas", json!({ "Entries": [{ "Entity": [{ "EntityName": null }] }] })),
            ("DeleteAcls", json!({ "Filters": [{ "ResourceNameFilter": null }] })),
            ("DeleteAcls", json!({ "Filters": [by_match] })),
        ] {
            assert!(api::named(name).unwrap().is_disruptive(Some(&body)), "{body}");
        }
    }
}
