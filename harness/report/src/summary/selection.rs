//! The cases that a run left out, and how it ran the others, as its command line says.

use std::collections::HashMap;
use std::sync::{LazyLock, Mutex};

use show::text::counted;

use base::api;
use base::case::ledger;
use base::parallel::locked;
use base::pattern::Globs;
use base::rows::Run;

/// For each area that `--skip` touches, a sentence with the number of checks.
type Skipped = HashMap<&'static str, String>;

/// The options with which the author of a certificate names the product, the author and the setup.
pub(crate) const STATEMENT: [&str; 3] = ["--product", "--author", "--setup"];

/// The options that change how the checks of a profile run. Their values name nothing of the user's.
const DECIDING: [&str; 5] = ["--jobs", "--max-topics", "--seed", "--level", "--time-limit"];
/// It gives the sessions of a client no more attempts than a baseline had.
const BY_BASELINE: &str = "--exit-by-baseline";

/// Those of them that the run was given.
pub fn deciding(run: &Run) -> Vec<String> {
    let by_baseline = words(run).any(|word| word == BY_BASELINE).then(|| BY_BASELINE.to_owned());
    quoted(run, &DECIDING).into_iter().chain(by_baseline).collect()
}

/// The words of the run's command line, without the command of an adapter.
fn words(run: &Run) -> impl Iterator<Item = String> + use<> {
    let words = shell_words::split(run.command.as_deref().unwrap_or_default()).unwrap_or_default();
    words.into_iter().take_while(|word| word != "--")
}

/// The values of an option in the run's command line.
pub fn values(run: &Run, option: &str) -> Vec<String> {
    let mut words = words(run);
    let mut values = Vec::new();
    while let Some(word) = words.next() {
        match word.strip_prefix(option) {
            Some("") => values.extend(words.next()),
            Some(rest) => values.extend(rest.strip_prefix('=').map(str::to_owned)),
            None => {}
        }
    }
    values
}

/// The run's `--case`, `--skip`, `--aspect` and `--profile`, quoted for a shell.
pub fn options(run: &Run) -> String {
    quoted(run, &["--case", "--skip", "--aspect", "--profile"]).join(" ")
}

/// Each use of these options in the run's command line, quoted for a shell.
pub fn quoted(run: &Run, options: &[&str]) -> Vec<String> {
    let quoted =
        |option| values(run, option).into_iter().map(move |glob| format!("{option} {}", shell_words::quote(&glob)));
    options.iter().copied().flat_map(quoted).collect()
}

/// Says how many bundled broker checks `--skip` names.
pub fn skipped(run: &Run) -> &'static Skipped {
    // Each part of a report asks, and there are thousands of checks.
    static FOUND: LazyLock<Mutex<HashMap<Vec<String>, &Skipped>>> = LazyLock::new(Mutex::default);
    let find = |globs: &Vec<String>| &*Box::leak(Box::new(count_by_area(globs).unwrap_or_default()));
    locked(&FOUND).entry(values(run, "--skip")).or_insert_with_key(find)
}

fn count_by_area(globs: &[String]) -> Option<Skipped> {
    let globs = Globs::new(globs).ok().filter(|_| !globs.is_empty())?;
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for facts in api::all() {
        let folder = format!("broker/{}/", cases::kebab(&facts.name));
        for area in ledger::ids(&folder).filter(|id| globs.matches(id)).filter_map(|id| api::area_of(&id, &facts.name))
        {
            *counts.entry(&area.name).or_default() += 1;
        }
    }
    Some(
        counts
            .into_iter()
            .map(|(area, count)| (area, format!("--skip left out {}", counted(count, "check"))))
            .collect(),
    )
}
