//! The withdrawn editions. Their lists of checks are gone, so only its certificate says how a run of one has ended.

use serde::Deserialize;

use crate::pattern::name_and_version;
use crate::rows::{Conformance, Run};

const WITHDRAWN: [&str; 2] = ["2027.1", "2027.2"];

/// Says that an edition is withdrawn, and why.
pub fn withdrawal(edition: &str) -> Option<String> {
    let why = || format!("edition {edition} is withdrawn, because a broker that loses data could pass it");
    WITHDRAWN.contains(&edition).then(why)
}

/// The edition that a run has asked for, if it is withdrawn.
pub fn withdrawn_in(run: &Run) -> Option<&'static str> {
    let (_, edition) = run.profiles.first()?.split_once('@')?;
    WITHDRAWN.into_iter().find(|withdrawn| *withdrawn == edition)
}

#[derive(Deserialize)]
struct Certificate {
    profiles: Vec<Entry>,
}

#[derive(Deserialize)]
struct Entry {
    name: String,
    result: Conformance,
    #[serde(default)]
    not_tested: bool,
}

/// Fills in [`Run::claimed`] for a run of a withdrawn edition. Only then does it ask for the text of the certificate.
pub fn add_claims(run: &mut Run, certificate: impl FnOnce() -> Option<Vec<u8>>) {
    let text = withdrawn_in(run).and_then(|_| certificate());
    let Some(Certificate { profiles }) = text.and_then(|text| serde_json::from_slice(&text).ok()) else { return };
    let names = Vec::from_iter(run.profiles.iter().map(|word| name_and_version(word).0));
    let is_named = |name: &str| names.contains(&name) || name == "core" && names.contains(&"all");
    let demanded = profiles.into_iter().filter(|entry| is_named(&entry.name) || !entry.result.is_absent());
    let claim = |entry: Entry| (entry.name, if entry.not_tested { Conformance::NotTested } else { entry.result });
    run.claimed = demanded.map(claim).collect();
}
