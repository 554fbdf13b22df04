//! Opens the zip file of a bundle, and accounts for each of its bytes. No name in the archive becomes a path.
//!
//! Some programs read the entries of a zip file in order, and others follow its directory. Zip libraries tolerate a
//! difference between the two, so this reader accepts only the plain form that every program shows in the same way.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read, Seek as _, SeekFrom, Write};
use std::path::Path;

use anyhow::{Context as _, ensure};
use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;

use super::{NO_HASH, TRANSCRIPTS};
use crate::ROWS;
use crate::bundle::certificate;
use crate::words::id_text;
use base::files;
use brokers::stress;

/// The most bytes that all files of a bundle may have together.
const UNPACKED_LIMIT: u64 = 2 << 30;
/// More files would need the format Zip64.
const MOST_FILES: usize = u16::MAX as usize - 1;

// The records of the format, from sections 4.3.7, 4.3.12 and 4.3.16 of PKWARE's APPNOTE.TXT.
const LOCAL_HEADER: &[u8; 4] = b"PK\x03\x04";
const DIRECTORY_HEADER: &[u8; 4] = b"PK\x01\x02";
const DIRECTORY_END: &[u8; 4] = b"PK\x05\x06";
const STORED: u64 = 0;
const DEFLATED: u64 = 8;

/// The fields from "version needed" to "extra field length". Both headers of a file have them.
#[derive(Clone, Copy, PartialEq)]
struct Header([u8; 26]);

impl Header {
    fn method(&self) -> u64 {
        number(&self.0[4..6])
    }

    fn checksum(&self) -> u64 {
        number(&self.0[10..14])
    }

    fn packed_size(&self) -> u64 {
        number(&self.0[14..18])
    }

    fn size(&self) -> u64 {
        number(&self.0[18..22])
    }

    /// An extra field can give a file another name, and a flag another size.
    fn is_plain(&self) -> bool {
        const LEVEL_AND_UTF8: u64 = 0x0806;
        let (flags, extra_length) = (number(&self.0[2..4]), number(&self.0[24..]));
        flags & !LEVEL_AND_UTF8 == 0 && extra_length == 0 && [STORED, DEFLATED].contains(&self.method())
    }

    fn read_name(&self, file: &mut impl Read) -> io::Result<String> {
        let mut name = Vec::new();
        file.take(number(&self.0[22..24])).read_to_end(&mut name)?;
        Ok(String::from_utf8_lossy(&name).into_owned())
    }
}

fn number(little_endian: &[u8]) -> u64 {
    little_endian.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
}

fn read_array<const N: usize>(file: &mut impl Read) -> anyhow::Result<[u8; N]> {
    let mut bytes = [0; N];
    file.read_exact(&mut bytes).context("the archive ends too early")?;
    Ok(bytes)
}

struct Entry {
    header: Header,
    header_at: u64,
    data_at: u64,
}

/// A bundle whose hash is right, and whose directory lists exactly its files.
pub struct Archive {
    file: File,
    entries: BTreeMap<String, Entry>,
}

impl Archive {
    pub fn open(path: &Path) -> anyhow::Result<Archive> {
        let mut file = BufReader::new(File::open(path)?);
        check_hash(&mut file)?;
        file.rewind()?;
        let entries = read_entries(&mut file)?;
        check_directory(&mut file, &entries)?;
        let size: u64 = entries.values().map(|entry| entry.header.size()).sum();
        ensure!(size <= UNPACKED_LIMIT, "the archive unpacks to more than {} MiB", UNPACKED_LIMIT >> 20);
        Ok(Archive { file: file.into_inner(), entries })
    }

    /// The names of the files that are no data of a run.
    pub fn beside_data(&self) -> anyhow::Result<Vec<String>> {
        ensure!(self.names().filter(|name| is_transcript(name)).count() <= 1, "the archive has {TRANSCRIPTS} twice");
        let is_data = |name: &&str| [ROWS, stress::FILE, certificate::JSON].contains(name) || is_transcript(name);
        Ok(self.names().filter(|name| !is_data(name)).map(str::to_owned).collect())
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.entries.keys().map(String::as_str)
    }

    pub fn has(&self, name: &str) -> bool {
        self.entries.contains_key(name)
    }

    /// The name of the file with the transcripts.
    pub fn transcripts(&self) -> Option<&str> {
        self.names().find(|name| is_transcript(name))
    }

    pub fn read(&self, name: &str, limit: u64) -> anyhow::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.copy(name, limit, &mut bytes)?;
        Ok(bytes)
    }

    /// Unpacks a file that may be too large for memory.
    pub fn extract(&self, name: &str, limit: u64) -> anyhow::Result<NamedTempFile> {
        let mut file = NamedTempFile::new()?;
        self.copy(name, limit, &mut file)?;
        file.rewind()?;
        Ok(file)
    }

    fn copy(&self, name: &str, limit: u64, to: &mut impl Write) -> anyhow::Result<()> {
        let Entry { header, data_at, .. } =
            self.entries.get(name).with_context(|| format!("the archive has no {name}"))?;
        ensure!(header.size() <= limit, "{name} unpacks to more than {} MiB", limit >> 20);
        (&self.file).seek(SeekFrom::Start(*data_at))?;
        let mut packed = BufReader::new(&self.file).take(header.packed_size());
        let content: Box<dyn Read> = match header.method() {
            DEFLATED => Box::new(flate2::bufread::DeflateDecoder::new(&mut packed)),
            _ => Box::new(&mut packed),
        };
        let mut to = flate2::CrcWriter::new(to);
        // The size that the archive declares may be false.
        let size = io::copy(&mut content.take(header.size() + 1), &mut to).with_context(|| name.to_owned())?;
        let is_whole = (size, to.crc().sum().into(), packed.limit()) == (header.size(), header.checksum(), 0);
        ensure!(is_whole, "{name} does not have the size and the checksum that the archive states");
        Ok(())
    }
}

fn check_hash(file: &mut BufReader<File>) -> anyhow::Result<()> {
    let size = file.get_ref().metadata()?.len();
    ensure!(size <= files::MESSAGE_LIMIT, "the file exceeds the limit of {} MiB", files::MESSAGE_LIMIT >> 20);
    let comment = size.checked_sub(NO_HASH.len() as u64).context("the file is too short for a bundle")?;
    let (mut hashed, mut digest) = (file.by_ref().take(comment), Sha256::new());
    while let chunk @ [_, ..] = hashed.fill_buf()? {
        let length = chunk.len();
        digest.update(chunk);
        hashed.consume(length);
    }
    let (hash, claimed): (_, [u8; 64]) = (codec::hex(&digest.chain_update(NO_HASH).finalize()), read_array(file)?);
    ensure!(hash.as_bytes() == claimed, "hash mismatch: the file was changed or is not a bundle");
    Ok(())
}

/// Reads the entries in order, and stops at the start of the directory.
fn read_entries(file: &mut BufReader<File>) -> anyhow::Result<BTreeMap<String, Entry>> {
    let mut entries = BTreeMap::new();
    loop {
        let header_at = file.stream_position()?;
        if read_array(file)? != *LOCAL_HEADER {
            file.seek(SeekFrom::Start(header_at))?;
            return Ok(entries);
        }
        let header = Header(read_array(file)?);
        let name = header.read_name(file)?;
        ensure!(header.is_plain(), "another program has packed {name:.300}: ask for the file that --bundle wrote");
        ensure!(!entries.contains_key(&name), "the archive has {name:.300} twice");
        ensure!(entries.len() < MOST_FILES, "the archive has more than {MOST_FILES} files");
        entries.insert(name, Entry { header, header_at, data_at: file.stream_position()? });
        file.seek_relative(header.packed_size() as i64)?;
    }
}

/// Demands that the rest of the file is the directory of these entries, and the hash.
fn check_directory(file: &mut BufReader<File>, entries: &BTreeMap<String, Entry>) -> anyhow::Result<()> {
    const DIFFERS: &str = "the archive's directory does not match its files, so another program may show other files";
    const FILE_TYPE: u64 = 0o170_000;
    const REGULAR_FILE: u64 = 0o100_000;
    let start = file.stream_position()?;
    let mut in_order = Vec::from_iter(entries);
    in_order.sort_by_key(|(_, entry)| entry.header_at);
    for (name, entry) in in_order {
        ensure!(read_array::<6>(file)?.starts_with(DIRECTORY_HEADER), DIFFERS);
        let (header, rest): (_, [u8; 14]) = (Header(read_array(file)?), read_array(file)?);
        let (comment_and_disk, mode, offset) = (number(&rest[..4]), number(&rest[8..10]), number(&rest[10..]));
        ensure!(header == entry.header && header.read_name(file)? == *name, DIFFERS);
        ensure!(comment_and_disk == 0 && offset == entry.header_at, DIFFERS);
        ensure!([0, REGULAR_FILE].contains(&(mode & FILE_TYPE)), "{name:.300} is not a regular file");
    }
    let count = (entries.len() as u16).to_le_bytes();
    let [size, start] = [file.stream_position()? - start, start].map(|number| (number as u32).to_le_bytes());
    let comment_length = (NO_HASH.len() as u16).to_le_bytes();
    let expected = [&DIRECTORY_END[..], &[0; 4], &count, &count, &size, &start, &comment_length].concat();
    ensure!(read_array::<22>(file)?[..] == expected, DIFFERS);
    let end = file.stream_position()? + NO_HASH.len() as u64;
    ensure!(end == file.get_ref().metadata()?.len(), "the file goes on after the end of the archive");
    Ok(())
}

fn is_transcript(name: &str) -> bool {
    name.split_once('/')
        .is_some_and(|(folder, file)| folder == TRANSCRIPTS && file.ends_with(".jsonl") && id_text(file) == file)
}
