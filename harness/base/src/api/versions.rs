//! What changes between the versions of an API although its fields stay the same.

use codec::{ApiVersion, VersionRange};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value as Json;

use super::{ApiFacts, Form};
use crate::pattern::matches;

/// Requests that keep their meaning only at some versions.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Bound {
    #[serde(deserialize_with = "range")]
    versions: VersionRange,
    /// Globs of slugs.
    #[serde(default)]
    cases: Vec<String>,
    request: Option<Form>,
}

/// An error code that starts at a version, and the code that brokers give before it.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewError {
    code: i16,
    since: i16,
    before: i16,
}

fn range<'de, D: Deserializer<'de>>(from: D) -> Result<VersionRange, D::Error> {
    String::deserialize(from)?.parse().map_err(de::Error::custom)
}

impl ApiFacts {
    /// The globs of the slugs of cases that keep their meaning only at some versions.
    pub fn bound_cases(&self) -> impl Iterator<Item = &String> {
        self.bound.iter().flat_map(|bound| &bound.cases)
    }

    /// The versions at which a request of the bundled case `name`, or of another, has the same effect as at `named`.
    pub fn alike(&self, named: ApiVersion, name: Option<&str>, body: &Json) -> Option<VersionRange> {
        let binds = |bound: &&Bound| {
            bound.cases.iter().any(|glob| name.is_some_and(|name| matches(glob, name)))
                || bound.request.iter().any(|form| form.fits(body))
        };
        let alike = self.alike.iter().copied().find(|range| range.contains(named))?;
        Some(self.bound.iter().filter(binds).map(|bound| bound.versions).fold(alike, VersionRange::intersect))
    }

    /// The error codes that `named` has and `sent` lacks, each after the code that stands for it at `sent`.
    pub fn older_errors(&self, named: ApiVersion, sent: ApiVersion) -> impl Iterator<Item = (i16, i16)> {
        let is_between = move |error: &&NewError| sent.0 < error.since && error.since <= named.0;
        self.new_errors.iter().filter(is_between).map(|error| (error.before, error.code))
    }
}
