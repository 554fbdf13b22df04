//! What earlier releases did in another way, although their files have today's keys.

use std::path::{Path, PathBuf};

use crate::files::LOCAL;
use crate::rows::Run;
use crate::stored::ids::Release;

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
