//! A finding that is told while its run goes on. The rest of the run may still join it to another, or sharpen its title.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::{json, terminal};
use crate::findings::bug_report::BugReport;
use crate::findings::{self, Finding};
use crate::summary::matrix::Row;
use base::rows::{CaseInfo, Outcome, Results};

pub struct Told {
    /// Its first line on the screen, and all its lines.
    pub heading: String,
    pub text: String,
    /// Its line for `--format json`.
    pub json: Json,
    /// Whether the run fails by it.
    pub is_new: bool,
}

/// The findings of the only peer that fail the run, or are about a missing API, as far as `is_meant` takes their checks.
pub fn told<'c>(
    results: &Results,
    is_meant: impl Fn(&[&Outcome]) -> bool,
    cases: impl Fn() -> &'c BTreeMap<String, CaseInfo>,
) -> Vec<Told> {
    let Some(row) = Row::by_role(results, results.named()).flat_map(|(_, rows)| rows).next() else { return Vec::new() };
    let is_told = |finding: &&Finding| (finding.is_new() || finding.is_missing()) && is_meant(&finding.outcomes);
    let told = |finding: &Finding| {
        let report = BugReport::of(&row, finding, cases());
        let (heading, text) = (report.heading(), terminal::paragraph(&report.heading(), &report.lines()));
        Told { heading, text, json: json::line(&row, finding, cases()), is_new: finding.is_new() }
    };
    findings::of(&row).iter().filter(is_told).map(told).collect()
}
