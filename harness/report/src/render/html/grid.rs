//! The two tables of one role. Peers go across. APIs go down in one, grouped by area, and kinds of invalid input in the other.

use std::collections::{BTreeMap, BTreeSet};

use super::places::{api_id, input_id, peer_id};
use crate::names;
use crate::summary::cells::{self, Cells, Mark};
use crate::summary::matrix::Counts;
use crate::summary::{PeerSummary, RoleSummary};
use crate::words::{sign, word};
use base::api::areas;
use base::case::input::Input;
use base::rows::Verdict;

/// With more peers, their names stand upright and a cell has no word.
const ROOMY: usize = 8;

pub(super) struct Grid<'a> {
    pub title: &'static str,
    pub about: &'static str,
    /// What goes down.
    pub corner: &'static str,
    pub peers: Vec<Head<'a>>,
    /// The lines under their headings. A heading may be empty.
    pub areas: Vec<(&'static str, Vec<Line<'a>>)>,
}

pub(super) struct Line<'a> {
    pub name: &'a str,
    pub cells: Vec<Option<Cell>>,
}

pub(super) struct Head<'a> {
    pub id: String,
    pub name: &'a str,
    /// Its version, and its name in commands if that is another.
    pub about: String,
}

pub(super) struct Cell {
    /// The id of its details.
    pub id: String,
    pub mark: Mark,
    pub extent: String,
    pub title: String,
}

impl Mark {
    pub(super) fn class(self) -> String {
        word(self.looks_like())
    }

    pub(super) fn sign(self) -> &'static str {
        if self == Mark::NoAdapter { "◇" } else { sign(self.looks_like()) }
    }
}

impl<'a> Grid<'a> {
    /// Returns the tables that have a line.
    pub fn of(role: &'a RoleSummary<'a>) -> Vec<Grid<'a>> {
        let ran = role.rows.iter().filter(|row| row.ran());
        let rows: Vec<(&PeerSummary, Cells)> = ran.map(|row| (row, Cells::of(row, &row.success))).collect();
        let mut grids = vec![compatibility(&rows), robustness(&rows)];
        for grid in &mut grids {
            grid.areas.retain(|(_, lines)| !lines.is_empty());
        }
        grids.retain(|grid| !grid.areas.is_empty());
        grids
    }

    pub fn is_crowded(&self) -> bool {
        self.peers.len() > ROOMY
    }

    /// The marks that occur.
    pub fn key(&self) -> BTreeSet<Mark> {
        let lines = self.areas.iter().flat_map(|(_, lines)| lines);
        lines.flat_map(|line| &line.cells).flatten().map(|cell| cell.mark).collect()
    }
}

impl Line<'_> {
    /// The parts of its name, between which a line may break.
    pub fn words(&self) -> Vec<&str> {
        let starts = self.name.char_indices().filter(|(at, letter)| *at > 0 && letter.is_uppercase());
        let bounds = Vec::from_iter([0].into_iter().chain(starts.map(|(at, _)| at)).chain([self.name.len()]));
        bounds.windows(2).map(|pair| &self.name[pair[0]..pair[1]]).collect()
    }
}

fn compatibility<'a>(rows: &[(&'a PeerSummary, Cells<'a>)]) -> Grid<'a> {
    let mut apis = present(rows.iter().map(|(_, cells)| &cells.by_api));
    let line = |name: &'a str| {
        let cells = rows.iter().map(|(row, cells)| Some(cell(row, name, api_id(row, name), cells.by_api.get(name)?)));
        Line { name, cells: cells.collect() }
    };
    let in_order = areas().iter().filter(|area| area.leads).chain(areas().iter().filter(|area| !area.leads));
    let mut groups: Vec<(&str, Vec<Line>)> = in_order
        .map(|area| (&*area.name, area.apis.iter().filter_map(|api| apis.take(&**api)).map(line).collect()))
        .collect();
    groups.push(("Under load", apis.take(brokers::stress::API).into_iter().map(line).collect()));
    groups.push(("Other", apis.into_iter().map(line).collect()));
    Grid {
        title: "Compatibility",
        about: "Does it work with correct peers, also when they fail or refuse in legal ways? \
                A cell names the versions that have its result.",
        corner: "API",
        peers: rows.iter().map(|(row, _)| head(row)).collect(),
        areas: groups,
    }
}

fn robustness<'a>(rows: &[(&'a PeerSummary, Cells<'a>)]) -> Grid<'a> {
    let inputs = present(rows.iter().map(|(_, cells)| &cells.by_input));
    let line = |Input { id, title, .. }: &'static Input| {
        let cells =
            rows.iter().map(|(row, cells)| Some(cell(row, title, input_id(row, id), cells.by_input.get(&**id)?)));
        Line { name: title, cells: cells.collect() }
    };
    Grid {
        title: "Robustness",
        about: "Does it survive what no correct peer sends? A cell counts the checks that have its result.",
        corner: "Input",
        peers: rows.iter().map(|(row, _)| head(row)).collect(),
        areas: vec![("", Input::all().iter().filter(|input| inputs.contains(&*input.id)).map(line).collect())],
    }
}

/// The lines that any peer supports, or all lines if there are none.
fn present<'c, 'a: 'c>(peers: impl Iterator<Item = &'c BTreeMap<&'a str, cells::Cell<'a>>>) -> BTreeSet<&'a str> {
    let is_supported = |cell: &cells::Cell| cell.outcomes.iter().any(|outcome| outcome.verdict != Verdict::Unsupported);
    let (supported, others): (Vec<_>, Vec<_>) = peers.flatten().partition(|(_, cell)| is_supported(cell));
    if supported.is_empty() { others } else { supported }.into_iter().map(|(name, _)| *name).collect()
}

fn head<'a>(row: &'a PeerSummary) -> Head<'a> {
    let (name, about) = names::heading(&row.peer);
    Head { id: peer_id(row), name, about }
}

fn cell(row: &PeerSummary, name: &str, id: String, cell: &cells::Cell) -> Cell {
    let counts = Counts::of(cell.outcomes.iter().copied()).sentence();
    Cell { id, mark: cell.mark, extent: cell.extent.clone(), title: format!("{}, {name}: {counts}", row.peer.peer) }
}
