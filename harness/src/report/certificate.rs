//! The certificate of a run with `--profile`: `certificate.json`, its printable page, and its badge.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use show::text::{visible, visible_json};

use super::NON_AFFILIATION;
use super::cells::Offered;
use super::matrix::{Matrix, Row};
use super::profiles::{self, Claimed};
use super::words::{ranges, sign, word};
use crate::format::Format;
use crate::profile::{Conformance, Standing};
use crate::rows::{Outcome, Role};

pub(crate) const JSON: &str = "certificate.json";
pub(crate) const PAGE: &str = "certificate.html";

/// What every certificate says about itself.
pub(crate) const SELF_CERTIFIED: &str = "This certificate is self-certified: its author ran the suite, and nobody else \
                                         witnessed the run or checked which product answered.";

/// docs/certificate.schema.json describes each field.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Certificate {
    format: Format,
    pub role: Role,
    pub product: Product,
    pub edition: String,
    pub profiles: Vec<Entry>,
    self_certified: bool,
    date: Option<String>,
    suite: String,
    /// The dates, cases and reasons of the errata that concern its role or profiles.
    errata: Vec<String>,
    pub verdicts_sha256: String,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Product {
    pub name: String,
    pub version: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub name: String,
    pub result: Conformance,
    passed: usize,
    tolerated: usize,
    not_applicable: usize,
    failed: usize,
    without_verdict: usize,
    /// The versions at which checks pass, by API.
    versions: BTreeMap<String, String>,
}

impl Product {
    /// `None` if the peer's name or version is only a default.
    pub fn of(role: Role, peer: &str) -> Option<Product> {
        let (name, version) = peer.split_once('@')?;
        let is_default = role == Role::Broker && name == "broker" || ["", "unknown"].contains(&version);
        (!is_default).then(|| Product { name: name.to_owned(), version: version.to_owned() })
    }
}

/// A certificate with the standings behind it.
pub(crate) struct Issued<'a> {
    pub certificate: Certificate,
    claimed: Claimed<'a>,
    /// The versions at which checks of the conformant profiles pass, by API.
    versions: BTreeMap<String, String>,
}

impl<'a> Issued<'a> {
    /// `None` unless the run asked for profiles, and has one peer with a name and a version.
    pub fn of(matrix: &Matrix<'a>) -> Option<Issued<'a>> {
        let [row] = Vec::from_iter(matrix.rows())[..] else { return None };
        let (claimed, product) = (Claimed::of(row)?.ok()?, Product::of(row.peer.role, &row.peer.peer)?);
        let errata = claimed.claim.errata().map(ToString::to_string);
        let certificate = Certificate {
            format: Format,
            role: row.peer.role,
            product,
            edition: claimed.claim.edition.name.to_owned(),
            profiles: claimed.standings.iter().map(|standing| entry(row, standing)).collect(),
            self_certified: true,
            date: row.run.started.clone(),
            suite: row.run.suite.clone(),
            errata: errata.collect(),
            verdicts_sha256: digest(row.outcomes()),
        };
        let conformant = claimed.standings.iter().filter(|one| one.conformance() == Conformance::Conformant);
        let versions = passed_versions(row, conformant);
        Some(Issued { certificate, claimed, versions })
    }

    /// Whether the run has each check of this profile, with any verdict.
    pub fn is_whole(&self, profile: &str) -> bool {
        self.claimed.standings.iter().any(|one| one.profile.name == profile && one.is_whole())
    }

    pub fn json(&self) -> String {
        visible_json(&serde_json::to_string_pretty(&self.certificate).expect("a certificate is plain data")) + "\n"
    }

    /// It is green only if each profile that the run demands is conformant.
    pub fn badge(&self) -> String {
        let label = format!("Kafka {} {}", word(self.certificate.role), self.certificate.edition);
        let message = format!("{} (self-certified)", self.claimed.summary());
        let color = if self.claimed.is_met() { "brightgreen" } else { "red" };
        format!("{}\n", json!({ "schemaVersion": 1, "label": label, "message": message, "color": color }))
    }

    pub fn page(&self) -> String {
        let line = |(entry, standing): (&'_ Entry, &Standing)| {
            let look = profiles::look(entry.result);
            Line {
                about: &standing.profile.about,
                class: word(look),
                sign: sign(look),
                obstacle: profiles::obstacles(standing).into_iter().next(),
            }
        };
        let certificate = &self.certificate;
        let page = Page {
            certificate,
            role: word(certificate.role),
            conformant: self.claimed.named(Conformance::Conformant),
            lines: certificate.profiles.iter().zip(&self.claimed.standings).map(|both| (both.0, line(both))).collect(),
            versions: &self.versions,
        };
        visible(&page.render().expect("the template writes plain data into memory"))
    }
}

fn entry(row: &Row, standing: &Standing) -> Entry {
    Entry {
        name: standing.profile.name.clone(),
        result: standing.conformance(),
        passed: standing.passed.len(),
        tolerated: standing.tolerated,
        not_applicable: standing.inapplicable,
        failed: standing.violations.len(),
        without_verdict: standing.gaps.values().map(BTreeSet::len).sum(),
        versions: passed_versions(row, [standing].into_iter()),
    }
}

/// A case with trouble also runs on a client that speaks only a lower version, so the version that was sent counts.
fn passed_versions<'s>(row: &Row, standings: impl Iterator<Item = &'s Standing<'s>>) -> BTreeMap<String, String> {
    let mut by_api: BTreeMap<&str, BTreeSet<i16>> = BTreeMap::new();
    for outcome in standings.filter(|standing| standing.profile.load.is_none()).flat_map(|standing| &standing.passed) {
        let (api, version) = outcome.column();
        by_api.entry(api).or_default().insert(version);
    }
    let of_api = |(api, versions): (&str, BTreeSet<i16>)| {
        let offered = Offered::of(api, row.outcomes().filter(|outcome| outcome.column().0 == api));
        let versions = Vec::from_iter(versions.into_iter().filter(|version| offered.contains(*version)));
        (!versions.is_empty()).then(|| (api.to_owned(), ranges(&versions)))
    };
    by_api.into_iter().filter_map(of_api).collect()
}

/// Ties a certificate to the results in one bundle.
fn digest<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> String {
    let lines =
        BTreeSet::from_iter(outcomes.map(|one| format!("{} {} {}\n", one.case, word(one.op), word(one.verdict))));
    codec::hex(&lines.iter().fold(Sha256::new(), Sha256::chain_update).finalize())
}

#[derive(Template)]
#[template(path = "certificate.html")]
struct Page<'c> {
    certificate: &'c Certificate,
    role: String,
    conformant: Vec<&'static str>,
    lines: Vec<(&'c Entry, Line)>,
    versions: &'c BTreeMap<String, String>,
}

impl Page<'_> {
    fn notes(&self) -> [&'static str; 2] {
        [SELF_CERTIFIED, NON_AFFILIATION]
    }
}

struct Line {
    about: &'static str,
    class: String,
    sign: &'static str,
    obstacle: Option<String>,
}
