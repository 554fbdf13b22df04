//! Checks that no `must` fails a broker that makes a legal choice.

use std::collections::HashSet;

use base::parallel::in_parts;
use base::profile::{Edition, Profile, Standing, is_by_choice, is_violation};
use base::rows::{Conformance, Level, Outcome, Peer, Reason, Role, Run};
use brokers::run::LiveBroker;
use brokers::{Case, Consent};
use codec::ApiVersion;
use kafka_conform::tester::fake_broker::legal::{BLENDS, Blend};
use kafka_conform::tester::fake_broker::{at_once, meet};

/// The number of brokers that share the cases of one blend.
const PARTS: usize = 16;

/// One in so many of the cases that grow a quantity runs. Each takes the slow broker up to half a minute.
const GROWN_ONE_IN: usize = 17;

/// How often a soak sends its request here.
const ROUNDS: u32 = 12;

/// Returns what the suite wrongly holds against the legal variants, which must be empty.
pub(crate) fn check_legal(cases: &[Case]) -> anyhow::Result<Vec<String>> {
    let grows = |case: &Case| case.settings.iter().any(|setting| setting.grows());
    let (grown, mut cases): (Vec<Case>, Vec<Case>) = at_once(cases).into_iter().partition(grows);
    let ids = |case: &Case| Vec::from_iter(case.head.versions.iter().map(|version| case.head.id(version)));
    let sampled = HashSet::from_iter(grown.iter().flat_map(ids));
    // No legal choice depends on age.
    cases.iter_mut().flat_map(|case| &mut case.steps).for_each(|step| step.times = step.times.min(ROUNDS));
    cases.extend(grown.into_iter().step_by(GROWN_ONE_IN));
    let of_blends = in_parts(BLENDS.len(), |number| wrongs(&BLENDS[number], &cases, &sampled));
    Ok(of_blends.into_iter().collect::<anyhow::Result<Vec<_>>>()?.concat())
}

/// The profiles of each edition, also of a draft.
fn profiles() -> impl Iterator<Item = &'static Profile> {
    Edition::all().iter().flat_map(|edition| edition.of_role(Role::Broker))
}

/// Only some of the checks in `sampled` run.
fn wrongs(blend: &Blend, cases: &[Case], sampled: &HashSet<String>) -> anyhow::Result<Vec<String>> {
    let outcomes = run(blend, cases)?;
    let told = |one: &Outcome| format!("{}: {}", one.case, one.detail.as_deref().unwrap_or_default());
    let mut wrongs = Vec::from_iter(outcomes.iter().filter(|one| is_violation(one)).map(told));
    let ran = HashSet::<&str>::from_iter(outcomes.iter().map(|one| &*one.case));
    let (run, peer) = (Run::default(), Peer::that_ran("fake".to_owned(), Role::Broker));
    for standing in Standing::in_each(profiles(), (&run, &peer), outcomes.iter()) {
        let (name, result) = (standing.profile.title(), standing.conformance());
        // The run has no load.
        let is_partly_run =
            standing.profile.load.is_some() || standing.profile.checks().iter().any(|one| sampled.contains(&one.id));
        let lacks_only_those = result == Conformance::Incomplete && standing.doubt.is_none() && is_partly_run;
        if blend.profiles.contains(&&*standing.profile.name) && result != Conformance::Conformant && !lacks_only_those {
            wrongs.push(format!("{name} is {}: {:?} {:?}", result.words(), standing.lacks, standing.doubt));
        }
        for (why, ids) in standing.gaps.iter().filter(|_| !result.is_absent()) {
            let gaps = ids.iter().filter(|id| ran.contains(*id));
            wrongs.extend(gaps.map(|id| format!("{id} leaves {name} incomplete: {why}")));
        }
    }
    for (variant, case) in blend.variants.iter().filter_map(|variant| Some((variant, variant.case?))) {
        let glob = format!("broker/{}", case.replace('/', "/*/"));
        if !outcomes.iter().any(|one| is_by_choice(one) && base::pattern::matches(&glob, &one.case)) {
            wrongs.push(format!("{case} does not name the choice of {}", variant.name));
        }
    }
    Ok(wrongs.iter().map(|wrong| format!("{} and its blend: {wrong}", blend.variants[0].name)).collect())
}

fn run(blend: &Blend, cases: &[Case]) -> anyhow::Result<Vec<Outcome>> {
    let hooked = blend.broker();
    let profiles = profiles().filter(|one| blend.profiles.contains(&&*one.name));
    let demanded = HashSet::<&str>::from_iter(profiles.flat_map(|one| one.checks()).map(|check| &*check.id));
    let parts = in_parts(PARTS, |part| -> anyhow::Result<Vec<Outcome>> {
        let brokers = [meet(Some(hooked), false)?, meet(Some(hooked), true)?];
        let of_case = |case: &Case| {
            let (broker, _) = &brokers[usize::from(case.cluster.is_some())];
            let versions = case.head.versions.iter().filter(|version| demanded.contains(&*case.head.id(*version)));
            let outcomes = Vec::from_iter(versions.map(|version| broker.run_case(case, version)));
            if outcomes.is_empty() { Vec::from_iter(sample(broker, case)) } else { outcomes }
        };
        let musts = cases.iter().filter(|case| case.head.level == Level::Must);
        Ok(musts.skip(part).step_by(PARTS).flat_map(of_case).collect())
    });
    Ok(parts.into_iter().collect::<anyhow::Result<Vec<_>>>()?.concat())
}

/// Runs a case at the newest version that the broker has. No variant changes what hostile input does.
fn sample(broker: &LiveBroker, case: &Case) -> Option<Outcome> {
    let versions: Vec<ApiVersion> = case.head.versions.iter().filter(|_| case.consent != Consent::Hostile).collect();
    let mut outcomes = versions.into_iter().rev().map(|version| broker.run_case(case, version));
    outcomes.find(|outcome| outcome.reason() != Some(Reason::LacksVersion))
}
