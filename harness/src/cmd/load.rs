//! Runs the workload of `stress` for the profiles that have a load.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar};
use show::text::visible_line;

use crate::interop;
use crate::session::{Candidate, mark};
use crate::stress::{Entry, Plan};
use base::interrupt::interrupted;
use base::peer::Broker;
use base::peer::control::LastWords;
use base::profile::{Edition, Load, Standing};
use base::rows::{Class, Peer, Results, Role, Run};
use base::{output, progress};
use brokers::run::lease::Lease;
use brokers::run::{Target, new_run_id};
use brokers::stress;
use brokers::stress::event::Part;
use brokers::stress::workload::Settings;
use report::explain;
use report::merge::add_load;

/// Records in a second: a load that a small hosted cluster takes without a quota.
const RATE: u64 = 2000;
const PATIENCE: Duration = Duration::from_secs(60);
/// The folder of a report that has the histories of several brokers, each under its name.
const HISTORIES: &str = "load";

/// The work. The groups of Kafka 4 have their own profiles.
fn parts(load: Load) -> impl Iterator<Item = Part> {
    let with_transactions = (!load.is_plain).then_some([Part::Transactions, Part::Copy]);
    [Part::Produce, Part::Pipeline, Part::Groups].into_iter().chain(with_transactions.into_iter().flatten())
}

/// Adds the checks of the workload to the results of one broker, and leaves its history in `folder`.
pub(super) fn add(results: &mut Results, load: Load, target: &Target, folder: &Path) -> anyhow::Result<()> {
    let Some(peer) = results.peers.first().filter(|peer| peer.why.is_none() && !results.run.partial) else {
        return Ok(());
    };
    let (stressed, unrestored) = run(&results.run, peer, load, target, folder)?;
    if let Some(stressed) = stressed {
        add_load(results, stressed)?;
    }
    if let Some(why) = unrestored {
        results.peers[0] = Peer { why: Some(why), unrestored: true, ..results.peers[0].clone() };
    }
    Ok(())
}

/// Starts each bundled broker again that lacks only the load of `core`, and adds that load.
pub(super) fn complete_core(results: &mut Results, candidates: &[Candidate], report: &Path) -> anyhow::Result<()> {
    let core = Edition::latest().core(Role::Broker);
    let Some(load) = core.load else { return Ok(()) };
    for candidate in candidates {
        let name = candidate.name();
        let Some(peer) = broker_of(results, candidate) else { continue };
        let outcomes = results.outcomes.iter().filter(|one| one.role == Role::Broker && one.peer == name);
        if Standing::in_each([core].into_iter(), (&results.run, peer), outcomes).iter().all(Standing::lacks_only_load) {
            add_on_new_process(results, load, candidate, &report.join(HISTORIES).join(&name), true)?;
        }
    }
    Ok(())
}

/// The row of a candidate, if that is a broker whose cases ran to their end.
fn broker_of<'r>(results: &'r Results, candidate: &Candidate) -> Option<&'r Peer> {
    let is_it = |peer: &&Peer| (peer.role, &peer.peer) == (candidate.role(), &candidate.name());
    results.peers.iter().find(is_it).filter(|peer| peer.role == Role::Broker && peer.why.is_none() && !interrupted())
}

/// Like [`add`], for a bundled broker. With `is_public`, the results omit the bytes of unreported severe faults.
pub(super) fn add_on_new_process(
    results: &mut Results,
    load: Load,
    candidate: &Candidate,
    folder: &Path,
    is_public: bool,
) -> anyhow::Result<()> {
    let (Candidate::Manifest(bundled, _), Some(peer)) = (candidate, broker_of(results, candidate)) else {
        return Ok(());
    };
    std::fs::create_dir_all(folder).map_err(|error| explain(folder, error))?;
    let on_new_process = |broker: Broker| {
        let ran = run(&results.run, peer, load, &Target::of_started(&broker, bundled), folder);
        broker.stop();
        ran
    };
    match Broker::start(bundled).and_then(on_new_process) {
        Ok((Some(mut stressed), _)) => {
            // A short run may miss a rare fault, so it cannot show that a known one is gone.
            mark(&mut stressed, std::slice::from_ref(candidate), false, is_public);
            add_load(results, stressed)?;
        }
        Ok((None, _)) => {}
        Err(why) => output::tell(format_args!("{}: the load did not run: {why:#}", bundled.name())),
    }
    Ok(())
}

/// Returns the results, unless the workload did not start. Also returns what the suite could not restore.
fn run(
    of_cases: &Run,
    peer: &Peer,
    load: Load,
    target: &Target,
    folder: &Path,
) -> anyhow::Result<(Option<Results>, Option<String>)> {
    let (name, seconds) = (visible_line(&peer.peer), load.seconds);
    output::tell(format_args!("{name}: writing and reading {RATE} records a second for {seconds} s, in two topics"));
    let bar = progress::in_lines(
        progress::spinner(&MultiProgress::new(), "preparing the topics".to_owned()),
        ProgressBar::message,
    );
    let target = Target { run_id: Some(new_run_id()), ..target.clone() };
    let tell = |line: &str| bar.suspend(|| output::tell(line));
    let lease = Lease::open(target.clone(), interop::settings(), &tell)?;
    let usual = Settings::new(&target.scratch_prefix([0; 6]), of_cases.seed, RATE, PATIENCE);
    let settings = Settings { parts: parts(load).collect(), is_external: true, ..usual };
    let topics = settings.topics();
    let ran = Entry::of(&target).and_then(|entry| {
        let plan = Plan {
            target: &target,
            entry: &entry,
            settings,
            time: Duration::from_secs(seconds),
            // By default, a new group of Apache Kafka waits three seconds for further members.
            overtime: PATIENCE,
            faults: BTreeSet::new(),
            folder,
            own: None,
            has_exited: &|| target.last_words().is_some(),
        };
        plan.run(of_cases.clone(), peer.clone(), repeat(peer, load), &bar)
    });
    bar.finish_and_clear();
    if !lease.broker().is_out_of_reach("the workload") {
        lease.broker().delete_topics(&topics);
    }
    let unrestored = lease.close().unrestored;
    if let Err(why) = ran {
        output::tell(format_args!("{name}: the load did not run: {why:#}"));
        return Ok((None, unrestored));
    }
    let mut results = stress::judge(&folder.join(stress::FILE))?.results;
    // The history has stand-ins.
    results
        .outcomes
        .iter_mut()
        .filter_map(|one| one.story.as_mut())
        .for_each(|story| story.repeat = repeat(peer, load));
    add_log(&mut results, target.last_words());
    Ok((Some(results), unrestored))
}

/// Gives each crash the end of the broker's log, which no history has.
pub(super) fn add_log(results: &mut Results, last_words: Option<LastWords>) {
    let log = last_words.map(LastWords::lines).unwrap_or_default();
    let crashes = results.outcomes.iter_mut().filter(|one| one.role == Role::Broker && one.class == Some(Class::Crash));
    crashes.for_each(|crash| crash.log.clone_from(&log));
}

/// The arguments of `stress` that repeat the workload.
fn repeat(peer: &Peer, load: Load) -> Vec<String> {
    let is_of_cases = |option: &str| {
        ["--allow-", "--control ", "--pid ", "--max-topics ", "--vectors "]
            .iter()
            .any(|start| option.starts_with(start))
    };
    let bundled = (!peer.certified).then_some(&peer.peer);
    let reached = bundled.into_iter().chain(peer.options.iter().filter(|option| !is_of_cases(option))).cloned();
    let work = Vec::from_iter(parts(load).map(base::rows::word)).join(",");
    let own = [
        "--allow-writes".to_owned(),
        format!("--seconds {}", load.seconds),
        format!("--rate {RATE}"),
        format!("--work {work}"),
    ];
    reached.chain(own).collect()
}
