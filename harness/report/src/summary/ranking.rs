//! The peers of a role beside its profiles, with the fewest faults first.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::profiles::result;
use super::score;
use super::{PeerSummary, Summary};
use crate::words::{markdown_text, word};
use base::profile::{CORE, Standing};
use base::rows::Conformance;

/// The peers of one role beside its profiles.
pub(crate) struct Table<'m, 'a> {
    pub rows: Vec<(&'m PeerSummary<'a>, Vec<&'m Standing<'a>>)>,
}

/// One table for each role in which the run has a check of some profile. It has the profiles that the run was about, and the
/// peers with the fewest faults come first.
pub(crate) fn tables<'m, 'a>(summary: &'m Summary<'a>) -> Vec<Table<'m, 'a>> {
    let table = |rows: &'m [PeerSummary<'a>]| {
        let mut rows = Vec::from_iter(rows.iter().map(|row| (row, Vec::from_iter(row.standings()))));
        rows.retain(|(_, standings)| standings.iter().any(|one| one.was_tried()));
        let names = |is_run: &dyn Fn(&Standing) -> bool| {
            let all = rows.iter().flat_map(|(_, standings)| standings);
            BTreeSet::from_iter(all.filter(|one| is_run(one)).map(|one| &one.profile.name))
        };
        // Profiles share checks, so a run of one has a part of others.
        let whole =
            names(&|one| one.is_whole() || one.was_tried() && (one.profile.name == CORE || !one.violations.is_empty()));
        let columns = if whole.is_empty() { names(&|one| one.was_tried()) } else { whole };
        rows.iter_mut().for_each(|(_, standings)| standings.retain(|one| columns.contains(&one.profile.name)));
        rows.sort_by_cached_key(|(row, standings)| standings.first().map(|first| distance(row, first)));
        (!rows.is_empty()).then_some(Table { rows })
    };
    summary.roles.iter().filter_map(|role| table(&role.rows)).collect()
}

/// Ranks the peers of a role. One that is not judged in full may have more faults than the run shows.
pub(crate) fn distance<'a>(row: &PeerSummary<'a>, standing: &Standing<'a>) -> impl Ord + use<> {
    let score = score::Score::of(&[standing], &row.findings);
    let is_open = standing.conformance() == Conformance::Incomplete && !standing.fails_only_at_times();
    let faults = score.map(|score| score.faults);
    // A product that lacks what the profile needs has no fault only because little of it ran.
    let is_lacking = standing.conformance() == Conformance::NotConformant && faults == Some(0);
    (score.is_none(), is_open, is_lacking, standing.conformance() != Conformance::Conformant, faults)
}

pub(crate) fn markdown(summary: &Summary) -> String {
    let mut page = String::new();
    for Table { rows } in tables(summary) {
        let (first, columns) = &rows[0];
        let names = Vec::from_iter(columns.iter().map(|one| &*one.profile.name)).join(" | ");
        let (role, edition) = (word(first.peer.role), columns[0].profile.edition);
        let _ = writeln!(page, "| {role}, edition {edition} | {names} |\n|---|{}", "---|".repeat(columns.len()));
        for (row, standings) in &rows {
            let results = Vec::from_iter(standings.iter().map(|one| result(one).1)).join(" | ");
            let mark = if row.is_submitted() { " (submitted)" } else { "" };
            let _ = writeln!(page, "| {}{mark} | {results} |", markdown_text(&row.peer.peer));
        }
        page.push('\n');
    }
    page
}
