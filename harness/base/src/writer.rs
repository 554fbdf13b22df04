//! The one writer of the files that commands leave. It replaces only what the suite wrote, and only once the successor exists.
//!
//! The suite knows its own files by their first bytes, so it also knows those of earlier releases, wherever they were moved.

use std::fs::{self, File, Permissions};
use std::io::{self, BufWriter, Read as _, Seek as _, SeekFrom, Write};
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use regex_lite::Regex;
use tempfile::NamedTempFile;

/// The first bytes of a capture: microseconds, version 2.4, no time zone, and whole packets that begin with an IP header.
pub(crate) const CAPTURE_HEADER: [u32; 6] = [0xa1b2_c3d4, 0x0004_0002, 0, 0, 0xffff, 101];

/// What a file is. It may replace only a file of its own kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Results, or a recording.
    Rows,
    History,
    InteropRows,
    Page,
    Summary,
    Markdown,
    Junit,
    Badge,
    Certificate,
    Transcript,
    Capture,
    Bundle,
    Log,
    Explorer,
    Vectors,
    /// A file that replaces none.
    New,
    /// A file that the command has read, and now writes with its changes.
    Edited,
}

impl Kind {
    /// Whether the suite wrote this file.
    pub fn wrote(self, path: &Path) -> io::Result<bool> {
        let (mut file, mut start) = (File::open(path)?, Vec::new());
        (&file).take(4096).read_to_end(&mut start)?;
        let pattern = match self {
            Kind::Rows => r#"^\{"type":"run",.*"cases_sha256":"#,
            Kind::History => r#"^\{"format":\d+,"run":\{"#,
            Kind::InteropRows => r#"^\{("format":\d+,)?"client":".*"broker":""#,
            Kind::Page => {
                r#"^<!DOCTYPE html>\s*<html lang="en">\s*<head>\s*(<meta [^>]*>\s*)*<title>[^<]*(Kafka protocol conformance( report|: history)|Kafka clients by brokers|: Kafka \w+ profiles [^<]*)</title>\s*<style>"#
            }
            Kind::Summary => r#"^\{\s*("format": \d+,\s*)?"suite": "[^{]*"cases_sha256": "#,
            Kind::Markdown => r"^# Kafka protocol conformance\s[\s\S]*Suite \S+, cases `",
            Kind::Junit => r#"^<\?xml [^>]*>\s*<testsuites name="kafka-conform""#,
            Kind::Badge => r#"^\{"schemaVersion":1,"label":"Kafka (test run|protocol|(broker|client|codec) \d)"#,
            Kind::Certificate => r#"^\{\s*"format": \d+,\s*"role": "\w+",\s*"product": "#,
            Kind::Transcript => r"^(broker|client)/\S+ \((exchange|drive)\)\n",
            Kind::Log => "^== ",
            Kind::Explorer => {
                r#"<link rel="stylesheet" href="(\.\./)?explorer\.css">|^:root \{\s*--page: #fff; --ink|^// Hovering over a field|^const DECODER = ""#
            }
            Kind::Vectors => r#"^\{("format":\d+,)?"id":"codec/"#,
            Kind::Capture => return Ok(start.starts_with(CAPTURE_HEADER.map(u32::to_le_bytes).as_flattened())),
            Kind::Bundle => return Ok(start.starts_with(b"PK") && ends_with_hash(&mut file)),
            Kind::New => return Ok(false),
            Kind::Edited => return Ok(true),
        };
        Ok(Regex::new(pattern).expect("it is valid").is_match(&String::from_utf8_lossy(&start)))
    }
}

/// Whether the comment of a zip file is a SHA-256 in hex.
fn ends_with_hash(file: &mut File) -> bool {
    let mut end = [0; 66];
    let is_read = file.seek(SeekFrom::End(-66)).and_then(|_| file.read_exact(&mut end)).is_ok();
    is_read && end[..2] == [64, 0] && end[2..].iter().all(u8::is_ascii_hexdigit)
}

/// The error for a file that belongs to somebody else.
#[derive(Debug, thiserror::Error)]
#[error("{} exists, and the suite did not write it there: move it away, or choose another place", .0.display())]
pub struct Foreign(PathBuf);

/// Fails if writing to `path` would destroy something. An empty file and a pipe hold nothing.
pub fn check(path: &Path, kind: Kind) -> io::Result<()> {
    if is_of_system(path) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is a device: give the name of a file"));
    }
    match fs::symlink_metadata(path) {
        Ok(found) if found.is_dir() => Err(io::ErrorKind::IsADirectory.into()),
        Ok(found) if found.is_file() && found.len() > 0 && !kind.wrote(path)? => {
            Err(io::Error::other(Foreign(path.to_owned())))
        }
        _ => Ok(()),
    }
}

/// Like [`check`], before a command starts its work. A link is then the user's, while a peer may have made a later one.
pub fn claim(path: &Path, kind: Kind) -> io::Result<()> {
    check(path, kind)?;
    match path.is_symlink() && path.metadata().is_ok_and(|to| to.is_file() && to.len() > 0) && !kind.wrote(path)? {
        true => Err(io::Error::other(Foreign(path.to_owned()))),
        false => Ok(()),
    }
}

/// Whether this error is a refusal of [`check`].
pub fn is_refusal(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|inner| inner.is::<Foreign>())
}

/// Returns whether the path is a device or is directly in `/dev`, like the symlink `/dev/stdout`.
fn is_of_system(path: &Path) -> bool {
    let kind = fs::symlink_metadata(path).map(|found| found.file_type());
    kind.is_ok_and(|kind| kind.is_char_device() || kind.is_block_device()) || path.parent() == Some(Path::new("/dev"))
}

/// The successor of a file. Dropping it leaves that file as it was.
pub struct Draft {
    file: NamedTempFile,
    path: PathBuf,
    kind: Kind,
}

impl Draft {
    pub fn new(path: &Path, kind: Kind, fill: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<Draft> {
        check(path, kind)?;
        let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let file =
            tempfile::Builder::new().prefix(".").suffix(".partial").make_in(folder, |at| File::create_new(at))?;
        let mut buffered = BufWriter::with_capacity(64 << 10, file.as_file());
        fill(&mut buffered).and_then(|()| buffered.flush())?;
        drop(buffered);
        Ok(Draft { file, path: path.to_owned(), kind })
    }

    /// Puts the file in its place, and returns it for further writes. A link there is replaced, and never followed.
    pub fn publish(self) -> io::Result<File> {
        check(&self.path, self.kind)?;
        self.file.persist(&self.path).map_err(|failed| failed.error)
    }
}

/// Writes a whole file, or the start of one that grows.
pub fn write(path: &Path, kind: Kind, bytes: impl AsRef<[u8]>) -> io::Result<File> {
    Draft::new(path, kind, |file| file.write_all(bytes.as_ref()))?.publish()
}

/// Writes a file that the command has read and changed. It keeps its permissions, and the links that lead to it.
pub fn edit(path: &Path, text: &str) -> io::Result<()> {
    // A pipe or a terminal holds nothing that could be lost.
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        return fs::write(path, text);
    }
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let draft = Draft::new(&path, Kind::Edited, |file| file.write_all(text.as_bytes()))?;
    if let Ok(earlier) = path.metadata() {
        draft.file.as_file().set_permissions(Permissions::from_mode(earlier.permissions().mode()))?;
    }
    draft.publish().map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROWS: &str = "{\"type\":\"run\",\"cases_sha256\":\"\"}\n";

    #[test]
    fn a_file_replaces_only_an_empty_one_or_one_of_its_kind() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        let page = "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<title>How we pass kafka-conform</title>";
        for (earlier, kind, is_replaced) in [
            ("", Kind::Bundle, true),
            (ROWS, Kind::Rows, true),
            (ROWS, Kind::Bundle, false),
            (page, Kind::Page, false),
            ("PK\x03\x04 somebody's archive", Kind::Bundle, false),
            ("<?xml version=\"1.0\"?><testsuites name=\"pytest\">", Kind::Junit, false),
        ] {
            fs::write(&path, earlier).unwrap();
            let refused = write(&path, kind, "new").is_err_and(|error| is_refusal(&error));
            let due = if is_replaced { "new" } else { earlier };
            assert_eq!((!refused, &*fs::read_to_string(&path).unwrap()), (is_replaced, due));
        }
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_file_stays_whole_if_its_successor_fails() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("file");
        fs::write(&path, ROWS).unwrap();
        let half = |file: &mut dyn Write| file.write_all(b"half").and(Err(io::ErrorKind::StorageFull.into()));
        assert!(Draft::new(&path, Kind::Rows, half).is_err());
        assert_eq!((&*fs::read_to_string(&path).unwrap(), fs::read_dir(folder.path()).unwrap().count()), (ROWS, 1));
    }

    #[test]
    fn devices_are_no_files_of_ours() {
        // Do not call `write` here: if it had a bug, running the test as root would replace the device.
        let folder = tempfile::tempdir().unwrap();
        let link = folder.path().join("null");
        std::os::unix::fs::symlink("/dev/null", &link).unwrap();
        assert!(["/dev/null", "/dev/stdout"].iter().all(|path| is_of_system(Path::new(path))));
        assert!(!is_of_system(&link) && !is_of_system(&folder.path().join("new")));
    }
}
