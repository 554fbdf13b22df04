//! Renders lines and bytes as text with ANSI styles. Print through `anstream`, which strips the styles if the output
//! does not support colour.

use super::{Kind, Line, Message};
use anstyle::{AnsiColor, Style};
use codec::Protocol;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::ops::Range;

/// Bytes per row.
const ROW: usize = 16;
const DIGITS: &[u8; 16] = b"0123456789abcdef";
/// The minimum wrap width of a note, however deeply it is indented.
const NARROWEST: usize = 30;
/// A value longer than this does not widen the column for all other lines.
const VALUE_COLUMN: usize = 44;

const BAD: Style = AnsiColor::Red.on_default().bold();
const ODD: Style = AnsiColor::BrightYellow.on_default().bold();
const FAINT: Style = Style::new().dimmed();

impl Kind {
    pub(super) const ALL: [Kind; 6] = [Kind::Frame, Kind::Header, Kind::Body, Kind::Tags, Kind::Records, Kind::Unread];

    /// Returns the kind's colour.
    pub(super) fn style(self) -> Style {
        match self {
            Kind::Frame => AnsiColor::Magenta.on_default(),
            Kind::Header => AnsiColor::Cyan.on_default(),
            Kind::Body => AnsiColor::Green.on_default(),
            Kind::Tags => AnsiColor::Yellow.on_default(),
            Kind::Records => AnsiColor::BrightBlue.on_default(),
            Kind::Unread => FAINT,
        }
    }

    /// Returns the letter that identifies the kind when colours are unavailable.
    pub(super) fn letter(self) -> char {
        match self {
            Kind::Frame => 'f',
            Kind::Header => 'h',
            Kind::Body => 'b',
            Kind::Tags => 't',
            Kind::Records => 'r',
            Kind::Unread => 'x',
        }
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Frame => "frame",
            Kind::Header => "header",
            Kind::Body => "body",
            Kind::Tags => "tagged fields",
            Kind::Records => "records",
            Kind::Unread => "not read",
        }
    }
}

/// Output that is written in large pieces. A capture has millions of rows, so the hot paths avoid `format!`.
struct Page<'o> {
    text: Vec<u8>,
    is_styled: bool,
    out: &'o mut dyn io::Write,
}

impl<'o> Page<'o> {
    const PIECE: usize = 32 << 10;

    fn of(message: &Message<'_>, out: &'o mut dyn io::Write) -> Page<'o> {
        Page { text: Vec::with_capacity(4096), is_styled: message.is_styled, out }
    }

    fn add(&mut self, text: impl AsRef<[u8]>) {
        self.text.extend_from_slice(text.as_ref());
    }

    fn spaces(&mut self, count: usize) {
        self.text.resize(self.text.len() + count, b' ');
    }

    /// Adds a number with at least `least` digits.
    fn number<const RADIX: usize>(&mut self, mut number: usize, least: usize) {
        let start = self.text.len();
        self.text.resize(start + digits::<RADIX>(number).max(least), 0);
        for digit in self.text[start..].iter_mut().rev() {
            (*digit, number) = (DIGITS[number % RADIX], number / RADIX);
        }
    }

    fn styled(&mut self, style: Style, write: impl FnOnce(&mut Self)) {
        if self.is_styled {
            let _ = write!(self.text, "{style}");
        }
        write(self);
        if self.is_styled {
            let _ = write!(self.text, "{style:#}");
        }
    }

    fn end_line(&mut self) -> io::Result<()> {
        self.text.push(b'\n');
        if self.text.len() < Page::PIECE { Ok(()) } else { self.flush() }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.write_all(&self.text).map(|()| self.text.clear())
    }
}

fn digits<const RADIX: usize>(number: usize) -> usize {
    (if RADIX == 16 { number.max(1).ilog2() / 4 } else { number.max(1).ilog10() }) as usize + 1
}

/// Returns a one-line legend of the colours and letters that the message uses.
pub fn legend(message: &Message<'_>) -> String {
    let mut used = [false; Kind::ALL.len()];
    message.kinds().iter().for_each(|kind| used[*kind as usize] = true);
    let mut text = String::new();
    for kind in Kind::ALL.into_iter().filter(|kind| used[*kind as usize]) {
        let style = if message.is_styled { kind.style() } else { Style::new() };
        let gap = if text.is_empty() { "" } else { "   " };
        let _ = write!(text, "{gap}{style}{} {}{style:#}", kind.letter(), kind.name());
    }
    text.push('\n');
    text
}

/// Formats undecoded bytes as an unstyled hex dump: offset, 16 bytes in hex, and text.
pub fn hex_rows(bytes: &[u8]) -> String {
    let mut text = String::new();
    for (row, bytes) in bytes.chunks(ROW).enumerate() {
        let hex: String = bytes.iter().map(|byte| format!(" {byte:02x}")).collect();
        let shown: String = bytes.iter().map(|&byte| printable(byte)).collect();
        let _ = writeln!(text, "{:04x} {hex:1$}  |{shown}|", row * ROW, 3 * ROW);
    }
    text
}

/// A byte range to point out, with its label.
struct Mark {
    span: Range<usize>,
    text: String,
    style: Style,
}

fn marks(message: &Message<'_>) -> Vec<Mark> {
    let remarks = message.remarks().into_iter().map(|remark| Mark {
        span: remark.anomaly.start as usize..remark.anomaly.end as usize,
        text: remark.anomaly.kind.to_string(),
        style: ODD,
    });
    let errors = message.errors().into_iter().map(|error| Mark {
        span: error.offset..error.offset + if error.path == "size" { 4 } else { 1 },
        text: format!("{}{}{}", error.path, if error.path.is_empty() { "" } else { ": " }, error.kind),
        style: BAD,
    });
    let mistakes = message.mistakes().iter().map(|made| {
        let [_, path, text] = made.mistake.words();
        Mark {
            span: made.span.start..made.span.end.max(made.span.start + 1),
            text: format!("{path}: {text}"),
            style: BAD,
        }
    });
    remarks.chain(mistakes).chain(errors).collect()
}

/// Writes a hex dump. Each row has an offset, 16 bytes coloured by kind, their kind letters, and text. Carets below a
/// row mark errors and anomalies.
pub fn byte_rows(message: &Message<'_>, out: &mut dyn io::Write) -> io::Result<()> {
    let (bytes, kinds) = (message.bytes(), message.kinds());
    let marks = marks(message);
    let page = &mut Page::of(message, out);
    page.add("       0  1  2  3  4  5  6  7  8  9  A  B  C  D  E  F\n");
    // An error at the end of the input may need an extra, empty row.
    let past_end = marks.iter().any(|mark| mark.span.start == bytes.len()) && bytes.len().is_multiple_of(ROW);
    let (length, shown) = (bytes.len() + usize::from(past_end), message.bytes_shown().next_multiple_of(ROW));
    let ends = marks.iter().flat_map(|mark| [mark.span.start, mark.span.end.saturating_sub(1)]);
    let marked: BTreeSet<usize> = ends.filter(|at| (shown..length).contains(at)).map(|at| at - at % ROW).collect();
    let omit = |page: &mut Page, span: Range<usize>| {
        if !span.is_empty() {
            page.styled(FAINT, |page| {
                page.add(format!("...   {} not shown", crate::text::counted(span.len(), "byte")))
            });
            page.add("\n");
        }
    };
    let mut done = 0;
    for start in (0..shown).step_by(ROW).chain(marked) {
        omit(page, done..start);
        done = start + ROW;
        let span = start..bytes.len().min(done);
        page.styled(FAINT, |page| page.number::<16>(start, 4));
        page.add(" ");
        byte_row(page, bytes.get(span.clone()).unwrap_or_default(), kinds.get(span).unwrap_or_default());
        page.end_line()?;
        marks.iter().for_each(|mark| pointer(page, mark, start, bytes.len()));
    }
    omit(page, done..bytes.len());
    page.flush()
}

/// Writes the hex, the letters and the text of one row.
fn byte_row(page: &mut Page, row: &[u8], kinds: &[Kind]) {
    if row.is_empty() {
        return;
    }
    let (mut hex, mut rest) = ([b' '; 3 * ROW], [b' '; 2 * ROW + 4]);
    let mut column = 0;
    while column < row.len() {
        let byte = row[column];
        hex[3 * column + 1] = DIGITS[usize::from(byte >> 4)];
        hex[3 * column + 2] = DIGITS[usize::from(byte & 15)];
        rest[column] = kinds[column].letter() as u8;
        rest[ROW + 3 + column] = printable(byte) as u8;
        column += 1;
    }
    (rest[ROW + 2], rest[ROW + 3 + column]) = (b'|', b'|');
    let mut done = 0;
    // Style each run of one kind as a whole. This needs fewer escapes and keeps the hex easy to copy.
    for run in if page.is_styled { kinds } else { &[] }.chunk_by(|one, other| one == other) {
        page.styled(run[0].style(), |page| page.add(&hex[done..done + 3 * run.len()]));
        done += 3 * run.len();
    }
    page.add(&hex[done..]);
    page.add("  ");
    page.styled(FAINT, |page| page.add(&rest[..ROW + 4 + column]));
}

/// Draws carets under the part of a mark that lies in this row.
fn pointer(page: &mut Page, mark: &Mark, row: usize, length: usize) {
    // A mark may point one past the last byte.
    let from = mark.span.start.clamp(row, row + ROW);
    let to = mark.span.end.min(length.max(mark.span.start + 1)).clamp(row, row + ROW);
    if from >= to {
        return;
    }
    page.spaces(6 + 3 * (from - row));
    page.styled(mark.style, |page| {
        page.add(vec!["^^"; to - from].join(" "));
        if mark.span.end <= row + ROW || to == length {
            page.add(format!(" {}", mark.text));
        }
    });
    page.add("\n");
}

fn printable(byte: u8) -> char {
    if matches!(byte, b' '..=b'~') { byte.into() } else { '.' }
}

/// Writes the object tree, with columns for name, type, value, `[0xOFFSET, LENB]` and note. A note that would exceed
/// `width` characters is moved below its line.
pub fn object_tree(
    message: &Message<'_>,
    protocol: Option<&Protocol>,
    width: usize,
    out: &mut dyn io::Write,
) -> io::Result<()> {
    let (mut name_width, mut type_width, mut value_width, mut span_width) = (0, 0, 0, 0);
    let mut branches = Branches::default();
    message.visit_lines(protocol, &mut |line| {
        branches.push(line.depth);
        name_width = name_width.max(4 * line.depth + line.name.len());
        type_width = type_width.max(line.type_name.len());
        value_width = value_width.max(value_length(line));
        span_width = span_width.max(span_length(line));
    });
    let before_note = name_width + type_width + value_width + span_width + 9;
    let (page, mut written) = (&mut Page::of(message, out), Ok(()));
    let (mut number, mut more) = (0, Vec::new());
    let bar = |more: &bool| if *more { "|   " } else { "    " };
    message.visit_lines(protocol, &mut |line| {
        branches.step(number, line.depth, &mut more);
        number += 1;
        let style = if line.error.is_some() { BAD } else { line.kind.style() };
        page.styled(style, |page| {
            if line.depth > 0 {
                more[1..line.depth].iter().for_each(|more| page.add(bar(more)));
                page.add("+-- ");
            }
            page.add(&line.name);
            page.spaces(name_width - 4 * line.depth - line.name.len());
        });
        page.add("  ");
        page.add(&line.type_name);
        page.spaces(type_width - line.type_name.len() + 2);
        page.add(before_value(line));
        page.add(&line.value);
        page.spaces(value_width - value_length(line) + 2);
        page.styled(style, |page| span(page, line));
        let mut gap = span_width + 3 - span_length(line);
        let is_below = width != usize::MAX && before_note + line.note.chars().count() > width;
        if !is_below && !line.note.is_empty() {
            page.spaces(std::mem::replace(&mut gap, 2));
            page.add(&line.note);
        }
        let pointed = line.error.iter().map(|error| (BAD, error));
        for (style, what) in pointed.chain(line.remarks.iter().map(|remark| (ODD, remark))) {
            page.spaces(std::mem::replace(&mut gap, 2));
            page.styled(style, |page| page.add(format!("<-- {what}")));
        }
        if is_below {
            let bars: String = more.iter().skip(1).chain([&false]).map(bar).collect();
            let wrapping = textwrap::Options::new(width.saturating_sub(bars.len()).max(NARROWEST));
            let whole_words = wrapping.break_words(false).word_splitter(textwrap::WordSplitter::NoHyphenation);
            for part in textwrap::wrap(&line.note, whole_words) {
                page.add(format!("\n{bars}"));
                page.styled(FAINT, |page| page.add(&*part));
            }
        }
        match written {
            Ok(()) => written = page.end_line(),
            Err(_) => page.text.clear(),
        }
    });
    written.and_then(|()| page.flush())
}

fn before_value(line: &Line) -> &'static str {
    match (&line.error, line.value.is_empty()) {
        (Some(_), true) => "not read",
        (_, true) => "",
        (_, false) => "= ",
    }
}

/// The width of a line's value, up to that of the column.
fn value_length(line: &Line) -> usize {
    // A character has at most four bytes.
    let length = if line.value.len() >= 4 * VALUE_COLUMN { VALUE_COLUMN } else { line.value.chars().count() };
    VALUE_COLUMN.min(before_value(line).len() + length)
}

/// Writes `[0xOFFSET, LENB]`, or only the offset at which decoding failed.
fn span(page: &mut Page, line: &Line) {
    page.add("[0x");
    page.number::<16>(line.span.start, 4);
    if line.error.is_none() || !line.span.is_empty() {
        page.add(", ");
        page.number::<10>(line.span.len(), 1);
        page.add(if line.open { "B+" } else { "B" });
    }
    page.add("]");
}

fn span_length(line: &Line) -> usize {
    let has_length = line.error.is_none() || !line.span.is_empty();
    let length = if has_length { 3 + digits::<10>(line.span.len()) + usize::from(line.open) } else { 0 };
    4 + digits::<16>(line.span.start).max(4) + length
}

/// Computes the branch prefixes of a tree whose lines are streamed.
#[derive(Default)]
struct Branches {
    /// For each line, whether it has a later sibling.
    more: Vec<bool>,
    /// For each depth, outermost first, the last line that can still get a sibling.
    open: Vec<Option<usize>>,
}

impl Branches {
    /// First pass: records the depth of the next line.
    fn push(&mut self, depth: usize) {
        self.open.resize(depth + 1, None);
        let number = self.more.len();
        if let Some(last) = self.open.last_mut()
            && let Some(more) = last.replace(number).and_then(|before| self.more.get_mut(before))
        {
            *more = true;
        }
        self.more.push(false);
    }

    /// Second pass: updates `more`, which starts empty and tracks for each depth whether a sibling follows.
    fn step(&self, number: usize, depth: usize, more: &mut Vec<bool>) {
        more.resize(depth + 1, false);
        more[depth] = self.more.get(number).copied().unwrap_or_default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Parts;
    use codec::ApiVersion;

    #[test]
    fn a_long_note_stands_below_its_line_in_a_narrow_terminal() {
        let protocol = definitions::bundled();
        let spec = protocol.message("ApiVersionsRequest").unwrap();
        let parts = Parts { size: false, header: false };
        let message = Message::read(protocol, spec, ApiVersion(3), parts, b"\x02x\x021\0").unwrap();
        let drawn = |width: usize| {
            let mut tree = Vec::new();
            object_tree(&message, Some(protocol), width, &mut tree).unwrap();
            plain(&String::from_utf8(tree).unwrap())
        };
        assert!(drawn(usize::MAX).contains("[0x0000, 2B]   Which client library is calling."), "{}", drawn(usize::MAX));
        let narrow = drawn(80);
        assert!(narrow.contains("\n|       Which client library is calling.\n"), "{narrow}");
        assert!(narrow.lines().all(|line| line.chars().count() <= 80), "{narrow}");
    }

    /// Strips ANSI styles.
    fn plain(text: &str) -> String {
        let mut parts = text.split('\u{1b}');
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |text, part| text + part.split_once('m').map_or("", |(_, rest)| rest))
    }
}
