//! The failing exchange of a broker's finding, field by field.

use codec::MessageKind;
use show::{Kind, Message, Parts};

use crate::findings::exchanges::{self, Failing};
use crate::findings::values::cut;
use base::rows::{Outcome, segments};
use show::text::{counted, visible_line};

/// How many fields of a message are shown, apart from those that contain a wrong one.
const SHOWN: usize = 40;
/// How many of them come before the first wrong one.
const BEFORE: usize = 12;
const LONGEST_VALUE: usize = 120;

pub(super) struct Shown {
    pub title: String,
    pub rows: Vec<Field>,
}

#[derive(Clone, Default)]
pub(super) struct Field {
    pub depth: usize,
    /// Empty for the line that stands for omitted fields.
    pub name: String,
    pub value: String,
    pub is_wrong: bool,
    path: String,
}

/// The request and the response, as far as they decode.
pub(super) fn of(outcome: &Outcome) -> Vec<Shown> {
    let Some(Failing { api, version, request, response, field }) = exchanges::failing(outcome) else {
        return Vec::new();
    };
    let shown = |kind, title, bytes: &[u8], wrong: Option<&str>| {
        let protocol = definitions::bundled();
        let message =
            Message::read(protocol, protocol.api(&api, kind)?, version, Parts { size: true, header: true }, bytes)
                .ok()?;
        let mut fields = Vec::new();
        message.each_line(None, &mut |line| {
            let is_named = match line.kind {
                Kind::Records => !["length", "records"].contains(&&*line.name),
                kind => kind == Kind::Body && line.name.starts_with(char::is_uppercase),
            };
            if is_named || line.error.is_some() {
                let path = line.path.unwrap_or_default();
                let (is_wrong, value) = (line.error.is_some(), line.error.unwrap_or(line.value));
                let (name, value) = (visible_line(&line.name), cut(&visible_line(&value), LONGEST_VALUE));
                fields.push(Field { depth: line.depth, name, value, is_wrong, path });
            }
        });
        wrong.inspect(|path| mark(&mut fields, path));
        Some(Shown { title: format!("{title}: {api} v{version}"), rows: shortened(fields) })
    };
    let request = shown(MessageKind::Request, "Request", request, None);
    request
        .into_iter()
        .chain(response.and_then(|bytes| shown(MessageKind::Response, "Response", bytes, field)))
        .collect()
}

/// Marks the fields that the path of an expectation selects. If there is none, it marks the part that lacks it.
fn mark(fields: &mut [Field], path: &str) {
    let wanted = segments(path);
    let selected =
        |wanted: &[&str]| Vec::from_iter((0..fields.len()).filter(|at| selects(wanted, &fields[*at].path, fields)));
    let found = (1..=wanted.len()).rev().map(|length| selected(&wanted[..length])).find(|found| !found.is_empty());
    // An invariant names only the field.
    let named = || Vec::from_iter((0..fields.len()).filter(|at| fields[*at].name == path));
    found.unwrap_or_else(named).into_iter().for_each(|at| fields[at].is_wrong = true);
}

fn selects(wanted: &[&str], path: &str, all: &[Field]) -> bool {
    let own = segments(path);
    let fits = |(at, (wanted, segment)): (usize, (&&str, &&str))| {
        let Some((name, selector)) = wanted.trim_end_matches(']').split_once('[') else { return wanted == segment };
        let has = |pair: &str| {
            let (key, value) = pair.split_once('=').unwrap_or_default();
            let path = format!("{}.{key}", own[..=at].join("."));
            all.iter().any(|field| field.path == path && field.value.trim_matches('"').split(' ').next() == Some(value))
        };
        let is_element = segment.split_once('[').is_some_and(|(list, _)| list == name);
        wanted == segment
            || is_element && (selector.is_empty() || selector.contains('=') && selector.split(',').all(has))
    };
    wanted.len() == own.len() && wanted.iter().zip(&own).enumerate().all(fits)
}

/// Keeps the fields around the first wrong one, and those that contain it.
fn shortened(fields: Vec<Field>) -> Vec<Field> {
    let wrong = fields.iter().position(|field| field.is_wrong).unwrap_or(0);
    let first = wrong.saturating_sub(BEFORE).min(fields.len().saturating_sub(SHOWN));
    let top = fields.iter().map(|field| field.depth).min().unwrap_or(0);
    let contains_it =
        |at: usize| at < wrong && fields[at + 1..=wrong].iter().all(|later| later.depth > fields[at].depth);
    let kept =
        Vec::from_iter((0..fields.len()).map(|at| (at, (first..first + SHOWN).contains(&at) || contains_it(at))));
    let of_run = |run: &[(usize, bool)]| match run[0] {
        (_, true) => {
            Vec::from_iter(run.iter().map(|(at, _)| Field { depth: fields[*at].depth - top, ..fields[*at].clone() }))
        }
        _ => vec![Field { value: format!("… {}", counted(run.len(), "more field")), ..Field::default() }],
    };
    kept.chunk_by(|one, next| one.1 == next.1).flat_map(of_run).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_marks_its_field_or_the_part_that_lacks_it() {
        let lines = [
            ("T", ""),
            ("T[0]", ""),
            ("T[0].Id", "4"),
            ("T[0].Code", "0"),
            ("T[1]", ""),
            ("T[1].Id", "7"),
            ("T[1].Code", "3"),
        ];
        let marked = |path| {
            let field = |(path, value): (&str, &str)| {
                let name = path.rsplit('.').next().unwrap().to_owned();
                Field { name, path: path.to_owned(), value: value.to_owned(), ..Field::default() }
            };
            let mut fields = lines.map(field);
            mark(&mut fields, path);
            Vec::from_iter(fields.into_iter().filter(|field| field.is_wrong).map(|field| field.path)).join(" ")
        };
        assert_eq!([marked("T[1].Code"), marked("T[Id=7].Code")], ["T[1].Code"; 2]);
        assert_eq!([marked("T[].Code"), marked("Code")], ["T[0].Code T[1].Code"; 2]);
        assert_eq!(marked("T[0].Records[].Value"), "T[0]");
    }

    #[test]
    fn a_long_message_keeps_its_wrong_field_and_what_contains_that() {
        let field =
            |at: usize| Field { depth: at.min(1), name: at.to_string(), is_wrong: at == 330, ..Field::default() };
        let rows = shortened((0..350).map(field).collect());
        assert_eq!((&*rows[0].name, &*rows[1].value, rows.len()), ("0", "… 309 more fields", SHOWN + 2));
        assert!(rows.iter().any(|row| row.is_wrong));
    }
}
