//! `report causes`: groups the failures of a run by cause, and lists the checks of known deviations.

use super::{Adapters, CommandResult, Exit, Failure};
use base::output;
use base::peer::{cause_of, manifests};
use base::rows::{Outcome, Results, Verdict, word};
use serde_json::json;
use show::text::{counted, visible};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// Group the failures of a run by known deviation and by what went wrong
///
/// Each group shows patterns for the `cause` key. Use it to check that all outcomes of an entry are one fault.
#[derive(clap::Args)]
pub(super) struct Args {
    /// The report folder of the run, its results.jsonl or a bundle
    results: PathBuf,
    /// Instead, update known.txt beside each peer's manifest: add the failures that one entry explains, and remove
    /// the checks that pass
    #[arg(long)]
    write_known: bool,
    #[command(flatten)]
    adapters: Adapters,
}

pub(super) fn run(args: &Args) -> CommandResult {
    let results = load(&args.results)?;
    if args.write_known { write_lists(&args.adapters, &results) } else { causes(&results) }
}

fn load(path: &Path) -> Result<Results, Failure> {
    let results = super::saved_run::load_counting(path, &mut Default::default())?;
    if results.outcomes.is_empty() {
        return Err(Failure::nothing_selected("the results have no outcomes"));
    }
    Ok(results)
}

fn write_lists(adapters: &Adapters, results: &Results) -> CommandResult {
    let mut exit = None;
    for manifest in manifests(&adapters.outside)? {
        let Some((path, changes)) = manifest.write_known_list(&results.outcomes)? else { continue };
        let (path, added, removed) = (path.display().to_string(), changes.added, changes.removed);
        let mut text = format!("{path}: {} added, {removed} removed\n", counted(added, "check"));
        for (check, fitting) in &changes.unassigned {
            text += &match fitting.is_empty() {
                true => format!("  {check}: it fits no entry with a list. Explain it in the manifest\n"),
                false => format!("  {check}: {} fit it. Add it to one of them by hand\n", fitting.join(" and ")),
            };
        }
        let unassigned = changes.unassigned.iter().map(|(check, fitting)| json!({ "case": check, "fits": fitting }));
        let json =
            json!({ "file": path, "added": added, "removed": removed, "unassigned": Vec::from_iter(unassigned) });
        output::result(&visible(&text), || json)?;
        exit = if changes.unassigned.is_empty() { exit.or(Some(Exit::Expected)) } else { Some(Exit::Failed) };
    }
    exit.ok_or_else(|| {
        Failure::nothing_selected("no peer of this run has a known deviation with an `id` and without `cases`")
    })
}

fn causes(results: &Results) -> CommandResult {
    let mut entries: BTreeMap<_, BTreeMap<_, Vec<&Outcome>>> = BTreeMap::new();
    for outcome in results.outcomes.iter().filter(|outcome| matches!(outcome.verdict, Verdict::Fail | Verdict::Known)) {
        let entry = (&outcome.peer, outcome.known.as_deref().unwrap_or("not listed"));
        entries.entry(entry).or_default().entry((outcome.class, cause_of([outcome]))).or_default().push(outcome);
    }
    for ((peer, why), groups) in &entries {
        output::print(&format!("{}: {}\n", visible(peer), visible(why)))?;
        for ((class, cause), outcomes) in groups {
            let class = class.map(word).unwrap_or_default();
            let line = format!("{:>6} {class} {cause:?}, such as {}", outcomes.len(), outcomes[0].case);
            let json = || json!({ "peer": peer, "why": why, "class": class, "cause": cause, "count": outcomes.len(), "case": outcomes[0].case });
            output::result(&format!("{}\n", visible(&line)), json)?;
        }
    }
    if entries.is_empty() {
        output::print("no check failed\n")?;
    }
    Ok(Exit::Expected)
}
