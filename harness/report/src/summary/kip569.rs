//! The compatibility table of KIP-569, which added the type and the documentation of a config to DescribeConfigs
//! version 3. The KIP has four rows. Here each is a column, with what each client did in that row's cases.

use std::fmt::Write as _;

use serde_json::Value as Json;

use super::{PeerSummary, Summary};
use crate::words::{deviates, markdown_text as text, ranges, sign, word};
use base::rows::{Outcome, Role, Verdict};

/// The versions that have the two fields.
const VERSIONS: [i16; 2] = [3, 4];

/// The title of the table.
pub const TITLE: &str = "Config types and documentation (KIP-569)";

/// The sentences above the table.
pub const INTRODUCTION: &str = "DescribeConfigs version 3 added the type and the documentation of a config. The numbers \
                                are the rows of the KIP's compatibility table. The cases are named kip-569-*.";

/// The headings of the columns.
pub const HEADINGS: [&str; 6] = [
    "Client",
    "1. Shows at v3",
    "1. Shows at v4",
    "2. Broker has v0-4",
    "3. Broker has only v0-2, call asks for documentation",
    "4. Broker sends an unknown type",
];

/// Returns a line for each client that ran a case of the table, with a cell for each of [`HEADINGS`].
pub fn lines(summary: &Summary) -> Vec<[String; 6]> {
    let clients = summary.rows().filter(|row| row.peer.role == Role::Client);
    let line = |row: &PeerSummary| {
        let [v3, v4] = VERSIONS.map(|version| fields(row, version));
        [
            row.peer.peer.clone(),
            v3,
            v4,
            cell(row, "older-client", "cannot describe configs", older_client),
            cell(row, "older-broker", "has no such option", older_broker),
            cell(row, "unknown-type", "never gets a type", unknown_type),
        ]
    };
    clients.filter(|row| row.outcomes().any(|outcome| name(outcome).is_some())).map(line).collect()
}

/// Returns the section of `matrix.md`, or nothing if the run has no case of the table.
pub fn markdown(summary: &Summary) -> String {
    let lines = lines(summary);
    if lines.is_empty() {
        return String::new();
    }
    let mut page = format!("\n## {TITLE}\n\n{}\n\n<!-- kip-569 -->\n", text(INTRODUCTION));
    let _ = writeln!(page, "| {} |\n|{}", HEADINGS.join(" | "), " --- |".repeat(HEADINGS.len()));
    for line in lines {
        let _ = writeln!(page, "| {} |", line.map(|cell| text(&cell)).join(" | "));
    }
    page + "<!-- /kip-569 -->\n"
}

/// The name of an outcome's case within the table.
fn name(outcome: &Outcome) -> Option<&str> {
    let id = outcome.listed().filter(|id| (id.role, id.subject) == (base::rows::Role::Client, "describe-configs"))?;
    id.name.strip_prefix("kip-569-")
}

/// Says which of the two fields a client shows at a version.
fn fields(row: &PeerSummary, version: i16) -> String {
    let (mut shown, mut troubles) = (Vec::new(), Vec::new());
    for field in ["type", "documentation"] {
        match row.outcomes().find(|outcome| outcome.version == version && name(outcome) == Some(field)) {
            Some(outcome) if outcome.verdict == Verdict::Pass => shown.push(field),
            Some(outcome) if outcome.verdict == Verdict::Unsupported => {}
            Some(outcome) => troubles.push(format!("{field}: {}", trouble(outcome))),
            None => troubles.push(format!("{field}: not judged")),
        }
    }
    let shown = (!shown.is_empty()).then(|| shown.join(" and "));
    let parts: Vec<String> = shown.into_iter().chain(troubles).collect();
    if parts.is_empty() { "neither".to_owned() } else { parts.join("; ") }
}

/// Describes the outcomes of one case. `passed` describes what a passing client did. If the client's behaviour
/// depends on the version, each part names its versions.
fn cell(row: &PeerSummary, case: &str, unsupported: &str, passed: fn(&Json) -> String) -> String {
    let outcomes: Vec<&Outcome> = row.outcomes().filter(|outcome| name(outcome) == Some(case)).collect();
    let mut parts: Vec<(String, Vec<i16>)> = Vec::new();
    for outcome in outcomes.iter().filter(|outcome| outcome.verdict != Verdict::Unsupported) {
        let said = match &outcome.got {
            Some(got) if outcome.verdict == Verdict::Pass => passed(got),
            _ => trouble(outcome),
        };
        match parts.iter_mut().find(|(other, _)| *other == said) {
            Some((_, versions)) => versions.push(outcome.version),
            None => parts.push((said, vec![outcome.version])),
        }
    }
    match &parts[..] {
        [] if outcomes.is_empty() => "not judged".to_owned(),
        [] => unsupported.to_owned(),
        [(said, _)] => said.clone(),
        _ => Vec::from_iter(parts.iter().map(|(said, versions)| format!("v{}: {said}", ranges(versions)))).join("; "),
    }
}

/// Describes an outcome that is no pass.
fn trouble(outcome: &Outcome) -> String {
    let why = outcome.known.as_ref().or(outcome.detail.as_ref()).filter(|_| deviates(outcome.verdict));
    let why = why.map_or_else(|| word(outcome.verdict), |why| why.trim_end_matches('.').to_owned());
    format!("{} {why}", sign(outcome.verdict))
}

fn older_client(got: &Json) -> String {
    match got["version"].as_i64() {
        Some(version) if version < VERSIONS[0].into() => format!("asks at v{version}, gets neither"),
        _ => format!("asks at v{}", got["version"]),
    }
}

fn older_broker(got: &Json) -> String {
    if got["version"].is_null() { "refuses the call" } else { "asks without the option" }.to_owned()
}

fn unknown_type(got: &Json) -> String {
    match got["value"]["Results"][0]["Configs"][0]["ConfigType"].as_i64() {
        Some(0) => "shows it as unknown",
        Some(_) => "shows its number",
        None => "shows no type",
    }
    .to_owned()
}
