//! `verify`: checks a report bundle from someone else.

use super::{Cli, CommandResult, Exit, Failure};
use crate::output;
use crate::report::{self, bundle, words};
use crate::rows::{Outcome, PROGRAM, Results, Status, Verdict};
use clap::Parser as _;
use show::text::{counted, visible};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Check that a bundle from `certify --bundle` is unmodified, and optionally that its results can be reproduced.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  kafka-conform certify broker 127.0.0.1:9092 --bundle broker.zip
  kafka-conform verify broker.zip
  kafka-conform verify broker.zip --run 100

`--run` starts the command that the bundle names. Without it `verify` only prints the command: read it first.

Exit codes: 0 the bundle is verified; 1 it was modified, or the new results differ.")]
pub struct Args {
    /// The bundle
    file: PathBuf,
    /// Run N of the bundle's cases again, or `all`
    #[arg(long, value_name = "N|all", value_parser = sample)]
    run: Option<usize>,
    /// Seed for choosing the cases to run again
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
}

fn sample(text: &str) -> Result<usize, String> {
    if text == "all" { Ok(usize::MAX) } else { text.parse().map_err(|_| "give a number of cases, or all".to_owned()) }
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let name = args.file.display();
    if !args.file.is_file() {
        return Err(Failure::usage(format!("there is no file {name}")));
    }
    let before = match bundle::read(&args.file) {
        Ok(results) => results,
        Err(error) => return Err(Failure { exit: Exit::Failed, error: error.context(name.to_string()) }),
    };
    let cases = super::selection::cases_of(&before)?;
    let summary = report::terminal::summary(&before, &cases.infos(), None);
    output::print(&format!("{name} is unchanged.\n{summary}"))?;
    if before.run.cases_sha256 != *cases.sha256 {
        output::tell(format_args!("the bundle was made with different cases, by kafka-conform {}", before.run.suite));
    }
    let Some(peer) = before.peers.iter().find(|peer| peer.status == Status::Ran) else { return Ok(Exit::Expected) };
    let command = words::certify(PROGRAM, peer, "");
    let Some(wanted) = args.run else {
        output::print(&format!("judged by: {}\n", visible(&command)))?;
        return Ok(Exit::Expected);
    };
    // A sample of skipped cases would prove nothing.
    let ran = |outcome: &&Outcome| !matches!(outcome.verdict, Verdict::NotRun | Verdict::Unsupported);
    let judged: BTreeSet<&str> = before
        .outcomes
        .iter()
        .filter(|outcome| wanted == usize::MAX || ran(outcome))
        .map(|outcome| &*outcome.case)
        .collect();
    let chosen = choose(judged.into_iter().collect(), wanted, args.seed);
    // The run prints the path of its report, so the folder has to stay.
    let out = tempfile::Builder::new().prefix("kafka-conform-verify-").tempdir()?.keep();
    // Quote the ids, because a crafted bundle could use them to inject options.
    let chosen_only: Vec<String> = chosen.iter().map(|case| format!("--case={}", shell_words::quote(case))).collect();
    let select = format!("{} --out {}", chosen_only.join(" "), shell_words::quote(&out.to_string_lossy()));
    let words = shell_words::split(&words::certify(PROGRAM, peer, &select))?;
    output::tell(format_args!("judging {} again: {}", counted(chosen.len(), "case"), visible(&command)));
    Cli::try_parse_from(words)?.run()?;
    let after = super::report::load(&out)?;
    let outcomes = before.outcomes.iter().filter(|outcome| chosen.contains(&&*outcome.case)).cloned().collect();
    let diff = report::diff(&Results { outcomes, ..before }, &after);
    output::print(&format!("{diff}\n"))?;
    Ok(if diff.is_empty() { Exit::Expected } else { Exit::Failed })
}

/// Picks `wanted` ids pseudo-randomly, based on `seed`.
fn choose(mut ids: Vec<&str>, wanted: usize, seed: u64) -> BTreeSet<&str> {
    use std::hash::{DefaultHasher, Hash as _, Hasher as _};
    ids.sort_by_cached_key(|id| {
        let mut hasher = DefaultHasher::new();
        (seed, id).hash(&mut hasher);
        hasher.finish()
    });
    ids.into_iter().take(wanted).collect()
}
