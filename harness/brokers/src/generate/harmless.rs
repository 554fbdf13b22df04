//! Cases generated for each API from `apis.toml`. The broker must answer every advertised version in that version's
//! format, and serve no client before login. It should reject a request that is truncated or claims more bytes than it
//! has.

use std::collections::BTreeSet;

use cases::kebab;
use codec::{AbsentFields, ApiVersion, ErrorCode, MessageKind, Protocol, Value, VersionRange};
use messages::owned::{MetadataRequest, Request as _, SaslAuthenticateRequest};
use serde_json::{Value as Json, json};

use crate::Consent;
use base::api::{self, ApiFacts};

const FORMAT_CASE: &str = "harmless-request";

impl crate::Case {
    /// Whether it is the case that requires the responses of its API to be well-formed.
    pub fn is_about_format(&self) -> bool {
        self.head.slug.starts_with(FORMAT_CASE)
    }
}

/// The check about the format of an API's responses, at the version that is nearest to this one.
pub fn format_check(api: &str, version: ApiVersion) -> Option<(&'static crate::Case, ApiVersion)> {
    let cases = crate::load_linted(&files(|name| name == kebab(api)), definitions::bundled()).ok()?.leak();
    let of_format = cases.iter().filter(|case| case.is_about_format());
    let checks = of_format.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    checks.min_by_key(|(_, other)| other.0.abs_diff(version.0))
}

/// Generates case files like those in `vectors/broker/`, as pairs of name and contents. `select` filters APIs by the
/// name used in case ids.
pub fn files(select: impl Fn(&str) -> bool) -> Vec<(&'static str, &'static str)> {
    files_of(definitions::bundled(), select)
}

pub fn files_of(protocol: &Protocol, select: impl Fn(&str) -> bool) -> Vec<(&'static str, &'static str)> {
    let file = |(api, facts): (String, &ApiFacts)| {
        let cases = cases(protocol, facts);
        let text = json!({ "api": facts.name, "cases": cases }).to_string();
        // Leaking is harmless: a command loads its cases once and uses them until it exits.
        (!cases.is_empty()).then(|| (&*api.leak(), &*text.leak()))
    };
    let named = api::all().iter().map(|facts| (kebab(&facts.name), facts));
    named.filter(|(api, _)| select(api)).filter_map(file).collect()
}

/// Generates cases for each range of versions that share a request body.
fn cases(protocol: &Protocol, facts: &ApiFacts) -> Vec<Json> {
    let Some(request) = protocol.api(&facts.name, MessageKind::Request) else { return Vec::new() };
    let mut bodies: Vec<(ApiVersion, ApiVersion, (Json, Consent))> = Vec::new();
    for version in request.valid_versions.iter().filter(|version| version.0 >= facts.harmless_request_from) {
        let Ok(layout) = protocol.layout(&request.name, version) else { continue };
        let Ok(value) = Value::from_json(&layout, &facts.harmless_request, AbsentFields::Drop) else { continue };
        let value = value.to_json();
        let body = (common(&facts.harmless_request, &value), Consent::from(facts.access(Some(&value))));
        match bodies.last_mut() {
            Some((_, last, same)) if *same == body => *last = version,
            _ => bodies.push((version, version, body)),
        }
    }
    let once_newest = cases::once_newest(request);
    let all = |(index, (first, last, (body, consent))): (usize, (ApiVersion, ApiVersion, (Json, Consent)))| {
        let id = |slug: &str| if index == 0 { slug.to_owned() } else { format!("{slug}-v{first}") };
        let versions = VersionRange::new(first, last);
        let name = &facts.name;
        let answered = json!({
            "id": id(FORMAT_CASE),
            "versions": versions.to_string(),
            "level": "must",
            "consent": consent.option().map_or("describe", |option| option.trim_start_matches("--allow-")),
            "cite": [format!("{name}Response"), "KIP-35"],
            "harm": "A client picks any version that the broker advertises, and fails if it cannot decode the response.",
            "requires": format!("A broker answers each version of {name} that it advertises, \
                in that version's format."),
            "steps": [{ "send": body, "expect": {} }],
        });
        let cut = json!({
            "id": id("request-cut-short"),
            "versions": versions.to_string(),
            "level": "should",
            "consent": "hostile",
            "cite": [format!("{name}Request")],
            "requires": format!("A broker rejects {name} requests that lack their last byte, \
                and does not read past their end."),
            "steps": [{ "send": body, "cut": 1, "expect": "closed" }],
            "variants": [{ "expect": ErrorCode::INVALID_REQUEST.0, "note": "rejected with an error response" }],
        });
        // The last byte is the root's empty tag section. Replace it with one field, tag 10000, whose payload is
        // missing.
        let flexible = versions.intersect(request.flexible_versions);
        let claim = json!({
            "id": id("tag-claims-2-gib"),
            "versions": flexible.to_string(),
            "level": "should",
            "consent": "hostile",
            "cite": [format!("{name}Request"), "KIP-482"],
            "requires": format!("A broker rejects {name} requests with a tagged field that claims 2 GiB, \
                and does not allocate that memory."),
            "steps": [{ "send": body, "cut": 1, "append": "01 904e ffffffff07", "expect": "closed" }],
            "variants": [{ "expect": ErrorCode::INVALID_REQUEST.0, "note": "rejected with an error response" }],
        });
        let has_tags = flexible.highest().is_some();
        // One widely supported version is enough, because the broker checks the login before anything version-specific.
        let candidates = once_newest.iter().copied().chain(request.flexible_versions.lowest());
        let common = candidates.min_by_key(|version| version.0).unwrap_or(last);
        let (expect, note) = match name.as_str() {
            MetadataRequest::API => (json!({ "Brokers": [] }), "answered with an empty broker list"),
            SaslAuthenticateRequest::API => (json!({ "ErrorCode": { "not": 0 } }), "rejected with an error"),
            _ => (ErrorCode::ILLEGAL_SASL_STATE.0.into(), "rejected with ILLEGAL_SASL_STATE"),
        };
        let stranger = json!({
            "id": "refused-before-login",
            "versions": common.to_string(),
            "level": "must",
            "consent": answered["consent"],
            "cite": ["guide:sasl-authentication-sequence"],
            "harm": "Anybody who reaches the port can call the API without a login.",
            "requires": format!("On a SASL listener, a broker rejects {name} before the login."),
            "given": { "listener": "sasl" },
            "steps": [{ "send": body, "expect": "closed" }],
            "variants": [{ "expect": expect, "note": note }],
        });
        let wants_login = versions.contains(common) && !facts.before_login;
        [answered, cut].into_iter().chain(has_tags.then_some(claim)).chain(wants_login.then_some(stranger))
    };
    // Test where the layout changes most. Most brokers support the first flexible version. Bootstrap APIs also get
    // their lowest version, which has a different header.
    let lowest = request.valid_versions.lowest().filter(|_| facts.bootstrap.is_some());
    let edges = [lowest, request.flexible_versions.lowest()];
    let edges: BTreeSet<i16> =
        edges.into_iter().flatten().chain(once_newest.clone()).map(|version| version.0).collect();
    let malformed = edges.iter().enumerate().map(|(index, version)| {
        json!({
            "id": if index == 0 { "malformed-requests".to_owned() } else { format!("malformed-requests-v{version}") },
            "versions": version.to_string(),
            "level": "must",
            "consent": "hostile",
            "cite": [format!("{}Request", facts.name), "guide:protocol-primitive-types"],
            "harm": "Anybody who reaches the port can stop the broker for all its clients.",
            "requires": format!("A broker survives any malformed {} request, \
                and does not allocate memory for the sizes that it claims.", facts.name),
            "steps": [{ "send": { "malformed": true }, "expect": "nothing" }],
        })
    });
    bodies.into_iter().enumerate().flat_map(all).chain(malformed).collect()
}

/// Returns the parts of `json` that also exist in `of_version`.
fn common(json: &Json, of_version: &Json) -> Json {
    match (json, of_version) {
        (Json::Object(all), Json::Object(there)) => {
            all.iter().filter_map(|(name, value)| Some((name.clone(), common(value, there.get(name)?)))).collect()
        }
        (Json::Array(all), Json::Array(there)) => {
            all.iter().zip(there).map(|(all, there)| common(all, there)).collect()
        }
        _ => json.clone(),
    }
}

#[cfg(test)]
mod tests {
    use crate::fixture;

    #[test]
    fn every_version_is_asked_with_the_consent_that_it_needs() {
        let cases = fixture::cases();
        let options = |id: &str| {
            let found: Vec<_> = cases
                .iter()
                .flat_map(|case| case.head.versions.iter().map(move |version| (case.head.id(version), case)))
                .filter(|(each, _)| each.starts_with(id) && each.contains("/harmless-request"))
                .collect();
            assert!(found.len() <= 1, "{id}");
            found.first().map(|(_, case)| case.lacking(&[].into()))
        };
        assert_eq!(options("broker/describe-cluster/v0/"), Some(vec![]));
        assert_eq!(options("broker/describe-cluster/v2/"), Some(vec![]));
        assert_eq!(options("broker/create-delegation-token/v3/"), Some(vec!["--allow-writes"]));
        assert_eq!(options("broker/unregister-broker/v0/"), Some(vec!["--allow-broker-writes"]));
        // Version 0 would create a topic.
        assert_eq!(options("broker/find-coordinator/v0/"), None);
        assert_eq!(options("broker/find-coordinator/v1/"), Some(vec!["--allow-writes"]));
    }
}
