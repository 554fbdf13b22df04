//! `known`: runs the proofs of known deviations, and drafts private reports.

mod drafts;

use anyhow::anyhow;
use base::interrupt::interrupted;
use base::output;
use base::peer::{PeerVersion, manifests};
use kafka_conform::cmd::selection::bundled_cases;
use kafka_conform::cmd::{Adapters, CommandResult, Exit, Failure, globs};
use serde_json::json;
use show::text::{counted, visible};
use std::collections::BTreeMap;
use std::time::Duration;

/// Run the proofs of known deviations, or draft the private reports of severe ones
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    adapters: Adapters,
    #[command(flatten)]
    output: kafka_conform::cmd::options::Output,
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
    kafka_conform::cmd::options::warn_unmatched(
        "--peer",
        named,
        &Vec::from_iter(all.iter().map(|one| &one.name)),
        "peer",
    )?;
    let drafts = drafts::of(&chosen, &bundled_cases()?.list());
    for draft in &drafts {
        output::result(&draft.render(), || json!(draft))?;
    }
    let faults = counted(drafts.iter().map(drafts::Draft::count).sum::<usize>(), "severe fault");
    output::tell(format!("{} with {faults} that nobody has reported", counted(drafts.len(), "draft")));
    Ok(Exit::Expected)
}

fn verify(adapters: &Adapters, named: &[String], all: bool) -> CommandResult {
    let globs = globs(named)?;
    let (mut entries, mut reproduced, mut not_run, mut withheld) = (0, 0, 0, 0);
    // Several entries may share a proof, which can take minutes.
    let mut endings = BTreeMap::new();
    let manifests = manifests(&adapters.outside)?;
    let names = manifests.iter().flat_map(|one| one.versions.iter().map(|version| format!("{}@{version}", one.name)));
    kafka_conform::cmd::options::warn_unmatched("--peer", named, &Vec::from_iter(names), "peer")?;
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
