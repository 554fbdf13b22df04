//! What a program has written outside of Kafka.

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, ensure};

use super::form::Ids;
use super::instance::in_words;
use super::ledger::Output;
use base::files;
use base::peer::process::Guarded;

const TIMEOUT: Duration = Duration::from_secs(30);
/// The least time between two runs of the command.
const PAUSE: Duration = Duration::from_millis(300);
/// The most bytes of a list, or of a file that is searched.
const LARGEST: u64 = 64 << 20;
/// The most entries of folders that a search looks at.
const MOST_ENTRIES: usize = 10_000;

/// The user's command of `--outputs`.
pub(super) struct Listing {
    line: String,
    /// Gets what it prints.
    file: PathBuf,
    next: Instant,
}

impl Listing {
    pub fn new(line: String, file: PathBuf) -> Listing {
        Listing { line, file, next: Instant::now() }
    }

    pub fn is_due(&self) -> bool {
        Instant::now() >= self.next
    }

    /// Runs it, and returns an output for each id in each line.
    pub fn list(&mut self, ids: &Ids) -> anyhow::Result<Vec<Output>> {
        let started = Instant::now();
        fs::write(&self.file, "")?;
        let log = OpenOptions::new().append(true).open(&self.file)?;
        let status = Guarded::spawn_logged(Command::new("sh").args(["-c", &self.line]), log)?.wait(TIMEOUT);
        // The program needs the machine too.
        self.next = Instant::now() + PAUSE.max(3 * started.elapsed());
        let status = status.with_context(|| format!("--outputs did not end within {} s", TIMEOUT.as_secs()))?;
        let printed = files::read(&self.file, LARGEST).context("the list of --outputs")?;
        let last = || String::from_utf8_lossy(&printed).lines().last().unwrap_or_default().to_owned();
        ensure!(status.success(), "--outputs ended with {}: {:.200}", in_words(status), last());
        let indexes = printed.split(|byte| *byte == b'\n').flat_map(|line| ids.found_in(line));
        Ok(indexes.map(|index| Output { index, partition: 0, key: None }).collect())
    }
}

/// Finds a file that has changed since a time, and holds the `missing` inputs but hardly any other. A log would have all.
pub(super) fn file_with(missing: &BTreeSet<usize>, ids: &Ids, folders: &[&Path], since: SystemTime) -> Option<PathBuf> {
    let mut open = std::collections::VecDeque::from_iter(folders.iter().map(|folder| folder.to_path_buf()));
    let mut looked_at = 0;
    while let Some(folder) = open.pop_front().filter(|_| looked_at < MOST_ENTRIES) {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            looked_at += 1;
            let Ok(found) = entry.metadata() else { continue };
            if found.is_dir() {
                open.push_back(entry.path());
            } else if found.is_file() && found.modified().is_ok_and(|changed| changed >= since) {
                let held = ids.found_in(&files::read(&entry.path(), LARGEST).unwrap_or_default());
                if held.is_superset(missing) && !held.contains(&0) {
                    return Some(entry.path());
                }
            }
        }
    }
    None
}
