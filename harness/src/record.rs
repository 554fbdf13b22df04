//! The output of a run in progress: its result rows and, with `--record`, everything its peers did. A recorded run can
//! be judged again without the peers.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs::File;
use std::io::{self, BufRead as _, BufWriter, Read as _, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use cases::count_values;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use base::parallel::locked;
use base::rows::attempts::races::Races;
use base::rows::{Done, EVIDENCE_KEPT, Outcome, Peer, Role, Row, Run, SENTENCE_KEPT};
use base::secrets::Secrets;
use base::writer::{self, Draft, Kind};
use base::{files, private};
use brokers::traffic::Record;
use brokers::transcript::{Facts, Transcript};
use report::explain;
use report::words::id_text;
use show::text::visible_json;

/// The approximate memory budget for one peer's evidence. Beyond it, only the start of each piece is kept. No real peer
/// has reached it, but it bounds the total over thousands of cases.
const EVIDENCE_OF_PEER: usize = 128 << 20;

/// A line of a record. There is one record file per peer and role.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum Line {
    /// The first line: the run's metadata.
    Run {
        /// As in the results.
        #[serde(flatten)]
        run: Run,
        /// Whether the run included all cases.
        whole: bool,
        /// The peer's role.
        role: Role,
        /// Its name.
        peer: String,
    },
    /// The facts about a broker that apply to the following cases. A restart may add another such line.
    Met {
        /// The facts that the judge needs.
        facts: Json,
    },
    /// The record of one check. A retried case has several consecutive lines.
    Case(Done),
    /// The last line, unless the run was killed.
    Peer {
        /// As in the results.
        #[serde(flatten)]
        peer: Peer,
        /// Whether the run was interrupted.
        partial: bool,
    },
}

impl Line {
    /// Serializes the line with its newline and with invisible characters escaped.
    fn to_text(&self) -> String {
        visible_json(&serde_json::to_string(self).expect("lines are plain data")) + "\n"
    }
}

/// The maximum number of JSON values in a line. Real records have far fewer, because they store messages as hex.
const VALUES_LIMIT: usize = 1 << 20;

/// Reads the lines of a record. The file may be untrusted, so an oversized line is an error.
pub fn lines(path: &Path) -> io::Result<impl Iterator<Item = io::Result<String>>> {
    lines_within(path, files::MESSAGE_LIMIT)
}

fn lines_within(path: &Path, limit: u64) -> io::Result<impl Iterator<Item = io::Result<String>>> {
    let mut file = io::BufReader::new(File::open(path)?);
    let too_large = format!(
        "{}: a line has {} MiB or more, or more than {VALUES_LIMIT} JSON values: not a file from --record",
        path.display(),
        limit >> 20
    );
    Ok(std::iter::from_fn(move || {
        let mut line = String::new();
        match file.by_ref().take(limit).read_line(&mut line) {
            Ok(0) => None,
            Ok(read) if read as u64 == limit || count_values(&line) > VALUES_LIMIT => {
                Some(Err(io::Error::new(io::ErrorKind::InvalidData, too_large.clone())))
            }
            read => Some(read.map(|_| line)),
        }
    }))
}

/// The folder of `--record`.
struct Kept {
    folder: PathBuf,
    run: Run,
    whole: bool,
    files: BTreeMap<PathBuf, File>,
    /// The facts last written for each broker.
    met: BTreeMap<String, Json>,
}

impl Kept {
    /// The file of a peer: `broker-apache-kafka@4.4.0.jsonl`.
    fn path(&self, role: Role, peer: &str) -> PathBuf {
        self.folder.join(format!("{}-{}.jsonl", role.name(), id_text(peer)))
    }

    fn write(&mut self, role: Role, peer: &str, line: &Line) -> io::Result<()> {
        let path = self.path(role, peer);
        // The record of a broker has its stand-ins already. That of an adapter may name folders of this machine.
        let text = if role == Role::Broker { line.to_text() } else { private::names().in_line(line.to_text()) };
        let mut write = || match self.files.entry(path.clone()) {
            Entry::Occupied(mut file) => file.get_mut().write_all(text.as_bytes()),
            Entry::Vacant(new) => {
                let first = Line::Run { run: self.run.clone(), whole: self.whole, role, peer: peer.to_owned() };
                writer::write(&path, Kind::Rows, first.to_text() + &text).map(|file| _ = new.insert(file))
            }
        };
        write().map_err(|error| explain(&path, error))
    }

    /// Writes `facts` first if they changed, because several instances of a broker may share its cases.
    fn write_exchanged(&mut self, peer: &str, facts: &Facts, done: impl IntoIterator<Item = Done>) -> io::Result<()> {
        let facts = serde_json::to_value(facts).expect("facts are plain data");
        if self.met.get(peer) != Some(&facts) {
            self.write(Role::Broker, peer, &Line::Met { facts: facts.clone() })?;
            self.met.insert(peer.to_owned(), facts);
        }
        done.into_iter().try_for_each(|done| self.write(Role::Broker, peer, &Line::Case(done)))
    }

    /// Removes the transcripts that contain any of `secrets` from a broker's record.
    fn withhold(&mut self, broker: &str, secrets: &Secrets) -> io::Result<()> {
        let path = self.path(Role::Broker, broker);
        if !self.files.contains_key(&path) {
            return Ok(());
        }
        let secrets = &secrets.and_as(private::bytes);
        let without = |text: &str| match serde_json::from_str(text) {
            Ok(Line::Case(done)) if Record::deserialize(&done.record).is_ok_and(|said| said.shows(secrets)) => {
                let record = serde_json::to_value(Transcript::withheld()).expect("it is plain data");
                Line::Case(Done { record, ..done }).to_text()
            }
            _ => format!("{text}\n"),
        };
        let rewrite = || {
            let mut lines = io::BufReader::new(File::open(&path)?).lines();
            Draft::new(&path, Kind::Rows, |file| lines.try_for_each(|line| file.write_all(without(&line?).as_bytes())))?
                .publish()
        };
        let file = rewrite().map_err(|error| explain(&path, error))?;
        self.files.insert(path, file);
        Ok(())
    }
}

/// Collects the rows of a run and writes them as they arrive.
pub struct Recorder {
    rows: Mutex<Gathered>,
}

#[derive(Default)]
pub(crate) struct Gathered {
    /// Creates the file with its first row. It is called on the first append.
    open: Option<Box<dyn FnOnce() -> io::Result<File> + Send>>,
    file: Option<File>,
    /// The file offset after the `run` row. `None` if the file cannot be rewritten, such as a pipe.
    begin: Option<u64>,
    pub peers: Vec<Peer>,
    pub outcomes: Vec<Outcome>,
    /// The estimated memory use of each peer's evidence.
    taken: BTreeMap<(Role, String), usize>,
    pub trouble: Option<io::Error>,
    kept: Option<Kept>,
    makes_baseline: bool,
}

impl Gathered {
    /// Changes the records, if they are kept and no write has failed.
    fn keep(&mut self, change: impl FnOnce(&mut Kept) -> io::Result<()>) {
        if let (Some(kept), None) = (&mut self.kept, &self.trouble) {
            self.trouble = change(kept).err();
        }
    }
}

impl Recorder {
    /// Collects rows without writing them.
    pub fn in_memory() -> Recorder {
        Recorder::with(None)
    }

    /// Appends rows to the file that `open` creates. `open` is called when the first row arrives, so a run that never
    /// starts leaves no results.
    pub fn appending(open: impl FnOnce() -> io::Result<File> + Send + 'static) -> Recorder {
        Recorder::with(Some(Box::new(open)))
    }

    fn with(open: Option<Box<dyn FnOnce() -> io::Result<File> + Send>>) -> Recorder {
        Recorder { rows: Mutex::new(Gathered { open, ..Gathered::default() }) }
    }

    /// Also writes a record of each peer into `folder`.
    pub fn keeping(self, folder: PathBuf, run: Run, whole: bool) -> Recorder {
        // Each peer's last line says whether it was interrupted.
        let run = Run { partial: false, ..run.shared() };
        self.rows().kept = Some(Kept { folder, run, whole, files: BTreeMap::new(), met: BTreeMap::new() });
        self
    }

    /// Notes that a later run may have these rows as its baseline, and that this one has none.
    pub(crate) fn make_baseline(&self) {
        self.rows().makes_baseline = true;
    }

    pub(crate) fn makes_baseline(&self) -> bool {
        self.rows().makes_baseline
    }

    /// Whether records are written.
    pub fn keeps(&self) -> bool {
        self.rows().kept.is_some()
    }

    /// Records one check.
    pub fn case(&self, role: Role, peer: &str, done: Done) {
        self.rows().keep(|kept| kept.write(role, peer, &Line::Case(done)));
    }

    /// Records all attempts of a check on consecutive lines, even if cases run in parallel.
    pub fn repeated(&self, role: Role, peer: &str, done: Vec<Done>) {
        static TOGETHER: Mutex<()> = Mutex::new(());
        let _together = locked(&TOGETHER);
        done.into_iter().for_each(|done| self.case(role, peer, done));
    }

    /// Records all attempts of a broker check, after the facts about that broker.
    pub fn exchanged(&self, peer: &str, facts: &Facts, done: impl IntoIterator<Item = Done>) {
        self.rows().keep(|kept| kept.write_exchanged(peer, facts, done));
    }

    fn append(gathered: &mut Gathered, row: impl FnOnce() -> Row) {
        // Stop writing after an error, so that the file has no gaps.
        if gathered.trouble.is_some() {
            return;
        }
        match gathered.open.take().map(|open| open()) {
            Some(Ok(mut file)) => {
                gathered.begin = file.stream_position().ok();
                gathered.file = Some(file);
            }
            Some(Err(error)) => gathered.trouble = Some(error),
            None => {}
        }
        let Some(file) = &mut gathered.file else { return };
        if let Err(error) = file.write_all(row().shared().to_line().as_bytes()) {
            gathered.trouble = Some(explain(Path::new("results.jsonl"), error));
        }
    }

    /// The rows collected so far.
    pub(crate) fn rows(&self) -> MutexGuard<'_, Gathered> {
        locked(&self.rows)
    }

    /// Adds the row of a finished peer. `partial` is true if its cases were interrupted.
    pub(crate) fn peer(&self, peer: Peer, partial: bool) {
        // The command of an adapter is among its options.
        let secrets = Secrets::of_environment();
        let options = peer.options.iter().map(|option| secrets.blanked_command(option)).collect();
        let why = peer.why.map(|why| secrets.blanked_text(&why));
        let peer = Peer { why, options, ..peer };
        let mut gathered = self.rows();
        gathered.keep(|kept| kept.write(peer.role, &peer.peer, &Line::Peer { peer: peer.clone().shared(), partial }));
        Recorder::append(&mut gathered, || Row::Peer(peer.clone()));
        gathered.peers.push(peer);
    }

    /// Adds an outcome.
    pub(crate) fn outcome(&self, outcome: Outcome) {
        let outcome = outcome.without(Secrets::of_environment());
        let mut gathered = self.rows();
        // The budget is per peer, so that truncation does not depend on the other peers in the run.
        let taken = gathered.taken.entry((outcome.role, outcome.peer.clone())).or_default();
        let most = if *taken < EVIDENCE_OF_PEER { EVIDENCE_KEPT } else { SENTENCE_KEPT };
        let (outcome, takes) = outcome.bounded(most);
        *taken += takes;
        Recorder::append(&mut gathered, || Row::Outcome(outcome.clone()));
        gathered.outcomes.push(outcome);
    }

    /// Gives the races of a broker their verdict, once all its checks are there. The file gets it with the report.
    pub(crate) fn settle(&self, broker: &str, races: &Races) {
        races.settle(self.rows().outcomes.iter_mut().filter(|one| one.role == Role::Broker && one.peer == broker));
    }

    /// Redacts newly discovered secrets from a broker's earlier outcomes and records. Rewrites the files immediately,
    /// because the run may be killed before it writes its report.
    pub(crate) fn blank(&self, broker: &str, secrets: &Secrets) {
        let gathered = &mut *self.rows();
        gathered.keep(|kept| kept.withhold(broker, secrets));
        let mut changed = false;
        for outcome in &mut gathered.outcomes {
            if outcome.role == Role::Broker && outcome.peer == broker {
                let blanked = outcome.clone().without(secrets);
                changed |= blanked != *outcome;
                *outcome = blanked;
            }
        }
        let (Some(file), Some(begin), true, None) = (&mut gathered.file, gathered.begin, changed, &gathered.trouble)
        else {
            return;
        };
        let peers = gathered.peers.iter().cloned().map(Row::Peer);
        let rows = peers.chain(gathered.outcomes.iter().cloned().map(Row::Outcome));
        let mut file = BufWriter::new(file);
        let emptied = file.get_mut().set_len(begin).and_then(|()| file.seek(SeekFrom::Start(begin)));
        let written = emptied
            .and_then(|_| rows.into_iter().try_for_each(|row| file.write_all(row.shared().to_line().as_bytes())));
        if let Err(error) = written.and_then(|()| file.flush()) {
            gathered.trouble = Some(explain(Path::new("results.jsonl"), error));
        }
    }

    /// Whether a row could not be written.
    pub(crate) fn failed(&self) -> bool {
        self.rows().trouble.is_some()
    }

    /// Returns all collected rows at the end of the run.
    pub(crate) fn into_rows(self) -> Gathered {
        self.rows.into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_without_end_is_no_line_of_a_record() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("codec-a@1.jsonl");
        let read = |text: &str| {
            std::fs::write(&path, text).unwrap();
            lines_within(&path, 4 << 20).unwrap().collect::<io::Result<Vec<String>>>()
        };
        assert_eq!(read("{}\n[]").unwrap(), ["{}\n", "[]"]);
        for text in ["x".repeat(5 << 20), "[],".repeat(VALUES_LIMIT)] {
            assert!(read(&text).unwrap_err().to_string().contains("not a file from --record"));
        }
    }
}
