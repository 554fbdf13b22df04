//! Opens the results of an earlier run: its report folder, its results.jsonl or its bundle. Also renders them again.

use super::Failure;
use super::selection::{cases_of, infos_of};
use base::files;
use base::peer::withhold_breaches;
use base::rows::{Outcome, Repeats, Results, Row};
use base::stored::{editions, ids, releases};
use report::bundle::certificate;
use report::bundle::{self, Archive};
use report::summary::success::Success;
use report::{Merged, ROWS};
use std::fs::File;
use std::io::{BufReader, Read as _};
use std::path::{Path, PathBuf};

/// Loads a run. Only `verify` and `report merge` compare the rows of a bundle with its transcripts.
pub(super) fn load(path: &Path) -> Result<Results, Failure> {
    open(path, |rows| Results::from_jsonl(rows).map_err(anyhow::Error::msg))
}

/// Like [`load`], but leaves the outcomes that repeat earlier ones to `repeats`.
pub(super) fn load_counting(path: &Path, repeats: &mut Repeats) -> Result<Results, Failure> {
    open(path, |rows| Results::from_jsonl_counting(rows, repeats))
}

/// Like [`load_counting`], for pages that may be published.
pub(super) fn load_for_pages(path: &Path, repeats: &mut Repeats) -> Result<Results, Failure> {
    let mut results = load_counting(path, repeats)?;
    if releases::publishes_breaches(&results.run) {
        withhold_breaches(&mut results)?;
    }
    Ok(results)
}

/// Like [`load_counting`], and drops the evidence and the times as it reads.
pub(super) fn load_verdicts(path: &Path, repeats: &mut Repeats) -> Result<Results, Failure> {
    let mut shorten = |row: &mut Row| {
        if let Row::Outcome(Outcome { sent, given, want, got, frames, story, elapsed_ms, .. }) = row {
            (*sent, *given, *want, *got) = (None, None, None, None);
            (*frames, *story, *elapsed_ms) = (Vec::new(), None, 0);
        }
        Ok(())
    };
    open(path, |rows| Results::from_jsonl_counting_with(rows, &mut shorten, repeats))
}

/// The results.jsonl of a run that is given as that file or as its report folder.
pub(super) fn rows_of(path: &Path) -> PathBuf {
    if path.is_dir() { path.join(ROWS) } else { path.to_owned() }
}

pub(super) fn is_bundle(path: &Path) -> bool {
    let mut start = [0; 2];
    path.is_file() && File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_ok() && start == *b"PK"
}

fn open(path: &Path, parse: impl FnOnce(BufReader<File>) -> anyhow::Result<Results>) -> Result<Results, Failure> {
    let path = &rows_of(path);
    let read = || match is_bundle(path) {
        true => bundle::whole_rows(&Archive::open(path)?),
        false => parse(BufReader::new(File::open(path)?)).map(|results| with_claims(results, path)),
    };
    let is_other_file = path.extension().is_some_and(|extension| extension != "jsonl" && extension != "zip");
    let advice = if is_other_file { "; give a report folder, its results.jsonl or a bundle" } else { "" };
    read().map_err(|error| Failure::usage(format!("{}: {error:#}{advice}", path.display())))
}

/// The certificate of a report lies beside its `rows`.
fn with_claims(mut results: Results, rows: &Path) -> Results {
    let file = || File::open(rows.with_file_name(certificate::JSON));
    editions::add_claims(&mut results.run, || file().and_then(|file| files::read_all(file, certificate::LIMIT)).ok());
    results
}

/// Writes the report of results that come from `inputs`. It marks the cases that changed since the run.
pub(super) fn render(
    out: &Path,
    inputs: &[PathBuf],
    (results, repeats): (&mut Results, &mut Repeats),
    merged: &Merged,
) -> Result<Success, Failure> {
    let cases = cases_of(results)?;
    ids::add_aspects(results.outcomes.iter_mut().chain(&mut repeats.shared), &cases.inputs());
    // The writer would otherwise sort a copy.
    results.sort();
    report::folder::begin(out, inputs)?;
    Ok(report::write_with(out, (results, repeats), &infos_of(results, &cases), merged)?)
}
