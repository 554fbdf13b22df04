//! The history page: a table with one row per peer and one column per run.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use serde::Deserialize;

use crate::summary::matrix::Counts;
use crate::words::{sign, word};
use base::rows::{Role, Status, Verdict};
use show::text;

/// A run, read from its `matrix.json`.
#[derive(Debug, Deserialize)]
pub struct Past {
    #[serde(default, rename = "format")]
    _format: base::format::Format,
    /// The start time, such as `2026-01-31 23:59 UTC`. Older versions of the suite did not write it.
    #[serde(default)]
    started: Option<String>,
    suite: String,
    partial: bool,
    peers: Vec<PastPeer>,
    /// The URL of its report.
    #[serde(skip)]
    pub page: String,
}

#[derive(Debug, Deserialize)]
struct PastPeer {
    peer: String,
    role: Role,
    status: Status,
    #[serde(default)]
    why: Option<String>,
    /// Older versions of the suite did not write it.
    #[serde(default)]
    result: Option<PastResult>,
    apis: BTreeMap<String, BTreeMap<i16, Counts>>,
}

#[derive(Debug, Deserialize)]
struct PastResult {
    incomplete: Option<String>,
}

#[derive(Template)]
#[template(path = "history.html")]
struct Page<'a> {
    runs: &'a [Past],
    rows: Vec<Row<'a>>,
}

struct Row<'a> {
    peer: &'a str,
    role: String,
    /// One cell per run, or `None` if that run did not judge the peer.
    cells: Vec<Option<Cell<'a>>>,
}

struct Cell<'a> {
    page: &'a str,
    is_incomplete: bool,
    worst: String,
    sign: &'static str,
    right: usize,
    all: usize,
    sentence: String,
}

/// Renders `runs`, earliest first. Each cell links to the report of its run.
pub fn render(mut runs: Vec<Past>) -> String {
    runs.sort_by(|a, b| (&a.started, &a.page).cmp(&(&b.started, &b.page)));
    let peers = runs.iter().flat_map(|run| &run.peers).map(|peer| (peer.role, peer.peer.as_str()));
    let peers: BTreeSet<(Role, &str)> = peers.collect();
    let rows = peers.into_iter().map(|(role, peer)| Row {
        peer,
        role: word(role),
        cells: runs.iter().map(|run| cell(run, role, peer)).collect(),
    });
    let page = Page { runs: &runs, rows: rows.collect() };
    text::visible(&page.render().expect("the template writes plain data into memory"))
}

fn cell<'a>(run: &'a Past, role: Role, name: &str) -> Option<Cell<'a>> {
    let peer = run.peers.iter().find(|peer| peer.role == role && peer.peer == name)?;
    let mut counts = Counts::default();
    peer.apis.values().flat_map(BTreeMap::values).for_each(|of_version| counts.add(of_version));
    let worst = counts.worst().filter(|_| peer.status == Status::Ran)?;
    // An allowed variant counts as a pass.
    let worst = if worst == Verdict::Variant { Verdict::Pass } else { worst };
    let is_incomplete =
        peer.result.as_ref().map_or(run.partial || peer.why.is_some(), |result| result.incomplete.is_some());
    let worst = if worst == Verdict::Pass && is_incomplete { Verdict::NotRun } else { worst };
    Some(Cell {
        is_incomplete,
        page: &run.page,
        worst: word(worst),
        sign: sign(worst),
        right: counts.right(),
        all: counts.claimed(),
        sentence: counts.sentence(),
    })
}
