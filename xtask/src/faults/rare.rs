//! Checks that `stress` catches each rare fault of a broker.

use base::rows::{Level, Peer, Role, Run, Verdict};
use brokers::run::Target;
use brokers::stress::event::Part;
use brokers::stress::workload::Settings;
use brokers::stress::{self, FILE};
use clients::server::ScriptFile;
use clients::server::Server;
use indicatif::ProgressBar;
use kafka_conform::stress::{Entry, Plan};
use kafka_conform::tester::fake_broker::{Fault, RARE};
use std::collections::BTreeSet;
use std::time::Duration;

/// Stresses a new broker of three nodes, and returns the anomalies in the form of [`Fault::case`].
fn caught_by_stress(fault: Option<&'static Fault>, seed: u64, time: Duration) -> anyhow::Result<BTreeSet<String>> {
    const RATE: u64 = 4000;
    // Only the faults that stall wait for this long.
    const PATIENCE: Duration = Duration::from_secs(15);
    let (server, folder) =
        (Server::model(&ScriptFile::of_nodes(3), 0, fault.map(|fault| fault.hook))?, tempfile::tempdir()?);
    let (target, mut settings) =
        (&Target::new(vec![server.address()], "fake"), Settings::new("stress", seed, RATE, PATIENCE));
    // All faulty brokers run at once, and two more groups for each would take the time that its fault needs.
    if fault.is_some_and(|fault| !fault.case.ends_with("two-owners")) {
        settings.parts.retain(|part| !matches!(part, Part::ConsumerGroups | Part::MixedGroups));
    }
    let plan = Plan {
        target,
        entry: &Entry::of(target)?,
        settings,
        time,
        faults: [].into(),
        folder: folder.path(),
        own: None,
        has_exited: &|| false,
        overtime: Duration::ZERO,
    };
    plan.run(Run::default(), Peer::that_ran("fake".to_owned(), Role::Broker), Vec::new(), &ProgressBar::hidden())?;
    let judged = stress::judge(&folder.path().join(FILE))?;
    let outcomes = judged.results.outcomes.iter().filter(|outcome| outcome.level != Level::Observed);
    let failures = outcomes.filter(|outcome| matches!(outcome.verdict, Verdict::Fail | Verdict::Differs));
    let found = BTreeSet::from_iter(failures.map(|outcome| outcome.case.replace("broker/stress/v0/", "stress/")));
    if let Some(missed) = fault.filter(|fault| !found.contains(fault.case)) {
        let kept = folder.keep().join(FILE);
        base::output::tell(format_args!("{} was missed: {}\nhistory: {}", missed.name, judged.summary, kept.display()));
    }
    Ok(found)
}

/// Says for each rare fault whether `stress` finds its anomaly. Also returns what it finds without a fault.
pub(crate) fn check_rare(seed: u64, time: Duration) -> anyhow::Result<(Vec<Option<&'static str>>, BTreeSet<String>)> {
    let found = base::parallel::in_parts(RARE.len() + 1, |number| caught_by_stress(RARE.get(number), seed, time));
    let mut found = found.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
    let control = found.pop().unwrap_or_default();
    Ok((
        RARE.iter().zip(found).map(|(fault, found)| found.contains(fault.case).then_some(fault.case)).collect(),
        control,
    ))
}
