//! The option `--only-failed` of `matrix` and `certify`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use super::Failure;
use base::output;
use base::pattern::is_glob;
use base::rows::{Outcome, Role, Verdict};

#[derive(clap::Args, Default)]
pub(super) struct OnlyFailed {
    /// Run only the checks that failed in this earlier report
    #[arg(long, value_name = "DIR", conflicts_with = "case")]
    only_failed: Option<PathBuf>,
}

impl OnlyFailed {
    /// Turns the option into the `cases` of `--case`. Call this before the run, which may replace the latest report.
    pub fn narrow(&self, cases: &mut Vec<String>, roles: &[Role]) -> Result<(), Failure> {
        let Some(path) = &self.only_failed else { return Ok(()) };
        let named = |failure: Failure| Failure::usage(format!("--only-failed {:#}", failure.error));
        let results = super::saved_run::load(path).map_err(named)?;
        let has_failed = |outcome: &&Outcome| {
            matches!(outcome.verdict, Verdict::Fail | Verdict::Known | Verdict::Flaky)
                && (roles.is_empty() || roles.contains(&outcome.role))
        };
        let (of_load, mut others): (Vec<_>, Vec<_>) =
            results.outcomes.iter().filter(has_failed).partition(|one| one.is_of_load());
        if others.iter().any(|one| one.race().is_some()) {
            output::tell(
                "--only-failed runs all checks of the broker again, because each one passes without the others",
            );
            others.extend(results.outcomes.iter().filter(|one| one.role == Role::Broker && !one.is_of_load()));
        }
        if !of_load.is_empty() {
            output::tell("--only-failed leaves out the checks under load: `stress` or a whole profile repeats them");
        }
        let ids = BTreeSet::from_iter(others.iter().map(|outcome| base::stored::ids::current(&outcome.case)));
        // A report may come from anybody, and a glob in it would select more.
        *cases = ids.into_iter().filter(|id| !is_glob(id)).collect();
        match cases.is_empty() {
            true => Err(Failure::nothing_selected(format!(
                "--only-failed {}: it has no failed check to run",
                path.display()
            ))),
            false => Ok(()),
        }
    }
}
