//! The rules in `vectors/invariants.toml`. That file explains their keys.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use codec::{MessageKind, VersionRange};
use serde::Deserialize;
use serde_json::Value as Json;

use crate::stress::ANOMALIES;
use base::case::bundled;
use base::case::expect::{Matcher, Path, map};
use base::rows::{Class, Level};

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rule {
    pub name: String,
    pub level: Level,
    says: Option<String>,
    #[serde(default)]
    data: bool,
    #[serde(default)]
    expect: BTreeMap<String, BTreeMap<String, Json>>,
}

#[derive(Deserialize)]
struct File {
    rule: Vec<Rule>,
}

const FILE: &str = "invariants.toml";

pub(super) static RULES: LazyLock<Vec<Rule>> =
    LazyLock::new(|| toml::from_str::<File>(bundled::text(FILE)).expect("a test reads the file").rule);

/// Whether a broker fails by breaking the invariant of this name.
pub fn is_must(name: &str) -> bool {
    RULES.iter().any(|rule| rule.name == name && rule.level == Level::Must)
}

impl Rule {
    pub(super) fn named(name: &str) -> &'static Rule {
        RULES.iter().find(|rule| rule.name == name).expect("a test breaks each rule")
    }

    /// The rule in one sentence.
    pub fn sentence(&self) -> String {
        let of_anomaly = || ANOMALIES.iter().find(|anomaly| anomaly.slug == self.name).map(|one| one.info().requires);
        self.says.clone().or_else(of_anomaly).unwrap_or_default()
    }

    pub fn class(&self) -> Class {
        if self.data { Class::WrongValue } else { Class::WrongAnswer }
    }
}

/// One matcher of a rule that is data.
pub(super) struct Expectation {
    pub rule: &'static Rule,
    /// The fields that lead to each struct. A list ends with `[]`.
    pub place: Vec<&'static str>,
    /// The way from such a struct to the value. `None` if the matcher is about the struct itself.
    pub path: Option<Path>,
    pub matcher: Matcher,
    pub versions: VersionRange,
}

/// The expectations of each API.
pub(super) static EXPECTATIONS: LazyLock<BTreeMap<&str, Vec<Expectation>>> = LazyLock::new(|| {
    let mut by_api: BTreeMap<&str, Vec<Expectation>> = BTreeMap::new();
    for rule in RULES.iter() {
        for (place, matchers) in &rule.expect {
            for (path, matcher) in matchers {
                let (api, expectation) = expectation(rule, place, path, matcher)
                    .unwrap_or_else(|what| panic!("{FILE}, rule {}, {place}: {what}", rule.name));
                by_api.entry(api).or_default().push(expectation);
            }
        }
    }
    by_api
});

fn expectation(
    rule: &'static Rule,
    place: &'static str,
    path: &str,
    matcher: &Json,
) -> Result<(&'static str, Expectation), String> {
    let mut parts = place.split('.');
    let (api, place) = (parts.next().unwrap_or_default(), Vec::from_iter(parts));
    let response = definitions::bundled().api(api, MessageKind::Response).ok_or("there is no such API")?;
    let matcher = Matcher::parse(&map(matcher, &|text| if text == "null" { Json::Null } else { text.into() }))?;
    let mut expectation = Expectation {
        rule,
        place,
        path: (!path.is_empty()).then(|| Path::parse(path)).transpose()?,
        matcher,
        versions: response.valid_versions,
    };
    for field in expectation.fields() {
        expectation.versions = expectation.versions.intersect(Path::parse(&field)?.versions(response)?);
    }
    Ok((api, expectation))
}

impl Expectation {
    /// The path of each field that it judges, from the root of the response.
    pub fn fields(&self) -> Vec<String> {
        let names = match (&self.path, &self.matcher) {
            (None, Matcher::Ascending(names)) => names.clone(),
            (path, _) => Vec::from_iter(path.as_ref().map(Path::to_string)),
        };
        let from_root = |name: &String| Vec::from_iter(self.place.iter().copied().chain([name.as_str()])).join(".");
        names.iter().map(from_root).collect()
    }
}
