//! What a run and the judge need to know about the variations of `generate/varied.rs`.

use super::Case;
use base::rows::{Operator, Origin};

impl Case {
    /// Whether it follows a written case up to a step, and then sends something else.
    pub fn is_varied(&self) -> bool {
        self.first_varied_step().is_some()
    }

    /// The index of the first step that is not from the written case.
    pub(crate) fn first_varied_step(&self) -> Option<usize> {
        if let Origin::Variation { first_step, .. } = self.head.origin { Some(first_step) } else { None }
    }

    /// Names the steps that lead to its variation. Many checks share them.
    pub(crate) fn way_to_variation(&self) -> Option<String> {
        Some(format!("{} {} {}", self.head.api, self.base_name()?, self.first_varied_step()?))
    }

    /// The reason to give it no verdict if the broker deviates on that way, or in the written case.
    pub(crate) fn why_not_varied(&self) -> String {
        let base = self.base_name().unwrap_or_default();
        format!("the broker deviates also without the variation, which the case {base} reports")
    }

    /// Whether this step has a boundary value, which the suite must not fit to the broker's limits.
    pub(crate) fn has_edge_at(&self, index: usize) -> bool {
        matches!(self.head.origin, Origin::Variation { operator: Operator::Edge, .. }) && index + 1 == self.steps.len()
    }
}
