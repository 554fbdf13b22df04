//! What became of the cases of earlier releases: `vectors/ids.txt` names successors, and `vectors/corrected.txt` lists
//! corrections.

use crate::case::bundled;
use crate::case::ledger::{self, Content};
use crate::rows::Run;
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

/// Keys as in `ids.txt`, or globs of such keys, each with the last release that had the case in an older form.
static CORRECTED: LazyLock<Vec<(&str, Release)>> = LazyLock::new(|| {
    let lines = bundled::text("corrected.txt").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(' ')).map(|(key, release)| (key, Release::named(release))).collect()
});

/// A release of the suite. Earlier ones are smaller.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Release(Vec<u64>);

impl Release {
    /// The first two releases both called themselves 0.1.0, so they go by their commits.
    pub fn named(name: &str) -> Release {
        Release(match name {
            "b277411" => vec![0, 0],
            "b55bd21" => vec![0, 1, 0],
            version => version.split(['.', '-']).map_while(|number| number.parse().ok()).collect(),
        })
    }

    /// This release.
    pub fn current() -> Release {
        Release::named(env!("CARGO_PKG_VERSION"))
    }

    /// The release that made a run. The first one wrote no start time.
    pub fn of(run: &Run) -> Release {
        Release::named(if run.suite == "0.1.0" && run.started.is_none() { "b277411" } else { &run.suite })
    }

    /// Whether a case or a rule was corrected between this release and `other`. `id` is a full case id or `rule/NAME`.
    pub fn differs_in(&self, other: &Release, id: &str) -> bool {
        let (between, key) = (self.min(other)..self.max(other), key_of(id));
        CORRECTED.iter().any(|(glob, last)| between.contains(&last) && pattern::matches(glob, &key))
    }
}

/// Returns the id that a case has today, if it was retired, or corrected between these releases.
pub fn changed(then: &Release, now: &Release, id: &str) -> Option<String> {
    successor(id).or_else(|| then.differs_in(now, id).then(|| id.to_owned()))
}

/// Drops the version from a case id.
fn key_of(id: &str) -> String {
    match id.split('/').collect::<Vec<_>>()[..] {
        [role, api, _, slug] => format!("{role}/{api}/{slug}"),
        _ => id.to_owned(),
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_correction_names_an_earlier_release() {
        for (key, last) in CORRECTED.iter() {
            assert!((Release::named("b277411")..Release::current()).contains(last), "{key}");
        }
    }
}
