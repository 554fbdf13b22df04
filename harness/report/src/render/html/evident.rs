//! Chooses the outcomes whose evidence the page has, and finds the evidence that stands for each other one.

use std::collections::{BTreeMap, BTreeSet};

use super::places::{cell_id, evidence_id};
use crate::render::evidence::cost;
use crate::summary::{PeerSummary, Summary};
use crate::words::{self, deviates};
use base::peer::is_withheld;
use base::rows::{Class, Outcome};

/// Roughly how much evidence the page holds beside that of the findings, in characters of HTML.
const BUDGET: usize = 2_500_000;
/// The same for the one example of each finding.
const BUDGET_OF_EXAMPLES: usize = 4 * BUDGET;

/// The addresses of outcomes are only compared.
pub(super) struct Evident<'a> {
    shown: BTreeSet<*const Outcome>,
    /// The example of the finding that each deviation belongs to.
    examples: BTreeMap<*const Outcome, &'a Outcome>,
}

impl<'a> Evident<'a> {
    pub fn of(summary: &Summary<'a>) -> Evident<'a> {
        let (mut examples, mut of_findings) = (BTreeMap::new(), Vec::new());
        for row in summary.rows() {
            let mut of_peer = Vec::new();
            for finding in row.findings.iter().filter(|finding| !finding.is_missing()) {
                let example = finding.one();
                examples.extend(finding.outcomes.iter().map(|&outcome| (std::ptr::from_ref(outcome), example)));
                of_peer.push(example);
            }
            of_findings.push(of_peer);
        }
        let others = in_turns(summary.rows().map(most_varied_first).collect(), BUDGET);
        Evident { shown: in_turns(of_findings, BUDGET_OF_EXAMPLES).chain(others).collect(), examples }
    }

    pub fn has(&self, outcome: &Outcome) -> bool {
        self.shown.contains(&std::ptr::from_ref(outcome))
    }

    /// The id of an outcome's evidence, or of that of its finding, or else of its cell.
    pub fn link(&self, row: &PeerSummary, outcome: &Outcome) -> String {
        let example = self.examples.get(&std::ptr::from_ref(outcome)).copied();
        let shown = [Some(outcome), example].into_iter().flatten().find(|one| self.has(one));
        shown.map_or_else(|| cell_id(row, outcome), |one| evidence_id(row, one))
    }
}

/// Takes one outcome of each peer in turn, until the budget is used up.
fn in_turns(by_peer: Vec<Vec<&Outcome>>, mut budget: usize) -> impl Iterator<Item = *const Outcome> {
    let mut queue = Vec::from_iter(by_peer.into_iter().flat_map(|outcomes| outcomes.into_iter().enumerate()));
    queue.sort_by_key(|&(turn, _)| turn);
    queue.into_iter().filter(|(_, outcome)| !is_withheld(outcome)).map_while(move |(_, outcome)| {
        budget = budget.checked_sub(cost(outcome))?;
        Some(std::ptr::from_ref(outcome))
    })
}

/// A peer's deviations. Every case name and class has one before any has a second.
fn most_varied_first<'a>(row: &PeerSummary<'a>) -> Vec<&'a Outcome> {
    let (mut seen, mut turns) = (BTreeMap::<_, usize>::new(), Vec::new());
    for outcome in row.outcomes().filter(|outcome| deviates(outcome.verdict)) {
        let nth = seen.entry((slug(outcome), outcome.class)).or_default();
        turns.push((*nth, gravity(&[outcome]), outcome));
        *nth += 1;
    }
    turns.sort_by_key(|&(nth, gravity, _)| (nth, gravity));
    turns.into_iter().map(|(.., outcome)| outcome).collect()
}

/// Worst first: verdict, then severity.
pub(super) fn gravity(outcomes: &[&Outcome]) -> (usize, u8) {
    let each = outcomes.iter().map(|outcome| (words::rank(outcome.verdict), outcome.class.map_or(5, Class::severity)));
    each.min().expect("a case is here because of an outcome")
}

/// The last part of the case id.
pub(super) fn slug(outcome: &Outcome) -> &str {
    outcome.case.rsplit('/').next().unwrap_or(&outcome.case)
}
