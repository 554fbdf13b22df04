//! Chooses the versions at which a client meets the derived cases: the highest plain and the highest flexible version
//! that it speaks. The other versions share most of their code with these, and would triple the run time.

use std::collections::BTreeMap;

use codec::{ApiVersion, MessageKind, MessageSpec, Protocol, VersionRange};

use super::derived::{self, Baseline};
use super::record::Record;
use super::run::{Client, Drive, run};
use super::{ClientCase, bootstrap};
use base::rows::{Reason, Verdict};

/// A case at one version.
pub type Check<'c> = (&'c ClientCase, ApiVersion);

impl Client {
    /// Returns the selected checks that this client runs. If the selection has derived cases at only some versions of
    /// an API, the user chose those versions, and all of them run.
    pub fn checks<'c>(
        &self,
        protocol: &'static Protocol,
        selected: Vec<Check<'c>>,
        drive: Drive<'_>,
    ) -> Vec<Check<'c>> {
        let mut versions: BTreeMap<&str, Vec<ApiVersion>> = BTreeMap::new();
        for (case, version) in selected.iter().filter(|(case, _)| case.baseline.is_some()) {
            versions.entry(&case.head.api).or_default().push(*version);
        }
        for (api, versions) in &mut versions {
            let Some(spec) = protocol.api(api, MessageKind::Response) else { continue };
            // An edition has all versions up to the newest of its time.
            let highest = versions.iter().copied().max_by_key(|version| version.0);
            let Some(newest) = highest.filter(|highest| cases::once_newest(spec).contains(highest)) else { continue };
            let valid_versions = spec.valid_versions.intersect(VersionRange::new(ApiVersion(0), newest));
            if valid_versions.iter().all(|version| versions.contains(&version)) {
                *versions = self.edges(protocol, &MessageSpec { valid_versions, ..MessageSpec::clone(spec) }, drive);
            }
        }
        let runs = |(case, version): &Check| {
            case.baseline.is_none() || versions.get(&*case.head.api).is_some_and(|versions| versions.contains(version))
        };
        selected.into_iter().filter(runs).collect()
    }

    /// The record of a check that [`Client::checks`] has left out.
    pub fn passed_over(&self, (case, version): Check) -> Record {
        let why = "the client meets this case at the highest plain and the highest flexible version that it speaks";
        match case.calls().find_map(|call| self.lacks(&call, version)) {
            Some(lack @ (Record::Skipped(Verdict::Unsupported, ..) | Record::Unasked(Verdict::Unsupported, _))) => lack,
            _ => Record::Skipped(Verdict::Unsupported, why.to_owned(), Reason::OtherVersions),
        }
    }

    /// Returns the client's highest version of each encoding. If it speaks no version, returns those of the definition,
    /// so that the cases show as unsupported.
    fn edges(&self, protocol: &'static Protocol, spec: &MessageSpec, drive: Drive<'_>) -> Vec<ApiVersion> {
        let highest = |versions: Vec<ApiVersion>| -> Vec<ApiVersion> {
            let of = |flexible| {
                versions.iter().filter(|of| spec.flexible_versions.contains(**of) == flexible).max_by_key(|of| of.0)
            };
            [false, true].into_iter().filter_map(of).copied().collect()
        };
        let (api, defined) = (spec.api_name(), highest(spec.valid_versions.iter().collect()));
        let spoken: Vec<ApiVersion> = if bootstrap().any(|first| first == api) {
            defined.iter().filter_map(|offered| self.picks(protocol, api, *offered, drive)).collect()
        } else {
            let operation = derived::call(protocol, api).map_or("", |call| call.operation);
            spec.valid_versions.iter().filter(|version| self.has_version(operation, api, *version)).collect()
        };
        if spoken.is_empty() { defined } else { highest(spoken) }
    }

    /// Returns the version of a bootstrap API that the client picks if the broker supports all up to `offered`.
    fn picks(
        &self,
        protocol: &'static Protocol,
        api: &str,
        offered: ApiVersion,
        drive: Drive<'_>,
    ) -> Option<ApiVersion> {
        let case = derived::unchanged(protocol, api, Baseline::One, offered)?;
        let Record::Driven(calls) = run(protocol, &case, offered, self, drive) else { return None };
        let requests = calls.iter().flat_map(|call| &call.exchanges).filter(|exchange| exchange.is_of(protocol, api));
        requests.filter_map(|exchange| Some(exchange.api?.1)).find(|version| version.0 <= offered.0)
    }
}
