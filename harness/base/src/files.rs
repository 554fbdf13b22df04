//! Reads files within a limit, and finds the folders that stay on this machine.

use std::fs::{self, File};
use std::io::{self, Read, Seek as _, SeekFrom};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The size limit for a message or value. It fits the hex form of the largest frame that a Kafka broker accepts by
/// default (`socket.request.max.bytes`, 100 MiB), with room for whitespace.
pub const MESSAGE_LIMIT: u64 = show::pasted::LIMIT;
/// The size limit for a hand-written file.
pub const TEXT_LIMIT: u64 = 16 << 20;

/// Reads a file, which may be a pipe. Fails if it has more than `limit` bytes.
pub fn read(path: &Path, limit: u64) -> io::Result<Vec<u8>> {
    read_all(File::open(path)?, limit)
}

/// Like [`read`], for an open reader.
pub fn read_all(input: impl Read, limit: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(limit + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > limit {
        let what = format!("the input exceeds the limit of {} MiB", limit >> 20);
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, what));
    }
    Ok(bytes)
}

/// Reads a hand-written file as text: UTF-8, or UTF-16 with a byte order mark.
pub fn read_text(path: &Path) -> io::Result<String> {
    show::text::decoded(&read(path, TEXT_LIMIT)?)
        .map(Into::into)
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "the file is not UTF-8 text: save it as UTF-8"))
}

/// Like [`read_text`], for a file of any size. The caller has to check that the result is UTF-8.
pub fn text_stream(input: impl Read) -> impl io::BufRead {
    let decoder = encoding_rs_io::DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input);
    io::BufReader::with_capacity(64 << 10, decoder)
}

/// Reads at most the last 1 MiB of a log, since a log can grow without limit.
pub fn end_of_log(path: &Path) -> io::Result<String> {
    const KEPT: u64 = 1 << 20;
    let mut log = File::open(path)?;
    let length = log.metadata()?.len();
    log.seek(SeekFrom::Start(length.saturating_sub(KEPT)))?;
    let mut end = Vec::new();
    log.take(KEPT).read_to_end(&mut end)?;
    Ok(String::from_utf8_lossy(&end).into_owned())
}

/// The folder in which the suite keeps a user's files from one run to the next.
pub fn state_folder() -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    Some(variable("XDG_STATE_HOME").or_else(|| Some(variable("HOME")?.join(".local/state")))?.join("kafka-conform"))
}

/// The folder of a report that is not for sharing.
pub const LOCAL: &str = "local";

/// Creates the folder `local` of a report. A symlink of that name could lead to someone else's files, so it goes.
pub fn local_folder(report: &Path) -> io::Result<PathBuf> {
    check_report(report)?;
    let folder = report.join(LOCAL);
    if folder.is_symlink() {
        fs::remove_file(&folder)?;
    }
    fs::create_dir_all(&folder).map(|()| folder)
}

/// The folder of this run's report, with its device and inode.
static REPORT: OnceLock<(PathBuf, (u64, u64))> = OnceLock::new();

/// Remembers the folder of this run's report for [`check_report`].
pub fn remember_report(folder: &Path) -> io::Result<()> {
    let found = fs::metadata(folder)?;
    REPORT.get_or_init(|| (folder.to_owned(), (found.dev(), found.ino())));
    Ok(())
}

/// Fails if a peer has replaced this run's report folder with another folder or a symlink to one. The caller must not
/// write there.
pub fn check_report(folder: &Path) -> io::Result<()> {
    match (REPORT.get(), fs::metadata(folder)) {
        (Some((path, inode)), Ok(found)) if path == folder && *inode != (found.dev(), found.ino()) => {
            Err(io::Error::other("the folder was replaced during the run"))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_without_end_is_refused_at_the_limit() {
        let error = read_all(io::repeat(b'0'), 1 << 20).unwrap_err();
        assert_eq!(error.to_string(), "the input exceeds the limit of 1 MiB");
        assert_eq!(read_all(io::repeat(b'0').take(1 << 20), 1 << 20).unwrap().len(), 1 << 20);
    }

    #[test]
    fn of_a_log_the_end_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        fs::write(&path, "all\n").unwrap();
        assert_eq!(end_of_log(&path).unwrap(), "all\n");
        // A sparse file uses no disk space.
        let log = File::options().append(true).open(&path).unwrap();
        log.set_len(1 << 40).unwrap();
        io::Write::write_all(&mut &log, b"last words").unwrap();
        let end = end_of_log(&path).unwrap();
        assert!(end.len() == 1 << 20 && end.ends_with("last words"));
    }
}
