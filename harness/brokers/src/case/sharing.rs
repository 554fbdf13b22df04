//! Tells the cases whose checks can use the same scratch topics.

use messages::owned::{Request as _, *};

use crate::{Case, Consent, Step};
use base::rows::Origin;

/// The APIs that leave a topic as it is. What they change belongs to a group, and each check has its own.
const LEAVE_TOPICS_ALONE: [&str; 14] = [
    ApiVersionsRequest::API,
    MetadataRequest::API,
    FetchRequest::API,
    ListOffsetsRequest::API,
    OffsetForLeaderEpochRequest::API,
    DescribeConfigsRequest::API,
    FindCoordinatorRequest::API,
    JoinGroupRequest::API,
    SyncGroupRequest::API,
    HeartbeatRequest::API,
    LeaveGroupRequest::API,
    OffsetCommitRequest::API,
    OffsetFetchRequest::API,
    DeleteGroupsRequest::API,
];

impl Case {
    /// Whether it leaves its scratch topics as the setup has made them. A user's case is promised new ones.
    pub fn only_reads(&self) -> bool {
        let mut steps = self.steps.iter().chain(&self.finally);
        let is_commit = |step: &Step| step.api == OffsetCommitRequest::API;
        // Cases share the group of `$member`.
        let commits_for_others = self.coordinated.member && self.steps.iter().any(is_commit);
        // A setting that grows ends with a write to each further partition.
        let writes_last = self.settings.iter().any(|setting| setting.loads() || setting.grows() && self.needs_log());
        self.topic.is_some()
            && self.head.origin != Origin::Own
            && steps.all(|step| LEAVE_TOPICS_ALONE.contains(&&*step.api))
            && self.needs().is_subset(&[Consent::Describe, Consent::Writes].into())
            && !(commits_for_others || writes_last || self.cluster.is_some() || self.kills() || self.soaks())
            && !["$prefix", "$longest_name"].into_iter().any(|name| self.uses(name))
    }

    /// Whether the checks of both cases can hand their topics to each other.
    pub fn shares_topics_with(&self, other: &Case) -> bool {
        (&self.settings, &self.topic, &self.records) == (&other.settings, &other.topic, &other.records)
            && self.needs_log() == other.needs_log()
            && self.only_reads()
            && other.only_reads()
    }
}
