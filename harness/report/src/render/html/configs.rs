//! The table of DescribeConfigs and AlterConfigs, by implementation and version.

use messages::owned::{AlterConfigsRequest, DescribeConfigsRequest, Request as _};

use super::overview::place_of;
use super::places::{cell_id, peer_id};
use crate::names;
use crate::summary::cells::{self, Mark};
use crate::summary::matrix::Counts;
use crate::summary::{PeerSummary, Summary};
use crate::words::plural;
use base::rows::Outcome;
use codec::MessageKind;

const APIS: [&str; 2] = [DescribeConfigsRequest::API, AlterConfigsRequest::API];

pub(super) struct Table<'a> {
    /// Each API with its versions.
    pub apis: Vec<(&'static str, Vec<i16>)>,
    /// The lines under the name of their role.
    pub roles: Vec<(&'static str, Vec<Line<'a>>)>,
}

pub(super) struct Line<'a> {
    pub id: String,
    pub name: &'a str,
    pub about: String,
    /// A version in which nothing was judged has only the sign for the reason.
    pub cells: Vec<Result<Cell, char>>,
}

pub(super) struct Cell {
    pub id: String,
    pub mark: Mark,
    pub title: String,
}

impl Table<'_> {
    pub fn width(&self) -> usize {
        1 + self.apis.iter().map(|(_, versions)| versions.len()).sum::<usize>()
    }

    /// The marks that occur.
    pub fn key(&self) -> std::collections::BTreeSet<Mark> {
        let lines = self.roles.iter().flat_map(|(_, lines)| lines);
        lines.flat_map(|line| &line.cells).flatten().map(|cell| cell.mark).collect()
    }
}

/// `None` if the run has judged neither API.
pub(super) fn of<'a>(summary: &'a Summary<'a>) -> Option<Table<'a>> {
    let versions = |api| definitions::bundled().api(api, MessageKind::Request).map(|spec| spec.valid_versions);
    let apis = APIS.map(|api| (api, Vec::from_iter(versions(api).iter().flat_map(|all| all.iter()).map(|one| one.0))));
    let line = |row: &'a PeerSummary<'a>| {
        let columns = apis.iter().flat_map(|(api, versions)| versions.iter().map(move |version| (*api, *version)));
        let is_complete = row.success.incomplete.is_none();
        let cells = Vec::from_iter(columns.map(|column| cell(row, column, is_complete)));
        let (name, about) = names::heading(&row.peer);
        cells.iter().any(Result::is_ok).then(|| Line { id: peer_id(row), name, about, cells })
    };
    let mut roles = Vec::from_iter(&summary.roles);
    roles.sort_by_key(|role| place_of(role.role));
    let mut roles =
        Vec::from_iter(roles.iter().map(|role| (plural(role.role), Vec::from_iter(role.rows.iter().filter_map(line)))));
    roles.retain(|(_, lines)| !lines.is_empty());
    (!roles.is_empty()).then(|| Table { apis: apis.to_vec(), roles })
}

fn cell(row: &PeerSummary, column: (&str, i16), is_complete: bool) -> Result<Cell, char> {
    let outcomes = Vec::from_iter(row.outcomes().filter(|one| one.column() == column && one.invalid_input().is_none()));
    // A client that got the checks of a version, and chose another, does not speak it.
    let is_unspoken = |one: &Outcome| {
        (&*one.api, one.version) == column && (cells::is_lack(one) || one.names_request() && one.column() != column)
    };
    let mark = cells::of_version(row, column, &outcomes)
        .ok_or_else(|| if row.outcomes().any(is_unspoken) { '–' } else { '·' })?;
    let mark = if mark == Mark::Passes && !is_complete { Mark::NotTested } else { mark };
    let title = format!("{} v{}: {}", column.0, column.1, Counts::of(outcomes.iter().copied()).sentence());
    Ok(Cell { id: cell_id(row, outcomes[0]), mark, title })
}
