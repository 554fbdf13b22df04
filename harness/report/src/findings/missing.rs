//! The APIs that a profile needs and a broker lacks. Each is a finding, although no check of it has failed.

use std::collections::BTreeMap;

use codec::VersionRange;

use super::Finding;
use crate::summary::cells::{Offered, is_lack};
use crate::summary::matrix::Row;
use base::profile::{Claim, Edition, Stage};
use base::rows::{Outcome, Reason, Role};

#[derive(Clone, Copy)]
pub(crate) struct Missing {
    pub api: &'static str,
    /// The broker needs one of these.
    pub versions: VersionRange,
    /// Whether it has other versions.
    pub has_others: bool,
    /// Whether the run asked for a profile that needs it.
    pub is_demanded: bool,
}

impl Missing {
    pub fn title(self) -> String {
        let Missing { api, versions, .. } = self;
        let lack = if self.has_others { format!("the versions {versions} of {api}") } else { api.to_owned() };
        format!("The broker lacks {lack} (chapter {} of the specification)", Stage::of(api, None).chapter())
    }

    pub fn expected(self) -> String {
        format!("ApiVersions lists {} with one of the versions {}, and the broker serves it.", self.api, self.versions)
    }
}

/// Those of the profiles that the run names. Without any, a user's broker is held against `core`. The earliest stage comes first.
pub(crate) fn of<'a>(row: &Row<'a>) -> Vec<Finding<'a>> {
    let claim = Claim::of_run(row.run, row.peer.role).and_then(Result::ok);
    let profiles = match &claim {
        _ if row.peer.role != Role::Broker => Vec::new(),
        Some(claim) => claim.profiles.iter().filter(|(_, is_named)| *is_named).map(|(profile, _)| *profile).collect(),
        None => Vec::from_iter(row.peer.certified.then(|| Edition::latest().core(Role::Broker))),
    };
    let mut findings = BTreeMap::new();
    for (api, range) in profiles.into_iter().flat_map(|profile| &profile.versions) {
        let outcomes: Vec<&Outcome> = row.outcomes().filter(|one| one.api == *api && is_lack(one)).collect();
        let (versions, offered) =
            (range.parse().unwrap_or(VersionRange::NONE), Offered::of(api, outcomes.iter().copied()));
        let has_others = outcomes.iter().all(|one| one.reason() != Some(Reason::LacksApi));
        if !outcomes.is_empty() && (!has_others || !versions.iter().any(|version| offered.contains(version.0))) {
            let missing = Some(Missing { api, versions, has_others, is_demanded: claim.is_some() });
            findings.insert((Stage::of(api, None), api), Finding { cause: format!("lacks {api}"), outcomes, missing });
        }
    }
    findings.into_values().collect()
}
