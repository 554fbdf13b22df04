//! The tables that open the page, with implementations by profiles, and what each cell leads to.

use std::collections::BTreeSet;

use super::evident::Evident;
use super::overview::place_of;
use super::places::{peer_id, profile_id};
use crate::findings::Finding;
use crate::names;
use crate::summary::profiles;
use crate::summary::score::{self, Score};
use crate::summary::{PeerSummary, Summary};
use crate::words::{plural, sign, word};
use base::peer::is_withheld;
use base::profile::{Profile, Standing};
use show::text::counted;

/// With more profiles, a cell has only a sign and a count.
const ROOMY: usize = 8;

pub(super) struct Table<'a> {
    pub role: &'static str,
    pub untested: &'static str,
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
    /// The id of its obstacles.
    pub id: String,
    pub profile: &'static Profile,
    pub class: String,
    pub sign: &'static str,
    pub result: &'static str,
    /// Its score, or why it has none.
    pub nearness: Result<Score, &'static str>,
}

/// A cell, and each obstacle with the id of its evidence.
pub(super) type Details = (Cell, Vec<(String, Option<String>)>);

impl Table<'_> {
    pub fn is_crowded(&self) -> bool {
        self.profiles.len() > ROOMY
    }

    /// The class, the sign and the words of each result that a crowded table shows only by its sign.
    pub fn key(&self) -> BTreeSet<(&str, &str, &str)> {
        let cells = self.lines.iter().flat_map(|line| &line.cells).filter(|cell| cell.brief() != cell.result);
        cells.map(|cell| (&*cell.class, cell.sign, cell.result)).collect()
    }
}

impl Cell {
    /// Such as `3 faults`, or the result if nothing was counted.
    pub fn brief(&self) -> String {
        match self.nearness {
            Ok(Score { faults: faults @ 1.., .. }) => counted(faults, "fault"),
            Ok(_) if self.class == "pass" => String::new(),
            Ok(_) | Err("") => self.result.to_owned(),
            Err(why) => why.to_owned(),
        }
    }

    /// What stands beside the result.
    pub fn extent(&self) -> String {
        self.nearness.map_or_else(str::to_owned, |score| score.to_string())
    }
}

pub(super) fn of<'a>(summary: &'a Summary<'a>) -> Vec<Table<'a>> {
    let table = |table: crate::summary::ranking::Table<'a, 'a>| {
        let (first, standings) = &table.rows[0];
        Table {
            role: plural(first.peer.role),
            untested: profiles::untested(first.peer.role),
            profiles: standings.iter().map(|one| one.profile).collect(),
            lines: table.rows.iter().map(|(row, standings)| line(row, standings)).collect(),
        }
    };
    let mut tables = crate::summary::ranking::tables(summary);
    tables.sort_by_key(|table| place_of(table.rows[0].0.peer.role));
    tables.into_iter().map(table).collect()
}

fn line<'a>(row: &'a PeerSummary<'a>, standings: &[&Standing<'a>]) -> Line<'a> {
    let ((name, about), findings) = (names::heading(&row.peer), &row.findings);
    Line {
        id: peer_id(row),
        name,
        about,
        is_submitted: row.is_submitted(),
        cells: standings.iter().map(|standing| cell(row, standing, findings)).collect(),
    }
}

fn cell<'a>(row: &PeerSummary, standing: &Standing<'a>, findings: &[Finding<'a>]) -> Cell {
    let ((look, result), profile) = (profiles::result(standing), standing.profile);
    let nearness = score::nearness(standing, findings);
    Cell { id: profile_id(row, profile), profile, class: word(look), sign: sign(look), result, nearness }
}

/// The part about each profile on the page of a peer. There is none if the peer is in no table.
pub(super) fn details<'a>(row: &PeerSummary<'a>, findings: &[Finding<'a>], evident: &Evident) -> Vec<Details> {
    let withheld = BTreeSet::from_iter(row.outcomes().filter(|one| is_withheld(one)).map(|one| &*one.case));
    let details = |standing: &Standing<'a>| {
        let faults = score::in_the_way(&[standing], findings).into_iter();
        let faults = faults.map(|fault| (fault.public_title(), Some(evident.link(row, fault.one()))));
        let gaps =
            profiles::gaps(standing, &withheld).into_iter().filter(|_| standing.was_tried()).map(|gap| (gap, None));
        (cell(row, standing, findings), faults.chain(gaps).collect())
    };
    let standings = row.standings();
    if standings.iter().any(Standing::was_tried) { standings.iter().map(details).collect() } else { Vec::new() }
}
