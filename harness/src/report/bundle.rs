//! A report as one file that others can verify: a zip archive whose comment is a hash of all its other bytes.

mod archive;
mod rows;

pub(crate) use self::archive::Archive;
use super::certificate::{self, Issued};
use super::matrix::Matrix;
use super::{Dates, PAGES, ROWS, captures, success, terminal, words};
use anyhow::{Context as _, ensure};
use base::files;
use base::rows::{CaseInfo, PROGRAM, Results, Role, Run};
use base::writer::{self, Kind};
use codec::hex;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader, Cursor, Write as _};
use std::path::Path;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

pub(crate) const README: &str = "README.txt";
/// The most bytes that the transcripts, or the history, may have on disk.
pub(crate) const EVIDENCE_LIMIT: u64 = 1 << 30;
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

/// Packs the report in `folder` and the files of `record` into the file `to`.
pub fn write(
    to: &Path,
    folder: &Path,
    record: Option<&Path>,
    cases: &BTreeMap<String, CaseInfo>,
) -> anyhow::Result<()> {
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
    // `verify` renders the stored rows too, and must get the same bytes.
    let pages = pages(&stored, cases, &selection(&stored.run))?;
    ensure!(
        pages.len() + copied.len() <= archive::MOST_FILES,
        "the report has too many files: select fewer cases with --case"
    );
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, path) in copied {
        archive.start_file(name, SimpleFileOptions::default())?;
        std::io::copy(&mut File::open(path)?, &mut archive)?;
    }
    for (name, bytes) in pages {
        archive.start_file(name, SimpleFileOptions::default())?;
        archive.write_all(&bytes)?;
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
pub(crate) fn short_rows(archive: &Archive) -> anyhow::Result<Results> {
    rows::read(open_rows(archive)?).map_err(|error| anyhow::anyhow!("{ROWS}: {error}"))
}

/// Returns the rows with all their evidence.
pub(crate) fn whole_rows(archive: &Archive) -> anyhow::Result<Results> {
    rows::read_whole(open_rows(archive)?).context(ROWS)
}

fn open_rows(archive: &Archive) -> anyhow::Result<impl BufRead> {
    let mut lines = BufReader::new(archive.extract(ROWS, ROWS_LIMIT)?);
    match lines.fill_buf()?.split(|byte| *byte == b'\n').next().and_then(base::format::newer_json) {
        Some(why) => Err(Newer(why).into()),
        None => Ok(lines),
    }
}

/// Renders each file of a bundle that follows from its rows. Returns them by name.
pub(crate) fn pages(
    results: &Results,
    cases: &BTreeMap<String, CaseInfo>,
    selection: &str,
) -> std::io::Result<BTreeMap<String, Vec<u8>>> {
    let results = results.sorted();
    let matrix = Matrix::of(&results);
    let issued = Issued::of(&matrix);
    let dates = Dates::new();
    let rendered = super::pages(&matrix, cases, &dates, issued.as_ref(), &success::of(&matrix)).map(|page| page());
    let mut texts = Vec::from_iter(PAGES.into_iter().zip(rendered));
    texts.push((README, about(&results, cases, selection)));
    texts.extend(
        issued.iter().flat_map(|issued| [(certificate::JSON, issued.json()), (certificate::PAGE, issued.page())]),
    );
    let mut pages = BTreeMap::from_iter(texts.into_iter().map(|(name, text)| (name.to_owned(), text.into_bytes())));
    captures::render(&matrix, cases, &mut |name, bytes| {
        pages.insert(name, bytes);
        Ok(())
    })?;
    Ok(pages)
}

/// The options that select the checks of a run again, with the edition of each profile.
pub(crate) fn selection(run: &Run) -> String {
    let profiles = run.profiles.iter().map(|word| format!("--profile {}", shell_words::quote(word)));
    Vec::from_iter(
        super::selection::quoted(run, &["--case", "--only-failed", "--skip", "--aspect"]).into_iter().chain(profiles),
    )
    .join(" ")
}

fn hash(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes))
}

/// The text of the bundle's `README.txt`.
fn about(results: &Results, cases: &BTreeMap<String, CaseInfo>, selection: &str) -> String {
    let summary = terminal::summary(results, cases, None);
    let again = |peer| format!("  {}\n", words::certify(PROGRAM, peer, selection));
    let again: Vec<String> = results.peers.iter().map(again).collect();
    let is_broker = results.peers.iter().any(|peer| peer.role == Role::Broker);
    let peer = if is_broker { "HOST:PORT [--allow-writes] [OPTIONS]" } else { "COMMAND" };
    format!(
        "kafka-conform {} judged on {}:\n\n{}\nindex.html is the report, {ROWS} has every outcome. SHA-256 of the cases: {}\n\n\
         Check that the results follow from the transcripts, then judge a sample again on a peer that you choose:\n  kafka-conform verify FILE\n  kafka-conform verify FILE --run 100 -- {peer}\n\n\
         transcripts/ has everything that the peer did. Judge it again without the peer:\n  kafka-conform rejudge transcripts\n\n\
         The author of this bundle ran this command. Read it before you repeat it:\n{}\n{}\n",
        results.run.suite,
        results.run.started.as_deref().unwrap_or("an unknown day"),
        anstream::adapter::strip_str(&summary),
        results.run.cases_sha256,
        again.concat(),
        super::NON_AFFILIATION,
    )
}
