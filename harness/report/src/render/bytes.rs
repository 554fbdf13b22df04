//! Hex dumps for the HTML report: 16 bytes per row, with offsets, a text column and highlighted deviations.

use std::fmt::Write;
use std::ops::Range;

use codec::{ApiVersion, MessageKind};
use show::text::counted;
use show::{Message, Parts};

use base::rows::{Outcome, Role};
use base::wire::header::start_of_header;

/// How many hex digits of one string are shown.
pub const SHOWN_DIGITS: usize = 4096;

/// When a dump is compared with the expected bytes, more than this many equal rows in sequence are folded.
const EQUAL_ROWS: usize = 6;

/// The highlights of a dump.
#[derive(Default)]
pub struct Marks {
    /// The location of the deviation, according to the outcome.
    pub at: Option<Range<usize>>,
    /// The ranges that differ from the other dump, in ascending order.
    pub differ: Vec<Range<usize>>,
    /// Leave out long runs of rows without a mark.
    pub fold: bool,
    /// The names to print beside the bytes.
    pub fields: Fields,
}

/// The fields in a dump, each before the fields that it contains.
#[derive(Default)]
pub struct Fields(Vec<Field>);

struct Field {
    name: String,
    path: String,
    span: Range<usize>,
}

impl Fields {
    /// Finds the fields in bytes of this outcome. Bytes that do not decode get none, because the names could be wrong.
    pub fn of(outcome: &Outcome, bytes: &[u8]) -> Fields {
        let (protocol, version) =
            (definitions::home(definitions::bundled(), &outcome.message), ApiVersion(outcome.column().1));
        let own = protocol.message(&outcome.message).filter(|spec| !cases::batches::are(spec));
        let readings = if outcome.role == Role::Codec {
            [true, false].map(|framed| Some((own?, version, framed)))
        } else {
            // A step of a conversation may use another API than its case.
            let request = |(key, version, _)| Some((protocol.api_by_key(key, MessageKind::Request)?, version, true));
            let response = own.and_then(|own| protocol.api_by_key(own.api_key?, MessageKind::Response));
            // A client was sent a response, whose correlation id can look like the start of a request.
            let is_request = outcome.role == Role::Broker || wrong_request(outcome) == Some(bytes);
            let header = start_of_header(bytes).filter(|_| is_request);
            let response = match outcome.symptom().and_then(|symptom| symptom.reply_to.as_ref()) {
                Some((api, version)) => protocol.api(api, MessageKind::Response).zip(Some(ApiVersion(*version))),
                None => response.zip(Some(version)),
            };
            [header.and_then(request), response.map(|(spec, version)| (spec, version, true))]
        };
        let mut messages = readings.into_iter().flatten().filter_map(|(spec, version, framed)| {
            Message::read(protocol, spec, version, Parts { size: framed, header: framed }, bytes).ok()
        });
        let mut fields = Vec::new();
        if let Some(message) = messages.find(|message| message.errors().is_empty()) {
            message.each_line(None, &mut |line| {
                fields.extend(line.path.map(|path| Field { name: line.name, path, span: line.span }));
            });
        }
        Fields(fields)
    }

    /// The names of the fields that start in the row of 16 bytes at `offset`.
    pub fn in_row(&self, offset: usize) -> String {
        // This omits headings, lengths, elements and tag sections, and keeps the names safe for HTML.
        let is_named = |Field { name, path, .. }: &&Field| {
            name.starts_with(char::is_uppercase) && name.chars().all(char::is_alphanumeric) && path.ends_with(name)
        };
        let starts_here = |Field { span, .. }: &&Field| !span.is_empty() && (offset..offset + 16).contains(&span.start);
        self.0.iter().filter(starts_here).filter(is_named).map(|field| &*field.name).collect::<Vec<_>>().join(" ")
    }

    /// The path and start of the innermost field that contains the byte at `offset`.
    pub fn at(&self, offset: usize) -> Option<(&str, usize)> {
        self.0.iter().rfind(|field| field.span.contains(&offset)).map(|field| (&*field.path, field.span.start))
    }
}

/// The first request in which a client has a wrong value. The frames of a session are its whole conversation instead.
pub(crate) fn wrong_request(outcome: &Outcome) -> Option<&[u8]> {
    let is_of_call = outcome.role == Role::Client && !outcome.is_of_session();
    outcome.frames.first().map(|frame| &*frame.bytes).filter(|bytes| is_of_call && !bytes.is_empty())
}

/// Parses a hex string, ignoring spaces. Returns `None` if it is empty or invalid.
pub fn parse(hex: &str) -> Option<Vec<u8>> {
    let digits: Option<Vec<u8>> =
        hex.chars().filter(|c| *c != ' ').map(|c| c.to_digit(16).map(|digit| digit as u8)).collect();
    let digits = digits.filter(|digits| !digits.is_empty() && digits.len() % 2 == 0)?;
    Some(digits.chunks(2).map(|pair| pair[0] << 4 | pair[1]).collect())
}

/// Returns the ranges in which `want` and `got` differ, one list for each. The part between the common prefix and
/// suffix is compared byte by byte if it has the same length in both. Otherwise it is a single range.
pub fn differences(want: &[u8], got: &[u8]) -> (Vec<Range<usize>>, Vec<Range<usize>>) {
    let start = want.iter().zip(got).take_while(|(a, b)| a == b).count();
    let (want_rest, got_rest) = (&want[start..], &got[start..]);
    let end = want_rest.iter().rev().zip(got_rest.iter().rev()).take_while(|(a, b)| a == b).count();
    let (want_middle, got_middle) = (&want_rest[..want_rest.len() - end], &got_rest[..got_rest.len() - end]);
    if want_middle.len() != got_middle.len() {
        let range = |middle: &[u8]| (!middle.is_empty()).then(|| start..start + middle.len()).into_iter().collect();
        return (range(want_middle), range(got_middle));
    }
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (index, _) in want_middle.iter().zip(got_middle).enumerate().filter(|(_, (a, b))| a != b) {
        let place = start + index;
        match ranges.last_mut() {
            Some(last) if last.end == place => last.end += 1,
            _ => ranges.push(place..place + 1),
        }
    }
    (ranges.clone(), ranges)
}

/// For example `first difference at 0x1f; 2 bytes fewer than wanted`. Returns `None` for equal bytes.
pub fn difference_sentence(want: &[u8], got: &[u8]) -> Option<String> {
    if want == got {
        return None;
    }
    let start = want.iter().zip(got).take_while(|(a, b)| a == b).count();
    let length = match (want.len(), got.len()) {
        (want, got) if got < want => counted(want - got, "byte") + " fewer than wanted",
        (want, got) if got > want => counted(got - want, "byte") + " more than wanted",
        _ => "same length".to_string(),
    };
    Some(format!("first difference at 0x{start:02x}; {length}"))
}

/// Renders up to [`SHOWN_DIGITS`] digits as the content of a `<pre>`. `<b>` marks the deviation and `<u>` marks the
/// bytes that differ.
pub fn html(bytes: &[u8], marks: &Marks) -> String {
    let shown = &bytes[..bytes.len().min(SHOWN_DIGITS / 2)];
    let mut html = String::with_capacity(shown.len() * 6);
    let rows: Vec<(usize, &[u8])> = shown.chunks(16).enumerate().map(|(row, bytes)| (row * 16, bytes)).collect();
    for run in rows.chunk_by(|a, b| marks.touch(a) == marks.touch(b)) {
        if marks.fold && run.len() > EQUAL_ROWS && !marks.touch(&run[0]) {
            row_html(&mut html, run[0], marks);
            let _ = writeln!(html, "<i>  ⋮  {} matching rows</i>", run.len() - 2);
            row_html(&mut html, run[run.len() - 1], marks);
        } else {
            run.iter().for_each(|&row| row_html(&mut html, row, marks));
        }
    }
    html
}

/// States the length of a dump and, if it is truncated, how many bytes are shown.
pub fn length_note(bytes: &[u8]) -> String {
    let shown = SHOWN_DIGITS / 2;
    match bytes.len() {
        length if length > shown => format!("{length} bytes, truncated: the first {shown} are shown"),
        length => counted(length, "byte"),
    }
}

impl Marks {
    /// Whether the byte at `place` is in `at`, and whether it is in `differ`.
    fn on(&self, place: usize) -> (bool, bool) {
        let at = self.at.as_ref().is_some_and(|range| range.contains(&place));
        (at, self.differ.iter().any(|range| range.contains(&place)))
    }

    fn touch(&self, row: &(usize, &[u8])) -> bool {
        (row.0..row.0 + row.1.len()).any(|place| self.on(place) != (false, false))
    }
}

fn row_html(html: &mut String, (offset, bytes): (usize, &[u8]), marks: &Marks) {
    let _ = write!(html, "<i>{offset:04x}</i>  ");
    marked(html, offset, bytes, marks, " ", |html, byte| {
        let _ = write!(html, "{byte:02x}");
    });
    for _ in bytes.len()..16 {
        html.push_str("   ");
    }
    html.push_str("  ");
    marked(html, offset, bytes, marks, "", |html, byte| match byte {
        b'<' => html.push_str("&lt;"),
        b'>' => html.push_str("&gt;"),
        b'&' => html.push_str("&amp;"),
        b' '..=b'~' => html.push(char::from(byte)),
        _ => html.push('·'),
    });
    let names = marks.fields.in_row(offset);
    if !names.is_empty() {
        let _ = write!(html, "{:1$}  <i>{names}</i>", "", 16 - bytes.len());
    }
    html.push('\n');
}

/// Writes the bytes separated by `gap`. Adjacent bytes with the same highlight share their tags.
fn marked(html: &mut String, offset: usize, bytes: &[u8], marks: &Marks, gap: &str, put: impl Fn(&mut String, u8)) {
    let places: Vec<_> = bytes.iter().enumerate().map(|(index, &byte)| (marks.on(offset + index), byte)).collect();
    for (number, run) in places.chunk_by(|a, b| a.0 == b.0).enumerate() {
        let (open, close) = match run[0].0 {
            (false, false) => ("", ""),
            (true, false) => ("<b>", "</b>"),
            (false, true) => ("<u>", "</u>"),
            (true, true) => ("<b><u>", "</u></b>"),
        };
        html.push_str(if number == 0 { "" } else { gap });
        html.push_str(open);
        for (index, (_, byte)) in run.iter().enumerate() {
            html.push_str(if index == 0 { "" } else { gap });
            put(html, *byte);
        }
        html.push_str(close);
    }
}
