//! Compares the certificate of a bundle with the one that its rows give, and with its transcripts.

use anyhow::{Context as _, ensure};
use serde_json::Value as Json;

use super::Audit;
use base::rows::{Conformance, Results};
use base::stored::editions::withdrawn_in;
use report::bundle::certificate::{self, Certificate, Issued, JSON};
use report::summary::Summary;

impl Audit {
    /// `rows` has all evidence.
    pub(super) fn check_certificate(&mut self, rows: &Results) -> anyhow::Result<()> {
        if withdrawn_in(&rows.run).is_some() && self.archive.has(JSON) {
            return self.tie_to_rows(rows);
        }
        let summary = Summary::of(rows);
        let Some(issued) = Issued::of(&summary) else { return self.ensure_no_certificate() };
        let text = String::from_utf8(self.archive.read(JSON, certificate::LIMIT)?)?;
        let held = issued.check(rows, &text)?;
        self.compare_with_transcripts(&held)?;
        ensure!(!self.has_same_rules || held == issued.certificate, "its {JSON} does not follow from its results");
        if !issued.confirms(&held) {
            self.leave_unchecked(JSON, "this release counts or words the same results in another way");
        }
        self.certificate = Some(serde_json::from_str(&text)?);
        Ok(())
    }

    pub(super) fn ensure_no_certificate(&self) -> anyhow::Result<()> {
        ensure!(!self.archive.has(JSON), "it has a certificate, but its results ask for no profile of a named product");
        Ok(())
    }

    /// All that can be checked without the lists of an edition.
    fn tie_to_rows(&mut self, rows: &Results) -> anyhow::Result<()> {
        let held: Json = serde_json::from_slice(&self.archive.read(JSON, certificate::LIMIT)?).context(JSON)?;
        let is_of_rows = held["edition"].as_str() == withdrawn_in(&rows.run)
            && held["verdicts_sha256"] == certificate::digest(rows.outcomes.iter());
        ensure!(is_of_rows, "its certificate is for other results");
        self.leave_unchecked(JSON, "its edition is withdrawn");
        self.certificate = Some(held);
        Ok(())
    }

    fn compare_with_transcripts(&self, held: &Certificate) -> anyhow::Result<()> {
        let judged = self.judged.as_ref().map(Summary::of);
        let again = judged.as_ref().and_then(Issued::of).context("no transcripts")?;
        for entry in held.profiles.iter().filter(|entry| entry.result == Conformance::Conformant) {
            let found = again.certificate.profiles.iter().find(|other| other.name == entry.name);
            let result = found.map_or(Conformance::NotOffered, |other| other.result);
            // An edition is frozen, so every release records each of its checks.
            let is_undecided =
                result == Conformance::Incomplete && !self.unconfirmed.is_empty() && again.is_whole(&entry.name);
            ensure!(
                result == Conformance::Conformant || is_undecided,
                "its certificate says conformant to {}, but its transcripts give {}",
                entry.name,
                result.words()
            );
        }
        Ok(())
    }
}
