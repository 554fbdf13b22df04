//! The changes between Apache Kafka releases and their reasons, from `releases.toml`.

use std::sync::LazyLock;

use serde::{Deserialize, Deserializer, de};

use crate::case::numbers;
use base::pattern::Globs;

/// A change that is visible in responses.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// The first release with the change, or `None` if it recurs in every release.
    pub release: Option<String>,
    /// A one-sentence description.
    pub what: String,
    /// The sources that decided or reported the change.
    pub cite: Vec<String>,
    /// Patterns for the places that the change affects.
    #[serde(deserialize_with = "places")]
    at: Globs,
}

impl Change {
    /// Whether the change affects a place, such as `Fetch: highest version` or `Fetch:
    /// Responses[].Partitions[].ErrorCode 76 | 0`.
    pub fn shows_at(&self, place: &str) -> bool {
        self.at.matches(place)
    }
}

fn places<'de, D: Deserializer<'de>>(from: D) -> Result<Globs, D::Error> {
    // Match brackets literally, because places contain many.
    let places: Vec<String> = Vec::<String>::deserialize(from)?.iter().map(|place| place.replace('[', "\\[")).collect();
    Globs::new(&places).map_err(de::Error::custom)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    change: Vec<Change>,
}

static FILE: LazyLock<File> = LazyLock::new(|| {
    let file: Result<File, toml::de::Error> = toml::from_str(include_str!("../bundled/releases.toml"));
    file.unwrap_or_else(|error| unreachable!("releases.toml is tested: {error}"))
});

/// All changes, sorted by release.
pub fn all() -> &'static [Change] {
    &FILE.change
}

/// The changes that are in `newer` but not in `older`.
pub fn between(older: &str, newer: &str) -> impl Iterator<Item = &'static Change> {
    let [older, newer] = [older, newer].map(numbers);
    all().iter().filter(move |change| {
        let since = change.release.as_deref().map_or_else(|| newer.clone(), numbers);
        older < since && since <= newer
    })
}

/// Names the later release that stops returning an error code at a place, such as `Fetch: ErrorCode`.
pub fn later_change(release: &str, place: &str, code: i64) -> Option<String> {
    let place = format!("{place} {code} | 0");
    all().iter().filter(|change| change.shows_at(&place)).find_map(|change| {
        let since = change.release.as_deref().filter(|since| is_older(release, since))?;
        Some(format!("Apache Kafka {since} changes this ({}): {}", change.cite.join(", "), change.what))
    })
}

/// Whether one release is older than another.
pub fn is_older(one: &str, other: &str) -> bool {
    numbers(one) < numbers(other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use base::case::cite::{self, About};

    #[test]
    fn every_change_has_a_release_a_sentence_and_sources() {
        let releases: Vec<_> = all().iter().map(|change| change.release.as_deref().map(numbers)).collect();
        assert!(releases.is_sorted() && !releases.contains(&Some(None)), "{releases:?}");
        for change in all() {
            assert!(change.what.ends_with('.') && !change.cite.is_empty() && !change.at.is_empty(), "{}", change.what);
            for source in &change.cite {
                cite::check(definitions::bundled(), source, &|_| About::Nothing).unwrap();
            }
        }
    }

    #[test]
    fn only_a_later_release_explains_an_error_code() {
        let change = |release, code| later_change(release, "ConsumerGroupHeartbeat: ErrorCode", code);
        assert!(change("3.9.2", 35).unwrap().contains("KIP-848"));
        assert_eq!([change("4.0.0", 35), change("3.9.2", 25)], [None, None]);
    }

    #[test]
    fn a_change_shows_between_the_releases_before_and_since() {
        let explains =
            |older: &str, newer: &str, place: &str| between(older, newer).any(|change| change.shows_at(place));
        let removed = "DescribeConfigs: Results[].Configs[Name=zookeeper.connect]";
        assert!(explains("3.9.2", "4.0.0", removed) && explains("3.9.2", "4.4.0", removed));
        assert!(!explains("4.0.0", "4.4.0", removed) && !explains("3.8.0", "3.9.2", removed));
        assert!(!explains("3.9.2", "4.4.0", "DescribeConfigs: Results[].Configs[Name=retention.ms].Value"));
        assert!(explains("3.9.2", "4.4.0", "Fetch: Responses[].Partitions[].ErrorCode 76 | 0"));
        assert!(!explains("3.9.2", "4.4.0", "Fetch: Responses[].Partitions[].ErrorCode 0 | 76"));
        // This feature level rises with each release, but must not differ within one release.
        let level = "ApiVersions: SupportedFeatures[Name=metadata.version].MaxVersion";
        assert!(explains("4.3.1", "4.4.0", level) && !explains("4.4.0", "4.4.0", level));
    }
}
