//! The generated cases that a command needs. Nothing else is built.

use base::case::ledger;
use base::pattern::Patterns;
use base::rows::Origin;

/// How many of the cases in other settings, and of the variations, to derive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// Those of a default run.
    Sample,
    All,
}

pub struct Wanted<'w> {
    pub extent: Extent,
    pub patterns: &'w Patterns,
}

impl Wanted<'_> {
    pub(super) fn has(&self, id: &str) -> bool {
        self.patterns.matches(id)
    }

    /// Whether it may have a check of this API.
    pub(super) fn may_have(&self, api: &str) -> bool {
        self.patterns.may_match(&format!("broker/{}/", cases::kebab(api)))
    }

    /// The tables behind the wanted checks, according to the ledger. `None` stands for all, also those that it lacks.
    pub(super) fn tables(&self) -> Option<Vec<Box<str>>> {
        if self.patterns.takes_all("broker/") {
            return None;
        }
        let table_of = |key: &str| {
            let entry = ledger::entry(key).filter(|entry| entry.ids(key).any(|id| self.has(&id)))?;
            let origin = match entry.origin {
                Origin::InSettings { base } => ledger::origin(&format!("{}/{base}", key.rsplit_once('/')?.0))?,
                origin => origin,
            };
            if let Origin::Table(name) = origin { Some(name) } else { None }
        };
        let folders = super::tables::apis().filter(|api| self.may_have(api));
        let folders = Vec::from_iter(folders.map(|api| format!("broker/{}/", cases::kebab(api))));
        Some(folders.iter().flat_map(|folder| ledger::keys(folder)).filter_map(table_of).collect())
    }
}
