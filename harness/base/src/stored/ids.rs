//! What became of the cases of earlier releases. `vectors/ids.txt` names the successors of retired ones.

use std::collections::HashMap;

use super::releases::{Release, key_of};
use crate::case::ledger::{self, Content};
use crate::rows::{Aspect, Outcome};
use crate::{output, pattern};
use std::sync::LazyLock;

/// The key of each retired case that has a successor, with the name of that.
static SUCCESSORS: LazyLock<Vec<(&str, String)>> = LazyLock::new(|| {
    let successor = |(key, entry): (_, ledger::Entry)| match entry.content {
        Content::Retired(name) => Some((key, name?)),
        _ => None,
    };
    ledger::retired().filter_map(successor).collect()
});

/// Returns the id that a case has today, if it was retired, or corrected between these releases.
pub fn changed(then: &Release, now: &Release, id: &str) -> Option<String> {
    successor(id).or_else(|| then.differs_in(now, id).then(|| id.to_owned()))
}

pub fn is_retired(id: &str) -> bool {
    ledger::entry(&key_of(id)).is_some_and(|entry| !entry.is_live())
}

/// Returns the id of the case that replaces a retired one. The version may be a glob.
pub fn successor(id: &str) -> Option<String> {
    let Content::Retired(Some(slug)) = ledger::entry(&key_of(id))?.content else { return None };
    Some(format!("{}/{slug}", id.rsplit_once('/')?.0))
}

/// Replaces a retired id with its successor, and warns. A glob that ends in a retired name also selects the successors.
/// Any other text is returned unchanged.
pub fn current(id: &str) -> String {
    let warn = |new: &str| output::tell(format_args!("warning: {id} is retired; the suite uses its successor {new}"));
    if let Some(new) = successor(id) {
        warn(&new);
        return new;
    }
    let Some((_, slug)) = id.rsplit_once('/').filter(|_| pattern::is_glob(id)) else { return id.to_owned() };
    let version = id.rsplit('/').nth(1).filter(|part| part.starts_with('v')).unwrap_or("*");
    let successors = SUCCESSORS.iter().filter_map(|(key, new)| {
        let folder = key.strip_suffix(slug)?.strip_suffix('/')?;
        let is_meant = (0..=i8::MAX).any(|number| pattern::matches(id, &format!("{folder}/v{number}/{slug}")));
        is_meant.then(|| format!("{folder}/{version}/{new}"))
    });
    let successors = successors.collect::<Vec<_>>().join(",");
    if successors.is_empty() {
        return id.to_owned();
    }
    warn(&successors);
    format!("{{{id},{successors}}}")
}

/// Gives each row without an aspect the one that its case has today. `inputs` has the kind of each invalid input, by id.
pub fn add_aspects<'o>(outcomes: impl IntoIterator<Item = &'o mut Outcome>, inputs: &HashMap<String, &str>) {
    for outcome in outcomes.into_iter().filter(|outcome| outcome.aspect.is_none()) {
        let input = inputs.get(&outcome.case).or_else(|| inputs.get(&successor(&outcome.case)?));
        outcome.input = input.map(|input| (*input).to_owned());
        outcome.aspect = Some(Aspect::of(outcome.input.as_deref()));
    }
}
