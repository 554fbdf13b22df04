//! What a run and the judge need to know about the checks of `tables/varied.rs`.

use crate::Case;

/// Stands between the name of a variation and that of its case.
pub(crate) const FROM: &str = "-from-";
const EDGE: &str = "edge-";
const OPERATORS: [&str; 4] = [EDGE, "next-", "crowd-", "again-"];

impl Case {
    /// The last part of the id of the case that it varies.
    pub(crate) fn varied_slug(&self) -> Option<&str> {
        let slug = &self.head.slug;
        slug.split_once(FROM).filter(|_| OPERATORS.iter().any(|name| slug.starts_with(name))).map(|(_, base)| base)
    }

    /// Whether it follows a written case up to a step, and then sends something else.
    pub fn is_varied(&self) -> bool {
        self.varied_slug().is_some()
    }

    /// The index of the first step that is not from the written case.
    pub(crate) fn first_varied_step(&self) -> Option<usize> {
        self.is_varied().then(|| self.steps.iter().rposition(|step| step.needs).map_or(0, |last| last + 1))
    }

    /// Names the steps that lead to its variation. Many checks share them.
    pub(crate) fn way_to_variation(&self) -> Option<String> {
        Some(format!("{} {} {}", self.head.api, self.varied_slug()?, self.first_varied_step()?))
    }

    /// The reason to give it no verdict if the broker deviates on that way, or in the written case.
    pub(crate) fn why_not_varied(&self) -> String {
        format!("the broker deviates also without the variation, which the case {} reports", self.base_slug())
    }

    /// Whether this step has a boundary value, which the suite must not fit to the broker's limits.
    pub(crate) fn has_edge_at(&self, index: usize) -> bool {
        self.is_varied() && self.head.slug.starts_with(EDGE) && index + 1 == self.steps.len()
    }
}
