//! The table at the end of a run of bundled peers: one line for each, the best of each role first.

use comfy_table::{Table, presets};
use show::text::visible_line;

use crate::names;
use crate::summary::profiles;
use crate::summary::score::{self, Unit};
use crate::summary::{PeerSummary, Summary};
use crate::words::{sign, word};
use base::profile::Standing;

pub fn of(summary: &Summary) -> String {
    let mut rows = Vec::from_iter(summary.rows().map(|row| (row, row.standings().first())));
    rows.sort_by_cached_key(|(row, core)| {
        (row.peer.role, core.is_none(), core.map(|core| crate::summary::ranking::distance(row, core)))
    });
    let mut table = Table::new();
    let header = ["implementation", "role", "profile core", "broken", "kept", "not shown", "all faults"];
    let lines = Vec::from_iter(rows.iter().map(|(row, core)| line(row, *core)));
    // A run of a few cases has no score.
    let filled = Vec::from_iter((0..header.len()).filter(|column| lines.iter().any(|line| !line[*column].is_empty())));
    table.load_style(presets::NOTHING).set_header(filled.iter().map(|column| header[*column]));
    table.add_rows(lines.iter().map(|line| Vec::from_iter(filled.iter().map(|column| &line[*column]))));
    table.trim_fmt() + "\n"
}

fn line<'a>(row: &PeerSummary<'a>, core: Option<&Standing<'a>>) -> Vec<String> {
    let (name, about) = names::heading(&row.peer);
    let findings = &row.findings;
    let core = core.filter(|core| core.was_tried());
    let result = core.map(profiles::result).map(|(look, result)| format!("{} {result}", sign(look)));
    let (result, counts) = match (result, core.map(|core| score::nearness(core, findings))) {
        (Some(result), Some(Ok(score))) => {
            let unit = if score.counts == Unit::Rules { "rules" } else { "checks" };
            (result, [score.broken.to_string(), format!("{} {unit}", score.kept), score.not_shown.to_string()])
        }
        (Some(result), Some(Err(why))) if !why.is_empty() => (format!("{result}, {why}"), Default::default()),
        (result, _) if row.ran() => (result.unwrap_or_default(), Default::default()),
        _ => ("did not run".to_owned(), Default::default()),
    };
    let faults = Vec::from_iter(findings.iter().filter(|one| one.is_violation()));
    let faults = match (faults.len(), faults.iter().filter(|fault| fault.is_new()).count()) {
        _ if !row.ran() => String::new(),
        (all, 0) => all.to_string(),
        (all, new) => format!("{all}, {new} new"),
    };
    let start = [visible_line(format!("{name} {about}").trim_end()), word(row.peer.role), result];
    start.into_iter().chain(counts).chain([faults]).collect()
}
