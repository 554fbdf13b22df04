//! The result of a profile.

use serde::{Deserialize, Serialize};

/// How a profile ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conformance {
    Conformant,
    /// The peer breaks a rule of the profile, or lacks an API or a version that it needs.
    NotConformant,
    /// The peer does not have the feature at all.
    NotOffered,
    /// The adapter or the setup lacks the feature, which says nothing about the product.
    NotTested,
    /// No rule is broken, but some checks have no verdict.
    Incomplete,
}

impl Conformance {
    pub fn words(self) -> &'static str {
        match self {
            Conformance::Conformant => "conformant",
            Conformance::NotConformant => "not conformant",
            Conformance::NotOffered => "not offered",
            Conformance::NotTested => "not tested",
            Conformance::Incomplete => "incomplete",
        }
    }

    /// Whether it fails a run that demands the profile.
    pub fn refutes(self) -> bool {
        !matches!(self, Conformance::Conformant | Conformance::Incomplete)
    }

    /// Whether the run found no trace of the feature, for whichever reason.
    pub fn is_absent(self) -> bool {
        matches!(self, Conformance::NotOffered | Conformance::NotTested)
    }
}
