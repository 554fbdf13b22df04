//! Opens the results of an earlier run.

use super::Failure;
use crate::rows::{Repeats, Results};
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

/// Loads a run from its results.jsonl file or its report folder.
pub(super) fn load(path: &Path) -> Result<Results, Failure> {
    open(path, Results::from_jsonl)
}

/// Like [`load`], but leaves the outcomes that repeat earlier ones to `repeats`.
pub(super) fn load_counting(path: &Path, repeats: &mut Repeats) -> Result<Results, Failure> {
    open(path, |rows| Results::from_jsonl_counting(rows, repeats).map_err(|error| error.to_string()))
}

/// The results.jsonl of a run that is given as that file or as its report folder.
pub(super) fn rows_of(path: &Path) -> PathBuf {
    if path.is_dir() { path.join("results.jsonl") } else { path.to_owned() }
}

fn open(path: &Path, parse: impl FnOnce(BufReader<File>) -> Result<Results, String>) -> Result<Results, Failure> {
    let path = &rows_of(path);
    let read = File::open(path).map_err(|error| error.to_string());
    read.and_then(|file| parse(BufReader::new(file)))
        .map_err(|error| Failure::usage(format!("{}: {error}", path.display())))
}
