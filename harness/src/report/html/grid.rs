//! The compatibility matrix of one role: APIs go down, grouped by area, and peers go across.

use std::collections::BTreeSet;

use codec::{ApiVersion, MessageKind};

use super::{id_text, peer_id};
use crate::api::areas;
use crate::report::markdown::ranges;
use crate::report::matrix::{Column, Counts, RoleMatrix, Row};
use crate::report::success::{self, Success, is_judged};
use crate::report::words::{sign, word};
use crate::rows::{Outcome, Reason, Verdict};

/// With more peers, their names stand upright and a cell has no word.
const ROOMY: usize = 8;

/// An API, and its cell for each peer.
type Line<'a> = (&'a str, Vec<Option<Cell>>);

pub(super) struct Grid<'a> {
    pub peers: Vec<Head<'a>>,
    pub areas: Vec<(&'static str, Vec<Line<'a>>)>,
    /// The class, sign, word and meaning of each result that occurs.
    pub key: Vec<(String, &'static str, &'static str, &'static str)>,
}

pub(super) struct Head<'a> {
    pub id: String,
    pub name: &'a str,
    /// Its version and language.
    pub about: String,
}

pub(super) struct Cell {
    /// The id of its details.
    pub id: String,
    pub class: String,
    pub sign: &'static str,
    pub word: &'static str,
    pub versions: String,
    pub title: String,
}

/// The results that a reader has to tell apart, each with the verdict that lends it a sign.
const RESULTS: [(Verdict, &str, &str); 6] = [
    (Verdict::Pass, "works", "no fault found"),
    (Verdict::Differs, "differs", "in a way that does no harm"),
    (Verdict::Fail, "broken", "at least one fault that can harm users"),
    (Verdict::Flaky, "unclear", "a test gave no clear result"),
    (Verdict::Unsupported, "missing", "it or our adapter lacks the API"),
    (Verdict::NotRun, "not tested", ""),
];

/// The verdict of [`RESULTS`] that stands for this one.
fn plain(verdict: Verdict) -> Verdict {
    match verdict {
        Verdict::Variant => Verdict::Pass,
        Verdict::Known => Verdict::Fail,
        Verdict::UnexpectedPass | Verdict::HarnessError => Verdict::Flaky,
        Verdict::AdapterGap => Verdict::NotRun,
        other => other,
    }
}

impl<'a> Grid<'a> {
    pub fn of(role: &'a RoleMatrix<'a>) -> Grid<'a> {
        let rows: Vec<(&Row, Success)> =
            role.rows.iter().filter(|row| row.ran()).map(|row| (row, success::of_peer(row))).collect();
        let mut apis: BTreeSet<&str> = role.columns.iter().map(|(api, _)| *api).collect();
        let line = |api: &'a str| (api, rows.iter().map(|(row, success)| cell(row, success, api)).collect());
        let in_order = areas().iter().filter(|area| area.leads).chain(areas().iter().filter(|area| !area.leads));
        let mut groups: Vec<(&str, Vec<Line>)> = in_order
            .map(|area| (&*area.name, area.apis.iter().filter_map(|api| apis.take(&**api)).map(line).collect()))
            .collect();
        groups.push(("Under load", apis.take(crate::history::API).into_iter().map(line).collect()));
        groups.push(("Other", apis.into_iter().map(line).collect()));
        groups.retain(|(_, lines)| !lines.is_empty());
        let used: BTreeSet<&str> = groups
            .iter()
            .flat_map(|(_, lines)| lines)
            .flat_map(|(_, cells)| cells)
            .flatten()
            .map(|cell| cell.word)
            .collect();
        let key = RESULTS.iter().filter(|(_, name, _)| used.contains(name));
        let key = key.map(|&(verdict, name, meaning)| (word(verdict), sign(verdict), name, meaning)).collect();
        Grid { peers: rows.iter().map(|(row, _)| head(row)).collect(), areas: groups, key }
    }

    pub fn is_crowded(&self) -> bool {
        self.peers.len() > ROOMY
    }
}

fn head<'a>(row: &'a Row) -> Head<'a> {
    let (name, version) = row.peer.peer.split_once('@').unwrap_or((&row.peer.peer, ""));
    // A version of Go may end with a date and a commit.
    let version = if version.len() > 16 { version.split('-').next().unwrap_or(version) } else { version };
    let known = [version, &row.peer.language].into_iter().filter(|part| !["", "unknown"].contains(part));
    Head { id: peer_id(row), name, about: known.collect::<Vec<_>>().join(", ") }
}

fn cell(row: &Row, success: &Success, api: &str) -> Option<Cell> {
    let of_api = || row.cells.iter().filter(|((own, _), _)| *own == api);
    let counts = Counts::of(of_api().flat_map(|(_, outcomes)| outcomes).copied());
    // Some cases send a version that the peer lacks, or that does not exist. A correct rejection does not count as support.
    let defined = definitions::bundled().api(api, MessageKind::Request).map(|spec| spec.valid_versions);
    let is_own = |((_, version), outcomes): &(&Column, &Vec<&Outcome>)| {
        defined.is_none_or(|defined| defined.contains(ApiVersion(*version)))
            && !outcomes.iter().any(|outcome| matches!(outcome.reason(), Some(Reason::LacksApi | Reason::LacksVersion)))
    };
    let own = || of_api().filter(is_own).flat_map(|(_, outcomes)| outcomes).copied();
    let has = |verdict| counts.present().any(|(found, _)| plain(found) == verdict);
    let worst = match own().any(is_judged) {
        _ if has(Verdict::Fail) => Verdict::Fail,
        true => [Verdict::Differs, Verdict::Flaky].into_iter().find(|verdict| has(*verdict)).unwrap_or(Verdict::Pass),
        false if has(Verdict::Flaky) => Verdict::Flaky,
        false if own().any(|outcome| outcome.verdict != Verdict::Unsupported) => Verdict::NotRun,
        false => counts.worst().map(|_| Verdict::Unsupported)?,
    };
    let worst = success.shown(worst);
    let versions: BTreeSet<i16> = own().filter(|outcome| is_judged(outcome)).map(|outcome| outcome.version).collect();
    let versions = ranges(&Vec::from_iter(versions));
    Some(Cell {
        id: format!("{}/{}", peer_id(row), id_text(api)),
        class: word(worst),
        sign: sign(worst),
        word: RESULTS.iter().find(|(verdict, ..)| *verdict == worst).map_or("", |(_, word, _)| word),
        versions: if versions.is_empty() || api == crate::history::API {
            String::new()
        } else {
            format!("v{versions}")
        },
        title: format!("{}, {api}: {}", row.peer.peer, counts.sentence()),
    })
}
