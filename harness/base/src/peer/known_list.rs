//! Reads and writes the [list of checks](super::known::listed) beside a manifest.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};

use super::known::listed::{Changes, FILE, List};
use super::{Manifest, embedded};
use crate::rows::Outcome;
use crate::{files, pattern};

impl Manifest {
    pub(super) fn read_known_list(&mut self, folder: &Path, is_embedded: bool) -> anyhow::Result<()> {
        if self.listed_as.iter().all(Option::is_none) {
            return Ok(());
        }
        let path = folder.join(FILE);
        let text = match is_embedded {
            true => embedded::text(&path).to_owned(),
            false => match files::read_text(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
                read => read.with_context(|| format!("reading {}", path.display()))?,
            },
        };
        let list = List::parse(&text).map_err(|error| anyhow!("{}:{error:#}", path.display()))?;
        list.fill(&mut self.known, &self.listed_as);
        Ok(())
    }

    /// Refreshes the list from those outcomes that are of this peer. Returns `None` if there is none, or no listed entry.
    pub fn write_known_list(&self, outcomes: &[Outcome]) -> anyhow::Result<Option<(PathBuf, Changes)>> {
        let entries = self.listed_as.iter().zip(&self.known).filter_map(|(id, entry)| Some((id.as_deref()?, entry)));
        let entries = Vec::from_iter(entries);
        let outcomes =
            Vec::from_iter(outcomes.iter().filter(|one| pattern::name_and_version(&one.peer).0 == self.name));
        // A cluster shares the list of its single broker, and has faults of its own.
        let is_wanted = !entries.is_empty() && !outcomes.is_empty() && self.cluster_of.is_none();
        let Some(home) = self.home.as_ref().filter(|_| is_wanted) else { return Ok(None) };
        ensure!(!home.is_embedded, "{} is built into this program: run the command in a checkout", self.name);

        let (list, changes) = List::refresh(&entries, &outcomes);
        let path = home.folder.join(FILE);
        crate::writer::edit(&path, &list.to_string()).with_context(|| format!("writing {}", path.display()))?;
        Ok(Some((path, changes)))
    }
}
