//! Turns responses of Apache Kafka into the rows of its answers.

use std::collections::{BTreeMap, BTreeSet};

use codec::{ApiVersion, VersionRange};

use crate::answers::{Beside, Row};
use crate::class::Class;
use crate::notes::NOTES;
use crate::place::with_exchange;

/// How many values it takes to believe that some versions or errors differ from the rest. Fewer may come from one case.
const EVIDENCE: usize = 20;

/// Collects what a broker has answered.
#[derive(Default)]
pub struct Learner {
    fields: BTreeMap<String, Field>,
}

struct Field {
    /// The field of the request on which it depends.
    deciding: Option<&'static str>,
    seen: BTreeMap<Option<Class>, Vec<Seen>>,
}

/// A class in one context, and how often it came.
#[derive(Clone, Copy)]
struct Seen {
    version: i16,
    error: i16,
    class: Class,
    count: usize,
}

impl Learner {
    /// Notes the frames of one exchange.
    pub fn hear(&mut self, request: &[u8], response: &[u8]) {
        with_exchange(request, response, |exchange, _, frame| {
            exchange.walk(&mut frame.body().value(), &mut |place, value| {
                let new = || Field { deciding: NOTES.deciding(place.field), seen: BTreeMap::new() };
                let field = self.fields.entry(place.field.to_owned()).or_insert_with(new);
                let seen = field.seen.entry(field.deciding.and_then(|name| place.asked(name))).or_default();
                let (version, error, [class, _]) = (place.version().0, place.error, place.classes_of(value));
                match seen.iter_mut().find(|one| (one.version, one.error, one.class) == (version, error, class)) {
                    Some(earlier) => earlier.count += 1,
                    None => seen.push(Seen { version, error, class, count: 1 }),
                }
            });
        });
    }

    /// A line for each row, with an empty line between APIs.
    pub fn text(&self) -> String {
        let (mut text, mut last_api) = (String::new(), None);
        for (name, field) in &self.fields {
            let api = name.split('.').next();
            if std::mem::replace(&mut last_api, api) != api {
                text.push('\n');
            }
            text.extend(field.rows().iter().map(|row| format!("{name}{row}\n")));
        }
        text
    }
}

impl Field {
    fn rows(&self) -> Vec<Row> {
        let mut rows = Vec::new();
        // The rows without a condition fit each request, so they come last.
        for (asked, seen) in self.seen.iter().rev() {
            let asked = self.deciding.map(str::to_owned).zip(*asked);
            let (plain, failed): (Vec<Seen>, Vec<Seen>) = seen.iter().partition(|one| one.error == 0);
            for (versions, seen) in by_versions(plain) {
                rows.push(Row { versions, asked: asked.clone(), beside: Beside::NoError, classes: classes(&seen) });
            }
            for (versions, seen) in by_versions(failed) {
                let row = |(beside, classes)| Row { versions, asked: asked.clone(), beside, classes };
                rows.extend(by_errors(&seen).into_iter().map(row));
            }
        }
        rows
    }
}

fn classes(seen: &[Seen]) -> Vec<Class> {
    BTreeSet::from_iter(seen.iter().map(|one| one.class)).into_iter().collect()
}

fn is_enough(seen: &[Seen]) -> bool {
    seen.iter().map(|one| one.count).sum::<usize>() >= EVIDENCE
}

/// All versions share their classes, unless the earlier and the later ones have none in common.
fn by_versions(seen: Vec<Seen>) -> Vec<(VersionRange, Vec<Seen>)> {
    let range = |lowest, highest| VersionRange::new(ApiVersion(lowest), ApiVersion(highest));
    for first_later in BTreeSet::from_iter(seen.iter().map(|one| one.version)) {
        let (earlier, later): (Vec<Seen>, Vec<Seen>) = seen.iter().partition(|one| one.version < first_later);
        let of_later = classes(&later);
        if is_enough(&earlier) && is_enough(&later) && earlier.iter().all(|one| !of_later.contains(&one.class)) {
            return vec![(range(0, first_later - 1), earlier), (range(first_later, i16::MAX), later)];
        }
    }
    Vec::from_iter((!seen.is_empty()).then_some((VersionRange::ALL, seen)))
}

/// An error that came often has only the classes that came beside it. Any other has those of all errors.
fn by_errors(seen: &[Seen]) -> Vec<(Beside, Vec<Class>)> {
    let (of_all, mut groups) = (classes(seen), BTreeMap::<_, Vec<i16>>::new());
    for error in BTreeSet::from_iter(seen.iter().map(|one| one.error)) {
        let own = Vec::from_iter(seen.iter().copied().filter(|one| one.error == error));
        if is_enough(&own) && classes(&own) != of_all {
            groups.entry(classes(&own)).or_default().push(error);
        }
    }
    let narrower = groups.into_iter().map(|(classes, errors)| (Beside::Errors(errors), classes));
    narrower.chain([(Beside::OtherErrors, of_all)]).collect()
}
