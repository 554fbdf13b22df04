//! Formats one deviation for a terminal: the expected result, the actual result and their differences.

use std::fmt::Write as _;

use serde_json::Value as Json;

use super::bytes;
use super::evidence::{brief, bytes_in, timeline, told, value_differences};
use crate::findings::{basis, values};
use crate::words::{place, word};
use base::profile::Rule;
use base::rows::{CaseInfo, Kind, Outcome, Role, kept};
use show::text::{counted, visible_line};

/// Bytes per line.
const ROW: usize = 16;
/// How many bytes of a message are shown if there is nothing to compare them with.
const SHOWN: usize = 128;
/// Redacted strings contain this pattern.
const BLANKED: &[u8] = b"****";
/// How many differing values are listed.
const VALUES: usize = 6;
/// How many operations of an anomaly are listed.
const OPERATIONS: usize = 20;
/// The faults of a request that only its bytes show.
const MISSHAPEN: [Kind; 2] = [Kind::MalformedRequest, Kind::IrregularRequest];

/// Formats an outcome in about ten lines. The last line shows `again`, the command that reproduces it.
pub fn text(outcome: &Outcome, case: Option<&CaseInfo>, again: &str) -> String {
    let mut text = format!("{} ({})\n", visible_line(&outcome.case), word(outcome.op));
    let mut line = |what: &str| _ = writeln!(text, "  {}", visible_line(what));
    if let Some(rule) = outcome.broken_invariant() {
        line(&format!("required of every response: {rule}"));
    } else if let Some(case) = case {
        line(&format!("required: {} [{}]", case.requires, case.cite.join("; ")));
    }
    if let Some(rule) = Rule::of_outcome(outcome) {
        line(&rule.to_string());
    }
    if let Some(basis) = basis::of_outcome(outcome, case) {
        line(&format!("basis: {basis}"));
    }
    if let Some(detail) = &outcome.detail {
        let class = outcome.class.map_or_else(|| word(outcome.verdict), word);
        line(&format!("{class}: {}", kept(detail.clone(), 1000)));
    }
    if let Some(place) = place(outcome) {
        line(&format!("at {place}"));
    }
    for operation in outcome.story.iter().flat_map(|story| &story.operations).take(OPERATIONS) {
        let node = operation.node.map(|node| format!(", at node {node}")).unwrap_or_default();
        line(&format!("{:>12}  {}{node}: {}", operation.time(), operation.process, kept(operation.what.clone(), 1000)));
    }
    let (want, got) = (outcome.want.as_ref(), outcome.got.as_ref());
    let compared = want.and_then(bytes_in).zip(got.and_then(bytes_in));
    if let Some(lines) = timeline(outcome) {
        lines.into_iter().for_each(|row| line(&kept(row.to_owned(), 400)));
    } else if let Some((want, got)) = &compared {
        compare(outcome, want, got).iter().for_each(|row| line(row));
    } else {
        if let Some(request) = bytes::wrong_request(outcome) {
            line("the client's request:");
            dump("", request, &bytes::Fields::of(outcome, request)).iter().for_each(|row| line(row));
        } else if let Some(sent) = outcome.sent.as_deref().and_then(bytes::parse) {
            // "Sent" would read as the client's request.
            let name = if outcome.role == Role::Client { "reply" } else { "sent" };
            dump(name, &sent, &bytes::Fields::of(outcome, &sent)).iter().for_each(|row| line(row));
        } else if let Some(given) = &outcome.given {
            line(&format!("given   {}", brief(Some(given))));
        }
        differing(want, got).iter().for_each(|row| line(row));
    }
    let _ = writeln!(text, "  again: {}", visible_line(again));
    text
}

/// What a codec or a client gave instead of the expected result, in few lines. It has bytes only if they are the fault.
pub fn difference(outcome: &Outcome) -> Vec<String> {
    let (want, got) = (outcome.want.as_ref(), outcome.got.as_ref());
    if let Some((want, got)) = want.and_then(bytes_in).zip(got.and_then(bytes_in)) {
        return compare(outcome, &want, &got);
    }
    if let Some(request) = got.and_then(|got| got.get("request")?.as_str()).and_then(bytes::parse) {
        let start = request.len().saturating_sub(1) / ROW * ROW;
        let rows = [start.saturating_sub(ROW), start].map(|start| row("sent", &request, start));
        let is_about_bytes = outcome.symptom().is_none_or(|symptom| MISSHAPEN.contains(&symptom.kind));
        return rows.into_iter().skip(usize::from(start == 0)).filter(|_| is_about_bytes).collect();
    }
    let input = match (&outcome.given, outcome.sent.as_deref().and_then(bytes::parse)) {
        _ if outcome.role != Role::Codec => None,
        (Some(given), _) => Some(format!("given   {}", brief(Some(given)))),
        (None, Some(sent)) if outcome.invalid_input().is_some() => Some(row("input", &sent, 0) + &more(&sent, 0)),
        _ => None,
    };
    let place = outcome.at.as_ref().filter(|_| outcome.role == Role::Client).map(|at| format!("at {}", at.path));
    input.into_iter().chain(place).chain(differing(want, got)).collect()
}

/// Shows the bytes around the first difference and names the field that contains it.
fn compare(outcome: &Outcome, want: &[u8], got: &[u8]) -> Vec<String> {
    let first = want.iter().zip(got).take_while(|(a, b)| a == b).count();
    let fields = bytes::Fields::of(outcome, want);
    let (field, start) = fields.at(first).unwrap_or(("", first));
    // Start at the field's first byte, unless the difference is too far from it.
    let start = if first - start < ROW / 2 { start } else { first - ROW / 2 };
    let note = bytes::difference_sentence(want, got).unwrap_or_default();
    let field = if field.is_empty() { String::new() } else { format!(", in {field}") };
    let mut rows = vec![format!("{note}{field}:")];
    rows.extend([("wanted", want), ("got", got)].map(|(name, bytes)| row(name, bytes, start) + &more(bytes, start)));
    let marks = (start..start + ROW).map(|at| if want.get(at) == got.get(at) { "   " } else { "^^ " });
    rows.push(format!("{:14}{}", "", marks.collect::<String>().trim_end()));
    rows
}

/// `got     0008  00 03 6c 61 62 00`.
fn row(name: &str, bytes: &[u8], start: usize) -> String {
    let digits = bytes.iter().skip(start).take(ROW).map(|byte| format!("{byte:02x}"));
    format!("{name:6}  {start:04x}  {}", digits.collect::<Vec<_>>().join(" "))
}

/// States how many bytes follow the row that begins at `start`.
fn more(bytes: &[u8], start: usize) -> String {
    match bytes.len().saturating_sub(start + ROW) {
        0 => " (end)".to_owned(),
        more => format!(" ({} more)", counted(more, "byte")),
    }
}

/// Dumps the beginning of a message, without a comparison.
fn dump(name: &str, bytes: &[u8], fields: &bytes::Fields) -> Vec<String> {
    let starts = (0..bytes.len().clamp(1, SHOWN)).step_by(ROW);
    let mut rows: Vec<String> =
        starts.clone().map(|start| row(if start == 0 { name } else { "" }, bytes, start)).collect();
    if let (Some(last), Some(start)) = (rows.last_mut(), starts.clone().next_back()) {
        *last += &more(bytes, start);
    }
    for (row, start) in rows.iter_mut().zip(starts) {
        *row = format!("{row:61}  {}", fields.in_row(start)).trim_end().to_owned();
    }
    if bytes.windows(BLANKED.len()).any(|window| window == BLANKED) {
        rows.push(format!("{:14}2a 2a 2a: a redacted string (a possible secret or a host name)", ""));
    }
    rows
}

/// Lists the values that differ. If the peer returned no value, shows its error or its frame.
fn differing(want: Option<&Json>, got: Option<&Json>) -> Vec<String> {
    let (Some(want), Some(got)) = (want, got) else {
        let named = [("wanted", want), ("got", got)];
        return named
            .iter()
            .filter_map(|(name, value)| Some(format!("{name:6}  {}", brief(Some((*value)?)))))
            .collect();
    };
    if let Some(error) = got.get("error") {
        return vec![format!("wanted  {}", brief(Some(want))), format!("got     the error {error}")];
    }
    if let Some(frame) = got.get("frame").and_then(Json::as_str).filter(|_| told(got).is_null()) {
        return match bytes::parse(frame) {
            Some(frame) => dump("got", &frame, &bytes::Fields::default()),
            None => vec![format!("got     {}", brief(got.get("frame")))],
        };
    }
    let mut found = Vec::new();
    match got.get("values").and_then(Json::as_object) {
        // A broker's expectations may be matchers, which have another form than the values.
        Some(wrong) => {
            let compared =
                |(path, got): (&String, &Json)| [path.clone(), values::value(&want[path], false), brief(Some(got))];
            found.extend(wrong.iter().map(compared));
        }
        None => value_differences(String::new(), want, told(got), &mut found),
    }
    let more = found.len().saturating_sub(VALUES);
    let mut lines: Vec<String> = found
        .iter()
        .take(VALUES)
        .map(|[path, want, got]| {
            let path = if path.is_empty() { String::new() } else { format!("{path}: ") };
            format!("{path}wanted {want}, got {got}")
        })
        .collect();
    if more > 0 {
        lines.push(format!("and {more} more values differ"));
    }
    lines
}
