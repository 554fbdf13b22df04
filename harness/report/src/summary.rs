//! All that the reports say about a run: its findings, its profiles and its result. Each report only prints that.

pub mod areas;
pub(crate) mod cells;
pub(crate) mod clients;
pub(crate) mod kip569;
pub mod matrix;
pub(crate) mod partitioners;
pub mod profiles;
pub(crate) mod ranking;
pub(crate) mod score;
pub mod selection;
pub(crate) mod situations;
pub(crate) mod stages;
pub(crate) mod state;
pub mod success;
pub(crate) mod unlike;
pub mod verdict;
pub mod void;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

use crate::findings::{self, Finding};
use crate::summary::matrix::{Column, Counts, Row};
use crate::summary::score::Score;
use base::profile::{Edition, Standing};
use base::rows::{Named, Outcome, Peer, Results, Role, Run, Verdict};
use profiles::Claimed;
use success::Success;

/// A whole run. It borrows the rows.
pub struct Summary<'a> {
    /// The run's metadata.
    pub run: &'a Run,
    /// The roles that have at least one peer.
    pub roles: Vec<RoleSummary<'a>>,
    /// The result, which decides the exit code.
    pub success: Success,
}

/// The peers of one role.
pub struct RoleSummary<'a> {
    /// The role.
    pub role: Role,
    /// The columns that have an outcome, except those that no peer supports.
    pub columns: BTreeSet<Column<'a>>,
    /// The peers, by name.
    pub rows: Vec<PeerSummary<'a>>,
}

/// One peer in one role, with what follows from its outcomes.
pub struct PeerSummary<'a> {
    row: Row<'a>,
    /// One for each bug, the worst first.
    pub findings: Vec<Finding<'a>>,
    /// Where a broker answers otherwise than Apache Kafka.
    pub(crate) unlike_kafka: Vec<unlike::Line<'a>>,
    /// What becomes of each bundled client on a broker.
    pub(crate) forecasts: Vec<clients::Forecast>,
    /// The profiles that the run asked for.
    pub claimed: Option<Claimed<'a>>,
    /// Its standings in the newest edition, if the run asked for no profile.
    unclaimed: Vec<Standing<'a>>,
    /// Its score in the profiles that decide the run.
    pub(super) score: Option<Score>,
    /// Its own result.
    pub success: Success,
}

impl<'a> Deref for PeerSummary<'a> {
    type Target = Row<'a>;

    fn deref(&self) -> &Row<'a> {
        &self.row
    }
}

impl<'a> PeerSummary<'a> {
    fn of(row: Row<'a>) -> PeerSummary<'a> {
        let (findings, claimed) = (findings::of(&row), Claimed::of(&row));
        let success = success::of_peer(&row, &findings, claimed.as_ref());
        let unclaimed = if claimed.is_none() { profiles::unclaimed(&row, [Edition::latest()]) } else { Vec::new() };
        let claimed = claimed.and_then(Result::ok);
        let score = claimed.as_ref().and_then(|claimed| Score::of(&Vec::from_iter(claimed.demanded()), &findings));
        let (unlike_kafka, forecasts) = (unlike::lines(&row), clients::forecasts(&row, &findings));
        PeerSummary { unlike_kafka, forecasts, row, findings, claimed, unclaimed, score, success }
    }

    /// The standings that reports show. A run of `certify` has only those that it asked for, unless it came as a checked bundle.
    pub fn standings(&self) -> &[Standing<'a>] {
        self.claimed.as_ref().map_or(&self.unclaimed, |claimed| &claimed.standings)
    }

    /// A line for each note on the profiles that the run asked for.
    pub fn limits(&self) -> String {
        let notes = self.claimed.iter().flat_map(|claimed| profiles::notes(self, &claimed.standings));
        notes.map(|note| format!("note: {note}\n")).collect()
    }
}

impl<'a> RoleSummary<'a> {
    fn of((role, rows): (Role, Vec<Row<'a>>)) -> RoleSummary<'a> {
        let cells = || rows.iter().flat_map(|row| &row.cells);
        let is_there = |(_, outcomes): &(_, &Vec<&Outcome>)| {
            outcomes.iter().any(|outcome| outcome.verdict != Verdict::Unsupported)
        };
        let mut columns: BTreeSet<Column> = cells().filter(is_there).map(|(column, _)| *column).collect();
        if columns.is_empty() {
            columns = cells().map(|(column, _)| *column).collect();
        }
        RoleSummary { role, columns, rows: rows.into_iter().map(PeerSummary::of).collect() }
    }
}

impl<'a> Summary<'a> {
    /// Sums up `results`, whatever the order of its rows.
    pub fn of(results: &'a Results) -> Summary<'a> {
        Summary::with(results, results.named())
    }

    /// Sums up the peers of `results` with these outcomes.
    pub fn with(results: &'a Results, outcomes: impl Iterator<Item = Named<'a>>) -> Summary<'a> {
        let roles = Vec::from_iter(Row::by_role(results, outcomes).map(RoleSummary::of));
        let peers = roles.iter().flat_map(|role| &role.rows);
        let peers = Vec::from_iter(peers.map(|peer| (&peer.row, &peer.findings[..], &peer.success)));
        let misses_a_profile =
            roles.iter().flat_map(|role| &role.rows).any(|peer| success::misses_a_profile(peer, peer.claimed.as_ref()));
        Summary { run: &results.run, success: success::of_run(&results.run, &peers, misses_a_profile), roles }
    }

    /// Says that the run lacks the cases of some messages, as the default selection of `matrix` does.
    pub fn unselected_messages(&self) -> Option<String> {
        // `certify` selects every message that the codec declares.
        let rows = self.rows().filter(|row| row.peer.role == Role::Codec && !row.peer.certified);
        let selected = success::messages(rows.flat_map(|row| row.outcomes()));
        let all = definitions::bundled().messages().count();
        (1..all).contains(&selected).then(|| {
            format!("This run has the codec cases of {selected} of {all} messages. --case 'codec/**' selects them all.")
        })
    }

    /// All rows of all roles.
    pub fn rows(&self) -> impl Iterator<Item = &PeerSummary<'a>> {
        self.roles.iter().flat_map(|role| &role.rows)
    }

    /// The peer of an outcome.
    pub fn peer_of(&self, outcome: &Outcome) -> Cow<'a, Peer> {
        let row = self.rows().find(|row| row.peer.role == outcome.role && row.peer.peer == outcome.peer);
        row.map_or_else(|| Cow::Owned(Peer::that_ran(outcome.peer.clone(), outcome.role)), |row| row.peer.clone())
    }

    /// The verdicts of the whole run.
    pub fn counts(&self) -> Counts {
        Counts::of(self.rows().flat_map(|row| row.outcomes()))
    }

    /// How many peers ran, and how many did not.
    pub fn ran_and_not_run(&self) -> (usize, usize) {
        let ran = self.rows().filter(|row| row.ran()).count();
        (ran, self.rows().count() - ran)
    }
}

impl RoleSummary<'_> {
    /// The columns grouped by API: `[("DescribeConfigs", [0, 1, 2, 3, 4])]`.
    pub fn apis(&self) -> BTreeMap<&str, Vec<i16>> {
        let mut apis: BTreeMap<&str, Vec<i16>> = BTreeMap::new();
        for &(api, version) in &self.columns {
            apis.entry(api).or_default().push(version);
        }
        apis
    }
}
