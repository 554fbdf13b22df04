//! Where a case comes from. Its name says nothing about that, because users choose their own.

use serde::{Deserialize, Serialize};

use super::{CheckId, Outcome};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Origin {
    /// It is written in `vectors/`, or derived from the definitions for a codec or a single call.
    #[default]
    Bundled,
    /// A user or a search wrote it. No list in `vectors/` is about it, whatever its name is.
    Own,
    /// It is a cell of this table.
    Table(Box<str>),
    /// It is the case `base` of the same API, in other settings.
    InSettings { base: Box<str> },
    /// It follows the case `base` of the same API, and sends something else from the index `first_step` on.
    Variation { base: Box<str>, operator: Operator, first_step: usize },
    /// It is a client's session. The trouble is empty if nothing disturbs the work.
    Session { work: Box<str>, trouble: Box<str> },
}

/// A way to vary a case. docs/maintainers/generated-cases.md describes each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Operator {
    Edge,
    /// Only retired checks have it.
    Next,
    /// Only retired checks have it.
    Crowd,
    Again,
}

impl Origin {
    pub fn is_bundled(&self) -> bool {
        *self == Origin::Bundled
    }

    /// The name under which the lists in `vectors/` know the case `name`. One in other settings goes by the plain one.
    pub fn listed_name<'n>(&'n self, name: &'n str) -> Option<&'n str> {
        match self {
            Origin::Own => None,
            Origin::InSettings { base } => Some(base),
            _ => Some(name),
        }
    }

    /// The check that stands for `id` in the lists of `vectors/`.
    pub fn listed<'n>(&'n self, id: &'n str) -> Option<CheckId<'n>> {
        let id = CheckId::parse(id)?;
        Some(CheckId { name: self.listed_name(id.name)?, ..id })
    }
}

impl Outcome {
    /// The check that stands for it in the lists of `vectors/`.
    pub fn listed(&self) -> Option<CheckId<'_>> {
        self.origin.listed(&self.case)
    }

    /// Whether it is a check of the bundled case with this name.
    pub fn is_of_case(&self, name: &str) -> bool {
        self.listed().is_some_and(|id| id.name == name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_origin_decides_under_which_name_a_case_is_listed() {
        let id = "broker/fetch/v11/setting-3-at-the-end";
        let name = |origin: Origin| origin.listed(id).map(|id| id.name.to_owned());
        assert_eq!(name(Origin::InSettings { base: "at-the-end".into() }).unwrap(), "at-the-end");
        assert_eq!(name(Origin::Bundled).unwrap(), "setting-3-at-the-end");
        assert_eq!(name(Origin::Own), None);
    }
}
