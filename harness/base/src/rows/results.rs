//! Sorts and writes a whole `results.jsonl`.

use super::{Named, Outcome, Peer, Row, Run};
use std::borrow::Cow;

/// A whole `results.jsonl`.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Results {
    /// The first line.
    pub run: Run,
    /// The judged implementations, by name and role.
    pub peers: Vec<Peer>,
    /// The outcomes, in the order of `Results::sort`.
    pub outcomes: Vec<Outcome>,
}

impl Results {
    /// Sorts the rows into file order: peers by role and name, outcomes by role, peer, case, version and op.
    pub fn sort(&mut self) {
        self.peers.sort_by(|a, b| (a.role, &a.peer).cmp(&(b.role, &b.peer)));
        // The keys are unique, and a stable sort would allocate room for half of the outcomes.
        self.outcomes.sort_unstable_by(|a, b| a.key().cmp(&b.key()));
    }

    /// Whether the rows are in file order.
    fn is_sorted(&self) -> bool {
        self.peers.is_sorted_by_key(|peer| (peer.role, &peer.peer)) && self.outcomes.is_sorted_by_key(Outcome::key)
    }

    /// Returns the results in file order.
    pub fn sorted(&self) -> Cow<'_, Results> {
        if self.is_sorted() {
            return Cow::Borrowed(self);
        }
        let mut sorted = self.clone();
        sorted.sort();
        Cow::Owned(sorted)
    }

    /// The lines of `results.jsonl`, in the present order of the rows.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.lines_with(self.named())
    }

    /// Each outcome with the name of its peer.
    pub fn named(&self) -> impl Iterator<Item = Named<'_>> {
        self.outcomes.iter().map(|outcome| (&*outcome.peer, outcome))
    }

    /// Like [`Results::lines`], with these outcomes in place of its own.
    pub fn lines_with<'a>(&self, outcomes: impl Iterator<Item = Named<'a>>) -> impl Iterator<Item = String> {
        std::iter::once(Row::Run(self.run.clone()))
            .chain(self.peers.iter().cloned().map(Row::Peer))
            .chain(outcomes.map(Row::of))
            .map(|row| row.to_line())
    }
}
