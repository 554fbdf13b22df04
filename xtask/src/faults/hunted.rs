//! Measures which faulty brokers generated sequences find, with no written case.

use std::sync::atomic::{AtomicUsize, Ordering};

use indicatif::ProgressBar;

use base::parallel::in_parts;
use base::rows::Level;
use brokers::Consent;
use brokers::run::{Settings, Target};
use brokers::search::hunt::{Cause, Hunt, News};
use brokers::search::sequences::apis;
use kafka_conform::tester::fake_broker::{Fault, start};

/// The brokers that are searched at the same time, and the sequences on each.
const PARTS: usize = 24;
const WORKERS: usize = 4;

/// Compares a faulty broker with a correct one, until the first cause or for this many sequences.
pub(crate) fn hunt(fault: Option<&'static Fault>, sequences: u64) -> anyhow::Result<Option<Box<Cause>>> {
    let target = |fault, name| anyhow::Ok(Target::new(vec![start(0, fault)?.0], name));
    let (correct, faulty) = (target(None, "correct")?, target(fault, "faulty")?);
    let consents = [Consent::Describe, Consent::Writes, Consent::Hostile].into();
    let settings = &Settings { seed: 1, consents, level: Level::Observed };
    let hunt = Hunt {
        targets: [&correct, &faulty],
        settings,
        sequences,
        workers: WORKERS,
        is_explained: &|_| false,
        restart: &|_| false,
    };
    let mut first = None;
    hunt.run(&mut |news| {
        if let News::Cause(cause) = news {
            first.get_or_insert(cause);
        }
        first.is_none()
    })?;
    Ok(first)
}

/// Hunts each of these faults whose case is about an API that sequences send.
pub(crate) fn hunt_all(
    faults: &'static [Fault],
    sequences: u64,
    bar: &ProgressBar,
) -> Vec<(&'static Fault, Option<Box<Cause>>)> {
    let apis = Vec::from_iter(apis(definitions::bundled()).into_iter().map(|api| cases::kebab(api) + "/"));
    let faults = Vec::from_iter(faults.iter().filter(|fault| apis.iter().any(|api| fault.case.starts_with(api))));
    let next = AtomicUsize::new(0);
    let work = |_| {
        let own = std::iter::from_fn(|| {
            let number = next.fetch_add(1, Ordering::Relaxed);
            faults
                .get(number)
                .copied()
                .inspect(|_| bar.set_message(format!("fault {} of {}", number + 1, faults.len())))
        });
        // A fault that keeps every sequence from starting counts as missed.
        Vec::from_iter(own.map(|fault| (fault, hunt(Some(fault), sequences).ok().flatten())))
    };
    let mut found = Vec::from_iter(in_parts(PARTS, work).into_iter().flatten());
    found.sort_by_key(|(fault, _)| (fault.case, fault.name));
    found
}
