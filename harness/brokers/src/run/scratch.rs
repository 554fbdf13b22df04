//! Lists and deletes the topics, groups, ACLs, quotas, users and open transactions that runs create on an external broker.
//!
//! The name of each contains the id of its run. Transactional ids stay: the protocol cannot delete them, and
//! the broker expires them.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use codec::ErrorCode;
use indicatif::ProgressBar;
use messages::owned::describe_client_quotas_response::EntryData as Quota;
use messages::owned::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest, ListGroupsRequest,
    ListTransactionsRequest, Request as _,
};
use show::text::counted;

use super::deletion::TOPICS_AT_ONCE;
use super::own_request::METADATA;
use super::{LiveBroker, Target};
use crate::transcript::Why;
use base::driver::{Caller, Driver, Error, Route, admin, transactions};
use base::interrupt::interrupted;

/// Written cases rebalance for at most 15 s, and generated sequences for 45 s.
const REBALANCE_WAIT: Duration = Duration::from_secs(50);

/// The kinds of resource that cases create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Transaction,
    Topic,
    Group,
    Acl,
    Quota,
    User,
}

impl Kind {
    /// In the order of deletion. An open transaction can hold offsets of a group, so it goes first. Groups go before topics:
    /// Apache Kafka 4.4.0 can fail to delete a share group whose topic has just been deleted.
    pub const ALL: [Kind; 6] = [Kind::Transaction, Kind::Group, Kind::Topic, Kind::Acl, Kind::Quota, Kind::User];

    fn noun(self) -> &'static str {
        match self {
            Kind::Transaction => "open transaction",
            Kind::Topic => "topic",
            Kind::Group => "group",
            Kind::Acl => "ACL",
            Kind::Quota => "quota",
            Kind::User => "user",
        }
    }

    /// The API that lists them.
    fn api(self) -> &'static str {
        match self {
            Kind::Transaction => ListTransactionsRequest::API,
            Kind::Topic => METADATA,
            Kind::Group => ListGroupsRequest::API,
            Kind::Acl => DescribeAclsRequest::API,
            Kind::Quota => DescribeClientQuotasRequest::API,
            Kind::User => DescribeUserScramCredentialsRequest::API,
        }
    }

    /// Returns the name of each resource, and for a quota its entry.
    fn list(self, broker: &mut dyn Caller) -> Result<Vec<(String, Quota)>, Error> {
        let names: Vec<String> = match self {
            Kind::Transaction => {
                let open = transactions::list(broker)?.into_iter().filter(|one| one.transaction_state == "Ongoing");
                open.map(|one| one.transactional_id).collect()
            }
            Kind::Topic => admin::metadata(broker, None)?.topics.into_iter().filter_map(|topic| topic.name).collect(),
            // The error of one loading partition comes with the groups of the others.
            Kind::Group => broker
                .ask(Route::Any, &ListGroupsRequest::default())?
                .groups
                .into_iter()
                .map(|group| group.group_id)
                .collect(),
            Kind::Acl => admin::acl_resources(broker)?,
            Kind::User => admin::scram_users(broker, None)?.into_iter().map(|user| user.user).collect(),
            Kind::Quota => {
                let quotas =
                    broker.call(Route::Any, &DescribeClientQuotasRequest::default())?.entries.into_iter().flatten();
                return Ok(quotas
                    .filter_map(|quota| Some((quota.entity.first()?.entity_name.clone()?, quota)))
                    .collect());
            }
        };
        Ok(names.into_iter().map(|name| (name, Quota::default())).collect())
    }
}

/// A resource that a run created.
#[derive(Clone)]
pub(super) struct Scratch {
    kind: Kind,
    name: String,
    /// The id of that run.
    pub run: String,
    /// For a quota: its entry in the broker's list.
    quota: Quota,
    /// Whether its coordinator is another node than the one under test.
    is_elsewhere: bool,
}

/// The scratch resources of all runs on a cluster.
#[derive(Default)]
pub(super) struct Listing {
    pub found: Vec<Scratch>,
    /// Why there may be more: the first request without an answer.
    pub gap: Option<String>,
}

impl Listing {
    fn add(&mut self, target: &Target, kind: Kind, listed: Vec<(String, Quota)>, is_elsewhere: bool) {
        for (name, quota) in listed {
            let is_new = !is_elsewhere || !self.found.iter().any(|one| one.kind == kind && one.name == name);
            if let Some(run) = target.run_of(&name).filter(|_| is_new).map(str::to_owned) {
                self.found.push(Scratch { kind, name, run, quota, is_elsewhere });
            }
        }
    }
}

/// What became of the resources that the suite tried to delete.
#[derive(Default)]
pub(super) struct Deletion {
    pub deleted: Vec<Scratch>,
    /// Those that may still exist.
    pub left: Vec<Scratch>,
    /// Why the first of them stays. `None` if none stays.
    pub why: Option<String>,
}

/// The length of the time in a run id. The ids of releases before 0.4.0 end there.
const TIME_DIGITS: usize = 11;
const RANDOM_DIGITS: usize = 8;

/// Returns an id for a run that starts now: the time in milliseconds and a random number, in hex.
pub fn new_run_id() -> String {
    let random = getrandom::u32().unwrap_or_else(|_| std::process::id());
    format!("{:0TIME_DIGITS$x}{random:0RANDOM_DIGITS$x}", chrono::Utc::now().timestamp_millis())
}

/// How long ago a run began.
pub(super) fn age(run: &str) -> Duration {
    let began = run.get(..TIME_DIGITS).and_then(|time| u64::from_str_radix(time, 16).ok()).unwrap_or(u64::MAX);
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().saturating_sub(Duration::from_millis(began))
}

/// Returns the prefix for the names of scratch resources. `case` distinguishes the cases of one run.
pub fn scratch_prefix(run: Option<&str>, case: [u8; 6]) -> String {
    format!("conform{}-{}", run.map(|id| format!("-{id}")).unwrap_or_default(), codec::hex(&case))
}

/// Returns the run id in a name that starts with a [`scratch_prefix`].
pub(super) fn run_of(name: &str) -> Option<&str> {
    let (run, rest) = name.strip_prefix("conform-")?.split_once('-')?;
    let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let has_length = [TIME_DIGITS, TIME_DIGITS + RANDOM_DIGITS].contains(&run.len());
    (has_length && is_hex(run) && is_hex(rest.get(..12)?)).then_some(run)
}

/// Counts resources by kind, as in `1 group, 2 topics`.
pub(super) fn summary(resources: &[Scratch]) -> String {
    let of_kind = |kind: Kind| {
        let count = resources.iter().filter(|resource| resource.kind == kind).count();
        (count > 0).then(|| counted(count, kind.noun()))
    };
    Kind::ALL.into_iter().filter_map(of_kind).collect::<Vec<_>>().join(", ")
}

/// A rebalance also waits for a member that has only received its id (KIP-394). No response lists such a member. So if a
/// killed run has left one, the group is not empty until the rebalance ends.
fn delete_group_after_rebalance(broker: &mut dyn Caller, group: &str, deadline: Instant) -> Result<(), Error> {
    loop {
        match admin::delete_group(broker, group) {
            Err(Error::Refused(_, ErrorCode::NON_EMPTY_GROUP)) if Instant::now() < deadline && !interrupted() => {
                // Each attempt opens several connections, so it waits much longer than `driver::retrying` does.
                std::thread::sleep(Duration::from_millis(500));
            }
            deleted => return deleted,
        }
    }
}

impl LiveBroker<'_> {
    /// Lists the scratch resources of all runs. It stops if the broker no longer answers.
    pub(super) fn list_scratch(&self, kinds: &[Kind]) -> Listing {
        let mut listing = Listing::default();
        for &kind in kinds.iter().filter(|kind| self.highest(kind.api()).is_some()) {
            match self.own(|broker| kind.list(broker)) {
                Ok(listed) => listing.add(&self.target, kind, listed, false),
                // A broker that refuses, for example because it has no authorizer, has none of ours.
                Err(failed) if matches!(failed.why, Why::Error(_)) => {}
                Err(failed) => {
                    listing.gap.get_or_insert(failed.what);
                    if self.is_out_of_reach("the cleanup") {
                        break;
                    }
                }
            }
            // Each node lists only what it coordinates.
            if matches!(kind, Kind::Transaction | Kind::Group) {
                for listed in self.on_other_nodes(|node| kind.list(node)) {
                    match listed {
                        Ok(listed) => listing.add(&self.target, kind, listed, true),
                        Err(why) => listing.gap = listing.gap.or(Some(why.to_string())),
                    }
                }
            }
        }
        listing
    }

    /// Does `work` on each other node of the cluster. A node that refuses is left out.
    pub(super) fn on_other_nodes<T>(&self, work: impl Fn(&mut Driver) -> Result<T, Error>) -> Vec<anyhow::Result<T>> {
        let Some(nodes) = self.nodes().ok().filter(|nodes| nodes.count > 1) else { return Vec::new() };
        let drivers = match self.driver().at_each_node() {
            Ok(drivers) => drivers,
            Err(error) => return vec![Err(error.into())],
        };
        let mut results = Vec::new();
        for (id, driver) in drivers.into_iter().filter(|(id, _)| Some(i64::from(*id)) != nodes.own) {
            match driver.map_err(Error::from).and_then(|mut driver| work(&mut driver)) {
                Err(Error::Refused(..)) => {}
                result => results.push(result.map_err(|error| anyhow::anyhow!("node {id}: {error}"))),
            }
        }
        results
    }

    /// Deletes resources in the given order.
    pub(super) fn delete_scratch(&self, resources: Vec<Scratch>) -> Deletion {
        let bar = base::progress::counting(ProgressBar::new(resources.len() as u64), "resources removed");
        let deadline = Instant::now() + REBALANCE_WAIT;
        let mut deletion = Deletion::default();
        for of_kind in resources.chunk_by(|one, next| one.kind == next.kind) {
            // An API that times out would do so for each of hundreds of resources.
            let mut has_timed_out = false;
            for batch in of_kind.chunks(if of_kind[0].kind == Kind::Topic { TOPICS_AT_ONCE } else { 1 }) {
                let waits = self.waits();
                let deleted = match has_timed_out || self.is_gone() {
                    true => Err("the broker does not answer".to_owned()),
                    false => self.delete(batch, deadline),
                };
                if let Err(why) = deleted {
                    deletion.left.extend_from_slice(batch);
                    deletion.why.get_or_insert(why);
                    has_timed_out = has_timed_out || self.is_out_of_reach("the cleanup") || self.waits() > waits;
                } else {
                    deletion.deleted.extend_from_slice(batch);
                    bar.inc(batch.len() as u64);
                }
            }
        }
        let topics = deletion.deleted.iter().filter(|one| one.kind == Kind::Topic);
        if let Err((left, why)) = self.confirm_deletion(&Vec::from_iter(topics.map(|one| one.name.clone()))) {
            deletion
                .left
                .extend(deletion.deleted.extract_if(.., |one| one.kind == Kind::Topic && left.contains(&one.name)));
            deletion.why.get_or_insert(why.to_owned());
        }
        bar.finish_and_clear();
        deletion
    }

    /// Deletes some topics, or one other resource.
    fn delete(&self, batch: &[Scratch], deadline: Instant) -> Result<(), String> {
        let Scratch { kind, name, quota, is_elsewhere, .. } = &batch[0];
        if *kind == Kind::Topic {
            let names: Vec<String> = batch.iter().map(|one| one.name.clone()).collect();
            return self.request_deletion(&names).map_err(|failed| failed.what);
        }
        let delete = |broker: &mut dyn Caller| match kind {
            Kind::Transaction => transactions::abort(broker, name),
            Kind::Topic => unreachable!("topics go in batches"),
            Kind::Group => delete_group_after_rebalance(broker, name, deadline),
            Kind::Acl => admin::delete_acls(broker, name),
            Kind::Quota => admin::delete_quota(broker, quota),
            Kind::User => admin::delete_scram_user(broker, name),
        };
        if *is_elsewhere {
            delete(&mut self.driver()).map_err(|error| error.to_string())
        } else {
            self.own(delete).map_err(|failed| failed.what)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_that_start_together_have_their_own_ids() {
        let ids = std::collections::BTreeSet::from_iter((0..20).map(|_| new_run_id()));
        assert_eq!(ids.len(), 20);
        assert_eq!(age("180000000000123abcd").as_secs() / 86_400, age("18000000000").as_secs() / 86_400);
    }

    #[test]
    fn only_scratch_names_belong_to_a_run() {
        let run = new_run_id();
        let prefix = scratch_prefix(Some(&run), [7; 6]);
        for name in [prefix.clone(), format!("{prefix}-topic"), format!("{prefix:x<249}")] {
            assert_eq!(run_of(&name), Some(&*run), "{name}");
        }
        for name in ["conform-to-this", &format!("conform-{run}-orders-europe"), &scratch_prefix(None, [7; 6])] {
            assert_eq!(run_of(name), None, "{name}");
        }
    }
}
