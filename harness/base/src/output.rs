//! Writes to standard output and standard error. All output goes through this module, because the standard library's
//! print macros panic if a write fails, for example on a full disk.

use crate::files;
use crate::parallel::locked;
use crate::secrets::Secrets;
use crate::writer::{self, Kind};
use show::text::{visible, visible_but_colours, visible_line};
use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// Writes to standard output. Strips colors if the output is not a terminal or `NO_COLOR` is set. Ignores a broken
/// pipe, such as when `head` exits.
///
/// After [`prefer_json`], the text goes to standard error.
pub fn print(text: &str) -> io::Result<()> {
    let text = visible_but_colours(text);
    if is_json() {
        let _ = anstream::stderr().write_all(text.as_bytes());
        return Ok(());
    }
    // Write chunks that fit the buffer, because `anstream` rescans the rest of a chunk after each partial write.
    print_with(|out| text.as_bytes().chunks(4096).try_for_each(|piece| out.write_all(piece)))
}

/// Whether standard output is for JSON alone.
static JSON: AtomicBool = AtomicBool::new(false);

/// Reserves standard output for [`json`].
pub fn prefer_json() {
    JSON.store(true, Ordering::Relaxed);
}

/// Whether [`prefer_json`] was called.
pub fn is_json() -> bool {
    JSON.load(Ordering::Relaxed)
}

/// Writes a value as one line of JSON.
pub fn json(value: &serde_json::Value) -> io::Result<()> {
    let value = Secrets::of_environment().blanked_json(value.clone());
    print_as_is(|out| writeln!(out, "{}", show::text::visible_json(&value.to_string())))
}

/// Prints a result in the form that the user chose.
pub fn result(text: &str, value: impl FnOnce() -> serde_json::Value) -> io::Result<()> {
    if is_json() { json(&value()) } else { print(text) }
}

/// Like [`print`], for output that is too large for one string or is produced line by line.
pub fn print_with(write: impl FnOnce(&mut dyn io::Write) -> io::Result<()>) -> io::Result<()> {
    print_to(anstream::AutoStream::auto(io::stdout()).lock(), write)
}

/// Whether standard output shows colours.
pub fn has_colours() -> bool {
    anstream::AutoStream::choice(&io::stdout()) != anstream::ColorChoice::Never
}

/// Like [`print_with`], but faster, for output that has colours only if [`has_colours`] allows them.
pub fn print_as_is(write: impl FnOnce(&mut dyn io::Write) -> io::Result<()>) -> io::Result<()> {
    print_to(io::stdout().lock(), write)
}

fn print_to(out: impl io::Write, write: impl FnOnce(&mut dyn io::Write) -> io::Result<()>) -> io::Result<()> {
    let mut out = io::BufWriter::with_capacity(32 << 10, out);
    let written = write(&mut out).and_then(|()| out.flush());
    if written.is_err() {
        // Discard the buffer, so that dropping the writer does not retry the write.
        let _ = out.into_parts();
    }
    match written {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => {
            other.map_err(|error| io::Error::new(error.kind(), format!("cannot write to standard output: {error}")))
        }
    }
}

/// Returns the terminal width in characters, or `usize::MAX` if standard output is not a terminal.
pub fn width() -> usize {
    terminal_size::terminal_size_of(io::stdout()).map_or(usize::MAX, |(width, _)| width.0.into())
}

/// Writes a line to standard error, with secrets from the environment redacted. Ignores write errors, because the
/// results are in the report.
pub fn tell(line: impl Display) {
    let line = Secrets::of_environment().blanked_text(&line.to_string());
    let _ = writeln!(anstream::stderr().lock(), "{line}");
}

/// Trims `text` and truncates it if it is long.
pub fn cut(text: &str) -> String {
    const KEPT: usize = 300;
    let text = text.trim();
    if text.len() <= KEPT { text.to_owned() } else { format!("{}...", &text[..text.floor_char_boundary(KEPT)]) }
}

/// Whether to log connections, routing and retries.
static VERBOSE: AtomicBool = AtomicBool::new(false);

/// Enables the output of [`verbose`].
pub fn be_verbose() {
    VERBOSE.store(true, Ordering::Relaxed);
}

/// Writes a line of the log of `--verbose`. It must not contain the body of a message, or a secret.
pub fn verbose(line: std::fmt::Arguments) {
    if VERBOSE.load(Ordering::Relaxed) {
        tell(format_args!("{} {}", chrono::Utc::now().format("%T%.3f"), visible_line(&line.to_string())));
    }
}

/// Whether to print the lines exchanged with adapters.
static TRACED: AtomicBool = AtomicBool::new(false);

/// Enables the output of [`traced`].
pub fn trace() {
    TRACED.store(true, Ordering::Relaxed);
}

/// Prints a full line of the adapter protocol if [`trace`] was called. `arrow` is `->` for a line to the adapter and
/// `<-` for a line from it.
pub fn traced(arrow: &str, line: &str) {
    if TRACED.load(Ordering::Relaxed) {
        tell(format_args!("{arrow} {}", visible_line(line.trim_end())));
    }
}

/// The destination for diagnostic output from peers and builds. This output may contain local paths and secrets, so
/// reports never include it.
struct Asides {
    /// The folder of a run's report.
    report: Option<PathBuf>,
    /// The log file. It stays open after the first write, because a peer could replace the file at that path.
    file: Option<File>,
    /// Whether to print to the terminal too. False if the output may be public, as in a CI log.
    told: bool,
    /// The number of entries so far.
    count: usize,
}

static ASIDES: Mutex<Asides> = Mutex::new(Asides { report: None, file: None, told: true, count: 0 });
/// The maximum number of entries printed to the terminal. Later entries go only to the log file.
const TOLD: usize = 10;
/// The number of lines printed from the end of each entry.
const LINES: usize = 20;

/// Sends later [`aside`] output to `local/peers.log` in the report folder, and also to the terminal if `told` is set.
pub fn keep_asides(report: &Path, told: bool) {
    let report = Some(report.to_owned());
    *locked(&ASIDES) = Asides { report, file: None, told, count: 0 };
}

/// Logs diagnostic output from a peer or a build. The output stays on this machine and is not part of the report.
pub fn aside(whose: &str, text: &str) {
    keep_aside(whose, text, true);
}

/// Like [`aside`], but never for the terminal.
pub fn aside_in_file(whose: &str, text: &str) {
    keep_aside(whose, text, false);
}

fn keep_aside(whose: &str, text: &str, may_tell: bool) {
    let [whose, text] = [whose, text.trim_end()].map(|text| Secrets::of_environment().blanked_text(text));
    if text.is_empty() {
        return;
    }
    let mut asides = locked(&ASIDES);
    asides.count += usize::from(may_tell);
    let Asides { report, file, .. } = &mut *asides;
    if let (Some(report), None) = (report, &file) {
        // Carry on if the log cannot be written, because the results are in the report.
        *file =
            files::local_folder(report).and_then(|local| writer::write(&local.join("peers.log"), Kind::Log, "")).ok();
    }
    if let Some(file) = file {
        let _ = writeln!(file, "== {whose}\n{text}\n");
    }
    let lines: Vec<&str> = text.lines().collect();
    let last = lines[lines.len().saturating_sub(LINES)..].join("\n");
    match &asides.report {
        _ if !may_tell => {}
        _ if asides.told && asides.count <= TOLD => tell(visible(&format!("{whose}; it wrote:\n{last}"))),
        Some(report) if asides.count == if asides.told { TOLD + 1 } else { 1 } => {
            let log = report.join("local/peers.log");
            tell(format_args!("diagnostic output from peers is in {}", log.display()));
        }
        _ => {}
    }
}
