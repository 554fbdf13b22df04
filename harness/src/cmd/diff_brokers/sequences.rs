//! `diff-brokers --sequences`: prints each cause of a difference, and saves its case.

use std::fmt::Write as _;
use std::path::Path;
use std::sync::Mutex;

use codec::hex;
use indicatif::ProgressBar;
use serde_json::json;
use show::text::{counted, visible};

use super::{Known, Side, asked, described};
use base::parallel::locked;
use base::peer::broker::data::IN_MEMORY;
use base::rows::PROGRAM;
use base::{output, system};
use brokers::run::Settings;
use brokers::search::hunt::{Cause, Hunt, News};

/// The sequences that run at the same time.
const WORKERS: usize = 32;

/// Lets brokers that start from now on keep their files in memory, if there is room and the user has not chosen a folder.
/// Sequences create so many partitions that a disk costs a quarter of their speed.
pub(super) fn keep_files_in_memory(sequences: u64) {
    let needed = sequences.saturating_mul(256 << 10).saturating_add(2 << 30);
    let free = rustix::fs::statvfs(IN_MEMORY).map_or(0, |folder| folder.f_bavail.saturating_mul(folder.f_frsize));
    let has_room = free.min(system::available_memory().unwrap_or_default() / 2) >= needed;
    if has_room && std::env::var_os("TMPDIR").is_none() && tempfile::tempdir_in(IN_MEMORY).is_ok() {
        let _ = tempfile::env::override_temp_dir(Path::new(IN_MEMORY));
    }
}

/// Runs the sequences. Returns what was compared, in words.
pub(super) fn run(
    sides: &mut [Side; 2],
    settings: &Settings,
    sequences: u64,
    out: &Path,
    known: &Known,
) -> anyhow::Result<String> {
    let (targets, started) =
        (sides.each_ref().map(|side| side.target.clone()), sides.each_mut().map(|side| side.started.as_mut()));
    let started = Mutex::new(started);
    let restart = |side: usize| locked(&started)[side].as_mut().is_some_and(|broker| broker.kill_and_start().is_ok());
    let (targets, is_explained) = (targets.each_ref(), &known.explainer());
    let hunt = Hunt { targets, settings, sequences, workers: WORKERS, is_explained, restart: &restart };
    let bar = base::progress::counting(ProgressBar::new(sequences), "sequences");
    let (mut causes, mut saved, mut told) = (0, 0, Ok(()));
    let tally = hunt.run(&mut |news| {
        let result = match news {
            News::Played => {
                return {
                    bar.inc(1);
                    true
                };
            }
            News::Explained(found) => known.tell(vec![*found], None).map_err(Into::into),
            News::Cause(cause) => {
                (causes, saved) = (causes + 1, saved + usize::from(cause.case.is_some()));
                bar.suspend(|| tell(&cause, out, known))
            }
        };
        told = std::mem::replace(&mut told, Ok(())).and(result);
        told.is_ok()
    });
    bar.finish_and_clear();
    let tally = told.and(tally)?;
    if let Some(why) = tally.why_not_run.as_ref().filter(|_| tally.not_run > 0) {
        output::tell(visible(&format!("{} could not run: {why}", counted(tally.not_run, "sequence"))));
    }
    let mut text = format!(
        "The sequences had {}, and reached {} of API, error codes and state.\n{} found. {} gone at a slower pace.\n",
        counted(tally.steps, "step"),
        counted(tally.combinations, "combination"),
        counted(causes, "cause"),
        counted(tally.unsteady, "other difference"),
    );
    if saved > 0 {
        let folder = base::shell::quote(&out.display().to_string());
        let options = "--case 'broker/*/*/sequence-*' --level observed --allow-writes";
        writeln!(
            text,
            "{} saved. To run them: {PROGRAM} certify broker HOST:PORT --vectors {folder} {options}",
            counted(saved, "case")
        )?;
    }
    output::result(&text, || json!({ "type": "sequences", "causes": causes, "saved": saved, "tally": tally }))?;
    Ok(counted(tally.sequences, "sequence"))
}

fn tell(Cause { found, sequence, case, kills }: &Cause, out: &Path, known: &Known) -> anyhow::Result<()> {
    found.iter().for_each(|found| _ = known.is_open(&asked(&found.request, &found.difference), &found.difference));
    let file = case.as_ref().map(|(id, file)| save(id, &known.without_secrets(file), out)).transpose()?;
    let first = &found[0];
    let steps = Vec::from_iter(
        sequence.moves.iter().map(|one| format!("{} v{} {}", one.api, one.version, one.oddity).trim_end().to_owned()),
    );
    let configs = sequence.configs.iter().map(|(name, value)| format!(", with {name}={value}")).collect::<String>();
    let mut text = described(first, known.names, Some(&format!("the sequence {}{configs}", steps.join(", "))))
        .trim_end()
        .to_owned();
    if found.len() > 1 {
        write!(text, "\n  and {} in that response", counted(found.len() - 1, "more difference"))?;
    }
    match &file {
        _ if *kills => writeln!(
            text,
            "\n  The broker stopped serving. Tell its maintainers before you publish this (SECURITY.md).\n"
        )?,
        Some(file) => writeln!(text, "\n  saved as {file}\n")?,
        None => writeln!(text, "\n  not saved: no case that the first broker passes can say this\n")?,
    }
    Ok(output::result(&visible(&(known.blanked)(text)), || {
        known.without_secrets(&json!({
            "type": "difference", "api": first.request.api, "version": first.request.version.0, "path": first.difference.path,
            "case": case.as_ref().map(|(id, _)| id), "sent": hex(&first.request.frame), "values": first.difference.values,
            "steps": steps, "kills": kills, "file": file,
        }))
    })?)
}

/// Writes a case file, and returns its path.
fn save(id: &str, file: &serde_json::Value, out: &Path) -> anyhow::Result<String> {
    let path = out.join("broker").join(id.rsplit('/').next().unwrap_or_default()).with_extension("json");
    crate::cmd::saved_case::save(&path, &format!("{:#}\n", base::private::json(file.clone())))?;
    Ok(path.display().to_string())
}
