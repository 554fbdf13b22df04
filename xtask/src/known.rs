//! `known`: runs the proofs of known deviations, groups the failures of a run by cause, and drafts private reports.

use super::selection::bundled_cases;
use super::{Adapters, CommandResult, Exit, Failure, globs};
use crate::report::drafts;
use anyhow::anyhow;
use base::interrupt::interrupted;
use base::output;
use base::peer::{PeerVersion, cause_of, manifests, symptom_pattern};
use base::rows::{Outcome, Results, Verdict, word};
use serde_json::json;
use show::text::{counted, visible};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Verify known deviations by running their proofs.
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    output: super::options::Output,
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Run the proof of each known deviation. A proof reproduces the fault without this suite
    ///
    /// Without options, this covers the peers that `matrix` judges by default.
    Verify {
        /// Run the proofs for these peers, by name, name@version or glob; repeatable
        #[arg(long, value_name = "NAME|GLOB")]
        peer: Vec<String>,
        /// Run the proofs for all peers. This is slow, because each peer is built first
        #[arg(long, conflicts_with = "peer")]
        all: bool,
    },
    /// Group the failures of a run by known deviation and by what went wrong
    ///
    /// Each group shows patterns for the `cause` key. Use it to check that all outcomes of an entry are one fault.
    Causes {
        /// The report folder of the run, its results.jsonl or a bundle
        results: PathBuf,
        /// Instead, update known.txt beside each peer's manifest: add the failures that one entry explains, and remove
        /// the checks that pass
        #[arg(long)]
        write_known: bool,
    },
    /// Print a private report for each product that has severe faults which nobody has reported. Do not publish this output
    ///
    /// Each draft says where to send it. After you have sent it, set `reported` in the manifest.
    Drafts {
        /// Include only these peers, by name or glob; repeatable
        #[arg(long, value_name = "NAME|GLOB")]
        peer: Vec<String>,
    },
}

const PROOF_DEADLINE: Duration = Duration::from_secs(300);

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    args.output.apply();
    match &args.what {
        What::Verify { peer, all } => verify(&args.adapters, peer, *all),
        What::Causes { results, write_known: false } => causes(&load(results)?),
        What::Causes { results, write_known: true } => write_lists(&args.adapters, &load(results)?),
        What::Drafts { peer } => print_drafts(&args.adapters, peer),
    }
}

fn print_drafts(adapters: &Adapters, named: &[String]) -> CommandResult {
    let (globs, all) = (globs(named)?, manifests(&adapters.outside)?);
    let chosen =
        Vec::from_iter(all.iter().map(|one| &**one).filter(|one| named.is_empty() || globs.matches(&one.name)));
    if chosen.is_empty() {
        return Err(Failure::nothing_selected("--peer selects no peer: `kafka-conform peers list` shows all peers"));
    }
    super::options::warn_unmatched("--peer", named, &Vec::from_iter(all.iter().map(|one| &one.name)), "peer")?;
    let drafts = drafts::of(&chosen, &bundled_cases()?.list());
    for draft in &drafts {
        output::result(&draft.render(), || json!(draft))?;
    }
    let faults = counted(drafts.iter().map(drafts::Draft::count).sum::<usize>(), "severe fault");
    output::tell(format!("{} with {faults} that nobody has reported", counted(drafts.len(), "draft")));
    Ok(Exit::Expected)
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
            let symptoms = BTreeSet::from_iter(outcomes.iter().copied().filter_map(symptom_pattern));
            let line = symptoms.iter().fold(line, |text, symptom| format!("{text}\n         {symptom:?}"));
            let json = || {
                json!({ "peer": peer, "why": why, "class": class, "cause": cause, "symptoms": symptoms,
                "count": outcomes.len(), "case": outcomes[0].case })
            };
            output::result(&format!("{}\n", visible(&line)), json)?;
        }
    }
    if entries.is_empty() {
        output::print("no check failed\n")?;
    }
    Ok(Exit::Expected)
}

fn verify(adapters: &Adapters, named: &[String], all: bool) -> CommandResult {
    let globs = globs(named)?;
    let (mut entries, mut reproduced, mut not_run, mut withheld) = (0, 0, 0, 0);
    // Several entries may share a proof, which can take minutes.
    let mut endings = BTreeMap::new();
    let manifests = manifests(&adapters.outside)?;
    let names = manifests.iter().flat_map(|one| one.versions.iter().map(|version| format!("{}@{version}", one.name)));
    super::options::warn_unmatched("--peer", named, &Vec::from_iter(names), "peer")?;
    for manifest in manifests {
        let pairs =
            manifest.known.iter().flat_map(|entry| manifest.versions.iter().map(move |version| (entry, version)));
        for (entry, version) in pairs.filter(|(entry, version)| entry.is_for(version)) {
            let peer = PeerVersion { manifest: manifest.clone(), version: version.clone() };
            let is_default = named.is_empty() && manifest.default.contains(version);
            if !all && !is_default && !globs.matches(&peer.name()) {
                continue;
            }
            let class = serde_json::to_value(entry.class).unwrap_or_default();
            let line = format!("{} {}: {}", peer.name(), class.as_str().unwrap_or_default(), entry.why);
            let print = |result: &str, text: &str| {
                output::result(
                    text,
                    || json!({ "peer": peer.name(), "class": class, "why": entry.why, "result": result }),
                )
            };
            if entry.withholds_proof() {
                withheld += 1;
                print("withheld", &format!("withheld until it is reported: {line}\n"))?;
                continue;
            }
            entries += 1;
            let Some(proof) = &entry.proof else {
                not_run += 1;
                print("not-run", &format!("not-run: the entry has no proof: {line}\n"))?;
                continue;
            };
            if let Some(missing) = peer.missing_tool_for(&proof.run) {
                not_run += 1;
                print("not-run", &format!("not-run: {missing}: {line}\n"))?;
                continue;
            }
            peer.build_if_changed()?;
            let ending = endings
                .entry((peer.name(), proof.run.clone()))
                .or_insert_with(|| peer.run_proof(&proof.run, PROOF_DEADLINE).map_err(|error| format!("{error:#}")));
            let shown = match ending {
                Ok(shown) => shown,
                Err(why) if interrupted() => return Err(anyhow!("{why}").into()),
                Err(why) => {
                    not_run += 1;
                    print("not-run", &format!("not-run: {}: {line}\n", visible(why)))?;
                    continue;
                }
            };
            if shown.contains(&proof.shows) {
                reproduced += 1;
                print("reproduced", &format!("reproduced: {line}\n"))?;
            } else {
                let shown = visible(&base::peer::cut(shown));
                print("not-reproduced", &format!("NOT REPRODUCED: {line}\n  the proof printed: {shown}\n"))?;
            }
        }
    }
    if entries == 0 {
        return Err(Failure::nothing_selected(match withheld {
            0 => "these peers have no known deviations: `kafka-conform peers list` shows all peers",
            _ => "no proof ran: each proof of these peers is withheld",
        }));
    }
    let rest = if not_run > 0 { format!(", {not_run} not run") } else { String::new() };
    output::print(&format!("{entries} entries, {reproduced} reproduced{rest}\n"))?;
    Ok(match (reproduced == entries, reproduced + not_run == entries) {
        (true, _) => Exit::Expected,
        (_, true) => Exit::Environment,
        _ => Exit::Failed,
    })
}
