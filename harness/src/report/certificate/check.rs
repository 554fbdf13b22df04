//! Checks the certificate of any release against the rows of its run. An erratum may have changed its numbers since.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};

use super::{Certificate, Entry, Issued, JSON, PAGE, versions_in};
use crate::report::BADGE;
use crate::report::profiles::UNTESTED;
use crate::report::score::Score;
use crate::report::words::ranges;
use base::case::history::Release;
use base::rows::{Outcome, Verdict};

impl Issued<'_> {
    /// Parses the certificate of a bundle. Fails if it claims what these outcomes lack, or if its files disagree.
    pub fn check(&self, outcomes: &[Outcome], [json, page, badge]: [&str; 3]) -> anyhow::Result<Certificate> {
        let held: Certificate = base::format::from_json(json).map_err(anyhow::Error::msg).context(JSON)?;
        ensure!(held.subject() == self.certificate.subject(), "its certificate is for other results");
        let has_own_context = held.context.is_none() || held.context == self.certificate.context;
        let lists_options = Release::named(&held.suite) >= Release::named("0.6.0");
        let has_own_context = has_own_context && (!lists_options || held.options == self.certificate.options);
        ensure!(has_own_context, "its certificate says other things about the run than its results");
        let is_limit = |text: &String| UNTESTED.contains(&(held.role, text));
        ensure!(
            held.untested.iter().all(is_limit),
            "its {JSON} has an unknown limit: upgrade the suite if the bundle is newer"
        );
        let claim = &self.claimed.claim;
        let is_supported =
            is_same_json(json, &held.json()) && held.profiles.iter().all(|entry| entry.is_supported_by(outcomes));
        ensure!(is_supported, "its {JSON} does not follow from its results");
        let is_erratum = |text: &String| claim.edition.errata.iter().any(|erratum| erratum.to_string() == *text);
        ensure!(
            held.errata.iter().all(is_erratum),
            "its {JSON} has an unknown erratum: upgrade the suite if the bundle is newer"
        );
        ensure!(badge == held.badge(claim), "its {BADGE} does not follow from its results");
        // Each release has its own words for an obstacle.
        let (obstacle, without) = match held.context {
            Some(_) => (r#"</p><p class="obstacle (fail|flaky|unsupported)">[^<]*</p>\n"#, "</p>\n"),
            None => (r#"</small><small class="(fail|flaky|unsupported)">[^<]*</small></th>"#, "</small></th>"),
        };
        let page = regex_lite::Regex::new(obstacle)?.replace_all(page, without);
        let is_same = page == held.page(claim, std::iter::repeat(None));
        ensure!(is_same, "its {PAGE} does not follow from its results");
        Ok(held)
    }
}

impl Certificate {
    /// What no later release computes differently.
    fn subject(&self) -> impl PartialEq {
        // Release 0.3.0 split a name such as `@acme/broker` at its first letter.
        let product = format!("{}@{}", self.product.name, self.product.version);
        let profiles = Vec::from_iter(self.profiles.iter().map(|entry| &entry.name));
        (
            self.role,
            product,
            &self.edition,
            profiles,
            self.self_certified,
            &self.date,
            &self.suite,
            &self.verdicts_sha256,
        )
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
        // Each release has its own way to find the rule of a fault.
        let fits = |score: &Score| score.kept <= self.passed && (score.faults == 0) == (self.failed == 0);
        self.score.iter().all(fits) && self.passed <= passes.count() && self.versions.iter().all(has_passed)
    }
}

/// Whether two certificates differ at most in the number of their format.
pub(crate) fn is_same_json(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|text| {
        text.strip_prefix("{\n  \"format\": ")
            .map(|rest| rest.trim_start_matches(|letter: char| letter.is_ascii_digit()))
    });
    one == other
}
