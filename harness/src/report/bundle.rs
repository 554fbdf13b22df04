//! A report as one file that others can verify: a zip archive whose comment is a hash of all its other bytes.

use super::{PAGES, captures, terminal, words};
use crate::files;
use crate::rows::{CaseInfo, PROGRAM, Results};
use anyhow::{Context as _, ensure};
use codec::hex;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::io::{Cursor, Read as _, Write as _};
use std::path::Path;
use zip::write::SimpleFileOptions;
use zip::{ZipArchive, ZipWriter};

/// The file with the rows. The pages are derived from it.
const ROWS: &str = "results.jsonl";
/// The maximum unpacked size of the rows. It is enough for a run of one peer, and it stops zip bombs.
const ROWS_LIMIT: u64 = 64 << 20;
/// The placeholder in the archive comment while the hash is computed.
const NO_HASH: [u8; 64] = [b'0'; 64];

/// Packs the report in `folder` and the files of `record` into the file `to`. `selection` holds the run's `--case` and
/// `--skip` options, quoted for a shell.
pub fn write(
    to: &Path,
    folder: &Path,
    record: Option<&Path>,
    selection: &str,
    results: &Results,
    cases: &BTreeMap<String, CaseInfo>,
) -> anyhow::Result<()> {
    let size = std::fs::metadata(folder.join(ROWS))?.len();
    let most = ROWS_LIMIT >> 20;
    ensure!(size <= ROWS_LIMIT, "{ROWS} exceeds the bundle limit of {most} MiB: select fewer cases with --case");
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file("README.txt", SimpleFileOptions::default())?;
    archive.write_all(about(results, cases, selection).as_bytes())?;
    for name in std::iter::once(ROWS).chain(PAGES) {
        archive.start_file(name, SimpleFileOptions::default())?;
        std::io::copy(&mut std::fs::File::open(folder.join(name))?, &mut archive)?;
    }
    let evidence = Some(folder.join(captures::FOLDER)).filter(|evidence| evidence.is_dir());
    for (name, from) in [("transcripts", record), (captures::FOLDER, evidence.as_deref())] {
        for entry in from.map(std::fs::read_dir).transpose()?.into_iter().flatten() {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                archive.start_file(format!("{name}/{}", entry.file_name().display()), SimpleFileOptions::default())?;
                std::io::copy(&mut std::fs::File::open(entry.path())?, &mut archive)?;
            }
        }
    }
    archive.set_raw_comment(Box::new(NO_HASH))?;
    let mut bytes = archive.finish()?.into_inner();
    // `read` never unpacks the transcripts, so only their packed size counts.
    let most = files::MESSAGE_LIMIT >> 20;
    ensure!(
        (bytes.len() as u64) < files::MESSAGE_LIMIT,
        "the bundle exceeds {most} MiB: select fewer cases with --case"
    );
    let hash = hash(&bytes);
    let comment = bytes.len() - NO_HASH.len();
    bytes[comment..].copy_from_slice(hash.as_bytes());
    files::create(to)?.write_all(&bytes)?;
    Ok(())
}

/// Verifies the hash of a bundle and returns its rows.
pub fn read(path: &Path) -> anyhow::Result<Results> {
    let mut bytes = files::read(path, files::MESSAGE_LIMIT)?;
    let comment = bytes.len().checked_sub(NO_HASH.len()).context("the file is too short for a bundle")?;
    let claimed = bytes[comment..].to_owned();
    bytes[comment..].copy_from_slice(&NO_HASH);
    ensure!(hash(&bytes).as_bytes() == claimed, "hash mismatch: the file was changed or is not a bundle");
    let mut archive = ZipArchive::new(Cursor::new(bytes))?;
    let rows = archive.by_name(ROWS)?;
    ensure!(rows.size() <= ROWS_LIMIT, "{ROWS} unpacks to more than {} MiB", ROWS_LIMIT >> 20);
    // The size that the archive declares may be false.
    let rows = rows.take(ROWS_LIMIT);
    Results::from_jsonl(std::io::BufReader::new(rows)).map_err(|error| anyhow::anyhow!("{ROWS}: {error}"))
}

fn hash(bytes: &[u8]) -> String {
    hex(&Sha256::digest(bytes))
}

/// The text of the bundle's `README.txt`.
fn about(results: &Results, cases: &BTreeMap<String, CaseInfo>, selection: &str) -> String {
    let summary = terminal::summary(results, cases, None);
    let again = |peer| format!("  {}\n", words::certify(PROGRAM, peer, selection));
    let again: Vec<String> = results.peers.iter().map(again).collect();
    format!(
        "kafka-conform {} judged on {}:\n\n{}\nindex.html is the report, {ROWS} has every outcome. SHA-256 of the cases: {}\n\n\
         Check that nothing was changed, then judge a sample again:\n  kafka-conform verify FILE\n  kafka-conform verify FILE --run 100\n\n\
         transcripts/ has everything that the peer did. Judge it again without the peer:\n  kafka-conform rejudge transcripts\n\n\
         Repeat the whole run:\n{}\n{}\n",
        results.run.suite,
        results.run.started.as_deref().unwrap_or("an unknown day"),
        anstream::adapter::strip_str(&summary),
        results.run.cases_sha256,
        again.concat(),
        super::NON_AFFILIATION,
    )
}
