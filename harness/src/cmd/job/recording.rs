//! Keeps the rows of a run on disk while it goes on.

use crate::catalogue::Catalogue;
use crate::cmd::Failure;
use crate::cmd::select::Select;
use crate::record::Recorder;
use crate::session::{Plan, Session, Unwritten, left_out, open_results};
use ::report;
use anyhow::{Context as _, anyhow};
use base::rows::Results;
use base::{interrupt, output};
use indicatif::ProgressDrawTarget;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Runs a session that handles Ctrl-C and appends to `results.jsonl`. Returns the report folder and the results.
pub(super) fn recorded<'r>(
    cases: &'r Catalogue,
    plan: &'r Plan,
    selected: BTreeSet<String>,
    select: &Select,
    run: impl FnOnce(Session<'r>) -> anyhow::Result<Results>,
) -> Result<(PathBuf, Results), Failure> {
    interrupt::catch_interrupts()?;
    if let Some(taken) = select.record.as_ref().filter(|record| record.symlink_metadata().is_ok()) {
        return Err(anyhow!("--record {}: it exists: give a new folder", taken.display()).into());
    }
    let folder = select.folder()?;
    let first = plan.row(cases, true);
    output::keep_asides(&folder, !plan.publish);
    let out = folder.clone();
    let mut recorder = Recorder::appending({
        let first = first.clone();
        move || open_results(&out, &first)
    });
    if let Some(folder) = &select.record {
        std::fs::create_dir(folder).with_context(|| format!("--record {}: give a new folder", folder.display()))?;
        let is_whole = plan.all_cases && left_out(cases, &selected).is_empty();
        recorder = recorder.keeping(folder.clone(), first, is_whole);
    }
    let session = Session::new(cases, plan, selected, recorder, ProgressDrawTarget::stderr());
    let error = match run(session) {
        Ok(results) => return Ok((folder, results)),
        Err(error) => error,
    };
    match error.downcast::<Unwritten>() {
        Err(error) => Err(error.into()),
        Ok(unwritten) => {
            // Try to save the results so far. Each file is replaced atomically, so a full disk cannot corrupt it.
            let told = match report::write(&folder, &unwritten.results, &cases.infos()) {
                Ok(()) => format!("a partial report is in {}", folder.display()),
                Err(error) => format!("writing a partial report also failed: {error}"),
            };
            Err(anyhow!("{unwritten}; {told}").into())
        }
    }
}
