//! The tables of versions that a broker may offer and still be conformant to `core`, and the vendors that `--like` imitates.

// - `with-API-up-to-N`: This API ends at version N, and all others are at their newest.
// - `with-versions-HASH`: Each API of the work ends at some version. Each pair of such ends is in one table.
//
// A client may refuse an API whose versions are all too old for it. It is then `unsupported`, if it sends only offered
// versions and reports an error.

use std::collections::BTreeMap;

use cases::kebab;
use codec::{ApiVersion, VersionRange};
use contract::Dialect;
use messages::owned::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, ApiVersionsRequest, ConsumerGroupHeartbeatRequest,
    EndTxnRequest, FetchRequest, FindCoordinatorRequest, HeartbeatRequest, InitProducerIdRequest, JoinGroupRequest,
    LeaveGroupRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest, OffsetFetchRequest, ProduceRequest,
    Request as _, SyncGroupRequest, TxnOffsetCommitRequest,
};

use super::plan::Plan;
use super::works::Work;
use super::{About, SessionCase, errors};
use crate::server::model;
use base::peer::session::Feature;
use base::profile::Edition;
use base::rows::Role;

/// A prime that is at least the number of APIs of a work, and of the versions of each.
const PRIME: usize = 17;
/// How many of the mixed tables of a work the covering sample has.
const SAMPLED: usize = 12;

/// The requests without which a client cannot do its work, in the order in which it first needs them.
pub fn requests(plan: &Plan) -> Vec<&'static str> {
    let (has_transactions, is_classic) = (plan.uses(Feature::Transactions), plan.uses(Feature::Group));
    let has_offsets = plan.uses(Feature::SendOffsets) || plan.uses(Feature::MemberOffsets);
    let (is_member, is_reader) = (plan.is_set("group"), plan.uses(Feature::Consumer));
    let all = [
        (MetadataRequest::API, true),
        (FindCoordinatorRequest::API, is_member || has_transactions),
        (InitProducerIdRequest::API, plan.uses(Feature::Idempotent) || has_transactions),
        (JoinGroupRequest::API, is_classic),
        (SyncGroupRequest::API, is_classic),
        (ConsumerGroupHeartbeatRequest::API, plan.uses(Feature::ConsumerProtocol)),
        (OffsetFetchRequest::API, is_member),
        (ListOffsetsRequest::API, is_member),
        (FetchRequest::API, is_reader),
        (AddPartitionsToTxnRequest::API, has_transactions && !plan.has_new_transactions),
        (ProduceRequest::API, plan.uses(Feature::Producer)),
        (AddOffsetsToTxnRequest::API, has_offsets && !plan.has_new_transactions),
        (TxnOffsetCommitRequest::API, has_offsets),
        (EndTxnRequest::API, has_transactions),
        (OffsetCommitRequest::API, is_member),
        (HeartbeatRequest::API, is_classic),
        (LeaveGroupRequest::API, is_classic),
    ];
    all.into_iter().filter_map(|(api, is_needed)| is_needed.then_some(api)).collect()
}

/// Says why no client could run a check on the broker of its dialect.
pub fn lack(case: &SessionCase, version: ApiVersion) -> Option<String> {
    let (plan, api) = (&case.plan, &*case.head.api);
    let offered = plan.dialect.cap(api);
    if let Some(lacking) = requests(plan).into_iter().chain([api]).find(|api| plan.dialect.cap(api).is_none()) {
        return Some(format!("the imitated broker lacks {lacking}"));
    }
    let is_lacking = offered.lowest().is_some_and(|lowest| lowest.0 > version.0)
        || plan.is_about_version && !offered.contains(version);
    is_lacking.then(|| format!("the imitated broker lacks version {version} of {api}"))
}

impl Plan {
    /// Lets the cluster imitate a vendor. Members keep their short session timeout, because the steps are timed by it.
    pub fn imitate(&mut self, vendor: &Dialect) {
        self.dialect = self.dialect.and(vendor);
        self.dialect.limits.retain(|name, _| !name.starts_with("group."));
    }
}

/// For each API of a work, the versions at which a conformant broker may end. `None` stands for the newest.
fn ends(work: Work) -> Vec<(&'static str, Vec<Option<i16>>)> {
    let demanded = &Edition::latest().core(Role::Broker).versions;
    let of_api = |api: &'static str| {
        let lowest = demanded.get(api)?.parse::<VersionRange>().ok()?.lowest()?.0;
        Some((api, (lowest..errors::request(api).version).map(Some).chain([None]).collect()))
    };
    requests(&work.blank()).into_iter().filter_map(of_api).collect()
}

fn case(work: Work, ends: impl Iterator<Item = (&'static str, Option<i16>)>) -> Option<SessionCase> {
    let ends = BTreeMap::from_iter(ends.filter_map(|(api, end)| Some((api, end?))));
    let listed = Vec::from_iter(ends.iter().map(|(api, end)| format!("{api} {end}"))).join(", ");
    let slug = match Vec::from_iter(&ends)[..] {
        [] => return None,
        [(api, end)] => format!("with-{}-up-to-{end}", kebab(api)),
        _ => format!("with-versions-{:08x}", crc32fast::hash(listed.as_bytes())),
    };
    let mut plan = work.around(&[], &[]);
    let cap = |(api, end): (&str, i16)| {
        (api.to_owned(), model::versions_of(api).intersect(VersionRange::new(ApiVersion(0), ApiVersion(end))))
    };
    plan.dialect.caps.extend(ends.into_iter().map(cap));
    let when = format!(" if the broker's versions end at {listed}");
    Some(work.case(&About::new(ApiVersionsRequest::API, "KIP-35"), (&slug, &when), plan))
}

pub fn cases() -> Vec<SessionCase> {
    let mut cases = BTreeMap::new();
    for work in [Work::Idempotent, Work::Group] {
        let ends = ends(work);
        let alone = ends.iter().flat_map(|(api, all)| all.iter().map(|end| (*api, *end)));
        let alone = alone.filter_map(|end| case(work, [end].into_iter()));
        // An orthogonal array: any two columns have each pair of numbers below the prime.
        let mixed = (0..PRIME * PRIME).filter_map(|row| {
            let number = |column: usize| (row / PRIME + column * (row % PRIME)) % PRIME;
            let table = ends.iter().enumerate().map(|(column, (api, all))| (*api, all[number(column) % all.len()]));
            Some(case(work, table)?.of_family(&format!("mixed versions {}", row % SAMPLED)))
        });
        for case in alone.chain(mixed) {
            cases.entry(case.head.slug.clone()).or_insert(case);
        }
    }
    cases.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pair_of_highest_versions_is_in_one_table() {
        let cases = cases();
        for work in [Work::Idempotent, Work::Group] {
            let tables =
                Vec::from_iter(cases.iter().filter(|case| case.plan.work == work).map(|case| &case.plan.dialect));
            let end = |table: &Dialect, api: &str| Some(table.caps.get(api)?.highest()?.0);
            let ends = ends(work);
            for (index, (one, of_one)) in ends.iter().enumerate() {
                for (other, of_other) in &ends[..index] {
                    let met = std::collections::BTreeSet::from_iter(
                        tables.iter().map(|table| (end(table, one), end(table, other))),
                    );
                    assert_eq!(met.len(), of_one.len() * of_other.len(), "{one} and {other}");
                }
            }
        }
    }
}
