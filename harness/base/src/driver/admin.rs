//! Looks up, creates and deletes topics, groups, configs, ACLs, quotas and users.
//!
//! A request that creates or deletes partitions waits for the broker's quota on those.

use std::time::Duration;

use codec::ErrorCode;
use messages::owned::describe_configs_response::DescribeConfigsResourceResult;
use messages::owned::*;

use super::call::{Caller, Error, Partition, Route};
use crate::wire::quota::Reply;

/// How long a broker may work on a request before it answers, in milliseconds.
pub(super) const TIMEOUT_MS: i32 = crate::timeouts::GRANTED.as_millis() as i32;
/// More brokers understand the plain names of this version than the structs of the next (KIP-516).
pub const DELETE_TOPICS_VERSION: i16 = 5;
/// Matches every resource type, pattern type, operation and permission of an ACL.
const ANY: i8 = 1;

/// Returns the result for the only resource of a request.
pub(super) fn only<R: Request, T>(results: impl IntoIterator<Item = T>) -> Result<T, Error> {
    results.into_iter().next().ok_or(Error::Lacking(R::API, "has no result"))
}

/// Describes the cluster and these topics, or all. Each topic has its own error code. From version 4 on, it creates none.
pub fn metadata(caller: &mut dyn Caller, topics: Option<&[&str]>) -> Result<MetadataResponse, Error> {
    let named =
        |name: &&str| metadata_request::MetadataRequestTopic { name: Some(name.to_string()), ..Default::default() };
    let response = caller.exchange::<MetadataRequest>(i16::MAX, Route::Any, &|version| {
        // Version 0 has no null, and lists all topics for an empty list.
        let topics = topics.or((version.0 == 0).then_some(&[])).map(|topics| topics.iter().map(named).collect());
        MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() }.encode(version)
    })?;
    caller.check::<MetadataRequest>(response.error_code).map(|()| response)
}

/// Returns the partitions of topics that exist, in order.
pub fn partitions(caller: &mut dyn Caller, topics: &[&str]) -> Result<Vec<Partition>, Error> {
    let listed = metadata(caller, Some(topics))?;
    partitions_in(caller, listed)
}

/// Like [`partitions`], and lets the broker create the topic.
pub fn demand_topic(caller: &mut dyn Caller, name: &str) -> Result<Vec<Partition>, Error> {
    let topics =
        Some(vec![metadata_request::MetadataRequestTopic { name: Some(name.to_owned()), ..Default::default() }]);
    let listed =
        caller.ask(Route::Any, &MetadataRequest { topics, allow_auto_topic_creation: true, ..Default::default() })?;
    partitions_in(caller, listed)
}

fn partitions_in(caller: &mut dyn Caller, response: MetadataResponse) -> Result<Vec<Partition>, Error> {
    let (mut partitions, listed) = (Vec::new(), response.topics);
    only::<MetadataRequest, _>(&listed)?;
    for topic in listed {
        caller.check::<MetadataRequest>(topic.error_code)?;
        let (name, topic_id) = (topic.name.unwrap_or_default(), topic.topic_id);
        partitions.extend(topic.partitions.iter().map(|one| Partition {
            topic: name.clone(),
            topic_id,
            index: one.partition_index,
        }));
    }
    partitions.sort();
    Ok(partitions)
}

/// Returns the node id of a partition's leader.
pub fn leader(caller: &mut dyn Caller, topic: &str, index: i32) -> Result<i32, Error> {
    let topic = only::<MetadataRequest, _>(metadata(caller, Some(&[topic]))?.topics)?;
    caller.check::<MetadataRequest>(topic.error_code)?;
    match topic.partitions.iter().find(|partition| partition.partition_index == index) {
        Some(partition) if partition.leader_id >= 0 => Ok(partition.leader_id),
        Some(_) => Err(Error::Refused(MetadataRequest::API, ErrorCode::LEADER_NOT_AVAILABLE)),
        None => Err(Error::Refused(MetadataRequest::API, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)),
    }
}

/// Returns the node id of the coordinator of a [`Route::Group`] or a [`Route::Transaction`].
pub fn coordinator(caller: &mut dyn Caller, of: &Route) -> Result<i32, Error> {
    let (Route::Group(key) | Route::Transaction(key)) = of else { unreachable!("{of:?} has no coordinator") };
    let key_type = matches!(of, Route::Transaction(_)).into();
    let found = caller.call(
        Route::Any,
        &FindCoordinatorRequest { key: key.clone(), key_type, coordinator_keys: vec![key.clone()] },
    )?;
    // From version 4 on, the coordinator is in a list.
    let alone = (!found.host.is_empty()).then_some(found.node_id);
    only::<FindCoordinatorRequest, _>(found.coordinators.iter().map(|one| one.node_id).chain(alone))
}

fn reply(throttle_ms: i32, codes: impl IntoIterator<Item = ErrorCode>) -> Reply {
    Reply::new(Duration::from_millis(throttle_ms.try_into().unwrap_or(0)), codes)
}

/// Creates a topic, and returns its id. That is all zeros if the broker assigns none.
pub fn create_topic(caller: &mut dyn Caller, topic: &create_topics_request::CreatableTopic) -> Result<[u8; 16], Error> {
    let request = CreateTopicsRequest { topics: vec![topic.clone()], timeout_ms: TIMEOUT_MS, validate_only: false };
    let results = caller.quota().spend(|| {
        caller.ask(Route::Controller, &request).map(|CreateTopicsResponse { throttle_time_ms, topics }| {
            let reply = reply(throttle_time_ms, topics.iter().map(|one| one.error_code));
            (topics, reply)
        })
    })?;
    let result = results.into_iter().find(|result| result.name == topic.name);
    let result = result.ok_or(Error::Lacking(CreateTopicsRequest::API, "has no result for the topic"))?;
    caller.check::<CreateTopicsRequest>(result.error_code).map(|()| result.topic_id)
}

/// Gives a topic this number of partitions.
pub fn grow_topic(caller: &mut dyn Caller, name: &str, count: i32) -> Result<(), Error> {
    let topic = create_partitions_request::CreatePartitionsTopic { name: name.to_owned(), count, assignments: None };
    let request = CreatePartitionsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, validate_only: false };
    let code = caller.quota().spend(|| -> Result<_, Error> {
        let response = caller.ask(Route::Controller, &request)?;
        let code = only::<CreatePartitionsRequest, _>(response.results)?.error_code;
        Ok((code, reply(response.throttle_time_ms, [code])))
    })?;
    caller.check::<CreatePartitionsRequest>(code)
}

/// Deletes topics, and avoids versions above `preferred`. A topic that does not exist is no error.
pub fn delete_topics(caller: &mut dyn Caller, preferred: i16, names: &[String]) -> Result<(), Error> {
    let topic = |name: &String| delete_topics_request::DeleteTopicState { name: Some(name.clone()), topic_id: [0; 16] };
    let (mut names, mut codes) = (names.to_vec(), Vec::new());
    caller.quota().spend(|| -> Result<_, Error> {
        let topics = names.iter().map(topic).collect();
        let request = DeleteTopicsRequest { topics, topic_names: names.clone(), timeout_ms: TIMEOUT_MS };
        let DeleteTopicsResponse { throttle_time_ms, responses } =
            caller.exchange::<DeleteTopicsRequest>(preferred, Route::Controller, &|version| request.encode(version))?;
        only::<DeleteTopicsRequest, _>(&responses)?;
        // Only the topics that the quota has refused are sent again.
        let is_refused = |code: ErrorCode| code == ErrorCode::THROTTLING_QUOTA_EXCEEDED;
        let done = Vec::from_iter(responses.iter().filter(|one| !is_refused(one.error_code)));
        names.retain(|name| done.iter().all(|one| one.name.as_ref() != Some(name)));
        codes.retain(|code| !is_refused(*code));
        codes.extend(responses.iter().map(|one| one.error_code));
        Ok(((), reply(throttle_time_ms, responses.iter().map(|one| one.error_code))))
    })?;
    codes.retain(|code| *code != ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    codes.into_iter().try_for_each(|code| caller.check::<DeleteTopicsRequest>(code))
}

/// Deletes the records of a partition before an offset.
pub fn delete_records(caller: &mut dyn Caller, partition: &Partition, offset: i64) -> Result<(), Error> {
    use delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
    let partitions = vec![DeleteRecordsPartition { partition_index: partition.index, offset }];
    let topics = vec![DeleteRecordsTopic { name: partition.topic.clone(), partitions }];
    let deleted = caller.call(partition.leader(), &DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS })?;
    only::<DeleteRecordsRequest, _>(deleted.topics.into_iter().flat_map(|topic| topic.partitions)).map(drop)
}

/// Returns the offset after the last record of a partition.
pub fn end_offset(caller: &mut dyn Caller, partition: &Partition) -> Result<i64, Error> {
    const LATEST: i64 = -1;
    offset_at(caller, partition, LATEST)
}

/// Returns the offset of the first record that a partition still has.
pub fn start_offset(caller: &mut dyn Caller, partition: &Partition) -> Result<i64, Error> {
    const EARLIEST: i64 = -2;
    offset_at(caller, partition, EARLIEST)
}

fn offset_at(caller: &mut dyn Caller, partition: &Partition, timestamp: i64) -> Result<i64, Error> {
    use list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
    let query = ListOffsetsPartition { partition_index: partition.index, timestamp, ..Default::default() };
    let topics = vec![ListOffsetsTopic { name: partition.topic.clone(), partitions: vec![query] }];
    let listed =
        caller.call(partition.leader(), &ListOffsetsRequest { replica_id: -1, topics, ..Default::default() })?;
    let result = only::<ListOffsetsRequest, _>(listed.topics.into_iter().flat_map(|topic| topic.partitions))?;
    Ok(result.old_style_offsets.first().copied().unwrap_or(result.offset))
}

/// Returns these configs of a resource, or all.
pub fn configs(
    caller: &mut dyn Caller,
    (resource_type, name): (i8, &str),
    keys: Option<&[&str]>,
) -> Result<Vec<DescribeConfigsResourceResult>, Error> {
    let configuration_keys = keys.map(|keys| keys.iter().map(|key| key.to_string()).collect());
    let resource = describe_configs_request::DescribeConfigsResource {
        resource_type,
        resource_name: name.to_owned(),
        configuration_keys,
    };
    let described =
        caller.call(Route::Any, &DescribeConfigsRequest { resources: vec![resource], ..Default::default() })?;
    Ok(only::<DescribeConfigsRequest, _>(described.results)?.configs)
}

/// Sets one config of a resource, or deletes it, and leaves the others alone.
pub fn set_config(
    caller: &mut dyn Caller,
    (resource_type, resource): (i8, &str),
    name: &str,
    value: Option<&str>,
) -> Result<(), Error> {
    use incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
    let config = AlterableConfig {
        name: name.to_owned(),
        config_operation: value.is_none().into(),
        value: value.map(str::to_owned),
    };
    let resources =
        vec![AlterConfigsResource { resource_type, resource_name: resource.to_owned(), configs: vec![config] }];
    let altered = caller.call(Route::Any, &IncrementalAlterConfigsRequest { resources, validate_only: false })?;
    only::<IncrementalAlterConfigsRequest, _>(altered.responses).map(drop)
}

/// Deletes a group. Members stay until their session expires, so it removes them. A group that does not exist is no error.
pub fn delete_group(caller: &mut dyn Caller, group: &str) -> Result<(), Error> {
    let (to, names) = (Route::Group(group.to_owned()), vec![group.to_owned()]);
    let delete =
        |caller: &mut dyn Caller| match caller.call(to.clone(), &DeleteGroupsRequest { groups_names: names.clone() }) {
            Err(Error::Refused(_, ErrorCode::GROUP_ID_NOT_FOUND)) => Ok(()),
            deleted => only::<DeleteGroupsRequest, _>(deleted?.results).map(drop),
        };
    match delete(caller) {
        Err(Error::Refused(_, ErrorCode::NON_EMPTY_GROUP)) => {}
        deleted => return deleted,
    }
    for id in classic_members(caller, group).unwrap_or_default() {
        let _ = remove_member(caller, group, &id);
    }
    let newer =
        caller.ask(to.clone(), &ConsumerGroupDescribeRequest { group_ids: names.clone(), ..Default::default() });
    for member in newer.unwrap_or_default().groups.into_iter().flat_map(|group| group.members) {
        // Epoch -1 leaves the group (KIP-848). Members of the classic protocol may be in it too.
        let (group_id, member_id) = (group.to_owned(), member.member_id);
        let leave = ConsumerGroupHeartbeatRequest { group_id, member_id, member_epoch: -1, ..Default::default() };
        if caller.call(to.clone(), &leave).is_err() {
            let _ = remove_member(caller, group, &leave.member_id);
        }
    }
    let group_id = || group.to_owned();
    let sharing = caller.ask(to.clone(), &ShareGroupDescribeRequest { group_ids: names.clone(), ..Default::default() });
    for member in sharing.unwrap_or_default().groups.into_iter().flat_map(|group| group.members) {
        let leave = ShareGroupHeartbeatRequest {
            group_id: group_id(),
            member_id: member.member_id,
            member_epoch: -1,
            ..Default::default()
        };
        let _ = caller.call(to.clone(), &leave);
    }
    let streaming =
        caller.ask(to.clone(), &StreamsGroupDescribeRequest { group_ids: names.clone(), ..Default::default() });
    for member in streaming.unwrap_or_default().groups.into_iter().flat_map(|group| group.members) {
        let leave = StreamsGroupHeartbeatRequest {
            group_id: group_id(),
            member_id: member.member_id,
            member_epoch: -1,
            ..Default::default()
        };
        let _ = caller.call(to.clone(), &leave);
    }
    delete(caller)
}

/// Returns the ids of the members of a classic group.
pub fn classic_members(caller: &mut dyn Caller, group: &str) -> Result<Vec<String>, Error> {
    let request = DescribeGroupsRequest { groups: vec![group.to_owned()], ..Default::default() };
    let groups = caller.ask(Route::Group(group.to_owned()), &request)?.groups;
    Ok(groups.into_iter().flat_map(|group| group.members).map(|member| member.member_id).collect())
}

/// Returns the users that have SCRAM credentials: all, or this one.
pub fn scram_users(
    caller: &mut dyn Caller,
    only: Option<&str>,
) -> Result<Vec<describe_user_scram_credentials_response::DescribeUserScramCredentialsResult>, Error> {
    // An empty list means all users.
    let users = Some(Vec::from_iter(
        only.map(|name| describe_user_scram_credentials_request::UserName { name: name.to_owned() }),
    ));
    let described = caller.ask(Route::Any, &DescribeUserScramCredentialsRequest { users })?;
    caller.check::<DescribeUserScramCredentialsRequest>(described.error_code).map(|()| described.results)
}

/// Deletes all SCRAM credentials of a user.
pub fn delete_scram_user(caller: &mut dyn Caller, name: &str) -> Result<(), Error> {
    // A request may name a user only once.
    for credential in scram_users(caller, Some(name))?.into_iter().flat_map(|user| user.credential_infos) {
        let deletion = alter_user_scram_credentials_request::ScramCredentialDeletion {
            name: name.to_owned(),
            mechanism: credential.mechanism,
        };
        caller.call(
            Route::Controller,
            &AlterUserScramCredentialsRequest { deletions: vec![deletion], upsertions: Vec::new() },
        )?;
    }
    Ok(())
}

/// Removes a member of the classic group protocol from its group.
pub fn remove_member(caller: &mut dyn Caller, group: &str, id: &str) -> Result<(), Error> {
    let members = vec![leave_group_request::MemberIdentity { member_id: id.to_owned(), ..Default::default() }];
    let request = LeaveGroupRequest { group_id: group.to_owned(), member_id: id.to_owned(), members };
    caller.call(Route::Group(group.to_owned()), &request).map(drop)
}

/// Returns the names of the resources that have ACLs.
pub fn acl_resources(caller: &mut dyn Caller) -> Result<Vec<String>, Error> {
    let all = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    Ok(caller.call(Route::Any, &all)?.resources.into_iter().map(|resource| resource.resource_name).collect())
}

/// Deletes all ACLs of the resources with this name.
pub fn delete_acls(caller: &mut dyn Caller, resource: &str) -> Result<(), Error> {
    let filter = delete_acls_request::DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: Some(resource.to_owned()),
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    only::<DeleteAclsRequest, _>(caller.call(Route::Any, &DeleteAclsRequest { filters: vec![filter] })?.filter_results)
        .map(drop)
}

/// Removes all values of a quota, as DescribeClientQuotas lists it.
pub fn delete_quota(caller: &mut dyn Caller, quota: &describe_client_quotas_response::EntryData) -> Result<(), Error> {
    use alter_client_quotas_request::{EntityData, EntryData, OpData};
    let entity = quota
        .entity
        .iter()
        .cloned()
        .map(|one| EntityData { entity_type: one.entity_type, entity_name: one.entity_name });
    let ops = quota.values.iter().map(|value| OpData { key: value.key.clone(), value: 0.0, remove: true });
    let entries = vec![EntryData { entity: entity.collect(), ops: ops.collect() }];
    let altered = caller.call(Route::Any, &AlterClientQuotasRequest { entries, validate_only: false })?;
    only::<AlterClientQuotasRequest, _>(altered.entries).map(drop)
}
