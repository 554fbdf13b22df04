//! Tells the owner of a broker, before the first case writes, what the run needs: its time, its topics, and the rights
//! that its user lacks.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::*;
use serde_json::Value as Json;

use self::Operation::{Alter, AlterConfigs, Create, Delete, Describe, DescribeConfigs, Read, Write};
use super::{LiveBroker, soak};
use crate::stage::{FurtherTopic, Setting};
use crate::{Case, Coordinated, Send, Step};
use base::driver::{Caller, Error, Route};

/// What a broker and the suite compute for one check, on a small machine.
const WORK: Duration = Duration::from_millis(15);
/// The same for the requests of a soak that are in flight together.
const ROUND: Duration = Duration::from_millis(1);
/// Apache Kafka's default `group.initial.rebalance.delay.ms`.
const FIRST_REBALANCE: Duration = Duration::from_secs(3);
/// The round trips that create a scratch topic, wait for it and delete it.
const FOR_A_TOPIC: u32 = 8;
/// The round trips that find a name which the node coordinates.
const FOR_A_COORDINATOR: u32 = 3;

/// An ACL operation, with its bit in a field of authorized operations (KIP-430).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    DescribeConfigs = 10,
    AlterConfigs = 11,
}

const ON_TOPICS: [Operation; 8] = [Create, Delete, Write, Read, Alter, Describe, DescribeConfigs, AlterConfigs];
const ON_GROUPS: [Operation; 3] = [Read, Describe, Delete];
const ON_CLUSTER: [Operation; 2] = [Describe, DescribeConfigs];

/// How far away a broker is.
#[derive(Clone, Copy, Debug, Default)]
pub struct Distance {
    pub round_trip: Duration,
    /// What a new connection costs, with TLS and the login.
    pub connection: Duration,
}

/// The elements of a list in each request of an API.
fn listed<'s>(steps: &'s [Step], api: &'s str, list: &'s str) -> impl Iterator<Item = &'s Json> {
    let bodies = steps.iter().filter(move |step| step.api == api).filter_map(|step| match &step.send {
        Send::Value(body) => Some(body),
        _ => None,
    });
    bodies.flat_map(move |body| body[list].as_array().into_iter().flatten())
}

impl Case {
    /// The most topics that it has: its scratch topic, and those of its steps and settings.
    pub fn topics(&self, most_topics: Option<usize>) -> usize {
        let created =
            listed(&self.steps, CreateTopicsRequest::API, "Topics").filter_map(|topic| topic["Name"].as_str());
        let names = BTreeSet::from_iter(created.chain(self.topic.as_ref().map(|_| "$topic")));
        let further = match FurtherTopic::fit(&self.settings, most_topics) {
            true => FurtherTopic::all(&self.settings).len(),
            // Each other setting with a topic is left out.
            false => usize::from(self.settings.contains(&Setting::Busy)),
        };
        // A broker may also create a topic that a step only asks for.
        names.len().max(listed(&self.finally, DeleteTopicsRequest::API, "TopicNames").count().min(1)) + further
    }

    /// Estimates how many partitions its steps create or delete.
    pub(super) fn partitions_of_steps(&self) -> u32 {
        /// A larger number is meant to be refused.
        const MOST: u64 = 50;
        let size = |topic: &Json| {
            let assigned = topic["Assignments"].as_array().map_or(0, Vec::len) as u64;
            let asked = topic["NumPartitions"].as_u64().or(topic["Count"].as_u64());
            asked.filter(|count| *count <= MOST).unwrap_or(1).max(assigned.clamp(1, MOST)) as u32
        };
        let created =
            [CreateTopicsRequest::API, CreatePartitionsRequest::API].map(|api| listed(&self.steps, api, "Topics"));
        let created: u32 = created.into_iter().flatten().map(size).sum();
        let deleted =
            |steps| ["TopicNames", "Topics"].map(|list| listed(steps, DeleteTopicsRequest::API, list).count());
        let [by_steps, at_last] =
            [&self.steps, &self.finally].map(|steps| deleted(steps).into_iter().max().unwrap_or(0) as u32);
        (created + by_steps).max(at_last)
    }

    /// Estimates how many partitions it creates or deletes before its cleanup.
    pub fn partitions(&self) -> u32 {
        let has = |setting| u32::from(self.settings.contains(&setting));
        let own = u32::from(self.topic.is_some()) * (1 + has(Setting::Busy)) * (1 + 2 * has(Setting::Reused));
        let further = FurtherTopic::all(&self.settings).into_iter().map(|topic| topic.partitions.unsigned_abs());
        own + further.sum::<u32>() + self.partitions_of_steps()
    }

    /// Estimates how long one check takes. The broker's own work is apart, because parallel checks share it.
    pub fn expected_time(&self, distance: Distance) -> Duration {
        let has_coordinator = self.coordinated != Coordinated::default();
        let requests = (self.steps.len() + self.finally.len() + self.records.len()) as u32
            + FOR_A_TOPIC * u32::from(self.topic.is_some())
            + FOR_A_COORDINATOR * u32::from(has_coordinator);
        let connections =
            1 + self.finally.len() as u32 + 2 * u32::from(self.topic.is_some()) + u32::from(has_coordinator);
        let pauses = Duration::from_millis(self.steps.iter().map(|step| step.after_ms).sum());
        let count = |api| self.steps.iter().filter(|step| step.api == api).count() as u32;
        // A group forms anew after its member has left.
        let formations = count(JoinGroupRequest::API).min(count(LeaveGroupRequest::API).max(1));
        let of_soak = |step: &Step| soak::BUDGET.min((distance.round_trip + ROUND) * (step.times / soak::IN_FLIGHT));
        distance.round_trip * requests
            + self.steps.iter().map(of_soak).sum::<Duration>()
            + distance.connection * connections
            + pauses
            + FIRST_REBALANCE * formations
    }
}

/// What a check adds to the time of a run, if `at_once` of them run side by side.
pub fn check_time(case: &Case, at_once: usize, distance: Distance) -> Duration {
    WORK + case.expected_time(distance) / at_once.max(1) as u32
}

impl LiveBroker<'_> {
    /// Measures with two requests on one connection.
    pub fn distance(&self) -> Distance {
        let timed = || {
            let began = Instant::now();
            let _ = self.own(|broker| Ok(broker.ask(Route::Any, &ApiVersionsRequest::default())?));
            began.elapsed()
        };
        let (first, round_trip) = self.on_one_connection(|| (timed(), timed()));
        Distance { round_trip, connection: first.saturating_sub(round_trip) }
    }

    /// Returns a line for each kind of resource on which the broker says that the user lacks a right. It sends only reads.
    pub fn missing_rights(&self) -> Vec<String> {
        let (name, mut driver) = (self.target.scratch_prefix([0; 6]), self.driver());
        let names = self.target.scratch_names();
        let lacks = [
            (format!("the topics {names}"), missing(on_topic(&mut driver, &name), &ON_TOPICS)),
            (format!("the groups {names}"), missing(on_group(&mut driver, &name), &ON_GROUPS)),
            (format!("the transactional ids {names}"), missing(on_transaction(&mut driver, &name), &[Write])),
            ("the cluster".to_owned(), missing(on_cluster(&mut driver), &ON_CLUSTER)),
        ];
        let lacks = lacks.into_iter().filter(|(_, operations)| !operations.is_empty());
        let named = |operations: Vec<Operation>| Vec::from_iter(operations.iter().map(|one| format!("{one:?}")));
        lacks.map(|(resources, operations)| format!("{} on {resources}", named(operations).join(", "))).collect()
    }
}

/// The operations that a user lacks. A broker that does not tell gets the benefit of the doubt.
fn missing(authorized: Result<i32, Error>, needed: &[Operation]) -> Vec<Operation> {
    const DENIED: [ErrorCode; 3] = [
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ];
    let bits = match authorized {
        Ok(bits @ 0..) => bits,
        Err(Error::Refused(_, code)) if DENIED.contains(&code) => 0,
        _ => return Vec::new(),
    };
    needed.iter().copied().filter(|operation| bits & (1 << *operation as u8) == 0).collect()
}

/// The value of a field of authorized operations that says nothing.
const UNTOLD: i32 = i32::MIN;

fn on_topic(caller: &mut dyn Caller, name: &str) -> Result<i32, Error> {
    let topic = metadata_request::MetadataRequestTopic { name: Some(name.to_owned()), ..Default::default() };
    let request = MetadataRequest {
        topics: Some(vec![topic]),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    let Some(topic) = caller.ask(Route::Any, &request)?.topics.pop() else { return Ok(UNTOLD) };
    if topic.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED {
        return Ok(0);
    }
    // The user may at least describe it, so no bits at all mean that the broker does not fill the field in.
    Ok(Some(topic.topic_authorized_operations).filter(|bits| *bits != 0).unwrap_or(UNTOLD))
}

fn on_group(caller: &mut dyn Caller, name: &str) -> Result<i32, Error> {
    let request = DescribeGroupsRequest { groups: vec![name.to_owned()], include_authorized_operations: true };
    // From version 6 on, an unknown group is an error without rights.
    let described = caller.call_up_to(5, Route::Group(name.to_owned()), &request)?.groups;
    Ok(described.first().map(|group| group.authorized_operations).filter(|bits| *bits != 0).unwrap_or(UNTOLD))
}

/// No response lists the rights on a transactional id. Write implies Describe, so a refusal shows that both are missing.
fn on_transaction(caller: &mut dyn Caller, name: &str) -> Result<i32, Error> {
    let request = DescribeTransactionsRequest { transactional_ids: vec![name.to_owned()] };
    caller.call(Route::Any, &request).map(|_| UNTOLD)
}

fn on_cluster(caller: &mut dyn Caller) -> Result<i32, Error> {
    let request = MetadataRequest {
        topics: Some(Vec::new()),
        allow_auto_topic_creation: false,
        include_cluster_authorized_operations: true,
        ..Default::default()
    };
    // Later versions lack the field.
    Ok(caller.call_up_to(10, Route::Any, &request)?.cluster_authorized_operations)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_rights_that_a_response_lacks() {
        // Read is 3 and Describe is 8 in Apache Kafka's AclOperation.
        assert_eq!(missing(Ok(0b1_0000_1000), &ON_GROUPS), [Delete]);
        let denied = Error::Refused("DescribeGroups", ErrorCode::GROUP_AUTHORIZATION_FAILED);
        assert_eq!(missing(Err(denied), &ON_GROUPS), [Read, Describe, Delete]);
        let elsewhere = Error::Refused("DescribeGroups", ErrorCode::NOT_COORDINATOR);
        assert!(missing(Ok(UNTOLD), &ON_GROUPS).is_empty() && missing(Err(elsewhere), &ON_GROUPS).is_empty());
    }
}
