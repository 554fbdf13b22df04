//! `report`: compare, merge and render runs.

use super::options::warn_unmatched;
use super::saved_run::{is_bundle, load_counting, load_for_pages, load_verdicts};
use super::selection::{cases_of, infos_of, tell_changes};
use super::{CommandResult, Exit, Failure, globs, submitted};
use crate::interop::page;
use ::report;
use base::peer::{Manifest, is_severe, manifests};
use base::rows::{Repeats, Results};
use base::writer::{self, Kind};
use base::{files, output};
use report::render::history::{self, Past};
use report::summary::Summary;
use report::summary::success::Success;
use report::{Dates, Merged};
use serde_json::json;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

/// Compare, merge and render the results of runs.
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    output: super::options::Output,
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Show the changes between two runs, each given as a report folder, its results.jsonl or a bundle
    Diff {
        /// The earlier run
        before: PathBuf,
        /// The later run
        after: PathBuf,
    },
    /// Merge runs of the same cases on different peers, or merge `interop` runs
    ///
    /// Somebody's bundle is checked as by `verify`, judged again from its transcripts, and marked as submitted.
    Merge {
        /// Output folder for the report
        #[arg(long, value_name = "DIR", default_value = "conform-report/merged")]
        out: PathBuf,
        /// Also merge runs whose cases differ, such as those of several nights
        #[arg(long)]
        any_cases: bool,
        /// Mark in the table of clients by brokers what this `interop` run has confirmed; repeatable
        #[arg(long, value_name = "DIR")]
        interop: Vec<PathBuf>,
        /// The results.jsonl or interop.jsonl files, the folders of their reports, or bundles
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Show many runs as one page: a row for each peer, a column for each run
    History {
        /// The HTML file to write
        #[arg(long, value_name = "FILE", default_value = "conform-report/history.html")]
        out: PathBuf,
        /// The report folders, results.jsonl files or bundles. Defaults to all report folders next to the output file
        folders: Vec<PathBuf>,
    },
    /// Print each finding of a run as an issue draft: how it affects users, and how to repeat it. A known deviation also has its proof
    Findings {
        /// Include only these peers, by name, name@version or glob; repeatable
        #[arg(long, value_name = "NAME|GLOB")]
        peer: Vec<String>,
        /// Include the details of severe faults, such as a crash or a way past a login. Do not publish this output: tell the peer's
        /// maintainers first
        #[arg(long)]
        private: bool,
        /// Include only what is new since this run: its report folder, results.jsonl or bundle
        #[arg(long, value_name = "DIR")]
        baseline: Option<PathBuf>,
        /// The report folder, its results.jsonl or a bundle
        run: PathBuf,
    },
    Causes(super::causes::Args),
    /// Regenerate the report from the results of a run
    Render {
        /// Output folder for the report
        #[arg(long, value_name = "DIR", default_value = "conform-report/rendered")]
        out: PathBuf,
        /// The report folder, its results.jsonl or a bundle
        file: PathBuf,
    },
}

/// Writes the report, and prints its result.
fn write(out: &Path, inputs: &[PathBuf], mut results: Results, mut repeats: Repeats, merged: &Merged) -> CommandResult {
    let success = super::saved_run::render(out, inputs, (&mut results, &mut repeats), merged)?;
    tell_changes(&results);
    let text = format!("result: {success}\nreport: {}\n", out.join("index.html").display());
    output::result(&text, || json!({ "result": success, "report": out.display().to_string() }))?;
    // Scripts publish the reports of failed runs too, so the exit code only says that the report was written.
    Ok(Exit::Expected)
}

/// The start of the earliest run of each peer.
fn dates_of(runs: &[Results]) -> Dates {
    let mut dates = Dates::new();
    for (results, started) in runs.iter().filter_map(|one| Some((one, one.run.started.as_ref()?))) {
        for peer in &results.peers {
            let date = dates.entry(peer.in_role()).or_insert_with(|| started.clone());
            *date = started.min(date).clone();
        }
    }
    dates
}

/// Whether each client of these `interop` runs has worked on its broker.
fn pairs_of(runs: &[PathBuf]) -> Result<BTreeMap<(String, String), bool>, Failure> {
    let mut pairs = BTreeMap::new();
    for run in runs {
        let wrong = |what: &dyn std::fmt::Display| Failure::usage(format!("--interop {}: {what}", run.display()));
        let rows =
            page::rows_of(run).ok_or_else(|| wrong(&"give the folder of an `interop` run, or its interop.jsonl"))?;
        for pair in page::read(&rows).map_err(|error| wrong(&error))? {
            pairs.extend(pair.works().map(|works| ((pair.client, pair.broker), works)));
        }
    }
    Ok(pairs)
}

fn success_of(results: &Results, repeats: &Repeats) -> Success {
    Summary::with(results, repeats.with(results).into_iter()).success
}

/// Loads the runs in `folders`, or in the folders next to `page` if `folders` is empty.
fn past(page: &Path, folders: Vec<PathBuf>) -> Result<Vec<Past>, Failure> {
    let beside = page.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let cannot = |path: &Path, error: &dyn Display| Failure::usage(format!("{}: {error}", path.display()));
    if !folders.is_empty() {
        fs::create_dir_all(beside).map_err(|error| report::explain(beside, error))?;
    }
    let beside = beside.canonicalize().map_err(|error| cannot(beside, &error))?;
    let folders = if folders.is_empty() {
        let entries = fs::read_dir(&beside).map_err(|error| cannot(&beside, &error))?;
        // Skip symlinks, or `latest` would duplicate a run.
        let entries = entries.filter_map(Result::ok).filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        entries.map(|entry| entry.path()).filter(|folder| folder.join("matrix.json").exists()).collect()
    } else {
        folders
    };
    let one = |folder: PathBuf| {
        let path = folder.join("matrix.json");
        let text = if path.is_file() {
            files::read_text(&path).map_err(|error| cannot(&path, &error))?
        } else {
            let mut repeats = Repeats::default();
            let results = load_verdicts(&folder, &mut repeats)?;
            Summary::with(&results, repeats.with(&results).into_iter()).to_json(&Default::default())
        };
        let mut past: Past = base::format::from_json(&text).map_err(|error| cannot(&path, &error))?;
        let folder = folder.canonicalize().map_err(|error| cannot(&folder, &error))?;
        let page = if folder.ends_with(report::ROWS) {
            folder.with_file_name("index.html")
        } else {
            folder.join("index.html")
        };
        let page = if folder.is_dir() || page.is_file() { page } else { folder };
        // A relative link names no more of this machine than it must.
        let common = page.iter().zip(&beside).take_while(|(one, other)| one == other).count();
        let up = beside.iter().skip(common).map(|_| "..".as_ref());
        past.page = PathBuf::from_iter(up.chain(page.iter().skip(common))).display().to_string();
        Ok(past)
    };
    folders.into_iter().map(one).collect()
}

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    match args.what {
        What::Causes(args) => super::causes::run(&args),
        What::Diff { before, after } => {
            let (mut of_before, mut of_after) = Default::default();
            let (before, after) = (load_verdicts(&before, &mut of_before)?, load_verdicts(&after, &mut of_after)?);
            let diff = report::diff::diff_with((&before, &of_before), (&after, &of_after));
            output::result(&format!("{diff}\n"), || json!(diff))?;
            match success_of(&before, &of_before).incomplete.or(success_of(&after, &of_after).incomplete) {
                _ if !diff.is_empty() => Ok(Exit::Failed),
                Some(why) => Err(anyhow::anyhow!("the runs are incomplete: {why}").into()),
                None => Ok(Exit::Expected),
            }
        }
        What::Merge { out, any_cases, interop, files } => {
            if let Some(files) = files.iter().map(|file| page::rows_of(file)).collect::<Option<Vec<_>>>() {
                report::folder::begin(&out, &files)?;
                page::merge(&out, &files)?;
                output::result(
                    &format!("report: {}\n", out.join("index.html").display()),
                    || json!({ "report": out.display().to_string() }),
                )?;
                return Ok(Exit::Expected);
            }
            let mut repeats = Repeats::default();
            let read = |file: &PathBuf| {
                if is_bundle(file) { submitted::load(file) } else { load_for_pages(file, &mut repeats) }
            };
            let mut runs = files.iter().map(read).collect::<Result<Vec<_>, _>>()?;
            if any_cases && runs.iter().any(|one| one.run.cases_sha256 != runs[0].run.cases_sha256) {
                runs.iter_mut().for_each(|one| "of several builds".clone_into(&mut one.run.cases_sha256));
            }
            let merged = Merged { dates: dates_of(&runs), pairs: pairs_of(&interop)? };
            write(&out, &files, report::merge(runs).map_err(Failure::usage)?, repeats, &merged)
        }
        What::History { out, folders } => {
            let runs = past(&out, folders)?;
            if runs.is_empty() {
                return Err(Failure::usage("found no reports: run `matrix` first, or name the report folders"));
            }
            let written = writer::write(&out, Kind::Page, history::render(runs));
            written.map_err(|error| report::explain(&out, error))?;
            output::result(
                &format!("history: {}\n", out.display()),
                || json!({ "history": out.display().to_string() }),
            )?;
            Ok(Exit::Expected)
        }
        What::Findings { peer, private, baseline, run } => {
            let mut repeats = Repeats::default();
            let mut results = match baseline {
                Some(baseline) => super::baseline::new_since(&baseline, &run)?,
                None => load_counting(&run, &mut repeats)?,
            };
            let globs = globs(&peer)?;
            results.outcomes.retain(|outcome| peer.is_empty() || globs.matches(&outcome.peer));
            results.peers.retain(|row| peer.is_empty() || globs.matches(&row.peer));
            if !peer.is_empty() && results.peers.is_empty() && results.outcomes.is_empty() {
                return Err(Failure::nothing_selected("--peer selects no peer of this run"));
            }
            warn_unmatched(
                "--peer",
                &peer,
                &Vec::from_iter(results.peers.iter().map(|row| &row.peer)),
                "peer of this run",
            )?;
            let outcomes =
                repeats.with(&results).into_iter().filter(|(name, _)| peer.is_empty() || globs.matches(name));
            let matrix = Summary::with(&results, outcomes);
            let mut text = String::new();
            if !output::is_json() {
                let manifests = manifests(&[])?;
                let manifests: Vec<&Manifest> = manifests.iter().map(|manifest| &**manifest).collect();
                let cases = infos_of(&results, &cases_of(&results)?);
                text = report::render::issues::render(&matrix, &cases, &manifests, private);
            }
            output::result(&text, || {
                let finding = |row, finding: &report::findings::Finding| {
                    let one = finding.one();
                    // The rest of an outcome, and the case of a severe fault, could be an exploit.
                    let is_withheld = finding.is_withheld() && !private;
                    let named =
                        finding.outcomes.iter().filter(|outcome| private || !is_withheld && !is_severe(outcome));
                    let cases = named.map(|outcome| &outcome.case);
                    json!({ "peer": one.peer, "role": one.role, "verdict": one.verdict, "class": one.class, "known": one.known,
                        "rule": finding.rule().filter(|_| !is_withheld).map(|rule| &rule.id),
                        "api": one.api, "checks": finding.outcomes.len(), "outcome": private.then_some(one),
                        "title": (!is_withheld).then(|| finding.title()), "cases": BTreeSet::from_iter(cases),
                        "cause": (!is_withheld).then_some(&finding.cause),
                        "anchor": (!is_withheld).then(|| report::render::html::cell_id(row, one)) })
                };
                let all = matrix.rows().flat_map(|row| row.findings.iter().map(move |one| finding(row, one)));
                json!({ "findings": Vec::from_iter(all) })
            })?;
            Ok(Exit::of_reading(&matrix.success))
        }
        What::Render { out, file } => {
            let mut repeats = Repeats::default();
            write(&out, std::slice::from_ref(&file), load_for_pages(&file, &mut repeats)?, repeats, &Merged::default())
        }
    }
}
