//! The folder of a report: which files are the suite's, and what happens to those of an earlier run.
//!
//! A command first moves the earlier report to `local/earlier`, so that nothing of it can pass for new. It deletes that
//! only once its own report is written.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use anyhow::Context as _;

use crate::explain;
use base::files::{self, LOCAL};
use base::parallel::locked;
use base::writer::{self, Draft, Kind};
use base::{output, pattern};

/// The files that a report may have, and what each is.
const FILES: [(&str, Kind); 15] = [
    ("results.jsonl", Kind::Rows),
    ("index.html", Kind::Page),
    ("matrix.json", Kind::Summary),
    ("matrix.md", Kind::Markdown),
    ("junit.xml", Kind::Junit),
    ("badge.json", Kind::Badge),
    ("certificate.json", Kind::Certificate),
    ("certificate.html", Kind::Page),
    ("history.jsonl", Kind::History),
    ("interop.jsonl", Kind::InteropRows),
    ("local/peers.log", Kind::Log),
    ("load/*/history.jsonl", Kind::History),
    ("evidence/*_{broker,client}_*.txt", Kind::Transcript),
    ("evidence/*_{broker,client}_*.pcap", Kind::Capture),
    ("*--*--*.pcap", Kind::Capture),
];

/// The folders of a report whose files are the suite's.
const FOLDERS: [&str; 3] = [LOCAL, "load", "evidence"];
/// The start of the name of each folder in `local` that has an earlier report.
const EARLIER: &str = "earlier";

/// The report that this process has moved, until its successor exists: from where, and to where.
static MOVED: Mutex<Option<(PathBuf, PathBuf)>> = Mutex::new(None);

/// What the file of a report with this name is.
pub(super) fn kind_of(name: &str) -> Option<Kind> {
    // A `*` stands for a part of one name.
    let is_like = |glob: &str| glob.matches('/').count() == name.matches('/').count() && pattern::matches(glob, name);
    FILES.iter().find(|(glob, _)| is_like(glob)).map(|(_, kind)| *kind)
}

/// Prepares one file of the report in `out`.
pub(super) fn draft(
    out: &Path,
    name: &str,
    fill: impl FnOnce(&mut dyn io::Write) -> io::Result<()>,
) -> io::Result<Draft> {
    let path = out.join(name);
    Draft::new(&path, kind_of(name).unwrap_or(Kind::New), fill).map_err(|error| explain(&path, error))
}

/// Writes one file of the report in `out`, or the start of one that grows.
pub fn write(out: &Path, name: &str, bytes: impl AsRef<[u8]>) -> io::Result<File> {
    files::check_report(out).map_err(|error| explain(out, error))?;
    let draft = draft(out, name, |file| file.write_all(bytes.as_ref()))?;
    draft.publish().map_err(|error| explain(&out.join(name), error))
}

/// The names of the suite's files in `out`. No link is followed.
pub(super) fn own_files(out: &Path) -> Vec<String> {
    let (mut found, mut open) = (Vec::new(), vec![String::new()]);
    while let Some(folder) = open.pop() {
        for entry in fs::read_dir(out.join(&folder)).into_iter().flatten().flatten() {
            let (name, Ok(kind)) = (format!("{folder}{}", entry.file_name().display()), entry.file_type()) else {
                continue;
            };
            if kind.is_dir() && (FOLDERS.contains(&&*name) || folder == "load/") {
                open.push(name + "/");
            } else if kind.is_file() && kind_of(&name).is_some_and(|own| own.wrote(&entry.path()).unwrap_or(false)) {
                found.push(name);
            }
        }
    }
    found
}

/// Makes `out` the folder of this command's report, or fails before anything has changed. A command that reads a file
/// of that folder, among its `inputs`, makes a new report of the same run, so it moves nothing.
pub fn begin(out: &Path, inputs: &[PathBuf]) -> anyhow::Result<()> {
    fs::create_dir_all(out)
        .with_context(|| format!("{} cannot be made: choose another folder with --out", out.display()))?;
    files::remember_report(out)?;
    // Two concurrent runs would overwrite each other's report. Not every file system has locks.
    if let Ok(folder) = File::open(out) {
        let is_taken = matches!(folder.try_lock(), Err(fs::TryLockError::WouldBlock));
        let remedy = "wait for its end, or choose another folder with --out";
        anyhow::ensure!(!is_taken, "another run writes to {}: {remedy}", out.display());
        // Hold the lock until this process ends.
        std::mem::forget(folder);
    }
    // The pages are written at the end, which would be too late for an error.
    for (name, kind) in FILES.iter().filter(|(name, _)| !name.contains(['*', '/'])) {
        writer::claim(&out.join(name), *kind).map_err(|error| explain(&out.join(name), error))?;
    }
    draft(out, crate::ROWS, |_| Ok(()))?;
    if !inputs.iter().any(|input| replaces(out, input)) {
        set_aside(out).map_err(|error| explain(&out.join(LOCAL), error))?;
    }
    Ok(())
}

/// Whether a new report in `out` takes the place of `input`, which is a report or one of its files.
pub fn replaces(out: &Path, input: &Path) -> bool {
    let (Ok(out), Ok(input)) = (out.canonicalize(), input.canonicalize()) else { return false };
    let name = input.strip_prefix(out).ok().and_then(Path::to_str);
    name.is_some_and(|name| {
        name.is_empty() || kind_of(name).is_some() || name.starts_with(&format!("{LOCAL}/{EARLIER}"))
    })
}

fn set_aside(out: &Path) -> io::Result<()> {
    if own_files(out).is_empty() {
        return Ok(());
    }
    // The last run may have been killed, so the report before it may be the last whole one.
    let local = files::local_folder(out)?;
    let names = std::iter::once(EARLIER.to_owned()).chain((2..).map(|number| format!("{EARLIER}-{number}")));
    let place = names.map(|name| local.join(name)).find(|place| place.symlink_metadata().is_err());
    let place = place.expect("there is always a higher number");
    *locked(&MOVED) = Some((out.to_owned(), place.clone()));
    move_report(out, &place)
}

fn move_report(from: &Path, to: &Path) -> io::Result<()> {
    for name in own_files(from) {
        let path = to.join(&name);
        fs::create_dir_all(path.parent().unwrap_or(to))?;
        fs::rename(from.join(&name), path)?;
        remove_empty_folders(from, &name);
    }
    Ok(())
}

/// Removes a file of the suite, and the folders that had nothing else.
pub(super) fn remove(out: &Path, name: &str) -> io::Result<()> {
    fs::remove_file(out.join(name)).map_err(|error| explain(&out.join(name), error))?;
    remove_empty_folders(out, name);
    Ok(())
}

fn remove_empty_folders(out: &Path, name: &str) {
    let folders = Path::new(name).ancestors().skip(1).filter(|folder| !folder.as_os_str().is_empty());
    folders.for_each(|folder| _ = fs::remove_dir(out.join(folder)));
}

/// Deletes the earlier reports, because the new one is written.
pub fn finish(out: &Path) -> io::Result<()> {
    *locked(&MOVED) = None;
    let local = out.join(LOCAL);
    let entries = fs::read_dir(&local).into_iter().flatten().flatten().filter(|_| !local.is_symlink());
    for earlier in entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())) {
        let place = format!("{LOCAL}/{}", earlier.file_name().display());
        if pattern::matches(&format!("{LOCAL}/{EARLIER}{{,-*}}"), &place) {
            own_files(&earlier.path()).iter().try_for_each(|name| remove(out, &format!("{place}/{name}")))?;
        }
    }
    Ok(())
}

/// Ends a command that has written no report. If it was refused, nothing has happened, and the earlier report comes back.
pub fn give_up(was_refused: bool) {
    let Some((out, place)) = locked(&MOVED).take() else { return };
    if was_refused && own_files(&out).is_empty() && move_report(&place, &out).is_ok() {
        let _ = fs::remove_dir(&place).and_then(|()| fs::remove_dir(out.join(LOCAL)));
    } else {
        output::tell(format_args!("the report of the earlier run is now in {}", place.display()));
    }
}
