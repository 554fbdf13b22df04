//! The data of a run as one file that others can verify: a zip archive whose comment is a hash of all its other bytes.

mod archive;
pub mod certificate;
mod rows;

pub use self::archive::Archive;
use crate::ROWS;
use crate::summary::Summary;
use anyhow::{Context as _, bail, ensure};
use base::files;
use base::rows::{Results, Run};
use base::stored::{self, editions};
use base::writer::{self, Kind};
use certificate::Issued;
use codec::hex;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{BufRead, BufReader, Cursor, Read as _, Write as _};
use std::path::Path;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

/// The most bytes that the transcripts, or the history, may have on disk.
pub const EVIDENCE_LIMIT: u64 = 1 << 30;
/// The folder with the record of the run.
const TRANSCRIPTS: &str = "transcripts";
/// The maximum unpacked size of the rows. It is enough for a run of one peer, and it stops zip bombs.
const ROWS_LIMIT: u64 = 64 << 20;
/// The placeholder in the archive comment while the hash is computed.
const NO_HASH: [u8; 64] = [b'0'; 64];

/// The error for a bundle that is intact, but comes from a newer release.
#[derive(Debug)]
pub struct Newer(String);

impl std::fmt::Display for Newer {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Newer {}

/// Packs the rows of the report in `folder`, their certificate, and the files of `record` into the file `to`.
pub fn write(to: &Path, folder: &Path, record: Option<&Path>) -> anyhow::Result<()> {
    let size = std::fs::metadata(folder.join(ROWS))?.len();
    let most = ROWS_LIMIT >> 20;
    ensure!(size <= ROWS_LIMIT, "{ROWS} exceeds the bundle limit of {most} MiB: select fewer cases with --case");
    let open = || File::open(folder.join(ROWS)).map(BufReader::new);
    let stored = rows::read(open()?).map(drop).and_then(|()| rows::read_whole(open()?)).map_err(|error| {
        anyhow::anyhow!("{ROWS} is too large for a bundle ({error}): select fewer cases with --case")
    })?;
    let mut copied = vec![(ROWS.to_owned(), folder.join(ROWS))];
    if stored.peers.iter().any(|peer| peer.timeline.is_some()) {
        copied.push((brokers::stress::FILE.to_owned(), folder.join(brokers::stress::FILE)));
    }
    for entry in record.map(std::fs::read_dir).transpose()?.into_iter().flatten() {
        let entry = entry?;
        if entry.file_type()?.is_file() {
            copied.push((format!("{TRANSCRIPTS}/{}", entry.file_name().display()), entry.path()));
        }
    }
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, path) in copied {
        archive.start_file(name, SimpleFileOptions::default())?;
        std::io::copy(&mut File::open(path)?, &mut archive)?;
    }
    // `verify` derives it from the stored rows too.
    if let Some(issued) = Issued::of(&Summary::of(&stored.sorted())) {
        archive.start_file(certificate::JSON, SimpleFileOptions::default())?;
        archive.write_all(issued.json().as_bytes())?;
    }
    archive.set_raw_comment(Box::new(NO_HASH))?;
    let mut bytes = archive.finish()?.into_inner();
    let most = files::MESSAGE_LIMIT >> 20;
    ensure!(
        (bytes.len() as u64) < files::MESSAGE_LIMIT,
        "the bundle exceeds {most} MiB: select fewer cases with --case"
    );
    let hash = hash(&bytes);
    let comment = bytes.len() - NO_HASH.len();
    bytes[comment..].copy_from_slice(hash.as_bytes());
    writer::write(to, Kind::Bundle, bytes)?;
    Ok(())
}

/// Verifies the hash of a bundle and returns its rows. Large evidence is left out, so that memory stays bounded.
pub fn read(path: &Path) -> anyhow::Result<Results> {
    short_rows(&Archive::open(path)?)
}

/// Like [`read`], for an open bundle.
pub fn short_rows(archive: &Archive) -> anyhow::Result<Results> {
    let results = rows::read(open_rows(archive)?).map_err(|error| anyhow::anyhow!("{ROWS}: {error}"))?;
    Ok(with_claims(results, archive))
}

/// Returns the rows with all their evidence.
pub fn whole_rows(archive: &Archive) -> anyhow::Result<Results> {
    Ok(with_claims(rows::read_whole(open_rows(archive)?).context(ROWS)?, archive))
}

fn with_claims(mut results: Results, archive: &Archive) -> Results {
    editions::add_claims(&mut results.run, || archive.read(certificate::JSON, certificate::LIMIT).ok());
    results
}

/// Returns the rendered files that an earlier release has put into a bundle. Fails if it has any other file beside its data.
pub fn pages(archive: &Archive) -> anyhow::Result<Vec<String>> {
    let (others, format) = (archive.beside_data()?, stored::format_of(&first_line(archive)?));
    if let Some(name) = others.iter().find(|name| !stored::bundles::is_page(format, name)) {
        bail!("the archive has the file {name:.300}, which is no part of a bundle");
    }
    Ok(others)
}

fn first_line(archive: &Archive) -> anyhow::Result<Vec<u8>> {
    let mut line = Vec::new();
    open_rows(archive)?.take(rows::HEAD as u64).read_until(b'\n', &mut line)?;
    Ok(line)
}

fn open_rows(archive: &Archive) -> anyhow::Result<impl BufRead> {
    let mut lines = BufReader::new(archive.extract(ROWS, ROWS_LIMIT)?);
    match lines.fill_buf()?.split(|byte| *byte == b'\n').next().and_then(base::format::newer_json) {
        Some(why) => Err(Newer(why).into()),
        None => Ok(lines),
    }
}

/// The options that select the checks of a run again, with the edition of each profile.
pub fn selection(run: &Run) -> String {
    let profiles = run.profiles.iter().map(|word| format!("--profile {}", shell_words::quote(word)));
    Vec::from_iter(
        crate::summary::selection::quoted(run, &["--case", "--only-failed", "--skip", "--aspect"])
            .into_iter()
            .chain(profiles),
    )
    .join(" ")
}

fn hash(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes))
}
