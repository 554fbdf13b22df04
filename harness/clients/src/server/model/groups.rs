//! The group coordinator. It hands each request to a classic group or to a consumer group (KIP-848).

mod assignors;
mod classic;
mod consumers;
mod described;
mod member;
mod mixed;
mod offsets;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use codec::ErrorCode;
use messages::owned::{delete_groups_response::*, leave_group_request::*, leave_group_response::*, *};

use super::topics::Topic;
use super::{Call, Done, Model, access, cluster, default, distinct, each, message, millis, require};
use base::driver::group::{JOINS, LEAVES, PAUSES};
use classic::ClassicGroup;
use consumers::ConsumerGroup;

/// An upper bound on the wait for other members.
const WAITS: Duration = Duration::from_secs(1_800);
/// The protocol type of consumers.
const CONSUMER: &str = "consumer";

/// A member id, and the instance id of a static member.
type Identity<'i> = (&'i str, &'i Option<String>);
type Topics = BTreeMap<String, Topic>;

#[derive(Debug, Default)]
pub(super) struct Group {
    /// It has no members while `consumers` is set, but may still owe responses.
    classic: ClassicGroup,
    consumers: Option<ConsumerGroup>,
    pub(super) offsets: offsets::Offsets,
    /// How many members it has removed although they did not leave.
    pub(super) dropped: usize,
    pub(super) refused_commits: usize,
}

impl Group {
    fn size(&self) -> usize {
        self.consumers.as_ref().map_or(self.classic.members.len(), |group| group.members.len())
    }

    /// The state, as ListGroups names it.
    fn state(&self) -> &'static str {
        self.consumers.as_ref().map_or(self.classic.state.name(), ConsumerGroup::state)
    }

    /// The generation or epoch and the number of members, unless the group is empty or rebalances.
    pub(super) fn if_stable(&self) -> Option<(i32, usize)> {
        let epoch = self.consumers.as_ref().map_or(self.classic.generation, |group| group.epoch);
        (self.state() == "Stable").then_some((epoch, self.size()))
    }

    /// The times at which a waiting request may get its response.
    pub(super) fn timeouts(&self) -> impl Iterator<Item = Instant> {
        self.classic.timeouts()
    }

    pub(super) fn rebalance(&mut self, now: Instant) {
        match &mut self.consumers {
            Some(group) => group.epoch += 1,
            None => self.classic.rebalance(now),
        }
    }

    /// Removes all members.
    pub(super) fn evict(&mut self, topics: &Topics, now: Instant) {
        self.dropped += self.size();
        self.remove_consumers(|_| true, topics, now);
        self.classic.evict(now);
    }

    pub(super) fn member_ids(&self) -> Vec<String> {
        match &self.consumers {
            Some(group) => group.members.values().map(|member| member.id.clone()).collect(),
            None => each(&self.classic.members, |member| member.id.clone()),
        }
    }

    /// Removes the members that have other ids.
    pub(super) fn keep_only(&mut self, ids: &BTreeSet<String>, topics: &Topics, now: Instant) {
        let others = self.member_ids().into_iter().filter(|id| !ids.contains(id));
        self.leave(&Vec::from_iter(others.map(|member_id| MemberIdentity { member_id, ..default() })), topics, now);
    }

    /// Removes the members whose time is up.
    pub(super) fn expire(&mut self, topics: &Topics, now: Instant) {
        let before = self.size();
        self.remove_consumers(member::Member::is_overdue, topics, now);
        self.classic.expire(now);
        self.dropped += before.saturating_sub(self.size());
    }

    /// A member whose subscription does not decode counts as a reader of each topic.
    fn reads(&self, topic: &str) -> bool {
        let Some(group) = &self.consumers else {
            let mut subscriptions =
                self.classic.members.iter().map(|member| {
                    mixed::decode::<ConsumerProtocolSubscription>(member.metadata(&self.classic.protocol)?)
                });
            return subscriptions.any(|one| one.is_none_or(|one| one.topics.iter().any(|name| name == topic)));
        };
        group.members.values().flat_map(|member| group.names(member)).any(|name| name == topic)
    }

    /// Another coordinator loads the group, and starts each session anew.
    pub(super) fn reload(&mut self, now: Instant) {
        self.consumers.iter_mut().flat_map(|group| group.members.values_mut()).for_each(member::Member::renew_session);
        self.classic.reload(now);
    }

    fn leave(&mut self, leaving: &[MemberIdentity], topics: &Topics, now: Instant) -> Vec<ErrorCode> {
        let Some(group) = &self.consumers else { return self.classic.leave(leaving, now) };
        let ids = each(leaving, |one| {
            let named = group.static_member(&one.group_instance_id).filter(|_| one.member_id.is_empty());
            let member = named.map_or_else(|| group.member((&one.member_id, &one.group_instance_id)), Ok);
            member.map(|member| member.id.clone())
        });
        self.remove_consumers(|member| ids.iter().flatten().any(|id| *id == member.id), topics, now);
        each(&ids, ErrorCode::of)
    }
}

impl Call {
    /// The id for a member that joins with this request.
    fn member_id(&self) -> String {
        format!("member-{}", self.number)
    }
}

fn refused_join(error_code: ErrorCode, member_id: &str) -> JoinGroupResponse {
    JoinGroupResponse { error_code, member_id: member_id.to_owned(), ..default() }
}

impl Model {
    /// Whether a group has members of either protocol.
    pub fn has_members(&self, group: &str) -> bool {
        self.group_size(group) > 0
    }

    pub fn group_size(&self, group: &str) -> usize {
        self.groups.get(group).map_or(0, Group::size)
    }

    /// Lets a new member lead the generation that each classic group prepares.
    pub fn promote_new_members(&mut self) {
        let groups = self.groups.values_mut().map(|group| &mut group.classic);
        let preparing = groups.filter(|group| group.state == classic::State::PreparingRebalance);
        preparing.for_each(|group| group.members.sort_by_key(|member| !member.is_new));
    }

    /// Checks the group id of a member's request. Only commits may use the empty id.
    fn serves_members(&self, call: &Call, id: &str) -> Done {
        self.may(call, access::GROUP, id)?;
        require(!id.is_empty(), ErrorCode::INVALID_GROUP_ID)?;
        self.coordinates(call, cluster::GROUP, id)
    }

    pub(super) fn join_group(&mut self, call: &mut Call, asked: &JoinGroupRequest) -> JoinGroupResponse {
        let is_waiting = self.groups.get(&asked.group_id).is_some_and(|group| group.classic.has_heard(call));
        let at_once = match is_waiting {
            true => None,
            false => self.join(call, asked).unwrap_or_else(|code| Some(refused_join(code, ""))),
        };
        let answer = at_once.or_else(|| self.groups.get_mut(&asked.group_id)?.classic.take_response(call));
        let mut answer = answer.unwrap_or_else(|| {
            call.waits = WAITS;
            refused_join(ErrorCode::REBALANCE_IN_PROGRESS, &asked.member_id)
        });
        answer.protocol_name.take_if(|name| name.is_empty() && call.version.0 >= 7);
        answer
    }

    /// Returns the response, unless the end of a rebalance brings it.
    fn join(&mut self, call: &Call, asked: &JoinGroupRequest) -> Done<Option<JoinGroupResponse>> {
        let (id, now) = (&asked.group_id, self.clock.now());
        let refusal = |code| Some(refused_join(code, &asked.member_id));
        self.may(call, access::GROUP, id)?;
        if id.is_empty() {
            return Ok(refusal(ErrorCode::INVALID_GROUP_ID));
        }
        let timeouts = self.limit("group.min.session.timeout.ms")..=self.limit("group.max.session.timeout.ms");
        if !timeouts.contains(&asked.session_timeout_ms.into()) {
            return Ok(refusal(ErrorCode::INVALID_SESSION_TIMEOUT));
        }
        self.coordinates(call, cluster::GROUP, id)?;
        if !self.groups.contains_key(id) && !asked.member_id.is_empty() {
            return Ok(refusal(ErrorCode::UNKNOWN_MEMBER_ID));
        }
        let group = self.groups.entry(id.clone()).or_default();
        group.consumers.take_if(|consumers| consumers.members.is_empty());
        match group.consumers {
            Some(_) => group.join_consumers(call, asked, &self.topics, now).map(Some),
            None => Ok(group.classic.join(call, asked, now).unwrap_or_else(refusal)),
        }
    }

    pub(super) fn sync_group(&mut self, call: &mut Call, asked: &SyncGroupRequest) -> SyncGroupResponse {
        self.sync(call, asked).unwrap_or_else(|error_code| SyncGroupResponse { error_code, ..default() })
    }

    fn sync(&mut self, call: &mut Call, asked: &SyncGroupRequest) -> Done<SyncGroupResponse> {
        let names_protocol = asked.protocol_type.is_some() && asked.protocol_name.is_some();
        require(names_protocol || call.version.0 < 5, ErrorCode::INCONSISTENT_GROUP_PROTOCOL)?;
        self.serves_members(call, &asked.group_id)?;
        let group = self.groups.get_mut(&asked.group_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        let assignment = match &mut group.consumers {
            Some(consumers) => Some(consumers.sync_classic(asked, &self.topics)?),
            None => group.classic.sync(asked, self.clock.now())?,
        };
        let Some(assignment) = assignment else {
            call.waits = WAITS;
            return Err(ErrorCode::REBALANCE_IN_PROGRESS);
        };
        let (protocol_type, protocol_name) = (asked.protocol_type.clone(), asked.protocol_name.clone());
        Ok(SyncGroupResponse { assignment, protocol_type, protocol_name, ..default() })
    }

    pub(super) fn heartbeat(&mut self, call: &Call, asked: &HeartbeatRequest) -> HeartbeatResponse {
        let identity = (&*asked.member_id, &asked.group_instance_id);
        let done = self.serves_members(call, &asked.group_id).and_then(|()| {
            let group = self.groups.get_mut(&asked.group_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
            match &mut group.consumers {
                Some(consumers) => consumers.hear_classic(identity, asked.generation_id),
                None => group.classic.hear(identity, asked.generation_id, self.clock.now()),
            }
        });
        HeartbeatResponse { error_code: ErrorCode::of(&done), ..default() }
    }

    pub(super) fn leave_group(&mut self, call: &Call, asked: &LeaveGroupRequest) -> LeaveGroupResponse {
        if let Err(error_code) = self.serves_members(call, &asked.group_id) {
            return LeaveGroupResponse { error_code, ..default() };
        }
        let mut leave = |leaving: &[MemberIdentity]| match self.groups.get_mut(&asked.group_id) {
            Some(group) => group.leave(leaving, &self.topics, self.clock.now()),
            None => vec![ErrorCode::UNKNOWN_MEMBER_ID; leaving.len()],
        };
        if call.version.0 < 3 {
            let only = MemberIdentity { member_id: asked.member_id.clone(), ..default() };
            return LeaveGroupResponse { error_code: leave(&[only])[0], ..default() };
        }
        let members = asked.members.iter().zip(leave(&asked.members)).map(|(member, error_code)| MemberResponse {
            member_id: member.member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
            error_code,
        });
        LeaveGroupResponse { members: members.collect(), ..default() }
    }

    pub(super) fn consumer_heartbeat(
        &mut self,
        call: &Call,
        asked: &ConsumerGroupHeartbeatRequest,
    ) -> ConsumerGroupHeartbeatResponse {
        self.hear_consumer(call, asked).unwrap_or_else(|error_code| ConsumerGroupHeartbeatResponse {
            error_code,
            error_message: message(error_code),
            ..default()
        })
    }

    fn hear_consumer(
        &mut self,
        call: &Call,
        asked: &ConsumerGroupHeartbeatRequest,
    ) -> Done<ConsumerGroupHeartbeatResponse> {
        self.coordinates(call, cluster::GROUP, &asked.group_id)?;
        asked.subscribed_topic_names.iter().flatten().try_for_each(|topic| self.may(call, access::TOPIC, topic))?;
        consumers::check_fields(call, asked)?;
        if [LEAVES, PAUSES].contains(&asked.member_epoch) {
            return self.part_with_consumer(asked);
        }
        // A refused request changes nothing, so it works on a copy.
        let known = self.groups.get(&asked.group_id);
        let mut consumers = match known.and_then(|group| group.consumers.clone()) {
            Some(consumers) => consumers,
            None if asked.member_epoch != JOINS => return Err(ErrorCode::GROUP_ID_NOT_FOUND),
            None => ConsumerGroup::succeeding(known.map(|group| &group.classic), &self.topics)?,
        };
        let answer = consumers.hear(call, asked, millis(self.session_ms), &self.topics)?;
        consumers.resolve_patterns(&self.topics, |topic| self.may(call, access::TOPIC, topic).is_ok());
        let group = self.groups.entry(asked.group_id.clone()).or_default();
        group.classic.dissolve();
        group.consumers = Some(consumers);
        Ok(ConsumerGroupHeartbeatResponse { heartbeat_interval_ms: self.heartbeat_ms, ..answer })
    }

    fn part_with_consumer(&mut self, asked: &ConsumerGroupHeartbeatRequest) -> Done<ConsumerGroupHeartbeatResponse> {
        let (id, member_epoch) = (&asked.member_id, asked.member_epoch);
        let group = self.groups.get_mut(&asked.group_id).ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
        let consumers = group.consumers.as_mut().ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
        let member = consumers.member_mut((id, &asked.instance_id))?;
        match member_epoch {
            PAUSES => member.pause(),
            _ => group.remove_consumers(|member| member.id == *id, &self.topics, self.clock.now()),
        }
        Ok(ConsumerGroupHeartbeatResponse { member_id: Some(id.clone()), member_epoch, ..default() })
    }

    pub(super) fn list_groups(&self, call: &Call, asked: &ListGroupsRequest) -> ListGroupsResponse {
        let admits = |filter: &[String], word: &str| {
            filter.is_empty() || filter.iter().any(|one| one.eq_ignore_ascii_case(word))
        };
        let own = self.groups.iter().filter(|(id, _)| self.coordinates(call, cluster::GROUP, id).is_ok());
        let listed = own.filter_map(|(id, group)| {
            let (protocol, kind) = match group.consumers {
                Some(_) => (CONSUMER, CONSUMER),
                None => (&*group.classic.protocol_type, "classic"),
            };
            (admits(&asked.states_filter, group.state()) && admits(&asked.types_filter, kind)).then(|| {
                list_groups_response::ListedGroup {
                    group_id: id.clone(),
                    protocol_type: protocol.into(),
                    group_state: group.state().into(),
                    group_type: kind.into(),
                }
            })
        });
        ListGroupsResponse { groups: listed.collect(), ..default() }
    }

    pub(super) fn delete_groups(&mut self, call: &Call, asked: &DeleteGroupsRequest) -> DeleteGroupsResponse {
        let results = each(&distinct(&asked.groups_names, |id| id), |&id| {
            let done = self.coordinates(call, cluster::GROUP, id).and_then(|()| {
                let group = self.groups.get(id).ok_or(ErrorCode::GROUP_ID_NOT_FOUND)?;
                require(group.state() == "Empty", ErrorCode::NON_EMPTY_GROUP)?;
                Ok(self.groups.remove(id))
            });
            DeletableGroupResult { group_id: id.clone(), error_code: ErrorCode::of(&done), ..default() }
        });
        DeleteGroupsResponse { results, ..default() }
    }
}
