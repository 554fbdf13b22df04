//! The tables that open the page: implementations by profiles.

use super::places::peer_id;
use crate::profile::{Conformance, Profile, Standing};
use crate::report::matrix::{Matrix, Row};
use crate::report::words::{sign, word};
use crate::report::{findings, names, profiles};
use show::text::counted;

pub(super) struct Table<'a> {
    pub role: String,
    pub profiles: Vec<&'static Profile>,
    pub lines: Vec<Line<'a>>,
}

pub(super) struct Line<'a> {
    pub id: String,
    pub name: &'a str,
    pub about: String,
    pub is_submitted: bool,
    pub cells: Vec<Cell>,
}

pub(super) struct Cell {
    pub class: String,
    pub sign: &'static str,
    pub result: &'static str,
    /// How far the peer is from the profile.
    pub extent: String,
    pub obstacles: Vec<String>,
}

pub(super) fn of<'a>(matrix: &'a Matrix<'a>) -> Vec<Table<'a>> {
    let table = |table: profiles::Table<'a, 'a>| {
        let (first, standings) = &table.rows[0];
        Table {
            role: word(first.peer.role),
            profiles: standings.iter().map(|one| one.profile).collect(),
            lines: table.rows.iter().map(|(row, standings)| line(row, standings)).collect(),
        }
    };
    profiles::tables(matrix).into_iter().map(table).collect()
}

fn line<'a>(row: &'a Row<'a>, standings: &[Standing]) -> Line<'a> {
    let (name, about) = names::heading(&row.peer);
    Line {
        id: peer_id(row),
        name,
        about,
        is_submitted: row.is_submitted(),
        cells: standings.iter().map(cell).collect(),
    }
}

fn cell(standing: &Standing) -> Cell {
    let conformance = standing.conformance();
    let faults = findings::among(standing.violations.iter().copied()).len();
    let extent = match conformance {
        Conformance::NotConformant if faults > 0 => counted(faults, "fault"),
        Conformance::NotConformant => "a part is missing".to_owned(),
        Conformance::Incomplete if !standing.was_tried() => "not run".to_owned(),
        Conformance::Incomplete => format!("{} pass", standing.passed.len()),
        Conformance::Conformant | Conformance::NotOffered | Conformance::NotTested => String::new(),
    };
    let look = profiles::look(conformance);
    Cell {
        class: word(look),
        sign: sign(look),
        result: conformance.words(),
        extent,
        obstacles: profiles::obstacles(standing),
    }
}
