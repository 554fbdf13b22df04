//! The sentences of `vectors/findings.toml`. That file explains their keys.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

use base::case::bundled;
use base::rows::Kind;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    contradiction: BTreeMap<String, Words>,
    symptom: Vec<Words>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Words {
    #[serde(default)]
    kinds: Vec<Kind>,
    pub says: Option<String>,
    pub harm: String,
    pub data: Option<Data>,
}

/// What becomes of an application's records or offsets.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Data {
    Lost,
    Wrong,
}

static FILE: LazyLock<File> = LazyLock::new(|| {
    toml::from_str(bundled::text("findings.toml")).unwrap_or_else(|error| unreachable!("it is tested: {error}"))
});

/// The words for an invariant, or for an anomaly of `stress`.
pub(crate) fn of_contradiction(name: &str) -> Option<&'static Words> {
    FILE.contradiction.get(name)
}

pub(crate) fn of_kind(kind: Kind) -> Option<&'static Words> {
    FILE.symptom.iter().find(|words| words.kinds.contains(&kind))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_binding_invariant_and_each_anomaly_of_data_has_words() {
        let invariants: toml::Table = bundled::text("invariants.toml").parse().unwrap();
        let rules = invariants["rule"].as_array().unwrap().iter();
        let harmful = rules.filter(|rule| rule["level"].as_str() == Some("must") || rule.get("data").is_some());
        let anomalies = brokers::stress::ANOMALIES.iter().map(|anomaly| anomaly.slug);
        // The first two name an invariant, and the others have the sentence of the judge.
        let anomalies = anomalies.filter(|slug| !["wrong-answer", "odd-answer", "crash", "hang"].contains(slug));
        let names = BTreeSet::from_iter(harmful.map(|rule| rule["name"].as_str().unwrap()).chain(anomalies));
        assert_eq!(names, FILE.contradiction.keys().map(String::as_str).collect());
        assert!(FILE.contradiction.values().all(|words| words.says.is_some()));
    }

    #[test]
    fn no_kind_has_two_entries() {
        let kinds = Vec::from_iter(FILE.symptom.iter().flat_map(|words| &words.kinds));
        assert_eq!(kinds.len(), BTreeSet::from_iter(&kinds).len());
    }
}
