//! The certificate of a run with `--profile`: `certificate.json`, its printable page, and its badge.

mod check;
mod context;

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use serde::{Deserialize, Serialize};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use show::text::{visible, visible_json};

use self::context::Context;
use crate::NON_AFFILIATION;
use crate::findings::Finding;
use crate::summary::cells::Offered;
use crate::summary::clients;
use crate::summary::profiles::{self, Claimed};
use crate::summary::score::{self, Score};
use crate::summary::selection;
use crate::summary::{PeerSummary, Summary};
use crate::words::{ranges, sign, word};
use base::format::Format;
use base::profile::Standing;
use base::rows::{Conformance, Outcome, Role};

pub const JSON: &str = "certificate.json";
pub const PAGE: &str = "certificate.html";
/// The most bytes of [`JSON`].
pub const LIMIT: u64 = 1 << 20;

/// What every certificate says about itself.
pub const SELF_CERTIFIED: &str = "This certificate is self-certified: its author ran the suite, and nobody else \
                                         witnessed the run or checked which product answered.";

/// docs/certificate.schema.json describes each field.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Certificate {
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
    context: Context,
    /// What no profile of its role tests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    untested: Option<String>,
    /// The options that change how checks run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    options: Vec<String>,
    /// What the profiles miss in this run, and the faults outside them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    notes: Vec<String>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Product {
    pub name: String,
    pub version: String,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub name: String,
    pub result: Conformance,
    /// Whether a result `not-offered` comes from the adapter or the setup.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    not_tested: bool,
    passed: usize,
    tolerated: usize,
    not_applicable: usize,
    failed: usize,
    without_verdict: usize,
    /// The versions at which checks pass, by API.
    versions: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    score: Option<Score>,
    /// The findings that keep the peer from the profile, the worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    faults: Vec<Fault>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Fault {
    title: String,
    rule: Option<String>,
}

impl Fault {
    fn of(finding: &Finding) -> Fault {
        Fault { title: finding.public_title(), rule: finding.rule().map(|rule| rule.id.clone()) }
    }
}

impl std::fmt::Display for Fault {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.title)?;
        self.rule.iter().try_for_each(|rule| write!(f, " (rule {rule})"))
    }
}

impl Product {
    /// `None` if the peer's name or version is only a default.
    pub fn of(role: Role, peer: &str) -> Option<Product> {
        let (name, version) = base::pattern::name_and_version(peer);
        let is_default = role == Role::Broker && name == "broker" || ["", "unknown"].contains(&version);
        (!is_default).then(|| Product { name: name.to_owned(), version: version.to_owned() })
    }
}

/// A certificate with the standings behind it.
pub struct Issued<'a> {
    pub certificate: Certificate,
    claimed: &'a Claimed<'a>,
    forecasts: &'a [clients::Forecast],
}

impl<'a> Issued<'a> {
    /// `None` unless the run asked for profiles of a frozen edition, and has one peer with a name and a version.
    pub fn of(summary: &'a Summary<'a>) -> Option<Issued<'a>> {
        let [row] = Vec::from_iter(summary.rows())[..] else { return None };
        let (claimed, product) = (row.claimed.as_ref()?, Product::of(row.peer.role, &row.peer.peer)?);
        if claimed.claim.edition.is_draft() {
            return None;
        }
        let (errata, findings) = (claimed.claim.errata().map(ToString::to_string), &row.findings);
        let in_profiles = score::in_the_way(&Vec::from_iter(&claimed.standings), findings);
        let is_outside = |one: &&Finding| one.is_violation() && !in_profiles.iter().any(|own| std::ptr::eq(*own, *one));
        let outside = findings.iter().filter(is_outside).map(Fault::of);
        let outside = outside.map(|fault| format!("The run also found a fault that decides no profile here: {fault}."));
        let notes = profiles::notes(row, &claimed.standings).into_iter().chain(outside).collect();
        let certificate = Certificate {
            format: Format,
            role: row.peer.role,
            product,
            edition: claimed.claim.edition.name.to_owned(),
            profiles: claimed.standings.iter().map(|standing| entry(row, standing, findings)).collect(),
            self_certified: true,
            date: row.run.started.clone(),
            suite: row.run.suite.clone(),
            errata: errata.collect(),
            verdicts_sha256: digest(row.outcomes()),
            context: Context::of(row, &claimed.claim),
            untested: Some(profiles::untested(row.peer.role).to_owned()),
            options: selection::deciding(row.run),
            notes,
        };
        Some(Issued { certificate, claimed, forecasts: &row.forecasts })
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
        let certificate = &self.certificate;
        let conformant = || certificate.profiles.iter().filter(|entry| entry.result == Conformance::Conformant);
        let mut versions: BTreeMap<&str, BTreeSet<i16>> = BTreeMap::new();
        for (api, listed) in conformant().flat_map(|entry| &entry.versions) {
            versions.entry(api).or_default().extend(versions_in(listed));
        }
        let Product { name, version } = &certificate.product;
        let page = Page {
            forecast: clients::lines(self.forecasts),
            certificate,
            context: &certificate.context,
            heading: certificate.context.title.clone().unwrap_or_else(|| format!("{name} {version}")),
            role: word(certificate.role),
            conformant: conformant().map(|entry| &*entry.name).collect(),
            lines: certificate.profiles.iter().zip(self.claimed.standings.iter().map(Line::of)).collect(),
            versions: versions.into_iter().map(|(api, all)| (api, ranges(&Vec::from_iter(all)))).collect(),
            misses: self.claimed.claim.what_it_misses(),
            notes: [SELF_CERTIFIED, NON_AFFILIATION],
        };
        visible(&page.render().expect("the template writes plain data into memory"))
    }
}

/// The inverse of [`ranges`]. It skips what is no range.
fn versions_in(text: &str) -> impl Iterator<Item = i16> {
    let range = |text: &str| {
        let (first, last) = text.split_once('-').unwrap_or((text, text));
        Some(first.parse::<i16>().ok()?..=last.parse().ok()?)
    };
    text.split(',').filter_map(range).flatten()
}

fn entry<'o>(row: &PeerSummary, standing: &Standing<'o>, findings: &[Finding<'o>]) -> Entry {
    Entry {
        name: standing.profile.name.clone(),
        result: if standing.conformance().is_absent() { Conformance::NotOffered } else { standing.conformance() },
        not_tested: standing.conformance() == Conformance::NotTested,
        passed: standing.passed.len(),
        tolerated: standing.tolerated,
        not_applicable: standing.inapplicable,
        failed: standing.violations.len(),
        without_verdict: standing.gaps.values().map(BTreeSet::len).sum(),
        versions: passed_versions(row, standing),
        score: Score::of(&[standing], findings),
        faults: score::in_the_way(&[standing], findings).into_iter().map(Fault::of).collect(),
    }
}

/// A case with trouble also runs on a client that speaks only a lower version, so the version that was sent counts.
fn passed_versions(row: &PeerSummary, standing: &Standing) -> BTreeMap<String, String> {
    let mut by_api: BTreeMap<&str, BTreeSet<i16>> = BTreeMap::new();
    for outcome in standing.passed.iter().filter(|outcome| !outcome.is_of_load()) {
        let (api, version) = outcome.column();
        by_api.entry(api).or_default().insert(version);
    }
    let of_api = |(api, versions): (&str, BTreeSet<i16>)| {
        let offered = Offered::of(api, row.outcomes().filter(|outcome| outcome.column().0 == api));
        let versions = Vec::from_iter(versions.into_iter().filter(|version| offered.is_spoken(*version)));
        (!versions.is_empty()).then(|| (api.to_owned(), ranges(&versions)))
    };
    by_api.into_iter().filter_map(of_api).collect()
}

/// Ties a certificate to the results in one bundle.
pub fn digest<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> String {
    let lines =
        BTreeSet::from_iter(outcomes.map(|one| format!("{} {} {}\n", one.case, word(one.op), word(one.verdict))));
    codec::hex(&lines.iter().fold(Sha256::new(), Sha256::chain_update).finalize())
}

#[derive(Template)]
#[template(path = "certificate.html")]
struct Page<'c> {
    certificate: &'c Certificate,
    context: &'c Context,
    heading: String,
    role: String,
    conformant: Vec<&'c str>,
    forecast: Vec<clients::Line<'c>>,
    lines: Vec<(&'c Entry, Line)>,
    versions: BTreeMap<&'c str, String>,
    misses: Option<String>,
    notes: [&'static str; 2],
}

/// What the page says about a profile beside its [`Entry`].
struct Line {
    about: &'static str,
    result: &'static str,
    class: String,
    sign: &'static str,
    /// The worst one, apart from the faults.
    obstacle: Option<String>,
}

impl Line {
    fn of(standing: &Standing) -> Line {
        let (result, look) = (standing.conformance().words(), profiles::look(standing.conformance()));
        let obstacle = profiles::gaps(standing, &BTreeSet::new()).into_iter().next();
        Line { about: &standing.profile.about, result, class: word(look), sign: sign(look), obstacle }
    }
}
