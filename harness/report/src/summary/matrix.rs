//! Arranges outcomes in one row for each peer, and one column for each API version.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Deserialize;

use super::selection;
use crate::words;
use base::rows::{Named, Outcome, Peer, Results, Role, Run, Status, Verdict};

/// An API at a version: `("DescribeConfigs", 4)`.
pub type Column<'a> = (&'a str, i16);

/// One peer in one role.
pub struct Row<'a> {
    /// The peer. It is reconstructed from an outcome if the file lacks its row.
    pub peer: Cow<'a, Peer>,
    /// The run's metadata.
    pub run: &'a Run,
    /// Its outcomes by column, in file order.
    pub cells: BTreeMap<Column<'a>, Vec<&'a Outcome>>,
}

/// The number of outcomes per verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Counts(BTreeMap<Verdict, usize>);

impl<'a> Row<'a> {
    /// Arranges the peers of `results` with these outcomes. Only the row says whose an outcome is, because a pass may be shared.
    pub fn by_role(
        results: &'a Results,
        outcomes: impl Iterator<Item = Named<'a>>,
    ) -> impl Iterator<Item = (Role, Vec<Row<'a>>)> {
        let mut roles: BTreeMap<Role, BTreeMap<&str, Row>> = BTreeMap::new();
        for peer in &results.peers {
            let row = Row { peer: Cow::Borrowed(peer), run: &results.run, cells: BTreeMap::new() };
            roles.entry(peer.role).or_default().insert(&peer.peer, row);
        }
        for (peer, outcome) in outcomes {
            let rows = roles.entry(outcome.role).or_default();
            let row = rows.entry(peer).or_insert_with(|| Row::without_peer(&results.run, peer, outcome.role));
            row.cells.entry((&outcome.api, outcome.version)).or_default().push(outcome);
        }
        roles.into_iter().map(|(role, rows)| (role, rows.into_values().collect()))
    }

    fn without_peer(run: &'a Run, peer: &str, role: Role) -> Row<'a> {
        Row { peer: Cow::Owned(Peer::that_ran(peer.to_owned(), role)), run, cells: BTreeMap::new() }
    }

    /// The command that repeats the case of one of its outcomes. A race also needs the other cases.
    pub fn replay(&self, outcome: &Outcome) -> String {
        match self.is_submitted() {
            true => words::replay_submitted(outcome, &self.peer),
            false if outcome.race().is_some() => {
                words::certify(&self.run.program(), &self.peer, &selection::options(self.run))
            }
            false => words::replay(&self.run.program(), outcome, &self.peer),
        }
    }

    /// The command that runs the checks of one API of a broker.
    pub(crate) fn replay_api(&self, api: &str) -> String {
        let case = format!("--case 'broker/{}/*'", cases::kebab(api));
        match self.is_submitted() {
            true => format!("{} certify broker {case} HOST:PORT", base::rows::PROGRAM),
            false => words::certify(&self.run.program(), &self.peer, &case),
        }
    }

    /// Whether the peer was judged.
    pub fn ran(&self) -> bool {
        self.peer.status == Status::Ran
    }

    /// Whether its results come from somebody's bundle.
    pub(crate) fn is_submitted(&self) -> bool {
        !self.run.submitted.is_empty() && self.run.submitted.contains(&self.peer.in_role())
    }

    /// The reason why the suite gave up on the peer during the run, if it did.
    pub fn given_up(&self) -> Option<&str> {
        self.peer.why.as_deref().filter(|_| self.ran())
    }

    /// Why it was not judged, in one sentence.
    pub fn why(&self) -> &str {
        self.peer.why.as_deref().unwrap_or("no reason was given")
    }

    /// All outcomes of this peer, by column.
    pub fn outcomes(&self) -> impl Iterator<Item = &'a Outcome> {
        self.cells.values().flatten().copied()
    }
}

impl Counts {
    /// Counts verdicts.
    pub fn of<'o>(outcomes: impl IntoIterator<Item = &'o Outcome>) -> Counts {
        let mut counts = Counts::default();
        for outcome in outcomes {
            *counts.0.entry(outcome.verdict).or_default() += 1;
        }
        counts
    }

    /// Adds `others` to these counts.
    pub fn add(&mut self, others: &Counts) {
        for (&verdict, count) in &others.0 {
            *self.0.entry(verdict).or_default() += count;
        }
    }

    /// How many outcomes have this verdict.
    pub fn get(&self, verdict: Verdict) -> usize {
        self.0.get(&verdict).copied().unwrap_or(0)
    }

    /// The worst verdict, or `None` without outcomes. `not-run` counts only if nothing was judged.
    pub fn worst(&self) -> Option<Verdict> {
        let told = |verdict: &Verdict| *verdict != Verdict::NotRun || self.claimed() == 0;
        self.present().map(|(verdict, _)| verdict).find(told)
    }

    /// The number of outcomes that are `pass` or `variant`.
    pub fn right(&self) -> usize {
        self.get(Verdict::Pass) + self.get(Verdict::Variant)
    }

    /// The number of outcomes that could pass: all except `unsupported`, `not-run` and `adapter-gap`.
    pub fn claimed(&self) -> usize {
        self.0.values().sum::<usize>()
            - self.get(Verdict::Unsupported)
            - self.get(Verdict::NotRun)
            - self.get(Verdict::AdapterGap)
    }

    /// The verdicts that occur and their counts, worst first.
    pub fn present(&self) -> impl Iterator<Item = (Verdict, usize)> {
        words::WORST_FIRST.iter().map(|&verdict| (verdict, self.get(verdict))).filter(|&(_, count)| count > 0)
    }

    /// `5 fail, 29 pass`.
    pub fn sentence(&self) -> String {
        let parts: Vec<_> =
            self.present().map(|(verdict, count)| format!("{count} {}", words::word(verdict))).collect();
        if parts.is_empty() { "nothing judged".into() } else { parts.join(", ") }
    }
}
