//! What the trials of one client have shown so far. Each result is a line of a file, so that they resume after a stop.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use contract::{Deviation, Fate, Harm};
use serde::{Deserialize, Serialize};

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Entry {
    /// The deviations for which a session has a place. It has none if the client does not pass it anyway.
    Room(BTreeSet<Deviation>),
    Copes(BTreeSet<Deviation>),
    /// With the sentence of the judge.
    Suffers(Deviation, Harm, String),
    /// The session says nothing about these.
    Unclear(BTreeSet<Deviation>),
}

#[derive(Default)]
pub(super) struct Journal {
    file: Option<File>,
    /// By session: the deviations for which it has a place, and those that it has tried.
    room: BTreeMap<String, BTreeSet<Deviation>>,
    tried: BTreeMap<String, BTreeSet<Deviation>>,
    pub fates: BTreeMap<Deviation, Fate>,
}

impl Journal {
    pub fn open(path: &Path) -> anyhow::Result<Journal> {
        let mut file = File::options().create(true).append(true).open(path)?;
        let mut journal = Journal::default();
        // A kill may have cut the last line.
        let entries = std::fs::read_to_string(path)?;
        for (session, entry) in entries.lines().filter_map(|line| serde_json::from_str::<(String, _)>(line).ok()) {
            journal.apply(&session, entry);
        }
        writeln!(file)?;
        Ok(Journal { file: Some(file), ..journal })
    }

    pub fn add(&mut self, session: &str, entry: Entry) -> anyhow::Result<()> {
        if let Some(file) = &mut self.file {
            file.write_all((serde_json::to_string(&(session, &entry))? + "\n").as_bytes())?;
        }
        self.apply(session, entry);
        Ok(())
    }

    fn apply(&mut self, session: &str, entry: Entry) {
        let tried = self.tried.entry(session.to_owned()).or_default();
        match entry {
            Entry::Room(all) => _ = self.room.insert(session.to_owned(), all),
            Entry::Unclear(all) => tried.extend(all),
            Entry::Copes(all) => {
                tried.extend(all.iter().cloned());
                all.into_iter().for_each(|one| _ = self.fates.entry(one).or_insert(Fate::Copes));
            }
            Entry::Suffers(one, harm, _) => _ = self.fates.insert(one, Fate::Suffers(harm, session.to_owned())),
        }
    }

    pub fn knows(&self, session: &str) -> bool {
        self.room.contains_key(session)
    }

    /// The deviations that a session has yet to try. One harm is enough.
    pub fn left_for(&self, session: &str) -> impl Iterator<Item = &Deviation> + use<'_> {
        let tried = self.tried.get(session);
        let room = self.room.get(session).into_iter().flatten();
        room.filter(move |one| !tried.is_some_and(|tried| tried.contains(one)) && !self.suffers_from(one))
    }

    pub fn suffers_from(&self, deviation: &Deviation) -> bool {
        matches!(self.fates.get(deviation), Some(Fate::Suffers(..)))
    }
}
