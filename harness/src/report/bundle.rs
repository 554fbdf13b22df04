//! A report as one file that others can verify: a zip archive whose comment is a hash of all its other bytes.

mod rows;
mod unpack;

pub(crate) use self::unpack::{Unpacked, unpack};
use super::{OF_CERTIFICATE, PAGES, captures, terminal, words};
use crate::files;
use crate::rows::{CaseInfo, PROGRAM, Results, Role};
use anyhow::{Context as _, ensure};
use codec::hex;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead as _, BufReader, Cursor, Read as _, Seek as _, Write as _};
use std::path::Path;
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

/// The file with the rows. The pages are derived from it.
const ROWS: &str = "results.jsonl";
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
    rows::read(BufReader::new(File::open(folder.join(ROWS))?)).map_err(|error| {
        anyhow::anyhow!("{ROWS} is too large for a bundle ({error}): select fewer cases with --case")
    })?;
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    archive.start_file("README.txt", SimpleFileOptions::default())?;
    archive.write_all(about(results, cases, selection).as_bytes())?;
    let of_certificate = OF_CERTIFICATE.into_iter().filter(|name| folder.join(name).is_file());
    let history = results.peers.iter().any(|peer| peer.timeline.is_some()).then_some(crate::history::FILE);
    for name in std::iter::once(ROWS).chain(PAGES).chain(of_certificate).chain(history) {
        archive.start_file(name, SimpleFileOptions::default())?;
        std::io::copy(&mut File::open(folder.join(name))?, &mut archive)?;
    }
    let evidence = Some(folder.join(captures::FOLDER)).filter(|evidence| evidence.is_dir());
    for (name, from) in [(TRANSCRIPTS, record), (captures::FOLDER, evidence.as_deref())] {
        for entry in from.map(std::fs::read_dir).transpose()?.into_iter().flatten() {
            let entry = entry?;
            if entry.file_type()?.is_file() {
                archive.start_file(format!("{name}/{}", entry.file_name().display()), SimpleFileOptions::default())?;
                std::io::copy(&mut File::open(entry.path())?, &mut archive)?;
            }
        }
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
    files::create(to)?.write_all(&bytes)?;
    Ok(())
}

/// Verifies the hash of a bundle and returns its rows. Large evidence is left out, so that memory stays bounded.
pub fn read(path: &Path) -> anyhow::Result<Results> {
    let mut file = BufReader::new(File::open(path)?);
    let size = file.get_ref().metadata()?.len();
    ensure!(size <= files::MESSAGE_LIMIT, "the file exceeds the limit of {} MiB", files::MESSAGE_LIMIT >> 20);
    let comment = size.checked_sub(NO_HASH.len() as u64).context("the file is too short for a bundle")?;
    let (mut claimed, mut digest) = (NO_HASH, Sha256::new());
    let mut hashed = file.by_ref().take(comment);
    while let chunk @ [_, ..] = hashed.fill_buf()? {
        let length = chunk.len();
        digest.update(chunk);
        hashed.consume(length);
    }
    file.read_exact(&mut claimed)?;
    let hash = hex(&digest.chain_update(NO_HASH).finalize());
    ensure!(hash.as_bytes() == claimed, "hash mismatch: the file was changed or is not a bundle");
    // Read the entries in order, because the archive's directory may list millions of them.
    file.rewind()?;
    while let Some(entry) = zip::read::read_zipfile_from_stream(&mut file)? {
        if entry.name() == ROWS {
            ensure!(entry.size() <= ROWS_LIMIT, "{ROWS} unpacks to more than {} MiB", ROWS_LIMIT >> 20);
            // The size that the archive declares may be false.
            let mut lines = BufReader::new(entry.take(ROWS_LIMIT));
            if let Some(why) = lines.fill_buf()?.split(|byte| *byte == b'\n').next().and_then(crate::format::newer_json)
            {
                return Err(Newer(why).into());
            }
            return rows::read(lines).map_err(|error| anyhow::anyhow!("{ROWS}: {error}"));
        }
    }
    anyhow::bail!("the archive has no {ROWS}")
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
