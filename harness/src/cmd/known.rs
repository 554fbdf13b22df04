//! `known verify`: runs the proofs of known deviations.

use super::{Adapters, CommandResult, Exit, Failure};
use crate::output;
use crate::pattern::Globs;
use crate::peer::{PeerVersion, manifests};
use show::text::visible;
use std::time::Duration;

/// Verify known deviations by running their proofs.
#[derive(clap::Args)]
pub struct Args {
    #[command(flatten)]
    adapters: Adapters,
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
}

const PROOF_DEADLINE: Duration = Duration::from_secs(300);

/// Runs the command.
pub fn run(args: Args) -> CommandResult {
    let What::Verify { peer: named, all } = args.what;
    let globs = Globs::new(&named).map_err(|error| Failure::usage(format!("{error:#}")))?;
    let (mut entries, mut reproduced, mut not_run) = (0, 0, 0);
    for manifest in manifests(&args.adapters.outside)? {
        for entry in &manifest.known {
            let peer = PeerVersion { manifest: manifest.clone(), version: entry.version.clone() };
            let is_default = named.is_empty() && manifest.default.contains(&entry.version);
            if !all && !is_default && !globs.matches(&peer.name()) {
                continue;
            }
            let class = serde_json::to_value(entry.class).unwrap_or_default();
            let line = format!("{} {}: {}", peer.name(), class.as_str().unwrap_or_default(), entry.why);
            if entry.withholds_proof() {
                output::print(&format!("withheld until it is reported: {line}\n"))?;
                continue;
            }
            entries += 1;
            if let Some(missing) = peer.missing_tool() {
                not_run += 1;
                output::print(&format!("not-run: {missing}: {line}\n"))?;
                continue;
            }
            let Some(proof) = &entry.proof else {
                not_run += 1;
                output::print(&format!("not-run: the entry has no proof: {line}\n"))?;
                continue;
            };
            peer.build_if_changed()?;
            let shown = peer.run_proof(&proof.run, PROOF_DEADLINE)?;
            if shown.contains(&proof.shows) {
                reproduced += 1;
                output::print(&format!("reproduced: {line}\n"))?;
            } else {
                let shown = visible(&crate::peer::cut(&shown));
                output::print(&format!("NOT REPRODUCED: {line}\n  the proof printed: {shown}\n"))?;
            }
        }
    }
    if entries == 0 {
        return Err(Failure::nothing_selected(
            "these peers have no known deviations: `kafka-conform peers list` shows all peers",
        ));
    }
    let rest = if not_run > 0 { format!(", {not_run} not run") } else { String::new() };
    output::print(&format!("{entries} entries, {reproduced} reproduced{rest}\n"))?;
    Ok(match (reproduced == entries, reproduced + not_run == entries) {
        (true, _) => Exit::Expected,
        (_, true) => Exit::Environment,
        _ => Exit::Failed,
    })
}
