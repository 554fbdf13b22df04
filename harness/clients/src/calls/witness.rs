//! Calls about topics and configs, in which a client meets deviations from Apache Kafka.

use std::sync::Arc;

use codec::ApiVersion;
use contract::{Deviation, Harm, Showing};

use super::{Client, ClientCase, Drive, judge, run};
use crate::sessions::witness::{End, Testimony};
use base::rows::{Class, Verdict};

/// The ids of the cases that are witnesses: ordinary calls, with a success and with an error.
pub const CASES: &str = "client/{create-topics,delete-topics,create-partitions,*-configs}/*/\
                         {topic,configs,validate-only,synonyms,documentation,broker,resource-error,each-error,two-resources-one-bad}";

/// Makes the call at the client's highest version, on a broker that shows these deviations.
pub fn meet(case: &ClientCase, deviations: &[Deviation], client: &Client, drive: Drive) -> Testimony {
    let (protocol, showing) = (definitions::bundled(), Arc::new(Showing::of(deviations.iter().cloned())));
    let has = |version: &ApiVersion| client.lacks(case, *version).is_none();
    let Some(version) = case.head.versions.iter().filter(has).last() else {
        return Testimony { met: showing.met(), end: End::Unclear };
    };
    let mut client = client.clone();
    client.showing = Some(showing.clone());
    let judgement = judge(protocol, case, version, &run(protocol, case, version, &client, drive));
    let suffers = |harm| End::Suffers(harm, judgement.detail.clone().unwrap_or_default());
    let end = match judgement.class {
        Some(Class::Crash | Class::Panic | Class::Hang | Class::Memory) => suffers(Harm::Severe),
        Some(Class::NoAnswer) => suffers(Harm::Stalls),
        Some(Class::TooStrict | Class::ErrorHidden) => suffers(Harm::Fails),
        // It has made its call, and only shows the odd value in a way of its own.
        Some(_) => End::Works,
        None if judgement.verdict == Verdict::Pass => End::Works,
        None => End::Unclear,
    };
    // A call passes each error on, so only an application could suffer from another one.
    let met = showing.met().into_iter().filter(|one| one.api() == case.head.api && !one.is_of_code());
    Testimony { met: met.collect(), end }
}
