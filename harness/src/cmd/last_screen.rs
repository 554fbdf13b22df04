//! The one way in which a command with `results.jsonl` ends: the findings, the paths, and the verdict.

use std::path::Path;

use super::options::Details;
use super::{CommandResult, Exit};
use crate::catalogue::Catalogue;
use base::rows::Results;
use base::{output, private};
use report::render::terminal;
use report::summary::Summary;

/// Writes the report to `folder`, prints the whole screen, and returns the exit status.
pub(super) fn finish(results: &Results, cases: &Catalogue, folder: &Path, details: &Details) -> CommandResult {
    let summary = Summary::of(results);
    let exit = show(results, &summary, cases, folder, details)?;
    conclude(&summary)?;
    Ok(exit)
}

/// Like [`finish`], for a command that has more lines to print before it calls [`conclude`].
pub(super) fn show(
    results: &Results,
    summary: &Summary,
    cases: &Catalogue,
    folder: &Path,
    details: &Details,
) -> CommandResult {
    let infos = cases.infos();
    report::write(folder, results, &infos)?;
    // The results of a load come from its history, which has stand-ins.
    let body = private::revealed(&terminal::body(results, summary, &infos, details.depth()));
    output::print(&format!("{body}report: {}\n", folder.join("index.html").display()))?;
    if output::is_json() {
        let mut json: serde_json::Value = serde_json::from_str(&summary.to_json(&infos))?;
        json["report"] = folder.display().to_string().into();
        output::json(&json)?;
    }
    Ok(Exit::from(&summary.success))
}

pub(super) fn conclude(summary: &Summary) -> std::io::Result<()> {
    output::print(&private::revealed(&terminal::last_line(summary)))
}
