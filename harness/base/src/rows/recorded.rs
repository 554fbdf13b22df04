//! The outcome that a recording keeps with each attempt. It stands if a later release no longer has the case.

use super::{Done, Outcome, SENTENCE_KEPT};
use crate::secrets::Secrets;

/// Its key in the record of an attempt.
const KEY: &str = "outcome";

impl Done {
    /// Leaves out the evidence, which the record has already.
    pub fn set_outcome(&mut self, outcome: &Outcome) {
        let want = outcome.broken_invariant().map(Into::into);
        let bare =
            Outcome { sent: None, given: None, want, got: None, frames: Vec::new(), first: None, ..outcome.clone() };
        let (bare, _) = bare.without(Secrets::of_environment()).shared().bounded(SENTENCE_KEPT);
        if let Some(record) = self.record.as_object_mut() {
            record.insert(KEY.to_owned(), serde_json::json!(bare));
        }
    }

    /// Removes it from the record, if that has one.
    pub fn take_outcome(&mut self) -> Option<Outcome> {
        let stored: Outcome = serde_json::from_value(self.record.as_object_mut()?.remove(KEY)?).ok()?;
        ((&stored.case, stored.op) == (&self.case, self.op)).then_some(stored)
    }
}
