//! The evidence of a deviation in the HTML report: input, expected result, actual result and their differences.

use serde_json::{Value as Json, json};

use super::bytes::{self, Fields, Marks};
use base::rows::Outcome;

/// How many differing values are listed for one outcome.
const LISTED_VALUES: usize = 12;

/// How much of one JSON value or text is shown, in bytes.
const SHOWN_TEXT: usize = 4096;
/// The same for a timeline, whose last line is the finding.
const SHOWN_TIMELINE: usize = 16 << 10;

/// The evidence of a deviation. Each part is present only if the outcome has it.
#[derive(Default)]
pub struct Evidence {
    /// The bytes sent or the value to encode. The bytes are omitted if they equal `want`.
    pub sent: Option<Shown>,
    /// The expected result.
    pub want: Option<Shown>,
    /// The actual result.
    pub got: Option<Shown>,
    /// Describes how the expected and actual bytes differ.
    pub note: Option<String>,
    /// Path, expected value and actual value of the first differences.
    pub values: Vec<[String; 3]>,
    /// How many more differ.
    pub more_values: usize,
    /// Whether the place of the deviation is marked in a dump.
    pub at: bool,
    /// Whether differing bytes are marked in the dumps.
    pub differ: bool,
}

/// A block of monospace text with a heading.
pub struct Shown {
    /// The heading.
    pub title: &'static str,
    /// Its length, and whether it is truncated.
    pub note: String,
    /// Safe HTML.
    pub html: String,
    /// Whether it is a hex dump.
    pub bytes: bool,
}

/// Estimates how many characters of HTML an outcome with its evidence needs.
pub fn cost(outcome: &Outcome) -> usize {
    // A byte is two hex digits in the outcome, and about five characters of HTML with offset, text and marks.
    let request = bytes::wrong_request(outcome).map(|request| 2 * request.len());
    let digits = request.or(outcome.sent.as_ref().map(String::len));
    let hex = digits.unwrap_or(0).min(bytes::SHOWN_DIGITS) * 5 / 2;
    let json = |value: &Option<Json>| match value {
        None => 0,
        Some(Json::String(text)) => text.len().min(SHOWN_TEXT) * 5 / 2,
        // Pretty printing adds line ends and indentation.
        Some(value) => (value.to_string().len() * 2).min(SHOWN_TEXT),
    };
    let story = outcome.story.iter().flat_map(|story| &story.operations);
    let story: usize = story.map(|one| 200 + one.process.len() + one.what.len() + one.bytes.len()).sum();
    1000 + story + hex + json(&outcome.given) + json(&outcome.want) + json(&outcome.got)
}

/// Prepares an outcome's evidence. Everything is HTML-escaped except `note` and `values`.
pub fn evidence(outcome: &Outcome) -> Evidence {
    if let Some(lines) = timeline(outcome) {
        return Evidence { got: Some(shortened("timeline", &lines.join("\n"), SHOWN_TIMELINE)), ..Evidence::default() };
    }
    let sent = outcome.sent.as_deref().map(|hex| bytes::parse(hex).ok_or(hex));
    let (want, got) = (outcome.want.as_ref(), outcome.got.as_ref());
    let (want_bytes, got_bytes) = (want.and_then(bytes_in), got.and_then(bytes_in));
    let at = outcome.at.as_ref().and_then(|at| {
        let start = usize::try_from(at.offset?).ok()?;
        let length = usize::try_from(at.length.unwrap_or(1)).ok()?;
        Some(start..start.saturating_add(length))
    });
    let mut evidence = Evidence::default();
    let (mut want_marks, mut got_marks) = (Marks::default(), Marks::default());
    if let (Some(want), Some(got)) = (&want_bytes, &got_bytes) {
        (want_marks.differ, got_marks.differ) = bytes::differences(want, got);
        got_marks.fold = true;
        evidence.note = bytes::difference_sentence(want, got);
        evidence.differ = evidence.note.is_some();
    } else if let (Some(want), Some(got)) = (want, got)
        && got.get("error").is_none()
    {
        let mut values = Vec::new();
        value_differences(String::new(), want, told(got), &mut values);
        // A difference at the root would only repeat the two values shown below.
        values.retain(|[path, ..]| !path.is_empty());
        evidence.more_values = values.len().saturating_sub(LISTED_VALUES);
        values.truncate(LISTED_VALUES);
        evidence.values = values;
    }
    want_marks.fields = want_bytes.as_ref().map(|want| Fields::of(outcome, want)).unwrap_or_default();
    // Do not show the same bytes twice.
    let as_sent = want_bytes.is_some() && sent.as_ref().and_then(|sent| sent.as_ref().ok()) == want_bytes.as_ref();
    evidence.at = at.is_some() && (matches!(sent, Some(Ok(_))) || want_bytes.is_some());
    if as_sent || sent.is_none() {
        want_marks.at = at.clone();
    }
    let marks = |bytes: &[u8], at| Marks { at, fields: Fields::of(outcome, bytes), ..Marks::default() };
    evidence.sent = match (bytes::wrong_request(outcome), sent.filter(|_| !as_sent)) {
        (Some(request), _) => Some(dump("the client's request", request, &marks(request, None))),
        (None, Some(Ok(bytes))) => Some(dump("sent", &bytes, &marks(&bytes, at))),
        (None, Some(Err(text))) => Some(plain("sent", text)),
        (None, None) => outcome.given.as_ref().map(|given| plain("given", &pretty(given))),
    };
    let show = |title, value: Option<&Json>, bytes: Option<Vec<u8>>, marks: &Marks| match (bytes, value) {
        (Some(bytes), _) => Some(dump(title, &bytes, marks)),
        (None, Some(Json::String(text))) => Some(plain(title, text)),
        (None, Some(value)) => Some(plain(title, &pretty(value))),
        (None, None) => None,
    };
    evidence.want = show(if as_sent { "want, as sent" } else { "want" }, want, want_bytes, &want_marks);
    evidence.got = show("got", got, got_bytes, &got_marks);
    evidence
}

/// The lines of a session's timeline.
pub fn timeline(outcome: &Outcome) -> Option<Vec<&str>> {
    let lines = outcome.got.as_ref().filter(|_| outcome.is_of_session() && outcome.want.is_none())?;
    lines.as_array()?.iter().map(Json::as_str).collect()
}

/// Parses a hex string, or an object whose only member is a hex string named `bytes` or `hex`.
pub fn bytes_in(value: &Json) -> Option<Vec<u8>> {
    match value {
        Json::String(hex) => bytes::parse(hex),
        Json::Object(members) if members.len() == 1 => {
            members.get("bytes").or(members.get("hex"))?.as_str().and_then(bytes::parse)
        }
        _ => None,
    }
}

/// Extracts the values from a result, without an adapter's count of leftover bytes or a broker's raw frame.
pub fn told(got: &Json) -> &Json {
    ["value", "values"].into_iter().find_map(|name| got.get(name)).unwrap_or(got)
}

/// Collects every leaf in which two values differ.
pub fn value_differences(path: String, want: &Json, got: &Json, found: &mut Vec<[String; 3]>) {
    match (want, got) {
        (Json::Object(want), Json::Object(got)) => {
            let names: Vec<_> = want.keys().chain(got.keys().filter(|name| !want.contains_key(*name))).collect();
            for name in names {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                pair_differences(path, want.get(name), got.get(name), found);
            }
        }
        (Json::Array(want), Json::Array(got)) => {
            for index in 0..want.len().max(got.len()) {
                pair_differences(format!("{path}[{index}]"), want.get(index), got.get(index), found);
            }
        }
        _ if want != got => found.push([path, brief(Some(want)), brief(Some(got))]),
        _ => {}
    }
}

fn pair_differences(path: String, want: Option<&Json>, got: Option<&Json>, found: &mut Vec<[String; 3]>) {
    match (want, got) {
        (Some(want), Some(got)) => value_differences(path, want, got, found),
        _ => found.push([path, brief(want), brief(got)]),
    }
}

/// Formats a value on one line, truncated to fit a table cell.
pub fn brief(value: Option<&Json>) -> String {
    // Rows use this marker when an expectation finds no value.
    let absent = json!({ "absent": true });
    let Some(value) = value.filter(|value| **value != absent) else { return "absent".into() };
    let text = value.to_string();
    match text.char_indices().nth(120) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

fn pretty(value: &Json) -> String {
    serde_json::to_string_pretty(value).expect("a JSON value can be written")
}

fn dump(title: &'static str, bytes: &[u8], marks: &Marks) -> Shown {
    Shown { title, note: bytes::length_note(bytes), html: bytes::html(bytes, marks), bytes: true }
}

fn plain(title: &'static str, text: &str) -> Shown {
    shortened(title, text, SHOWN_TEXT)
}

fn shortened(title: &'static str, text: &str, most: usize) -> Shown {
    let end = text.floor_char_boundary(most);
    let note = match end == text.len() {
        true => String::new(),
        false => format!("{} bytes of text, truncated: the first {end} are shown", text.len()),
    };
    let html = text[..end].replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    Shown { title, note, html, bytes: false }
}
