//! Cases generated for each API from `apis.toml`. The broker must answer every advertised version in that version's
//! format, and serve no client before login. It should reject a request that is truncated or claims more bytes than it
//! has.

use std::collections::BTreeSet;

use cases::kebab;
use codec::{AbsentFields, ApiVersion, ErrorCode, MessageKind, MessageSpec, Protocol, Value, VersionRange};
use messages::owned::{MetadataRequest, Request as _, SaslAuthenticateRequest};
use serde_json::{Value as Json, json};

use crate::case::source::{Given, Source, StepSource, VariantSource};
use crate::{Case, Consent, Listener};
use base::api::{self, ApiFacts};
use base::case::file::HeadSource;
use base::pattern::Patterns;
use base::rows::{Level, Origin};

/// The table of the requests themselves.
const FORMATS: &str = "formats";
/// The table of the requests with a defect that depends on their version.
const DAMAGE: &str = "damage";
/// The table of the cases that have one version for each API, although any other would do.
const GUARDS: &str = "guards";

impl Case {
    fn is_in_table(&self, name: &str) -> bool {
        matches!(&self.head.origin, Origin::Table(own) if **own == *name)
    }

    /// Whether it is the case that requires the responses of its API to be well-formed.
    pub fn is_about_format(&self) -> bool {
        self.is_in_table(FORMATS)
    }

    /// Whether a new release of Apache Kafka may change it.
    pub fn follows_definitions(&self) -> bool {
        self.is_about_its_version() || self.is_in_table(GUARDS)
    }

    /// Whether it is one of the cases that the other versions of its API have too.
    pub(crate) fn is_about_its_version(&self) -> bool {
        self.is_about_format() || self.is_in_table(DAMAGE)
    }
}

/// The check about the format of an API's responses, at the version that is nearest to this one.
pub fn format_check(api: &str, version: ApiVersion) -> Option<(&'static Case, ApiVersion)> {
    let protocol = definitions::bundled();
    let cases = Vec::from_iter(of_api(protocol, api::named(api)?).iter().filter_map(|one| one.load(protocol).ok()));
    let of_format = cases.leak().iter().filter(|case| case.is_about_format());
    let checks = of_format.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    checks.min_by_key(|(_, other)| other.0.abs_diff(version.0))
}

/// The cases of each API that `patterns` may be about.
pub fn sources(protocol: &Protocol, patterns: &Patterns) -> Vec<Source> {
    let is_wanted = |facts: &&ApiFacts| patterns.may_match(&format!("broker/{}/", kebab(&facts.name)));
    api::all().iter().filter(is_wanted).flat_map(|facts| of_api(protocol, facts)).collect()
}

fn of_api(protocol: &Protocol, facts: &ApiFacts) -> Vec<Source> {
    let Some(spec) = protocol.api(&facts.name, MessageKind::Request) else { return Vec::new() };
    let once_newest = cases::once_newest(spec);
    let mut all = Vec::new();
    for (index, request) in requests(protocol, facts, spec).iter().enumerate() {
        let flexible = Request { versions: request.versions.intersect(spec.flexible_versions), ..request.clone() };
        let mut cases = vec![request.answered(), request.cut_short()];
        cases.extend((!flexible.versions.is_none()).then(|| flexible.with_huge_tag()));
        if let Some(first) = request.versions.lowest().filter(|_| index > 0) {
            cases.iter_mut().for_each(|case| case.head.id += &format!("-v{first}"));
        }
        // One widely supported version is enough, because the broker checks the login before anything version-specific.
        let candidates = once_newest.iter().copied().chain(spec.flexible_versions.lowest());
        let common = candidates.min_by_key(|version| version.0).or(request.versions.highest());
        let common = common.filter(|version| request.versions.contains(*version) && !facts.before_login);
        all.extend(cases.into_iter().chain(common.map(|version| request.at(version).before_login())));
    }
    // Test where the layout changes most. Most brokers support the first flexible version. Bootstrap APIs also get
    // their lowest version, which has a different header.
    let lowest = spec.valid_versions.lowest().filter(|_| facts.bootstrap.is_some());
    let edges = [lowest, spec.flexible_versions.lowest()].into_iter().flatten().chain(once_newest);
    let edges = BTreeSet::from_iter(edges.map(|version| version.0));
    all.extend(edges.into_iter().enumerate().map(|(index, version)| malformed(&facts.name, version, index == 0)));
    all
}

/// The harmless request of an API, at the versions that share its body.
#[derive(Clone)]
struct Request<'r> {
    api: &'r str,
    versions: VersionRange,
    body: Json,
    consent: Consent,
}

fn requests<'r>(protocol: &Protocol, facts: &'r ApiFacts, spec: &MessageSpec) -> Vec<Request<'r>> {
    let mut all: Vec<Request> = Vec::new();
    for version in spec.valid_versions.iter().filter(|version| version.0 >= facts.harmless_request_from) {
        let Ok(layout) = protocol.layout(&spec.name, version) else { continue };
        let Ok(value) = Value::from_json(&layout, &facts.harmless_request, AbsentFields::Drop) else { continue };
        let value = value.to_json();
        let (body, consent) = (common(&facts.harmless_request, &value), Consent::from(facts.access(Some(&value))));
        match all.last_mut() {
            Some(last) if (&last.body, last.consent) == (&body, consent) => {
                last.versions = VersionRange::new(last.versions.lowest().unwrap_or(version), version);
            }
            _ => all.push(Request { api: &facts.name, versions: VersionRange::new(version, version), body, consent }),
        }
    }
    all
}

impl Request<'_> {
    fn at(&self, version: ApiVersion) -> Self {
        Request { versions: VersionRange::new(version, version), ..self.clone() }
    }

    /// A `must` if it has a `harm`, and else a `should`.
    fn case(&self, table: &str, head: HeadSource, step: StepSource) -> Source {
        let level = if head.harm.is_some() { Level::Must } else { Level::Should };
        Source {
            api: self.api.to_owned(),
            origin: Origin::Table(table.into()),
            head: HeadSource { versions: self.versions.to_string(), level, ..head },
            consent: Some(self.consent),
            steps: vec![StepSource { send: self.body.clone(), ..step }],
            ..Source::default()
        }
    }

    fn answered(&self) -> Source {
        let api = self.api;
        let requires = format!("A broker answers each version of {api} that it advertises, in that version's format.");
        let harm = "A client picks any version that the broker advertises, and fails if it cannot decode the response.";
        let head = head("harmless-request", &[&format!("{api}Response"), "KIP-35"], Some(harm), requires);
        self.case(FORMATS, head, expecting(json!({})))
    }

    /// The request without its last byte, and with `append` in its place.
    fn damaged(&self, head: HeadSource, append: &str) -> Source {
        let step = StepSource { cut: 1, append: append.to_owned(), ..expecting("closed") };
        let variants = vec![variant(ErrorCode::INVALID_REQUEST.0, "rejected with an error response")];
        Source { consent: Some(Consent::Hostile), variants, ..self.case(DAMAGE, head, step) }
    }

    fn cut_short(&self) -> Source {
        let api = self.api;
        let requires =
            format!("A broker rejects {api} requests that lack their last byte, and does not read past their end.");
        self.damaged(head("request-cut-short", &[&format!("{api}Request")], None, requires), "")
    }

    /// The last byte is the root's empty tag section. It becomes one field, tag 10000, whose payload is missing.
    fn with_huge_tag(&self) -> Source {
        let api = self.api;
        let requires = format!(
            "A broker rejects {api} requests with a tagged field that claims 2 GiB, and does not allocate that memory."
        );
        let head = head("tag-claims-2-gib", &[&format!("{api}Request"), "KIP-482"], None, requires);
        self.damaged(head, "01 904e ffffffff07")
    }

    fn before_login(&self) -> Source {
        let requires = format!("On a SASL listener, a broker rejects {} before the login.", self.api);
        let harm = "Anybody who reaches the port can call the API without a login.";
        let head = head("refused-before-login", &["guide:sasl-authentication-sequence"], Some(harm), requires);
        let refusal = match self.api {
            MetadataRequest::API => variant(json!({ "Brokers": [] }), "answered with an empty broker list"),
            SaslAuthenticateRequest::API => variant(json!({ "ErrorCode": { "not": 0 } }), "rejected with an error"),
            _ => variant(ErrorCode::ILLEGAL_SASL_STATE.0, "rejected with ILLEGAL_SASL_STATE"),
        };
        let given = Some(Given { listener: Some(Listener::Sasl), ..Given::default() });
        Source { given, variants: vec![refusal], ..self.case(GUARDS, head, expecting("closed")) }
    }
}

fn malformed(api: &str, version: i16, is_first: bool) -> Source {
    let (table, id) = match is_first {
        true => (GUARDS, "malformed-requests".to_owned()),
        false => (DAMAGE, format!("malformed-requests-v{version}")),
    };
    let requires = format!(
        "A broker survives any malformed {api} request, and does not allocate memory for the sizes that it claims."
    );
    let harm = "Anybody who reaches the port can stop the broker for all its clients.";
    let head = head(&id, &[&format!("{api}Request"), "guide:protocol-primitive-types"], Some(harm), requires);
    let versions = VersionRange::new(ApiVersion(version), ApiVersion(version));
    let request = Request { api, versions, body: json!({ "malformed": true }), consent: Consent::Hostile };
    request.case(table, head, expecting("nothing"))
}

fn head(id: &str, cite: &[&str], harm: Option<&str>, requires: String) -> HeadSource {
    let cite = cite.iter().map(|&cite| cite.to_owned()).collect();
    HeadSource { id: id.to_owned(), cite, harm: harm.map(str::to_owned), requires, ..HeadSource::default() }
}

fn expecting(expect: impl Into<Json>) -> StepSource {
    StepSource { expect: expect.into(), ..StepSource::default() }
}

fn variant(expect: impl Into<Json>, note: &str) -> VariantSource {
    VariantSource { expect: expect.into(), note: note.to_owned(), ..VariantSource::default() }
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
