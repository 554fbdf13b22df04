//! The journal of a run on an external broker: a local file that is locked while the run is alive. Before the run changes
//! broker configs, it records there how to restore them.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use rustix::process::geteuid;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::config_codes::{BROKER, BROKER_LOGGER};
use base::format::{self, Format};

/// Operations of IncrementalAlterConfigs.
pub(super) const SET: i64 = 0;
const DELETE: i64 = 1;
const CLIENT_METRICS: i64 = 16;

/// The directory for journals.
pub(super) fn folder() -> PathBuf {
    base::files::state_folder().unwrap_or_else(|| std::env::temp_dir().join("kafka-conform"))
}

/// One config of a broker that a case may change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Change {
    /// The type and the name of its resource.
    pub kind: i64,
    pub resource: String,
    pub name: String,
    /// The value before the case, if it had one.
    pub before: Option<String>,
    /// The values that the case writes, if they are known.
    pub written: Option<Vec<String>>,
}

impl Change {
    pub fn is_of(&self, kind: i64, resource: &str, name: &str) -> bool {
        (self.kind, &*self.resource, &*self.name) == (kind, resource, name)
    }

    /// Whether a value may come from the case. `None` is a secret, which the broker does not show.
    pub fn may_have_written(&self, value: Option<&str>) -> bool {
        self.written.as_ref().zip(value).is_none_or(|(written, value)| written.iter().any(|one| one == value))
    }

    /// The IncrementalAlterConfigs resource that undoes it.
    pub fn undo(&self) -> Json {
        let operation = if self.before.is_some() { SET } else { DELETE };
        let config = json!({ "Name": self.name, "ConfigOperation": operation, "Value": self.before });
        json!({ "ResourceType": self.kind, "ResourceName": self.resource, "Configs": [config] })
    }

    /// The command of Apache Kafka's tools that undoes it.
    pub fn command(&self, address: &str) -> String {
        let kind = match self.kind {
            BROKER => "brokers",
            BROKER_LOGGER => "broker-loggers",
            CLIENT_METRICS => "client-metrics",
            _ => "groups",
        };
        let mut words = vec!["kafka-configs.sh", "--bootstrap-server", address, "--alter", "--entity-type", kind];
        words.extend(if self.resource.is_empty() {
            vec!["--entity-default"]
        } else {
            vec!["--entity-name", &self.resource]
        });
        // The tool splits at commas, except inside brackets.
        let bracketed = |value: &String| if value.contains(',') { format!("[{value}]") } else { value.clone() };
        let setting = self.before.as_ref().map(|value| format!("{}={}", self.name, bracketed(value)));
        words.extend(setting.as_ref().map_or(["--delete-config", &self.name], |setting| ["--add-config", setting]));
        base::shell::join(words)
    }
}

/// The contents of a journal.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Note {
    #[serde(default)]
    format: Format,
    /// The cluster's id and the broker's address.
    pub broker: String,
    /// The IncrementalAlterConfigs resources that undo the run's current changes. `Written` may stand beside `Configs`.
    undo: Vec<Json>,
}

impl Note {
    pub fn new(broker: &str, changes: &[Change]) -> Note {
        let resource = |change: &Change| {
            let mut resource = change.undo();
            resource["Written"] = json!(change.written);
            resource
        };
        Note { format: Format, broker: broker.to_owned(), undo: changes.iter().map(resource).collect() }
    }

    pub fn changes(&self) -> Vec<Change> {
        let change = |resource: &Json, config: &Json| {
            Some(Change {
                kind: resource["ResourceType"].as_i64()?,
                resource: resource["ResourceName"].as_str()?.to_owned(),
                name: config["Name"].as_str()?.to_owned(),
                before: config["Value"].as_str().map(str::to_owned),
                written: Vec::deserialize(&resource["Written"]).ok(),
            })
        };
        let configs = self
            .undo
            .iter()
            .flat_map(|one| one["Configs"].as_array().into_iter().flatten().map(move |config| (one, config)));
        configs.filter_map(|(resource, config)| change(resource, config)).collect()
    }
}

/// This run's journal.
#[derive(Debug)]
pub(super) struct Journal {
    pub path: PathBuf,
    file: File,
    broker: String,
    /// Whether another run on this machine is using the same cluster.
    pub shared: bool,
    /// The changes of the last case that made any.
    pub last: RefCell<Vec<Change>>,
    /// The changes of earlier cases whose undo the broker did not confirm.
    pub unconfirmed: RefCell<Vec<Change>>,
    /// Whether a change outlasted its undo. No further case may then alter the broker.
    pub is_stuck: Cell<bool>,
    /// The commands that undo a change, as far as the log has them.
    pub told: RefCell<BTreeSet<String>>,
}

impl Journal {
    pub fn begin(folder: &Path, run: &str, broker: String) -> io::Result<Journal> {
        fs::create_dir_all(folder)?;
        let mut path = folder.join(run);
        // A run that compares two brokers has a journal for each.
        if path.exists() {
            path.set_extension("second");
        }
        let file = File::create_new(&path)?;
        file.lock()?;
        let (last, unconfirmed, is_stuck, told) = Default::default();
        let mut journal = Journal { path, file, broker, shared: false, last, unconfirmed, is_stuck, told };
        journal.write(&[])?;
        // Look only after writing the journal, so that two runs that start together cannot miss each other.
        let others = runs(folder, geteuid().as_raw()).into_iter().filter(|other| other.lives && other.id != run);
        journal.shared = others.into_iter().any(|other| cluster_of(&other.note.broker) == cluster_of(&journal.broker));
        Ok(journal)
    }

    /// Records the changes of the current case, and the unconfirmed ones of earlier cases.
    pub fn write(&self, changes: &[Change]) -> io::Result<()> {
        let note = Note::new(&self.broker, &[&self.unconfirmed.borrow(), changes].concat());
        let mut file = &self.file;
        file.set_len(0)?;
        file.rewind()?;
        file.write_all(&serde_json::to_vec(&note)?)
    }
}

/// Extracts the cluster from a note's `broker`. The cluster matters because some configs are cluster-wide.
fn cluster_of(broker: &str) -> &str {
    broker.split(" at ").next().unwrap_or_default()
}

/// Another run on this machine.
pub(super) struct Run {
    pub id: String,
    pub path: PathBuf,
    pub lives: bool,
    pub note: Note,
    /// Why the note cannot be read, if a newer release wrote it. Such a file must stay.
    pub newer: Option<String>,
}

/// The maximum size of a note in bytes, enough for all configs of several brokers.
const NOTE_LIMIT: u64 = 1 << 20;

/// Lists the runs of `user`. Other users' files are ignored: without a home directory the journals are in a
/// world-writable directory, and their contents are sent to the broker.
pub(super) fn runs(folder: &Path, user: u32) -> Vec<Run> {
    let run = |entry: fs::DirEntry| {
        let path = entry.path();
        let id = path.file_stem()?.to_str()?.to_owned();
        if !entry.metadata().is_ok_and(|found| found.is_file() && found.uid() == user) {
            return None;
        }
        let file = File::open(&path).ok()?;
        // Readers take a shared lock, so that one reader does not mistake another for the live run.
        let lives = matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
        // A truncated note means that the run ended before it made the change.
        let mut text = Vec::new();
        (&file).take(NOTE_LIMIT).read_to_end(&mut text).ok()?;
        let note = serde_json::from_slice(&text).unwrap_or_default();
        Some(Run { id, path, lives, note, newer: format::newer_json(&text) })
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(run).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_two_runs_on_one_cluster_the_later_one_knows() {
        let folder = tempfile::tempdir().unwrap();
        let begin = |run: &str, broker: &str| Journal::begin(folder.path(), run, broker.to_owned()).unwrap();
        let first = begin("1", "cluster at 127.0.0.1:1");
        let (second, elsewhere) = (begin("2", "cluster at 127.0.0.1:2"), begin("3", "127.0.0.1:3"));
        assert_eq!([first.shared, second.shared, elsewhere.shared], [false, true, false]);
    }

    #[test]
    fn a_reader_of_a_journal_does_not_make_its_run_live() {
        let folder = tempfile::tempdir().unwrap();
        let reader = File::create(folder.path().join("run")).unwrap();
        reader.lock_shared().unwrap();
        assert!(!runs(folder.path(), geteuid().as_raw())[0].lives);
    }

    #[test]
    fn notes_of_other_users_are_not_heeded() {
        let (folder, user) = (tempfile::tempdir().unwrap(), geteuid().as_raw());
        fs::write(folder.path().join("run"), "{}").unwrap();
        assert_eq!((runs(folder.path(), user).len(), runs(folder.path(), user + 1).len()), (1, 0));
    }

    #[test]
    fn reads_a_journal_without_written_values() {
        let text = r#"{"broker":"c at 127.0.0.1:1","undo":[{"ResourceType":4,"ResourceName":"","Configs":[
            {"Name":"a","ConfigOperation":1,"Value":null},{"Name":"b","ConfigOperation":0,"Value":"x,y"}]}]}"#;
        let changes = serde_json::from_str::<Note>(text).unwrap().changes();
        let commands: Vec<String> = changes.iter().map(|change| change.command("h:1")).collect();
        let start = "kafka-configs.sh --bootstrap-server h:1 --alter --entity-type brokers --entity-default";
        assert_eq!(commands, [format!("{start} --delete-config a"), format!("{start} --add-config 'b=[x,y]'")]);
        assert!(changes[0].may_have_written(Some("anything")));
        assert_eq!(Note::new("c", &changes).changes(), changes);
    }
}
