//! Runs the workload of `stress` for the profiles that have a load.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar};

use crate::brokers::lease::Lease;
use crate::brokers::live::{Target, new_run_id};
use crate::history::event::Part;
use crate::history::workload::Settings;
use crate::profile::Load;
use crate::report::merge::add_load;
use crate::rows::{Peer, Results};
use crate::stress::{Entry, Plan};
use crate::{history, interop, output, progress};

/// Records in a second: a load that a small hosted cluster takes without a quota.
const RATE: u64 = 2000;
const PATIENCE: Duration = Duration::from_secs(60);

/// The work. The groups of Kafka 4 have their own profiles.
fn parts(load: Load) -> impl Iterator<Item = Part> {
    let with_transactions = (!load.is_plain).then_some([Part::Transactions, Part::Copy]);
    [Part::Produce, Part::Pipeline, Part::Groups].into_iter().chain(with_transactions.into_iter().flatten())
}

/// Adds the checks of the workload to the results of the cases, and leaves its history in `folder`.
pub(super) fn add(results: &mut Results, load: Load, target: &Target, folder: &Path) -> anyhow::Result<()> {
    let Some(peer) = results.peers.first().filter(|peer| peer.why.is_none() && !results.run.partial).cloned() else {
        return Ok(());
    };
    output::tell(format_args!("writing and reading {RATE} records a second for {} s, in two topics", load.seconds));
    let bar = progress::in_lines(progress::spinner(&MultiProgress::new(), "starting".to_owned()), ProgressBar::message);
    let target = Target { run_id: Some(new_run_id()), ..target.clone() };
    let tell = |line: &str| bar.suspend(|| output::tell(line));
    let lease = Lease::open(target.clone(), interop::settings(), &tell)?;
    let usual = Settings::new(&target.scratch_prefix([0; 6]), results.run.seed, RATE, PATIENCE);
    let settings = Settings { parts: parts(load).collect(), is_external: true, ..usual };
    let topics = settings.topics();
    let ran = Entry::of(&target).and_then(|entry| {
        let plan = Plan {
            target: &target,
            entry: &entry,
            settings,
            time: Duration::from_secs(load.seconds),
            // By default, a new group of Apache Kafka waits three seconds for further members.
            overtime: PATIENCE,
            faults: BTreeSet::new(),
            folder,
            own: None,
            has_exited: &|| false,
        };
        plan.run(results.run.clone(), peer.clone(), repeat(&peer, load), &bar)
    });
    bar.finish_and_clear();
    if !lease.broker().is_out_of_reach("the workload") {
        lease.broker().delete_topics(&topics);
    }
    let left = lease.close();
    match ran {
        Ok(()) => add_load(results, history::judge(&folder.join(history::FILE))?.results)?,
        Err(why) => output::tell(format_args!("the load did not run: {why:#}")),
    }
    if let Some(why) = left.unrestored {
        results.peers[0] = Peer { why: Some(why), unrestored: true, ..results.peers[0].clone() };
    }
    Ok(())
}

/// The arguments of `stress` that repeat the workload.
fn repeat(peer: &Peer, load: Load) -> Vec<String> {
    let is_of_cases = |option: &str| ["--allow-", "--pid ", "--vectors "].iter().any(|start| option.starts_with(start));
    let reached = peer.options.iter().filter(|option| !is_of_cases(option)).cloned();
    let work = Vec::from_iter(parts(load).map(crate::rows::word)).join(",");
    let own = [
        "--allow-writes".to_owned(),
        format!("--seconds {}", load.seconds),
        format!("--rate {RATE}"),
        format!("--work {work}"),
    ];
    reached.chain(own).collect()
}
