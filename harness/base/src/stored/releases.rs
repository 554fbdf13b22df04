//! What earlier releases did in another way, although their files have today's keys. `vectors/corrected.txt` lists the
//! cases that were corrected since.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use crate::case::bundled;
use crate::files::LOCAL;
use crate::pattern;
use crate::rows::Run;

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
    fn named(name: &str) -> Release {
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

/// Drops the version from a case id.
pub(super) fn key_of(id: &str) -> String {
    match id.split('/').collect::<Vec<_>>()[..] {
        [role, api, _, slug] => format!("{role}/{api}/{slug}"),
        _ => id.to_owned(),
    }
}

fn is_before(run: &Run, release: &str) -> bool {
    Release::of(run) < Release::named(release)
}

/// Whether every later release can judge the transcripts of this run.
pub fn has_lasting_transcripts(run: &Run) -> bool {
    !is_before(run, "0.3.0")
}

/// Whether two runs may have other sentences for the same fault.
pub fn have_other_words(one: &Run, other: &Run) -> bool {
    Release::of(one) != Release::of(other) && (is_before(one, "0.3.0") || is_before(other, "0.3.0"))
}

/// Whether the public rows of this run may show the failures that `vectors/severe.toml` lists.
pub fn publishes_breaches(run: &Run) -> bool {
    is_before(run, "0.5.0")
}

/// Whether the certificate of this run lists the options that change how checks run.
pub fn certifies_options(run: &Run) -> bool {
    !is_before(run, "0.6.0")
}

/// Whether its release let options keep the cases of a profile apart, and they did. `values` has those of an option.
pub fn lacked_overlap(run: &Run, values: impl Fn(&str) -> Vec<String>) -> bool {
    let is_below = |option, least| values(option).iter().any(|value| value.parse().is_ok_and(|n: usize| n < least));
    is_before(run, "0.6.0") && (is_below("--jobs", 16) || is_below("--max-topics", 10))
}

/// Where a report may have a file that is not for publishing. Releases before 0.6.0 left it beside the pages.
pub fn places_of_local(report: &Path, name: &str) -> [PathBuf; 2] {
    [report.join(LOCAL).join(name), report.join(name)]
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
