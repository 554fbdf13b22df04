//! Opens the BYTES argument, and finds out what it holds.

use super::choices::Choices;
use super::reading::{Reading, is_frame};
use super::trace::{self, Found, Piece};
use super::{batches, exchange, guess, other_files};
use crate::cmd::Failure;
use base::capture::{self, Foreign};
use base::files;
use show::pasted::{self, Part};
use std::fs::File;
use std::io::{self, BufReader, Cursor, Read};
use std::path::Path;

/// The number of bytes that identify a capture or a log segment.
const START: u64 = 64;
/// A text is no log of messages if none of so many pieces at its start is one.
const TRIED: usize = 500;

/// The content of the argument.
pub(super) enum Content {
    /// A packet capture, of any size.
    Capture(Box<dyn Read>),
    /// Record batches, of any size.
    Segment(Box<dyn Read>),
    /// Both directions of a connection.
    Conversation(Vec<Part>),
    /// What a trace, a log or source code has in its buffers.
    Trace(Found),
    Bytes(Vec<u8>),
}

/// What the bytes may be besides one message.
#[derive(Clone, Copy)]
pub(super) struct Expected {
    /// A capture or a conversation.
    pub traffic: bool,
    /// Bytes in several places of a text.
    pub pieces: bool,
    /// Record batches.
    pub segment: bool,
}

pub(super) fn open(argument: &str, expected: Expected) -> Result<Content, Failure> {
    const HELP: &str = "give hex digits, - for standard input, or @FILE for a file; --help lists other formats";
    let name = match argument.strip_prefix('@') {
        None if argument == "-" => Some("standard input"),
        name => name,
    };
    let invalid = |error: String| {
        let place = name.map_or(String::new(), |name| format!("{name}: "));
        let help = if Path::new(argument).is_file() { format!("did you mean @{argument}?") } else { HELP.to_owned() };
        Failure::usage(format!("{place}{error}; {help}"))
    };
    let is_capture = |start: &[u8]| expected.traffic && capture::is_capture(start);
    let of_text = |text: &str| match pasted::stream(text).filter(|_| expected.traffic).transpose().map_err(invalid)? {
        Some(parts) if parts.iter().any(|part| part.is_second != parts[0].is_second) => {
            Ok(Content::Conversation(parts))
        }
        _ => match (pasted::parse(text), expected.traffic) {
            (Ok(bytes), _) if is_capture(&bytes) => Ok(Content::Capture(Box::new(Cursor::new(bytes)))),
            (parsed, true) if let Some(content) = of_buffers(text, parsed.as_deref().ok()) => Ok(content),
            (Err(_), false) if let Some(found) = expected.pieces.then(|| trace::of_one_message(text)).flatten() => {
                Ok(Content::Trace(found))
            }
            (parsed, _) => parsed.map(Content::Bytes).map_err(invalid),
        },
    };
    let Some(name) = name else { return of_text(argument) };
    let ((start, mut file), unreadable) = opened(argument, name)?;
    let buffered = |file| Box::new(BufReader::with_capacity(256 << 10, file));
    if is_capture(&start) {
        return Ok(Content::Capture(buffered(file)));
    }
    // Anything else is weighed against all other readings, for which it must fit into memory.
    if expected.segment && batches::starts(&start) {
        let first = batches::first_batch(&mut file).map_err(&unreadable)?;
        let is_huge = || std::fs::metadata(name).is_ok_and(|file| file.len() > files::MESSAGE_LIMIT);
        let is_segment = batches::is_verified(&first) || is_huge();
        file = Box::new(batches::Ahead(Cursor::new(first)).chain(file));
        if is_segment {
            return Ok(Content::Segment(buffered(file)));
        }
    }
    // A bare body may start with any bytes, and may be empty.
    if let Some(what) = other_files::describe(name, &start).filter(|_| expected.traffic) {
        return Err(Failure::usage(what));
    }
    let content = files::read_all(file, files::MESSAGE_LIMIT).map_err(unreadable)?;
    let has_no_options = expected.traffic && expected.segment;
    if let Some(what) = other_files::describe_blank(name, &content).filter(|_| has_no_options) {
        return Err(Failure::usage(what));
    }
    match pasted::text_of(&content) {
        Some(text) => of_text(&text).map_err(|why| other_files::describe_text(name, &text).map_or(why, Failure::usage)),
        None => pasted::read(content).map(Content::Bytes).map_err(invalid),
    }
}

/// The first bytes of an input, and all its bytes.
type Peeked = (Vec<u8>, Box<dyn Read>);

/// Opens a file or standard input, and decompresses it. Also returns the words for an error.
fn opened(argument: &str, name: &str) -> Result<(Peeked, impl Fn(io::Error) -> Failure), Failure> {
    let failure = |verb: &'static str| move |error: io::Error| Failure::usage(format!("cannot {verb} {name}: {error}"));
    let file: Box<dyn Read> =
        if argument == "-" { Box::new(io::stdin()) } else { Box::new(File::open(name).map_err(failure("read"))?) };
    let (start, file) = peeked(file).map_err(failure("read"))?;
    if !start.starts_with(&[0x1f, 0x8b, 8]) {
        return Ok(((start, file), failure("read")));
    }
    let (start, file) = peeked(Box::new(flate2::read::MultiGzDecoder::new(file))).map_err(failure("decompress"))?;
    Ok(((start, file), failure("decompress")))
}

/// Reads a text that has its bytes in several places, or among other words. `whole` is what it means as one literal.
fn of_buffers(text: &str, whole: Option<&[u8]>) -> Option<Content> {
    if let Some(found) = trace::of_connections(text) {
        return Some(Content::Trace(found));
    }
    if let Some(whole) = whole {
        return beside_one_literal(text, whole).map(Content::Trace);
    }
    // HTTP is text itself.
    if let Some(line) = text.lines().next().filter(|line| Foreign::of(line.as_bytes()).is_some()) {
        return Some(Content::Bytes(line.into()));
    }
    if let Some(file) =
        Some(pasted::dumps(text)).filter(|dumps| dumps.len() > 1).and_then(|all| capture::of_packets(&all))
    {
        return Some(Content::Capture(Box::new(Cursor::new(file))));
    }
    // Without a message among the literals, the reason why the text does not parse helps more.
    let found = trace::of_literals(text);
    found.pieces.iter().take(TRIED).any(is_known).then_some(Content::Trace(found))
}

fn is_known(piece: &Piece) -> bool {
    let guess = || guess::best(&Choices::all(definitions::bundled()), &piece.bytes);
    Foreign::of(&piece.bytes).is_some() || guess().is_some_and(|guess| !matches!(guess.reading, Reading::Other(_)))
}

/// Returns the pieces of a text that parses as one literal, if that reading would lose or merge messages.
fn beside_one_literal(text: &str, whole: &[u8]) -> Option<Found> {
    /// The search is slow, so a larger text is searched only if the literal is a small part of it.
    const SMALL: usize = 256 << 10;
    let found = (text.len() <= SMALL || whole.len() < text.len() / 8).then(|| trace::of_literals(text))?;
    let pieces = &found.pieces;
    let length = |piece: &Piece| piece.bytes.len();
    let has_more = pieces.iter().map(length).sum::<usize>() > whole.len()
        && pieces.iter().take(TRIED).filter(|piece| is_known(piece)).map(length).sum::<usize>() > whole.len();
    // The text column of a dump may look like any literal.
    let is_row =
        |word: &str| word.len() >= 4 && word.trim_end_matches(':').bytes().all(|digit| digit.is_ascii_hexdigit());
    let is_dump = text.lines().filter_map(|line| line.split_whitespace().next()).all(is_row)
        && text.trim_start().starts_with("0000");
    let is_one_of_several =
        !is_dump && pieces.iter().any(|piece| piece.bytes == whole) && pieces.len() + found.unreadable > 1;
    let is_damaged = !is_frame(whole)
        && exchange::in_a_row(whole).is_none_or(|row| row.last().is_some_and(|last| !is_frame(&last.bytes)));
    let goes_on_after_damage = is_damaged && pieces.iter().skip(1).any(|piece| is_frame(&piece.bytes));
    (has_more || is_one_of_several || goes_on_after_damage).then_some(found)
}

/// Opens record batches, however they start.
pub(super) fn batches(argument: &str) -> Result<Box<dyn Read>, Failure> {
    let text = match argument.strip_prefix('@').or((argument == "-").then_some("standard input")) {
        None => argument.into(),
        Some(name) => {
            let ((start, file), unreadable) = opened(argument, name)?;
            // A file of text has no zero, and the length of a batch nearly always has one.
            if start.contains(&0) && !matches!(start[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
                return Ok(Box::new(BufReader::new(file)));
            }
            files::read_all(file, files::MESSAGE_LIMIT).map_err(unreadable)?
        }
    };
    Ok(Box::new(Cursor::new(pasted::read(text).map_err(Failure::usage)?)))
}

/// Returns the first bytes, and a reader that starts with them again.
fn peeked(mut file: Box<dyn Read>) -> io::Result<Peeked> {
    let mut start = Vec::new();
    file.by_ref().take(START).read_to_end(&mut start)?;
    Ok((start.clone(), Box::new(Cursor::new(start).chain(file))))
}
