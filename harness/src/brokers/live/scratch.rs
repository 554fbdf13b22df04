//! Lists and deletes the topics, groups, ACLs, quotas and users that runs create on an external broker.
//!
//! The name of each contains the id of its run. Transactional ids are not covered: the protocol cannot delete them, and
//! the broker expires them.

use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::describe_client_quotas_response::EntryData as Quota;
use messages::owned::{
    DescribeAclsRequest, DescribeClientQuotasRequest, DescribeUserScramCredentialsRequest, ListGroupsRequest,
    Request as _,
};
use show::text::counted;

use super::LiveBroker;
use super::own_request::METADATA;
use crate::brokers::transcript::Why;
use crate::driver::{Caller, Error, Route, admin};
use crate::interrupt::interrupted;

/// Written cases rebalance for at most 15 s. Generated sequences may take longer, and the next run deletes their groups.
const REBALANCE_WAIT: Duration = Duration::from_secs(20);

/// The kinds of resource that cases create.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Topic,
    Group,
    Acl,
    Quota,
    User,
}

impl Kind {
    pub const ALL: [Kind; 5] = [Kind::Topic, Kind::Group, Kind::Acl, Kind::Quota, Kind::User];

    fn noun(self) -> &'static str {
        match self {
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
pub(super) struct Scratch {
    kind: Kind,
    name: String,
    /// The id of that run.
    pub run: String,
    /// For a quota: its entry in the broker's list.
    quota: Quota,
}

/// Returns an id for a run that starts now: the time in milliseconds, in hex.
pub fn new_run_id() -> String {
    format!("{:x}", chrono::Utc::now().timestamp_millis())
}

/// Returns the prefix for the names of scratch resources. `case` distinguishes the cases of one run.
pub fn scratch_prefix(run: Option<&str>, case: [u8; 6]) -> String {
    format!("conform{}-{}", run.map(|id| format!("-{id}")).unwrap_or_default(), codec::hex(&case))
}

/// Returns the run id in a name that starts with a [`scratch_prefix`].
fn run_of(name: &str) -> Option<&str> {
    let (run, rest) = name.strip_prefix("conform-")?.split_once('-')?;
    let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
    (run.len() == 11 && is_hex(run) && is_hex(rest.get(..12)?)).then_some(run)
}

/// Counts resources by kind, as in `2 topics, 1 group`.
pub(super) fn summary(resources: &[Scratch]) -> String {
    let of_kind = |kind: Kind| {
        let count = resources.iter().filter(|resource| resource.kind == kind).count();
        (count > 0).then(|| counted(count, kind.noun()))
    };
    Kind::ALL.into_iter().filter_map(of_kind).collect::<Vec<_>>().join(", ")
}

/// A rebalance also waits for a member that has only received its id (KIP-394). No response lists such a member, so the
/// suite cannot remove it, and the group is not empty until the rebalance ends.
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
    /// Lists the scratch resources of all runs. Also returns whether the broker answered every request.
    pub(super) fn list_scratch(&self, kinds: &[Kind]) -> (Vec<Scratch>, bool) {
        let (mut found, mut complete) = (Vec::new(), true);
        for &kind in kinds.iter().filter(|kind| self.highest(kind.api()).is_some()) {
            // A broker that refuses, for example because it has no authorizer, has none of ours.
            let listed = self.own(|broker| kind.list(broker));
            complete &= !listed.as_ref().is_err_and(|failed| !matches!(failed.why, Why::Error(_)));
            let scratch =
                |(name, quota): (String, Quota)| Some(Scratch { kind, run: run_of(&name)?.to_owned(), name, quota });
            found.extend(listed.into_iter().flatten().filter_map(scratch));
        }
        (found, complete)
    }

    /// Deletes resources. Returns the deleted ones, and those that may still exist.
    pub(super) fn delete_scratch(&self, resources: Vec<Scratch>) -> (Vec<Scratch>, Vec<Scratch>) {
        let (waits, deadline) = (self.waits(), Instant::now() + REBALANCE_WAIT);
        // Stop at the first timeout, because there may be hundreds of resources.
        resources.into_iter().partition(|resource| self.waits() == waits && self.delete(resource, deadline))
    }

    fn delete(&self, Scratch { kind, name, quota, .. }: &Scratch, deadline: Instant) -> bool {
        let deleted = self.own(|broker| match kind {
            Kind::Topic => {
                self.at_controller(broker, |broker| admin::delete_topics(broker, std::slice::from_ref(name)))
            }
            Kind::Group => delete_group_after_rebalance(broker, name, deadline),
            Kind::Acl => admin::delete_acls(broker, name),
            Kind::Quota => admin::delete_quota(broker, quota),
            Kind::User => admin::delete_scram_user(broker, name),
        });
        deleted.is_ok()
    }

    /// Deletes the scratch topics of the cases in `work` in batches. For Apache Kafka, each deletion is an update of
    /// every group coordinator, however many topics it names.
    pub fn deleting_in_batches(&self, work: impl FnOnce()) {
        self.used_topics.replace(Some(Vec::new()));
        work();
        let rest = self.used_topics.take().unwrap_or_default();
        if !rest.is_empty() && !self.is_gone() && self.given_up().is_none() {
            self.delete_topics(&rest);
        }
    }

    /// Deletes the scratch topic of a case, now or with the next batch.
    pub(super) fn discard_topic(&self, name: String) {
        const BATCH: usize = 10;
        let Some(used) = &mut *self.used_topics.borrow_mut() else {
            return self.delete_topics(&[name]);
        };
        used.push(name);
        if used.len() == BATCH {
            self.delete_topics(&std::mem::take(used));
        }
    }

    /// Deletes topics. The cleanup at the end of the run reports those that stay.
    pub(super) fn delete_topics(&self, names: &[String]) {
        let _ = self.own(|broker| self.at_controller(broker, |broker| admin::delete_topics(broker, names)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
