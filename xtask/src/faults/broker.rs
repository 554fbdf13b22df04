//! Checks that the case written for each fault of a broker catches it, and that the model passes every case.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use super::titles;
use base::profile::{Claim, Edition, is_violation};
use base::rows::{Outcome, Role, Verdict};
use brokers::Case;
use codec::ApiVersion;
use kafka_conform::tester::fake_broker::{Fault, at_once, meet};

/// Number of brokers tested concurrently. Most of the time is spent waiting to confirm that nothing arrives.
const PARTS: usize = 32;
/// Faults that break only a `should` of a case in a profile, or are only unlike Apache Kafka, because no client suffers from them.
const HARMLESS: [&str; 2] = ["zstd-at-any-version", "password-comes-back"];

/// Returns the id of the case that caught each fault, or `None` if the designated case missed it.
pub fn check(faults: &'static [Fault], cases: &[Case]) -> anyhow::Result<Vec<Option<String>>> {
    let cases = &at_once(cases);
    let next = AtomicUsize::new(0);
    let work = || {
        let numbers =
            std::iter::from_fn(|| Some(next.fetch_add(1, Ordering::Relaxed)).filter(|number| *number < faults.len()));
        numbers.map(|number| Ok((number, caught(&faults[number], cases)?))).collect::<anyhow::Result<Vec<_>>>()
    };
    let found = thread::scope(|scope| {
        let workers: Vec<_> = (0..PARTS).map(|_| scope.spawn(work)).collect();
        workers.into_iter().map(joined).collect::<anyhow::Result<Vec<_>>>()
    })?;
    let found: BTreeMap<usize, Option<String>> = found.into_iter().flatten().collect();
    Ok(found.into_values().collect())
}

fn joined<T>(thread: thread::ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Runs the case that targets a fault, newest version first. If any edition has the case, the fault must violate the
/// newest one, which may be a draft.
fn caught(fault: &'static Fault, cases: &[Case]) -> anyhow::Result<Option<String>> {
    let (api, slug) = fault.case.split_once('/').unwrap_or_default();
    let about = cases.iter().filter(|case| case.head.slug == slug);
    let (broker, _identity) = meet(Some(fault), about.clone().any(|case| case.cluster.is_some()))?;
    let versions = about.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
    let mut versions: Vec<_> = versions
        .filter(|(case, version)| case.head.id(*version) == format!("broker/{api}/v{version}/{slug}"))
        .collect();
    let is_in = |editions: &[Edition], (case, version): &(&Case, ApiVersion)| {
        let id = case.head.id(*version);
        editions.iter().flat_map(|edition| edition.ids(Role::Broker)).any(|own| own == id)
    };
    let (all, newest) = (Edition::all(), &Edition::all()[Edition::all().len() - 1..]);
    let is_in_profile = versions.iter().any(|check| is_in(all, check)) && !HARMLESS.contains(&fault.name);
    versions.retain(|check| !is_in_profile || is_in(newest, check));
    let spare = Claim::parse(Role::Broker, &[format!("all@{}", newest[0].name)])?.spare_ids();
    let outcomes = versions.into_iter().rev().map(|(case, version)| broker.run_case(case, version));
    // A run of the profile would try no older version.
    let mut outcomes = outcomes.take_while(|one| one.verdict != Verdict::Pass || !spare.contains(&*one.case));
    let is_noted = |outcome: &Outcome| HARMLESS.contains(&fault.name) && !outcome.unlike_kafka.is_empty();
    let catches = |outcome: &Outcome| match is_in_profile {
        true => is_violation(outcome),
        false => outcome.class.is_some() || is_noted(outcome),
    };
    outcomes.find(catches).as_ref().map(titles::held).transpose()
}

/// Returns the failures of a correct broker, which must be empty.
pub fn control(cases: &[Case]) -> anyhow::Result<Vec<Outcome>> {
    // Run malformed-request cases separately: their hundreds of concurrent requests would delay the other cases.
    let (malformed, others): (Vec<Case>, Vec<Case>) = cases.iter().cloned().partition(Case::is_malformed);
    let (of_clusters, others): (Vec<Case>, Vec<Case>) = others.into_iter().partition(|case| case.cluster.is_some());
    Ok([held_against(&others, false)?, held_against(&of_clusters, true)?, held_against(&malformed, false)?].concat())
}

fn held_against(cases: &[Case], is_cluster: bool) -> anyhow::Result<Vec<Outcome>> {
    let run = |part: usize| -> anyhow::Result<Vec<Outcome>> {
        let (broker, _identity) = meet(None, is_cluster)?;
        let of_part = cases.iter().skip(part).step_by(PARTS);
        let all = of_part.flat_map(|case| case.head.versions.iter().map(move |version| (case, version)));
        let outcomes = all.map(|(case, version)| broker.run_case(case, version));
        // On a busy machine, a broker may time out once.
        let good = [Verdict::Pass, Verdict::Variant, Verdict::Unsupported, Verdict::Flaky];
        let is_wrong = |outcome: &Outcome| !good.contains(&outcome.verdict) && !outcome.lacks_precondition();
        Ok(outcomes.filter(is_wrong).collect())
    };
    thread::scope(|scope| {
        let parts: Vec<_> = (0..PARTS).map(|part| scope.spawn(move || run(part))).collect();
        let outcomes: anyhow::Result<Vec<Vec<Outcome>>> = parts.into_iter().map(joined).collect();
        Ok(outcomes?.concat())
    })
}
