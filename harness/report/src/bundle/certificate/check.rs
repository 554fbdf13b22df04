//! Checks the certificate of any release against the rows of its run. An erratum may have changed its numbers since.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde_json::{Value as Json, json};

use super::{Certificate, Entry, Issued, JSON, versions_in};
use crate::summary::profiles::UNTESTED;
use crate::summary::score::Score;
use crate::words::ranges;
use base::rows::{Outcome, Results, Verdict};
use base::stored::releases::certifies_options;

impl Issued<'_> {
    /// Parses the certificate of a bundle. Fails if it claims what these rows lack.
    pub fn check(&self, rows: &Results, json: &str) -> anyhow::Result<Certificate> {
        let held: Certificate = base::format::from_json(json).map_err(anyhow::Error::msg).context(JSON)?;
        ensure!(held.subject() == self.certificate.subject(), "its certificate is for other results");
        let has_own_options = !certifies_options(&rows.run) || held.options == self.certificate.options;
        ensure!(
            has_own_options && held.context == self.certificate.context,
            "its certificate says other things about the run than its results"
        );
        let is_limit = |text: &String| UNTESTED.contains(&(held.role, text));
        ensure!(
            held.untested.iter().all(is_limit),
            "its {JSON} has an unknown limit: upgrade the suite if the bundle is newer"
        );
        let has_only_known_keys = has_all_of(&json!(held), &without(serde_json::from_str(json)?, "format"));
        let is_supported = held.profiles.iter().all(|entry| entry.is_supported_by(&rows.outcomes));
        ensure!(has_only_known_keys && is_supported, "its {JSON} does not follow from its results");
        let errata = Vec::from_iter(self.claimed.claim.edition.errata.iter().map(ToString::to_string));
        ensure!(
            held.errata.iter().all(|erratum| errata.contains(erratum)),
            "its {JSON} has an unknown erratum: upgrade the suite if the bundle is newer"
        );
        Ok(held)
    }

    /// Whether this release says each thing that `held` says. It may say more, and know later errata.
    pub fn confirms(&self, held: &Certificate) -> bool {
        has_all_of(&json!(self.certificate), &without(json!(held), "errata"))
    }
}

fn without(mut certificate: Json, key: &str) -> Json {
    certificate.as_object_mut().map(|keys| keys.remove(key));
    certificate
}

/// Whether `whole` has each key of `part` with the same value, at any depth.
fn has_all_of(whole: &Json, part: &Json) -> bool {
    match (whole, part) {
        (Json::Object(whole), Json::Object(part)) => {
            part.iter().all(|(key, value)| whole.get(key).is_some_and(|own| has_all_of(own, value)))
        }
        (Json::Array(whole), Json::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(own, value)| has_all_of(own, value))
        }
        _ => whole == part,
    }
}

impl Certificate {
    /// What no later release computes differently.
    fn subject(&self) -> impl PartialEq {
        let profiles = Vec::from_iter(self.profiles.iter().map(|entry| &entry.name));
        let run = (&self.date, &self.suite, &self.verdicts_sha256);
        (self.role, &self.product, &self.edition, profiles, self.self_certified, run)
    }
}

impl Entry {
    fn is_supported_by(&self, outcomes: &[Outcome]) -> bool {
        let passes =
            outcomes.iter().filter(|one| matches!(one.verdict.without_known(), Verdict::Pass | Verdict::Variant));
        let passed = BTreeSet::from_iter(passes.clone().map(Outcome::column));
        let has_passed = |(api, listed): (&String, &String)| {
            versions_in(listed).all(|version| passed.contains(&(api, version)))
                && !listed.is_empty()
                && ranges(&Vec::from_iter(versions_in(listed))) == *listed
        };
        // The number of faults comes from the findings, which are a heuristic. So it decides nothing.
        let fits = |score: &Score| score.kept <= self.passed;
        self.score.iter().all(fits) && self.passed <= passes.count() && self.versions.iter().all(has_passed)
    }
}
