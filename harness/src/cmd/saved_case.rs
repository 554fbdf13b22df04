//! Saves a case that a search has found.

use std::path::Path;

use anyhow::Context as _;

use base::writer::{self, Kind};

/// The name of the file follows from the case. So a file that exists is that of an earlier run, which its owner may have edited.
pub(super) fn save(path: &Path, text: &str) -> anyhow::Result<()> {
    if path.exists() {
        return Ok(());
    }
    let written =
        path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| writer::write(path, Kind::New, text));
    written.map(drop).with_context(|| format!("cannot write {}: choose another folder with --out", path.display()))
}
